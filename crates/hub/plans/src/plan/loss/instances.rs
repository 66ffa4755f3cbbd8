//! The workloads of instances. Nothing moves them, so only an equal instance on another cluster covers
//! their loss: one with the same inputs and environment, whose copy of the workload is not down.

use std::collections::{BTreeMap, BTreeSet};

use kogge_api::{
    flux::{Instance, LiveHealth, LiveObject},
    kind::{HELM_RELEASE, KUSTOMIZATION},
};
use kogge_model::{
    ObjectKey,
    object::{self, items, text},
};
use kogge_owners::inputs::Inputs;
use kogge_plan::{Impact, Loss, Remark, Stranded};
use kogge_state::HubState;
use kogge_sync::inventory::Id;

use super::{MAY_FAIL, environment};
use crate::plan::reader::Reader;

const NEVER_MOVES: &str = "an instance never moves";

/// For each object with pods or data, its copies on all clusters.
pub(super) struct Instances(BTreeMap<ObjectKey, Vec<Running>>);

struct Running {
    cluster: String,
    owner: ObjectKey,
    /// Equal for instances that stand in for each other.
    inputs: Inputs,
    environment: Option<String>,
    serves: bool,
    may_fail: bool,
}

impl Instances {
    pub fn read(state: &HubState) -> Self {
        let cache = &state.hub.cache;
        let mut all = BTreeMap::<_, Vec<Running>>::new();
        let owners = [HELM_RELEASE, KUSTOMIZATION]
            .into_iter()
            .flat_map(|it| cache.values(it.group, it.name));
        for owner in owners.filter(|it| !object::is_deleting(it)) {
            let Some(instance) = Instance::of(&owner) else { continue };
            let live: BTreeMap<_, _> =
                LiveObject::all(&owner).map(|it| (it.id.clone(), it)).collect();
            let inputs = Inputs::of(cache, &owner);
            let environment = environment::of(state, &ObjectKey::of(&owner), instance.cluster);
            for id in items(&owner, "/status/inventory/entries").iter().map(|it| text(it, "/id")) {
                let key = Id::parse(id).unwrap_or_default().key();
                let found = live.get(id);
                // A custom workload is known by its images.
                let has_images = found.is_some_and(|it| !it.images.is_empty());
                let is_running = (has_pods(&key) || has_images && kogge_health::is_custom(&key))
                    && found.is_none_or(|it| it.replicas != Some(0));
                if is_running || key.is_claim() {
                    all.entry(key).or_default().push(Running {
                        cluster: instance.cluster.to_owned(),
                        owner: ObjectKey::of(&owner),
                        inputs: inputs.clone(),
                        environment: environment.clone(),
                        serves: found.is_none_or(serves),
                        may_fail: object::annotation(&owner, MAY_FAIL) == Some("true"),
                    });
                }
            }
        }
        Self(all)
    }

    /// Adds those on the `lost` clusters. Returns whether the caller may not see one of them.
    pub fn describe(&self, reader: &Reader, lost: &BTreeSet<String>, loss: &mut Loss) -> bool {
        let mut hides_any = false;
        for (key, copies) in &self.0 {
            let mut described = BTreeSet::new();
            let gone = copies.iter().filter(|it| lost.contains(&it.cluster));
            for copy in gone.filter(|it| described.insert((&it.inputs, &it.environment))) {
                if !reader.may("get", &copy.owner) && !reader.may("get", key) {
                    hides_any = true;
                    continue;
                }
                let name = Instance::name_on_hub(&key.name, &copy.cluster);
                let object = ObjectKey { name, ..key.clone() };
                if key.is_claim() || key.kind == "StatefulSet" {
                    loss.data.push(Remark::new(&object, format!("on {}", copy.cluster)));
                }
                if !key.is_claim() {
                    let others = copies.iter().filter(|it| !lost.contains(&it.cluster));
                    let (impact, reason) = copy.impact(&others.collect::<Vec<_>>());
                    let instance_on = Some(copy.cluster.clone());
                    loss.stranded.push(Stranded { object, impact, reason, instance_on });
                }
            }
        }
        hides_any
    }
}

impl Running {
    /// `others` are the copies on the clusters that remain.
    fn impact(&self, others: &[&Self]) -> (Impact, String) {
        let is_equal = |it: &Self| it.inputs == self.inputs && it.environment == self.environment;
        let equal: Vec<_> = others.iter().filter(|it| is_equal(it)).collect();
        if equal.iter().any(|it| it.serves) {
            return (Impact::Covered, NEVER_MOVES.to_owned());
        }
        let why = match (equal.first(), others.first()) {
            (Some(it), _) => format!("its copy on {} does not serve", it.cluster),
            (None, Some(it)) if it.inputs == self.inputs => {
                format!("its copy on {} is in another environment", it.cluster)
            }
            (None, Some(it)) => {
                format!("its copy on {} comes from another source or path", it.cluster)
            }
            (None, None) => "no other cluster has one".to_owned(),
        };
        let impact = if self.may_fail { Impact::Accepted } else { Impact::Down };
        (impact, format!("{NEVER_MOVES}, and {why}"))
    }
}

/// A DaemonSet serves only its own cluster, and a Job has an end.
fn has_pods(key: &ObjectKey) -> bool {
    !["DaemonSet", "Job"].contains(&key.kind.as_str())
        && object::pod_template_path(&key.group, &key.kind).is_some()
}

/// A copy whose agent cannot report it has the benefit of the doubt.
fn serves(found: &LiveObject) -> bool {
    let is_working =
        found.health < LiveHealth::ClusterNotReady || found.health == LiveHealth::Progressing;
    found.ready.map_or(is_working, |it| it > 0)
}
