//! The leader commits groups of transactions, one at a time. An empty group renews its permit.
//!
//! A commit costs the journal far more than a record does. So a group waits for the writers that
//! were active during the last commit. A single writer never waits.

use std::{collections::BTreeSet, sync::atomic::Ordering, time::Duration};

use tokio::{
    sync::mpsc::UnboundedReceiver,
    time::{Instant, sleep, sleep_until},
};

use super::{
    common::{CUT_OFF, Common, HEARTBEAT, Moment, Role},
    error::ReplicaError,
    head::{self, Head, PERMIT},
    journal::Group,
    tip::{Draft, Failed, Tip},
};
use crate::{
    gathering::Gathering,
    types::{Event, Key, RangeQuery, TxnError},
    writer::{self, Request},
};

/// The time limit for the last commit of a leader that stops.
const RESIGNATION: Duration = Duration::from_secs(2);
/// The longest wait of a group for further transactions.
const LONGEST_GATHERING: Duration = Duration::from_millis(20);
/// A permit has to outlast its own commit and the next one. The third is a reserve.
const COMMITS_IN_PERMIT: u32 = 3;

struct Leader<'a> {
    common: &'a Common,
    tip: Tip,
    requests: UnboundedReceiver<Request>,
    /// The transaction that did not fit into the last group.
    carried: Option<Request>,
    /// The keys whose records may have other encryption keys than this replica writes with.
    outdated: Vec<Key>,
    /// The sending of the last commit that succeeded, and of the last one.
    renewed: Instant,
    sent: Instant,
    gathering: Gathering,
    /// The durations of the last two commits.
    durations: [Duration; 2],
}

/// Returns the reason why this replica no longer leads.
pub(super) async fn lead(
    common: &Common,
    tip: Tip,
    requests: UnboundedReceiver<Request>,
) -> ReplicaError {
    tracing::info!(
        term = tip.head.term,
        revision = tip.head.revision,
        "this replica is the leader"
    );
    let all =
        tip.head.keys.is_empty().then(|| common.shared.read().range(&RangeQuery::default()).ok());
    let outdated = all.flatten().into_iter().flat_map(|it| it.entries).map(|it| it.key).collect();
    let now = Instant::now();
    let mut it = Leader {
        common,
        tip,
        requests,
        carried: None,
        outdated,
        renewed: now,
        sent: now,
        gathering: Gathering::default(),
        durations: [Duration::ZERO; 2],
    };
    while it.wait().await {
        if let Err(error) = it.commit_next().await {
            it.refuse_waiting();
            return error;
        }
    }
    // The permit ends first, since a follower takes over at once.
    common.end(ReplicaError::Stopped);
    it.refuse_waiting();
    let head = Head { leader: None, ..it.tip.head.next() };
    if let Err(failed) =
        it.tip.commit(&*common.journal, head.into(), Instant::now() + RESIGNATION).await
    {
        tracing::warn!(error = %ReplicaError::from(failed), "could not hand the leadership over");
    }
    ReplicaError::Stopped
}

