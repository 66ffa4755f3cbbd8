//! One version of the hub, and the objects that its Kustomizations give one cluster.

use std::{collections::BTreeMap, path::Path};

use kogge_api::{
    Kind,
    flux::{INSTANCE_STAGE, Instance, Kustomization},
    kind::{HELM_RELEASE, KUSTOMIZATION},
};
use kogge_flux_core::{
    artifacts::git::Git,
    context::{Shared, Versions},
    destination::sharing,
    parents::is_parent,
    stages,
};
use kogge_flux_instances::Parents;
use kogge_flux_kustomizations::{KustomizationController, Obstacle};
use kogge_flux_sources::{charts::Charts, source};
use kogge_model::{
    ObjectKey, object,
    secrets::{holds_secrets, is_secret},
};
use kogge_sync::canonical;
use serde::Deserialize as _;
use serde_json::{Value, json};

use super::{Objects, Origin};

/// The parents that take the place of stored ones. `None` stands for a deleted one.
pub(super) type Replaced = BTreeMap<ObjectKey, Option<Value>>;

pub(super) const HAS_SECRETS: &str = "not planned: a Kustomization has put a secret into it";

pub(super) struct Side {
    pub hub: Shared,
    pub git: Git,
    pub charts: Charts,
    /// Reads the archives that the hub has stored.
    pub stored_charts: Charts,
    pub kustomizations: KustomizationController,
    /// Decides which version of a placed ConfigMap or Secret an instance reads.
    pub inputs: Versions,
    pub replaced: Replaced,
    /// The Kustomizations of the ApplicationSets that cannot be expanded.
    pub failed_sets: Vec<(ObjectKey, Obstacle)>,
}

/// A Secret with values or variables, or an object that only a cluster may have.
#[derive(PartialEq, Eq)]
pub(super) struct HiddenInput {
    pub key: ObjectKey,
    /// Covers the reference, and the content as far as the hub has it. A plan must not print it.
    pub hash: String,
}

/// An instance of a Kustomization or of a HelmRelease.
pub(super) struct Owner {
    pub manifest: Value,
    pub origin: Origin,
    /// The instances through which the root has written this one.
    pub writers: Vec<ObjectKey>,
    pub failure: Option<Obstacle>,
    /// Its policy selects no cluster, so it stays only while no other owner has its objects.
    pub is_given_up: bool,
}

#[derive(Default)]
pub(super) struct Expanded {
    /// By their keys on the hub.
    pub owners: BTreeMap<ObjectKey, Owner>,
    pub objects: BTreeMap<ObjectKey, (Origin, Value)>,
}

/// By cluster: the instances of parents, by their keys on the hub.
type Roots = BTreeMap<String, BTreeMap<ObjectKey, Owner>>;

impl Expanded {
    pub fn add(&mut self, origin: &Origin, objects: Objects) {
        self.objects.extend(objects.into_iter().map(|(key, it)| (key, (origin.clone(), it))));
    }

    pub fn lacks_writer(&self, owner: &Owner) -> bool {
        owner.writers.iter().filter_map(|it| self.owners.get(it)).any(|it| it.failure.is_some())
    }

    pub fn get(&self, key: &ObjectKey) -> Option<&Value> {
        self.objects.get(key).map(|(_, manifest)| manifest)
    }
}

impl Side {
    pub fn new(hub: Shared, git: Git, scratch: &Path) -> Self {
        let charts = Charts::new(hub.clone(), git.clone(), scratch.to_owned());
        let kustomizations = KustomizationController::new(hub.clone(), git.clone());
        let stored_charts = Charts::new(hub.clone(), git.clone(), git.charts.clone());
        Self {
            hub,
            git,
            charts,
            stored_charts,
            kustomizations,
            inputs: Versions::Newest,
            replaced: Replaced::new(),
            failed_sets: Vec::new(),
        }
    }

