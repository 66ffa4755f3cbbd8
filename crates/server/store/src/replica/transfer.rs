//! Reads and writes a journal as a whole, while no replica serves it.

use std::{collections::BTreeSet, mem, time::Duration};

use bytes::Bytes;
use tokio::time::{Instant, sleep};
use uuid::Uuid;

use super::{
    common::HEARTBEAT,
    error::ReplicaError,
    head::{self, Head, Phase},
    journal::Journal,
    tip::{Draft, Tip},
};
use crate::{
    encryption::Keys,
    types::{Entry, Key, Revision},
};

const COMMIT_TIMEOUT: Duration = Duration::from_secs(30);

/// The whole store in a journal, at one instant.
pub struct Snapshot {
    pub(super) tip: Tip,
    pub entries: Vec<Entry>,
}

impl Snapshot {
    /// Fails with [`ReplicaError::Emptied`] for an empty journal.
    pub async fn load(journal: &dyn Journal, keys: &Keys) -> Result<Self, ReplicaError> {
        let contents = journal.load().await.map_err(ReplicaError::Unreachable)?;
        let contents = contents.ok_or(ReplicaError::Emptied)?;
        let tip = Tip::of(contents.mark)?;
        let records = contents.records.into_iter();
        let entries =
            records.map(|(key, bytes)| head::decode(&key, &bytes, keys).map(|(_, entry)| entry));
        Ok(Self { tip, entries: entries.collect::<Result<_, _>>()? })
    }

    pub fn head(&self) -> &Head {
        &self.tip.head
    }

    /// Searches all entries for the value of a key.
    pub fn get(&self, key: &str) -> Option<Bytes> {
        self.entries.iter().find(|it| *it.key == *key).map(|it| it.value.clone())
    }

    /// Whether the store has had a leader, and no replica runs any more. It waits for as long as a
    /// takeover takes.
    pub async fn is_abandoned(&self, journal: &dyn Journal) -> Result<bool, ReplicaError> {
        let deadline = Instant::now() + 2 * self.head().takeover();
        while self.head().term != 0 && inspect(journal).await?.as_ref() == Some(self.head()) {
            if deadline < Instant::now() {
                return Ok(true);
            }
            sleep(HEARTBEAT / 5).await;
        }
        Ok(false)
    }

    /// Raises the revision to that of a few entries, writes them, and deposes the leader. Load the
    /// journal again afterwards.
    pub async fn raise(
        mut self,
        journal: &dyn Journal,
        keys: &Keys,
        entries: &[Entry],
    ) -> Result<(), ReplicaError> {
        let next = self.tip.head.next();
        let revision = entries.iter().map(|it| it.modified).fold(next.revision, Revision::max);
        let head = Head { term: next.term + 1, revision, ..next };
        let records = entries.iter().zip(0..);
        let puts =
            records.map(|(it, number)| (it.key.clone(), head::encode(it, number, keys))).collect();
        commit(journal, &mut self.tip, Draft { puts, ..head.into() }).await
    }

    /// Closes the journal to all replicas, so that this snapshot stays its last state. Refuses while
    /// a leader runs. It can be repeated.
    pub async fn retire(&mut self, journal: &dyn Journal) -> Result<(), ReplicaError> {
        let leader = self.tip.head.leader.clone();
        match self.tip.head.phase {
            Phase::Importing => return Err(ReplicaError::Importing),
            Phase::Moved => return Ok(()),
            // A living leader changes the head meanwhile, so the commit fails.
            Phase::Active if leader.is_some() => sleep(self.tip.head.takeover()).await,
            Phase::Active => {}
        }
        let head = Head { phase: Phase::Moved, leader: None, ..self.tip.head.next() };
        commit(journal, &mut self.tip, head.into()).await.map_err(|error| match (error, leader) {
            (ReplicaError::Contended, Some(leader)) => ReplicaError::InUse(leader.address),
            (error, _) => error,
        })
    }
}

/// Reads the head alone, which needs no keys. `None` for an empty journal.
pub async fn inspect(journal: &dyn Journal) -> Result<Option<Head>, ReplicaError> {
    Ok(Tip::read(journal).await?.map(|it| it.head))
}

/// A store that is about to be written to a journal.
pub struct Upload {
    tip: Tip,
    /// The records of an earlier attempt, or from before a move.
    stale: BTreeSet<Key>,
}

impl Upload {
    /// Checks that the journal has no store, or only remains of the store `id`. Writes nothing.
    pub async fn prepare(journal: &dyn Journal, id: Uuid) -> Result<Self, ReplicaError> {
        let Some(contents) = journal.load().await.map_err(ReplicaError::Unreachable)? else {
            return Ok(Self {
                tip: Tip { mark: None, head: Head::new(id) },
                stale: BTreeSet::new(),
            });
        };
        let tip = Tip::of(contents.mark)?;
        tip.head.check_id(id)?;
        if tip.head.phase == Phase::Active {
            return Err(ReplicaError::Present(tip.head.revision));
        }
        Ok(Self { tip, stale: contents.records.into_iter().map(|(key, _)| key).collect() })
    }

    /// The revision of the store that has left the journal, or 0.
    pub fn last_revision(&self) -> Revision {
        self.tip.head.revision
    }

    /// Writes the entries with their revisions. Replicas refuse the journal until the last commit.
    pub async fn write(
        mut self,
        journal: &dyn Journal,
        keys: &Keys,
        revision: Revision,
        entries: &[Entry],
    ) -> Result<(), ReplicaError> {
        for entry in entries {
            self.stale.remove(&entry.key);
        }
        let deletes = mem::take(&mut self.stale).into_iter().map(|it| (it, None));
        let puts = entries.iter().map(|it| (it.key.clone(), Some(head::encode(it, 0, keys))));
        let mut draft = self.draft();
        for (key, record) in deletes.chain(puts) {
            if !draft.has_space(record.as_ref().map_or(0, Bytes::len)) {
                commit(journal, &mut self.tip, draft).await?;
                draft = self.draft();
            }
            match record {
                Some(record) => draft.puts.push((key, record)),
                None => draft.deletes.push(key),
            }
        }
        let keys = head::fingerprint(keys);
        draft.head = Head { phase: Phase::Active, term: 0, revision, keys, ..draft.head };
        commit(journal, &mut self.tip, draft).await
    }

    fn draft(&self) -> Draft {
        Head { phase: Phase::Importing, ..self.tip.head.next() }.into()
    }
}

async fn commit(journal: &dyn Journal, tip: &mut Tip, draft: Draft) -> Result<(), ReplicaError> {
    Ok(tip.commit(journal, draft, Instant::now() + COMMIT_TIMEOUT).await?)
}
