//! Writes the variants of sources, passes on the changes of their origins, and deletes unused ones.

use std::time::Duration;

use kogge_api::{
    Condition,
    condition::FOLLOWS_ORIGIN,
    hub_annotations::ORIGIN_HASH,
    kind::{ARTIFACT_GENERATOR, HELM_RELEASE, KUSTOMIZATION},
    set_condition,
};
use kogge_client::{Error, Fault};
use kogge_engine::{
    cache::{Cache, Changed},
    runner::{Controller, Requeue},
};
use kogge_flux_core::{
    bootstrap::{VARIANT, Variant},
    context::{Context, Shared},
};
use kogge_flux_sources::source;
use kogge_model::{ObjectKey, json::time, object, well_known::REQUESTED_AT};
use kogge_sync::canonical;
use serde_json::{Value, json};

use crate::departed;

/// The time for a new variant to get a reader, and between two searches for one.
const UNUSED: Duration = Duration::from_mins(10);
/// A change of a rule of admission triggers nothing, so a refused update is repeated.
const RETRY: Duration = Duration::from_secs(30);

/// Creates or updates a variant, unless its origin is missing.
pub async fn ensure(hub: &Context, variant: &Variant) -> Result<(), Error> {
    let Some(origin) = hub.cache.unmanaged(&variant.origin) else { return Ok(()) };
    let key = variant.key();
    let mut wanted = json!({"apiVersion": source::API_VERSION, "kind": key.kind,
        "metadata": {"name": key.name, "namespace": key.namespace}, "spec": variant.spec(&origin)});
    variant.mark(&mut wanted);
    if let Some(request) = object::annotation(&origin, REQUESTED_AT) {
        wanted["metadata"]["annotations"][REQUESTED_AT] = request.into();
    }
    let hash = canonical::hash(&canonical::bytes(&wanted));
    wanted["metadata"]["annotations"][ORIGIN_HASH] = hash.as_str().into();
    let resource = hub.resource(source::API_VERSION, &key.kind).await?;
    let written = match hub.cache.unmanaged(&key) {
        Some(stored) if object::annotation(&stored, ORIGIN_HASH) == Some(&hash) => return Ok(()),
        Some(stored) => {
            kogge_engine::remove_others(&mut wanted["spec"], &stored["spec"]);
            hub.client.merge(&resource, &key.namespace, &key.name, None, &wanted).await
        }
        None => hub.client.create(&resource, &wanted).await,
    };
    match written {
        Ok(written) => hub.revisions.reached(&written).await,
        // The root of another cluster was first.
        Err(error) if error.is_conflict() => {}
        Err(error) => return Err(error),
    }
    Ok(())
}

/// Whether a source is a variant with another branch or tag than its origin.
pub fn is_other_branch(cache: &Cache, key: &ObjectKey) -> bool {
    let source = cache.unmanaged(key).unwrap_or_default();
    let origin = Variant::of(&source).and_then(|it| cache.unmanaged(&it.origin));
    origin.is_some_and(|it| it["spec"]["ref"] != source["spec"]["ref"])
}

pub struct VariantController(pub Shared);

impl VariantController {
    /// A root that waits for the first fetch has the name in its status.
    fn is_used(&self, key: &ObjectKey, stored: &Value) -> bool {
        let hub = &self.0;
        let created = time(&stored["metadata"]["creationTimestamp"]);
        let kinds = [KUSTOMIZATION, HELM_RELEASE, ARTIFACT_GENERATOR].into_iter();
        let mut readers = kinds.flat_map(|it| hub.cache.all(it.group, it.name));
        created.is_some_and(|it| it + UNUSED > (hub.now)())
            || readers.any(|(_, it)| it.mentions(&key.name))
            || !hub.fleet.staged_artifacts(key).is_empty()
    }

    /// Sets or removes the condition about a refused update.
    async fn report(&self, variant: &Variant, refusal: Option<&str>) -> Result<(), Error> {
        let hub = &self.0;
        let key = variant.key();
        let Some(stored) = hub.cache.value(&key) else { return Ok(()) };
        let before: Vec<Condition> =
            serde_json::from_value(stored["status"]["conditions"].clone()).unwrap_or_default();
        let mut conditions = before.clone();
        if let Some(why) = refusal {
            let message = format!("this copy lacks the last change of {}: {why}", variant.origin);
            let refused = Condition::new(FOLLOWS_ORIGIN, false, "UpdateRefused", message);
            set_condition(&mut conditions, refused, (hub.now)());
        } else {
            conditions.retain(|it| it.kind != FOLLOWS_ORIGIN);
        }
        if conditions == before {
            return Ok(());
        }
        // The source's own controller writes the other conditions.
        let patch = json!({"metadata": {"resourceVersion": object::resource_version(&stored)},
            "status": {"conditions": conditions}});
        let resource = hub.resource(source::API_VERSION, &key.kind).await?;
        let merge = hub.client.merge(&resource, &key.namespace, &key.name, Some("status"), &patch);
        merge.await.map(drop)
    }
}

impl Controller for VariantController {
    const NAME: &'static str = "source-variants";

    fn affected_keys(&self, change: &Changed) -> Vec<ObjectKey> {
        if change.key.group != source::GROUP {
            return Vec::new();
        }
        if change.is_status_only() {
            // A fetch writes the conditions that it has read at its start.
            let is_variant = change.object.as_ref().is_some_and(|it| it.mentions(VARIANT));
            return Vec::from_iter(is_variant.then(|| change.key.clone()));
        }
        // The name of a variant starts with that of its origin.
        let alike = self.0.cache.with_prefix(&change.key, |_| true);
        alike
            .iter()
            .filter(|it| it.mentions(VARIANT))
            .map(|it| ObjectKey::of(&it.value()))
            .collect()
    }

    async fn reconcile(&self, key: &ObjectKey) -> Result<Requeue, Error> {
        let hub = &self.0;
        let Some(stored) = hub.cache.unmanaged(key) else { return Ok(None) };
        let Some(variant) = Variant::of(&stored).filter(|it| it.key() == *key) else {
            return Ok(None);
        };
        let stays = hub.recovery.is_active()
            || hub.cache.get(&variant.origin).is_some() && self.is_used(key, &stored);
        if !stays {
            return departed::delete(hub, key, false).await.map(|()| None);
        }
        let refusal = match ensure(hub, &variant).await {
            Ok(()) => None,
            // A webhook that is down gives an error of the server.
            Err(Error {
                fault: Fault::Invalid(why) | Fault::Forbidden(why) | Fault::Server(why),
                ..
            }) => Some(why),
            Err(error) => return Err(error),
        };
        self.report(&variant, refusal.as_deref()).await?;
        Ok(Some(if refusal.is_some() { RETRY } else { UNUSED }))
    }
}
