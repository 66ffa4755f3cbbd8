//! The recovery of a hub that lost its store, or that was restored with an older one.
//!
//! Until an administrator confirms that its objects are complete, the hub sends no desired state,
//! and places, moves and deletes nothing. The mark is a file beside the store, so it survives a
//! restart and a restored store.

use std::{
    fmt, fs, io,
    num::ParseIntError,
    path::{Path, PathBuf},
    str::FromStr,
    sync::{Arc, Mutex},
};

use jiff::Timestamp;
use kogge_api::Message;
use kogge_model::locks;
use serde::{Deserialize, Serialize, de::DeserializeOwned};
use tokio::sync::watch;

const FILE: &str = "recovering.json";

/// The file with the epoch, a number that grows with each confirmed recovery.
const EPOCH: &str = "epoch";

/// The command that confirms the hub's state and ends the recovery.
pub const RECOVERED: &str = "kogge recovery end";

/// The begin and the cause of a recovery.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Recovering {
    pub since: Timestamp,
    pub why: String,
    /// The latest epoch that an agent remembers.
    #[serde(default)]
    pub epoch: u64,
}

/// The version of the hub's state at some time. Agents remember it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Position {
    /// Grows with each confirmed recovery, and counts more than the revision.
    pub epoch: u64,
    /// The revision of the store.
    pub revision: u64,
    /// The start time of the hub's process, in milliseconds.
    pub run: i64,
}

impl fmt::Display for Position {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}-{}-{}", self.epoch, self.revision, self.run)
    }
}

impl FromStr for Position {
    type Err = ParseIntError;

    fn from_str(text: &str) -> Result<Self, ParseIntError> {
        let mut parts = text.splitn(3, '-');
        let mut part = || parts.next().unwrap_or_default();
        Ok(Self { epoch: part().parse()?, revision: part().parse()?, run: part().parse()? })
    }
}

impl Recovering {
    /// Describes the recovery and the command that ends it, for users.
    pub fn message(&self) -> Message {
        let advice = format!(
            "the hub has placed, moved and deleted nothing since {:.0}; after applying the objects \
             that it lacks, an admin can run: {RECOVERED}",
            self.since
        );
        let mut message = Message::from(&self.why).advice(&advice);
        RECOVERED.clone_into(&mut message.details_mut().command);
        message
    }
}

/// Marks the data directory of a stopped hub. A running hub does not read the mark.
///
/// # Errors
/// If the file cannot be written.
pub fn mark(data_dir: &Path, recovering: &Recovering) -> io::Result<()> {
    kogge_files::replace(&data_dir.join(FILE), &serde_json::to_vec_pretty(recovering)?)
}

/// Cheap to clone. All clones share their state.
#[derive(Clone)]
pub struct Recovery {
    dir: PathBuf,
    now: Arc<watch::Sender<Option<Recovering>>>,
    /// Locked while the files and `now` change together.
    epoch: Arc<Mutex<u64>>,
    /// The position at the start of this process.
    start: Position,
    /// Whether an agent has reported the position that it remembers.
    has_contact: Arc<watch::Sender<bool>>,
}

impl Recovery {
    /// `revision` is the revision with which the store was opened.
    ///
    /// # Errors
    /// If a mark exists but cannot be read. The hub must not start without it.
    pub fn open(data_dir: &Path, revision: u64, now: Timestamp) -> io::Result<Self> {
        let marked: Option<Recovering> = read(&data_dir.join(FILE))?;
        let epoch = read(&data_dir.join(EPOCH))?.unwrap_or_default();
        Ok(Self {
            dir: data_dir.to_owned(),
            now: Arc::new(watch::Sender::new(marked)),
            epoch: Arc::new(Mutex::new(epoch)),
            start: Position { epoch, revision, run: now.as_millisecond() },
            has_contact: Arc::new(watch::Sender::new(false)),
        })
    }

    /// The hub's position, with its store at this revision.
    pub fn position(&self, revision: u64) -> Position {
        Position { epoch: *locks::lock(&self.epoch), revision, ..self.start }
    }

    /// Compares the position that an agent remembers with the hub's own. The store is at
    /// `revision`. If the agent's position is newer than the start of this process allows, the hub
    /// has an older state, and a recovery begins.
    ///
    /// # Errors
    /// If the mark cannot be written. The recovery then lasts only until the process ends.
    pub fn compare(
        &self,
        name: &str,
        known: Option<Position>,
        revision: u64,
        now: Timestamp,
    ) -> io::Result<()> {
        let epoch = locks::lock(&self.epoch);
        let is_behind = |position: &Position| {
            let reached =
                if position.run == self.start.run { revision } else { self.start.revision };
            (*epoch, reached) < (position.epoch, position.revision)
        };
        let mut written = Ok(());
        if let Some(known) = known.filter(is_behind) {
            let before = self.get();
            let mut recovering = before.clone().unwrap_or_else(|| Recovering {
                since: now,
                why: format!("the hub has an older state than cluster {name} remembers"),
                epoch: 0,
            });
            recovering.epoch = recovering.epoch.max(known.epoch);
            if before.is_none() {
                tracing::warn!(target: "kogge_hub::state::recovery", "RECOVERING: {}", recovering.message());
            }
            if before.as_ref() != Some(&recovering) {
                written = mark(&self.dir, &recovering);
                self.now.send_replace(Some(recovering));
            }
        }
        drop(epoch);
        self.has_contact.send_replace(true);
        written
    }

