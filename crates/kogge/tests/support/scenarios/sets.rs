//! A StatefulSet and a DaemonSet whose restore needs the bytes of Go's JSON encoder.

use kogge_model::object::{items, name, text};
use kogge_testkit::Api;
use serde_json::Value;

const FILE: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/support/scenarios/sets.yaml");

const SETS: [&str; 2] = ["statefulset/db", "daemonset/logs"];

/// Creates both in the namespace `sets`, each with two revisions.
pub fn install(cluster: &Api) {
    cluster.kubectl(["apply", "-f", FILE]).ok();
    wait(cluster, "sets");
    for set in SETS {
        cluster.kubectl(["set", "image", set, "app=second", "-n=sets"]).ok();
    }
    wait(cluster, "sets");
}

/// Checks that the copies in a namespace run, and have adopted the revisions of the originals.
#[track_caller]
pub fn check_restored(cluster: &Api, namespace: &str) {
    wait(cluster, namespace);
    let original = revisions(cluster, "sets");
    assert_eq!((original.len(), revisions(cluster, namespace)), (4, original));
}

#[track_caller]
fn wait(cluster: &Api, namespace: &str) {
    for set in SETS {
        cluster.kubectl(["rollout", "status", set, "-n", namespace, "--timeout=60s"]).ok();
    }
}

fn revisions(cluster: &Api, namespace: &str) -> Vec<String> {
    let list = cluster.kubectl(["get", "controllerrevisions", "-n", namespace, "-o=json"]).ok();
    let list: Value = serde_json::from_str(&list).unwrap();
    let line = |it: &Value| {
        format!(
            "{} {} of {}",
            name(it),
            it["revision"],
            text(it, "/metadata/ownerReferences/0/name")
        )
    };
    items(&list, "/items").iter().map(line).collect()
}
