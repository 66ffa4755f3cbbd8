//! Keeps a release from taking or deleting objects of another HelmRelease or of a Kustomization.
//! `rules/ownership` has the rule. The check runs after Helm has rendered the chart, and before its
//! first write. So a conflict adds no revision, and starts no remediation. A rollback renders
//! nothing, and waits until its conflict has ended.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::{Arc, OnceLock},
};

use kogge_api::flux::HelmRelease;
use kogge_client::{ObjectKey, object};
use kogge_release::{
    Obstacle, Storage, Stored, Target,
    helm::{Guard, Shared},
};
use serde_json::Value;

use super::{ReleaseController, Stop, Subject};
use crate::{
    controllers::rules::ownership::{
        conflict, fingerprint, kustomization_of, lists, other_kind, release_of, reserve,
    },
    engine::context::Context,
    state::{cache::Object, policies::Policies},
};

impl ReleaseController {
    pub(super) fn guard(&self, subject: &Subject) -> Guard {
        let (hub, policies) = (self.hub.clone(), self.policies.clone());
        let me = subject.key.clone();
        let namespace = subject.it.target_namespace().to_owned();
        Arc::new(move |rendered| {
            let manifests = located(&hub, rendered, &namespace);
            reserve(&hub, &policies, &me, manifests.values())?;
            check(&hub, &policies, &me, &manifests)
        })
    }

    /// Returns the test for objects of the release that another owner has too, and whether there
    /// is one. Only an uninstall gets the second result, since it reads all releases.
    pub(super) fn shared(
        &self,
        subject: &Subject,
        latest: Option<&Stored>,
        is_uninstall: bool,
    ) -> (Shared, bool) {
        let own = latest.map(|it| located(&self.hub, it.objects(), &it.namespace));
        let own: BTreeSet<ObjectKey> = own.unwrap_or_default().into_keys().collect();
        let live = own.iter().filter(|_| is_uninstall).filter_map(|it| self.hub.cache.value(it));
        let live: Vec<Value> = live.collect();
        let (hub, me, others) = (self.hub.clone(), subject.key.clone(), OnceLock::new());
        let is_shared: Shared = Arc::new(move |live| {
            let key = ObjectKey::of(live);
            own.contains(&key)
                && (kustomization_of(live).is_some_and(|it| lists(&hub.cache, &it, live))
                    || others.get_or_init(|| released_by_others(&hub, &me)).contains(&key))
        });
        let has_any = live.iter().any(|it| is_shared(it));
        (is_shared, has_any)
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

fn released_by_others(hub: &Context, me: &ObjectKey) -> BTreeSet<ObjectKey> {
    let others = hub.cache.all(&me.group, &me.kind).into_iter().filter(|it| it.0 != *me);
    others.filter_map(|it| released_by(hub, &it.0)).flat_map(BTreeMap::into_keys).collect()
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