    /// Also returns the parents whose instances wait.
    pub fn roots(&self, versions: Versions) -> (Roots, Vec<(Origin, Obstacle)>) {
        let mut roots = Roots::new();
        let of_set = |(key, obstacle): &(ObjectKey, Obstacle)| {
            let origin = Origin { owner: key.clone(), root: key.clone(), cluster: String::new() };
            (origin, obstacle.clone())
        };
        let mut waiting: Vec<_> = self.failed_sets.iter().map(of_set).collect();
        for (kind, parent) in
            [KUSTOMIZATION, HELM_RELEASE].into_iter().flat_map(|it| self.parents(it, versions))
        {
            let key = ObjectKey::of(&parent);
            let origin = |cluster: &str| Origin {
                owner: key.clone(),
                root: key.clone(),
                cluster: cluster.to_owned(),
            };
            let previewed = Parents::new(self.hub.clone(), kind).preview(&parent, versions);
            waiting.extend(previewed.held.map(|it| (origin(""), Obstacle::Waits(it))));
            for (cluster, manifest) in previewed.instances {
                let failure = match &manifest {
                    // Each version of the parent gets a message of its own.
                    _ if holds_secrets(&parent) => Some(Obstacle::Waits(format!(
                        "{HAS_SECRETS}, at generation {}",
                        parent["metadata"]["generation"]
                    ))),
                    Ok(_) => None,
                    Err(why) => Some(Obstacle::Fails(why.clone())),
                };
                let on_hub = kind.key(&key.namespace, &Instance::name_on_hub(&key.name, &cluster));
                let manifest = manifest.unwrap_or_default();
                let writers = Vec::new();
                let is_given_up = previewed.given_up.contains(&cluster);
                let owner =
                    Owner { manifest, origin: origin(&cluster), writers, failure, is_given_up };
                roots.entry(cluster).or_default().insert(on_hub, owner);
            }
        }
        (roots, waiting)
    }

    pub fn parents(&self, kind: Kind, versions: Versions) -> Vec<(Kind, Value)> {
        let all = self.hub.cache.all(kind.group, kind.name).into_iter();
        let all = all
            .filter(|(key, _)| {
                !self.hub.is_left_to_clusters(key) && !self.replaced.contains_key(key)
            })
            .map(|(_, stored)| stored.value());
        let others = self.replaced.iter().filter(|(key, _)| kind.matches(key));
        let all = all.chain(others.filter_map(|(_, it)| it.clone()));
        let runs = |parent: &Value| {
            !object::is_deleting(parent)
                || versions == Versions::Staged && stages::is_leaving_parent(parent)
        };
        all.filter(|it| is_parent(&self.hub, it) && runs(it)).map(|it| (kind, it)).collect()
    }

    /// Renders these Kustomizations and those in their results, level by level. `present` is the
    /// result for the hub's own version, if this is the planned one.
    pub async fn expand(
        &self,
        mut owners: BTreeMap<ObjectKey, Owner>,
        present: Option<&Expanded>,
    ) -> Expanded {
        for root in owners.values_mut().filter(|it| it.failure.is_none()) {
            match self.kustomizations.with_settings(&root.manifest).await {
                Ok(manifest) => root.manifest = manifest,
                Err(failure) => root.failure = Some(failure),
            }
        }
        let mut next: Vec<ObjectKey> = owners.keys().cloned().collect();
        let mut all = Expanded { owners, objects: BTreeMap::new() };
        while !next.is_empty() {
            // Kustomizations with inputs come last, since the others may bring these.
            next.sort_by_key(|it| {
                all.owners[it].manifest["spec"]["postBuild"]["substituteFrom"].is_array()
            });
            for key in std::mem::take(&mut next) {
                let owner = &all.owners[&key];
                if !KUSTOMIZATION.matches(&key) || owner.failure.is_some() {
                    continue;
                }
                match self.render(&owner.manifest, &all, present).await {
                    Ok(objects) => next.extend(add_result(&mut all, &key, objects)),
                    Err(failure) => {
                        drop(all.owners.entry(key).and_modify(|it| it.failure = Some(failure)));
                    }
                }
            }
        }
        all
    }

