//! Keeps a release from taking or deleting objects of another HelmRelease or of a Kustomization.
//! `rules/ownership` has the rule. The check runs after Helm has rendered the chart, and before its
//! first write. So a conflict adds no revision, and starts no remediation. A rollback renders
//! nothing, and waits until its conflict has ended.

use std::collections::{BTreeMap, BTreeSet};

use kogge_api::{
    flux::HelmRelease,
    kind::{HELM_RELEASE, KUSTOMIZATION},
    reason,
};
use kogge_flux_core::{
    destination::{Admitted, Destination},
    leaving::yields,
    rules::{
        ownership::{check_on_cluster, fingerprint, inventory_of, predecessors, reserve},
        released::{self, released_by},
        sharers::{self, Change},
    },
};
use kogge_model::ObjectKey;
use kogge_owners::lineage::release_of;
use kogge_release::{Obstacle, Target};
use kogge_sync::inventory::Id;
use serde_json::Value;

use super::{ReleaseController, Stop, Subject};

type Manifests = BTreeMap<ObjectKey, Value>;

impl ReleaseController {
    pub(super) async fn check_rollback(&self, subject: &Subject, version: i64) -> Result<(), Stop> {
        let Some(stored) = self.revision(subject, version).await? else { return Ok(()) };
        let manifests = located(&subject.to, stored.objects(), &stored.namespace).await;
        let checked = load(&subject.to, &manifests).await;
        checked.and_then(|()| check(&subject.to, &subject.key, &manifests)).map_err(|why| {
            let message = format!(
                "the upgrade has failed, and the rollback to revision {version} waits: {why}"
            );
            Obstacle::new(reason::OBJECT_CONFLICT, message).into()
        })
    }
}

/// Checks the objects that Helm has rendered, and ends the repair for the owners that lose some.
pub(super) async fn guard(
    subject: &Subject,
    admitted: &Admitted,
    rendered: Vec<Value>,
) -> Result<(), String> {
    let Subject { key: me, to, it, .. } = subject;
    let manifests = located(to, rendered, it.target_namespace()).await;
    load(to, &manifests).await?;
    reserve(to, me, manifests.values())?;
    check(to, me, &manifests)?;
    for other in predecessors(to, me, manifests.into_keys()) {
        admitted.withdraw(&other).await.map_err(|it| it.chain())?;
    }
    Ok(())
}

/// The reason why an upgrade that deletes these objects would take others of a defined kind along.
pub(super) async fn defined_content(subject: &Subject, deleted: &[ObjectKey]) -> Option<String> {
    let Subject { key: me, to, .. } = subject;
    for key in deleted.iter().filter(|it| it.is_definition()) {
        let id = Id {
            group: key.group.clone(),
            kind: key.kind.clone(),
            namespace: String::new(),
            name: key.name.clone(),
        };
        if to.is_remote()
            && !objects_of_others(to, me).contains(&id.to_string())
            && let Some(why) = to.reason_to_keep(key, &|_| false).await
        {
            return Some(why);
        }
    }
    None
}

/// Whether another HelmRelease or a template has taken an object. Correcting its drift would take
/// it back.
pub(super) fn is_taken(subject: &Subject, live: &Value) -> bool {
    let Subject { key, to, .. } = subject;
    let owner = release_of(&to.with_hub_names(live.clone()));
    let is_other = |it: &ObjectKey| it != key && to.has_owner(it) && !precedes(to, it, key);
    to.is_copy(live) || owner.as_ref().is_some_and(is_other)
}

/// Whether `me` takes the release of `other` over. The objects of that one are then its own.
fn precedes(to: &Destination, other: &ObjectKey, me: &ObjectKey) -> bool {
    let target = |key| to.hub.cache.read::<HelmRelease>(key).map(|it| Target::present(&it));
    target(other) == target(me) && yields(&to.hub, other, me)
}

/// Leaves out the kinds that the server lacks.
pub(super) async fn located(to: &Destination, manifests: Vec<Value>, namespace: &str) -> Manifests {
    let all = to.locate(manifests, namespace).await.into_iter().flatten();
    all.map(|(_, it)| (ObjectKey::of(&it), it)).collect()
}

async fn load(to: &Destination, manifests: &Manifests) -> Result<(), String> {
    let loaded = to.load(manifests.keys().cloned().collect()).await;
    loaded.map_err(|it| format!("on {}: {}", to.place, it.fault))
}

fn check(to: &Destination, me: &ObjectKey, manifests: &Manifests) -> Result<(), String> {
    if to.is_remote() {
        return check_on_cluster(to, me, manifests.values());
    }
    let before = released_by(&to.hub, me).unwrap_or_default();
    let mut changes = Vec::new();
    let hash = |it| fingerprint(it, to.fleet());
    for (key, manifest) in manifests {
        let Some(live) = to.value(key) else { continue };
        let is_own = release_of(&live).as_ref() == Some(me);
        if !is_own || before.get(key).is_none_or(|it| hash(it) != hash(manifest)) {
            changes.push(Change { manifest, live });
        }
    }
    sharers::check(to, me, &changes, |_| true)
}

/// The ids of the objects that other owners have or wait for.
pub(super) fn objects_of_others(to: &Destination, me: &ObjectKey) -> BTreeSet<String> {
    let releases = to
        .owners(HELM_RELEASE)
        .into_iter()
        .filter(|(key, _)| *key != *me && !precedes(to, key, me));
    let ids = releases.flat_map(|(key, _)| released::ids(to, &key));
    let ids = ids.chain(sharers::awaited_by_others(to, me, |_| true));
    ids.chain(
        to.owners(KUSTOMIZATION).iter().flat_map(|(_, owner)| inventory_of(&owner.unmanaged())),
    )
    .collect()
}
