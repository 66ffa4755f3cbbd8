//! The objects of a release: their inventory and their drift.

use std::time::Duration;

use kogge_api::{
    flux::{DriftMode, HelmRelease, Instance, Inventory, InventoryEntry},
    placing::origin,
};
use kogge_client::{Apply, Client, Error};
use kogge_engine::cache::without_status;
use kogge_flux_core::{
    destination::{Admitted, Destination},
    reader::Reader,
};
use kogge_flux_sources::on_cluster::is_unasked;
use kogge_model::{
    ObjectKey, Resource, object,
    text::first_lines,
    well_known::{DEFINITION_GROUP, HELM_RELEASE_NAME, HELM_RELEASE_NAMESPACE},
};
use kogge_owners::{
    ignore::{IgnoreRules, Owner, preserving, without},
    kinds::DEFINITION,
};
use kogge_release::{GROUP, Stored, crds::Policy};
use kogge_sync::{gate::Change, inventory::Id, ownership::HELM_MANAGER as MANAGER};
use serde_json::{Value, json};
use tokio::time::sleep;

use super::{ReleaseController, Subject, children, rivals::is_taken};

pub(super) const APPLY: Apply<'_> = Apply { manager: MANAGER, force: true, dry_run: false };
const OWNER: Owner = Owner { labels: &[], can_remove: |manager| manager == MANAGER };

/// A label or an annotation. With the value `disabled`, changes of the object are no drift.
const DRIFT_DETECTION: &str = "helm.toolkit.fluxcd.io/driftDetection";

/// A cluster gets this many pauses to serve a new kind. Helm reports a kind that is still missing.
const MOST_PAUSES: usize = 150;
const PAUSE: Duration = Duration::from_millis(200);

/// The number of objects that a message names.
const MOST_NAMED: usize = 10;

impl ReleaseController {
    pub(super) async fn inventory(&self, subject: &Subject, stored: &Stored) -> Inventory {
        let objects =
            resolve(subject, stored).await.into_iter().flatten().map(|(_, object)| object);
        let definitions = self.definitions(subject).await;
        let entries = objects.chain(definitions).map(|it| entry(&it));
        let mut entries: Vec<InventoryEntry> = entries.chain(children::of(subject)).collect();
        entries.sort();
        entries.dedup();
        Inventory { entries }
    }

    /// The definitions that the hub has applied for a release. A tenant may be unable to list them.
    async fn definitions(&self, subject: &Subject) -> Vec<Value> {
        let Subject { it, to, .. } = subject;
        if !to.is_remote() {
            return self.labelled(it, &ObjectKey::new(DEFINITION_GROUP, DEFINITION, "", ""));
        }
        let name = Instance::plain_name(&it.metadata);
        let namespace = &it.metadata.namespace;
        let selector = format!("{HELM_RELEASE_NAME}={name},{HELM_RELEASE_NAMESPACE}={namespace}");
        to.client.list(&Resource::definitions(), "", &selector).await.unwrap_or_default()
    }

    /// The objects with the origin labels of a HelmRelease, of the kind and namespace of `like`.
    pub(super) fn labelled(&self, release: &HelmRelease, like: &ObjectKey) -> Vec<Value> {
        let all = self.hub.cache.with_prefix(like, |_| true).into_iter();
        let all = all.filter(|it| it.mentions(GROUP)).map(|it| it.value());
        all.filter(|live| {
            origin(live) == Some((&release.metadata.namespace, &release.metadata.name))
        })
        .collect()
    }

    /// Creates the objects of a revision that are missing. Returns their names.
    pub(super) async fn create_missing(
        &self,
        subject: &Subject,
        admitted: &Admitted,
        stored: &Stored,
    ) -> Result<Vec<String>, String> {
        let mut created = Vec::new();
        for it in resolve(subject, stored).await {
            let (resource, mut it) = it.map_err(|it| it.chain())?;
            subject.to.prepare(&mut it, None, &|_| false).await;
            let failed = |error| explain(&it, &error);
            if live(&subject.to.client, &resource, &it).await.map_err(failed)?.is_none() {
                admitted.apply(&resource, &it, None).await.map_err(failed)?;
                created.push(name(&it));
            }
        }
        Ok(created)
    }

