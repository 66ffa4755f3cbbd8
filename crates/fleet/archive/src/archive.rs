//! Writes the waiting Events, and keeps the files within their bounds.

use std::{
    collections::BTreeMap,
    fs, io,
    path::{Path, PathBuf},
    sync::{Arc, Mutex},
    time::Duration,
};

use jiff::Timestamp;
use kogge_model::locks::lock;

use crate::{
    event::Event,
    frame::Key,
    inbox::{Inbox, Mark, Source},
    segment::{Files, Segment},
};

/// The bytes of Events at which a segment is sealed. Smaller ones compress worse.
const MIN_SEGMENT: u64 = 16 << 10;
const MAX_SEGMENT: u64 = 1 << 20;

/// A segment is also sealed after this part of the maximum age, so that it can expire.
const SEGMENTS_PER_AGE: i64 = 30;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Bounds {
    /// Counts from the last occurrence of an Event.
    pub max_age: Duration,
    /// The size of all files.
    pub max_bytes: u64,
}

impl Default for Bounds {
    fn default() -> Self {
        Self { max_age: Duration::from_hours(30 * 24), max_bytes: 1 << 30 }
    }
}

impl Bounds {
    fn seconds(self) -> i64 {
        self.max_age.as_secs().try_into().unwrap_or(i64::MAX)
    }

    /// The time before which Events have expired.
    pub(crate) fn cutoff(self, now: Timestamp) -> i64 {
        now.as_second().saturating_sub(self.seconds())
    }
}

/// The state of the files, and counts since the archive was opened.
#[derive(Clone, Debug, Default)]
pub struct Stats {
    pub clusters: BTreeMap<String, Usage>,
    pub written_events: u64,
    /// Events that found no space while they waited for the disk.
    pub dropped_events: u64,
    /// Bytes that were deleted before they expired.
    pub evicted_bytes: u64,
    pub write_errors: u64,
}

#[derive(Clone, Copy, Debug)]
pub struct Usage {
    pub bytes: u64,
    /// The time of the oldest Event in the files, in seconds since 1970.
    pub oldest: Option<i64>,
}

/// The files in a directory that no other process uses. All methods but `source` may block.
pub struct Archive {
    dir: PathBuf,
    key: Key,
    pub(crate) bounds: Bounds,
    inbox: Arc<Mutex<Inbox>>,
    /// The segments of each cluster, the oldest first. Only the holder of `marks` changes them.
    pub(crate) segments: Mutex<BTreeMap<String, Vec<Segment>>>,
    /// The last mark in each cluster's files.
    marks: Mutex<BTreeMap<String, Mark>>,
    counts: Mutex<Stats>,
}

impl Archive {
    /// Opens the archive in a directory, which need not exist. Logs and skips unreadable parts.
    pub fn open(dir: &Path, key: Key, bounds: Bounds) -> Self {
        let archive = Self {
            dir: dir.to_owned(),
            key,
            bounds,
            inbox: Arc::default(),
            segments: Mutex::default(),
            marks: Mutex::default(),
            counts: Mutex::default(),
        };
        let dirs = fs::read_dir(dir).into_iter().flatten().flatten();
        for cluster in dirs.filter_map(|it| it.file_name().into_string().ok()) {
            match archive.files(&cluster).load() {
                Ok((segments, mark)) => {
                    lock(&archive.inbox).restore(&cluster, mark);
                    lock(&archive.marks).insert(cluster.clone(), mark);
                    lock(&archive.segments).insert(cluster, segments);
                }
                Err(error) => tracing::warn!(cluster, %error, "could not read archived Events"),
            }
        }
        archive
    }

    /// Returns the input for a cluster. Its name becomes the name of a directory.
    pub fn source(&self, cluster: &str) -> Source {
        Source { cluster: cluster.to_owned(), inbox: self.inbox.clone() }
    }

    pub fn stats(&self) -> Stats {
        let usage = |(cluster, all): (&String, &Vec<Segment>)| {
            let oldest = all.iter().map(|it| it.span.oldest).min().filter(|it| *it < i64::MAX);
            (cluster.clone(), Usage { bytes: size(all), oldest })
        };
        let clusters = lock(&self.segments).iter().map(usage).collect();
        let dropped_events = lock(&self.inbox).dropped;
        Stats { clusters, dropped_events, ..lock(&self.counts).clone() }
    }

    /// Writes one batch of each cluster, and applies the bounds. Returns whether more Events wait.
    ///
    /// # Errors
    /// The first failure of the disk. The Events of a failed write wait for the next call.
    pub fn flush(&self, now: Timestamp) -> io::Result<bool> {
        let mut marks = lock(&self.marks);
        let mut result = Ok(());
        let mut has_more = false;
        let waiting = lock(&self.inbox).waiting();
        let limit = self.segment_limit();
        for cluster in waiting {
            let mark = marks.entry(cluster.clone()).or_default();
            let written = self.write(&cluster, mark, limit, now);
            result = result.and(written.map(|it| has_more |= it));
        }
        for (cluster, mark) in &*marks {
            result = result.and(self.seal_if_due(cluster, *mark, limit, now));
        }
        result = result.and(self.expire(now)).and(self.evict());
        lock(&self.counts).write_errors += u64::from(result.is_err());
        result.map(|()| has_more)
    }

