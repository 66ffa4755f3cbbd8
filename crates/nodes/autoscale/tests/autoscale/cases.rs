//! Random clusters: node groups, workloads with all kinds of rules, and the objects around them.

use serde_json::{Value, json};

use crate::objects::{
    GPU, HOST, ZONE, affinity, daemon_set, disk, group, in_zone, pod, spread, uses, with,
};

const ZONES: [&str; 3] = ["a", "b", "c"];
const APPS: [&str; 6] = ["web", "api", "cache", "queue", "jobs", "store"];

/// SplitMix64.
pub struct Random(pub u64);

impl Random {
    pub fn below(&mut self, limit: u64) -> u64 {
        self.0 = self.0.wrapping_add(0x9e37_79b9_7f4a_7c15);
        let mixed = (self.0 ^ (self.0 >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
        let mixed = (mixed ^ (mixed >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
        (mixed ^ (mixed >> 31)) % limit
    }

    pub fn one_in(&mut self, count: u64) -> bool {
        self.below(count) == 0
    }

    pub fn pick<T: Clone>(&mut self, all: &[T]) -> T {
        all[usize::try_from(self.below(all.len() as u64)).unwrap()].clone()
    }
}

pub struct Case {
    pub groups: Vec<Value>,
    /// Namespaces, volumes, claims and DaemonSets.
    pub objects: Vec<Value>,
    /// A pod of each workload, and the number of its replicas.
    pub workloads: Vec<(Value, usize)>,
}

impl Case {
    pub fn new(random: &mut Random) -> Self {
        let namespace = |name: &str| json!({"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": name, "labels": {"team": name}}});
        let groups = (0..2 + random.below(4)).map(|number| any_group(random, number)).collect();
        let mut case =
            Self { groups, objects: ["shop", "bank"].map(namespace).into(), workloads: Vec::new() };
        if random.one_in(2) {
            case.objects.push(daemon_set("logs", random.pick(&[100, 400, 900])));
        }
        for app in &APPS[..random.pick(&[2, 3, 4, 6])] {
            case.add_workload(random, app);
        }
        case
    }

    fn add_workload(&mut self, random: &mut Random, app: &str) {
        let mut spec = json!({});
        for _ in 0..random.below(3) {
            spec = with(spec, &any_rule(random, app));
        }
        let mut namespace = random.pick(&["shop", "shop", "bank"]);
        let mut replicas = random.pick(&[1, 2, 3, 5, 8]);
        if random.one_in(6) {
            self.objects.extend(disk(app, ZONE, random.pick(&ZONES)));
            spec = with(spec, &uses(app));
            namespace = "shop";
            replicas = 1;
        }
        let mut pod = pod(app, random.pick(&[100, 250, 500, 900, 1500, 3000]), &spec);
        pod["metadata"]["namespace"] = namespace.into();
        pod["metadata"]["labels"]["track"] = random.pick(&["stable", "canary"]).into();
        let container = &mut pod["spec"]["containers"][0];
        container["resources"]["requests"]["memory"] = random.pick(&["64Mi", "1Gi", "5Gi"]).into();
        if random.one_in(8) {
            container["ports"] = json!([{"containerPort": 80, "hostPort": 80}]);
        }
        if random.one_in(10) {
            container["resources"]["limits"] = json!({GPU: "1"});
        }
        self.workloads.push((pod, replicas));
    }
}

fn any_group(random: &mut Random, number: u64) -> Value {
    let cpu = random.pick(&[2, 2, 4, 4, 8, 16]);
    let price = format!("0.{:03}", cpu * (40 + random.below(20)));
    let size = random.pick(&[0, 0, 1, 2]);
    let mut group = in_zone(group(&format!("g{number}"), cpu, &price, size), random.pick(&ZONES));
    group["spec"]["maxSize"] = random.pick(&[2, 5, 30]).into();
    let template = &mut group["spec"]["template"];
    template["labels"]["disk"] = random.pick(&["ssd", "hdd"]).into();
    if random.one_in(5) {
        template["taints"] = json!([{"key": "reserved", "value": "yes", "effect": "NoSchedule"}]);
    }
    if random.one_in(5) {
        template["capacity"][GPU] = "2".into();
    }
    group
}

fn any_rule(random: &mut Random, app: &str) -> Value {
    let other = if random.one_in(3) { random.pick(&APPS[..3]) } else { app };
    let key = random.pick(&[ZONE, HOST]);
    let namespaces = random.pick(&[
        json!({}),
        json!({}),
        json!({"namespaces": ["bank"]}),
        json!({"namespaceSelector": {}}),
        json!({"namespaceSelector": {"matchLabels": {"team": "shop"}}}),
        json!({"matchLabelKeys": ["track"]}),
    ]);
    let fields = random.pick(&[
        json!({}),
        json!({"maxSkew": 2}),
        json!({"minDomains": 3}),
        json!({"nodeTaintsPolicy": "Honor"}),
        json!({"nodeAffinityPolicy": "Ignore"}),
        json!({"matchLabelKeys": ["track"]}),
    ]);
    let zones = json!({"key": ZONE, "operator": random.pick(&["In", "NotIn"]), "values": [random.pick(&ZONES)]});
    let terms = json!({"nodeSelectorTerms": [{"matchExpressions": [zones]}]});
    match random.below(9) {
        0 => json!({"nodeSelector": {"disk": random.pick(&["ssd", "hdd"])}}),
        1 => json!({"tolerations": [{"key": "reserved", "operator": "Exists"}]}),
        2 => {
            json!({"affinity": {"nodeAffinity": {"requiredDuringSchedulingIgnoredDuringExecution": terms}}})
        }
        3 => affinity("podAffinity", key, other, &namespaces),
        4 | 5 => affinity("podAntiAffinity", key, other, &namespaces),
        _ => spread(key, other, &fields),
    }
}
