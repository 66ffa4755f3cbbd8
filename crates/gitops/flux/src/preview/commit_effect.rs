//! Finds out whether later artifacts of its sources change anything that a parent renders.
//!
//! The answer moves a revision that production runs to another commit. So every doubt counts as a change.

use std::{
    collections::{BTreeMap, BTreeSet},
    path::Path,
};

use kogge_api::{
    condition::READY,
    flux::{Artifact, INSTANCE_STAGE, InstanceStage},
    kind::{HELM_CHART, HELM_RELEASE, KUSTOMIZATION},
};
use kogge_flux_core::{
    artifacts::{chart_commit, git::Git},
    context::{Shared, Versions},
    stages,
};
use kogge_flux_instances::Parents;
use kogge_model::{ObjectKey, object};
use kogge_sync::{canonical, marks::is_unstaged};
use serde_json::{Value, json};

use super::{
    Origin,
    side::{Owner, Side},
};

/// Artifacts by the id of their source.
pub type Pins = BTreeMap<String, Artifact>;

/// The effect of the later artifacts, without the changes of unstaged objects.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub enum Effect {
    #[default]
    Nothing,
    /// A chart with `reconcileStrategy: Revision` has the same files under a new version.
    ChartVersion,
    Change,
}

#[derive(Clone, Debug, Default)]
pub struct Comparison {
    pub effect: Effect,
    /// The Secrets and ConfigMaps that the later artifacts mark as unstaged.
    pub unstaged: BTreeSet<ObjectKey>,
    /// The hashes of these objects in the earlier artifacts and in the later ones.
    pub unstaged_hashes: [BTreeSet<String>; 2],
    /// Some instance cannot be built from the later artifacts.
    pub has_failure: bool,
}

/// Compares the renders of a parent's present spec on all its clusters.
pub async fn compare(
    hub: &Shared,
    git: &Git,
    parent: &Value,
    [old, new]: [&Pins; 2],
) -> Comparison {
    let differs = |(id, artifact): &(&String, &Artifact)| {
        new.get(*id).is_some_and(|it| it.digest != artifact.digest || it.digest.is_empty())
    };
    let changed: BTreeSet<&String> = old.iter().filter(differs).map(|(id, _)| id).collect();
    if changed.is_empty() {
        return Comparison::default();
    }
    // No chart is fetched, so the directory stays unused.
    let side = Side::new(hub.clone(), git.clone(), Path::new(""));
    let mut walk = Walk {
        side,
        pins: [old, new],
        changed,
        seen: BTreeSet::new(),
        found: Comparison::default(),
    };
    let key = ObjectKey::of(parent);
    let kind = if KUSTOMIZATION.matches(&key) { KUSTOMIZATION } else { HELM_RELEASE };
    for cluster in hub.fleet.clusters().iter() {
        for instance in stages::instances_on(&hub.cache, &key, &cluster.name) {
            walk.add(instance).await;
        }
    }
    for (cluster, root) in
        Parents::new(hub.clone(), kind).preview(parent, Versions::Newest).instances
    {
        if walk.found.effect < Effect::Change {
            walk.add_coming(&key, &cluster, root).await;
        }
    }
    walk.found
}

struct Walk<'a> {
    side: Side,
    /// The earlier and the later artifacts.
    pins: [&'a Pins; 2],
    /// The ids of the sources whose files differ.
    changed: BTreeSet<&'a String>,
    /// The hashes of the Kustomizations that are compared already. Most clusters have equal ones.
    seen: BTreeSet<String>,
    found: Comparison,
}

