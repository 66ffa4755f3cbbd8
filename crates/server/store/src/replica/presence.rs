//! The notes by which replicas see each other, and the journal's health. No election reads them.

use std::{
    sync::{Mutex, atomic::Ordering},
    time::Duration,
};

use jiff::{SignedDuration, Timestamp};
use kogge_model::locks;
use serde::{Deserialize, Serialize};
use tokio::time::sleep;

use super::{
    common::{CUT_OFF, Common},
    head::Peer,
    journal::{Health, Journal},
};

const INTERVAL: Duration = Duration::from_secs(2);
/// A replica counts as running for this time after its last note.
const RUNNING: SignedDuration = SignedDuration::from_secs(15);
/// The leader removes the note of a replica that has been silent for this time.
const FORGOTTEN: SignedDuration = SignedDuration::from_mins(15);

/// The last note of a replica.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Presence {
    pub peer: Peer,
    /// The last time at which it had every commit, by its own clock.
    pub current_at: Timestamp,
    written_at: Timestamp,
    /// The names of the encryption keys with which it can read.
    #[serde(default)]
    pub keys: Vec<String>,
    /// The term whose leader it could not connect to in its last attempt, or 0.
    #[serde(default)]
    pub unreached_term: u64,
    #[serde(default)]
    obeys_longer_permit: bool,
}

impl Presence {
    /// Reads the notes of all replicas.
    pub async fn all(journal: &dyn Journal) -> Result<Vec<Self>, String> {
        let notes = journal.announcements().await?;
        Ok(notes.iter().filter_map(|it| serde_json::from_slice(it).ok()).collect())
    }

    pub fn is_running(&self, now: Timestamp) -> bool {
        now.duration_since(self.written_at) < RUNNING
    }
}

/// The last known state of the other replicas and of the journal.
#[derive(Clone, Debug, Default)]
pub struct Surroundings {
    pub others: Vec<Presence>,
    /// `None` while the journal does not answer.
    pub health: Option<Health>,
}

/// Never returns.
pub(super) async fn keep(common: &Common, seen: &Mutex<Surroundings>) {
    loop {
        if let Err(error) = exchange(common, seen).await {
            tracing::debug!(error, "could not read the notes of the replicas");
        }
        let health = common.journal.maintain(common.is_leader()).await;
        locks::lock(seen).health = health.ok();
        sleep(INTERVAL).await;
    }
}

/// Ends the watches of a replica that is cut off, so that their clients look for another one.
/// Never returns.
pub(super) async fn end_stale_watches(common: &Common) {
    loop {
        sleep(INTERVAL).await;
        if common.lag() > CUT_OFF && !common.is_leader() {
            common.shared.end_watches();
        }
    }
}

async fn exchange(common: &Common, seen: &Mutex<Surroundings>) -> Result<(), String> {
    let Common { journal, me, .. } = common;
    let now = (common.now)();
    let mut others = Presence::all(&**journal).await?;
    others.retain(|it| it.peer.address != me.address);
    locks::lock(seen).others.clone_from(&others);
    let has_older_peer = others.iter().any(|it| it.is_running(now) && !it.obeys_longer_permit);
    common.has_older_peer.store(has_older_peer, Ordering::Relaxed);
    let own = Presence {
        peer: me.clone(),
        current_at: now.saturating_sub(common.lag()).unwrap_or(now),
        written_at: now,
        obeys_longer_permit: true,
        keys: common.keys.names().collect(),
        unreached_term: common.unreached_term.load(Ordering::Relaxed),
    };
    let note = serde_json::to_vec(&own).expect("a note is plain JSON");
    journal.announce(&me.address, Some(note.into())).await?;
    for gone in others
        .iter()
        .filter(|it| common.is_leader() && now.duration_since(it.written_at) > FORGOTTEN)
    {
        journal.announce(&gone.peer.address, None).await?;
    }
    Ok(())
}
