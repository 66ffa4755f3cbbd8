//! Waiting for a condition with a deadline, in place of sleeping.

use std::convert::Infallible;
use std::thread;
use std::time::{Duration, Instant, SystemTime};

use crate::VirtualTime;

/// A time limit that also suffices on a machine that is busy with other tests.
pub const SOON: Duration = Duration::from_mins(1);

const PAUSE: Duration = Duration::from_millis(10);
const LONGEST_PAUSE: Duration = Duration::from_millis(800);

/// A moment on the machine's own clock. Tests may pause tokio's clock, but other processes run on.
#[derive(Clone, Copy, Debug)]
pub struct Deadline(Instant);

impl Deadline {
    pub fn after(wait: Duration) -> Self {
        Self(now() + wait)
    }

    pub fn is_over(self) -> bool {
        self.0 <= now()
    }
}

/// Measures time on the machine's own clock.
#[derive(Clone, Copy, Debug)]
pub struct Stopwatch(Instant);

impl Stopwatch {
    pub fn start() -> Self {
        Self(now())
    }

    pub fn elapsed(self) -> Duration {
        now() - self.0
    }
}

#[expect(clippy::disallowed_methods, reason = "other processes run in real time")]
fn now() -> Instant {
    Instant::now()
}

/// The machine's date.
#[expect(clippy::disallowed_methods, reason = "other processes run in real time")]
pub fn date() -> SystemTime {
    SystemTime::now()
}

/// Checks `condition` until it returns `Some`, and returns the value. On the thread of a rig, the
/// wait passes in virtual time.
///
/// # Panics
/// When `deadline` has passed. The message contains `what`.
#[track_caller]
pub fn wait_until<T>(deadline: Duration, what: &str, condition: impl FnMut() -> Option<T>) -> T {
    match retry(deadline, condition) {
        Some(found) => found,
        None => panic!("{what}: not within {deadline:?}"),
    }
}

/// Like [`wait_until`], but returns `None` when the time has passed.
pub(crate) fn retry<T>(limit: Duration, mut condition: impl FnMut() -> Option<T>) -> Option<T> {
    let Some(time) = VirtualTime::current() else {
        let Ok(found) = poll(Deadline::after(limit), || Ok::<_, Infallible>(condition()));
        return found;
    };
    let start = time.now();
    loop {
        let waited = time.now() - start;
        let found = condition();
        if found.is_some() || waited >= limit {
            return found;
        }
        time.pass((waited / 2).clamp(LONGEST_PAUSE / 4, 4 * LONGEST_PAUSE));
    }
}

/// [`wait_until`] for asynchronous conditions.
///
/// # Panics
/// When `deadline` has passed. The message contains `what`.
pub async fn wait_until_async<T, F>(
    deadline: Duration,
    what: &str,
    mut condition: impl FnMut() -> F,
) -> T
where
    F: Future<Output = Option<T>>,
{
    let end = Deadline::after(deadline);
    loop {
        if let Some(found) = condition().await {
            return found;
        }
        assert!(!end.is_over(), "{what}: not within {deadline:?}");
        tokio::time::sleep(PAUSE).await;
    }
}

/// Checks until there is a value, an error, or the deadline has passed. It checks once more after
/// the deadline, so that a slow machine does not miss a condition that has become true.
pub(crate) fn poll<T, E>(
    end: Deadline,
    mut ask: impl FnMut() -> Result<Option<T>, E>,
) -> Result<Option<T>, E> {
    let start = now();
    loop {
        let over = end.is_over();
        let asked = now();
        if let Some(found) = ask()? {
            return Ok(Some(found));
        }
        if over {
            return Ok(None);
        }
        thread::sleep(pause(now() - asked, now() - start));
    }
}

/// A check that runs kubectl would otherwise take a whole core from the servers that it waits for.
/// The pause grows with the wait, so that a short wait stays short.
fn pause(check: Duration, waited: Duration) -> Duration {
    (4 * check).min(waited / 2).clamp(PAUSE, LONGEST_PAUSE)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_slow_check_in_a_long_wait_pauses_long() {
        let millis = Duration::from_millis;
        assert_eq!(pause(millis(0), millis(9000)), PAUSE);
        assert_eq!(pause(millis(100), millis(100)), millis(50));
        assert_eq!(pause(millis(100), millis(9000)), millis(400));
        assert_eq!(pause(millis(5000), millis(9000)), LONGEST_PAUSE);
    }

    #[test]
    fn the_value_is_returned() {
        let mut asked = 0;
        let found = wait_until(Duration::from_secs(5), "three questions", || {
            asked += 1;
            (asked == 3).then_some(asked)
        });
        assert_eq!(found, 3);
    }

    #[test]
    #[should_panic(expected = "a ship: not within 20ms")]
    fn the_panic_names_the_condition() {
        wait_until(Duration::from_millis(20), "a ship", || None::<()>);
    }

    #[test]
    fn a_condition_already_true_wins_over_a_deadline_already_past() {
        assert_eq!(wait_until(Duration::ZERO, "now", || Some(1)), 1);
    }

    #[tokio::test]
    async fn an_async_condition_is_checked_again() {
        let asked = std::cell::Cell::new(0);
        let found = wait_until_async(Duration::from_secs(5), "two questions", || {
            asked.set(asked.get() + 1);
            let answer = (asked.get() == 2).then_some("yes");
            async move { answer }
        });
        assert_eq!(found.await, "yes");
    }
}
