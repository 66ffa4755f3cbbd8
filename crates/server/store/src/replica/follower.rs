//! A follower replays the leader's commits, and takes over when they stop.

use std::{
    pin::pin,
    sync::atomic::{AtomicU64, Ordering},
    time::Duration,
};

use futures::{StreamExt as _, stream};
use tokio::time::{Instant, sleep};

use super::{
    common::{CUT_OFF, Common, Moment, Role},
    error::ReplicaError,
    head::{self, Head},
    journal::{Contents, FollowError},
    tip::{Failed, Tip},
    transfer::Snapshot,
};
use crate::types::Event;

/// The time between two reads of the head.
const POLL: Duration = Duration::from_millis(250);
/// A stream that stays behind the head for this time is opened again.
const STALL: Duration = Duration::from_millis(1500);
/// After this many stalled streams in a row, the follower loads everything again.
const STALLS: u32 = 3;
const RETRY: Duration = Duration::from_millis(100);

/// The next step after a stream of commits.
enum Next {
    Reopen,
    Reload,
    TakeOver,
}

/// The result of an attempt to take over.
enum Election {
    Won,
    /// Another replica has committed first.
    Lost,
    Failed,
}

struct Follower<'a> {
    common: &'a Common,
    tip: Tip,
    /// The counter of the head in the last read, and since when all reads have shown it.
    unchanged: Option<(u64, Instant)>,
    /// The counter of a head that was read and is not applied yet, and the start of that read.
    awaited: Option<(u64, Moment)>,
    stalls: u32,
    /// The last failure that was logged.
    logged: String,
}

/// Returns when this replica has become the leader.
pub(super) async fn follow(common: &Common, tip: Tip) -> Result<Tip, ReplicaError> {
    let mut it =
        Follower { common, tip, unchanged: None, awaited: None, stalls: 0, logged: String::new() };
    loop {
        let next = tokio::select! {
            biased;
            () = common.leaving() => return Err(ReplicaError::Stopped),
            next = it.replay() => next?,
        };
        match next {
            Next::Reopen => {}
            Next::Reload => it.reload().await?,
            Next::TakeOver => match it.take_over().await {
                Election::Won => return Ok(it.tip),
                // Until this replica has read the winner's commit, it forwards to the old leader.
                Election::Lost => {}
                Election::Failed => sleep(POLL).await,
            },
        }
    }
}

