//! Keeps each Application of Argo CD and its Kustomization in step.
//!
//! An Application that a user has written gets a Kustomization. For one from Git it is the other way
//! round: its writer has applied the Kustomization, and the Application only shows that. So nothing on
//! a cluster depends on this controller's speed. `sources` writes the sources of both, and `sets` does the same
//! for ApplicationSets.

mod sets;
mod sources;

use std::time::Duration;

use kogge_api::{
    Condition, Kind,
    argo::{APPLICATION, Definition},
    condition,
    flux::{INSTANCE_OF, Instance, Kustomization},
    hub_annotations::{DERIVED_FROM, ORIGIN_HASH},
    kind::{GIT_REPOSITORY, KUSTOMIZATION},
    reason,
};
use kogge_argo::{convert, sources::PREFIX, status};
use kogge_client::{Apply, DeleteOptions, Error, Fault};
use kogge_engine::{
    cache::{Cache, Changed},
    runner::{Controller, Requeue},
};
use kogge_flux_core::context::{Context, Shared};
use kogge_model::{ObjectKey, command, json::time, object, secrets::without_values_of};
use kogge_owners::{kinds, lineage};
use kogge_sync::canonical;
use serde::Deserialize as _;
use serde_json::{Value, json};

pub(crate) use self::sets::kustomization_for_set;
pub use self::{sets::SetController, sources::SourcesController};

const MANAGER: &str = "kogge-applications";

/// The time in which a restore brings the Application of a Kustomization.
const ARRIVAL: Duration = Duration::from_secs(30);
/// A change of a rule of admission triggers nothing, so a refused write is repeated.
const RETRY: Duration = Duration::from_secs(30);
/// A text that only the Kustomization of an Application has.
const RUNS_ONE: &str = r#""application":{"#;
const SOON: Duration = Duration::from_secs(1);

pub struct ApplicationController(pub Shared);

/// Whether the hub has made an object from one of the given kind.
pub fn is_derived_from(object: &Value, kind: Kind) -> bool {
    object::annotation(object, DERIVED_FROM) == Some(kind.name)
}

/// The Kustomization of an Application that a user has written.
pub(crate) fn kustomization_for(application: &Value) -> Result<Value, String> {
    if Instance::of(application).is_some() {
        return Err(
            "the instance of a HelmRelease cannot bring Applications; deploy its chart with \
                    an Application"
                .to_owned(),
        );
    }
    let mut kustomization = convert::to_kustomization(application, "")?;
    convert::drop_writer(&mut kustomization);
    kustomization["metadata"]["annotations"][DERIVED_FROM] = APPLICATION.name.into();
    Ok(kustomization)
}

impl ApplicationController {
    /// Runs an Application that a user has written. `stored` is the Kustomization of its name.
    async fn run(&self, application: Value, stored: Option<Value>) -> Result<Requeue, Error> {
        let hub = &self.0;
        let is_foreign = stored.as_ref().is_some_and(|it| !is_derived_from(it, APPLICATION));
        if object::is_deleting(&application) {
            return self.finish(application, stored.filter(|_| !is_foreign)).await;
        }
        let written = match kustomization_for(&application) {
            _ if is_foreign => Err("Git or a user has written a Kustomization of this name, \
                                    so this Application has no effect; delete one of them"
                .to_owned()),
            _ if stored.as_ref().is_some_and(object::is_deleting) => return Ok(None),
            _ if !application["operation"].is_null() => {
                let ObjectKey { namespace, name, .. } = ObjectKey::of(&application);
                let run = command!("kogge approve application/{} -n {}", name, namespace);
                Err(format!("the field operation is not supported; remove it, and run: {run}"))
            }
            Ok(wanted) => write(hub, wanted).await?,
            Err(why) => Err(why),
        };
        let status = match &written {
            Ok(parent) => status_of(&hub.cache, parent),
            Err(why) => status::stopped(why),
        };
        self.report(application, status).await?;
        Ok(written.is_err().then_some(RETRY))
    }

    /// Deletes the Kustomization, and lets the Application go once its objects are gone.
    async fn finish(&self, application: Value, stored: Option<Value>) -> Result<Requeue, Error> {
        let hub = &self.0;
        let ObjectKey { namespace, name, .. } = &ObjectKey::of(&application);
        let finalizers = object::items(&application, "/metadata/finalizers");
        let has = |start: &str| {
            finalizers.iter().filter_map(Value::as_str).any(|it| it.starts_with(start))
        };
        if let Some(stored) = stored {
            return self.delete(&stored, has(convert::FINALIZER)).await;
        }
        if self.report_removal(application.clone()).await?.is_none() {
            return Ok(None);
        }
        let others = finalizers.iter().filter(|it| !it.as_str().is_some_and(convert::is_argos));
        let others: Vec<_> = others.collect();
        if others.len() < finalizers.len() {
            let version = object::resource_version(&application);
            let patch = json!({"metadata": {"finalizers": others, "resourceVersion": version}});
            hub.client.merge(&APPLICATION.resource(), namespace, name, None, &patch).await?;
        }
        Ok(None)
    }

