//! The application of `shop.yaml` on a real cluster, and its state without the assigned values.
//!
//! `bucket` has a backup of it by Velero 1.18.3, from `velero backup create shop
//! --include-namespaces shop`. The paths of Velero's build were removed from its log.

mod platforms;
mod tests;

use std::collections::{BTreeMap, BTreeSet};

use kogge_model::object::{items, name, text};
use kogge_testkit::Api;
use serde_json::{Value, json};

pub const FILES: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/kube/velero");

const KINDS: &str = "serviceaccounts,secrets,configmaps,roles,rolebindings,pvc,deployments,pods,\
    jobs,cronjobs,services,networkpolicies,hpa,widgets";

const CLUSTER_OBJECTS: [&str; 4] = [
    "crd/widgets.shop.example",
    "pv/shop-data",
    "clusterrole/shop:nodes",
    "clusterrolebinding/shop:nodes",
];

/// The node port that `shop.yaml` sets.
const CHOSEN_PORT: u16 = 30080;

const JOB_LABELS: &[&str] = &["controller-uid", "batch.kubernetes.io/controller-uid"];

/// The fields that differ between two installations, by the path of their parent.
const ASSIGNED: [(&str, &[&str]); 8] = [
    ("", &["status"]),
    ("/metadata", &["uid", "resourceVersion", "generation", "creationTimestamp"]),
    ("/metadata/labels", &["velero.io/backup-name", "velero.io/restore-name"]),
    ("/metadata/labels", JOB_LABELS),
    ("/spec/selector/matchLabels", JOB_LABELS),
    ("/spec/template/metadata/labels", JOB_LABELS),
    ("/spec/claimRef", &["uid", "resourceVersion"]),
    ("/metadata/annotations", &["pv.kubernetes.io/bound-by-controller"]),
];

/// The objects by kind and name.
pub type State = BTreeMap<String, Value>;

pub struct Shop(pub Api);

impl Shop {
    pub fn install(&self) {
        self.0.kubectl(["apply", "-f", &format!("{FILES}/definition.yaml")]).ok();
        self.0.shows("get widgets -o json", "items");
        self.0.kubectl(["apply", "-f", &format!("{FILES}/shop.yaml")]).ok();
    }

    /// Deletes the application with its objects outside the namespace.
    pub fn delete(&self) {
        let all = ["delete", "--ignore-not-found", "namespace/shop", "namespace/copy"];
        self.0.kubectl([&all[..], &CLUSTER_OBJECTS].concat()).ok();
    }

    /// Waits until the controllers have done their work, and returns the objects of a backup.
    pub fn state(&self, namespace: &str) -> State {
        self.0.shows(["get", "pvc", "data", "-n", namespace], "Bound");
        self.0.shows(["get", "pods", "-l", "app=web", "-n", namespace], "web-");
        self.0.shows(["get", "deployment/web", "-n", namespace, "-o", "yaml"], "/revision");
        self.0.shows(["get", "serviceaccounts", "-n", namespace], "default");
        let own = format!("namespace/{namespace}");
        let saved = "!pod-template-hash,!velero.io/exclude-from-backup";
        let lists = [
            self.list(&[KINDS, "-n", namespace, "-l", saved]),
            self.list(&[&[own.as_str()], &CLUSTER_OBJECTS[..]].concat()),
        ];
        let objects = lists.concat().into_iter().filter(|it| name(it) != "kube-root-ca.crt");
        objects.map(|it| (key(&it), without_assigned(it))).collect()
    }

    /// Returns the kinds and names of the objects that `kubectl get` finds.
    pub fn names(&self, args: &[&str]) -> BTreeSet<String> {
        self.list(args).iter().map(key).collect()
    }

    fn list(&self, args: &[&str]) -> Vec<Value> {
        let list =
            self.0.kubectl([&["get", "-o", "json", "--show-managed-fields"], args].concat()).ok();
        items(&serde_json::from_str(&list).expect("kubectl prints JSON"), "/items").to_vec()
    }
}

fn key(object: &Value) -> String {
    format!("{}/{}", text(object, "/kind"), name(object))
}

fn without_assigned(mut object: Value) -> Value {
    for (parent, fields) in ASSIGNED {
        if let Some(Value::Object(parent)) = object.pointer_mut(parent) {
            parent.retain(|field, _| !fields.contains(&field.as_str()));
        }
    }
    // Velero restores the field managers of all objects but namespaces.
    let has_managers = object["kind"] != "Namespace";
    let metadata = &mut object["metadata"];
    let mut managers = items(metadata, "/managedFields").iter();
    let is_applied = managers.any(|it| it["manager"] == "kubectl-client-side-apply");
    metadata["managedFields"] = json!({"kubectl": has_managers && is_applied});
    if metadata["labels"].is_null() {
        metadata["labels"] = json!({});
    }
    if object["kind"] == "Service" && object["spec"]["clusterIP"] != "None" {
        let spec = &mut object["spec"];
        spec["clusterIP"].take();
        spec["clusterIPs"].take();
        let ports = spec["ports"].as_array_mut().expect("a Service has ports");
        for port in ports.iter_mut().filter(|it| it["nodePort"] != CHOSEN_PORT) {
            port["nodePort"].take();
        }
    }
    if object["kind"] == "Pod" {
        // The volume of the token has a random name.
        object["spec"]["volumes"][0]["name"].take();
        object["spec"]["containers"][0]["volumeMounts"][0]["name"].take();
    }
    object
}

/// Fails with each object that differs.
#[track_caller]
pub fn assert_same(expected: &State, found: &State) {
    let keys: BTreeSet<_> = expected.keys().chain(found.keys()).collect();
    let differing = keys.into_iter().filter(|it| expected.get(*it) != found.get(*it));
    let show = |it| format!("{it}\n- {}\n+ {}\n", json!(expected.get(it)), json!(found.get(it)));
    let differences: String = differing.map(show).collect();
    assert!(differences.is_empty(), "{differences}");
}
