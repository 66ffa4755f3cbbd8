//! The last head that a process has seen, and the commit of the next one.

use std::time::Duration;

use bytes::Bytes;
use tokio::time::{Instant, sleep, timeout_at};

use super::{
    error::ReplicaError,
    head::Head,
    journal::{Commit, Group, Journal, Mark},
};
use crate::types::Key;

/// The pause before an attempt is repeated.
const RETRY: Duration = Duration::from_millis(50);

#[derive(Clone, Debug)]
pub(super) struct Tip {
    /// `None` for an empty journal.
    pub mark: Option<Mark>,
    pub head: Head,
}

/// The changes of one commit.
pub(super) struct Draft {
    pub head: Head,
    pub puts: Vec<(Key, Bytes)>,
    pub deletes: Vec<Key>,
}

impl From<Head> for Draft {
    fn from(head: Head) -> Self {
        Self { head, puts: Vec::new(), deletes: Vec::new() }
    }
}

impl Draft {
    /// Whether one more change, with a record of this size, keeps the limits of a [`Group`].
    pub fn has_space(&self, bytes: usize) -> bool {
        let count = self.puts.len() + self.deletes.len();
        let used: usize = self.puts.iter().map(|(_, value)| value.len()).sum();
        count == 0 || (count < Group::KEYS && used + bytes <= Group::BYTES)
    }
}

#[derive(Debug)]
pub(super) enum Failed {
    /// The group was not committed, and never will be.
    Refused(String),
    /// The journal has another head. With `is_unknown`, the group may have come before it.
    Superseded { is_unknown: bool },
    /// The time is over, and the group may still be committed.
    Unknown(String),
}

impl From<Failed> for ReplicaError {
    fn from(failed: Failed) -> Self {
        match failed {
            Failed::Refused(reason) | Failed::Unknown(reason) => Self::Refused(reason),
            Failed::Superseded { .. } => Self::Contended,
        }
    }
}

impl Tip {
    pub fn of(mark: Mark) -> Result<Self, ReplicaError> {
        Ok(Self { head: Head::read(&mark)?, mark: Some(mark) })
    }

    pub async fn read(journal: &dyn Journal) -> Result<Option<Self>, ReplicaError> {
        journal.head().await.map_err(ReplicaError::Unreachable)?.map(Self::of).transpose()
    }

    pub fn position(&self) -> u64 {
        self.mark.as_ref().map_or(0, |it| it.position)
    }

    /// Sends the same group until its outcome is certain, or until `deadline`. A read alone would
    /// prove nothing, since an unanswered attempt may still arrive.
    pub async fn commit(
        &mut self,
        journal: &dyn Journal,
        draft: Draft,
        deadline: Instant,
    ) -> Result<(), Failed> {
        let Draft { head, puts, deletes } = draft;
        let group = Group { head: head.bytes(), puts, deletes };
        let mut reason = None;
        let sent = timeout_at(deadline, self.send(journal, &group, &mut reason)).await;
        let late = |_| Failed::Unknown(reason.unwrap_or_else(|| "it did not answer".to_owned()));
        let position = sent.map_err(late)??;
        *self = Self { mark: Some(Mark { position, head: group.head }), head };
        Ok(())
    }

    /// Sets `unanswered` to the reason for the last attempt that may still arrive.
    async fn send(
        &self,
        journal: &dyn Journal,
        group: &Group,
        unanswered: &mut Option<String>,
    ) -> Result<u64, Failed> {
        let own = |found: Option<Mark>| found.filter(|it| it.head == group.head);
        loop {
            match journal.commit(self.mark.as_ref(), group).await {
                Commit::Committed(position) => return Ok(position),
                Commit::Superseded(found) => {
                    let superseded = Failed::Superseded { is_unknown: unanswered.is_some() };
                    return own(found).map(|it| it.position).ok_or(superseded);
                }
                Commit::Refused(reason) => {
                    let found = journal.head().await;
                    let expected = self.mark.as_ref().map(|it| &it.head);
                    let is_unchanged = found
                        .as_ref()
                        .is_ok_and(|found| found.as_ref().map(|it| &it.head) == expected);
                    if let Some(mark) = found.ok().and_then(own) {
                        return Ok(mark.position);
                    }
                    if is_unchanged && unanswered.is_none() {
                        return Err(Failed::Refused(reason));
                    }
                    *unanswered = Some(reason);
                }
                Commit::Unknown(reason) => *unanswered = Some(reason),
            }
            sleep(RETRY).await;
        }
    }
}
