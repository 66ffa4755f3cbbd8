//! The parts of the world besides the autoscaler.

use std::sync::Arc;

use jiff::SignedDuration;
use kogge_autoscale::has_to_move;
use kogge_cloud::{Registered, Shortage};
use kogge_model::{Node, Phase, Pod, Taint, json, object};
use kogge_scheduling::Snapshot;
use serde_json::{Value, json};

use super::{Group, World};
use crate::objects::{GPU, HOST, with};

const GRACE_TIME: SignedDuration = SignedDuration::from_secs(20);
const STARTUP_TAINT: &str = "node.cloudprovider.kubernetes.io/uninitialized";

impl Group {
    fn id(&self, instance: u64) -> String {
        format!("cloud://{}/{instance}", object::name(&self.object))
    }

    /// Returns the complete node of an instance. Like a real one, it does not name its group.
    fn node(&self, name: &str, instance: u64) -> Node {
        let template = &self.object["spec"]["template"];
        let labels = with(
            json!({HOST: name, "kubernetes.io/os": "linux", "kubernetes.io/arch": "amd64"}),
            &template["labels"],
        );
        let node = json!({"metadata": {"name": name, "labels": labels},
            "spec": {"providerID": self.id(instance), "taints": template["taints"]},
            "status": {"allocatable": template["capacity"], "conditions": [{"type": "Ready", "status": "True"}]}});
        Node::from_value(&with(node, &self.surprise)).unwrap()
    }

    fn write_status(&mut self) {
        let answer = self.cloud.answer();
        let instance = |(number, state): &(u64, _)| json!({"id": self.id(*number), "state": format!("{state:?}")});
        let condition = |shortage| {
            let kind = if shortage == Shortage::Stock { "OutOfStock" } else { "OutOfQuota" };
            json!({"type": kind, "status": "True", "reason": "", "message": "", "lastTransitionTime": "2027-01-01T00:00:00Z"})
        };
        let instances: Vec<Value> = answer.instances.iter().map(instance).collect();
        let conditions: Vec<Value> = answer.shortage.map(condition).into_iter().collect();
        self.object["status"] = json!({"instances": instances, "conditions": conditions});
    }
}

impl World {
    pub(super) fn run_clouds(&mut self) {
        let mut before = std::mem::take(&mut self.nodes);
        for (group_name, group) in &mut self.groups {
            let spec = &group.object["spec"];
            let size = usize::try_from(json::count(&spec["desiredSize"])).unwrap();
            let number = |id: &String| id.rsplit('/').next().unwrap().parse().unwrap();
            let named: Vec<u64> =
                json::strings(&spec["removeInstances"]).iter().map(number).collect();
            group.cloud.step(self.now, &group.behaviour, size, &named);
            group.write_status();
            for registered in group.cloud.nodes(self.now, &group.behaviour) {
                let name = format!("{group_name}-{}", registered.instance);
                let new =
                    || Node { created: self.now, ..group.node(&name, registered.instance) }.into();
                let mut node: Arc<Node> = before.remove(&name).unwrap_or_else(new);
                if self.now.duration_since(node.created) < SignedDuration::from_hours(1) {
                    start(&mut node, group, registered);
                }
                self.nodes.insert(name, node);
            }
        }
        for pod in self
            .pods
            .extract_if(.., |it| it.node.as_ref().is_some_and(|name| before.contains_key(name)))
        {
            assert!(
                !has_to_move(&pod) || pod.deleting(),
                "{} has lost {:?} without an eviction",
                pod.name,
                pod.node
            );
        }
    }

    pub fn replicas<'a>(&'a self, app: &'a str) -> impl Iterator<Item = &'a Arc<Pod>> {
        self.pods.iter().filter(move |it| it.labels["app"] == app && !it.deleting())
    }

    pub(super) fn create(&mut self, template: &Pod, node: Option<&str>) {
        self.created += 1;
        let name = format!("{}-{}", template.name, self.created);
        let node = node.map(str::to_owned);
        let phase = if node.is_some() { Phase::Running } else { Phase::Pending };
        self.pods.push(Arc::new(Pod {
            uid: name.clone(),
            name,
            node,
            phase,
            created: self.now,
            ..template.clone()
        }));
    }