impl Walk<'_> {
    /// Adds the instances that a cluster will have with the earlier artifacts, unless it has them now.
    async fn add_coming(&mut self, parent: &ObjectKey, cluster: &str, root: Result<Value, String>) {
        let Ok(root) = root else { return self.record(Effect::Change) };
        if self.is_running(parent, cluster, &root) {
            return;
        }
        let key = ObjectKey::of(&root);
        let origin =
            Origin { owner: parent.clone(), root: parent.clone(), cluster: cluster.to_owned() };
        let manifest = with_pins(root, self.pins[0]);
        let owner =
            Owner { manifest, origin, writers: Vec::new(), failure: None, is_given_up: false };
        let expanded = self.side.expand([(key, owner)].into(), None).await;
        let others = expanded.objects.into_values().map(|(_, manifest)| manifest);
        let generators = others.filter(|it| stages::reads_sources(&ObjectKey::of(it)));
        for instance in expanded.owners.into_values().map(|it| it.manifest).chain(generators) {
            self.add(instance).await;
        }
    }

    fn is_running(&self, parent: &ObjectKey, cluster: &str, root: &Value) -> bool {
        let stored = stages::instances_on(&self.side.hub.cache, parent, cluster);
        let Some(first) = stored.first() else { return false };
        let mut fields = root["spec"].as_object().into_iter().flatten();
        let has_pins = |instance: &Value| {
            let own = InstanceStage::of(instance).unwrap_or_default().sources;
            self.changed.iter().all(|id| own.get(*id) == self.pins[0].get(*id))
        };
        let mut writers = stored.iter().filter(|it| KUSTOMIZATION.matches(&ObjectKey::of(it)));
        fields.all(|(name, value)| first["spec"][name] == *value)
            && first["spec"]["path"] == root["spec"]["path"]
            && writers
                .all(|it| has_pins(it) && stages::is_handled(it) && object::is_true(it, READY))
    }

    async fn add(&mut self, instance: Value) {
        let key = ObjectKey::of(&instance);
        if !stages::reads_sources(&key) {
            return;
        }
        let mut sources = stages::source_keys(&instance);
        if HELM_RELEASE.matches(&key) && sources.is_empty() {
            // The status of a release that has yet to run does not name its HelmChart.
            let release = super::release_input::with_defaults(&instance).ok();
            sources.extend(release.and_then(|it| kogge_flux_releases::source_of(&it)));
        }
        for source in sources {
            let id = InstanceStage::id(&source);
            if !self.changed.contains(&id) {
                continue;
            }
            if KUSTOMIZATION.matches(&key) {
                self.add_kustomization(&instance).await;
            } else {
                let [old, new] = self.pins.map(|it| chart_commit::files(&it[&id]));
                let has_same_files = HELM_CHART.matches(&source) && old.is_some() && old == new;
                self.record(if has_same_files { Effect::ChartVersion } else { Effect::Change });
            }
        }
    }

    async fn add_kustomization(&mut self, instance: &Value) {
        let mut spec = instance["spec"].clone();
        spec.as_object_mut().map(|it| [it.remove("postBuild"), it.remove("dependsOn")]);
        let is_root = kogge_flux_core::bootstrap::may_be_root(instance);
        // The render of an Application depends on its name and on its cluster.
        let name = (is_root || spec["application"].is_object()).then(|| object::name(instance));
        let inputs = json!([object::namespace(instance), name, spec]);
        if !self.seen.insert(canonical::hash(&canonical::bytes(&inputs))) {
            return;
        }
        let [old, new] = self.pins.map(|pins| with_pins(instance.clone(), pins));
        let builder = &self.side.kustomizations;
        let old = Box::pin(builder.build_without_inputs(&old)).await;
        let Some(new) = Box::pin(builder.build_without_inputs(&new)).await else {
            self.found.has_failure = true;
            return self.record(Effect::Change);
        };
        let unstaged: BTreeSet<_> =
            new.iter().filter(|it| is_unstaged(it)).map(ObjectKey::of).collect();
        for (hashes, built) in self.found.unstaged_hashes.iter_mut().zip([old.as_ref(), Some(&new)])
        {
            let own =
                built.into_iter().flatten().filter(|it| unstaged.contains(&ObjectKey::of(it)));
            hashes.extend(own.map(|it| canonical::hash(&canonical::bytes(it))));
        }
        let staged_part = |objects: Vec<Value>| -> Vec<Value> {
            let only_key = |object: Value| match ObjectKey::of(&object) {
                key if unstaged.contains(&key) => json!(key),
                _ => object,
            };
            objects.into_iter().map(only_key).collect()
        };
        if old.map(staged_part) != Some(staged_part(new)) {
            self.record(Effect::Change);
        }
        self.found.unstaged.extend(unstaged);
    }

    fn record(&mut self, effect: Effect) {
        self.found.effect = self.found.effect.max(effect);
    }
}

fn with_pins(mut instance: Value, pins: &Pins) -> Value {
    let stage = InstanceStage { sources: pins.clone(), ..InstanceStage::default() };
    instance["metadata"]["annotations"][INSTANCE_STAGE] = json!(stage).to_string().into();
    instance
}
