//! The time of a member.

use std::time::Duration;

use kogge_gossip::Micros;
use tokio::time::Instant;

/// A timer that is late by a time in this range shows overload. The node handles longer pauses.
const OVERLOAD: std::ops::Range<Duration> = Duration::from_millis(30)..Duration::from_secs(2);
/// An exchange passes the queue of the process about this many times.
const SLOWDOWN: u32 = 10;

/// Counts the time since the start. It runs slower while the process is overloaded. Otherwise late
/// answers would cause retries and votes, which add to the load of all members.
#[derive(Clone, Copy)]
pub(super) struct Clock {
    /// A reading of this clock, and its instant.
    reading: Duration,
    read_at: Instant,
    slow_until: Instant,
}

impl Clock {
    pub fn start() -> Self {
        let now = Instant::now();
        Self { reading: Duration::ZERO, read_at: now, slow_until: now }
    }

    fn elapsed(self, now: Instant) -> Duration {
        let slow = self.slow_until.min(now).saturating_duration_since(self.read_at);
        self.reading + slow / SLOWDOWN + now.saturating_duration_since(self.slow_until)
    }

    pub fn now(self) -> Micros {
        u64::try_from(self.elapsed(Instant::now()).as_micros()).unwrap_or(Micros::MAX)
    }

    /// Records that a timer was due at an instant.
    pub fn record_wait(&mut self, since: Instant) {
        let late = since.elapsed();
        if OVERLOAD.contains(&late) {
            self.slow_down(late * SLOWDOWN);
        }
    }

    pub fn slow_down(&mut self, duration: Duration) {
        let now = Instant::now();
        let slow_until = self.slow_until.max(now + duration.min(OVERLOAD.end));
        *self = Self { reading: self.elapsed(now), read_at: now, slow_until };
    }

    /// Converts a moment to an instant, at most an hour from now.
    pub fn at(self, moment: Micros) -> Instant {
        let longest = Duration::from_hours(1);
        let after = Duration::from_micros(moment.saturating_sub(self.now())).min(longest);
        let now = Instant::now();
        let slow = (self.slow_until.saturating_duration_since(now) / SLOWDOWN).min(after);
        now + after + slow * (SLOWDOWN - 1)
    }
}

#[cfg(test)]
mod tests {
    use kogge_gossip::{MS, SECOND};
    use tokio::time::{sleep, sleep_until};

    use super::*;

    #[tokio::test(start_paused = true)]
    async fn a_late_timer_slows_the_clock_for_a_while() {
        let mut clock = Clock::start();
        let due = Instant::now();
        sleep(Duration::from_millis(10)).await;
        clock.record_wait(due);
        sleep(Duration::from_millis(90)).await;
        assert_eq!(clock.now(), 100 * MS);
        clock.record_wait(due);
        sleep(Duration::from_secs(1)).await;
        assert_eq!(clock.now(), 200 * MS);
        sleep_until(clock.at(SECOND)).await;
        assert_eq!((clock.now(), due.elapsed()), (SECOND, Duration::from_millis(1_900)));
    }
}