    /// An instance outlives its parent while it removes its objects, and the Application shows that.
    /// Returns the Application once no instance is left.
    async fn report_removal(&self, application: Value) -> Result<Option<Value>, Error> {
        let ObjectKey { namespace, name, .. } = &ObjectKey::of(&application);
        let cache = &self.0.cache;
        match lineage::instances(cache, &KUSTOMIZATION.key(namespace, name)).first() {
            Some(one) => self.report(application, status_of(cache, one)).await.map(|()| None),
            None => Ok(Some(application)),
        }
    }

    async fn delete(&self, kustomization: &Value, cascades: bool) -> Result<Requeue, Error> {
        let hub = &self.0;
        if object::is_deleting(kustomization) {
            return Ok(None);
        }
        // In a rename, the removal must see the next owner of the objects.
        if has_new_applications(&hub.cache) {
            return Ok(Some(SOON));
        }
        if !cascades {
            // A user may have removed the finalizer a moment before the deletion.
            orphan(hub, kustomization).await?;
        }
        remove(hub, kustomization).await.map(|()| None)
    }

    /// Writes the Application that shows a Kustomization from Git.
    async fn mirror(&self, kustomization: &Value) -> Result<Requeue, Error> {
        let Some(mut wanted) = convert::to_application(kustomization) else { return Ok(None) };
        wanted["metadata"]["annotations"][DERIVED_FROM] = KUSTOMIZATION.name.into();
        match write(&self.0, wanted).await? {
            Ok(application) => {
                self.report(application, status_of(&self.0.cache, kustomization)).await?;
                Ok(None)
            }
            Err(error) => {
                let object = ObjectKey::of(kustomization);
                tracing::warn!(%object, error, "could not write its Application");
                Ok(Some(RETRY))
            }
        }
    }

    /// Argo CD's CRD has no subresource for the status.
    async fn report(&self, mut application: Value, status: Value) -> Result<(), Error> {
        if application["status"] != status {
            application["status"] = status;
            let written = self.0.client.update(&APPLICATION.resource(), &application).await?;
            self.0.revisions.reached(&written).await;
        }
        Ok(())
    }
}

fn status_of(cache: &Cache, kustomization: &Value) -> Value {
    let instances = lineage::instances(cache, &ObjectKey::of(kustomization));
    let owner = if let [only] = &instances[..] { only } else { kustomization };
    // Only the parent shows that a stage keeps a commit from its instance.
    let is_current = object::is_ready(kustomization) || !object::is_ready(owner);
    let read = |it: &Value| Kustomization::deserialize(it).unwrap_or_default();
    let mut owner = read(owner);
    if !is_current {
        let waiting = read(kustomization).status.conditions.into_iter();
        let ready = waiting.filter(|it| it.kind == condition::READY);
        owner.status.conditions.splice(..0, ready);
    }
    show_failed_source(cache, kustomization, &mut owner);
    let is_observed =
        kustomization["status"]["observedGeneration"] == kustomization["metadata"]["generation"];
    let runs_application = |key: &ObjectKey| cache.get(key).is_some_and(|it| it.mentions(RUNS_ONE));
    status::of(&owner, is_observed, &runs_application)
}

/// Users of Argo CD do not know the sources, and a run with an old artifact says nothing about Git.
fn show_failed_source(cache: &Cache, stored: &Value, shown: &mut Kustomization) {
    let ready = shown.status.conditions.iter_mut().find(|it| it.kind == condition::READY);
    let ready = ready.filter(|it| it.is_true() || it.reason == reason::ARTIFACT_FAILED);
    if let Some(ready) = ready
        && let Some(cause) = failed_source(cache, stored)
    {
        *ready = Condition::new(condition::READY, false, reason::ARTIFACT_FAILED, cause);
    }
}

/// The objects of `kind` whose status a change of a source may affect: a fault has begun, changed or ended.
fn shown_with_source(cache: &Cache, change: &Changed, kind: Kind) -> Vec<ObjectKey> {
    let key = &change.key;
    let is_source = key.group == GIT_REPOSITORY.group && key.name.starts_with(PREFIX);
    if !is_source || change.value().and_then(fault_of) == change.previous_value().and_then(fault_of)
    {
        return Vec::new();
    }
    cache.keys_named(|group, name| (group, name) == (kind.group, kind.name), &key.namespace, "")
}

fn fault_of(source: &Value) -> Option<&str> {
    let ready = object::condition(source, condition::READY).filter(|it| it["status"] == "False")?;
    Some(object::text(ready, "/message"))
}

/// The message of the first source that is not ready. A chart's repository comes before the chart.
pub(crate) fn failed_source(cache: &Cache, kustomization: &Value) -> Option<String> {
    sources::keys_of(kustomization).iter().find_map(|key| {
        let source = cache.unmanaged(key)?;
        Some(format!("{key}: {}", fault_of(&source)?))
    })
}