    pub(crate) fn files<'a>(&'a self, cluster: &'a str) -> Files<'a> {
        Files { dir: self.dir.join(cluster), cluster, key: &self.key }
    }

    /// Each cluster's share holds several segments, so that an eviction takes only a part of it.
    fn segment_limit(&self) -> u64 {
        let clusters = lock(&self.segments).len().max(1) as u64;
        (self.bounds.max_bytes / clusters / 8).clamp(MIN_SEGMENT, MAX_SEGMENT)
    }

    fn last(&self, cluster: &str) -> Option<Segment> {
        lock(&self.segments).get(cluster)?.last().copied()
    }

    /// Replaces the last segment of a cluster, or adds one.
    fn set_last(&self, cluster: &str, segment: Segment) {
        let mut segments = lock(&self.segments);
        let segments = segments.entry(cluster.to_owned()).or_default();
        segments.pop_if(|it| it.number == segment.number);
        segments.push(segment);
    }

    /// Appends one batch. Returns whether more Events of the cluster wait.
    fn write(
        &self,
        cluster: &str,
        mark: &mut Mark,
        limit: u64,
        now: Timestamp,
    ) -> io::Result<bool> {
        // A segment that cannot be sealed must not grow.
        self.seal_if_due(cluster, *mark, limit, now)?;
        let mut batch = lock(&self.inbox).take(cluster, limit.try_into().unwrap_or(usize::MAX));
        batch.events.retain(|it| self.bounds.cutoff(now) <= it.last);
        batch.events.iter_mut().for_each(|it| not_after(it, now.as_second()));
        let segment = match self.last(cluster) {
            Some(it) if it.open_bytes.is_some() => it,
            sealed => Segment::new(sealed.map_or(0, |it| it.number + 1), now.as_second()),
        };
        let next = batch.mark.unwrap_or(*mark);
        match self.files(cluster).append(segment, next, &batch.events) {
            Ok(segment) => {
                *mark = next;
                self.set_last(cluster, segment);
                lock(&self.counts).written_events += batch.events.len() as u64;
                Ok(batch.mark.is_none())
            }
            Err(error) => {
                lock(&self.inbox).put_back(cluster, batch);
                Err(error)
            }
        }
    }

    fn seal_if_due(&self, cluster: &str, mark: Mark, limit: u64, now: Timestamp) -> io::Result<()> {
        let due = now.as_second().saturating_sub(self.bounds.seconds() / SEGMENTS_PER_AGE);
        let is_due = |segment: &Segment| {
            // By the times of Events alone, each Event from a slow clock would get its own file.
            let is_old = segment.span.oldest.max(segment.created) < due;
            segment.open_bytes.is_some_and(|bytes| bytes.max(segment.bytes) >= limit || is_old)
        };
        let Some(open) = self.last(cluster).filter(is_due) else { return Ok(()) };
        let files = self.files(cluster);
        match files.seal(&open, mark) {
            Ok(sealed) => self.set_last(cluster, sealed),
            // Somebody has deleted the file.
            Err(error) if error.kind() == io::ErrorKind::NotFound => {
                return self.delete(cluster, &open);
            }
            Err(error) => return Err(error),
        }
        files.remove(&open)
    }

    fn expire(&self, now: Timestamp) -> io::Result<()> {
        let cutoff = self.bounds.cutoff(now);
        let mut expired = Vec::new();
        for (cluster, segments) in &*lock(&self.segments) {
            let old = segments.iter().filter(|it| it.span.newest < cutoff);
            expired.extend(old.map(|it| (cluster.clone(), *it)));
        }
        expired.iter().map(|(cluster, it)| self.delete(cluster, it)).fold(Ok(()), Result::and)
    }

    /// Deletes the oldest segment of the largest cluster, until all fit. So a noisy cluster loses
    /// its own history, and each cluster can keep an equal share.
    fn evict(&self) -> io::Result<()> {
        loop {
            let (cluster, oldest) = {
                let segments = lock(&self.segments);
                let total: u64 = segments.values().map(|it| size(it)).sum();
                match segments.iter().max_by_key(|(_, all)| size(all)) {
                    Some((name, all)) if total > self.bounds.max_bytes => (name.clone(), all[0]),
                    _ => return Ok(()),
                }
            };
            self.delete(&cluster, &oldest)?;
            lock(&self.counts).evicted_bytes += oldest.bytes;
        }
    }

    fn delete(&self, cluster: &str, segment: &Segment) -> io::Result<()> {
        let files = self.files(cluster);
        let mut all = lock(&self.segments);
        files.remove(segment)?;
        let segments = all.entry(cluster.to_owned()).or_default();
        segments.retain(|it| it.number != segment.number);
        if segments.is_empty() {
            all.remove(cluster);
            // This fails if the directory has files of others.
            let _ = fs::remove_dir(&files.dir);
        }
        Ok(())
    }
}

fn size(segments: &[Segment]) -> u64 {
    segments.iter().map(|it| it.bytes).sum()
}

/// An Event from the future would never expire, and would stay the newest result of each search.
fn not_after(event: &mut Event, now: i64) {
    event.first = event.first.min(now);
    event.last = event.last.min(now);
}
