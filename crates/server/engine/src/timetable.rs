//! The keys that wait in a controller's queue, by the time at which they are due. Pure.
//!
//! Each namespace has a lane. So the search for the next key passes a busy namespace in one step,
//! however many of its keys wait.

use std::{
    collections::{BTreeSet, HashMap},
    sync::Arc,
};

use kogge_model::ObjectKey;
use tokio::time::Instant;

#[derive(Clone, PartialEq, Eq, PartialOrd, Ord)]
struct Slot {
    at: Instant,
    key: Arc<ObjectKey>,
}

#[derive(Default)]
pub(crate) struct Timetable {
    due: HashMap<Arc<ObjectKey>, Instant>,
    /// By namespace. No lane is empty.
    lanes: HashMap<String, BTreeSet<Slot>>,
    /// The first slot of each lane.
    heads: BTreeSet<Slot>,
}

impl Timetable {
    pub fn keys(&self) -> impl ExactSizeIterator<Item = &ObjectKey> {
        self.due.keys().map(Arc::as_ref)
    }

    pub fn due_at(&self, key: &ObjectKey) -> Option<Instant> {
        self.due.get(key).copied()
    }

    pub fn set(&mut self, key: ObjectKey, at: Instant) {
        let key = Arc::new(key);
        let before = self.due.remove_entry(&key).map(|(key, at)| Slot { at, key });
        self.change_lane(&key.namespace, |lane| {
            if let Some(before) = before {
                lane.remove(&before);
            }
            lane.insert(Slot { at, key: key.clone() });
        });
        self.due.insert(key, at);
    }

    /// Removes the oldest due key of the namespaces with the lowest `load`, and returns it with its
    /// time. A namespace whose load is `None` is full.
    pub fn take(
        &mut self,
        now: Instant,
        load: impl Fn(&str) -> Option<usize>,
    ) -> Option<(Instant, ObjectKey)> {
        let mut best = None;
        let mut lowest = usize::MAX;
        for head in self.heads.iter().take_while(|it| it.at <= now) {
            if let Some(load) = load(&head.key.namespace).filter(|it| *it < lowest) {
                best = Some(head);
                lowest = load;
            }
            if lowest == 0 {
                break;
            }
        }
        let Slot { at, key } = best?.clone();
        self.due.remove(&key);
        self.change_lane(&key.namespace, |lane| drop(lane.pop_first()));
        Some((at, Arc::unwrap_or_clone(key)))
    }

    /// The next time at which a namespace without a due key gets one.
    pub fn next_after(&self, now: Instant) -> Option<Instant> {
        self.heads.iter().map(|it| it.at).find(|at| *at > now)
    }

    fn change_lane(&mut self, namespace: &str, change: impl FnOnce(&mut BTreeSet<Slot>)) {
        let lane = self.lanes.entry(namespace.to_owned()).or_default();
        if let Some(head) = lane.first() {
            self.heads.remove(head);
        }
        change(lane);
        if let Some(head) = lane.first() {
            self.heads.insert(head.clone());
        } else {
            self.lanes.remove(namespace);
        }
    }
}

#[cfg(test)]
mod tests {
    use std::{cell::Cell, time::Duration};

    use super::*;

    const SECOND: Duration = Duration::from_secs(1);

    fn key(namespace: &str, name: u32) -> ObjectKey {
        ObjectKey::new("", "ConfigMap", namespace, &name.to_string())
    }

    #[test]
    fn keys_leave_once_and_in_the_order_of_time() {
        let start = Instant::now();
        let mut table = Timetable::default();
        for (namespace, name, seconds) in [("a", 1, 3), ("b", 2, 2), ("a", 3, 9), ("a", 1, 1)] {
            table.set(key(namespace, name), start + SECOND * seconds);
        }
        let now = start + SECOND * 5;
        let taken: Vec<_> = std::iter::from_fn(|| table.take(now, |_| Some(0))).collect();
        assert_eq!(taken, [(start + SECOND, key("a", 1)), (start + SECOND * 2, key("b", 2))]);
        assert_eq!(table.next_after(now), Some(start + SECOND * 9));
        assert_eq!(table.lanes.len(), 1);
    }

    #[test]
    fn search_passes_a_busy_namespace_in_one_step() {
        let now = Instant::now();
        let mut table = Timetable::default();
        for number in 0..1_000 {
            table.set(key("busy", number), now);
            table.set(key(&format!("idle-{number}"), 0), now);
        }
        let steps = Cell::new(0);
        let taken = table.take(now, |namespace| {
            steps.set(steps.get() + 1);
            Some(usize::from(namespace == "busy"))
        });
        assert_eq!(taken, Some((now, key("idle-0", 0))));
        assert_eq!(steps.get(), 2);
        assert_eq!(table.take(now, |_| None), None);
    }
}
