use kogge_model::object;
use serde_json::{Value, json};

use super::decide;
use crate::controllers::{
    Effect,
    cache::Cache,
    kind::{Key, Kind},
};

fn key() -> Key {
    Key::new(Kind::Service, "shop", "web")
}

fn service(spec: &Value) -> Value {
    let mut it = json!({"apiVersion": "v1", "kind": "Service",
        "metadata": {"name": "web", "namespace": "shop", "uid": "web", "labels": {"team": "a"}},
        "spec": {"clusterIP": "10.96.0.1", "selector": {"app": "web"},
            "ports": [{"name": "http", "port": 80, "targetPort": "web", "protocol": "TCP"}]}});
    for (field, value) in spec.as_object().unwrap() {
        it["spec"][field] = value.clone();
    }
    it
}

fn pod(number: usize, port: u16, ready: &str) -> Value {
    json!({"metadata": {"name": format!("web-{number:03}"), "namespace": "shop",
            "uid": format!("p{number}"), "labels": {"app": "web"}},
        "spec": {"nodeName": "n", "containers": [
            {"ports": [{"name": "web", "containerPort": port}]}]},
        "status": {"phase": "Running", "podIP": format!("10.128.0.{number}"),
            "conditions": [{"type": "Ready", "status": ready}]}})
}

struct TestCluster {
    cache: Cache,
    version: u64,
}

impl TestCluster {
    fn new(spec: &Value, pods: impl IntoIterator<Item = Value>) -> Self {
        let mut it = Self { cache: Cache::default(), version: 0 };
        it.put(Kind::Service, service(spec));
        for pod in pods {
            it.put(Kind::Pod, pod);
        }
        it.settle();
        it
    }

    fn put(&mut self, kind: Kind, mut it: Value) {
        self.version += 1;
        it["metadata"]["resourceVersion"] = self.version.to_string().into();
        self.cache.upsert(kind, it);
    }

    fn settle(&mut self) {
        for _ in 0..5 {
            let effects = decide(&self.cache, &key());
            if effects.is_empty() {
                return;
            }
            for effect in effects {
                self.apply(effect);
            }
        }
        panic!("it does not settle: {:?}", decide(&self.cache, &key()));
    }

    fn apply(&mut self, effect: Effect) {
        match effect {
            Effect::Create { kind, object: mut it } => {
                if it["metadata"]["name"].is_null() {
                    it["metadata"]["name"] = format!("web-{}", self.version).into();
                }
                it["metadata"]["uid"] = it["metadata"]["name"].clone();
                self.put(kind, it);
            }
            Effect::Patch { key, patch, .. } => {
                let mut it = self.cache.get(&key).unwrap().clone();
                for (field, value) in patch.as_object().unwrap() {
                    match value.as_object() {
                        Some(inner) if field == "spec" || field == "metadata" => {
                            for (name, value) in inner {
                                it[field][name] = value.clone();
                            }
                        }
                        _ => it[field] = value.clone(),
                    }
                }
                self.put(key.kind, it);
            }
            Effect::RecordWarning { message, .. } => panic!("{message}"),
            Effect::ConfirmOwner => {}
            Effect::Delete(key) | Effect::DeleteNow(key) => {
                let it = self.cache.get(&key).unwrap().clone();
                self.cache.remove(key.kind, &it);
            }
        }
    }

    fn slices(&self) -> Vec<&Value> {
        self.cache.all(Kind::EndpointSlice).collect()
    }

    fn endpoints(&self) -> &Value {
        self.cache.all(Kind::Endpoints).next().unwrap()
    }
}

