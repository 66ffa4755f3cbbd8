//! Reads the objects of a history from a cluster.

use std::collections::BTreeMap;

use kogge_api::{fleet::Cluster, kind::CLUSTER, read};
use kogge_model::{ObjectKey, object, well_known::MANAGED_LABEL};
use kogge_testkit::Api;
use serde_json::Value;

const DEFINITION: &str = "CustomResourceDefinition";

/// The census also has the objects of each CRD that it counts.
const KINDS: [&str; 9] = [
    "namespaces",
    "configmaps",
    "persistentvolumeclaims",
    "customresourcedefinitions",
    "deployments",
    "statefulsets",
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

/// Whether a controller of the cluster creates and deletes the object, so that no plan has it.
pub fn is_dependent(name: &str) -> bool {
    name.starts_with("Pod") || name.contains("/of-")
}

pub fn list(api: &Api, kind: &str) -> Vec<Value> {
    try_list(api, kind).unwrap()
}

fn try_list(api: &Api, kind: &str) -> Result<Vec<Value>, String> {
    let mut list: Value = serde_json::from_str(&api.try_get([kind, "-A", "-o", "json"])?).unwrap();
    Ok(serde_json::from_value(list["items"].take()).unwrap())
}

pub fn take(cluster: &Api) -> Census {
    let mut all: Vec<_> =
        KINDS.into_iter().flat_map(|it| list(cluster, it)).filter(is_counted).collect();
    let definitions = all.iter().filter(|it| it["kind"] == DEFINITION);
    let served = definitions.map(|it| match try_list(cluster, object::name(it)) {
        // The cluster serves a kind only some time after its CRD has arrived.
        Err(error) if error.contains("has no resource type") => Vec::new(),
        listed => listed.unwrap(),
    });
    let custom: Vec<_> = served.flatten().filter(is_counted).collect();
    all.extend(custom);
    all.iter().map(|it| (name(&ObjectKey::of(it)), found(it))).collect()
}

/// Only the pods of `worker` count, since they have no other reason to end than an eviction.
/// A cluster that has left the fleet keeps a copy of `web` that is no longer kogge's.
fn is_counted(live: &Value) -> bool {
    let ObjectKey { kind, namespace, name, .. } = ObjectKey::of(live);
    let namespace = if kind == "Namespace" { &name } else { &namespace };
    let is_own_kind = kind == DEFINITION && name.ends_with(".example.com");
    (["default", "shop", "store"].contains(&namespace.as_str()) || is_own_kind)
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

/// The [names](name) of the objects that a Cluster lists as left.
pub fn left_data(hub: &Api, cluster: &str) -> Vec<String> {
    let stored = hub.find(&CLUSTER.key("", cluster)).and_then(|it| read::<Cluster>(&it).ok());
    let notices = stored.map(|it| it.status.notices).unwrap_or_default();
    notices.iter().filter(|it| it.delete_on.is_some()).map(|it| name(&it.key())).collect()
}

/// The Kustomizations and the HelmReleases of the hub.
pub fn owners(hub: &Api) -> Vec<Value> {
    [list(hub, "kustomizations"), list(hub, "helmreleases")].concat()
}
