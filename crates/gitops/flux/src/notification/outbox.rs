//! A bounded queue for each Provider, and the result of its last request. Both are in memory only.

use std::{
    collections::{BTreeMap, VecDeque},
    sync::{Arc, Mutex, Weak},
};

use kogge_api::Condition;
use kogge_model::{ObjectKey, locks};
use kogge_notify::{Event, Filter};
use tokio::sync::Semaphore;

/// The number of notifications that wait for one Provider. It suffices for the commit statuses of a
/// repository with thousands of Kustomizations.
const QUEUE_LENGTH: usize = 5_000;

/// The bytes of the notifications that wait in one namespace, and in all. A usual one has 1 KiB, but
/// its message and its annotations may be long.
const NAMESPACE_BYTES: usize = 64 << 20;
const TOTAL_BYTES: usize = 512 << 20;

/// The number of requests at a time for the Providers of one namespace. Each takes a thread, and a
/// tenant must not use up the hub's threads.
const REQUESTS: usize = 16;

/// An event, and the Alert that selected it.
pub(super) struct Delivery {
    pub filter: Arc<Filter>,
    pub event: Arc<Event>,
}

impl Delivery {
    fn bytes(&self) -> usize {
        let Event { labels, annotations, metadata, message, .. } = &*self.event;
        let entries = labels.iter().chain(annotations).chain(metadata);
        let entry =
            |(key, value): (&String, &String)| size_of::<[String; 2]>() + key.len() + value.len();
        size_of::<Event>() + message.len() + entries.map(entry).sum::<usize>()
    }
}

#[derive(Clone, Default)]
pub(crate) struct Outbox(Arc<Mutex<State>>);

#[derive(Default)]
struct State {
    /// A queue exists exactly while a task drains it.
    queues: BTreeMap<ObjectKey, Queue>,
    /// The bytes in the queues of each namespace.
    bytes: BTreeMap<String, usize>,
    total: usize,
    /// The condition `Delivered` of each Provider.
    results: BTreeMap<ObjectKey, Condition>,
    permits: BTreeMap<String, Weak<Semaphore>>,
}

#[derive(Default)]
struct Queue {
    waiting: VecDeque<Delivery>,
    dropped: usize,
}

impl Outbox {
    /// Queues a notification. A full queue drops its oldest ones. If this returns true, the caller
    /// must start a task that calls [`Outbox::pop`] until it returns `None`.
    pub(super) fn push(&self, provider: &ObjectKey, delivery: Delivery) -> bool {
        let State { queues, bytes, total, .. } = &mut *locks::lock(&self.0);
        let is_new = !queues.contains_key(provider);
        let queue = queues.entry(provider.clone()).or_default();
        let own = bytes.entry(provider.namespace.clone()).or_default();
        let added = delivery.bytes();
        *own += added;
        *total += added;
        while (queue.waiting.len() >= QUEUE_LENGTH
            || *own > NAMESPACE_BYTES
            || *total > TOTAL_BYTES)
            && let Some(oldest) = queue.waiting.pop_front()
        {
            *own -= oldest.bytes();
            *total -= oldest.bytes();
            queue.dropped += 1;
        }
        queue.waiting.push_back(delivery);
        is_new
    }

    /// Returns the oldest notification, and the number of those that were dropped before it.
    pub(super) fn pop(&self, provider: &ObjectKey) -> Option<(Delivery, usize)> {
        let mut state = locks::lock(&self.0);
        let queue = state.queues.get_mut(provider)?;
        let next = queue.waiting.pop_front().map(|it| (it, std::mem::take(&mut queue.dropped)));
        let Some((delivery, dropped)) = next else {
            state.queues.remove(provider);
            return None;
        };
        state.total -= delivery.bytes();
        let left = state.bytes.remove(&provider.namespace).unwrap_or(0) - delivery.bytes();
        state.bytes.extend((left > 0).then(|| (provider.namespace.clone(), left)));
        Some((delivery, dropped))
    }

    /// The permits for the requests of a namespace.
    pub(super) fn permits(&self, namespace: &str) -> Arc<Semaphore> {
        let all = &mut locks::lock(&self.0).permits;
        all.retain(|_, it| it.strong_count() > 0);
        all.get(namespace).and_then(Weak::upgrade).unwrap_or_else(|| {
            let permits = Arc::new(Semaphore::new(REQUESTS));
            all.insert(namespace.to_owned(), Arc::downgrade(&permits));
            permits
        })
    }

    /// Returns whether the result differs from the last one.
    pub(super) fn record(&self, provider: &ObjectKey, result: &Condition) -> bool {
        locks::lock(&self.0).results.insert(provider.clone(), result.clone()).as_ref()
            != Some(result)
    }

    pub(super) fn result(&self, provider: &ObjectKey) -> Option<Condition> {
        locks::lock(&self.0).results.get(provider).cloned()
    }

    pub(super) fn forget_result(&self, provider: &ObjectKey) {
        locks::lock(&self.0).results.remove(provider);
    }
}

#[cfg(test)]
mod tests {
    use kogge_api::flux::Alert;

    use super::*;

    #[test]
    fn full_queue_drops_its_oldest_notifications_and_no_others() {
        let outbox = Outbox::default();
        let filter = Arc::new(Filter::compile(Alert::default()));
        let [slow, other] = ["slow", "other"].map(|it| ObjectKey::new("", "Provider", "shop", it));
        let push = |provider, number: usize| {
            let event = Arc::new(Event { message: number.to_string(), ..Event::default() });
            outbox.push(provider, Delivery { filter: filter.clone(), event })
        };
        let pop = |provider| outbox.pop(provider).map(|it| (it.0.event.message.clone(), it.1));
        assert!(push(&other, 0));
        let tasks = (0..QUEUE_LENGTH + 2).filter(|it| push(&slow, *it)).count();
        assert_eq!(tasks, 1);
        assert_eq!([pop(&slow), pop(&slow)], [Some(("2".into(), 2)), Some(("3".into(), 0))]);
        assert_eq!(pop(&other), Some(("0".into(), 0)));
        assert!(!push(&other, 1), "its task still runs");
        assert_eq!([pop(&other), pop(&other)], [Some(("1".into(), 0)), None]);
        assert!(push(&other, 2), "its task has ended");
    }

    #[test]
    fn long_notifications_fill_only_the_share_of_their_namespace() {
        let outbox = Outbox::default();
        let filter = Arc::new(Filter::compile(Alert::default()));
        let event = Arc::new(Event { message: "a".repeat(1 << 20), ..Event::default() });
        let kept = |namespace: &str, name, count| {
            let provider = ObjectKey::new("", "Provider", namespace, name);
            for _ in 0..count {
                outbox.push(&provider, Delivery { filter: filter.clone(), event: event.clone() });
            }
            locks::lock(&outbox.0).queues[&provider].waiting.len()
        };
        assert_eq!([kept("shop", "a", 60), kept("shop", "b", 60)], [60, 3]);
        let others: Vec<_> = (0..9).map(|it| kept(&it.to_string(), "a", 100)).collect();
        assert_eq!(others, [63, 63, 63, 63, 63, 63, 63, 7, 1]);
    }
}
