//! Fetches each GitRepository and OCIRepository at its interval. Its status names the revision and
//! the tree, which `artifacts/sources` reads.
//!
//! Reading order: [`decide`] holds the rules of the status, and this file writes around it. `git`
//! and `oci` fetch. `inputs` reads the objects that a source refers to. With `twins` and `copy`, equal
//! sources share one fetch. `standby` fetches on a replica that does not lead, and `earlier`
//! fetches the revisions of staged rollouts.

mod copy;
mod decide;
mod earlier;
mod failure;
mod git;
mod includes;
mod inputs;
mod oci;
mod revision;
mod standby;
pub(crate) mod twins;
mod unsupported;

use std::{
    fs,
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    },
    time::Duration,
};

use kogge_api::{Object, flux::SourceStatus};
use kogge_client::Error;
use kogge_engine::{
    cache::Changed,
    events::Event,
    runner::{Controller, Requeue},
};
use kogge_flux_core::{
    artifacts::{disk::Account, git::Git},
    context::Shared,
    destination::{
        Clients,
        credentials::{self, Credentials},
    },
    upgrade::why_stopped,
};
use kogge_model::{ObjectKey, duration, object};
use kogge_owners::tenancy;
use serde::{Serialize, de::DeserializeOwned};
use serde_json::{Value, json};
use tokio::task::JoinHandle;

use self::{
    copy::LocalCopy,
    decide::{Fetched, Observed, decide, progressing},
    failure::Failure,
    git::GitFetch,
    inputs::{Inputs, References},
    oci::OciFetch,
    twins::{Twin, Twins},
};

pub use self::{
    decide::time_until_fetch,
    failure::{SOURCE_VERIFIED, VERIFICATION_ERROR},
};
pub use self::{standby::StandbyController, unsupported::Unsupported};

const FAILED: &str = "Failed";

pub const GROUP: &str = "source.toolkit.fluxcd.io";
pub const API_VERSION: &str = "source.toolkit.fluxcd.io/v1";

/// The way out for the user of a Bucket.
pub const INSTEAD_OF_BUCKET: &str = "the hub fetches no Buckets, so publish the files with \
    flux push artifact, and use an OCIRepository";

const GIT: &str = "GitRepository";
const OCI: &str = "OCIRepository";
const EXTERNAL: &str = "ExternalArtifact";

const URL: &str = "/spec/url";
const DIGEST: &str = "/status/artifact/digest";

/// A fetch that takes longer reports its progress. A faster one writes its status only once.
const SLOW: Duration = Duration::from_secs(1);

/// The time between two attempts to fetch an earlier revision of a suspended source.
const EARLIER_RETRY: Duration = Duration::from_mins(1);

type Source<F> = Object<<F as Fetch>::Spec, SourceStatus<<F as Fetch>::Settings>>;

/// The result of a fetch, and its age.
type Outcome<F> = (Result<Fetched<<F as Fetch>::Settings>, Failure>, Duration);

/// One fetch of a kind of source.
trait Fetch: Send + Sized + 'static {
    type Spec: DeserializeOwned + Default + Send + Sync;
    /// The settings with which an artifact was made.
    type Settings: Serialize
        + DeserializeOwned
        + Clone
        + Default
        + PartialEq
        + Send
        + Sync
        + 'static;

    /// Reads all that the fetch needs from the hub.
    fn prepare(inputs: &Inputs<'_>, source: &Source<Self>) -> Result<Self, Failure>;

    /// Selects the revision of an earlier artifact, whose signature was checked in its time.
    fn go_back_to(&mut self, revision: &str);

    /// Blocks.
    fn run(self, git: &Git, account: &Arc<Account>) -> Result<Fetched<Self::Settings>, Failure>;
}

pub struct SourceController {
    hub: Shared,
    git: Git,
    references: References,
    twins: Twins,
    /// Whether the copies of earlier runs of the hub were checked.
    has_swept: AtomicBool,
}

impl SourceController {
    pub fn new(hub: Shared, git: Git) -> Self {
        let (references, twins, has_swept) = Default::default();
        Self { hub, git, references, twins, has_swept }
    }

