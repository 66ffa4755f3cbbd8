//! The hub's own state for a backup: all stored objects at one revision, and its identity.
//!
//! `kogge restore --data-dir` writes a new store from such a backup.

use std::{
    collections::BTreeMap,
    io,
    path::{Path, PathBuf},
    sync::Arc,
};

use kogge_apiserver::{ApiServer, User};
use kogge_client::Client;
use kogge_store::{HistoryError, RangeQuery, Revision, Store};
use serde::{Deserialize, Serialize};

/// The user that reads a snapshot.
const READER: &str = "system:kogge";

/// The prefixes of the store's keys that a new hub does not get. Events expire within an hour.
/// Backups return from their location. Restores and deletions must not run a second time.
const TRANSIENT: [&str; 5] = [
    "/core/events/",
    "/events.k8s.io/events/",
    "/velero.io/backups/kogge-system/",
    "/velero.io/deletebackuprequests/kogge-system/",
    "/velero.io/restores/kogge-system/",
];

type ReadIdentity = dyn Fn(&Path) -> io::Result<Vec<u8>> + Send + Sync;

/// The facts about the hub's process that its store lacks. The default has none.
#[derive(Clone, Default)]
pub struct Host(Option<Arc<Process>>);

struct Process {
    data_dir: PathBuf,
    flags: Vec<String>,
    read_identity: Box<ReadIdentity>,
    allows_directories: bool,
}

impl Host {
    /// `flags` become [`SavedHub::flags`]. `read_identity` exports the identity in `data_dir`.
    pub fn new(
        data_dir: PathBuf,
        flags: Vec<String>,
        allows_directories: bool,
        read_identity: impl Fn(&Path) -> io::Result<Vec<u8>> + Send + Sync + 'static,
    ) -> Self {
        Self(Some(Arc::new(Process {
            data_dir,
            flags,
            read_identity: Box::new(read_identity),
            allows_directories,
        })))
    }

    /// False for a replica whose directories the other replicas may not have.
    pub(crate) fn allows_directories(&self) -> bool {
        self.0.as_ref().is_none_or(|it| it.allows_directories)
    }

    /// The directory of `--data-dir`.
    pub(crate) fn data_dir(&self) -> Option<&Path> {
        self.0.as_ref().map(|it| it.data_dir.as_path())
    }

    /// Reads the identity as it is now, since its keys can be rotated while the hub runs.
    pub(crate) fn identity(&self) -> io::Result<Option<Vec<u8>>> {
        self.0.as_ref().map(|it| (it.read_identity)(&it.data_dir)).transpose()
    }
}

/// The description of a hub in its backup. It contains no secret.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct SavedHub {
    /// The id of the store.
    pub id: String,
    pub revision: Revision,
    /// The number of stored objects that [`SavedHub::needs`].
    pub objects: usize,
    /// The flags of `kogge hub` that set its addresses and its key file, as `--NAME=VALUE`.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub flags: Vec<String>,
}

impl SavedHub {
    /// The annotation of a Backup with this description, as JSON.
    pub const ANNOTATION: &str = "kogge.dev/hub-state";

    /// Whether a new hub gets the entry with this key.
    pub fn needs(key: &str) -> bool {
        !TRANSIENT.iter().any(|it| key.starts_with(it))
    }
}

/// The hub's objects at one revision.
pub(crate) struct Snapshot {
    /// Reads only stored objects, without works and without the fleet view. Its pages never expire.
    pub client: Client,
    /// The annotations for the Backup.
    pub annotations: BTreeMap<String, String>,
}

impl Snapshot {
    /// Copies the index of the store. The copy shares the bytes of the objects with the store.
    pub async fn take(server: &ApiServer, host: &Host) -> Result<Self, HistoryError> {
        let copy = server.fork(Vec::new()).await?;
        let saved = SavedHub {
            id: server.store().id().to_string(),
            revision: copy.store().revision(),
            objects: count_needed(&**copy.store())?,
            flags: host.0.as_ref().map(|it| it.flags.clone()).unwrap_or_default(),
        };
        let saved = serde_json::to_string(&saved).expect("strings and numbers are valid JSON");
        Ok(Self {
            client: kogge_client::from_service(copy.local(User::system(READER))),
            annotations: [(SavedHub::ANNOTATION.to_owned(), saved)].into(),
        })
    }
}

fn count_needed(store: &dyn Store) -> Result<usize, HistoryError> {
    let count = |prefix: &str| {
        let query = RangeQuery { prefix: prefix.to_owned(), limit: 1, ..RangeQuery::default() };
        store.range(&query).map(|it| it.entries.len() + it.remaining)
    };
    TRANSIENT.iter().try_fold(count("/")?, |rest, prefix| Ok(rest - count(prefix)?))
}