    /// Returns when the first agent has reported the position that it remembers.
    pub async fn first_contact(&self) {
        let _ = self.has_contact.subscribe().wait_for(|it| *it).await;
    }

    /// The recovery that is under way, if any.
    pub fn get(&self) -> Option<Recovering> {
        self.now.borrow().clone()
    }

    pub fn is_active(&self) -> bool {
        self.now.borrow().is_some()
    }

    /// Returns when a recovery is under way.
    pub async fn begun(&self) {
        let _ = self.subscribe().wait_for(Option::is_some).await;
    }

    /// Returns when no recovery is under way.
    pub async fn over(&self) {
        // The sender lives as long as `self`.
        let _ = self.subscribe().wait_for(Option::is_none).await;
    }

    pub fn subscribe(&self) -> watch::Receiver<Option<Recovering>> {
        self.now.subscribe()
    }

    /// Ends the recovery after an administrator has confirmed the hub's state. The new epoch is
    /// later than every position that agents remember, also those that have not dialled yet.
    ///
    /// # Errors
    /// If the files cannot be written. The recovery then continues.
    pub fn end(&self, now: Timestamp) -> io::Result<()> {
        let mut epoch = locks::lock(&self.epoch);
        let known = self.get().map_or(0, |it| it.epoch).max(*epoch);
        let next = u64::try_from(now.as_second()).unwrap_or(0).max(known + 1);
        kogge_files::replace(&self.dir.join(EPOCH), next.to_string().as_bytes())?;
        *epoch = next;
        kogge_files::delete(&self.dir.join(FILE))?;
        self.now.send_replace(None);
        Ok(())
    }
}

/// Reads a JSON file, if it exists.
pub fn read<T: DeserializeOwned>(path: &Path) -> io::Result<Option<T>> {
    match fs::read(path) {
        Ok(bytes) => Ok(Some(serde_json::from_slice(&bytes)?)),
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(None),
        Err(error) => Err(error),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn at(second: i64) -> Timestamp {
        Timestamp::from_second(second).unwrap()
    }

    fn open(dir: &Path, revision: u64, second: i64) -> Recovery {
        Recovery::open(dir, revision, at(second)).unwrap()
    }

    /// Returns whether the position that an agent remembers leads to a recovery.
    fn recovers(hub: &Recovery, remembered: Position, revision: u64) -> bool {
        hub.compare("eu", Some(remembered), revision, at(9)).unwrap();
        hub.is_active()
    }

    #[test]
    fn recovery_survives_a_restart_until_it_is_ended() {
        let dir = tempfile::tempdir().unwrap();
        assert!(!open(dir.path(), 1, 0).is_active());
        let lost = Recovering { since: at(0), why: "the hub lost its disk".into(), epoch: 0 };
        mark(dir.path(), &lost).unwrap();
        let recovery = open(dir.path(), 1, 0);
        assert_eq!(recovery.get(), Some(lost));
        recovery.end(at(1)).unwrap();
        assert!(!recovery.is_active() && !open(dir.path(), 1, 0).is_active());
    }

    #[test]
    fn hub_does_not_start_with_an_unreadable_mark() {
        let dir = tempfile::tempdir().unwrap();
        fs::write(dir.path().join(FILE), "{").unwrap();
        assert!(Recovery::open(dir.path(), 1, at(0)).is_err());
    }

    #[test]
    fn restored_store_leads_to_a_recovery_but_a_restart_does_not() {
        let dir = tempfile::tempdir().unwrap();
        let first = open(dir.path(), 100, 1);
        let remembered = first.position(150);
        assert_eq!(remembered.to_string().parse(), Ok(remembered));
        assert!(!recovers(&first, remembered, 150), "the same process");
        assert!(!recovers(&open(dir.path(), 150, 2), remembered, 151), "nothing was lost");
        // The process started with an older revision, even if it has written more since.
        assert!(recovers(&open(dir.path(), 149, 2), remembered, 999));
        // A machine that is restored from a snapshot continues the same process.
        fs::remove_file(dir.path().join(FILE)).unwrap();
        assert!(recovers(&first, remembered, 149));
    }

    #[test]
    fn recovered_hub_is_ahead_of_every_agent() {
        let dir = tempfile::tempdir().unwrap();
        let hub = open(dir.path(), 7, 1);
        let remembered = |epoch, revision| Position { epoch, revision, run: 0 };
        assert!(recovers(&hub, remembered(3, 1), 7) && recovers(&hub, remembered(5, 1), 7));
        assert_eq!(open(dir.path(), 7, 2).get().unwrap().epoch, 5);
        hub.end(at(100)).unwrap();
        for hub in [&hub, &open(dir.path(), 7, 3)] {
            assert!(!recovers(hub, remembered(5, 9_999), 7), "an agent that was offline");
        }
        // The epoch contains the time, so it grows even if the disk with the last one is lost.
        let again = tempfile::tempdir().unwrap();
        let hub = open(again.path(), 1, 200);
        hub.end(at(200)).unwrap();
        assert!(!recovers(&hub, remembered(100, 9_999), 7));
    }

    #[tokio::test]
    async fn first_contact_returns_after_the_first_agent() {
        let dir = tempfile::tempdir().unwrap();
        let hub = open(dir.path(), 1, 0);
        let waiting = tokio::spawn({
            let hub = hub.clone();
            async move { hub.first_contact().await }
        });
        tokio::task::yield_now().await;
        assert!(!waiting.is_finished());
        hub.compare("eu", None, 1, at(1)).unwrap();
        waiting.await.unwrap();
        assert!(!hub.is_active(), "the agent remembers nothing");
    }
}
