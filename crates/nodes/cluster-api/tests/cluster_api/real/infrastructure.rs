//! A small infrastructure provider. Its machines are Nodes without a kubelet.

use std::time::Duration;

use kogge_client::{Client, DeleteOptions, Error};
use kogge_model::{Resource, object};
use serde_json::{Value, json};

use super::setup::named;
use crate::{
    objects::{GROUP, INFRASTRUCTURE, MARK, POOL_LABEL},
    server::plural,
};

const MACHINE: &str = "StandInMachine";
pub const TEMPLATE: &str = "StandInMachineTemplate";
pub const POOL: &str = "StandInMachinePool";

pub fn resource(kind: &str) -> Resource {
    let is_own = kind.starts_with("StandIn");
    let (group, version) = if is_own { (INFRASTRUCTURE, "v1") } else { (GROUP, "v1beta2") };
    Resource::new(group, version, kind, &plural(kind), true)
}

pub fn object(kind: &str, name: &str) -> Value {
    named(&resource(kind).api_version(), kind, name)
}

pub fn definitions() -> [Value; 4] {
    [MACHINE, TEMPLATE, POOL, "StandInControlPlane"].map(|kind| {
        let schema = json!({"type": "object", "x-kubernetes-preserve-unknown-fields": true});
        json!({"apiVersion": "apiextensions.k8s.io/v1", "kind": "CustomResourceDefinition",
            "metadata": {"name": format!("{}.{INFRASTRUCTURE}", plural(kind)),
                "labels": {"cluster.x-k8s.io/v1beta2": "v1"}},
            "spec": {"group": INFRASTRUCTURE, "scope": "Namespaced",
                "names": {"kind": kind, "plural": plural(kind)},
                "versions": [{"name": "v1", "served": true, "storage": true,
                    "schema": {"openAPIV3Schema": schema}}]}})
    })
}

pub async fn run(client: Client) {
    let mut rounds = tokio::time::interval(Duration::from_millis(500));
    rounds.set_missed_tick_behavior(tokio::time::MissedTickBehavior::Delay);
    for round in 0_u32.. {
        rounds.tick().await;
        if let Err(error) = reconcile(&client, round).await {
            eprintln!("the infrastructure retries: {}", error.chain());
        }
    }
}

async fn reconcile(client: &Client, round: u32) -> Result<(), Error> {
    for machine in client.list(&resource(MACHINE), "default", "").await? {
        if !machine["status"].is_null() {
            continue;
        }
        let name = object::name(&machine);
        let patch = match machine["spec"]["failure"].as_str() {
            Some(message) => json!({"status": {"conditions": [{"type": "Ready", "status": "False",
                "reason": "Failed", "message": message, "lastTransitionTime": "2026-01-01T00:00:00Z"}]}}),
            None => json!({"spec": {"providerID": register(client, name).await?},
                "status": {"initialization": {"provisioned": true}}}),
        };
        client.merge(&resource(MACHINE), "default", name, None, &patch).await?;
    }
    for pool in client.list(&resource("MachinePool"), "default", "").await? {
        reconcile_pool(client, &pool, round).await?;
    }
    Ok(())
}

/// Returns the provider id of the new Node.
async fn register(client: &Client, name: &str) -> Result<String, Error> {
    let id = format!("test://{name}");
    let node = json!({"apiVersion": "v1", "kind": "Node", "metadata": {"name": name},
        "spec": {"providerID": id}, "status": {"conditions": [{"type": "Ready", "status": "True"}]}});
    match client.create(&Resource::nodes(), &node).await {
        Err(error) if !error.is_conflict() => Err(error),
        _ => Ok(id),
    }
}

/// A pool removes a marked Machine first, as the contract asks. Only with the status field
/// `infrastructureMachineKind` does it get Machines.
async fn reconcile_pool(client: &Client, pool: &Value, round: u32) -> Result<(), Error> {
    let name = object::name(pool);
    let size = usize::try_from(object::count(pool, "/spec/replicas")).unwrap();
    let selector = format!("{POOL_LABEL}={name}");
    let own = client.list(&resource(MACHINE), "default", &selector).await?;
    let mut machines = client.list(&resource("Machine"), "default", &selector).await?;
    machines.retain(|it| !object::is_deleting(it));
    machines.sort_by_key(|it| object::annotation(it, MARK).is_none());
    if own.len() < size {
        let mut new = object(MACHINE, &format!("{name}-{round}"));
        new["metadata"]["labels"][POOL_LABEL] = name.into();
        client.create(&resource(MACHINE), &new).await?;
    } else if size < machines.len() {
        let first = object::name(&machines[0]);
        client.delete(&resource("Machine"), "default", first, &DeleteOptions::default()).await?;
    }
    let ids: Vec<&str> = own.iter().filter_map(|it| it["spec"]["providerID"].as_str()).collect();
    let patch =
        json!({"spec": {"providerIDList": ids}, "status": {"ready": true, "replicas": ids.len()}});
    client.merge(&resource(POOL), "default", name, None, &patch).await.map(drop)
}
