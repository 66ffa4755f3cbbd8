//! The objects besides pods and nodes that decide where a pod fits.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

use kogge_model::{
    Labels, Pod, Resource, json, labels_of, object, well_known::UNSCHEDULABLE_TAINT,
};
use serde_json::{Value, json};

use crate::volumes::{Claim, Storage, StorageClass, Volume, VolumeLimits, limits_of};

/// The taints that Kubernetes lets every DaemonSet tolerate. The last one is only for pods on the
/// host network.
const TOLERATED: [(&str, &str); 7] = [
    ("node.kubernetes.io/not-ready", "NoExecute"),
    ("node.kubernetes.io/unreachable", "NoExecute"),
    ("node.kubernetes.io/disk-pressure", "NoSchedule"),
    ("node.kubernetes.io/memory-pressure", "NoSchedule"),
    ("node.kubernetes.io/pid-pressure", "NoSchedule"),
    (UNSCHEDULABLE_TAINT, "NoSchedule"),
    ("node.kubernetes.io/network-unavailable", "NoSchedule"),
];

/// Namespaces, storage and DaemonSets, reduced to the fields that scheduling uses.
#[derive(Clone, Debug, Default)]
pub struct Surroundings {
    pub(crate) namespaces: BTreeMap<String, Labels>,
    pub(crate) storage: Storage,
    limits: BTreeMap<String, Arc<VolumeLimits>>,
    /// The pod that each DaemonSet creates.
    daemons: BTreeMap<String, Arc<Pod>>,
}

impl Surroundings {
    /// Returns the kinds that [`Self::update`] takes.
    pub fn resources() -> [Resource; 6] {
        let storage = |kind, plural| Resource::new("storage.k8s.io", "v1", kind, plural, false);
        [
            Resource::namespaces(),
            Resource::new("", "v1", "PersistentVolumeClaim", "persistentvolumeclaims", true),
            Resource::new("", "v1", "PersistentVolume", "persistentvolumes", false),
            storage("StorageClass", "storageclasses"),
            storage("CSINode", "csinodes"),
            Resource::new("apps", "v1", "DaemonSet", "daemonsets", true),
        ]
    }

    /// Records an object, or its deletion. Returns whether a field has changed that matters here.
    pub fn update(&mut self, object: &Value, exists: bool) -> bool {
        let name = object::name(object).to_owned();
        let key = format!("{}/{name}", object::namespace(object));
        let present = exists.then_some(object);
        let storage = &mut self.storage;
        match json::text(&object["kind"]) {
            "Namespace" => put(
                &mut self.namespaces,
                name,
                present.map(|it| labels_of(&it["metadata"]["labels"])),
            ),
            "PersistentVolumeClaim" => put(&mut storage.claims, key, present.map(Claim::read)),
            "PersistentVolume" => put(&mut storage.volumes, name, present.map(Volume::read)),
            "StorageClass" => put(&mut storage.classes, name, present.map(StorageClass::read)),
            "CSINode" => put(&mut self.limits, name, present.map(|it| limits_of(it).into())),
            "DaemonSet" => put(&mut self.daemons, key, present.map(daemon_pod)),
            _ => false,
        }
    }

    /// Removes all objects of a kind, before a new list.
    pub fn clear(&mut self, kind: &str) {
        match kind {
            "Namespace" => self.namespaces.clear(),
            "PersistentVolumeClaim" => self.storage.claims.clear(),
            "PersistentVolume" => self.storage.volumes.clear(),
            "StorageClass" => self.storage.classes.clear(),
            "CSINode" => self.limits.clear(),
            "DaemonSet" => self.daemons.clear(),
            _ => {}
        }
    }

    /// Returns the limits of attached volumes that a node reports.
    pub fn volume_limits(&self, node: &str) -> Option<Arc<VolumeLimits>> {
        self.limits.get(node).cloned()
    }

    /// Whether pods on several nodes may mount this claim at the same time.
    pub fn is_shared(&self, namespace: &str, claim: &str) -> bool {
        self.storage.claims.get(&format!("{namespace}/{claim}")).is_some_and(Claim::is_shared)
    }

    /// Returns one pod of each DaemonSet, without a node.
    pub fn daemons(&self) -> impl Iterator<Item = &Arc<Pod>> {
        self.daemons.values()
    }

    /// Returns the labels by which volumes and storage classes name a zone, such as
    /// `topology.ebs.csi.aws.com/zone`.
    pub fn zone_labels(&self) -> BTreeSet<&str> {
        self.storage.topology_keys().filter(|key| key.ends_with("/zone")).collect()
    }
}

/// Sets or removes the entry of a watched object. Returns whether the map has changed.
pub fn put<T: PartialEq>(map: &mut BTreeMap<String, T>, key: String, value: Option<T>) -> bool {
    match value {
        Some(value) if map.get(&key) == Some(&value) => false,
        Some(value) => {
            map.insert(key, value);
            true
        }
        None => map.remove(&key).is_some(),
    }
}

/// Returns the spec of a DaemonSet's pod template with the tolerations that every DaemonSet has.
pub fn daemon_spec(template: &Value) -> Value {
    let mut spec = Value::Object(template["spec"].as_object().cloned().unwrap_or_default());
    let on_host = spec["hostNetwork"] == true;
    let mut tolerations = json::items(&spec["tolerations"]).to_vec();
    for (key, effect) in TOLERATED {
        let same = |it: &Value| it["key"] == key && it["effect"] == effect;
        if (on_host || !key.ends_with("network-unavailable")) && !tolerations.iter().any(same) {
            tolerations.push(json!({"key": key, "operator": "Exists", "effect": effect}));
        }
    }
    spec["tolerations"] = tolerations.into();
    spec
}

fn daemon_pod(set: &Value) -> Arc<Pod> {
    let name = object::name(set);
    let template = &set["spec"]["template"];
    let owner =
        json!({"kind": "DaemonSet", "name": name, "uid": object::uid(set), "controller": true});
    Arc::new(Pod::read(&json!({
        "metadata": {"name": name, "namespace": object::namespace(set),
            "labels": template["metadata"]["labels"], "ownerReferences": [owner]},
        "spec": daemon_spec(template),
    })))
}
