//! A revision of a staged rollout: its objects and their override policies, at one instant. Pure.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::OnceLock,
};

use kogge_api::flux::{Artifact, KeptRelease};
use kogge_model::{ObjectKey, object};
use kogge_owners::lineage::{kustomization_of, release_of};
use kogge_sync::{marks::is_unstaged, pod::runs_once};
use serde::{Deserialize, Serialize};
use serde_json::Value;

use crate::overrides::Overrides;

#[derive(Default)]
pub struct Revision {
    pub objects: BTreeMap<ObjectKey, Version>,
    pub policies: BTreeMap<ObjectKey, Version>,
    /// The definitions of the stages' checks, as they were at the start of the revision.
    pub checks: BTreeMap<ObjectKey, Version>,
    /// The index of `policies`.
    pub overrides: Overrides,
    owners: OnceLock<BTreeSet<OwnerInNamespace>>,
}

/// A Kustomization or a HelmRelease, with a namespace in which it has written a template.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct OwnerInNamespace {
    owner: ObjectKey,
    namespace: String,
}

impl OwnerInNamespace {
    fn of(template: &Value) -> Option<Self> {
        let namespace = object::namespace(template).to_owned();
        Some(Self { owner: owner_of(template)?, namespace })
    }
}

/// The HelmRelease or the Kustomization that has written an object of the hub.
pub fn owner_of(object: &Value) -> Option<ObjectKey> {
    release_of(object).or_else(|| kustomization_of(object))
}

/// An object in a revision. Later releases must be able to read this form.
#[derive(Clone, Default, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct Version {
    /// Canonical JSON without `spec.replicas`, since scaling starts no rollout.
    content: String,
    replicas: Option<u64>,
    /// Empty for policies, and in revisions of older releases.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub uid: String,
    /// The uid that the object had before it left Git and returned. Clusters have kept that object.
    #[serde(skip_serializing_if = "String::is_empty")]
    first_uid: String,
    /// A workload of the revision refers to it.
    pub is_dependency: bool,
    pub has_binding: bool,
    /// No cluster had it when it entered the rollout. So older revisions may delete it.
    pub is_new: bool,
    /// This Job had reached some of its clusters when it entered the rollout, as after a restore of the hub. It
    /// passes the stages like a new one, but no older revision deletes it.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub is_underway: bool,
    /// The hub deletes this Job some time after its end, which is no change of the release.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub expires: bool,
    /// For a parent of instances: the artifacts of its sources.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub sources: BTreeMap<String, Artifact>,
    /// For a parent: later artifacts, from which its unstaged Secrets and ConfigMaps come.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub unstaged_sources: BTreeMap<String, Artifact>,
    /// The changes of this Secret or ConfigMap go into all stored revisions.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub is_unstaged: bool,
    /// For a parent: the unstaged Secrets and ConfigMaps that it renders.
    #[serde(skip_serializing_if = "BTreeSet::is_empty")]
    pub unstaged_objects: BTreeSet<ObjectKey>,
    /// For a HelmRelease that has come from templates: the release that they were.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub kept_release: Option<KeptRelease>,
}

impl Version {
    /// `object` is as its author wrote it.
    pub fn of(mut object: Value) -> Self {
        let replicas = object["spec"]["replicas"].as_u64();
        if replicas.is_some()
            && let Some(spec) = object["spec"].as_object_mut()
        {
            spec.remove("replicas");
        }
        let content = String::from_utf8_lossy(&kogge_sync::canonical::bytes(&object)).into_owned();
        Self { content, replicas, is_unstaged: is_unstaged(&object), ..Self::default() }
    }

    pub fn object(&self) -> Value {
        self.with_replicas(self.replicas)
    }

    pub fn with_replicas(&self, replicas: Option<u64>) -> Value {
        let mut object: Value = serde_json::from_str(&self.content).unwrap_or_default();
        if let (Some(replicas), Some(Value::Object(spec))) = (replicas, object.get_mut("spec")) {
            spec.insert("replicas".to_owned(), replicas.into());
        }
        object
    }

    /// An object that was deleted and created again differs, even with the same content. Sources
    /// that only one version has do not count, since the rollout's progress adds and removes them.
    pub fn differs_from(&self, other: &Self) -> bool {
        let uids = [self, other].map(Self::first_uid);
        let is_replaced = !uids.contains(&"") && uids[0] != uids[1];
        let has_other_files = |(id, own): (&String, &Artifact)| {
            other.sources.get(id).is_some_and(|it| it.digest != own.digest)
        };
        self.content != other.content
            || self.kept_release != other.kept_release
            || is_replaced
            || self.sources.iter().any(has_other_files)
    }

    /// Whether only the artifacts of the sources may differ.
    pub fn has_content_of(&self, other: &Self) -> bool {
        self.content == other.content
    }

