//! Waits that double after each failure. Requests to outside services follow `kogge_fetch::Retry`.

use std::time::Duration;

/// The waits from a first one up to a longest one. It counts the waits that it has given out.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Backoff {
    pub first: Duration,
    pub longest: Duration,
    waits: u32,
}

impl Backoff {
    pub const fn new(first: Duration, longest: Duration) -> Self {
        Self { first, longest, waits: 0 }
    }

    /// Returns the wait that follows `earlier` other waits.
    pub fn after(self, earlier: u32) -> Duration {
        self.first.saturating_mul(2_u32.saturating_pow(earlier)).min(self.longest)
    }

    /// Returns the next wait, and counts it.
    pub fn next_wait(&mut self) -> Duration {
        let wait = self.after(self.waits);
        self.waits = self.waits.saturating_add(1);
        wait
    }

    /// Starts again with the first wait.
    pub fn reset(&mut self) {
        self.waits = 0;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn waits_double_up_to_the_longest() {
        let mut backoff = Backoff::new(Duration::from_secs(1), Duration::from_secs(5));
        assert_eq!([(); 5].map(|()| backoff.next_wait().as_secs()), [1, 2, 4, 5, 5]);
        assert_eq!(backoff.after(u32::MAX).as_secs(), 5);
        backoff.reset();
        assert_eq!(backoff.next_wait().as_secs(), 1);
    }
}
