//! Limits how often statuses are written: at once while few templates change, and with a delay
//! while many do. Pure.
//!
//! While hundreds of templates are sent to clusters, writing the first status of each would delay
//! the next ones.

use std::{
    collections::{HashMap, HashSet},
    time::Duration,
};

use kogge_model::ObjectKey;
use tokio::time::Instant;

use super::restless;

/// The shortest time between two writes of one template.
const PACE: Duration = Duration::from_secs(1);

/// This many changed templates in a second cause no delay. Each further multiple adds one [`PACE`]
/// between two writes, up to [`MAX_FACTOR`].
const UNDELAYED: usize = 25;
const MAX_FACTOR: u32 = 6;
/// The cost of a status grows with its clusters. Each one beyond these extends the pause after it.
const FREE_CLUSTERS: usize = 250;
const FOR_EACH_CLUSTER: Duration = Duration::from_millis(2);

#[derive(Default)]
pub(super) struct Pace {
    written: HashMap<ObjectKey, Instant>,
    /// The last write of each template. `written` also counts the runs that have postponed one.
    stored: HashMap<ObjectKey, Instant>,
    /// Templates that changed since `since`.
    changed: HashSet<ObjectKey>,
    /// The number of templates that changed in the second before `since`.
    before: usize,
    since: Option<Instant>,
}

impl Pace {
    /// Returns the time until a changed template may be written.
    ///
    /// The first write of a template waits as if the previous one had been one [`PACE`] ago.
    pub fn wait(&mut self, template: &ObjectKey, now: Instant) -> Option<Duration> {
        self.count(template, now);
        let between = PACE * self.factor();
        let first = now.checked_sub(PACE)?;
        let last = *self.written.entry(template.clone()).or_insert(first);
        (last + between).checked_duration_since(now).filter(|it| !it.is_zero())
    }

    /// Returns the time until a status in which only times have changed is written.
    pub fn postpone(
        &mut self,
        template: &ObjectKey,
        clusters: usize,
        now: Instant,
    ) -> Option<Duration> {
        let since = *self.stored.get(template)?;
        // The run has cost as much as one with a write.
        self.record_run(template, clusters, now);
        (since + restless::INTERVAL).checked_duration_since(now).filter(|it| !it.is_zero())
    }

    pub fn record_write(&mut self, template: &ObjectKey, clusters: usize, now: Instant) {
        self.stored.insert(template.clone(), now);
        self.record_run(template, clusters, now);
    }

    fn record_run(&mut self, template: &ObjectKey, clusters: usize, now: Instant) {
        let further = clusters.saturating_sub(FREE_CLUSTERS);
        let pause = FOR_EACH_CLUSTER * u32::try_from(further).unwrap_or_default();
        self.written.insert(template.clone(), now + pause);
    }

    pub fn forget(&mut self, template: &ObjectKey) {
        self.written.remove(template);
        self.stored.remove(template);
        self.changed.remove(template);
    }

    fn count(&mut self, template: &ObjectKey, now: Instant) {
        let passed = self.since.map(|it| now - it);
        if passed.is_none_or(|it| it >= PACE) {
            let ended = std::mem::take(&mut self.changed).len();
            // After a second without changes the earlier count no longer matters.
            self.before = if passed.is_some_and(|it| it < PACE * 2) { ended } else { 0 };
            self.since = Some(now);
        }
        self.changed.insert(template.clone());
    }

    fn factor(&self) -> u32 {
        let busy = self.before.max(self.changed.len()) / UNDELAYED;
        u32::try_from(busy).unwrap_or(MAX_FACTOR).clamp(1, MAX_FACTOR)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn key(number: u32) -> ObjectKey {
        ObjectKey::new("apps", "Deployment", "shop", &format!("web-{number}"))
    }

    /// Checks two waits after this many templates changed within a second: that of the first one,
    /// which was just written, and that of a new one.
    #[track_caller]
    fn check(templates: u32, first: Option<u64>, last: Option<u64>) {
        let mut pace = Pace::default();
        let now = Instant::now();
        for number in 0..templates {
            pace.wait(&key(number), now);
        }
        pace.record_write(&key(0), 0, now);
        let mut wait = |number| pace.wait(&key(number), now).map(|it| it.as_secs());
        assert_eq!((wait(0), wait(templates + 1)), (first, last));
    }

    #[test]
    fn waits_grow_with_the_number_of_changes() {
        check(0, Some(1), None);
        check(48, Some(1), None);
        check(100, Some(4), Some(3));
        check(10_000, Some(6), Some(5));
    }

    #[test]
    fn only_very_many_clusters_extend_the_wait() {
        for (clusters, seconds) in [(200, 1), (1_250, 3)] {
            let mut pace = Pace::default();
            let now = Instant::now();
            pace.record_write(&key(0), clusters, now);
            assert_eq!(pace.wait(&key(0), now), Some(PACE * seconds));
        }
    }

    #[test]
    fn waits_shrink_when_few_templates_change() {
        let mut pace = Pace::default();
        let now = Instant::now();
        for number in 0..100 {
            pace.wait(&key(number), now);
            pace.record_write(&key(number), 0, now);
        }
        let later = now + PACE * 3;
        assert_eq!(pace.wait(&key(0), later), None);
        pace.record_write(&key(1), 0, later);
        assert_eq!(pace.wait(&key(1), later), Some(PACE));
        pace.forget(&key(1));
        assert_eq!(pace.wait(&key(1), later), None);
    }

    #[test]
    fn first_write_happens_under_any_load() {
        let mut pace = Pace::default();
        let start = Instant::now();
        let mut round = |at: Instant| (0..1_000).map(|it| pace.wait(&key(it), at)).last().flatten();
        let waits: Vec<Option<Duration>> =
            (0..MAX_FACTOR).map(|it| round(start + PACE * it)).collect();
        let longest = PACE * (MAX_FACTOR - 1);
        assert_eq!((waits[0], waits[MAX_FACTOR as usize - 1]), (Some(longest), None), "{waits:?}");
    }
}
