//! Fields that belong to the cluster. Its controllers set them, and the agent does not change them.

use kogge_agent::link::{Data, Desired, Handling, Mode, Outcome, Propagation, Report};
use kogge_client::{Apply, Client, DeleteOptions, Error};
use kogge_model::{ObjectKey, Resource, object, well_known::MANAGED_LABEL};
use kogge_testkit::wait_until_async;
use serde_json::{Value, json};

use crate::common::{self, Agent, SOON};

fn deployments() -> Resource {
    Resource::deployments()
}

fn autoscalers() -> Resource {
    let plural = "horizontalpodautoscalers";
    Resource::new("autoscaling", "v2", "HorizontalPodAutoscaler", plural, true)
}

fn web(replicas: u32, image: &str) -> Value {
    json!({"apiVersion": "apps/v1", "kind": "Deployment",
        "metadata": {"name": "web", "namespace": "default"},
        "spec": {"replicas": replicas, "selector": {"matchLabels": {"app": "web"}},
            "template": {"metadata": {"labels": {"app": "web"}},
                "spec": {"containers": [{"name": "web", "image": image}]}}}})
}

async fn wait_until(
    client: &Client,
    of: &Resource,
    name: &str,
    matches: impl Fn(&Value) -> bool,
) -> Value {
    let namespace = if of.namespaced { "default" } else { "" };
    wait_until_async(SOON, &format!("{} {name} is as wanted", of.kind), || async {
        client.get(of, namespace, name).await.ok().filter(&matches)
    })
    .await
}

async fn runs(client: &Client, image: &str, replicas: u32) -> Value {
    wait_until(client, &deployments(), "web", |it| {
        it["spec"]["replicas"] == replicas
            && it["spec"]["template"]["spec"]["containers"][0]["image"] == image
    })
    .await
}

#[track_caller]
fn check_no_drift(agent: &Agent) {
    let reports = agent.hub.reports.lock().unwrap();
    let drift: Vec<&Report> = reports.iter().filter(|it| matches!(it, Report::Drift(_))).collect();
    assert!(drift.is_empty(), "{drift:?}");
}

#[tokio::test]
async fn replicas_of_an_autoscaler_on_the_cluster_are_kept() {
    let member = common::member(Vec::new()).await;
    let client = member.client();
    let agent = Agent::start(client.clone());
    agent.hub.put(&web(1, "a"), Mode::Abort);
    agent.hub.send(Desired::Complete);
    runs(&client, "a", 1).await;

    let autoscaler = json!({"apiVersion": "autoscaling/v2", "kind": "HorizontalPodAutoscaler",
        "metadata": {"name": "web", "namespace": "default"},
        "spec": {"minReplicas": 3, "maxReplicas": 5, "scaleTargetRef":
            {"apiVersion": "apps/v1", "kind": "Deployment", "name": "web"}}});
    client.create(&autoscalers(), &autoscaler).await.unwrap();
    let is_scaled = |it: &Report| matches!(it, Report::Applied { scaled: true, .. }).then_some(());
    agent.hub.wait_for("that it is scaled", is_scaled).await;
    let scaled = runs(&client, "a", 3).await;
    // One write, one generation: the replicas never change in between.
    agent.hub.put(&web(1, "b"), Mode::Abort);
    let changed = runs(&client, "b", 3).await;
    let generation = |it: &Value| object::number(it, "/metadata/generation").unwrap();
    assert_eq!(generation(&changed), generation(&scaled) + 1);
    check_no_drift(&agent);
    // As on a single cluster, 0 turns the autoscaler off.
    agent.hub.put(&web(0, "b"), Mode::Abort);
    runs(&client, "b", 0).await;
    agent.hub.put(&web(1, "b"), Mode::Abort);
    runs(&client, "b", 3).await;
    // Without an autoscaler the hub's number applies again.
    let options = DeleteOptions::default();
    client.delete(&autoscalers(), "default", "web", &options).await.unwrap();
    runs(&client, "b", 1).await;
}

#[tokio::test]
async fn initial_replicas_belong_to_the_cluster_after_the_creation() {
    let member = common::member(Vec::new()).await;
    let client = member.client();
    let agent = Agent::start(client.clone());
    let handling = Handling { initial: vec!["replicas".to_owned()], ..Handling::default() };
    agent.hub.put_with(&web(2, "a"), Mode::Abort, handling.clone());
    agent.hub.send(Desired::Complete);
    runs(&client, "a", 2).await;
    // kogge is the only owner of the field and stops setting it.
    agent.hub.put_with(&web(1, "b"), Mode::Abort, handling.clone());
    runs(&client, "b", 2).await;
    let scale = json!({"metadata": web(0, "")["metadata"], "spec": {"replicas": 4}});
    client.merge_as(&deployments(), &scale, "kubectl-edit").await.unwrap();
    agent.hub.put_with(&web(1, "c"), Mode::Abort, handling);
    runs(&client, "c", 4).await;
    check_no_drift(&agent);
    agent.hub.put(&web(1, "c"), Mode::Abort);
    runs(&client, "c", 1).await;
}

