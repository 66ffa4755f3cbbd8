//! Objects with special handling: released, preserved, suspended, or only labelled.

use kogge_agent::link::{Data, Desired, Handling, Mode, Outcome, Propagation, Report};
use kogge_client::Client;
use kogge_model::{
    ObjectKey, Resource, object,
    well_known::{MANAGED_LABEL, PRESERVE_ON_DELETION},
};
use kogge_testkit::wait_until_async;
use serde_json::{Value, json};

use crate::common::{self, Agent, SOON};

fn config_maps() -> Resource {
    Resource::config_maps()
}

fn namespaces() -> Resource {
    Resource::namespaces()
}

fn config_map(namespace: &str, name: &str, value: &str) -> Value {
    json!({"apiVersion": "v1", "kind": "ConfigMap",
        "metadata": {"name": name, "namespace": namespace}, "data": {"value": value}})
}

fn preserved() -> Handling {
    Handling { preserved: true, ..Handling::default() }
}

/// Waits until the object exists and meets the condition.
async fn wait_until(
    client: &Client,
    of: &Value,
    what: &str,
    matches: impl Fn(&Value) -> bool,
) -> Value {
    let key = ObjectKey::of(of);
    let resource = if key.kind == "Namespace" { namespaces() } else { config_maps() };
    wait_until_async(SOON, &format!("{key} {what}"), || async {
        let found = client.get(&resource, &key.namespace, &key.name).await.ok();
        found.filter(&matches)
    })
    .await
}

fn is_marked(it: &Value) -> bool {
    object::label(it, MANAGED_LABEL).is_some()
}

/// Checks that the object has no trace of kogge.
#[track_caller]
fn check_free(it: &Value) {
    assert!(!is_marked(it) && object::annotation(it, PRESERVE_ON_DELETION).is_none(), "{it}");
    let managers = it.pointer("/metadata/managedFields").and_then(Value::as_array);
    assert!(!managers.is_some_and(|all| all.iter().any(|it| it["manager"] == "kogge")), "{it}");
}

#[tokio::test]
async fn a_released_object_stays_without_marks() {
    let member = common::member(Vec::new()).await;
    let client = member.client();
    let agent = Agent::start(client.clone());
    let kept = config_map("default", "kept", "1");
    agent.hub.put(&kept, Mode::Abort);
    agent.hub.send(Desired::Complete);
    wait_until(&client, &kept, "is applied", is_marked).await;
    agent.hub.send(Desired::Release { key: ObjectKey::of(&kept), asked: true });
    let free = wait_until(&client, &kept, "is free", |it| !is_marked(it)).await;
    check_free(&free);
    assert_eq!(free["data"]["value"], "1");
    let is_gone = |it: &Report| matches!(it, Report::Removed { .. }).then_some(());
    agent.hub.wait_for("that the object is removed", is_gone).await;
}

#[tokio::test]
async fn a_preserved_object_survives_a_new_agent_without_its_work() {
    let member = common::member(Vec::new()).await;
    let client = member.client();
    let first = Agent::start(client.clone());
    let namespace = json!({"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": "shop"}});
    let kept = config_map("shop", "kept", "1");
    let lost = config_map("default", "lost", "1");
    first.hub.put(&namespace, Mode::Ensure);
    first.hub.put_with(&kept, Mode::Abort, preserved());
    first.hub.put(&lost, Mode::Abort);
    first.hub.send(Desired::Complete);
    wait_until(&client, &kept, "is applied", is_marked).await;
    wait_until(&client, &lost, "is applied", is_marked).await;
    drop(first);

    let second = Agent::start(client.clone());
    second.hub.send(Desired::Complete);
    check_free(&wait_until(&client, &kept, "is free", |it| !is_marked(it)).await);
    wait_until_async(SOON, "the other one is deleted", || async {
        client.get(&config_maps(), "default", "lost").await.is_err().then_some(())
    })
    .await;
    // The namespace is kept because it contains a released object.
    let is_kept = |it: &Report| match it {
        Report::Applied { outcome: Outcome::Conflict(message), .. } => Some(message.clone()),
        _ => None,
    };
    let message = second.hub.wait_for("that the namespace is kept", is_kept).await;
    assert!(message.contains("configmap/kept"), "{message}");
    wait_until(&client, &kept, "is there", |it| !object::is_deleting(it)).await;
}

#[tokio::test]
async fn a_namespace_with_only_the_objects_of_openshift_and_gke_is_deleted() {
    let member = common::member(Vec::new()).await;
    let client = member.client();
    let first = Agent::start(client.clone());
    let namespace = json!({"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": "shop"}});
    first.hub.put(&namespace, Mode::Ensure);
    first.hub.send(Desired::Complete);
    wait_until(&client, &namespace, "is applied", is_marked).await;
    drop(first);
    let certificate = config_map("shop", "openshift-service-ca.crt", "1");
    client.create(&config_maps(), &certificate).await.unwrap();
    let quota = json!({"apiVersion": "v1", "kind": "ResourceQuota",
        "metadata": {"name": "gke-resource-quotas", "namespace": "shop"}});
    let quotas = client.resource("v1", "ResourceQuota").await.unwrap();
    client.create(&quotas, &quota).await.unwrap();

    let second = Agent::start(client.clone());
    second.hub.send(Desired::Complete);
    wait_until_async(SOON, "the namespace is deleted", || async {
        client.get(&namespaces(), "", "shop").await.is_err().then_some(())
    })
    .await;
}

