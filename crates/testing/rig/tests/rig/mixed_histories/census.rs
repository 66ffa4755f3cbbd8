//! Reads the objects of a history from a cluster.

use std::collections::BTreeMap;

use kogge_model::{ObjectKey, object, well_known::MANAGED_LABEL};
use kogge_testkit::Api;
use serde_json::Value;

const KINDS: [&str; 7] = [
    "namespaces",
    "configmaps",
    "persistentvolumeclaims",
    "deployments",
    "jobs",
    "horizontalpodautoscalers",
    "pods",
];

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Found {
    pub uid: String,
    /// The version from Git: a ConfigMap's value, or the tag of an image.
    pub version: usize,
    pub value: String,
}

/// By [`name`]. An object that is being deleted is missing.
pub type Census = BTreeMap<String, Found>;

/// `ConfigMap shop/settings`
pub fn name(key: &ObjectKey) -> String {
    format!("{} {}/{}", key.kind, key.namespace, key.name)
}

pub fn list(api: &Api, kind: &str) -> Vec<Value> {
    let mut list: Value = serde_json::from_str(&api.get([kind, "-A", "-o", "json"])).unwrap();
    serde_json::from_value(list["items"].take()).unwrap()
}

pub fn take(cluster: &Api) -> Census {
    let all = KINDS.into_iter().flat_map(|it| list(cluster, it));
    all.filter(is_counted).map(|it| (name(&ObjectKey::of(&it)), found(&it))).collect()
}

/// Only the pods of `worker` count, since they have no other reason to end than an eviction.
/// A cluster that has left the fleet keeps a copy of `web` that is no longer kogge's.
fn is_counted(live: &Value) -> bool {
    let ObjectKey { kind, namespace, name, .. } = ObjectKey::of(live);
    let namespace = if kind == "Namespace" { &name } else { &namespace };
    ["default", "shop", "store"].contains(&namespace.as_str())
        && !object::is_deleting(live)
        && name != "kube-root-ca.crt"
        && (name != "web" || object::label(live, MANAGED_LABEL).is_some())
        && (kind != "Pod" || name.starts_with("worker"))
}

pub fn web_key() -> ObjectKey {
    ObjectKey::new("apps", "Deployment", "store", "web")
}

/// The cluster's copy of the template `web`.
pub fn web(cluster: &Api) -> Option<Value> {
    cluster.find(&web_key()).filter(is_counted)
}

pub fn found(live: &Value) -> Found {
    let value = object::text(live, "/data/value");
    let image = object::text(live, "/spec/template/spec/containers/0/image");
    let versions = [object::text(live, "/data/version"), value, image.trim_start_matches("app:")];
    Found {
        uid: object::uid(live).to_owned(),
        version: versions.iter().find_map(|it| it.parse().ok()).unwrap_or(0),
        value: value.to_owned(),
    }
}

/// Whether a pod with this label `app` has been crashing for some time.
pub fn is_crashing(cluster: &Api, app: &str) -> bool {
    list(cluster, "pods").iter().any(|pod| {
        object::label(pod, "app") == Some(app)
            && object::annotation(pod, "kogge.dev/sim-fault").is_some()
            && object::count(pod, "/status/containerStatuses/0/restartCount") > 1
            && !object::is_deleting(pod)
    })
}

/// The Kustomizations and the HelmReleases of the hub.
pub fn owners(hub: &Api) -> Vec<Value> {
    [list(hub, "kustomizations"), list(hub, "helmreleases")].concat()
}
