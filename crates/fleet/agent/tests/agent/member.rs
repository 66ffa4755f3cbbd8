//! One agent with one cluster: it applies, repairs, holds and deletes objects.

use kogge_agent::link::{Data, Desired, Mode, Outcome, Propagation, Report};
use kogge_client::{Apply, Client, DeleteOptions};
use kogge_model::{ObjectKey, Resource};
use kogge_testkit::wait_until_async;
use serde_json::{Value, json};

use crate::common::{self, Agent, SOON};

async fn member() -> kogge_sim::SimMember {
    common::member(Vec::new()).await
}

fn config_maps() -> Resource {
    Resource::config_maps()
}

fn config_map(name: &str, value: &str) -> Value {
    json!({"apiVersion": "v1", "kind": "ConfigMap",
        "metadata": {"name": name, "namespace": "default"}, "data": {"value": value}})
}

/// Waits until the ConfigMap has this value, or is gone.
async fn wait_for_value(client: &Client, name: &str, value: Option<&str>) {
    wait_until_async(SOON, &format!("{name} is {value:?}"), || async {
        let found = client.get(&config_maps(), "default", name).await.ok();
        let found = found.map(|it| it["data"]["value"].as_str().unwrap_or_default().to_owned());
        (found.as_deref() == value).then_some(())
    })
    .await;
}

#[tokio::test]
async fn desired_objects_are_applied_and_repaired() {
    let member = member().await;
    let client = member.client();
    let agent = Agent::start(client.clone());
    agent.hub.put(&config_map("a", "1"), Mode::Abort);
    agent.hub.send(Desired::Complete);
    wait_for_value(&client, "a", Some("1")).await;

    let options = DeleteOptions::default();
    client.delete(&config_maps(), "default", "a", &options).await.unwrap();
    wait_for_value(&client, "a", Some("1")).await;
    agent
        .hub
        .wait_for("a deletion", |it| match it {
            Report::Drift(drift) if drift.what.starts_with("deleted at") => Some(()),
            _ => None,
        })
        .await;
    let options = Apply { manager: "somebody", force: true, dry_run: false };
    client.apply(&config_maps(), &config_map("a", "2"), options).await.unwrap();
    wait_for_value(&client, "a", Some("1")).await;
    let what = agent
        .hub
        .wait_for("an edit", |it| match it {
            Report::Drift(drift) if drift.what.contains("changed") => Some(drift.what.clone()),
            _ => None,
        })
        .await;
    assert!(what.contains("data.value") && what.contains("somebody"), "{what}");
}

#[tokio::test]
async fn a_list_item_with_a_changed_key_is_removed() {
    let member = member().await;
    let client = member.client();
    let agent = Agent::start(client.clone());
    let service = |port: u16| {
        json!({"apiVersion": "v1", "kind": "Service",
            "metadata": {"name": "web", "namespace": "default"},
            "spec": {"selector": {"app": "web"}, "ports": [{"name": "http", "port": port}]}})
    };
    let services = Resource::new("", "v1", "Service", "services", true);
    agent.hub.put(&service(80), Mode::Abort);
    agent.hub.send(Desired::Complete);
    let ports = async |want: &[i64]| {
        wait_until_async(SOON, &format!("ports are {want:?}"), || async {
            let found = client.get(&services, "default", "web").await.ok()?;
            let ports = found["spec"]["ports"].as_array()?;
            let ports: Vec<i64> = ports.iter().filter_map(|it| it["port"].as_i64()).collect();
            (ports == want).then_some(found)
        })
        .await
    };
    ports(&[80]).await;
    let edit = json!({"spec": {"ports": [{"name": "http", "port": 81}]}});
    client.merge(&services, "default", "web", None, &edit).await.unwrap();
    let healed = ports(&[80]).await;
    let managers = healed["metadata"]["managedFields"].as_array().unwrap();
    assert!(managers.iter().all(|it| it["manager"] != "kogge-overwrite"), "{managers:?}");
    // The hub can still remove the old item.
    agent.hub.put(&service(8080), Mode::Abort);
    ports(&[8080]).await;
}

