//! Backups and restores: the controllers of Velero's kinds in `kogge-system`.
//!
//! Reading order follows a backup. `location` checks a bucket and lists its backups. `schedule`
//! creates a Backup, `backup` validates it and creates the parts of a fleet backup, and `run`
//! writes its files. `files` serves them, and `restore` reads them. `expiry` gives a Backup the
//! phase `Deleting`, and `erase` then deletes its files. `objects`, `effects`, `faults` and
//! `storage` are shared. See docs/guide/from-velero.md.
//!
//! Log lines have a target in `kogge_hub`, since users select the hub's lines by that name.

pub mod admission;
mod backup;
mod effects;
mod erase;
mod expiry;
mod faults;
mod files;
#[cfg(test)]
mod fixtures;
mod location;
mod objects;
mod restore;
mod run;
mod schedule;
mod snapshot;
mod storage;

use std::{
    path::{Path, PathBuf},
    sync::Arc,
};

use futures::future::BoxFuture;
use jiff::Timestamp;
use kogge_client::Client;
use kogge_engine::{Engine, controllers::Starter};

pub use self::restore::ON_HUB as RESTORER;
use self::{
    backup::BackupController, erase::EraseController, expiry::ExpiryController,
    location::LocationController, restore::RestoreController, run::RunController,
    schedule::ScheduleController, storage::Failure,
};
pub use self::{
    files::FilesRoute,
    snapshot::{Host, SavedHub},
};

/// The clusters of a hub.
pub trait Clusters: Send + Sync {
    /// The Clusters, without their statuses.
    fn all(&self) -> Vec<kogge_api::fleet::Cluster>;

    fn names(&self) -> Vec<String> {
        self.all().into_iter().map(|it| it.metadata.name).collect()
    }

    /// A client that impersonates `user`. The error is the reason why there is none.
    fn client(&self, cluster: &str, user: &'static str) -> Result<Client, String>;

    /// Returns the reason why requests cannot reach a cluster now.
    fn outage<'a>(&'a self, cluster: &'a str) -> BoxFuture<'a, Option<String>>;
}

/// The state that the controllers of backups share.
pub struct Backups {
    hub: Engine,
    clusters: Arc<dyn Clusters>,
    host: Host,
    /// The directory of the hub's store and keys.
    private_dir: PathBuf,
    started: Timestamp,
}

impl Backups {
    /// `data_dir` is the hub's directory if its host names none.
    pub fn new(hub: Engine, clusters: Arc<dyn Clusters>, host: Host, data_dir: &Path) -> Arc<Self> {
        let private_dir = host.data_dir().unwrap_or(data_dir).to_owned();
        Arc::new(Self { started: (hub.now)(), hub, clusters, host, private_dir })
    }

    pub fn start(self: Arc<Self>, start: &mut Starter<'_>) {
        start.add(LocationController::new(self.clone()));
        start.add(ScheduleController(self.clone()));
        start.add(BackupController(self.clone()));
        start.add(RunController(self.clone()));
        start.add(RestoreController(self.clone()));
        start.add(ExpiryController(self.clone()));
        start.add(EraseController(self));
    }

    /// The time, as precise as a status stores it.
    fn now(&self) -> Timestamp {
        kogge_api::whole_seconds((self.hub.now)())
    }

    fn cluster_client(&self, cluster: &str, user: &'static str) -> Result<Client, Failure> {
        self.clusters.client(cluster, user).map_err(Failure::transient)
    }
}
