//! The back-off for objects that another program keeps changing.

use std::time::Duration;

use kogge_model::backoff::Backoff;
use tokio::time::Instant;

/// Counts the recent repairs of one object.
#[derive(Debug, Default)]
pub(crate) struct HealBackoff {
    count: u32,
    last: Option<Instant>,
}

/// The number of repairs without a wait. More of them mean that another program keeps setting other
/// values. The two must not overload the cluster.
const FREE: u32 = 5;

/// The time without a repair after which the count starts again. It is long, since other tools
/// reconcile only every few minutes.
pub(crate) const QUIET: Duration = Duration::from_hours(1);

/// The waits before the repairs that are not free.
const WAITS: Backoff = Backoff::new(Duration::from_millis(200), Duration::from_mins(30));

impl HealBackoff {
    /// Returns the remaining time before the next repair.
    pub fn wait(&self, now: Instant) -> Option<Duration> {
        let over = self.count.checked_sub(FREE)?;
        let wait = WAITS.after(over);
        let remaining = wait.checked_sub(now.duration_since(self.last?))?;
        (!remaining.is_zero()).then_some(remaining)
    }

    /// Whether the back-off has begun, and has not ended with a quiet time.
    pub fn is_active(&self, now: Instant) -> bool {
        self.count > FREE && self.last.is_some_and(|it| now.duration_since(it) <= QUIET)
    }

    /// Counts a repair. Returns `true` when the back-off begins.
    pub fn record(&mut self, now: Instant) -> bool {
        if self.last.is_some_and(|it| now.duration_since(it) > QUIET) {
            self.count = 0;
        }
        self.count = self.count.saturating_add(1);
        self.last = Some(now);
        self.count == FREE + 1
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn repeated_conflicts_back_off() {
        let mut backoff = HealBackoff::default();
        let mut now = Instant::now();
        let mut waits = Vec::new();
        let mut first = Vec::new();
        for heal in 0..25 {
            let wait = backoff.wait(now).unwrap_or_default();
            waits.push(wait.as_millis());
            now += wait;
            if backoff.record(now) {
                first.push(heal);
            }
        }
        assert_eq!(waits[..9], [0, 0, 0, 0, 0, 200, 400, 800, 1600]);
        assert_eq!(waits[24], 30 * 60_000);
        assert_eq!(first, [5], "reported once");
        assert!(backoff.is_active(now));
        now += QUIET * 2;
        assert!(!backoff.is_active(now));
        assert_eq!(backoff.wait(now), None);
        assert!(!backoff.record(now));
        assert_eq!(backoff.wait(now), None);
    }
}
