//! Adds the features to a random cluster that only a real scheduler can judge.

use std::collections::BTreeMap;

use kogge_model::object;
use serde_json::{Value, json};

use crate::{
    cases::{Case, Random},
    objects::{HOST, ZONE, affinity, daemon_set, disk, spread, uses, with},
};

/// The CSI driver of [`disk`].
pub const DRIVER: &str = "disk.example.com";

const ZONES: [&str; 3] = ["a", "b", "c"];

/// The storage classes, with their allowed zones.
const CLASSES: [(&str, &[&str]); 3] = [("any", &[]), ("a", &["a"]), ("b-or-c", &["b", "c"])];

pub struct Varied {
    pub groups: Vec<Value>,
    /// The number of volumes that a node can attach, by group.
    pub volume_limits: BTreeMap<String, u64>,
    /// Volumes, claims and DaemonSets.
    pub objects: Vec<Value>,
    /// All replicas of all workloads.
    pub pods: Vec<Value>,
}

/// Returns the namespaces and storage classes, which are the same in all clusters.
pub fn shared_objects() -> Vec<Value> {
    let namespaces = Case::new(&mut Random(0)).objects.into_iter().filter(is_namespace);
    namespaces.chain(CLASSES.map(|(name, zones)| storage_class(name, zones))).collect()
}

fn is_namespace(object: &Value) -> bool {
    object["kind"] == "Namespace"
}

pub fn storage_class(name: &str, zones: &[&str]) -> Value {
    let term = |zone| json!({"matchLabelExpressions": [{"key": ZONE, "values": [zone]}]});
    json!({"apiVersion": "storage.k8s.io/v1", "kind": "StorageClass", "metadata": {"name": name},
        "provisioner": DRIVER, "volumeBindingMode": "WaitForFirstConsumer",
        "allowedTopologies": zones.iter().map(term).collect::<Vec<_>>()})
}

