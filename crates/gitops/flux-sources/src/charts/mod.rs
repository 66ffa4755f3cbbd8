//! Fetches the index of each HelmRepository, and builds the archive of each HelmChart.
//!
//! The crate `kogge_charts` downloads and packages. Reading order: [`decide`] computes the status
//! of both kinds, [`repository`] and [`chart`] are their controllers, and [`storage`] keeps the
//! files. A HelmRelease gets its chart from [`Charts::archive`].

mod chart;
mod decide;
mod describe;
mod failure;
mod repository;
mod storage;

use std::{
    collections::BTreeMap,
    fs::File,
    io,
    path::PathBuf,
    sync::{Arc, Mutex},
    time::Duration,
};

use kogge_api::{Object, condition, flux::HelmChartStatus};
use kogge_client::Error;
use kogge_engine::{cache, events::Event, runner::Requeue};
use kogge_flux_core::{
    artifacts::{disk::Account, git::Git},
    context::Shared,
    destination::credentials::Credentials,
    upgrade::why_stopped,
};
use kogge_git::Quota as _;
use kogge_model::{ObjectKey, locks};
use serde::de::DeserializeOwned;
use serde_json::{Value, json};
use tempfile::NamedTempFile;

use self::{
    decide::{Observed, Outcome, decide},
    failure::Failure,
    storage::Storage,
};
use crate::source::{
    API_VERSION, GROUP, Unsupported,
    twins::{self, Twins},
};

pub use self::{chart::ChartController, repository::RepositoryController};

const REPOSITORY: &str = "HelmRepository";
const CHART: &str = "HelmChart";

/// The state that both controllers and the HelmReleases share.
#[derive(Clone)]
pub struct Charts {
    hub: Shared,
    git: Git,
    storage: Storage,
    /// The last index of each HelmRepository, for conditional requests.
    indexes: Arc<Mutex<BTreeMap<ObjectKey, kogge_charts::Index>>>,
    twins: Twins,
}

/// The result of a fetch or a build, and its age.
type Aged = (Result<Outcome, Failure>, Duration);

/// A HelmRepository or a HelmChart.
#[derive(Clone)]
struct Stored<Spec> {
    key: ObjectKey,
    value: Value,
    typed: Object<Spec, HelmChartStatus>,
    unsupported: Unsupported,
}

impl Charts {
    /// Stores the files in `directory`, which may be deleted at any time.
    pub fn new(hub: Shared, git: Git, directory: PathBuf) -> Self {
        let (indexes, twins) = Default::default();
        Self { hub, git, storage: Storage::new(directory), indexes, twins }
    }

    fn account(&self, key: &ObjectKey) -> Arc<Account> {
        self.git.disk.account(key, self.hub.tenants.source_storage(&key.namespace))
    }

    /// Stores the file of an artifact, if its tenant has the space. Blocks.
    fn keep(&self, key: &ObjectKey, digest: &str, file: NamedTempFile) -> Result<(), Failure> {
        let size = file.as_file().metadata().map_err(|it| Failure::of_storage(&it))?.len();
        let account = self.account(key);
        account.charge(size).map_err(Failure::no_space)?;
        self.storage.keep(key, digest, file).map_err(|it| Failure::of_storage(&it))?;
        account.measure(&self.storage.directory(key), None);
        Ok(())
    }

    /// Copies the file of a twin's artifact, unless the object has it. Blocks.
    fn copy(&self, twin: &ObjectKey, key: &ObjectKey, digest: &str) -> Option<()> {
        if self.storage.path(key, digest).is_file() {
            return Some(());
        }
        let mut from = File::open(self.storage.path(twin, digest)).ok()?;
        let mut file = self.storage.create(key).ok()?;
        io::copy(&mut from, file.as_file_mut()).ok()?;
        self.keep(key, digest, file).ok()
    }