impl Follower<'_> {
    async fn replay(&mut self) -> Result<Next, ReplicaError> {
        let common = self.common;
        let applied = AtomicU64::new(self.tip.head.counter);
        let mut commits = common.journal.follow(self.tip.position());
        let mut reads = pin!(stream::unfold(Duration::ZERO, |pause| {
            let applied = &applied;
            async move {
                sleep(pause).await;
                let begun = Moment::now(common.now);
                let counter = applied.load(Ordering::Relaxed);
                Some(((begun, counter, Tip::read(&*common.journal).await), POLL))
            }
        }));
        let mut progressed = Instant::now();
        loop {
            tokio::select! {
                commit = commits.next() => {
                    match commit {
                        Some(Ok(commit)) => if !self.apply(commit)? { return Ok(Next::Reload) },
                        Some(Err(FollowError::Gap)) => return Ok(Next::Reload),
                        Some(Err(FollowError::Broken(reason))) => return Ok(self.pause(reason).await),
                        None => return Ok(Next::Reopen),
                    }
                    applied.store(self.tip.head.counter, Ordering::Relaxed);
                    progressed = Instant::now();
                    self.stalls = 0;
                    if self.tip.head.leader.is_none() {
                        return Ok(Next::TakeOver);
                    }
                }
                Some((begun, counter, read)) = reads.next() => {
                    if self.compare(begun, counter, read)? {
                        return Ok(Next::TakeOver);
                    }
                    if self.awaited.is_none() {
                        progressed = Instant::now();
                    } else if progressed.elapsed() > STALL {
                        self.stalls += 1;
                        return Ok(if self.stalls < STALLS { Next::Reopen } else { Next::Reload });
                    }
                }
            }
        }
    }

    /// Publishes the events of a commit. Returns false if it does not continue the last one.
    fn apply(&mut self, Contents { mark, records }: Contents) -> Result<bool, ReplicaError> {
        let tip = Tip::of(mark)?;
        let before = &self.tip.head;
        tip.head.check(self.common.id)?;
        if tip.head.previous != before.nonce {
            return Ok(false);
        }
        let mut changes = Vec::new();
        for (key, bytes) in &records {
            let (place, entry) = head::decode(key, bytes, &self.common.keys)?;
            // An older record was only encrypted again.
            changes.extend((before.revision < place.0).then_some((
                place,
                entry.key,
                Some(entry.value),
            )));
        }
        changes.extend(
            tip.head.deleted.iter().map(|(place, key)| (*place, key.as_str().into(), None)),
        );
        changes.sort_unstable_by_key(|(place, ..)| *place);
        if changes.last().map_or(before.revision, |((revision, _), ..)| *revision)
            != tip.head.revision
        {
            return Ok(false);
        }
        let events: Vec<Event> = {
            let state = self.common.shared.read();
            let events = changes.into_iter().map(|((revision, _), key, value)| Event {
                revision,
                previous: state.get(&key).cloned(),
                key,
                value,
            });
            events.collect()
        };
        if !events.is_empty() {
            self.common.shared.publish(events);
        }
        self.advance(tip);
        Ok(true)
    }

    fn advance(&mut self, tip: Tip) {
        if let Some(leader) =
            tip.head.leader.as_ref().filter(|_| tip.head.term != self.tip.head.term)
        {
            tracing::info!(
                leader = leader.address,
                term = tip.head.term,
                "another replica is the leader"
            );
        }
        self.common.advance(&tip.head, Role::Follower);
        self.tip = tip;
        self.check_awaited();
    }

    fn check_awaited(&mut self) {
        if let Some((_, at)) =
            self.awaited.take_if(|(counter, _)| *counter <= self.tip.head.counter)
        {
            self.common.set_current(at);
        }
    }

    /// Handles a read that began when the commit `applied` was the last. Returns whether the
    /// leader is gone.
    fn compare(
        &mut self,
        begun: Moment,
        applied: u64,
        read: Result<Option<Tip>, ReplicaError>,
    ) -> Result<bool, ReplicaError> {
        let head = match read {
            // An election in etcd also stops the leader's commits, and must depose nobody.
            Err(ReplicaError::Unreachable(reason)) => {
                self.log(reason);
                self.unchanged = None;
                return Ok(false);
            }
            read => read?.ok_or(ReplicaError::Emptied)?.head,
        };
        head.check(self.common.id)?;
        if head.counter < applied {
            return Err(ReplicaError::Rewound);
        }
        let is_last = head.nonce == self.tip.head.nonce;
        // With an equal counter, a head from after a restore of etcd is still ahead.
        let is_twin = !is_last && head.counter == self.tip.head.counter;
        self.awaited.get_or_insert((head.counter + u64::from(is_twin), begun));
        self.check_awaited();
        self.unchanged.take_if(|(counter, _)| *counter != head.counter);
        let (_, since) = *self.unchanged.get_or_insert((head.counter, Instant::now()));
        Ok(is_last && (head.leader.is_none() || since + head.takeover() <= begun.instant))
    }

    /// Replaces the whole state, and ends all watches.
    async fn reload(&mut self) -> Result<(), ReplicaError> {
        let begun = Moment::now(self.common.now);
        let Snapshot { tip, entries } =
            match Snapshot::load(&*self.common.journal, &self.common.keys).await {
                Err(ReplicaError::Unreachable(reason)) => {
                    self.pause(reason).await;
                    return Ok(());
                }
                loaded => loaded?,
            };
        tip.head.check(self.common.id)?;
        if tip.head.revision < self.tip.head.revision {
            return Err(ReplicaError::Rewound);
        }
        if tip.head.nonce != self.tip.head.nonce {
            tracing::warn!(
                revision = tip.head.revision,
                "this replica has missed changes, and has loaded the store again"
            );
            self.common.shared.reset(entries, tip.head.revision);
        }
        self.awaited = Some((tip.head.counter, begun));
        self.stalls = 0;
        self.advance(tip);
        Ok(())
    }

    async fn take_over(&mut self) -> Election {
        if self.common.is_shutting_down.load(Ordering::Relaxed) {
            return Election::Failed;
        }
        let Common { journal, me, keys, now, .. } = self.common;
        let next = self.tip.head.next();
        let sent = Moment::now(*now);
        let keys = Some(head::fingerprint(keys)).filter(|it| *it == next.keys).unwrap_or_default();
        let head = Head { term: next.term + 1, leader: Some(me.clone()), keys, ..next };
        match self.tip.commit(&**journal, head.into(), sent.instant + CUT_OFF).await {
            Ok(()) => {
                self.common.set_current(sent);
                self.common.advance(&self.tip.head, Role::Leader);
                Election::Won
            }
            Err(Failed::Superseded { .. }) => Election::Lost,
            Err(Failed::Refused(reason) | Failed::Unknown(reason)) => {
                self.log(reason);
                Election::Failed
            }
        }
    }

    async fn pause(&mut self, reason: String) -> Next {
        self.log(reason);
        self.unchanged = None;
        sleep(RETRY).await;
        Next::Reopen
    }

    fn log(&mut self, reason: String) {
        if self.logged != reason {
            tracing::warn!(error = reason, "a request to etcd failed");
            self.logged = reason;
        }
    }
}