    /// The drift of a settled release, if it asks for that check. `None` if an earlier check still holds.
    pub(super) async fn check_objects(
        &self,
        subject: &Subject,
        stored: &Stored,
        ignored: &IgnoreRules,
    ) -> Result<Option<Vec<String>>, String> {
        let Subject { key, to, it, object, .. } = subject;
        let mode = it.spec.drift_detection.mode;
        if mode == DriftMode::Disabled {
            return Ok(Some(Vec::new()));
        }
        let content = json!([stored.version, it.status.history.first()]).to_string();
        let inputs = to.inputs_of(&subject.owner(), &content);
        if inputs.as_ref().is_some_and(|it| is_unasked(object) && to.is_untouched(it))
            && (mode == DriftMode::Warn || to.is_still_published(Duration::ZERO).await)
        {
            return Ok(None);
        }
        self.hub.checks.forget(key);
        // The record must not be newer than the check, or it could have a change that the check has missed.
        let keys: Vec<ObjectKey> = subject.owner().objects().collect();
        let is_loaded = inputs.is_some() && to.load(keys.clone()).await.is_ok();
        let drift = self.drift(subject, stored, ignored, None).await?;
        if let Some(inputs) = inputs.filter(|_| is_loaded && drift.is_empty()) {
            to.record_check(inputs, keys.into_iter());
        }
        Ok(Some(drift))
    }

    /// Returns a line for each object that differs from a revision. With a `corrector`, applies it.
    pub(super) async fn drift(
        &self,
        subject: &Subject,
        stored: &Stored,
        ignored: &IgnoreRules,
        corrector: Option<&Admitted>,
    ) -> Result<Vec<String>, String> {
        let mut lines = Vec::new();
        for it in resolve(subject, stored).await {
            let (resource, it) = it.map_err(|it| it.chain())?;
            let failed = |error| explain(&it, &error);
            let found = correction(subject, &resource, &it, &ignored.paths(&it)).await;
            let Some((manifest, live)) = found.map_err(failed)? else { continue };
            if let Some(admitted) = corrector {
                admitted.apply(&resource, &manifest, live.as_ref()).await.map_err(failed)?;
            }
            let words = if corrector.is_some() {
                ["created", "configured"]
            } else {
                ["removed", "changed"]
            };
            lines.push(format!("{} {}", name(&it), words[usize::from(live.is_some())]));
        }
        Ok(first_few(lines))
    }
}

pub(super) fn entry(manifest: &Value) -> InventoryEntry {
    let v = object::text(manifest, "/apiVersion").rsplit('/').next().unwrap_or_default().into();
    InventoryEntry { id: Id::of(manifest).to_string(), v }
}

/// Lets the agent of an instance repair the objects of a revision, unless `driftDetection.mode`
/// forbids corrections. Without a mode it spares the changes of controllers and of the chart's hooks.
pub(super) async fn publish(
    subject: &Subject,
    stored: &Stored,
    ignored: &IgnoreRules,
) -> Result<(), Error> {
    let Subject { key, to, object: release, .. } = subject;
    let exemptions = vec![(DRIFT_DETECTION.to_owned(), "disabled".to_owned())];
    let Some(mut set) = to.applied_set(key, MANAGER, exemptions) else { return Ok(()) };
    let mode = &release["spec"]["driftDetection"]["mode"];
    set.spares_programs = mode.is_null();
    set.namespace = subject.it.spec.install.create_namespace.then(|| stored.namespace.clone());
    if mode.is_null() || mode == "enabled" {
        for (_, manifest) in resolve(subject, stored).await.into_iter().flatten() {
            let paths = ignored.paths(&manifest);
            set.add(manifest, paths);
        }
    }
    if let Ok(admitted) = to.admit(Change::Repair)
        && !admitted.keep_only(&set).await?
    {
        admitted.publish(&set).await;
    }
    Ok(())
}

