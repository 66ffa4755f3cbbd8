//! Drains and losses of workers, above all of the one that runs the agent.

use std::time::Duration;

use anyhow::{Result, bail, ensure};
use kogge_testbed::run::throughout;

use super::{create_namespace, export_cart, on_shared_fleet, pods, request_cart, workload};
use crate::fleet::{Fleet, wait};

/// Longer than a failover takes, also after the 30 s that the hub may wait for a standby.
const WATCH: Duration = Duration::from_mins(1);

/// The node of `eu-1` that runs the leading agent.
fn leader_node(fleet: &Fleet) -> Result<String> {
    let find = r#"
        holder=$(kubectl -n kogge-system get lease kogge-agent -o 'jsonpath={.spec.holderIdentity}')
        kubectl -n kogge-system get pods -o custom-columns=:.metadata.name,:.spec.nodeName --no-headers |
            while read -r pod node; do [[ $holder != "$pod"* ]] || echo "$node"; done | grep ."#;
    wait("an agent leads", || fleet.on("eu-1", find))
}

/// Replaces an agent of `eu-1` until both run on different nodes, as after their installation.
fn spread_agents(fleet: &Fleet) -> Result<()> {
    let nodes = "kubectl -n kogge-system get pods -o 'jsonpath={.items[*].spec.nodeName}'";
    let delete =
        "kubectl -n kogge-system delete $(kubectl -n kogge-system get pods -o name | sed -n 1p)";
    wait("the agents run on two nodes", || {
        let nodes = fleet.on("eu-1", nodes)?;
        match nodes.split(' ').collect::<Vec<_>>()[..] {
            [first, second] if first != second => return Ok(()),
            [_, _] => drop(fleet.on("eu-1", delete)?),
            _ => {}
        }
        bail!("they run on {nodes}")
    })?;
    fleet.wait_rollout("eu-1", "kogge-system", "deployment/kogge-agent")?;
    fleet.wait_ready("eu-1")
}

/// Deploys the Deployment `name`, which shows that the cluster receives changes.
fn deploy(fleet: &Fleet, namespace: &str, name: &str, selector: &str) -> Result<()> {
    let pod = format!("{selector} containers: [{{name: web, image: 'nginx:1.29'}}]");
    fleet.apply(&workload("Deployment", namespace, name, &pod))?;
    fleet.wait_rollout("eu-1", namespace, &format!("deployment/{name}"))
}

#[test]
fn each_worker_is_drained_through_the_hub_also_that_of_the_agent() {
    on_shared_fleet(|fleet| {
        fleet.step("a workload runs on a worker", |it| {
            create_namespace(it, "drain", "{clusterAffinity: {clusterNames: [eu-1]}}")?;
            deploy(it, "drain", "web", "nodeSelector: {testbed.kogge.dev/control-plane: 'false'},")
        });
        // The first drain moves the leader and the workload to the other worker.
        for _ in 0..2 {
            fleet.step("the leader's node is drained, and its pods run elsewhere", |it| {
                let node = leader_node(it)?;
                it.hub(&format!(
                    "kubectl drain {node}.eu-1 --ignore-daemonsets --delete-emptydir-data"
                ))?;
                let left = it.on(
                    "eu-1",
                    &format!("kubectl get pods -A --field-selector spec.nodeName={node}"),
                )?;
                ensure!(left.is_empty(), "{node} still has:\n{left}");
                it.wait_rollout("eu-1", "drain", "deployment/web")?;
                it.wait_rollout("eu-1", "kogge-system", "deployment/kogge-agent")?;
                it.hub(&format!("kubectl uncordon {node}.eu-1"))
            });
        }
        fleet.step("the agents run on both workers again", |it| spread_agents(it));
    });
}

#[test]
fn the_loss_of_the_agents_worker_does_not_fail_over_its_cluster() {
    on_shared_fleet(|fleet| {
        fleet.step("us-1 reaches a Service of eu-1", |it| export_cart(it, "loss"));
        let (node, before) = fleet.step("the worker of the leading agent is killed", |it| {
            let name = leader_node(it)?;
            let before = pods(it, "eu-1", "loss")?;
            let nodes = &mut it.cluster("eu-1").nodes;
            nodes.iter_mut().find(|it| it.name() == name).expect("a pod runs on it").kill()?;
            Ok((name, before))
        });
        fleet.step("each request succeeds, and nothing moves", |it| {
            throughout(WATCH, || {
                let moved = it.on("us-1", "kubectl -n loss get deployments -o name")?;
                ensure!(moved.is_empty(), "us-1 has {moved}");
                request_cart(it, "loss")
            })
        });
        fleet.step("the standby leads, and applies a new workload", |it| {
            ensure!(leader_node(it)? != node, "the leader is still on {node}");
            let after = pods(it, "eu-1", "loss")?;
            ensure!(after == before, "the pods have changed from\n{before}\nto\n{after}");
            deploy(it, "loss", "later", "")
        });
        fleet.step("the worker is back", |it| {
            it.cluster("eu-1").start()?;
            spread_agents(it)
        });
    });
}
