//! Keeps a release from taking or deleting objects of another HelmRelease or of a Kustomization.
//! `rules/ownership` has the rule. The check runs after Helm has rendered the chart, and before its
//! first write. So a conflict adds no revision, and starts no remediation. A rollback renders
//! nothing, and waits until its conflict has ended.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::{Arc, OnceLock},
};

use kogge_api::{kind::KUSTOMIZATION, reason};
use kogge_model::{
    ObjectKey, object,
    well_known::{HELM_HOOK, HELM_REVISION_PREFIX},
};
use kogge_release::{
    Obstacle, Stored,
    helm::{Guard, Shared},
};
use kogge_sync::inventory::Id;
use serde_json::Value;

use super::{ReleaseController, Stop, Subject};
use crate::{
    context::Context,
    rules::{
        ownership::{fingerprint, inventory_of, release_of, reserve},
        released::{self, located, released_by},
        sharers::{self, Change},
    },
};

impl ReleaseController {
    pub(super) fn guard(&self, subject: &Subject) -> Guard {
        let (hub, me) = (self.hub.clone(), subject.key.clone());
        let namespace = subject.it.target_namespace().to_owned();
        Arc::new(move |rendered| {
            let manifests = located(&hub, rendered, &namespace);
            reserve(&hub, &me, manifests.values())?;
            check(&hub, &me, &manifests)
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
        let (hub, me, others) = (self.hub.clone(), subject.key.clone(), OnceLock::new());
        let is_shared: Shared = Arc::new(move |live| {
            // Helm deletes hooks and old revisions in most runs, and they are in no inventory.
            let (key, id) = (ObjectKey::of(live), Id::of(live).to_string());
            object::annotation(live, HELM_HOOK).is_none()
                && !key.name.starts_with(HELM_REVISION_PREFIX)
                && others.get_or_init(|| objects_of_others(&hub, &me)).contains(&id)
        });
        let own = latest.filter(|_| is_uninstall);
        let own = own.map(|it| located(&self.hub, it.objects(), &it.namespace)).unwrap_or_default();
        let has_any = own.values().any(|it| is_shared(it));
        (is_shared, has_any)
    }

    pub(super) async fn check_rollback(&self, subject: &Subject, version: i64) -> Result<(), Stop> {
        let Some(stored) = self.revision(subject, version).await? else { return Ok(()) };
        let manifests = located(&self.hub, stored.objects(), &stored.namespace);
        check(&self.hub, &subject.key, &manifests).map_err(|why| {
            let message = format!(
                "the upgrade has failed, and the rollback to revision {version} waits: {why}"
            );
            Obstacle::new(reason::OBJECT_CONFLICT, message).into()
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

    me: &ObjectKey,
    manifests: &BTreeMap<ObjectKey, Value>,
) -> Result<(), String> {
    let (before, mut changes) = (released_by(hub, me).unwrap_or_default(), Vec::new());
    let hash = |it| fingerprint(it, &*hub.fleet);
    for (key, manifest) in manifests {
        let Some(live) = hub.cache.value(key) else { continue };
        let is_own = release_of(&live).as_ref() == Some(me);
        if !is_own || before.get(key).is_none_or(|it| hash(it) != hash(manifest)) {
            changes.push(Change { manifest, live });
        }
    }
    sharers::check(hub, me, &changes, |_| true)
}

/// The ids of the objects that other owners have or wait for.
fn objects_of_others(hub: &Context, me: &ObjectKey) -> BTreeSet<String> {
    let releases = hub.cache.all(&me.group, &me.kind).into_iter().filter(|it| it.0 != *me);
    let kustomizations = hub.cache.values(KUSTOMIZATION.group, KUSTOMIZATION.name);
    let ids = releases.flat_map(|it| released::ids(hub, &it.0));
    let ids = ids.chain(sharers::awaited_by_others(hub, me, |_| true));
    ids.chain(kustomizations.iter().flat_map(inventory_of)).collect()
}