#[tokio::test]
async fn a_suspended_object_changes_only_after_the_suspension() {
    let member = common::member(Vec::new()).await;
    let client = member.client();
    let agent = Agent::start(client.clone());
    let of = |name: &str, value: &str| config_map("default", name, value);
    agent.hub.put(&of("old", "1"), Mode::Abort);
    agent.hub.send(Desired::Complete);
    wait_until(&client, &of("old", ""), "is applied", is_marked).await;
    let suspended = Handling { suspended: true, ..Handling::default() };
    agent.hub.put_with(&of("old", "2"), Mode::Abort, suspended.clone());
    agent.hub.put_with(&of("new", "2"), Mode::Abort, suspended);
    // The agent handles messages in order.
    agent.hub.put(&of("later", "1"), Mode::Abort);
    wait_until(&client, &of("later", ""), "is applied", is_marked).await;
    wait_until(&client, &of("old", ""), "is as before", |it| it["data"]["value"] == "1").await;
    assert!(client.get(&config_maps(), "default", "new").await.is_err());
    for name in ["old", "new"] {
        agent.hub.put(&of(name, "2"), Mode::Abort);
        wait_until(&client, &of(name, ""), "is as wanted", |it| it["data"]["value"] == "2").await;
    }
}

#[tokio::test]
async fn a_namespace_of_somebody_else_gets_labels_and_stays_theirs() {
    let member = common::member(Vec::new()).await;
    let client = member.client();
    let namespace = |labels: Value| {
        json!({"apiVersion": "v1", "kind": "Namespace",
            "metadata": {"name": "theirs", "labels": labels}})
    };
    client.create(&namespaces(), &namespace(json!({"owner": "them"}))).await.unwrap();
    let agent = Agent::start(client.clone());
    agent.hub.send(Desired::Complete);
    let label = |it: &Value, name: &str| object::label(it, name).map(str::to_owned);
    for (wanted, injection) in
        [(json!({"injection": "on"}), Some("on")), (json!({"other": "x"}), None)]
    {
        let wanted = namespace(wanted);
        agent.hub.put(&wanted, Mode::Ensure);
        let as_wanted = |it: &Value| label(it, "injection").as_deref() == injection;
        let found = wait_until(&client, &wanted, "has the labels", as_wanted).await;
        assert_eq!(label(&found, "owner").as_deref(), Some("them"));
        check_free(&found);
    }
    // A value that somebody else has set is a conflict and stays.
    agent.hub.put(&namespace(json!({"owner": "hub"})), Mode::Ensure);
    let is_conflict = |it: &Report| match it {
        Report::Applied { outcome: Outcome::Conflict(message), .. } => Some(message.clone()),
        _ => None,
    };
    let message = agent.hub.wait_for("a conflict", is_conflict).await;
    assert!(message.contains("owner"), "{message}");
    wait_until(&client, &namespace(json!({})), "is theirs", |it| {
        label(it, "owner").as_deref() == Some("them")
    })
    .await;
}

#[tokio::test]
async fn the_removal_of_a_missing_object_is_reported() {
    let member = common::member(Vec::new()).await;
    let agent = Agent::start(member.client());
    agent.hub.send(Desired::Complete);
    let key = ObjectKey::of(&config_map("default", "gone", ""));
    agent.hub.send(Desired::Remove {
        key: key.clone(),
        asked: true,
        propagation: Propagation::Foreground,
        data: Data::Deleted,
    });
    let is_gone = |it: &Report| match it {
        Report::Removed { key } => Some(key.clone()),
        _ => None,
    };
    assert_eq!(agent.hub.wait_for("that the object is removed", is_gone).await, key);
}

#[tokio::test]
async fn namespace_is_deleted_although_a_kind_has_just_gone() {
    let member = common::member(Vec::new()).await;
    let server = member.server().local(kogge_apiserver::User::system("agent"));
    let rename = |mut request: http::Request<_>| {
        *request.uri_mut() =
            request.uri().to_string().replace("limitranges", "gone").parse().unwrap();
        request
    };
    let agent =
        Agent::start(kogge_client::from_service(tower::ServiceExt::map_request(server, rename)));
    let namespace = json!({"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": "shop"}});
    agent.hub.put(&namespace, Mode::Ensure);
    agent.hub.send(Desired::Complete);
    let client = member.client();
    wait_until(&client, &namespace, "exists", is_marked).await;
    let key = ObjectKey::of(&namespace);
    let propagation = Propagation::Background;
    agent.hub.send(Desired::Remove { key, asked: true, propagation, data: Data::Deleted });
    let is_gone = || async { client.get(&namespaces(), "", "shop").await.err() };
    assert!(wait_until_async(SOON, "the namespace is gone", is_gone).await.is_not_found());
}

#[tokio::test]
async fn restored_copy_with_kogges_field_manager_stays() {
    let member = common::member(Vec::new()).await;
    let client = member.client();
    for name in ["own", "copy"] {
        let mut object = config_map("default", name, "");
        object["metadata"]["labels"] = json!({MANAGED_LABEL: "true"});
        let options = kogge_client::Apply { manager: "kogge", force: true, dry_run: false };
        client.apply(&config_maps(), &object, options).await.unwrap();
    }
    let older = json!([{"op": "add", "path": "/metadata/managedFields/0/time", "value": "2020-01-01T00:00:00Z"},
        {"op": "add", "path": "/metadata/labels/restored", "value": "true"}]);
    client.json_patch(&config_maps(), "default", "copy", &older).await.unwrap();
    let agent = Agent::start(client.clone());
    let wanted = config_map("default", "wanted", "");
    agent.hub.put(&wanted, Mode::Abort);
    agent.hub.send(Desired::Complete);
    let is_gone =
        |it: &Report| matches!(it, Report::Removed { key } if key.name == "own").then_some(());
    agent.hub.wait_for("that the own object is removed", is_gone).await;
    client.get(&config_maps(), "default", "copy").await.unwrap();
}
