//! Control planes are away for six minutes, as in an upgrade of a zonal cluster, while their pods serve.
//!
//! The hub runs on `us-1`, whose agent observes the others. `eu-1` has an agent in a pod, and the hub dials `ap-1`.

use std::time::Duration;

use anyhow::{Result, ensure};
use kogge_testbed::{Shape, run::throughout};
use kogge_testkit::manifests::DNS_ENDPOINTS;

use super::{alone, create_namespace, main_and_spare, pods, workload};
use crate::fleet::{self, Fleet, TAG, contains, wait, wait_for};

/// The hub waits five minutes for a cluster that nobody reaches.
const OUTAGE: Duration = Duration::from_mins(6);

/// Each has a namespace of its own name, whose workload may fail over to `us-1`.
const AWAY: [&str; 2] = ["eu-1", "ap-1"];

const RECORDS: &str = "kubectl get dnsendpoints -n kogge-system -o 'jsonpath={.items[*].spec.endpoints[*].targets[*]}'";

fn install(fleet: &Fleet, binary: &std::path::Path) -> Result<()> {
    fleet.use_binary(binary, &[TAG])?;
    fleet.install_hub("us-1")?;
    fleet.join_by_chart("us-1", "")?;
    fleet.join_by_chart("eu-1", "")?;
    fleet.join_by_command("ap-1")?;
    fleet.hub("kubectl annotate cluster ap-1 kogge.dev/dead-after=30m")?;
    fleet.apply(DNS_ENDPOINTS)
}

/// Returns the address of the workload's load balancer.
fn deploy(fleet: &Fleet, cluster: &str) -> Result<String> {
    create_namespace(fleet, cluster, &main_and_spare(cluster, "us-1"))?;
    let pod = "containers: [{name: web, image: 'nginx:1.29'}]";
    fleet.apply(&workload("Deployment", cluster, "web", pod))?;
    fleet.hub(&format!(
        "kubectl -n {cluster} expose deployment web --port=80 --type=LoadBalancer
        kubectl -n {cluster} annotate service web kogge.dev/dns-names={cluster}.example.com"
    ))?;
    fleet.wait_page(cluster, cluster, "web", "Welcome to nginx!")?;
    let address = fleet.address(cluster, cluster, "web")?;
    wait_for(&address, || fleet.hub(RECORDS))?;
    Ok(address)
}

fn set_cut(fleet: &mut Fleet, is_cut: bool) -> Result<()> {
    AWAY.into_iter().try_for_each(|it| fleet.cluster(it).nodes[0].set_api_server_cut(is_cut))
}

fn check_nothing_moves(fleet: &Fleet, addresses: &[String], records: &str) -> Result<()> {
    let dead = r#"jsonpath={.items[*].status.conditions[?(@.type=="Dead")].status}"#;
    let dead = fleet.hub(&format!("kubectl get clusters -o '{dead}'"))?;
    ensure!(!dead.contains("True"), "a cluster is dead: {}", fleet.hub("kogge failover status")?);
    let moved = fleet.on("us-1", "kubectl get pods -A -l app=web -o name")?;
    ensure!(moved.is_empty(), "us-1 has {moved}");
    let now = fleet.hub(RECORDS)?;
    ensure!(now == records, "the records have changed from {records} to {now}");
    let request = |address| fleet.hub(&format!("timeout 10 busybox wget -qO/dev/null {address}"));
    addresses.iter().try_for_each(|it| request(it).map(drop))
}

#[test]
fn nothing_moves_while_control_planes_are_away() {
    alone(|| {
        let Some(binary) = fleet::binary() else { return };
        let shapes = [Shape::new("eu-1", 2), Shape::new("ap-1", 1), Shape::new("us-1", 1)];
        let Some(mut fleet) = Fleet::start(&shapes) else { return };
        fleet.step("the fleet is installed", |it| install(it, &binary));
        let addresses: Vec<String> = fleet.step("both clusters serve a name", |it| {
            AWAY.into_iter().map(|cluster| deploy(it, cluster)).collect()
        });
        let before = fleet.step("for six minutes without API servers, nothing moves", |it| {
            let before = pods(it, "ap-1", "ap-1")?;
            let records = it.hub(RECORDS)?;
            set_cut(it, true)?;
            throughout(OUTAGE, || check_nothing_moves(it, &addresses, &records))?;
            let status = it.hub("kogge failover status")?;
            contains(&status, "ap-1     unreachable")?;
            contains(&status, "kogge failover approve eu-1")?;
            Ok(before)
        });
        fleet.step("one command moves the workload of eu-1", |it| {
            it.hub("kogge failover approve eu-1")?;
            it.wait_page("us-1", "eu-1", "web", "Welcome to nginx!")?;
            wait_for(&it.address("us-1", "eu-1", "web")?, || it.hub(RECORDS))
        });
        fleet.step("both are back: ap-1 has its pod, and eu-1 deletes the old copy", |it| {
            set_cut(it, false)?;
            AWAY.into_iter().try_for_each(|cluster| it.wait_ready(cluster))?;
            ensure!(pods(it, "ap-1", "ap-1")? == before, "the pods of ap-1 have changed");
            wait("the old copy is gone", || {
                let left = it.on("eu-1", "kubectl -n eu-1 get deployments -o name")?;
                ensure!(left.is_empty(), "eu-1 has {left}");
                Ok(())
            })
        });
    });
}
