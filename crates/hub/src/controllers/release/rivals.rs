//! Keeps a release from taking objects of another HelmRelease or of a Kustomization.
//! `rules/ownership` has the rule. The check runs after Helm has rendered the chart, and before its
//! first write. So a conflict adds no revision, and starts no remediation. A rollback renders
//! nothing, and waits until its conflict has ended.

use std::{collections::BTreeMap, sync::Arc};

use kogge_api::flux::HelmRelease;
use kogge_client::{ObjectKey, object};
use kogge_release::{Obstacle, Storage, Target, helm::Guard};
use serde_json::Value;

use super::{ReleaseController, Stop, Subject};
use crate::{
    controllers::rules::ownership::{conflict, fingerprint, other_kind, release_of},
    engine::context::Context,
    state::{cache::Object, policies::Policies},
};

impl ReleaseController {
    pub(super) fn guard(&self, subject: &Subject) -> Guard {
        let (hub, policies) = (self.hub.clone(), self.policies.clone());
        let (creations, me) = (self.creations.clone(), subject.key.clone());
        let namespace = subject.it.target_namespace().to_owned();
        Arc::new(move |rendered| {
            let manifests = located(&hub, rendered, &namespace);
            creations.reserve((&hub.cache, &policies), &me, manifests.values())?;
            check(&hub, &policies, &me, &manifests)
        })
    }

    pub(super) async fn check_rollback(&self, subject: &Subject, version: i64) -> Result<(), Stop> {
        let Some(stored) = self.revision(subject, version).await? else { return Ok(()) };
        let manifests = located(&self.hub, stored.objects(), &stored.namespace);
        check(&self.hub, &self.policies, &subject.key, &manifests).map_err(|why| {
            let message = format!(
                "the upgrade has failed, and the rollback to revision {version} waits: {why}"
            );
            Obstacle::new("ObjectConflict", message).into()
        })
    }

    /// Whether another HelmRelease has taken an object. Correcting its drift would take it back.
    pub(super) fn is_taken(&self, me: &ObjectKey, manifest: &Value) -> bool {
        let owner = self.hub.cache.value(&ObjectKey::of(manifest)).as_ref().and_then(release_of);
        owner.is_some_and(|it| it != *me && self.hub.cache.get(&it).is_some())
    }
}

fn check(
    hub: &Context,
    policies: &Policies,
    me: &ObjectKey,
    manifests: &BTreeMap<ObjectKey, Value>,
) -> Result<(), String> {
    let mut releases = BTreeMap::new();
    for (key, manifest) in manifests {
        let Some(live) = hub.cache.value(key) else { continue };
        let release = release_of(&live).filter(|it| it != me).filter(|other| {
            let all = releases.entry(other.clone()).or_insert_with(|| released_by(hub, other));
            let theirs = all.as_ref().and_then(|it| it.get(key));
            theirs.is_some_and(|it| fingerprint(it, policies) != fingerprint(manifest, policies))
        });
        if let Some(other) = release.or_else(|| other_kind(&hub.cache, me, manifest, &live)) {
            return Err(conflict(key, me, &other));
        }
    }
    Ok(())
}

/// The manifests in the latest revision of a HelmRelease. `None` if it is deleted.
fn released_by(hub: &Context, key: &ObjectKey) -> Option<BTreeMap<ObjectKey, Value>> {
    let release = hub.cache.value(key).filter(|it| !object::is_deleting(it))?;
    let target = Target::present(&serde_json::from_value::<HelmRelease>(release).ok()?);
    let prefix = format!("sh.helm.release.v1.{}.v", target.name);
    let is_revision = |name: &str| name[prefix.len()..].bytes().all(|it| it.is_ascii_digit());
    let secrets = ObjectKey::new("", "Secret", &target.storage, &prefix);
    let secrets: Vec<Value> =
        hub.cache.with_prefix(&secrets, is_revision).iter().map(Object::value).collect();
    let stored = Storage::of(&secrets).ok()?.latest.filter(|it| it.status != "uninstalled")?;
    Some(located(hub, stored.objects(), &stored.namespace))
}

/// Sets the namespace that each object's kind needs. Leaves out kinds that the hub does not serve.
fn located(hub: &Context, manifests: Vec<Value>, namespace: &str) -> BTreeMap<ObjectKey, Value> {
    let registry = hub.written.server().registry();
    let locate = |mut it: Value| {
        let key = ObjectKey::of(&it);
        let version = object::text(&it, "/apiVersion").rsplit('/').next()?;
        let is_namespaced = registry.find_kind(&key.group, version, &key.kind)?.is_namespaced();
        let metadata = it.get_mut("metadata")?.as_object_mut()?;
        if !is_namespaced {
            metadata.remove("namespace");
        } else if key.namespace.is_empty() {
            metadata.insert("namespace".to_owned(), namespace.into());
        }
        Some((ObjectKey::of(&it), it))
    };
    manifests.into_iter().filter_map(locate).collect()
}