#[tokio::test]
async fn the_rules_of_an_aggregated_role_stay() {
    let member = common::member(Vec::new()).await;
    let client = member.client();
    let agent = Agent::start(client.clone());
    let group = "rbac.authorization.k8s.io";
    let roles = Resource::new(group, "v1", "ClusterRole", "clusterroles", false);
    let role = |team: &str| {
        json!({"apiVersion": "rbac.authorization.k8s.io/v1", "kind": "ClusterRole",
            "metadata": {"name": "ops", "labels": {"team": team}}, "rules": [],
            "aggregationRule": {"clusterRoleSelectors": [{"matchLabels": {"to-ops": "true"}}]}})
    };
    let has_label = |team: &'static str| move |it: &Value| object::label(it, "team") == Some(team);
    agent.hub.put(&role("a"), Mode::Abort);
    agent.hub.send(Desired::Complete);
    wait_until(&client, &roles, "ops", has_label("a")).await;
    let rules = json!([{"apiGroups": [""], "resources": ["pods"], "verbs": ["get"]}]);
    let filled = json!({"apiVersion": "rbac.authorization.k8s.io/v1", "kind": "ClusterRole",
        "metadata": {"name": "ops"}, "rules": rules});
    let options =
        Apply { manager: "clusterrole-aggregation-controller", force: true, dry_run: false };
    client.apply(&roles, &filled, options).await.unwrap();
    agent.hub.put(&role("b"), Mode::Abort);
    let changed = wait_until(&client, &roles, "ops", has_label("b")).await;
    assert_eq!(changed["rules"], rules);
    check_no_drift(&agent);
}

#[tokio::test]
async fn a_restart_on_the_cluster_is_kept_until_the_hub_restarts() {
    let member = common::member(Vec::new()).await;
    let client = member.client();
    let agent = Agent::start(client.clone());
    let restarted = |at: &str, image: &str| {
        let mut web = web(1, image);
        let annotations = json!({"kubectl.kubernetes.io/restartedAt": at});
        web["spec"]["template"]["metadata"]["annotations"] = annotations;
        web
    };
    let at = |it: &Value| {
        let annotations = &it["spec"]["template"]["metadata"]["annotations"];
        annotations["kubectl.kubernetes.io/restartedAt"].as_str().unwrap_or_default().to_owned()
    };
    agent.hub.put(&restarted("2026-01-01T10:00:00Z", "a"), Mode::Abort);
    agent.hub.send(Desired::Complete);
    runs(&client, "a", 1).await;
    let restart = json!({"spec": {"template": {"metadata": {"annotations":
        {"kubectl.kubernetes.io/restartedAt": "2026-01-01T11:00:00Z"}}}}});
    client.merge(&deployments(), "default", "web", None, &restart).await.unwrap();
    // Meanwhile the agent applies the object once more, without the annotation.
    let is_seen = |it: &Report| matches!(it, Report::Status { generation: 2, .. }).then_some(());
    agent.hub.wait_for("the status after the restart", is_seen).await;
    agent.hub.put(&restarted("2026-01-01T10:00:00Z", "b"), Mode::Abort);
    assert_eq!(at(&runs(&client, "b", 1).await), "2026-01-01T11:00:00Z");
    check_no_drift(&agent);
    agent.hub.put(&restarted("2026-01-01T12:00:00Z", "c"), Mode::Abort);
    assert_eq!(at(&runs(&client, "c", 1).await), "2026-01-01T12:00:00Z");
}

#[tokio::test]
async fn objects_without_content_are_recognised_when_their_cluster_joins_again() {
    let member = common::member(Vec::new()).await;
    let client = member.client();
    let named = |kind: &str| {
        json!({"apiVersion": "v1", "kind": kind,
            "metadata": {"name": "bare", "namespace": "default"}})
    };
    let accounts = Resource::service_accounts();
    let config_maps = Resource::config_maps();
    let is_marked = |it: &Value| object::label(it, MANAGED_LABEL).is_some();
    let first = Agent::start(client.clone());
    for kind in ["ServiceAccount", "ConfigMap"] {
        first.hub.put(&named(kind), Mode::Abort);
    }
    first.hub.send(Desired::Complete);
    for of in [&accounts, &config_maps] {
        wait_until(&client, of, "bare", is_marked).await;
    }
    drop(first);
    kogge_agent::unmark(&client).await.unwrap();
    for of in [&accounts, &config_maps] {
        let free = client.get(of, "default", "bare").await.unwrap();
        assert!(!is_marked(&free), "{free}");
    }

    let second = Agent::start(client.clone());
    for kind in ["ServiceAccount", "ConfigMap"] {
        second.hub.put(&named(kind), Mode::Abort);
    }
    second.hub.send(Desired::Complete);
    for of in [&accounts, &config_maps] {
        wait_until(&client, of, "bare", is_marked).await;
    }
    for kind in ["ServiceAccount", "ConfigMap"] {
        let key = ObjectKey::of(&named(kind));
        let asked = true;
        second.hub.send(Desired::Remove {
            key,
            asked,
            propagation: Propagation::default(),
            data: Data::Deleted,
        });
    }
    for of in [&accounts, &config_maps] {
        wait_until_async(SOON, "it is deleted", || async {
            client.get(of, "default", "bare").await.err().filter(Error::is_not_found)
        })
        .await;
    }
    let reports = second.hub.reports.lock().unwrap();
    let in_conflict = |it: &&Report| {
        matches!(it, Report::Applied { outcome: Outcome::Conflict(_) | Outcome::Failed(_), .. })
    };
    assert_eq!(reports.iter().find(in_conflict), None);
}
