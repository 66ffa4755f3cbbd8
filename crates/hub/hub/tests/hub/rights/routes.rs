//! The routes of autoscalers and the preview of a placement follow the rights on objects.

use kogge_apiserver::serve::Serving;
use kogge_client::Client;
use kogge_testkit::{SOON, wait_until_async};
use serde_json::{Value, json};

use crate::local::LocalHub;

/// A hub, and a caller without roles. The caller is the agent of the cluster `eu`.
async fn start() -> (LocalHub, Client, Serving) {
    let fleet = LocalHub::start().await;
    fleet.cluster("eu", "eu-id").await;
    let (serving, url) = fleet.listen().await;
    let caller = fleet.agent(&url, "eu", "eu-id").await;
    (fleet, caller, serving)
}

/// Gives the caller a right in a namespace, or everywhere if that is empty.
async fn grant(fleet: &LocalHub, namespace: &str, verb: &str, group: &str, resource: &str) {
    let version = "rbac.authorization.k8s.io/v1";
    let kind = if namespace.is_empty() { "ClusterRole" } else { "Role" };
    let name = format!("{verb}-{}", resource.replace('/', "-"));
    let metadata = json!({"name": name, "namespace": namespace});
    let role = json!({"apiVersion": version, "kind": kind, "metadata": metadata,
        "rules": [{"verbs": [verb], "apiGroups": [group], "resources": [resource]}]});
    let binding = json!({"apiVersion": version, "kind": format!("{kind}Binding"),
        "metadata": metadata, "roleRef": {"kind": kind, "name": name},
        "subjects": [{"kind": "User", "name": "system:cluster:eu"}]});
    fleet.create(&role).await.unwrap();
    fleet.create(&binding).await.unwrap();
}

/// Waits until the response to a preview, or its error, contains a text.
async fn preview_shows(caller: &Client, body: &Value, text: &str) {
    wait_until_async(SOON, text, async || {
        let response = caller.post_bytes("/kogge/v1/placement", body.to_string().into()).await;
        response.unwrap_or_else(|it| it.chain()).contains(text).then_some(())
    })
    .await;
}

fn template_and_policy() -> Value {
    let metadata = json!({"name": "web", "namespace": "default"});
    json!({
        "template": {"apiVersion": "apps/v1", "kind": "Deployment", "metadata": metadata,
            "spec": {"replicas": 2}},
        "policy": {"apiVersion": "policy.karmada.io/v1alpha1", "kind": "PropagationPolicy",
            "metadata": metadata, "spec": {"placement": {}, "preemption": "Always",
            "resourceSelectors": [{"apiVersion": "apps/v1", "kind": "Deployment", "name": "web"}]}},
    })
}

#[tokio::test]
async fn preview_needs_the_rights_to_read_and_change_the_placement() {
    let (fleet, caller, _serving) = start().await;
    let both = template_and_policy();
    let mut alone = json!({"template": both["template"]});
    preview_shows(&caller, &alone, "cannot get").await;
    grant(&fleet, "default", "get", "work.karmada.io", "resourcebindings").await;
    preview_shows(&caller, &alone, "cannot patch").await;
    grant(&fleet, "default", "patch", "apps", "deployments/scale").await;
    preview_shows(&caller, &alone, "no policy selects").await;
    preview_shows(&caller, &both, "cannot create").await;
    grant(&fleet, "default", "create", "policy.karmada.io", "propagationpolicies").await;
    preview_shows(&caller, &both, "PropagationPolicy default/web").await;
    // The hub has not kept the policy.
    preview_shows(&caller, &alone, "no policy selects").await;
    alone["template"]["metadata"]["namespace"] = "other".into();
    preview_shows(&caller, &alone, "cannot get").await;
}

#[tokio::test]
async fn preview_names_the_invalid_field() {
    let (fleet, caller, _serving) = start().await;
    grant(&fleet, "default", "*", "*", "*").await;
    preview_shows(&caller, &json!({}), "missing field `template`").await;
    for (field, value) in [
        ("template", json!(1)),
        ("template.kind", json!("Unknown")),
        ("template.metadata.namespace", json!("")),
        ("template.spec.replicas", json!(-1)),
        ("policy.kind", json!("ClusterPropagationPolicy")),
        ("policy.metadata.namespace", json!("other")),
        ("policy.spec.preemption", json!("Sometimes")),
    ] {
        let mut body = template_and_policy();
        *body.pointer_mut(&format!("/{}", field.replace('.', "/"))).unwrap() = value;
        preview_shows(&caller, &body, field).await;
    }
}

