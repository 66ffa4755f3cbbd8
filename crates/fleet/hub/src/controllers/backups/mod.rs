//! Backups and restores: the controllers of Velero's kinds in `kogge-system`.
//!
//! Reading order follows a backup. `location` checks a bucket and lists its backups. `schedule`
//! creates a Backup, `backup` validates it and creates the parts of a fleet backup, and `run`
//! writes its files. `files` serves them, and `restore` reads them. `expiry` gives a Backup the
//! phase `Deleting`, and `erase` then deletes its files. `objects`, `effects`, `faults` and
//! `storage` are shared. See docs/guide/from-velero.md.

mod backup;
mod effects;
mod erase;
mod expiry;
pub(crate) mod faults;
mod files;
#[cfg(test)]
mod fixtures;
mod location;
pub(crate) mod objects;
mod restore;
mod run;
mod schedule;
mod storage;

use std::{
    path::{Path, PathBuf},
    sync::Arc,
};

use jiff::Timestamp;
use kogge_apiserver::User;
use kogge_client::Client;
use kogge_model::well_known::{BACKUP_USER, RESTORE_USER};

use self::storage::Failure;
pub(crate) use self::{
    backup::BackupController, erase::EraseController, expiry::ExpiryController, files::FilesRoute,
    location::LocationController, restore::RestoreController, run::RunController,
    schedule::ScheduleController,
};
use crate::{engine::context::Shared, state::snapshot::Host};

/// The state that the controllers of backups share.
pub(crate) struct Backups {
    hub: Shared,
    host: Host,
    /// The directory of the hub's store and keys.
    private_dir: PathBuf,
    started: Timestamp,
}

impl Backups {
    /// `data_dir` is the hub's directory if its host names none.
    pub fn new(hub: Shared, host: Host, data_dir: &Path) -> Arc<Self> {
        let private_dir = host.data_dir().unwrap_or(data_dir).to_owned();
        Arc::new(Self { started: (hub.now)(), hub, host, private_dir })
    }

    /// The time, as precise as a status stores it.
    fn now(&self) -> Timestamp {
        kogge_api::whole_seconds((self.hub.now)())
    }

    fn clusters(&self) -> Vec<String> {
        objects::clusters(&self.hub.cache)
    }

    fn cluster_client(&self, cluster: &str, user: &'static str) -> Result<Client, Failure> {
        let missing = || Failure::transient(format!("cluster {cluster} is not connected"));
        Ok(self.hub.apis.get(cluster).ok_or_else(missing)?.client_as(user))
    }

    /// Returns the reason why requests cannot reach a cluster now.
    async fn outage(&self, cluster: &str) -> Option<String> {
        match self.hub.apis.get(cluster) {
            Some(api) => api.connected().await.err().map(|it| it.message),
            None => Some(format!("cluster {cluster} is not connected")),
        }
    }
}

/// Refuses the names that clusters trust with backups and restores. The bindings of these names are
/// templates, and so also apply on the hub.
pub(crate) fn check_name(user: &User) -> Result<(), String> {
    if [BACKUP_USER, RESTORE_USER].contains(&user.name.trim()) {
        return Err(format!("the user {:?} is reserved for the hub's backups", user.name));
    }
    Ok(())
}
