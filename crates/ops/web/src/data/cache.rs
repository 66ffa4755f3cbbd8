//! Values that tasks keep up to date while pages read them.

use std::{
    any::{Any, TypeId},
    collections::BTreeMap,
    sync::{Arc, Mutex},
    time::Duration,
};

use futures::FutureExt as _;
use kogge_model::locks;
use tokio::{
    sync::watch,
    task::JoinSet,
    time::{Instant, sleep},
};

/// An entry has a watch on the hub. A new entry replaces the one that was read longest ago.
const MAX_ENTRIES: usize = 200;
const SWEEP_INTERVAL: Duration = Duration::from_secs(5);

type Entries = Mutex<BTreeMap<(TypeId, String), Entry>>;

pub struct Cache {
    entries: Arc<Entries>,
    _sweeper: JoinSet<()>,
}

struct Entry {
    receiver: Box<dyn Any + Send>,
    read: Instant,
    max_idle: Duration,
    _task: JoinSet<()>,
}

impl Cache {
    pub fn new() -> Self {
        let entries = Arc::<Entries>::default();
        let mut sweeper = JoinSet::new();
        let swept = entries.clone();
        sweeper.spawn(async move {
            loop {
                sleep(SWEEP_INTERVAL).await;
                locks::lock(&swept).retain(|_, it| it.read.elapsed() < it.max_idle);
            }
        });
        Self { entries, _sweeper: sweeper }
    }

    /// Returns the value with this name. The first call starts `fill`, which runs until there has
    /// been no call for `max_idle`.
    pub fn subscribe<T, F>(
        &self,
        name: String,
        max_idle: Duration,
        fill: impl FnOnce(watch::Sender<T>) -> F,
    ) -> watch::Receiver<T>
    where
        T: Default + Send + Sync + 'static,
        F: Future<Output = ()> + Send + 'static,
    {
        let key = (TypeId::of::<T>(), name);
        let read = Instant::now();
        let mut entries = locks::lock(&self.entries);
        if entries.len() >= MAX_ENTRIES
            && !entries.contains_key(&key)
            && let Some(oldest) =
                entries.iter().min_by_key(|(_, entry)| entry.read).map(|(key, _)| key.clone())
        {
            entries.remove(&oldest);
        }
        let entry = entries.entry(key).or_insert_with(|| {
            let (sender, receiver) = watch::channel(T::default());
            let mut task = JoinSet::new();
            // Boxed, so that tokio's task is compiled once for all values.
            task.spawn(fill(sender).boxed());
            Entry { receiver: Box::new(receiver), read, max_idle, _task: task }
        });
        entry.read = read;
        entry.receiver.downcast_ref().cloned().expect("the type is part of the key")
    }
}

#[cfg(test)]
mod tests {
    use std::future::pending;

    use super::*;

    const IDLE: Duration = Duration::from_mins(1);

    fn subscribe(cache: &Cache, name: usize) -> watch::Receiver<()> {
        cache.subscribe(name.to_string(), IDLE, |sender| async move {
            let _open = sender;
            pending::<()>().await;
        })
    }

    #[tokio::test(start_paused = true)]
    async fn readers_share_a_task_that_ends_when_idle() {
        let cache = Cache::new();
        let started = Instant::now();
        let mut first = subscribe(&cache, 0);
        tokio::time::advance(IDLE / 2).await;
        assert!(first.same_channel(&subscribe(&cache, 0)));
        assert!(first.changed().await.is_err());
        assert!((IDLE * 3 / 2..IDLE * 2).contains(&started.elapsed()));
    }

    #[tokio::test(start_paused = true)]
    async fn full_cache_drops_the_entry_that_was_read_longest_ago() {
        let cache = Cache::new();
        let all: Vec<_> = (0..MAX_ENTRIES).map(|it| subscribe(&cache, it)).collect();
        tokio::time::advance(SWEEP_INTERVAL).await;
        subscribe(&cache, 0);
        subscribe(&cache, MAX_ENTRIES);
        assert!(all[0].same_channel(&subscribe(&cache, 0)));
        assert!(!all[1].same_channel(&subscribe(&cache, 1)));
    }
}