#[tokio::test]
async fn history_needs_the_right_to_get_the_autoscaler() {
    let (fleet, caller, _serving) = start().await;
    let autoscaler = json!({"apiVersion": "autoscaling/v1beta2", "kind": "ClusterAutoscaler",
        "metadata": {"name": "nodes"}, "spec": {"minAvailable": 1, "maxAvailable": 3}});
    fleet.create(&autoscaler).await.unwrap();
    let get = async |path: &str| {
        let response = caller.raw(&format!("/kogge/v1/clusterautoscalers/{path}")).await;
        response.unwrap_or_else(|it| it.chain())
    };
    assert!(get("nodes/history").await.contains("cannot get"));
    grant(&fleet, "", "get", "autoscaling", "clusterautoscalers").await;
    let status = json!({"currentNodeCount": 1, "desiredScaleUpCount": 2, "newNodeCount": 3});
    let report = json!([{"Autoscaler": {"name": "nodes", "status": status, "events": []}}]);
    wait_until_async(SOON, "the history has the sample", async || {
        caller.post_bytes("/kogge/v1/clusters/eu/reports", report.to_string().into()).await.ok()?;
        get("nodes/history?cluster=us%2Ceu").await.contains(",1,2,0,3]]").then_some(())
    })
    .await;
    assert!(get("nodes/history?cluster=us").await.contains(r#""clusters":{}"#));
    assert!(get("other/history").await.contains("not found"));
}

/// Waits until the response to a query for decisions, or its error, contains a text. Returns it.
async fn decisions_show(caller: &Client, query: &str, text: &str) -> String {
    wait_until_async(SOON, text, async || {
        let response = caller.raw(&format!("/kogge/v1/decisions?{query}")).await;
        Some(response.unwrap_or_else(|it| it.chain())).filter(|it| it.contains(text))
    })
    .await
}

#[tokio::test]
async fn decisions_name_only_the_nodes_and_pods_that_the_user_may_list() {
    let (fleet, caller, _serving) = start().await;
    let autoscaler = json!({"apiVersion": "autoscaling/v1beta2", "kind": "ClusterAutoscaler",
        "metadata": {"name": "scaler"}, "spec": {}});
    fleet.create(&autoscaler).await.unwrap();
    let decisions = json!({
        "nodes": [{"message": "stays: pod bank/vault-0 fits on no other node", "nodes": ["n-1"]}],
        "pods": [{"namespace": "default", "name": "web"}, {"namespace": "bank", "name": "vault"}]});
    let report = json!([{"Autoscaler":
        {"name": "scaler", "status": {}, "events": [], "decisions": decisions}}]);
    decisions_show(&caller, "namespace=default", "cannot list").await;
    grant(&fleet, "default", "list", "", "pods").await;
    let own = wait_until_async(SOON, "the hub has the decisions", async || {
        caller.post_bytes("/kogge/v1/clusters/eu/reports", report.to_string().into()).await.ok()?;
        let response = caller.raw("/kogge/v1/decisions?namespace=default").await;
        response.ok().filter(|it| it.contains("web"))
    })
    .await;
    assert!(!["vault", "n-1", "\"scaler\""].iter().any(|it| own.contains(it)), "{own}");
    for query in ["namespace=bank", "namespace=", "node=n-1"] {
        decisions_show(&caller, query, "cannot list").await;
    }
    grant(&fleet, "", "list", "autoscaling", "clusterautoscalers").await;
    decisions_show(&caller, "", "resource \"nodes\"").await;
    grant(&fleet, "", "list", "", "nodes").await;
    let nodes = decisions_show(&caller, "", "n-1").await;
    assert!(nodes.contains("stays: pod (hidden") && !nodes.contains("vault"), "{nodes}");
    grant(&fleet, "", "list", "", "pods").await;
    decisions_show(&caller, "node=n-1.eu", "bank/vault-0").await;
}
