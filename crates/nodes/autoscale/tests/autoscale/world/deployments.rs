//! The Deployments of the world. Each ReplicaSet has one.

use std::sync::Arc;

use jiff::Timestamp;
use kogge_autoscale::Effect;
use kogge_model::{Owner, Pod};
use serde_json::{Value, json};

use super::World;
use crate::objects::with;

/// Reads a pod. Its ReplicaSet gets the name that a Deployment would give it.
pub(super) fn template(pod: &Value) -> Pod {
    let mut pod = Pod::read(pod);
    if let Some(set) = pod.owner.as_mut().filter(|it| it.kind == "ReplicaSet") {
        set.name += "-1";
        pod.labels.insert("pod-template-hash".to_owned(), "1".to_owned());
    }
    pod
}

impl World {
    pub(super) fn deployment_objects(&self) -> impl Iterator<Item = Value> {
        self.workloads.iter().filter_map(|(pod, replicas)| {
            let ("Deployment", app) = pod.workload() else { return None };
            let available = self.replicas(app).filter(|it| it.ready && it.released_at.is_none());
            let deployment = json!({"kind": "Deployment", "spec": {"replicas": replicas},
                "metadata": {"name": app, "namespace": pod.namespace, "uid": format!("{app}-uid")},
                "status": {"availableReplicas": available.count()}});
            Some(with(deployment, self.deployments.get(app).unwrap_or(&json!({}))))
        })
    }

    pub(super) fn release(&mut self, pod: &Pod, deployment: &str, at: Timestamp) {
        let (kind, name) = pod.workload();
        let pod = self.pod(&pod.name);
        pod.owner = Some(Owner { kind: kind.into(), name: name.into(), uid: deployment.into() });
        pod.released_at = Some(at);
    }

    pub(super) fn give_back(&mut self, pod: &Pod) {
        let (template, _) =
            self.workloads.iter().find(|it| it.0.name == pod.labels["app"]).unwrap();
        let owner = template.owner.clone();
        let pod = self.pod(&pod.name);
        pod.owner = owner;
        pod.released_at = None;
    }

    fn pod(&mut self, name: &str) -> &mut Pod {
        Arc::make_mut(self.pods.iter_mut().find(|it| it.name == name).unwrap())
    }

    /// Returns the number of pods that no ReplicaSet counts.
    pub fn released(&self) -> usize {
        self.pods.iter().filter(|it| it.released_at.is_some() && !it.deleting()).count()
    }

    pub fn releases(&self) -> usize {
        self.log.iter().filter(|it| matches!(it, Effect::Release { .. })).count()
    }
}