/// The objects of a revision with their namespaces. Kinds that the server lacks are errors.
async fn resolve(subject: &Subject, stored: &Stored) -> Vec<Result<(Resource, Value), Error>> {
    let to = &subject.to;
    let mut objects = stored.objects();
    // Only a revision that Flux has made on the cluster has these.
    objects.retain(|it| !to.is_child(&ObjectKey::of(it)));
    to.locate(objects, &stored.namespace).await
}

/// Returns the manifest that undoes the drift of an object, and the object if it exists.
async fn correction(
    subject: &Subject,
    resource: &Resource,
    released: &Value,
    ignored: &[String],
) -> Result<Option<(Value, Option<Value>)>, Error> {
    let is_disabled = |object: &Value| {
        [object::label(object, DRIFT_DETECTION), object::annotation(object, DRIFT_DETECTION)]
            .contains(&Some("disabled"))
    };
    let client = &subject.to.client;
    if is_disabled(released) || ignored.iter().any(String::is_empty) {
        return Ok(None);
    }
    let Some(live) = live(client, resource, released).await? else {
        let mut manifest = released.clone();
        subject.to.prepare(&mut manifest, None, &|_| false).await;
        return Ok(Some((manifest, None)));
    };
    if is_disabled(&live) {
        return Ok(None);
    }
    if is_taken(subject, &live) {
        // The end of the other owner gives it back.
        subject.to.check_again();
        return Ok(None);
    }
    let mut manifest = preserving(released, &live, ignored, &OWNER);
    subject.to.prepare(&mut manifest, Some(&live), &|_| false).await;
    let after = subject.to.dry_run(resource, &manifest, Some(&live)).await?;
    let content = |it| without(without_status(it), ignored);
    Ok((content(after) != content(live.clone())).then_some((manifest, Some(live))))
}

async fn live(
    client: &Reader,
    resource: &Resource,
    manifest: &Value,
) -> Result<Option<Value>, Error> {
    match client.get(resource, object::namespace(manifest), object::name(manifest)).await {
        Err(error) if error.is_not_found() => Ok(None),
        other => other.map(Some),
    }
}

/// Applies the definitions of a chart's folder `crds`. A definition that exists needs no right
/// unless it is replaced.
pub(super) async fn apply_definitions(
    to: &Destination,
    client: &Client,
    all: Vec<Value>,
    policy: Policy,
) -> Result<(), Error> {
    to.load(all.iter().map(ObjectKey::of).collect()).await?;
    let mut applied = Vec::new();
    for it in all {
        if policy == Policy::CreateReplace || to.get(&ObjectKey::of(&it)).is_none() {
            let resource = to.resource(object::text(&it, "/apiVersion"), DEFINITION).await?;
            applied.push(client.apply(&resource, &it, APPLY).await?);
        }
    }
    for it in applied {
        if to.is_remote() {
            await_established(client, object::name(&it)).await?;
        } else {
            to.hub.revisions.reached(&it).await;
        }
    }
    Ok(())
}

async fn await_established(client: &Client, name: &str) -> Result<(), Error> {
    for _ in 0..MOST_PAUSES {
        if object::is_true(&client.get(&Resource::definitions(), "", name).await?, "Established") {
            break;
        }
        sleep(PAUSE).await;
    }
    Ok(())
}

/// Adds the type that the items of a list lack.
pub(super) fn typed(mut manifest: Value, resource: &Resource) -> Value {
    manifest["apiVersion"] = resource.api_version().into();
    manifest["kind"] = resource.kind.clone().into();
    manifest
}

/// `Kind/NAMESPACE/NAME`, as in Flux's messages.
pub(super) fn name(object: &Value) -> String {
    let parts = [object::text(object, "/kind"), object::namespace(object), object::name(object)];
    parts.into_iter().filter(|it| !it.is_empty()).collect::<Vec<_>>().join("/")
}

/// The API server's reason for an invalid object may quote its values.
fn explain(manifest: &Value, error: &Error) -> String {
    if matches!(error.fault, kogge_client::Fault::Invalid(_)) && manifest["kind"] == "Secret" {
        return format!("{} is invalid", name(manifest));
    }
    error.chain()
}

pub(super) fn first_few(lines: Vec<String>) -> Vec<String> {
    first_lines(lines, MOST_NAMED)
}
