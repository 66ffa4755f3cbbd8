//! The collectors of one server, and the limits of its scrapes.

use std::sync::{Arc, Mutex, Weak};

use kogge_model::locks;
use prometheus_client::{collector::Collector, encoding::text::encode_registry, registry};
use tokio::sync::Semaphore;

use crate::{
    controller::{self, ControllerMetrics},
    encode::from_fn,
    text,
};

/// The number of scrapes that run or wait. Only one of them runs at a time.
const MAX_SCRAPES: usize = 8;

/// Clones refer to the same registry.
#[derive(Clone)]
pub struct Registry {
    collectors: Arc<Mutex<Vec<Weak<registry::Registry>>>>,
    controllers: Arc<Mutex<Vec<Arc<ControllerMetrics>>>>,
    admitted: Arc<Semaphore>,
    running: Arc<Semaphore>,
}

/// Owns a collector. So a collector can refer to the server that owns the registry.
#[must_use = "the series vanish when this is dropped"]
pub struct Registration {
    collector: Arc<registry::Registry>,
}

impl Registration {
    fn new(collector: impl Collector) -> Self {
        let mut registry = registry::Registry::default();
        registry.register_collector(Box::new(collector));
        Self { collector: Arc::new(registry) }
    }
}

impl Default for Registry {
    fn default() -> Self {
        Self {
            collectors: Arc::default(),
            controllers: Arc::default(),
            admitted: Arc::new(Semaphore::new(MAX_SCRAPES)),
            running: Arc::new(Semaphore::new(1)),
        }
    }
}

impl Registry {
    pub fn register(&self, collector: impl Collector) -> Registration {
        let registration = Registration::new(collector);
        let mut collectors = locks::lock(&self.collectors);
        collectors.retain(|it| it.strong_count() > 0);
        collectors.push(Arc::downgrade(&registration.collector));
        registration
    }

    /// Adds the series of a controller that reconciles up to `concurrency` keys at a time.
    pub fn controller(&self, name: &'static str, concurrency: usize) -> Arc<ControllerMetrics> {
        let metrics = Arc::new(ControllerMetrics::new(name, concurrency));
        locks::lock(&self.controllers).push(metrics.clone());
        metrics
    }

    /// Collects all series, in the format of [`CONTENT_TYPE`](crate::CONTENT_TYPE). Blocks.
    pub fn text(&self) -> String {
        let mut all: Vec<_> =
            locks::lock(&self.collectors).iter().filter_map(Weak::upgrade).collect();
        let controllers = locks::lock(&self.controllers).clone();
        if !controllers.is_empty() {
            let collector = from_fn(move |out| controller::collect(&controllers, out));
            all.push(Registration::new(collector).collector);
        }
        let mut text = String::new();
        for collector in all {
            let mut open_metrics = String::new();
            // Half a line would make Prometheus refuse the series of all collectors.
            if encode_registry(&mut open_metrics, &collector).is_ok() {
                text::convert(&open_metrics, &mut text);
            }
        }
        text
    }

    /// Runs [`Registry::text`] outside the runtime's workers. `None` if too many scrapes wait, or
    /// if a collector panics.
    pub async fn scrape(&self) -> Option<String> {
        let admitted = self.admitted.clone().try_acquire_owned().ok()?;
        let running = self.running.clone().acquire_owned().await.ok()?;
        let registry = self.clone();
        let collect = move || {
            // The thread holds the permits, since it goes on if the client disconnects.
            let _permits = (admitted, running);
            registry.text()
        };
        tokio::task::spawn_blocking(collect).await.ok()
    }
}

#[cfg(test)]
mod tests {
    use std::sync::mpsc;

    use futures::{FutureExt as _, future::join_all};

    use super::*;
    use crate::Encode as _;

    #[test]
    fn series_vanish_with_their_registration() {
        let registry = Registry::default();
        let registration =
            registry.register(from_fn(|out| out.gauges("a", "A.", [([("name", "x\"\n")], 1)])));
        assert_eq!(registry.text(), "# HELP a A.\n# TYPE a gauge\na{name=\"x\\\"\\n\"} 1\n");
        drop(registration);
        assert_eq!(registry.text(), "");
    }

    /// The test's runtime has one thread, so a scrape on it would never end.
    #[tokio::test]
    async fn slow_scrapes_block_no_worker_and_are_limited() {
        let registry = Registry::default();
        let (finish, finished) = mpsc::channel::<()>();
        let finished = Mutex::new(finished);
        let _slow = registry.register(from_fn(move |out| {
            let _ = locks::lock(&finished).recv();
            out.gauge("a", "A.", 1)
        }));
        let mut scrapes = join_all((0..MAX_SCRAPES).map(|_| registry.scrape()));
        assert!((&mut scrapes).now_or_never().is_none());
        assert_eq!(registry.scrape().await, None);
        drop(finish);
        assert!(scrapes.await.iter().all(Option::is_some));
        assert!(registry.scrape().await.is_some());
    }
}
