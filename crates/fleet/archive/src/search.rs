//! Finds the newest Events that match a query. It holds one file and the results in memory.

use std::{cmp::Reverse, collections::BTreeMap, io};

use jiff::Timestamp;
use kogge_model::locks::lock;

use crate::{
    archive::Archive,
    event::Event,
    frame::Frames,
    query::{DEFAULT_LIMIT, Found, Item, Query},
    segment::Segment,
};

/// An Event's cluster and id.
type Identity<'a> = (&'a str, u64);

type Rank = (i64, u64, u64);

/// The newest matches so far, each Event in its latest state.
struct Newest<'a> {
    items: BTreeMap<(Rank, Identity<'a>), Item>,
    ranks: BTreeMap<Identity<'a>, Rank>,
    capacity: usize,
}

impl<'a> Newest<'a> {
    /// The time before which no Event can enter.
    fn floor(&self) -> i64 {
        let oldest = self.items.keys().next().filter(|_| self.items.len() == self.capacity);
        oldest.map_or(i64::MIN, |((last, ..), _)| *last)
    }

    fn offer(&mut self, cluster: &'a str, event: &Event<&str>) {
        let identity = (cluster, event.id);
        let rank = event.rank();
        if self.ranks.get(&identity).is_some_and(|it| rank <= *it) {
            return;
        }
        if let Some(earlier) = self.ranks.insert(identity, rank) {
            self.items.remove(&(earlier, identity));
        }
        self.items.insert((rank, identity), Item::of(cluster, event));
        if self.items.len() > self.capacity
            && let Some(((_, oldest), _)) = self.items.pop_first()
        {
            self.ranks.remove(&oldest);
        }
    }
}

impl Archive {
    /// Searches from the newest file to the oldest, until `is_late` returns true.
    pub fn search(&self, query: &Query, now: Timestamp, is_late: impl Fn() -> bool) -> Found {
        let since = query.since.map_or(i64::MIN, Timestamp::as_second).max(self.bounds.cutoff(now));
        let until = query.until.map_or(i64::MAX, Timestamp::as_second);
        let words: Vec<String> = query.text.split_whitespace().map(str::to_lowercase).collect();
        let limit = query.limit.unwrap_or(DEFAULT_LIMIT);
        let segments = self.overlapping(query, since, until);
        // One Event more than the limit shows that the result is cut.
        let mut newest =
            Newest { items: BTreeMap::new(), ranks: BTreeMap::new(), capacity: limit + 1 };
        let mut warnings = Vec::new();
        let mut damaged = 0;
        for (cluster, segment) in &segments {
            let floor = since.max(newest.floor());
            if segment.span.newest < floor {
                break;
            }
            if is_late() {
                let time = Timestamp::from_second(segment.span.newest).unwrap_or_default();
                warnings.push(format!("the search took too long, and skipped Events up to {time}"));
                break;
            }
            let frames = self.read(cluster, segment.number).ok();
            damaged += usize::from(frames.as_ref().is_none_or(|it| it.is_damaged));
            frames
                .iter()
                .flat_map(Frames::events)
                .filter(|it| floor <= it.last && it.first <= until && query.selects(cluster, it))
                .filter(|it| contains(it, &words))
                .for_each(|it| newest.offer(cluster, &it));
        }
        if damaged > 0 {
            warnings.push(format!("damaged or unreadable files in the archive: {damaged}"));
        }
        let truncated = newest.items.len() > limit;
        let items = newest.items.into_values().skip(usize::from(truncated)).collect();
        Found { items, truncated, warnings }
    }

    /// Returns the segments that may have matches, the newest first.
    fn overlapping(&self, query: &Query, since: i64, until: i64) -> Vec<(String, Segment)> {
        let mut found = Vec::new();
        for (cluster, all) in
            lock(&self.segments).iter().filter(|(cluster, _)| query.has_cluster(cluster))
        {
            let all = all.iter().filter(|it| since <= it.span.newest && it.span.first <= until);
            found.extend(all.map(|it| (cluster.clone(), *it)));
        }
        found.sort_by_key(|(_, segment)| Reverse(segment.span.newest));
        found
    }

    /// Reads a segment in its present form. It may have been sealed or deleted during the search.
    fn read(&self, cluster: &str, number: u64) -> io::Result<Frames> {
        let files = self.files(cluster);
        let all = lock(&self.segments);
        let found = all.get(cluster).into_iter().flatten().find(|it| it.number == number);
        let Some(segment) = found.copied() else { return Ok(Frames::default()) };
        let file = files.open(&segment)?;
        drop(all);
        files.read(file, &segment)
    }
}

fn contains(event: &Event<&str>, words: &[String]) -> bool {
    if words.is_empty() {
        return true;
    }
    let text = [event.reason, " ", event.kind, "/", event.name, " ", event.message].concat();
    let text = text.to_lowercase();
    words.iter().all(|it| text.contains(it))
}