    async fn render(
        &self,
        manifest: &Value,
        all: &Expanded,
        present: Option<&Expanded>,
    ) -> Result<Vec<Value>, Obstacle> {
        let instance =
            Kustomization::deserialize(manifest).map_err(|it| Obstacle::Fails(it.to_string()))?;
        let reference = &instance.spec.source_ref;
        let namespace = reference.namespace.as_ref().unwrap_or(&instance.metadata.namespace);
        let source = ObjectKey::new(source::GROUP, &reference.kind, namespace, &reference.name);
        if present.is_some_and(|it| it.get(&source) != all.get(&source)) {
            return Err(unfetched(&source));
        }
        self.kustomizations.preview(&instance, &|key| self.input(manifest, key, all)).await
    }

    /// A ConfigMap or a Secret of a reader: from Git, or as a policy places it on the cluster, or else from the hub.
    pub fn input(&self, reader: &Value, key: &ObjectKey, all: &Expanded) -> Option<Value> {
        let owner = all.owners.get(&ObjectKey::of(reader));
        let root = owner.and_then(|it| all.get(it.writers.first()?));
        let on_hub = || {
            let shared = sharing::from_hub(&self.hub, reader, root, key).ok().flatten();
            // The cluster may refuse the reader an object of another namespace, so a plan must not print that.
            let is_own = owner.is_some_and(|it| it.origin.root.namespace == key.namespace);
            let placed = self.placed(reader, key).filter(|_| is_own || shared.is_some());
            placed.or_else(|| Some(shared?.value()))
        };
        all.get(key).cloned().or_else(on_hub)
    }

    fn placed(&self, reader: &Value, key: &ObjectKey) -> Option<Value> {
        let cluster = Instance::of(reader)?.cluster;
        if self.inputs == Versions::Staged {
            return self.hub.fleet.staged_template(key, cluster);
        }
        let is_placed =
            self.hub.cache.binding(key)?.spec.clusters.iter().any(|it| it.name == cluster);
        self.hub.cache.value(key).filter(|_| is_placed)
    }

    /// The objects with a reader's values or variables that no render reads, in their order.
    pub fn hidden_inputs(&self, reader: &Value, all: &Expanded) -> Vec<HiddenInput> {
        let with_hash = |(key, reference): (ObjectKey, &Value)| {
            let found = match self.input(reader, &key, all) {
                Some(found) if is_secret(&key) => Some(found),
                Some(found) if holds_secrets(&found) => None,
                Some(_) => return None,
                None => self.placed(reader, &key),
            };
            let found = found.unwrap_or_default();
            let content = json!([reference, found["data"], found["stringData"]]);
            Some(HiddenInput { key, hash: canonical::hash(&canonical::bytes(&content)) })
        };
        let named = sharing::values_of(reader).into_iter().zip(sharing::value_references(reader));
        named.filter_map(with_hash).collect()
    }
}

/// A plan must not send the credentials of a source to a place that the change has chosen.
pub(super) fn unfetched(source: &ObjectKey) -> Obstacle {
    Obstacle::Waits(format!("not planned: {source} changes, and a plan does not fetch it"))
}

/// Returns the keys of the new owners.
fn add_result(all: &mut Expanded, writer: &ObjectKey, objects: Vec<Value>) -> Vec<ObjectKey> {
    let Owner { origin, writers, .. } = &all.owners[writer];
    let origin = origin.clone();
    let writers = [writers.as_slice(), std::slice::from_ref(writer)].concat();
    let mut new = Vec::new();
    for mut manifest in objects {
        let key = ObjectKey::of(&manifest);
        let is_owner = KUSTOMIZATION.matches(&key) || HELM_RELEASE.matches(&key);
        if let Some(instance) = Instance::of(&manifest).filter(|_| is_owner)
            && !all.owners.contains_key(&key)
        {
            let owner = ObjectKey { name: instance.name.to_owned(), ..key.clone() };
            let origin = Origin { owner, ..origin.clone() };
            let writers = writers.clone();
            all.owners.insert(
                key.clone(),
                Owner {
                    manifest: manifest.clone(),
                    origin,
                    writers,
                    failure: None,
                    is_given_up: false,
                },
            );
            new.push(key.clone());
        }
        // Each revision of a rollout changes this annotation.
        let annotations = manifest.pointer_mut("/metadata/annotations");
        annotations.and_then(Value::as_object_mut).map(|it| it.remove(INSTANCE_STAGE));
        all.objects.insert(key, (origin.clone(), manifest));
    }
    new
}
