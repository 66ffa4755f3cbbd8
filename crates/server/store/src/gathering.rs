//! Lets the next group wait for the writers of the last one, since a commit costs almost the same
//! CPU time for one transaction as for dozens. A lone writer never waits.

use std::time::Duration;

use tokio::time::Instant;

/// A group waits for at most this many transactions.
const MOST_WRITERS: usize = 64;
/// A group waits at most this many times as long as the last commit took.
const FACTOR: u32 = 3;

/// The time between two looks at the queue. A wake-up for each transaction would cost more.
const PAUSE: Duration = Duration::from_millis(1);

#[derive(Clone, Copy, Default)]
pub(crate) struct Gathering {
    writers: usize,
    until: Option<Instant>,
}

impl Gathering {
    /// `writers` counts those of a commit that has just ended, and those that wait already.
    pub fn after_commit(writers: usize, took: Duration, longest: Duration) -> Self {
        let until = Instant::now() + (FACTOR * took).min(longest);
        Self { writers: writers.min(MOST_WRITERS), until: Some(until) }
    }

    /// Returns the time until the next look at the queue, if a group of this size waits for more.
    pub fn pause(&self, gathered: usize) -> Option<Duration> {
        let left = self.until?.saturating_duration_since(Instant::now());
        (gathered < self.writers && !left.is_zero()).then(|| left.min(PAUSE))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn group_waits_only_for_known_writers_and_not_for_long() {
        let after = |writers| Gathering::after_commit(writers, PAUSE * 10, PAUSE * 4);
        assert_eq!(after(1).pause(1), None);
        assert_eq!(after(1_000).pause(MOST_WRITERS), None);
        let gathering = after(8);
        assert_eq!(gathering.pause(7), Some(PAUSE));
        assert_eq!(gathering.pause(8), None);
        tokio::time::advance(PAUSE * 4).await;
        assert_eq!(gathering.pause(7), None);
        let quick = PAUSE / 10;
        assert_eq!(Gathering::after_commit(8, quick, PAUSE).pause(7), Some(quick * FACTOR));
    }
}
