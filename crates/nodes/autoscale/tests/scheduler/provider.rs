//! Stands in for the cloud, the storage driver and the controllers of a cluster.

use kogge_autoscale::{DRAINING_ANNOTATION, Effect, UNNEEDED_TAINT, WAS_CORDONED};
use kogge_model::{
    Node, json, object,
    well_known::{BIND_COMPLETED, NODE_GROUP_LABEL, UNSCHEDULABLE_TAINT},
};
use serde_json::{Value, json};

use crate::{
    objects::{HOST, ZONE, disk, with},
    trial::Trial,
    variety::DRIVER,
};

impl Trial<'_> {
    /// Creates a ready node with the pods of its DaemonSets, and returns its name.
    pub fn add_node(&mut self, group: &str) -> String {
        let name = self.new_name(group);
        let template = &self.groups[group]["spec"]["template"];
        let labels = json!({HOST: name, NODE_GROUP_LABEL: group, "kubernetes.io/os": "linux", "kubernetes.io/arch": "amd64"});
        let labels = with(labels, &template["labels"]);
        let stored = self.plane.create(&json!({"apiVersion": "v1", "kind": "Node",
            "metadata": {"name": name, "labels": labels}, "spec": {"taints": template["taints"]},
            "status": {"allocatable": template["capacity"], "conditions": [{"type": "Ready", "status": "True"}]}}));
        let node = Node { created: self.now, ..Node::from_value(&stored).unwrap() };
        self.nodes.insert(name.clone(), (stored, node.into()));
        if let Some(count) = self.volume_limits.get(group) {
            let driver = json!({"name": DRIVER, "nodeID": name, "allocatable": {"count": count}});
            self.create(&json!({"apiVersion": "storage.k8s.io/v1", "kind": "CSINode",
                "metadata": {"name": name}, "spec": {"drivers": [driver]}}));
        }
        let sets = self.others.iter().filter(|it| it["kind"] == "DaemonSet");
        for pod in sets.map(daemon_pod).collect::<Vec<_>>() {
            if json::entries(&pod["spec"]["nodeSelector"]).all(|(key, it)| labels[key] == *it) {
                self.run_on(&name, &pod);
            }
        }
        name
    }

    /// Applies an effect other than an eviction. Returns the names of the new nodes.
    pub fn apply(&mut self, effect: &Effect) -> Vec<String> {
        match effect {
            Effect::Grow { group, from, to } => {
                self.groups.get_mut(group).unwrap()["spec"]["desiredSize"] = (*to).into();
                return (*from..*to).map(|_| self.add_node(group)).collect();
            }
            Effect::Shrink { group, to, node, .. } => {
                self.groups.get_mut(group).unwrap()["spec"]["desiredSize"] = (*to).into();
                self.delete_pods(|it| it.node == *node);
                let (stored, _) = self.nodes.remove(node.as_ref().unwrap()).unwrap();
                self.plane.delete([&stored]);
            }
            Effect::Cordon { node, was_cordoned } => {
                self.set_cordoned(
                    node,
                    true,
                    Some(if *was_cordoned { WAS_CORDONED } else { "true" }),
                );
            }
            Effect::Uncordon { node, stays_cordoned } => {
                self.set_cordoned(node, *stays_cordoned, None);
            }
            Effect::Taint { node, is_unneeded } => {
                let taints =
                    self.taints(node, UNNEEDED_TAINT, is_unneeded.then_some("PreferNoSchedule"));
                self.change_node(node, &json!({"spec": {"taints": taints}}));
            }
            Effect::Evict(_) => {}
            Effect::Release { .. } | Effect::Return(_) => unreachable!("a trial has no Deployment"),
        }
        Vec::new()
    }

    /// Sets the field and the taint of a cordon. `mark` is the annotation of a drain.
    pub fn set_cordoned(&mut self, node: &str, is_cordoned: bool, mark: Option<&str>) {
        let taints = self.taints(node, UNSCHEDULABLE_TAINT, is_cordoned.then_some("NoSchedule"));
        let patch = json!({"metadata": {"annotations": {DRAINING_ANNOTATION: mark}},
            "spec": {"unschedulable": is_cordoned, "taints": taints}});
        self.change_node(node, &patch);
    }

    /// Returns the taints of a node, with or without the taint `key`.
    fn taints(&self, node: &str, key: &str, effect: Option<&str>) -> Vec<Value> {
        let others = object::items(&self.nodes[node].0, "/spec/taints").iter();
        let others = others.filter(|it| it["key"] != key).cloned();
        others.chain(effect.map(|it| json!({"key": key, "effect": it}))).collect()
    }

    pub fn change_node(&mut self, name: &str, patch: &Value) {
        let (stored, node) = self.nodes.get_mut(name).unwrap();
        *stored = self.plane.merge(stored, patch);
        *node = Node { created: node.created, ..Node::from_value(stored).unwrap() }.into();
    }

    /// Returns the place in `others` of the pod's claim, if that has no volume yet.
    pub fn unbound_claim(&self, pod: &Value) -> Option<usize> {
        let name = pod["spec"]["volumes"][0]["persistentVolumeClaim"]["claimName"].as_str()?;
        self.others.iter().position(|it| {
            it["kind"] == "PersistentVolumeClaim"
                && object::name(it) == name
                && it["spec"]["volumeName"].is_null()
        })
    }

    /// Binds a claim to a new volume in the zone of a node.
    pub fn provision(&mut self, claim: usize, node: &str) {
        let name = object::name(&self.others[claim]).to_owned();
        let labels = &self.nodes[node].1.labels;
        let key = if labels.contains_key(ZONE) { ZONE } else { HOST };
        let [volume, _] = disk(&name, key, &labels[key]);
        self.create(&volume);
        let patch = json!({"metadata": {"annotations": {BIND_COMPLETED: "yes"}}, "spec": {"volumeName": name}});
        let bound = self.plane.merge(&self.others[claim], &patch);
        self.record(&bound);
        self.others[claim] = bound;
    }
}

fn daemon_pod(set: &Value) -> Value {
    let name = object::name(set);
    let namespace = object::namespace(set);
    let owner = json!({"apiVersion": "apps/v1", "kind": "DaemonSet", "name": name, "uid": object::uid(set), "controller": true});
    let metadata = json!({"name": name, "namespace": namespace, "ownerReferences": [owner]});
    let pod = json!({"apiVersion": "v1", "kind": "Pod", "metadata": metadata});
    with(set["spec"]["template"].clone(), &pod)
}