    fn first_uid(&self) -> &str {
        if self.first_uid.is_empty() { &self.uid } else { &self.first_uid }
    }

    /// Makes this a version of the same object on the clusters as an earlier one.
    pub fn continue_from(&mut self, earlier: &Self) {
        if earlier.first_uid() != self.uid {
            earlier.first_uid().clone_into(&mut self.first_uid);
        }
    }

    /// Whether some cluster will get the object for the first time.
    pub fn needs_stages(&self) -> bool {
        self.is_new || self.is_underway
    }

    pub fn has_replicas(&self) -> bool {
        self.replicas.is_some()
    }
}

impl Revision {
    pub fn new(
        objects: BTreeMap<ObjectKey, Version>,
        policies: BTreeMap<ObjectKey, Version>,
    ) -> Self {
        let overrides = Overrides::new(policies.values().map(Version::object));
        Self { objects, policies, overrides, ..Self::default() }
    }

    #[must_use]
    pub fn with_checks(self, checks: BTreeMap<ObjectKey, Version>) -> Self {
        Self { checks, ..self }
    }

    /// The same revision with other versions of some of its objects.
    #[must_use]
    pub fn amended(&self, versions: BTreeMap<ObjectKey, Version>) -> Self {
        let mut objects = self.objects.clone();
        objects.extend(versions);
        Self::new(objects, self.policies.clone()).with_checks(self.checks.clone())
    }

    fn owners_in_namespaces(&self) -> &BTreeSet<OwnerInNamespace> {
        self.owners.get_or_init(|| {
            let lasting = self.templates().filter(|key| !runs_once(key));
            lasting.filter_map(|key| OwnerInNamespace::of(&self.objects[key].object())).collect()
        })
    }

    /// The owners of the templates. An owner may come several times.
    pub fn owners(&self) -> impl Iterator<Item = &ObjectKey> {
        self.owners_in_namespaces().iter().map(|it| &it.owner)
    }

    /// Whether the owner of a Job has written a template of this revision into the Job's namespace.
    pub fn has_owner_of(&self, job: &Value) -> bool {
        OwnerInNamespace::of(job).is_some_and(|it| self.owners_in_namespaces().contains(&it))
    }

    /// Whether the only difference is that running templates have entered or left the rollout, with
    /// their dependencies and their own override policies. `exists` looks at the hub's objects.
    pub fn only_reselects(&self, older: &Self, exists: impl Fn(&ObjectKey) -> bool) -> bool {
        let keys = || self.objects.keys().chain(older.objects.keys());
        let is_untouched = |key| match (older.objects.get(key), self.objects.get(key)) {
            (Some(_), Some(_)) => self.has_same(older, key),
            (None, Some(now)) => !now.needs_stages(),
            (before, None) => exists(key) || before.is_some_and(|it| it.expires),
        };
        self.templates().ne(older.templates()) && keys().all(is_untouched)
    }

    /// Whether both revisions have an object in one version, and with the same override policies.
    pub fn has_same(&self, other: &Self, key: &ObjectKey) -> bool {
        let versions = self.objects.get(key).zip(other.objects.get(key));
        versions.is_some_and(|(one, other)| !one.differs_from(other))
            && self.overrides.candidates(key) == other.overrides.candidates(key)
    }

    /// Whether a parent has a source that it lacks in the older revision.
    pub fn adds_sources(&self, older: &Self) -> bool {
        let knows = |key, id| older.objects.get(key).is_some_and(|it| it.sources.contains_key(id));
        self.objects.iter().any(|(key, version)| version.sources.keys().any(|id| !knows(key, id)))
    }

    fn templates(&self) -> impl Iterator<Item = &ObjectKey> {
        self.objects.iter().filter(|(_, object)| !object.is_dependency).map(|(key, _)| key)
    }

    /// Whether a Job that clusters already have enters the rollout, as all do at an upgrade of kogge.
    pub fn adds_running_job(&self, older: &Self) -> bool {
        let enters = |key| !older.objects.contains_key(key);
        self.objects.iter().any(|(key, it)| runs_once(key) && !it.needs_stages() && enters(key))
    }

    /// Returns the objects and policies that differ: `added`, `changed` or `removed`.
    pub fn changes_since<'a>(&'a self, older: &'a Self) -> Vec<(&'a ObjectKey, &'static str)> {
        let mut changes = Vec::new();
        for (now, before) in [(&self.objects, &older.objects), (&self.policies, &older.policies)] {
            changes.extend(now.iter().filter_map(|(key, version)| match before.get(key) {
                Some(old) => old.differs_from(version).then_some((key, "changed")),
                None => (version.needs_stages() || !runs_once(key)).then_some((key, "added")),
            }));
            let removed = before.iter().filter(|(key, it)| !now.contains_key(key) && !it.expires);
            changes.extend(removed.map(|(key, _)| (key, "removed")));
        }
        changes
    }
}