impl Leader<'_> {
    /// Waits for work, or for the next heartbeat. Returns false if the replica stops.
    async fn wait(&mut self) -> bool {
        let is_rewriting = !self.outdated.is_empty() && self.sent == self.renewed;
        if self.carried.is_some() || is_rewriting {
            return !*self.common.is_leaving.borrow();
        }
        tokio::select! {
            biased;
            () = self.common.leaving() => return false,
            Some(request) = self.requests.recv() => self.carried = Some(request),
            () = sleep_until(self.sent + HEARTBEAT) => {}
        }
        true
    }

    async fn gather(&self) {
        while self.carried.is_some()
            && let Some(pause) = self.gathering.pause(self.requests.len() + 1)
        {
            sleep(pause).await;
        }
    }

    /// Counts the writers of a commit that has just ended. A group that was full makes none wait.
    fn expect(&mut self, answered: usize) {
        let writers = if self.carried.is_some() { 0 } else { answered + self.requests.len() };
        self.gathering = Gathering::after_commit(writers, self.sent.elapsed(), LONGEST_GATHERING);
    }

    async fn commit_next(&mut self) -> Result<(), ReplicaError> {
        self.gather().await;
        let (answers, events) = writer::plan(&self.common.shared, self.group());
        if events.is_empty() && self.outdated.is_empty() && self.sent.elapsed() < HEARTBEAT {
            writer::answer(answers);
            return Ok(());
        }
        let mut draft = self.draft(&events);
        let remaining = self.add_outdated(&mut draft);
        self.common.shorten_permit(&draft.head);
        let sent = Moment::now(self.common.now);
        let patience = self.tip.head.permit() + CUT_OFF;
        let deadline = self.renewed + patience;
        self.sent = sent.instant;
        let cut_off = |reason| ReplicaError::CutOff { seconds: patience.as_secs(), reason };
        // A process that was stopped learns from one attempt whether it still leads.
        match self
            .tip
            .commit(&*self.common.journal, draft, deadline.max(sent.instant + HEARTBEAT))
            .await
        {
            Ok(()) => {
                if remaining == 0 && !self.outdated.is_empty() {
                    tracing::info!("rewrote the store with the current encryption keys");
                }
                self.outdated.truncate(remaining);
                self.common.outdated.store(remaining, Ordering::Relaxed);
                self.renewed = sent.instant;
                self.durations = [self.durations[1], sent.instant.elapsed()];
                self.common.set_current(sent);
                if !events.is_empty() {
                    self.common.shared.publish(events);
                }
                self.common.advance(&self.tip.head, Role::Leader);
                self.expect(answers.len());
                writer::answer(answers);
                Ok(())
            }
            Err(Failed::Refused(reason)) => {
                tracing::error!(error = reason, "the store could not write");
                writer::refuse(answers, || TxnError::Unavailable(reason.clone()));
                if Instant::now() < deadline { Ok(()) } else { Err(cut_off(reason)) }
            }
            Err(Failed::Superseded { is_unknown }) => {
                writer::refuse(answers, || {
                    if is_unknown { TxnError::Unknown } else { TxnError::NotLeader }
                });
                Err(ReplicaError::Superseded)
            }
            Err(Failed::Unknown(reason)) => {
                writer::refuse(answers, || TxnError::Unknown);
                Err(cut_off(reason))
            }
        }
    }

    fn refuse_waiting(&mut self) {
        self.requests.close();
        while let Some(request) = self.carried.take().or_else(|| self.requests.try_recv().ok()) {
            // The caller may be gone.
            let _ = request.answer.send(Err(TxnError::NotLeader));
        }
    }

    /// Collects the waiting transactions, up to the limits of a group and before a repeated key.
    fn group(&mut self) -> Vec<Request> {
        let mut group = Vec::new();
        let mut keys = BTreeSet::new();
        let mut bytes = 0;
        while let Some(next) = self.carried.take().or_else(|| self.requests.try_recv().ok()) {
            let fits = next.changed().all(|it| !keys.contains(it))
                && keys.len() + next.changed().count() <= Group::KEYS
                && bytes + next.bytes() <= Group::BYTES
                && group.len() < writer::GROUP;
            if !fits && !group.is_empty() {
                self.carried = Some(next);
                break;
            }
            keys.extend(next.changed().cloned());
            bytes += next.bytes();
            group.push(next);
        }
        group
    }

    fn draft(&self, events: &[Event]) -> Draft {
        let mut draft = Draft::from(self.tip.head.next());
        // A single slow commit, as in an election of etcd, must not delay the next takeover.
        let usual = self.durations[0].min(self.durations[1]).min(CUT_OFF);
        let is_obeyed = !self.common.has_older_peer.load(Ordering::Relaxed);
        draft.head.longer_permit =
            Some(COMMITS_IN_PERMIT * usual).filter(|it| *it > PERMIT && is_obeyed);
        for (place, event) in writer::with_places(events) {
            let (revision, index) = place;
            draft.head.revision = revision;
            if let Some(entry) = event.entry() {
                draft
                    .puts
                    .push((entry.key.clone(), head::encode(&entry, index, &self.common.keys)));
            } else {
                draft.head.deleted.push((place, event.key.to_string()));
                draft.deletes.push(event.key.clone());
            }
        }
        draft
    }

    /// Fills the group with outdated records. Returns the number of those that remain.
    fn add_outdated(&self, draft: &mut Draft) -> usize {
        let state = self.common.shared.read();
        for (index, key) in self.outdated.iter().enumerate().rev() {
            let is_written =
                draft.puts.iter().any(|it| it.0 == *key) || draft.deletes.contains(key);
            let Some(entry) = state.get(key).filter(|_| !is_written) else { continue };
            if !draft.has_space(entry.value.len()) {
                return index + 1;
            }
            draft.puts.push((key.clone(), head::encode(entry, 0, &self.common.keys)));
        }
        draft.head.keys = head::fingerprint(&self.common.keys);
        0
    }
}