    /// Also returns the identity of the source's twins.
    async fn prepare<F: Fetch>(
        &self,
        key: &ObjectKey,
        object: &Value,
        source: &Source<F>,
    ) -> Result<(F, Option<Value>), Failure> {
        let refusal = Unsupported::of_running(object).refusal();
        if let Some(message) = refusal.or_else(|| why_stopped(object, None)) {
            return Err(Failure::unsupported(message));
        }
        let hub = &*self.hub;
        let references = &self.references;
        let allowed =
            hub.tenants.limits_of(object).sources().check(object::text(object, "/spec/url"));
        allowed.map_err(|why| Failure::fetch(kogge_api::reason::OUTSIDE_TENANT_POLICY, why))?;
        references.add(key, credentials::on_hub(object));
        let credentials = &Credentials::read(hub, object).await.map_err(|it| {
            Failure::fetch(it.reason(kogge_api::reason::AUTHENTICATION_FAILED), it.message)
        })?;
        let identity = twins::identity(hub, object, credentials);
        let fetch = F::prepare(&Inputs { hub, key, references, credentials }, source)?;
        Ok((fetch, identity))
    }

    async fn reconcile_as<F: Fetch>(
        &self,
        key: &ObjectKey,
        object: &Value,
    ) -> Result<Requeue, Error> {
        let Ok(it) = serde_json::from_value::<Source<F>>(object.clone()) else { return Ok(None) };
        let (fetched, age) = match self.prepare::<F>(key, object, &it).await {
            Ok((fetch, identity)) => self.run(key, object, &it, fetch, identity).await,
            Err(failure) => (Err(failure), Duration::ZERO),
        };
        let unsupported = Unsupported::of_running(object);
        let metadata = &it.metadata;
        let status = &it.status;
        let now = (self.hub.now)();
        let plan = decide(&Observed { metadata, status, unsupported, fetched: &fetched, now });
        if let Some(status) = plan.status {
            self.write_status(key, json!(status)).await?;
            if let Ok(it) = &fetched {
                self.git.keep(key, &it.artifact.digest);
            }
        }
        if let Some((warning, reason, message)) = plan.event {
            let artifact = fetched.as_ref().map(|it| it.artifact.clone()).unwrap_or_default();
            let event = Event::about(object, warning, reason, message);
            self.hub
                .events
                .record(event.with_revision(&artifact.revision).with("digest", &artifact.digest));
        }
        let interval = object["spec"]["interval"].as_str();
        let retry = fetched.err().map(|it| it.retry);
        let next = time_until_fetch(interval, retry, metadata, &status.conditions, now);
        Ok(twins::due(Some(next), age))
    }

    fn account(&self, key: &ObjectKey) -> Arc<Account> {
        self.git.disk.account(key, self.hub.tenants.source_storage(&key.namespace))
    }

    /// Removes the copies that no source uses: those with the name of `key`, or all if it has none.
    /// Counts the others.
    async fn sweep(&self, key: &ObjectKey) {
        let hub = self.hub.clone();
        let git = self.git.clone();
        let only = key.clone();
        let sweep = move || {
            for (namespace, name, path) in git.copies() {
                if !only.name.is_empty() && (&namespace, &name) != (&only.namespace, &only.name) {
                    continue;
                }
                let user = |kind| {
                    let key = ObjectKey::new(GROUP, kind, &namespace, &name);
                    let source = hub.cache.value(&key)?;
                    (git.path(&key, object::text(&source, URL)) == path).then_some((key, source))
                };
                match [GIT, OCI, EXTERNAL].into_iter().find_map(user) {
                    Some((key, it)) => {
                        let account =
                            git.disk.account(&key, hub.tenants.source_storage(&namespace));
                        git.measure(
                            &account,
                            &key,
                            object::text(&it, URL),
                            object::text(&it, DIGEST),
                        );
                    }
                    // The next start of the hub removes it if this fails.
                    None => drop(fs::remove_dir_all(path)),
                }
            }
        };
        drop(tokio::task::spawn_blocking(sweep).await);
    }

