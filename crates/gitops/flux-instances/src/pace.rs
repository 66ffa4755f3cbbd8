//! Limits how often the changes of instances make parents read all their instances. Pure.
//!
//! Without a limit, the work for each instance would grow with the number of clusters. So parents
//! with many instances take turns. Any other cause, such as an edit or a new cluster, needs no turn.
//! Neither does the first instance that makes a ready parent unready.

use std::{collections::BTreeMap, time::Duration};

use kogge_model::ObjectKey;
use tokio::time::Instant;

/// A parent with up to this many instances never waits.
const FEW: u32 = 16;
/// The length of a turn for each instance. Reading an instance takes about a tenth of that.
const FOR_EACH_INSTANCE: Duration = Duration::from_millis(1);

#[derive(Default)]
pub(super) struct Pace {
    parents: BTreeMap<ObjectKey, Parent>,
    /// The end of the last turn that was given out.
    taken_until: Option<Instant>,
}

#[derive(Default)]
struct Parent {
    instances: u32,
    is_urgent: bool,
    is_ready: bool,
    /// An instance has been unready since the last run began.
    has_bad_news: bool,
    turn: Option<Instant>,
}

impl Pace {
    /// Records the size of a parent. Zero forgets it.
    pub fn count(&mut self, key: &ObjectKey, instances: usize) {
        let instances = u32::try_from(instances).unwrap_or(u32::MAX);
        if instances > FEW {
            // A change may have come during the run that first finds so many instances.
            let new = Parent { is_urgent: true, ..Parent::default() };
            self.parents.entry(key.clone()).or_insert(new).instances = instances;
        } else {
            self.parents.remove(key);
        }
    }

    /// Whether a parent has so many instances that it takes turns.
    pub fn limits(&self, key: &ObjectKey) -> bool {
        self.parents.contains_key(key)
    }

    /// Lets the next run of a parent start at once.
    pub fn hurry(&mut self, key: &ObjectKey) {
        if let Some(parent) = self.parents.get_mut(key) {
            parent.is_urgent = true;
        }
    }

    /// Records an unready instance. The parent may be in a run that still ends with `Ready`.
    pub fn hurry_if_ready(&mut self, key: &ObjectKey) {
        if let Some(parent) = self.parents.get_mut(key) {
            parent.has_bad_news = true;
        }
    }

    pub fn set_ready(&mut self, key: &ObjectKey, is_ready: bool) {
        if let Some(parent) = self.parents.get_mut(key) {
            parent.is_ready = is_ready;
        }
    }

    /// Returns the time until a parent's turn. `None` starts a run.
    pub fn wait(&mut self, key: &ObjectKey, now: Instant) -> Option<Duration> {
        let parent = self.parents.get_mut(key)?;
        let is_too_green = std::mem::take(&mut parent.has_bad_news) && parent.is_ready;
        if std::mem::take(&mut parent.is_urgent) || is_too_green {
            return None;
        }
        let turn = *parent.turn.get_or_insert_with(|| {
            let start = self.taken_until.map_or(now, |it| it.max(now));
            self.taken_until = Some(start + FOR_EACH_INSTANCE * parent.instances);
            start
        });
        parent.turn = (turn > now).then_some(turn);
        parent.turn.map(|turn| turn - now)
    }
}

#[cfg(test)]
mod tests {
    use kogge_api::kind::KUSTOMIZATION;

    use super::*;

    const SECOND: Duration = Duration::from_secs(1);

    fn parents(instances: usize, now: Instant) -> (Pace, [ObjectKey; 2]) {
        let keys = ["a", "b"].map(|name| KUSTOMIZATION.key("shop", name));
        let mut pace = Pace::default();
        for key in &keys {
            pace.count(key, instances);
            assert_eq!(pace.wait(key, now), None);
        }
        (pace, keys)
    }

    #[test]
    fn large_parents_take_turns_and_keep_their_place() {
        let now = Instant::now();
        let (mut pace, [a, b]) = parents(1_000, now);
        assert_eq!(pace.wait(&a, now), None);
        assert_eq!(pace.wait(&b, now), Some(SECOND));
        assert_eq!(pace.wait(&a, now), Some(2 * SECOND));
        assert_eq!(pace.wait(&b, now), Some(SECOND));
        assert_eq!(pace.wait(&b, now + SECOND), None);
        assert_eq!(pace.wait(&a, now + 2 * SECOND), None);
    }

    #[test]
    fn edit_needs_no_turn() {
        let now = Instant::now();
        let (mut pace, [a, b]) = parents(1_000, now);
        assert_eq!(pace.wait(&a, now), None);
        pace.hurry(&b);
        assert_eq!(pace.wait(&b, now), None);
        assert_eq!(pace.wait(&b, now), Some(SECOND));
    }

    #[test]
    fn only_a_ready_parent_takes_bad_news_at_once() {
        let now = Instant::now();
        let (mut pace, [a, b]) = parents(1_000, now);
        assert_eq!(pace.wait(&a, now), None);
        for (is_ready, wait) in [(true, None), (false, Some(SECOND))] {
            pace.hurry_if_ready(&b);
            pace.set_ready(&b, is_ready);
            assert_eq!(pace.wait(&b, now), wait);
        }
    }

    #[test]
    fn small_parents_never_wait() {
        let now = Instant::now();
        let (mut pace, [a, b]) = parents(16, now);
        assert_eq!([&a, &b, &a].map(|key| pace.wait(key, now)), [None; 3]);
    }
}
