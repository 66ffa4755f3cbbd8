//! The provider before Cluster API's real core manager. `cargo xtask judge cluster-api` builds that.

mod infrastructure;
mod setup;

use std::{env, path::PathBuf};

use kogge_api::nodes::InstanceState::{self, Deleting, Requested, Running};
use kogge_cluster_api::ClusterApi;
use kogge_model::{Resource, object};
use kogge_provider::{ErrorKind, Group, Provider as _};
use kogge_sync::cluster_fields::is_scaled_by_program;
use kogge_testkit::{kube, skip, wait_until_async};
use serde_json::{Value, json};

use self::{
    infrastructure::{POOL, TEMPLATE, resource},
    setup::{LIMIT, Management, create},
};
use crate::{
    objects::{CLUSTER_LABEL, MARK, MAX, MIN, TRUST, reference},
    server::Frozen,
};

const DEPLOYMENT: &str = "MachineDeployment";

/// A Machine with this annotation is not drained, and so does not end.
const HOOK: &str = "pre-drain.delete.hook.machine.cluster.x-k8s.io/test";

/// One group of the management cluster.
struct Trial<'a> {
    management: &'a Management,
    provider: &'a ClusterApi,
    kind: &'a str,
    name: &'a str,
}

fn ids(group: &Group, state: InstanceState) -> Vec<String> {
    group.instances.iter().filter(|it| *it.1 == state).map(|it| it.0.clone()).collect()
}

impl Trial<'_> {
    /// Creates the group with the size 0. Its infrastructure has the same name.
    async fn create(&self, spec: Value, status: Value) {
        let admin = &self.management.admin;
        let name = self.name;
        let kind = if self.kind == "MachinePool" { POOL } else { TEMPLATE };
        let mut infrastructure = infrastructure::object(kind, name);
        infrastructure["spec"]["template"]["spec"] = spec;
        infrastructure["status"] = status;
        create(admin, infrastructure).await;
        let mut group = infrastructure::object(self.kind, name);
        let labels = json!({CLUSTER_LABEL: "eu", "group": name});
        group["metadata"]["annotations"] = json!({MIN: "0", MAX: "9", TRUST: "true"});
        group["spec"] = json!({"clusterName": "eu", "replicas": 0, "selector": {"matchLabels": labels},
            "template": {"metadata": {"labels": labels}, "spec": {"clusterName": "eu",
                "bootstrap": {"dataSecretName": "bootstrap"}, "infrastructureRef": reference(kind, name)}}});
        create(admin, group).await;
    }

    async fn wait(&self, what: &str, holds: impl Fn(&Group) -> bool) -> Group {
        let id = format!("{}/default/{}", self.kind, self.name);
        let check =
            async || Some(self.provider.list().await.unwrap().remove(&id)?.unwrap()).filter(&holds);
        wait_until_async(LIMIT, &format!("{id}: {what}"), check).await
    }

    /// Waits until the group has only this many running Machines, and returns their ids.
    async fn settle(&self, size: usize) -> (Group, Vec<String>) {
        let is_settled = |it: &Group| it.instances.len() == size && ids(it, Running).len() == size;
        let group = self.wait(&format!("{size} Machines run"), is_settled).await;
        assert_eq!((group.size as usize, &group.obstacle), (size, &None));
        let running = ids(&group, Running);
        (group, running)
    }

    /// Repeats a call after a conflict, and corrects the group, as the driver does.
    async fn call(&self, group: &mut Group, instance: Option<&str>, size: u32) {
        let call = async || {
            let result = match instance {
                Some(id) => self.provider.remove(group, id, size).await,
                None => self.provider.set_size(group, size).await,
            };
            let report = |error: &kogge_provider::Error| {
                assert_eq!(error.kind, ErrorKind::Unavailable, "{error}");
                eprintln!("{}: a call is repeated: {error}", self.name);
            };
            result.inspect_err(report).ok()
        };
        wait_until_async(LIMIT, "a call succeeds", call).await;
        group.size = size;
        group.instances.extend(instance.map(|id| (id.to_owned(), Deleting)));
    }

    async fn grow(&self, size: u32) -> (Group, Vec<String>) {
        self.call(&mut self.wait("it is listed", |_| true).await, None, size).await;
        self.settle(size as usize).await
    }

    async fn patch(&self, kind: &str, name: &str, patch: Value) {
        self.management.admin.merge(&resource(kind), "default", name, None, &patch).await.unwrap();
    }

    async fn annotate(&self, id: &str, key: &str, value: Option<&str>) {
        let patch = json!({"metadata": {"annotations": {key: value}}});
        self.patch("Machine", id.strip_prefix("test://").unwrap(), patch).await;
    }
}

#[tokio::test]
async fn real_manager_adds_and_removes_exactly_the_requested_machines() {
    let folder = env::var_os("KOGGE_CLUSTER_API").map(PathBuf::from);
    let missing = "cargo xtask judge cluster-api builds Cluster API's manager";
    let Some(folder) = skip::unless_given(folder, missing) else { return };
    let Some(binary) = kube::or_skip() else { return };
    let management = &Management::start(&binary, &folder).await;
    tokio::spawn(infrastructure::run(management.admin.clone()));
    let selection = ["clusterapi:namespace=default,clusterName=eu".to_owned()];
    let provider = &ClusterApi::new(management.agent.clone(), &selection).unwrap();
    let trial = |kind, name| Trial { management, provider, kind, name };
    tokio::join!(
        Box::pin(named_machines_go(trial(DEPLOYMENT, "workers"), json!({}))),
        Box::pin(named_machines_go(trial("MachineSet", "alone"), json!({}))),
        Box::pin(named_machines_go(
            trial("MachinePool", "pool"),
            json!({"infrastructureMachineKind": "StandInMachine"})
        )),
        Box::pin(pool_without_machines_only_grows(trial("MachinePool", "bare"))),
        Box::pin(slow_deletion_spares_no_named_machine(trial(DEPLOYMENT, "slow"))),
        Box::pin(shortage_is_cancelled_and_stalls_a_rollout(trial(DEPLOYMENT, "short"))),
    );
    let workers = trial(DEPLOYMENT, "workers");
    let live = management.admin.get(&resource(DEPLOYMENT), "default", "workers").await.unwrap();
    assert!(is_scaled_by_program(&live), "an agent would undo the size as drift");
    versions_agree(management, provider).await;
    workers.patch("Cluster", "eu", json!({"spec": {"paused": true}})).await;
    workers.wait("it is paused", |it| it.obstacle.is_some()).await;
    versions_agree(management, provider).await;
}

