//! The limits and the progress of a backup or a restore.

use std::time::Duration;

use kogge_model::backoff::Backoff;

#[derive(Clone, Copy, Debug)]
pub struct Limits {
    /// The most objects in a page of a list. Pages of large objects have fewer.
    pub page_size: usize,
    /// The largest response that is read into memory.
    pub response_bytes: usize,
    /// The number of objects that a restore writes at the same time.
    pub concurrency: usize,
    /// The longest silence of the API server during a request.
    pub timeout: Duration,
    /// The time during which a failed request is repeated.
    pub retry_time: Duration,
    /// The first pause before a request or a round is repeated. Later pauses are longer.
    pub pause: Duration,
    /// The number of rounds in which a restore repeats refused objects.
    pub rounds: u32,
    /// A write that fails after this time has probably waited for a webhook.
    pub hang_time: Duration,
    /// The time that a CustomResourceDefinition has to become established.
    pub definition_timeout: Duration,
    /// The time that a terminating namespace has to disappear.
    pub terminating_timeout: Duration,
    /// The time between two checkpoints of a restore.
    pub checkpoint_interval: Duration,
}

impl Default for Limits {
    /// The page size and the two waits are Velero's. The rounds last a minute together, in which
    /// the pod of a restored webhook can start.
    fn default() -> Self {
        Self {
            page_size: 500,
            response_bytes: 32 << 20,
            concurrency: 32,
            timeout: Duration::from_mins(1),
            retry_time: Duration::from_secs(10),
            pause: Duration::from_millis(250),
            rounds: 8,
            hang_time: Duration::from_secs(1),
            definition_timeout: Duration::from_mins(1),
            terminating_timeout: Duration::from_mins(10),
            checkpoint_interval: Duration::from_secs(1),
        }
    }
}

impl Limits {
    /// Returns the pause after `count` earlier pauses.
    pub(crate) fn backoff(&self, count: u32) -> Duration {
        Backoff::new(self.pause, self.pause.saturating_mul(128)).after(count)
    }
}

/// Counts of objects. The total of a backup grows while it runs.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Progress {
    pub total: u64,
    pub done: u64,
}
