//! The rotation of the hub's CA, as docs/operations/credentials.md describes it.

use anyhow::{Result, ensure};
use kogge_testbed::Shape;

use super::{
    alone, create_namespace,
    versions::{CLUSTERS, all_pods, check_same_pods, deploy},
};
use crate::fleet::{self, Fleet, TAG, contains, wait, wait_for};

const STATUS: &str = "kogge identity ca status";

const COPY_KUBECONFIG: &str = "
    kubectl -n kogge exec deployment/kogge-hub -- cat /var/lib/kogge/data/kubeconfig > new.yaml
    test \"$(cat new.yaml)\" != \"$(cat old.yaml)\" && cp new.yaml fleet.yaml";

/// Removes all pods of a cluster's agent. The next ones read their identity from its Secret.
fn stop_agents(fleet: &Fleet, cluster: &str) -> Result<()> {
    fleet.on(cluster, "kubectl -n kogge-system scale deployment/kogge-agent --replicas=0")?;
    wait("the agent's pods have gone", || {
        let pods = fleet.on(cluster, "kubectl -n kogge-system get pods -o name")?;
        ensure!(pods.is_empty(), "the cluster has {pods}");
        Ok(())
    })
}

fn start_agents(fleet: &Fleet, cluster: &str) -> Result<()> {
    fleet.on(cluster, "kubectl -n kogge-system scale deployment/kogge-agent --replicas=2")?;
    fleet.wait_rollout(cluster, "kogge-system", "deployment/kogge-agent")?;
    fleet.wait_ready(cluster)
}

#[test]
fn the_ca_is_rotated_while_one_agent_is_away() {
    alone(|| {
        let Some(binary) = fleet::binary() else { return };
        let Some(mut fleet) = Fleet::start(&CLUSTERS.map(|it| Shape::new(it, 1))) else { return };
        let before = fleet.step("a workload serves on two clusters whose agents dial", |it| {
            it.use_binary(&binary, &[TAG])?;
            it.install_hub("eu-1")?;
            CLUSTERS.iter().try_for_each(|cluster| it.join_by_chart(cluster, ""))?;
            create_namespace(it, "shop", "{clusterAffinity: {}}")?;
            deploy(it, "web")?;
            all_pods(it)
        });
        fleet.step("the agent of us-1 is away", |it| stop_agents(it, "us-1"));
        fleet.step("the rotation begins, and waits for us-1", |it| {
            it.hub("cp fleet.yaml old.yaml && kogge identity ca rotate")?;
            wait_for("still need the old CA: us-1", || it.hub(STATUS))?;
            contains(&it.hub("! kogge identity ca finish 2>&1")?, "your own credential")?;
            wait("the hub has a new kubeconfig", || it.on("eu-1", COPY_KUBECONFIG))?;
            contains(&it.hub("! kogge identity ca finish 2>&1")?, "the agents of us-1")
        });
        fleet.step("the agent of us-1 returns, and the rotation is finished", |it| {
            start_agents(it, "us-1")?;
            wait_for("No agent needs the old CA", || it.hub(STATUS))?;
            it.hub("kogge identity ca finish")?;
            it.hub("! kubectl --kubeconfig old.yaml get clusters")?;
            deploy(it, "after")
        });
        fleet.step("new pods of an agent have the new certificate", |it| {
            stop_agents(it, "eu-1")?;
            start_agents(it, "eu-1")?;
            deploy(it, "last")?;
            check_same_pods(it, &before)
        });
    });
}