/// Without marks the first Machine by name would go.
async fn named_machines_go(trial: Trial<'_>, mut status: Value) {
    status["capacity"] = json!({"cpu": "4", "memory": "16Gi"});
    trial.create(json!({}), status).await;
    assert_eq!(trial.settle(0).await.0.template.capacity["memory"], "16Gi");
    let (_, all) = trial.grow(4).await;
    trial.annotate(&all[0], MARK, Some("yes")).await;
    let held = trial.settle(4).await.0;
    assert_eq!(
        trial.provider.remove(&held, &all[3], 3).await.unwrap_err().kind,
        ErrorKind::Refused
    );
    // An agent has ended between the mark and the size.
    trial.annotate(&all[0], MARK, Some("kogge")).await;
    let mut group = trial.settle(4).await.0;
    trial.call(&mut group, Some(&all[3]), 3).await;
    trial.call(&mut group, Some(&all[1]), 2).await;
    let (mut group, rest) = trial.settle(2).await;
    assert_eq!(rest, [all[0].as_str(), &all[2]]);
    trial.call(&mut group, Some(&all[2]), 2).await;
    // A pool lists a provider id for a moment after its Machine has ended.
    trial.wait("the replaced Machine is gone", |it| !it.instances.contains_key(&all[2])).await;
    let (_, rest) = trial.settle(2).await;
    assert!(rest.contains(&all[0]) && !rest.contains(&all[2]), "{rest:?}");
    let nodes = trial.management.admin.list(&Resource::nodes(), "", "").await.unwrap();
    let nodes: Vec<&str> = nodes.iter().map(|it| object::text(it, "/spec/providerID")).collect();
    assert!(rest.iter().all(|id| nodes.contains(&id.as_str())), "{rest:?} {nodes:?}");
}

async fn pool_without_machines_only_grows(trial: Trial<'_>) {
    trial.create(json!({}), json!({})).await;
    let (group, all) = trial.grow(2).await;
    let error = trial.provider.remove(&group, &all[1], 1).await.unwrap_err();
    assert!(group.min == 2 && error.to_string().contains("no Machines"), "{error}");
}

/// A MachineSet counts a Machine that is being deleted, so the lower size alone would remove none.
async fn slow_deletion_spares_no_named_machine(trial: Trial<'_>) {
    trial.create(json!({}), json!({})).await;
    let (mut group, all) = trial.grow(3).await;
    trial.annotate(&all[2], HOOK, Some("")).await;
    trial.call(&mut group, Some(&all[2]), 2).await;
    trial.wait("one Machine is being deleted", |it| it.staying() == 2).await;
    trial.call(&mut group, None, 3).await;
    trial.call(&mut group, Some(&all[1]), 2).await;
    trial.annotate(&all[2], HOOK, None).await;
    let (_, rest) = trial.settle(2).await;
    assert!(rest.contains(&all[0]) && !rest.contains(&all[1]), "{rest:?}");
}

async fn shortage_is_cancelled_and_stalls_a_rollout(trial: Trial<'_>) {
    trial.create(json!({}), json!({})).await;
    let (mut group, all) = trial.grow(1).await;
    let failure = json!({"failure": "InsufficientInstanceCapacity: request 4711"});
    trial.patch(TEMPLATE, trial.name, json!({"spec": {"template": {"spec": failure}}})).await;
    trial.call(&mut group, None, 2).await;
    let mut group = trial.wait("the stock has ended", |it| it.shortage.is_some()).await;
    let request = ids(&group, Requested).remove(0);
    trial.call(&mut group, Some(&request), 1).await;
    let (group, rest) = trial.settle(1).await;
    assert_eq!((&rest, group.is_updating, group.shortage), (&all, false, None));
    let version = json!({"spec": {"template": {"spec": {"version": "v1.36.0"}}}});
    trial.patch(DEPLOYMENT, trial.name, version).await;
    let group = trial.wait("a rollout stalls", |it| it.is_updating && it.shortage.is_some()).await;
    assert_eq!(
        trial.provider.remove(&group, &all[0], 0).await.unwrap_err().kind,
        ErrorKind::Refused
    );
}

/// The manager converts its objects to v1beta1, and a server with only that version serves them.
async fn versions_agree(management: &Management, provider: &ClusterApi) {
    let agree = async || {
        let mut objects = Vec::new();
        for kind in [DEPLOYMENT, "MachineSet", "MachinePool", "Machine", TEMPLATE, POOL] {
            let mut old = resource(kind);
            old.version = old.version.replace("v1beta2", "v1beta1");
            objects.extend(management.admin.list(&old, "default", "").await.unwrap());
        }
        let old = Frozen::start(objects).await;
        old.with(|state| state.version = "v1beta1");
        (old.provider.list().await.unwrap() == provider.list().await.unwrap()).then_some(())
    };
    wait_until_async(LIMIT, "both versions give the same groups", agree).await;
}
