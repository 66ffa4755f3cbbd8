//! The instances and the objects that are deleted when a recovery ends.

use std::collections::{BTreeMap, BTreeSet};

use kogge_api::{
    flux::{Instance, Kustomization},
    kind::{HELM_RELEASE, KUSTOMIZATION},
};
use kogge_flux_core::{
    context::{Shared, Versions},
    destination::Destination,
};
use kogge_flux_instances::Parents;
use kogge_flux_kustomizations::{Obstacle, deletes_objects, is_prunable};
use kogge_flux_removal::keeps_objects;
use kogge_model::{ObjectKey, object};
use kogge_owners::{
    lineage::{inventory, key_on, parent_of},
    owner::{Owner, is_owner},
};
use kogge_sync::marks::is_protected;
use serde::Deserialize as _;
use serde_json::Value;

use super::{Difference, Origin, Preview, release_input::with_defaults, side::Side};

/// The deletions on one cluster.
#[derive(Default)]
pub(super) struct Removals {
    open: Vec<(Origin, Value)>,
    /// The Namespaces and the definitions among the objects, each with the client of its owner.
    containers: BTreeMap<ObjectKey, Destination>,
}

impl Removals {
    /// By cluster: the instances that their policy no longer selects, or whose deletion has begun.
    pub fn of_roots(side: &Side) -> BTreeMap<String, Self> {
        let mut all = BTreeMap::<_, Self>::new();
        for kind in [KUSTOMIZATION, HELM_RELEASE] {
            let mut dropped = BTreeSet::new();
            for (_, parent) in side.parents(kind, Versions::Staged) {
                let previewed =
                    Parents::new(side.hub.clone(), kind).preview(&parent, Versions::Staged);
                dropped
                    .extend(previewed.removed.iter().map(|it| key_on(it, &ObjectKey::of(&parent))));
            }
            for (key, stored) in side.hub.cache.all(kind.group, kind.name) {
                let instance = stored.value();
                if (dropped.contains(&key) || object::is_deleting(&instance))
                    && let Some(origin) = origin_of_root(&instance)
                {
                    all.entry(origin.cluster.clone()).or_default().open.push((origin, instance));
                }
            }
        }
        all
    }

    /// Adds a live object that its owner no longer has.
    pub fn add(&mut self, origin: &Origin, to: &Destination, live: Value) {
        let key = ObjectKey::of(&live);
        if key.is_namespace() || key.is_definition() {
            self.containers.insert(key, to.clone());
        }
        self.open.push((origin.clone(), live));
    }

    /// Lists the objects that are not `wanted`, with those that go with each deleted instance.
    pub async fn list(mut self, hub: &Shared, wanted: &BTreeSet<ObjectKey>, found: &mut Preview) {
        let mut deleted = BTreeMap::new();
        while let Some((origin, live)) = self.open.pop() {
            let key = ObjectKey::of(&live);
            if wanted.contains(&key) || deleted.contains_key(&key) {
                continue;
            }
            if let Err(why) = self.add_objects_of(hub, &origin, &live).await {
                let why = format!("the objects that go with {key} are not listed: {why}");
                found.obstacles.push((origin.clone(), Obstacle::Fails(why)));
            }
            deleted.insert(key.clone(), Difference { origin, key, versions: [Some(live), None] });
        }
        for (key, to) in &self.containers {
            let goes = |live: &Value| deleted.contains_key(&ObjectKey::of(live));
            if let Some(why) = to.reason_to_keep(key, &goes).await {
                found
                    .obstacles
                    .extend(deleted.remove(key).map(|it| (it.origin, Obstacle::Waits(why))));
            }
        }
        found.differences.extend(deleted.into_values());
    }

    async fn add_objects_of(
        &mut self,
        hub: &Shared,
        origin: &Origin,
        owner: &Value,
    ) -> Result<(), String> {
        let Some(to) = open_for_removal(hub, owner).await? else { return Ok(()) };
        let me = ObjectKey::of(owner);
        to.load(inventory(owner).collect()).await.map_err(|it| it.chain())?;
        for live in inventory(owner).filter_map(|it| to.value(&it)) {
            let goes = if KUSTOMIZATION.matches(&me) {
                is_prunable(&to, &live, &me)
            } else {
                !to.is_copy(&live) && is_uninstalled(&live)
            };
            if goes {
                self.add(origin, &to, live);
            }
        }
        Ok(())
    }
}

/// Helm leaves the definitions of a chart's folder `crds`, which lack its annotations.
fn is_uninstalled(live: &Value) -> bool {
    let is_rendered = !ObjectKey::of(live).is_definition()
        || object::annotation(live, "meta.helm.sh/release-name").is_some();
    is_rendered && !is_protected(live)
}

fn origin_of_root(instance: &Value) -> Option<Origin> {
    let root = parent_of(instance)?;
    Some(Origin { owner: root.clone(), root, cluster: Instance::of(instance)?.cluster.to_owned() })
}

/// Returns `None` unless the deletion of `owner` takes its objects along.
async fn open_for_removal(hub: &Shared, owner: &Value) -> Result<Option<Destination>, String> {
    let key = ObjectKey::of(owner);
    if !is_owner(&key) || keeps_objects(hub, &Owner::of(owner.clone())) {
        return Ok(None);
    }
    if HELM_RELEASE.matches(&key) {
        let release = with_defaults(owner)?;
        return Ok(Some(Destination::open_to_read(hub, (&release).into()).await));
    }
    if KUSTOMIZATION.matches(&key) {
        let kustomization = Kustomization::deserialize(owner).map_err(|it| it.to_string())?;
        if deletes_objects(&kustomization.spec) {
            return Ok(Some(Destination::open_to_read(hub, (&kustomization).into()).await));
        }
    }
    Ok(None)
}
