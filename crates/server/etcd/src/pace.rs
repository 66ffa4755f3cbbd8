//! The time limit of small calls, which follows etcd's speed.
//!
//! A short limit finds a dead member before the leader's permit ends. But no call to a slow etcd would
//! meet it. So a late call stays open, and its answer lengthens the limit of the next ones.
//!
//! An election in etcd delays reads, but loses the writes that went to its old leader. The hub's leader
//! must repeat those before a follower takes over, so a slow read lengthens only the limit of reads.

use std::{
    sync::{Arc, Mutex},
    time::Duration,
};

use kogge_model::locks;
use tokio::time::{Instant, timeout, timeout_at};

/// A leader can try a second member before its usual permit ends.
const SHORTEST: Duration = Duration::from_secs(1);
/// etcd's own limit of a request, with its default times.
pub(crate) const LONGEST: Duration = Duration::from_secs(7);
/// A slow answer counts for this long.
const MEMORY: Duration = Duration::from_mins(1);

#[derive(Clone, Copy, PartialEq)]
pub(crate) enum Call {
    Connect,
    Read,
    Write,
}

#[derive(Clone, Copy)]
struct Answer {
    took: Duration,
    at: Instant,
}

/// Holds the time that etcd needs for each kind of [`Call`].
#[derive(Clone, Default)]
pub(crate) struct Pace(Arc<Mutex<[Option<Answer>; 3]>>);

impl Pace {
    /// Whatever delays a write may delay the other calls too.
    pub fn limit(&self, kind: Call) -> Duration {
        (2 * self.needed(kind).max(self.needed(Call::Write))).clamp(SHORTEST, LONGEST)
    }

    fn needed(&self, kind: Call) -> Duration {
        let answer = locks::lock(&self.0)[kind as usize];
        answer.filter(|it| it.at.elapsed() < MEMORY).map_or(Duration::ZERO, |it| it.took)
    }

    /// Only a quick write shortens a limit at once, since a slow disk delays only some reads.
    fn record(&self, kind: Call, took: Duration) {
        let took = match kind {
            Call::Write => took,
            Call::Connect | Call::Read if 2 * took > SHORTEST => took.max(self.needed(kind)),
            Call::Connect | Call::Read => return,
        };
        locks::lock(&self.0)[kind as usize] = Some(Answer { took, at: Instant::now() });
    }

    /// `None` if the call is late.
    pub async fn run<T: Send + 'static, E: Send + 'static>(
        &self,
        kind: Call,
        call: impl Future<Output = Result<T, E>> + Send + 'static,
    ) -> Option<Result<T, E>> {
        let start = Instant::now();
        let pace = self.clone();
        let mut measured =
            Box::pin(async move { call.await.inspect(|_| pace.record(kind, start.elapsed())) });
        // The answer to an earlier call may lengthen the limit meanwhile.
        while start.elapsed() < self.limit(kind) {
            if let Ok(answer) = timeout_at(start + self.limit(kind), &mut measured).await {
                return Some(answer);
            }
        }
        tokio::spawn(timeout(LONGEST, measured));
        None
    }
}

#[cfg(test)]
mod tests {
    use tokio::time::sleep;

    use super::{
        Call::{Connect, Read, Write},
        *,
    };

    async fn is_in_time(pace: &Pace, kind: Call, millis: u64) -> bool {
        let call = async move {
            sleep(Duration::from_millis(millis)).await;
            Ok::<_, ()>(())
        };
        pace.run(kind, call).await.is_some()
    }

    #[tokio::test(start_paused = true)]
    async fn late_answer_lengthens_the_limit_until_a_write_is_quick() {
        let pace = Pace::default();
        assert!(!is_in_time(&pace, Write, 1100).await);
        assert!(is_in_time(&pace, Write, 1100).await);
        assert!(is_in_time(&pace, Read, 1).await && is_in_time(&pace, Write, 2000).await);
        assert!(is_in_time(&pace, Read, 3000).await);
        assert!(is_in_time(&pace, Write, 1).await);
        assert_eq!(pace.limit(Write), SHORTEST);
    }

    #[tokio::test(start_paused = true)]
    async fn silent_member_lengthens_nothing() {
        let pace = Pace::default();
        for _ in 0..60 {
            assert!(!is_in_time(&pace, Write, 20_000).await);
        }
        assert_eq!(pace.limit(Write), SHORTEST);
    }

    #[tokio::test(start_paused = true)]
    async fn read_that_waited_for_an_election_delays_no_second_attempt_to_write() {
        let pace = Pace::default();
        assert!(!is_in_time(&pace, Read, 2500).await);
        sleep(Duration::from_secs(2)).await;
        for kind in [Write, Connect] {
            let start = Instant::now();
            assert!(!is_in_time(&pace, kind, 20_000).await);
            assert_eq!(start.elapsed(), SHORTEST);
        }
    }

    #[tokio::test(start_paused = true)]
    async fn follower_keeps_a_longer_limit_only_while_some_reads_are_slow() {
        let pace = Pace::default();
        assert!(!is_in_time(&pace, Read, 1500).await);
        for _ in 0..3 {
            sleep(MEMORY / 2).await;
            assert!(is_in_time(&pace, Read, 1).await && is_in_time(&pace, Read, 1500).await);
        }
        sleep(MEMORY).await;
        assert_eq!(pace.limit(Read), SHORTEST);
    }
}