#[tokio::test]
async fn a_foreign_object_is_a_conflict_and_stays_unchanged() {
    let member = member().await;
    let client = member.client();
    client.create(&config_maps(), &config_map("theirs", "old")).await.unwrap();
    let agent = Agent::start(client.clone());
    agent.hub.put(&config_map("theirs", "new"), Mode::Abort);
    agent.hub.send(Desired::Complete);
    let message = agent
        .hub
        .wait_for("a conflict", |it| match it {
            Report::Applied { outcome: Outcome::Conflict(message), .. } => Some(message.clone()),
            _ => None,
        })
        .await;
    assert!(message.contains("Overwrite"), "{message}");
    wait_for_value(&client, "theirs", Some("old")).await;
    // kogge does not own the object, so it does not delete it.
    agent.hub.send(Desired::Remove {
        key: ObjectKey::of(&config_map("theirs", "")),
        asked: true,
        propagation: Propagation::default(),
        data: Data::Deleted,
    });
    agent.hub.put(&config_map("theirs-too", "new"), Mode::Abort);
    wait_for_value(&client, "theirs-too", Some("new")).await;
    wait_for_value(&client, "theirs", Some("old")).await;
    agent.hub.put(&config_map("theirs", "new"), Mode::Overwrite);
    wait_for_value(&client, "theirs", Some("new")).await;
}

#[tokio::test]
async fn a_new_agent_deletes_missing_works_only_after_a_complete_set() {
    let member = member().await;
    let client = member.client();
    let first = Agent::start(client.clone());
    for name in ["a", "b"] {
        first.hub.put(&config_map(name, "1"), Mode::Abort);
    }
    first.hub.send(Desired::Complete);
    wait_for_value(&client, "a", Some("1")).await;
    wait_for_value(&client, "b", Some("1")).await;
    drop(first);

    let second = Agent::start(client.clone());
    second.hub.put(&config_map("b", "2"), Mode::Abort);
    wait_for_value(&client, "b", Some("2")).await;
    wait_for_value(&client, "a", Some("1")).await;
    second.hub.send(Desired::Complete);
    wait_for_value(&client, "a", None).await;
    wait_for_value(&client, "b", Some("2")).await;
}

fn secret(name: &str) -> Value {
    json!({"apiVersion": "v1", "kind": "Secret",
        "metadata": {"name": name, "namespace": "default"}})
}

#[tokio::test]
async fn a_new_agent_lists_all_kinds_before_it_deletes_any() {
    let member = member().await;
    let client = member.client();
    let first = Agent::start(client.clone());
    for number in 0..12 {
        first.hub.put(&config_map(&format!("c{number}"), "1"), Mode::Abort);
        first.hub.put(&secret(&format!("s{number}")), Mode::Abort);
    }
    first.hub.send(Desired::Complete);
    let secrets = Resource::secrets();
    let there = async |want: usize| {
        let ours = "kogge.dev/managed=true";
        wait_until_async(SOON, &format!("{want} objects are there"), || async {
            let found = client.list(&config_maps(), "default", ours).await.ok()?.len()
                + client.list(&secrets, "default", ours).await.ok()?.len();
            (found == want).then_some(())
        })
        .await;
    };
    there(24).await;
    drop(first);

    let second = Agent::start(client.clone());
    second.hub.send(Desired::Complete);
    let held = second
        .hub
        .wait_for("deletions are held", |it| match it {
            Report::DeletionsHeld { count, of } => Some((*count, *of)),
            _ => None,
        })
        .await;
    assert_eq!(held, (24, 24));
    there(24).await;
    // Works that return end the held deletions, and the agent reports it.
    for number in 0..12 {
        second.hub.put(&config_map(&format!("c{number}"), "1"), Mode::Abort);
        second.hub.put(&secret(&format!("s{number}")), Mode::Abort);
    }
    second
        .hub
        .wait_for("nothing is held", |it| match it {
            Report::DeletionsHeld { count: 0, .. } => Some(()),
            _ => None,
        })
        .await;
    there(24).await;
}

#[tokio::test]
async fn a_cluster_of_another_hub_is_left_alone() {
    let member = member().await;
    let client = member.client();
    let first = Agent::start_for("first", client.clone());
    first.hub.put(&config_map("a", "1"), Mode::Abort);
    first.hub.send(Desired::Complete);
    wait_for_value(&client, "a", Some("1")).await;

    let second = Agent::start_for("second", client.clone());
    second.hub.put(&config_map("a", "2"), Mode::Overwrite);
    second.hub.send(Desired::Complete);
    let message = second
        .hub
        .wait_for("the owner of the cluster", |it| match it {
            Report::Cluster(state) => match &state.ready {
                Some(Err(unready)) if unready.reason == "OwnedByAnotherHub" => {
                    Some(unready.message.clone())
                }
                _ => None,
            },
            _ => None,
        })
        .await;
    assert!(message.contains("first") && message.contains("--take-over"), "{message}");
    wait_for_value(&client, "a", Some("1")).await;
}