    fn start<F: Fetch>(
        &self,
        key: &ObjectKey,
        object: &Value,
        fetch: F,
        identity: Option<Value>,
    ) -> JoinHandle<Outcome<F>> {
        let twin = identity.map(|it| Twin::new(object, &it, (self.hub.now)()));
        let git = self.git.clone();
        let account = self.account(key);
        let twins = self.twins.clone();
        let [url, in_use] = [URL, DIGEST].map(|it| object::text(object, it).to_owned());
        let source = key.clone();
        tokio::task::spawn_blocking(move || {
            let copy = LocalCopy {
                git: &git,
                key: &source,
                url: &url,
                in_use: &in_use,
                account: &account,
            };
            let adopt = |twin: &ObjectKey, fetched| copy.adopt(twin, fetched);
            let download = || kogge_fetch::permit::reading(|| fetch.run(&git, &account));
            let fetched = twins.fetch(twin.as_ref(), adopt, download);
            git.measure(&account, &source, &url, &in_use);
            fetched
        })
    }

    async fn run<F: Fetch>(
        &self,
        key: &ObjectKey,
        object: &Value,
        stored: &Source<F>,
        fetch: F,
        identity: Option<Value>,
    ) -> Outcome<F> {
        let mut running = self.start(key, object, fetch, identity);
        let ended = if let Ok(ended) = tokio::time::timeout(SLOW, &mut running).await {
            ended
        } else {
            if let Some(status) = progressing(&stored.metadata, &stored.status, (self.hub.now)()) {
                // The result of the fetch is written next, and reports a lasting error.
                let _ = self.write_status(key, json!(status)).await;
            }
            running.await
        };
        ended.unwrap_or_else(|it| (Err(Failure::fetch(FAILED, it.to_string())), Duration::ZERO))
    }

    async fn write_status(&self, key: &ObjectKey, status: Value) -> Result<(), Error> {
        if let Some(written) = self.hub.replace_status(API_VERSION, key, &status).await? {
            // The next fetch compares its result with the status in the cache.
            self.hub.revisions.reached(&written).await;
        }
        Ok(())
    }
}

/// The limit of a request, for `spec.timeout`. The default is Flux's.
fn timeout(given: Option<&str>) -> Duration {
    given.and_then(duration::parse_go).unwrap_or(Duration::from_mins(1)).max(Duration::from_secs(1))
}

impl Controller for SourceController {
    const NAME: &'static str = "source";
    const TAKES_TURNS: bool = true;

    /// The first change comes when the cache is complete.
    fn index(&self, _: &Changed) -> Vec<ObjectKey> {
        let is_first = !self.has_swept.swap(true, Ordering::Relaxed);
        Vec::from_iter(is_first.then(|| ObjectKey::new(GROUP, GIT, "", "")))
    }

    fn affected_keys(&self, change: &Changed) -> Vec<ObjectKey> {
        let key = &change.key;
        if tenancy::is_trust_list(key) {
            let all = [GIT, OCI].into_iter().flat_map(|kind| self.hub.cache.all(GROUP, kind));
            return all.map(|(key, _)| key).collect();
        }
        let mut keys = self.references.affected_by(change);
        let is_source = key.group == GROUP && [GIT, OCI].contains(&key.kind.as_str());
        if is_source && change.changes_more_than_status() {
            keys.push(key.clone());
        }
        keys
    }

    async fn reconcile(&self, key: &ObjectKey) -> Result<Requeue, Error> {
        self.references.forget(key);
        let Some(object) = self.hub.cache.value(key) else {
            self.git.forget(key);
            self.sweep(key).await;
            return Ok(None);
        };
        if self.hub.is_left_to_clusters(key) {
            return Ok(None);
        }
        if object["status"]["observedGeneration"] != object["metadata"]["generation"] {
            self.sweep(key).await;
        }
        if object::is_deleting(&object) {
            return Ok(None);
        }
        if object["spec"]["suspend"] == true {
            // People suspend a source before an undo, and an earlier revision is nothing new.
            return Ok((!self.keep_earlier(key, &object).await).then_some(EARLIER_RETRY));
        }
        if credentials::must_wait(&self.hub, &object).await {
            return Ok(Some(Clients::NEXT_TRY));
        }
        let requeue = match key.kind.as_str() {
            GIT => self.reconcile_as::<GitFetch>(key, &object).await?,
            _ => self.reconcile_as::<OciFetch>(key, &object).await?,
        };
        if let Some(fetched) = self.hub.cache.value(key) {
            self.keep_earlier(key, &fetched).await;
        }
        Ok(requeue)
    }
}
