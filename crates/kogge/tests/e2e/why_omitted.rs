//! `kogge why` in a fleet that is too large for its bindings to explain each cluster.

use kogge_model::omissions::INCOMPLETE;
use kogge_testkit::wait_until;
use serde_json::{Value, json};

use crate::{common::SOON, pulled::Hub};

#[test]
fn why_asks_the_hub_for_the_reasons_that_a_binding_leaves_out() {
    let dir = tempfile::tempdir().expect("temp dir");
    let Some(hub) = Hub::or_skip(dir.path(), "1h") else { return };
    let cluster = |number| {
        json!({"apiVersion": "cluster.karmada.io/v1alpha1", "kind": "Cluster",
            "metadata": {"name": format!("c{number:02}")}, "spec": {"syncMode": "Pull"}})
    };
    let policy = json!({"apiVersion": "policy.karmada.io/v1alpha1", "kind": "PropagationPolicy",
        "metadata": {"name": "one"}, "spec": {"placement": {"clusterAffinity": {"clusterNames": ["c00"]}},
            "resourceSelectors": [{"apiVersion": "v1", "kind": "ConfigMap", "name": "a"}]}});
    let map = json!({"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "a"}});
    let items: Vec<Value> = (0..40).map(cluster).chain([policy, map]).collect();
    hub.apply("all.json", &json!({"apiVersion": "v1", "kind": "List", "items": items}).to_string());
    let read = "get resourcebindings -o jsonpath={.items[*].status.conditions[*].message}";
    let stored = wait_until(SOON, "the binding is short", || {
        Some(hub.kubectl.line(read).ok()).filter(|it| it.contains(INCOMPLETE))
    });
    assert!(!stored.contains("c39"), "{stored}");

    let reason = "it is not one of the policy's clusterNames";
    let text = hub.ok(&["why", "configmap/a"]);
    assert!(text.contains(&format!("c05 and 34 more: {reason}")), "{text}");
    let json = hub.ok(&["why", "configmap/a", "-o", "json"]);
    assert!(json.contains(&format!("not on c39: {reason}")), "{json}");
}