/// Removes all objects but the first, without a user's request.
fn lose(agent: &Agent, names: &[String]) {
    for name in &names[1..] {
        let key = ObjectKey::of(&config_map(name, ""));
        agent.hub.send(Desired::Remove {
            key,
            asked: false,
            propagation: Propagation::default(),
            data: Data::Deleted,
        });
    }
}

async fn held(agent: &Agent, times: usize) {
    wait_until_async(SOON, "deletions are held", || async {
        let reports = agent.hub.reports.lock().unwrap();
        let held = reports.iter().filter(|it| matches!(it, Report::DeletionsHeld { .. })).count();
        (held == times).then_some(())
    })
    .await;
}

#[tokio::test]
async fn each_unrequested_mass_deletion_needs_approval() {
    let member = member().await;
    let client = member.client();
    let agent = Agent::start(client.clone());
    let names: Vec<String> = (0..20).map(|it| format!("c{it}")).collect();
    for round in ["1", "2"] {
        for name in &names {
            agent.hub.put(&config_map(name, round), Mode::Abort);
        }
        agent.hub.send(Desired::Complete);
        for name in &names {
            wait_for_value(&client, name, Some(round)).await;
        }
        // An approval before any deletions are held has no effect.
        agent.hub.send(Desired::DeletionsApproved);
        lose(&agent, &names);
        held(&agent, round.parse().unwrap()).await;
        wait_for_value(&client, "c19", Some(round)).await;
        agent.hub.send(Desired::DeletionsApproved);
        for name in &names[1..] {
            wait_for_value(&client, name, None).await;
        }
        wait_for_value(&client, "c0", Some(round)).await;
    }
}

#[tokio::test]
async fn a_namespace_with_foreign_objects_is_not_deleted() {
    let member = member().await;
    let client = member.client();
    let agent = Agent::start(client.clone());
    let namespace = json!({"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": "shop"}});
    agent.hub.put(&namespace, Mode::Abort);
    agent.hub.send(Desired::Complete);
    agent
        .hub
        .wait_for("the namespace is applied", |it| match it {
            Report::Applied { outcome: Outcome::Applied, .. } => Some(()),
            _ => None,
        })
        .await;
    let ingresses = Resource::new("networking.k8s.io", "v1", "Ingress", "ingresses", true);
    let foreign = json!({"apiVersion": "networking.k8s.io/v1", "kind": "Ingress",
        "metadata": {"name": "theirs", "namespace": "shop"},
        "spec": {"defaultBackend": {"service": {"name": "web", "port": {"number": 80}}}}});
    client.create(&ingresses, &foreign).await.unwrap();
    agent.hub.send(Desired::Remove {
        key: ObjectKey::of(&namespace),
        asked: true,
        propagation: Propagation::default(),
        data: Data::Deleted,
    });
    let message = agent
        .hub
        .wait_for("that the namespace is kept", |it| match it {
            Report::Applied { outcome: Outcome::Conflict(message), .. } => Some(message.clone()),
            _ => None,
        })
        .await;
    assert!(message.contains("shop") && message.contains("theirs"), "{message}");
    assert!(client.get(&ingresses, "shop", "theirs").await.is_ok());
}

#[tokio::test]
async fn the_number_of_owned_objects_is_reported() {
    let member = member().await;
    let agent = Agent::start(member.client());
    let owns = async |count: usize| {
        let what = format!("that kogge owns {count} objects");
        let is_it = |it: &Report| match it {
            Report::Cluster(state) if state.owned == Some(count) => Some(()),
            _ => None,
        };
        agent.hub.wait_for(&what, is_it).await;
        agent.hub.reports.lock().unwrap().clear();
    };
    let objects = ["a", "b"].map(|it| config_map(it, "1"));
    for object in &objects {
        agent.hub.put(object, Mode::Abort);
    }
    agent.hub.send(Desired::Complete);
    owns(2).await;
    for object in &objects {
        agent.hub.send(Desired::Remove {
            key: ObjectKey::of(object),
            asked: true,
            propagation: Propagation::default(),
            data: Data::Deleted,
        });
    }
    owns(0).await;
}
