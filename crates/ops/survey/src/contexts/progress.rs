//! Counts the contexts that a pass over all of them has finished, and names the slow ones.

use std::{
    collections::BTreeMap,
    sync::{Arc, Mutex},
    time::Duration,
};

use kogge_model::{
    locks,
    text::{count, list},
};
use tokio::time::Instant;

const SLOW: Duration = Duration::from_secs(2);
const MOST_NAMED: usize = 5;

/// The pass that has begun last. Cheap to clone.
#[derive(Clone, Default)]
pub struct Progress(Arc<Mutex<Pass>>);

#[derive(Clone, Default)]
pub(crate) struct Pass(Arc<Mutex<Counts>>);

#[derive(Default)]
struct Counts {
    label: &'static str,
    total: usize,
    done: usize,
    running: BTreeMap<String, Instant>,
}

impl Progress {
    pub(crate) fn begin(&self, label: &'static str, total: usize) -> Pass {
        let pass = Pass(Arc::new(Mutex::new(Counts { label, total, ..Counts::default() })));
        *locks::lock(&self.0) = pass.clone();
        pass
    }

    /// Returns `Reading objects: 17 of 20 contexts done; slow: a (12 s)`. `None` between passes.
    pub fn line(&self) -> Option<String> {
        let pass = locks::lock(&self.0).clone();
        let Counts { label, total, done, running } = &*locks::lock(&pass.0);
        let mut slow: Vec<_> = running.iter().filter(|(_, it)| it.elapsed() >= SLOW).collect();
        slow.sort_by_key(|(_, since)| **since);
        let slow = slow.iter().map(|(name, it)| format!("{name} ({} s)", it.elapsed().as_secs()));
        let slow = Some(list(slow, MOST_NAMED)).filter(|it| !it.is_empty());
        let slow = slow.map(|it| format!("; slow: {it}")).unwrap_or_default();
        (done < total).then(|| format!("{label}: {done} of {} done{slow}", count(total, "context")))
    }
}

impl Pass {
    /// Runs the work for one context.
    pub async fn count<T>(&self, name: &str, work: impl Future<Output = T>) -> T {
        locks::lock(&self.0).running.insert(name.to_owned(), Instant::now());
        let result = work.await;
        let mut counts = locks::lock(&self.0);
        counts.running.remove(name);
        counts.done += 1;
        result
    }
}
