//! The head of a journal, and the bytes of its records. No IO.
//!
//! Every commit replaces the head, so it is also the leader's lease. A record is its revision as
//! u64 and its number in that revision as u32, both little endian, and then a [`record`].

use std::time::Duration;

use bytes::Bytes;
use kogge_model::Location;
use serde::{Deserialize, Serialize};
use uuid::Uuid;

use super::{error::ReplicaError, journal::Mark};
use crate::{
    encryption::Keys,
    record::{self, Fault, Place},
    types::{Entry, Revision},
};

const LAYOUT: u32 = 1;

/// The usual time after the sending of a commit in which the leader may act outside of its process.
pub(super) const PERMIT: Duration = Duration::from_secs(2);
/// The time between the end of a permit and a takeover, for clocks that run at different speeds.
const MARGIN: Duration = Duration::from_secs(1);

/// A replica, as the others reach it.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub struct Peer {
    /// The `host:port` of its API, which is also its name.
    pub address: String,
    /// The version of kogge.
    pub version: String,
    pub gossip_port: u16,
    pub webhook_port: Option<u16>,
    pub location: Location,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Phase {
    /// The journal has only a part of the records.
    Importing,
    Active,
    /// A store on disk has taken the journal's place.
    Moved,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Head {
    pub(super) layout: u32,
    pub id: Uuid,
    pub phase: Phase,
    /// Grows with each change of the leader. 0 for a store that has just been written to the journal.
    pub term: u64,
    /// `None` if any replica may take over at once.
    pub leader: Option<Peer>,
    /// Grows by one with each commit.
    pub(super) counter: u64,
    /// Makes the heads of two writers differ, even if all else is equal.
    pub(super) nonce: Uuid,
    /// The nonce of the head before, by which a follower notices a missing commit.
    pub(super) previous: Uuid,
    pub revision: Revision,
    /// The fingerprint of the keys that have written all records. Empty while they are rewritten.
    pub(super) keys: String,
    /// The keys that this commit deletes.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub(super) deleted: Vec<(Place, String)>,
    /// Replaces [`PERMIT`] while the journal is slow.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) longer_permit: Option<Duration>,
}

impl Head {
    /// The head before the first commit.
    pub(super) fn new(id: Uuid) -> Self {
        Self {
            layout: LAYOUT,
            id,
            phase: Phase::Importing,
            term: 0,
            leader: None,
            counter: 0,
            nonce: Uuid::nil(),
            previous: Uuid::nil(),
            revision: 0,
            keys: String::new(),
            deleted: Vec::new(),
            longer_permit: None,
        }
    }

    /// The time after the sending of this commit in which the leader may act outside of its process.
    pub(super) fn permit(&self) -> Duration {
        self.longer_permit.unwrap_or(PERMIT)
    }

    /// A follower takes over when it has read this head for so long.
    pub(super) fn takeover(&self) -> Duration {
        self.permit() + MARGIN
    }

    /// The head of a next commit without changes.
    pub(super) fn next(&self) -> Self {
        let counter = self.counter + 1;
        let nonce = Uuid::new_v4();
        let previous = self.nonce;
        Self { counter, nonce, previous, deleted: Vec::new(), ..self.clone() }
    }

    pub(super) fn read(mark: &Mark) -> Result<Self, ReplicaError> {
        #[derive(Deserialize)]
        struct Versioned {
            layout: u32,
        }
        let damaged = |_| ReplicaError::Damaged("its head is not kogge's".to_owned());
        let Versioned { layout } = serde_json::from_slice(&mark.head).map_err(damaged)?;
        if layout > LAYOUT {
            return Err(ReplicaError::Layout(layout));
        }
        serde_json::from_slice(&mark.head).map_err(damaged)
    }

    pub(super) fn bytes(&self) -> Bytes {
        serde_json::to_vec(self).expect("a head is plain JSON").into()
    }

    pub(super) fn check_id(&self, expected: Uuid) -> Result<(), ReplicaError> {
        if self.id == expected {
            Ok(())
        } else {
            Err(ReplicaError::Foreign { found: self.id, expected })
        }
    }

    /// Checks that replicas of the store `expected` may run.
    pub fn check(&self, expected: Uuid) -> Result<(), ReplicaError> {
        self.check_id(expected)?;
        match self.phase {
            Phase::Active => Ok(()),
            Phase::Importing => Err(ReplicaError::Importing),
            Phase::Moved => Err(ReplicaError::Moved),
        }
    }
}

pub(super) fn fingerprint(keys: &Keys) -> String {
    format!("{:x}", keys.fingerprint())
}

/// `number` orders the entries of one revision.
pub(super) fn encode(entry: &Entry, number: u32, keys: &Keys) -> Bytes {
    let record = record::encode((entry.modified, number), entry, keys);
    [&entry.modified.to_le_bytes()[..], &number.to_le_bytes(), &record].concat().into()
}

pub(super) fn decode(key: &str, bytes: &[u8], keys: &Keys) -> Result<(Place, Entry), ReplicaError> {
    let damaged = |reason: &str| ReplicaError::Damaged(format!("{key}: {reason}"));
    let short = || damaged("the record is too short");
    let (revision, rest) = bytes.split_first_chunk().ok_or_else(short)?;
    let (number, rest) = rest.split_first_chunk().ok_or_else(short)?;
    let place = (u64::from_le_bytes(*revision), u32::from_le_bytes(*number));
    match record::decode(place, rest, keys) {
        Ok(entry) if *entry.key == *key => Ok((place, entry)),
        Ok(_) => Err(damaged("the record belongs to another key")),
        Err(Fault::Damaged(reason)) => Err(damaged(reason)),
        Err(Fault::Key(error)) => Err(ReplicaError::Key(error)),
    }
}
