//! The objects of the bench. Each is computed from its index, with varied text that is hard to
//! compress.

use serde_json::{Value, json};

pub const NAMESPACES: usize = 200;

pub struct Kind {
    pub group: &'static str,
    pub name: &'static str,
    pub plural: &'static str,
    /// Its share of all objects.
    pub percent: usize,
}

pub const KINDS: [Kind; 6] = [
    Kind { group: "", name: "Namespace", plural: "namespaces", percent: 0 },
    Kind { group: "", name: "ConfigMap", plural: "configmaps", percent: 30 },
    Kind { group: "", name: "Secret", plural: "secrets", percent: 20 },
    Kind { group: "", name: "Pod", plural: "pods", percent: 25 },
    Kind { group: "", name: "Service", plural: "services", percent: 10 },
    Kind { group: "apps", name: "Deployment", plural: "deployments", percent: 15 },
];

impl Kind {
    pub fn count(&self, total: usize) -> usize {
        if self.percent == 0 { NAMESPACES } else { (total - NAMESPACES) * self.percent / 100 }
    }

    /// Returns an item of a list, which has no `apiVersion` and no `kind`.
    pub fn item(&self, index: usize) -> Value {
        let random = &mut Random((index * 100 + self.percent) as u64);
        let app = format!("app-{}", random.text(6));
        let labels = json!({"app.kubernetes.io/name": app, "version": random.text(4)});
        let mut object = match self.name {
            "Namespace" => return json!({"metadata": {"name": format!("team-{index}")}}),
            "ConfigMap" => json!({"data": {"app.properties": random.properties()}}),
            "Secret" => json!({"type": "Opaque",
                "data": {"password": random.text(32),
                    "tls.key": random.text(400 * (1 + index % 5))}}),
            "Pod" => json!({"spec": pod_spec(&app, random), "status": {"phase": "Running",
                "podIP": random.address(), "hostIP": random.address(),
                "containerStatuses": [{"name": "app", "ready": true, "restartCount": index % 3,
                    "containerID": format!("containerd://{}", random.text(64))}]}}),
            "Service" => json!({"spec": {"selector": labels, "clusterIP": random.address(),
                "type": "ClusterIP", "ports": [{"name": "http", "port": 80, "targetPort": 8080}]}}),
            _ => json!({"spec": {"replicas": 1 + index % 5, "selector": {"matchLabels": labels},
                "template": {"metadata": {"labels": labels}, "spec": pod_spec(&app, random)}}}),
        };
        let managers = json!([{"manager": "kubectl", "operation": "Apply", "apiVersion": "v1",
            "time": "2026-06-01T00:00:00Z", "fieldsType": "FieldsV1",
            "fieldsV1": fields(&object)}]);
        object["metadata"] = json!({"name": format!("{app}-{index}"), "labels": labels,
            "namespace": format!("team-{}", index % NAMESPACES), "uid": random.text(36),
            "resourceVersion": (random.next() % 100_000_000).to_string(),
            "creationTimestamp": "2026-06-01T00:00:00Z", "managedFields": managers,
            "annotations": {"checksum/config": random.text(64)}});
        object
    }
}

fn pod_spec(app: &str, random: &mut Random) -> Value {
    let variable = |it| json!({"name": format!("SETTING_{it}"), "value": random.text(20)});
    let env: Vec<Value> = (0..8).map(variable).collect();
    let probe = json!({"httpGet": {"path": "/healthz", "port": 8080, "scheme": "HTTP"},
        "periodSeconds": 10, "timeoutSeconds": 1, "failureThreshold": 3});
    let container = json!({"name": "app", "env": env, "imagePullPolicy": "IfNotPresent",
        "image": format!("example.com/{app}@sha256:{}", random.text(64)),
        "ports": [{"containerPort": 8080, "protocol": "TCP"}],
        "resources": {"requests": {"cpu": format!("{}m", random.next() % 900), "memory": "256Mi"}},
        "livenessProbe": probe, "readinessProbe": probe,
        "volumeMounts": [{"name": "config", "mountPath": "/etc/app"}]});
    json!({"containers": [container], "volumes": [{"name": "config", "configMap": {"name": app}}],
        "dnsPolicy": "ClusterFirst", "restartPolicy": "Always", "serviceAccountName": app})
}

/// Returns the fields of a value, about as long as in `managedFields`.
fn fields(value: &Value) -> Value {
    match value {
        Value::Object(all) => {
            all.iter().map(|(key, it)| (format!("f:{key}"), fields(it))).collect()
        }
        Value::Array(all) => all
            .iter()
            .map(|it| (format!("k:{}", json!({"name": it["name"]})), fields(it)))
            .collect(),
        _ => json!({}),
    }
}

/// The generator SplitMix64.
struct Random(u64);

impl Random {
    fn next(&mut self) -> u64 {
        self.0 = self.0.wrapping_add(0x9e37_79b9_7f4a_7c15);
        let mixed = (self.0 ^ (self.0 >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
        let mixed = (mixed ^ (mixed >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
        mixed ^ (mixed >> 31)
    }

    fn text(&mut self, length: usize) -> String {
        const LETTERS: &[u8; 36] = b"abcdefghijklmnopqrstuvwxyz0123456789";
        (0..length).map(|_| char::from(LETTERS[(self.next() % 36) as usize])).collect()
    }

    fn address(&mut self) -> String {
        let [a, b, c, ..] = self.next().to_le_bytes();
        format!("10.{a}.{b}.{c}")
    }

    fn properties(&mut self) -> String {
        let mut text = String::new();
        for line in 0..=self.next() % 60 {
            text.push_str(&format!("service.option{line}.{}={}\n", self.text(5), self.text(16)));
        }
        text
    }
}
