//! Writes the variants of sources, passes on the changes of their origins, and deletes unused ones.

use std::time::Duration;

use kogge_api::{
    hub_annotations::ORIGIN_HASH,
    kind::{ARTIFACT_GENERATOR, HELM_RELEASE, KUSTOMIZATION},
};
use kogge_client::Error;
use kogge_engine::{
    cache::{Cache, Changed},
    runner::{Controller, Requeue},
};
use kogge_flux_core::{
    bootstrap::{VARIANT, Variant},
    context::{Context, Shared},
};
use kogge_flux_sources::source::{self, remove_others};
use kogge_model::{ObjectKey, json::time, object, well_known::REQUESTED_AT};
use kogge_sync::canonical;
use serde_json::{Value, json};

use crate::departed;

/// The time for a new variant to get a reader, and between two searches for one.
const UNUSED: Duration = Duration::from_mins(10);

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
            remove_others(&mut wanted["spec"], &stored["spec"]);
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
}

impl Controller for VariantController {
    const NAME: &'static str = "source-variants";

    fn affected_keys(&self, change: &Changed) -> Vec<ObjectKey> {
        if change.key.group != source::GROUP || change.is_status_only() {
            return Vec::new();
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
        ensure(hub, &variant).await.map(|()| Some(UNUSED))
    }
}