pub fn late_claim(namespace: &str, name: &str, class: &str) -> Value {
    json!({"apiVersion": "v1", "kind": "PersistentVolumeClaim", "metadata": {"name": name, "namespace": namespace},
        "spec": {"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "1Gi"}}, "storageClassName": class}})
}

impl Varied {
    pub fn new(random: &mut Random) -> Self {
        let Case { groups, mut objects, workloads } = Case::new(random);
        objects.retain(|it| !is_namespace(it));
        objects.extend(random.one_in(8).then(port_daemon));
        let mut varied =
            Self { groups: Vec::new(), volume_limits: BTreeMap::new(), objects, pods: Vec::new() };
        let has_volumes = random.one_in(4);
        for group in groups {
            varied.add_group(random, group, has_volumes);
        }
        for (mut pod, replicas) in workloads {
            vary_resources(random, &mut pod["spec"]);
            vary_rules(random, &mut pod);
            let has_tracks = random.one_in(4);
            let mut pods = vec![pod; replicas];
            for pod in pods.iter_mut().filter(|_| has_tracks) {
                pod["metadata"]["labels"]["track"] = random.pick(&["stable", "canary"]).into();
            }
            if has_volumes && pods[0]["spec"]["volumes"].is_null() {
                varied.add_volumes(random, &mut pods);
            }
            varied.pods.extend(pods);
        }
        varied
    }

    fn add_group(&mut self, random: &mut Random, mut group: Value, has_volumes: bool) {
        let template = &mut group["spec"]["template"];
        if random.one_in(8) {
            template["labels"].as_object_mut().unwrap().remove(ZONE);
        }
        if random.one_in(8) {
            template["capacity"]["pods"] = "4".into();
        }
        // Only a node reports its limit, so no planner knows the limit of a group without nodes.
        if has_volumes && group["spec"]["desiredSize"] != 0 {
            self.volume_limits.insert(object::name(&group).to_owned(), random.pick(&[1, 1, 2]));
        }
        self.groups.push(group);
    }

    /// Gives each replica a claim that binds late, or all replicas one bound claim.
    fn add_volumes(&mut self, random: &mut Random, pods: &mut [Value]) {
        let app = object::name(&pods[0]).to_owned();
        let namespace = object::namespace(&pods[0]).to_owned();
        let class = random.one_in(3).then(|| random.pick(&CLASSES).0);
        if class.is_none() {
            self.objects.extend(bound_claim(random, &namespace, &app));
        }
        for (number, pod) in pods.iter_mut().enumerate() {
            let name = class.map_or(app.clone(), |_| format!("{app}-{number}"));
            self.objects.extend(class.map(|it| late_claim(&namespace, &name, it)));
            pod["spec"]["volumes"] = uses(&name)["volumes"].take();
        }
    }
}

fn bound_claim(random: &mut Random, namespace: &str, name: &str) -> [Value; 2] {
    let [mut volume, mut claim] = disk(name, ZONE, random.pick(&ZONES));
    claim["metadata"]["namespace"] = namespace.into();
    if random.one_in(2) {
        let key = random.pick(&[ZONE, "failure-domain.beta.kubernetes.io/zone"]);
        volume["spec"]["nodeAffinity"] = Value::Null;
        volume["metadata"]["labels"] = json!({key: random.pick(&["a", "b", "a__c", "b__c"])});
    }
    let modes = json!([random.pick(&["ReadWriteOncePod", "ReadWriteMany"])]);
    volume["spec"]["accessModes"] = modes.clone();
    claim["spec"]["accessModes"] = modes;
    [volume, claim]
}

/// Returns a DaemonSet that takes the host port of the workloads on a part of the nodes.
fn port_daemon() -> Value {
    let mut set = daemon_set("proxy", 100);
    let spec = &mut set["spec"]["template"]["spec"];
    spec["nodeSelector"] = json!({"disk": "ssd"});
    spec["containers"][0]["ports"] = json!([{"containerPort": 80, "hostPort": 80}]);
    set
}

fn vary_resources(random: &mut Random, spec: &mut Value) {
    let container = |name: &str, cpu: &str| json!({"name": name, "image": "none", "resources": {"requests": {"cpu": cpu}}});
    let sidecar = with(container("sidecar", "300m"), &json!({"restartPolicy": "Always"}));
    let setup = container("setup", random.pick(&["200m", "1800m"]));
    let port = json!({"containerPort": 80, "hostPort": 80, "protocol": random.pick(&["TCP", "UDP"]),
        "hostIP": random.pick(&["", "0.0.0.0", "192.0.2.1", "192.0.2.2"])});
    match random.below(20) {
        0 => spec["initContainers"] = json!([sidecar, setup]),
        1 => spec["initContainers"] = json!([setup, sidecar]),
        2 => spec["initContainers"] = json!([with(sidecar, &json!({"ports": [port]}))]),
        3 => spec["containers"][0]["ports"] = json!([port]),
        4 => spec["overhead"] = json!({"cpu": "250m"}),
        5 => spec["resources"] = json!({"requests": {"cpu": "3100m"}}),
        _ => {}
    }
    spec["priority"] = random.pick(&[0, 0, 0, 0, 0, 0, 1000, 1000, -10, -11]).into();
    spec["preemptionPolicy"] = "Never".into();
}

fn vary_rules(random: &mut Random, pod: &mut Value) {
    let app = object::name(pod);
    let key = random.pick(&[ZONE, HOST]);
    let mismatch = json!({"mismatchLabelKeys": ["track"]});
    let constraint =
        |key, more: Value| spread(key, app, &more)["topologySpreadConstraints"][0].take();
    let term = |key, label: &str, value| json!({"topologyKey": key, "labelSelector": {"matchLabels": {label: value}}});
    let patch = match random.below(24) {
        0..=2 => {
            let policy = json!({"nodeTaintsPolicy": random.pick(&["Honor", "Ignore"])});
            let skew = json!({"maxSkew": 1 + random.below(2)});
            json!({"topologySpreadConstraints": [constraint(ZONE, policy), constraint(HOST, skew)]})
        }
        3 => spread(key, app, &json!({"whenUnsatisfiable": "ScheduleAnyway"})),
        4 => spread("disk", app, &json!({})),
        5 | 6 => affinity("podAntiAffinity", key, app, &mismatch),
        7 => affinity("podAffinity", key, "web", &mismatch),
        8 => {
            let terms = [term(ZONE, "app", app), term("disk", "track", "stable")];
            json!({"affinity": {"podAffinity": {"requiredDuringSchedulingIgnoredDuringExecution": terms}}})
        }
        9 => {
            json!({"tolerations": [{"key": "node.kubernetes.io/unschedulable", "operator": "Exists"}]})
        }
        10 | 11 => {
            let other = random.pick(&["web", "api"]);
            let anywhere = json!({"namespaceSelector": {}});
            affinity("podAntiAffinity", key, other, &anywhere)
        }
        _ => return,
    };
    pod["spec"] = with(pod["spec"].take(), &patch);
}