#[test]
fn a_named_port_is_resolved_for_each_pod() {
    let cluster = TestCluster::new(&json!({}), [pod(1, 8080, "True"), pod(2, 9090, "False")]);
    let slices = cluster.slices();
    let found: Vec<_> = slices
        .iter()
        .map(|it| (&it["ports"][0]["port"], &it["endpoints"][0]["conditions"]["ready"]))
        .collect();
    assert_eq!(found.len(), 2);
    assert!(found.contains(&(&json!(8080), &json!(true))), "{found:?}");
    assert!(found.contains(&(&json!(9090), &json!(false))), "{found:?}");
    let label = |key: &str| object::label(slices[0], key);
    assert_eq!(label("kubernetes.io/service-name"), Some("web"));
    assert_eq!(label("team"), Some("a"));
    let manager = Some("endpointslice-controller.k8s.io");
    assert_eq!(label("endpointslice.kubernetes.io/managed-by"), manager);
    let subsets = cluster.endpoints()["subsets"].as_array().unwrap();
    assert_eq!(subsets.len(), 2);
    assert_eq!(subsets[0]["addresses"][0]["ip"], "10.128.0.1");
    assert_eq!(subsets[1]["notReadyAddresses"][0]["ip"], "10.128.0.2");
}

#[test]
fn slices_have_at_most_a_hundred_endpoints_and_empty_ones_are_deleted() {
    let mut cluster = TestCluster::new(&json!({}), (0..250).map(|it| pod(it, 80, "True")));
    let sizes = |cluster: &TestCluster| {
        let mut sizes: Vec<usize> =
            cluster.slices().iter().map(|it| it["endpoints"].as_array().unwrap().len()).collect();
        sizes.sort_unstable();
        sizes
    };
    assert_eq!(sizes(&cluster), [50, 100, 100]);
    for number in 0..200 {
        cluster.cache.remove(Kind::Pod, &pod(number, 80, "True"));
    }
    cluster.settle();
    assert_eq!(sizes(&cluster), [50]);
}

#[test]
fn a_terminating_pod_still_serves_but_is_not_ready() {
    let mut terminating = pod(1, 80, "True");
    terminating["metadata"]["deletionTimestamp"] = "now".into();
    let cluster = TestCluster::new(&json!({}), [terminating]);
    let conditions = &cluster.slices()[0]["endpoints"][0]["conditions"];
    assert_eq!(*conditions, json!({"ready": false, "serving": true, "terminating": true}));
    assert_eq!(cluster.endpoints()["subsets"], json!([]));
}

#[test]
fn headless_services_label_their_endpoints() {
    let cluster = TestCluster::new(&json!({"clusterIP": "None"}), [pod(1, 80, "True")]);
    for it in [cluster.slices()[0], cluster.endpoints()] {
        assert_eq!(object::label(it, "service.kubernetes.io/headless"), Some(""), "{it}");
    }
}

#[test]
fn addresses_and_node_ports_are_unique() {
    let mut cluster = TestCluster::new(&json!({"clusterIP": null, "type": "NodePort"}), []);
    let mut twin = service(&json!({"clusterIP": null, "type": "NodePort"}));
    twin["metadata"]["name"] = "twin".into();
    cluster.put(Kind::Service, twin);
    let twin = Key::new(Kind::Service, "shop", "twin");
    let effects = decide(&cluster.cache, &twin);
    let Some(Effect::Patch { patch, .. }) = effects.first() else { panic!("{effects:?}") };
    let first = cluster.cache.get(&key()).unwrap();
    for path in ["/spec/clusterIP", "/spec/ports/0/nodePort"] {
        let one = first.pointer(path).unwrap();
        let two = patch.pointer(path).unwrap();
        assert!(!one.is_null() && one != two, "{path}: {one} {two}");
    }
}

#[test]
fn only_managed_endpoints_are_deleted_with_their_service() {
    let mut cluster = TestCluster::new(&json!({}), []);
    let it = cluster.cache.get(&key()).unwrap().clone();
    cluster.cache.remove(Kind::Service, &it);
    let own = Key { kind: Kind::Endpoints, ..key() };
    assert_eq!(decide(&cluster.cache, &key()), [Effect::Delete(own)]);
    let mut foreign = cluster.endpoints().clone();
    foreign["metadata"]["labels"] = json!({});
    cluster.put(Kind::Endpoints, foreign);
    assert_eq!(decide(&cluster.cache, &key()), []);
}