/// Whether a user has written an Application that this controller has yet to see.
fn has_new_applications(cache: &Cache) -> bool {
    cache.all(APPLICATION.group, APPLICATION.name).into_iter().any(|(key, stored)| {
        cache.get(&KUSTOMIZATION.key(&key.namespace, &key.name)).is_none()
            && !stored.is_deleting()
            && !status::is_stopped(&stored.value()["status"])
    })
}

/// Applies an object unless it is up to date, and returns it. The inner error is a refusal that a user has
/// to fix.
async fn write(hub: &Context, mut wanted: Value) -> Result<Result<Value, String>, Error> {
    let key = ObjectKey::of(&wanted);
    let hash = canonical::hash(&canonical::bytes(&wanted));
    if let Some(stored) = hub.cache.value(&key)
        && object::annotation(&stored, ORIGIN_HASH) == Some(&hash)
    {
        return Ok(Ok(stored));
    }
    wanted["metadata"]["annotations"][ORIGIN_HASH] = hash.into();
    let resource = hub.resource(object::text(&wanted, "/apiVersion"), &key.kind).await?;
    let options = Apply { manager: MANAGER, force: true, dry_run: false };
    match hub.client.apply(&resource, &wanted, options).await {
        Ok(written) => {
            hub.revisions.reached(&written).await;
            Ok(Ok(written))
        }
        Err(Error { fault: Fault::Invalid(why) | Fault::Forbidden(why), .. }) => {
            Ok(Err(without_values_of(&wanted, why)))
        }
        Err(error) => Err(error),
    }
}

/// Lets the objects of a Kustomization outlive it.
async fn orphan(hub: &Context, kustomization: &Value) -> Result<(), Error> {
    let ObjectKey { namespace, name, .. } = &ObjectKey::of(kustomization);
    let patch = json!({"spec": {"deletionPolicy": "Orphan"}});
    hub.client.merge(&KUSTOMIZATION.resource(), namespace, name, None, &patch).await.map(drop)
}

async fn remove(hub: &Context, stored: &Value) -> Result<(), Error> {
    let key = ObjectKey::of(stored);
    let resource = hub.resource(object::text(stored, "/apiVersion"), &key.kind).await?;
    let uid = Some(object::uid(stored).to_owned());
    let options = DeleteOptions { uid, ..DeleteOptions::default() };
    match hub.client.delete(&resource, &key.namespace, &key.name, &options).await {
        Err(error) if error.is_not_found() => Ok(()),
        done => done,
    }
}

fn is_younger(hub: &Context, stored: &Value, age: Duration) -> bool {
    time(&stored["metadata"]["creationTimestamp"]).is_some_and(|it| it + age > (hub.now)())
}

impl Controller for ApplicationController {
    const NAME: &'static str = "application";
    const PAUSED_IN_RECOVERY: bool = true;

    fn affected_keys(&self, change: &Changed) -> Vec<ObjectKey> {
        let key = &change.key;
        if *key == kinds::application_definition() {
            let cache = &self.0.cache;
            let all = [APPLICATION, KUSTOMIZATION]
                .into_iter()
                .flat_map(|it| cache.all(it.group, it.name));
            return all.map(|(key, _)| APPLICATION.key(&key.namespace, &key.name)).collect();
        }
        if !APPLICATION.matches(key) && !KUSTOMIZATION.matches(key) {
            return shown_with_source(&self.0.cache, change, APPLICATION);
        }
        if !kinds::runs_applications(&self.0.cache) {
            return Vec::new();
        }
        let parent = change.last_value().and_then(|it| object::annotation(it, INSTANCE_OF));
        vec![APPLICATION.key(&key.namespace, parent.unwrap_or(&key.name))]
    }

    async fn reconcile(&self, key: &ObjectKey) -> Result<Requeue, Error> {
        let hub = &self.0;
        if !kinds::runs_applications(&hub.cache) {
            return Ok(None);
        }
        let stored = hub.cache.unmanaged(&KUSTOMIZATION.key(&key.namespace, &key.name));
        let mirror = match hub.cache.value(key) {
            Some(own) if !is_derived_from(&own, KUSTOMIZATION) => {
                return self.run(own, stored).await;
            }
            other => other,
        };
        let runs_one =
            |it: &Value| Definition::of(it).is_some() && lineage::parent_of(it).is_none();
        match (stored.filter(runs_one), mirror) {
            (Some(stored), _) if !is_derived_from(&stored, APPLICATION) => {
                self.mirror(&stored).await
            }
            (Some(stored), _) if is_younger(hub, &stored, ARRIVAL) => Ok(Some(ARRIVAL)),
            (Some(stored), _) => self.delete(&stored, false).await,
            (None, Some(mirror)) => match self.report_removal(mirror).await? {
                Some(mirror) => remove(hub, &mirror).await.map(|()| None),
                None => Ok(None),
            },
            (None, None) => Ok(None),
        }
    }
}