    /// Blocks.
    fn credentials(&self, object: &Value) -> kogge_charts::Result<Credentials> {
        let read = tokio::runtime::Handle::current().block_on(Credentials::read(&self.hub, object));
        read.map_err(|it| kogge_fetch::Error::BadCredentials { reason: it.message }.into())
    }

    /// Counts the files of an object again.
    fn measure(&self, key: &ObjectKey) {
        self.account(key).measure(&self.storage.directory(key), None);
    }

    /// Removes the files of a deleted object.
    fn forget(&self, key: &ObjectKey) {
        self.storage.forget(key);
        self.git.disk.forget(key);
        locks::lock(&self.indexes).remove(key);
    }

    /// `None` if the object does not exist, or is left to clusters.
    fn stored<Spec>(&self, key: &ObjectKey) -> Option<Stored<Spec>>
    where
        Object<Spec, HelmChartStatus>: DeserializeOwned,
    {
        let value = self.hub.cache.value(key).filter(|_| !self.hub.is_left_to_clusters(key))?;
        let typed = serde_json::from_value(value.clone()).ok()?;
        let unsupported = Unsupported::of(&key.kind, &value["spec"]);
        Some(Stored { key: key.clone(), value, typed, unsupported })
    }

    /// The objects of a kind in a namespace.
    fn all(&self, kind: &str, namespace: &str) -> Vec<Value> {
        let prefix = ObjectKey::new(GROUP, kind, namespace, "");
        self.hub.cache.with_prefix(&prefix, |_| true).iter().map(cache::Object::value).collect()
    }

    /// Runs a download or a build on a thread that may block.
    async fn blocking<T: Send + 'static>(
        &self,
        work: impl FnOnce(&Self) -> Result<T, Failure> + Send + 'static,
    ) -> Result<T, Failure> {
        let charts = self.clone();
        let done = tokio::task::spawn_blocking(move || work(&charts)).await;
        done.unwrap_or_else(|it| Err(Failure::new("Failed", it.to_string())))
    }

    /// Writes the status and the event, and removes the files of older artifacts.
    async fn apply<Spec: Sync>(
        &self,
        stored: &Stored<Spec>,
        done: Result<Aged, Failure>,
    ) -> Result<Requeue, Error> {
        let (outcome, age) = done.unwrap_or_else(|it| (Err(it), Duration::ZERO));
        let Stored { key, value, typed, unsupported } = stored;
        let plan = decide(&Observed {
            metadata: &typed.metadata,
            status: &typed.status,
            interval: value["spec"]["interval"].as_str(),
            unsupported,
            outcome,
            now: (self.hub.now)(),
        });
        let written = self.hub.replace_status(API_VERSION, key, &json!(plan.status)).await?;
        if let Some(written) = written {
            self.hub.revisions.reached(&written).await;
        }
        let artifact = plan.status.artifact.clone().unwrap_or_default();
        if let Some((is_warning, reason, message)) = plan.event {
            let event = Event::about(value, is_warning, reason, message);
            self.hub
                .events
                .record(event.with_revision(&artifact.revision).with("digest", &artifact.digest));
        }
        // A reader may still have the previous status.
        let previous = typed.status.artifact.as_ref().map_or("", |it| &it.digest);
        // An undo must not depend on the chart's server.
        let staged = self.hub.fleet.staged_artifacts(key);
        let kept =
            staged.iter().map(|it| it.digest.as_str()).chain([artifact.digest.as_str(), previous]);
        self.storage.retain(key, &kept.collect::<Vec<_>>());
        self.measure(key);
        Ok(twins::due(plan.next_check, age))
    }
}

impl<Spec> Stored<Spec> {
    /// Fails if an unsupported field would change the result.
    fn check_support(&self) -> Result<(), Failure> {
        self.unsupported
            .refusal()
            .or_else(|| why_stopped(&self.value, None))
            .map_or(Ok(()), |it| Err(Failure::new(condition::UNSUPPORTED, it)))
    }
}