    pub(super) fn run_controllers(&mut self) {
        let now = self.now;
        self.pods.retain(|it| it.deleted_at.is_none_or(|end| now < end));
        for pod in
            self.pods.iter_mut().filter(|it| it.node.is_some() && !it.ready && !it.deleting())
        {
            Arc::make_mut(pod).ready = !self.crashing.contains(&pod.labels["app"]);
        }
        for (template, replicas) in self.workloads.clone() {
            let mut present: Vec<_> =
                self.replicas(&template.name).filter(|it| it.released_at.is_none()).collect();
            present.sort_by_key(|it| !it.ready);
            let present: Vec<String> = present.iter().map(|it| it.name.clone()).collect();
            self.pods.retain(|it| !present[replicas.min(present.len())..].contains(&it.name));
            if self.refused.contains(&template.name) {
                continue;
            }
            for _ in present.len()..replicas {
                self.create(&template, None);
            }
        }
        for daemon in self.objects.clone().surroundings().daemons() {
            for node in self.nodes.keys().cloned().collect::<Vec<_>>() {
                if !self.replicas(&daemon.name).any(|it| it.node.as_ref() == Some(&node)) {
                    self.create(daemon, Some(&node));
                }
            }
        }
        self.schedule();
    }

    fn schedule(&mut self) {
        if self.pending() == 0 {
            return;
        }
        let nodes: Vec<Arc<Node>> = self.nodes.values().filter(|it| it.ready).cloned().collect();
        let (mut snapshot, classes) =
            Snapshot::of_cluster(nodes.clone(), &self.pods, self.objects.surroundings());
        let is_due = |pod: &Pod| pod.pending() && !pod.gated && pod.nominated.is_none();
        let mut pending: Vec<_> =
            self.pods.iter_mut().zip(classes).filter(|it| is_due(it.0)).collect();
        pending.sort_by_key(|it| -it.0.priority);
        for (pod, class) in pending {
            let able: Vec<usize> =
                (0..nodes.len()).filter(|at| snapshot.fits(class, *at).is_ok()).collect();
            let chosen = match &mut self.random {
                _ if able.is_empty() || pod.spec.claims_devices => None,
                Some(random) => Some(random.pick(&able)),
                None => snapshot.choose(class),
            };
            let pod = Arc::make_mut(pod);
            pod.unschedulable = chosen.is_none();
            if let Some(at) = chosen {
                snapshot.bind(at, class, 1);
                pod.node = Some(nodes[at].name.clone());
                pod.phase = Phase::Running;
            }
        }
    }

    /// Returns the number of evictions that the budget of an app allows.
    fn allowed(&self, app: &str) -> usize {
        let replicas = self.workloads.iter().find(|it| it.0.name == app).map_or(0, |it| it.1);
        let ready = self.replicas(app).filter(|it| it.ready).count();
        if self.min_available.contains_key(app) {
            return ready.saturating_sub(1);
        }
        let missing = replicas.saturating_sub(ready);
        self.budgets.get(app).map_or(usize::MAX, |most| most.saturating_sub(missing))
    }

    pub(super) fn budget_objects(&self) -> impl Iterator<Item = Value> {
        self.budgets.keys().chain(self.min_available.keys()).map(|app| {
            let namespace =
                self.workloads.iter().find(|it| it.0.name == *app).map(|it| &it.0.namespace);
            let least = self.min_available.get(app);
            let ready = self.replicas(app).filter(|it| it.ready).count();
            json!({"kind": "PodDisruptionBudget", "metadata": {"name": app, "namespace": namespace},
                "spec": {"selector": {"matchLabels": {"app": app}}, "minAvailable": least},
                "status": {"disruptionsAllowed": self.allowed(app),
                    "currentHealthy": ready, "desiredHealthy": least.map(|_| 1)}})
        })
    }

    pub(super) fn evict(&mut self, pod: &Pod) -> Option<()> {
        let app = &pod.labels["app"];
        assert!(self.allowed(app) > 0, "the plan ignores the budget of {app}");
        let is_last = pod.ready && self.replicas(app).filter(|it| it.ready).count() == 1;
        let pod = self
            .pods
            .iter_mut()
            .find(|it| it.name == pod.name)
            .filter(|_| !self.unevictable.contains(app))?;
        let pod = Arc::make_mut(pod);
        pod.deleted_at = Some(self.now + GRACE_TIME);
        pod.ready = false;
        self.outages.extend(is_last.then(|| app.clone()));
        Some(())
    }
}

/// Gives a young node the startup taint and the devices that it has at this moment.
fn start(node: &mut Arc<Node>, group: &Group, registered: Registered) {
    let gpu = kogge_model::ResourceName::of(GPU);
    let gpus = if registered.has_devices { group.node("", 0).allocatable.get(&gpu) } else { 0 };
    let node = Arc::make_mut(node);
    node.allocatable.set(&gpu, gpus);
    node.taints.retain(|it| it.key != STARTUP_TAINT && !it.key.starts_with("startup-taint"));
    let taint = json!({"key": STARTUP_TAINT, "effect": "NoSchedule"});
    node.taints.extend(registered.has_startup_taint.then(|| Taint::from_value(&taint).unwrap()));
}
