//! Keeps a release from taking or deleting objects of another HelmRelease or of a Kustomization.
//! `rules/ownership` has the rule. The check runs after Helm has rendered the chart, and before its
//! first write. So a conflict adds no revision, and starts no remediation. A rollback renders
//! nothing, and waits until its conflict has ended.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::{Arc, OnceLock},
};

use kogge_api::{
    kind::{HELM_RELEASE, KUSTOMIZATION},
    reason,
};
use kogge_engine::events::Event;
use kogge_model::{
    ObjectKey, object,
    well_known::{HELM_HOOK, HELM_REVISION_PREFIX},
};
use kogge_release::{Obstacle, Stored, Target, helm::Shared};
use kogge_sync::inventory::Id;
use serde_json::Value;

use super::{ReleaseController, Stop, Subject};
use crate::{
    destination::{Admitted, Destination},
    removal::is_approved,
    rules::{
        ownership::{
            check_on_cluster, fingerprint, inventory_of, predecessors, release_of, reserve,
        },
        released::{self, released_by},
        sharers::{self, Change},
    },
};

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

/// Returns the test for objects of the release that must stay, and whether `uninstalled` has one.
/// Other actions pass no revision, since the answer reads all releases.
pub(super) async fn shared(subject: &Subject, uninstalled: Option<&Stored>) -> (Shared, bool) {
    let keeper = Arc::new(Keeper {
        subject: subject.clone(),
        is_uninstall: uninstalled.is_some(),
        others: OnceLock::new(),
    });
    let mut has_any = false;
    if let Some(stored) = uninstalled {
        let own = located(&subject.to, stored.objects(), &stored.namespace).await;
        // Helm meets the same error, and reports it.
        let _ = load(&subject.to, &own).await;
        for (key, manifest) in own {
            has_any = has_any || keeper.keeps(&subject.to.value(&key).unwrap_or(manifest)).await;
        }
    }
    let is_shared: Shared = Arc::new(move |live| {
        let keeper = keeper.clone();
        Box::pin(async move { keeper.keeps(&live).await })
    });
    (is_shared, has_any)
}

/// Decides about the deletions of one run of Helm.
struct Keeper {
    subject: Subject,
    is_uninstall: bool,
    others: OnceLock<BTreeSet<String>>,
}

impl Keeper {
    async fn keeps(&self, live: &Value) -> bool {
        let Subject { key: me, to, object: release, .. } = &self.subject;
        let key = ObjectKey::of(live);
        // Helm deletes hooks and old revisions in most runs, and they are in no inventory.
        let is_shared = !is_hook_or_revision(live)
            && (to.is_copy(live)
                // Flux on the cluster has installed this object, and would act on its deletion.
                || to.is_child(&key)
                || self.others.get_or_init(|| objects_of_others(to, me)).contains(&Id::of(live).to_string()));
        let is_approved = key.is_definition() && !self.is_uninstall && is_approved(release);
        if is_shared || is_approved {
            return is_shared;
        }
        let Some(why) = to.reason_to_keep(&key, &|it| self.goes(it)).await else { return false };
        to.hub.events.record(Event::about(release, false, "Kept", why));
        true
    }

    /// Whether this run deletes an object, maybe after its Namespace or its definition.
    fn goes(&self, live: &Value) -> bool {
        let Subject { key: me, to, it, .. } = &self.subject;
        let target = Target::present(it);
        let is_own = release_of(&to.with_hub_names(live.clone())).as_ref() == Some(me)
            || object::name(live).starts_with(&target.revision_prefix())
            || object::annotation(live, HELM_HOOK).is_some();
        self.is_uninstall && is_own
    }
}

fn is_hook_or_revision(live: &Value) -> bool {
    object::annotation(live, HELM_HOOK).is_some()
        || object::name(live).starts_with(HELM_REVISION_PREFIX)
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
    to.is_copy(live) || owner.is_some_and(|it| it != *key && to.has_owner(&it))
}

/// Leaves out the kinds that the server lacks.
async fn located(to: &Destination, manifests: Vec<Value>, namespace: &str) -> Manifests {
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
    let (before, mut changes) = (released_by(&to.hub, me).unwrap_or_default(), Vec::new());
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
fn objects_of_others(to: &Destination, me: &ObjectKey) -> BTreeSet<String> {
    let releases = to.owners(HELM_RELEASE).into_iter().filter(|it| it.0 != *me);
    let ids = releases.flat_map(|it| released::ids(to, &it.0));
    let ids = ids.chain(sharers::awaited_by_others(to, me, |_| true));
    ids.chain(to.owners(KUSTOMIZATION).iter().flat_map(|it| inventory_of(&it.1.value()))).collect()
}
