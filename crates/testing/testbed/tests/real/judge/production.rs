//! The clusters of docs/guide/production.md, joined by its Helm command, fail over within a minute.

use std::time::Duration;

use anyhow::{Result, ensure};
use kogge_testbed::{Shape, site};

use super::{alone, create_namespace, main_and_spare, workload};
use crate::fleet::{self, Fleet, TAG, from_guide, now, timed, wait, wait_for};

const GUIDE: &str = "production.md";
const CLUSTERS: [&str; 2] = ["staging", "prod-eu"];
const PROMISED: Duration = Duration::from_mins(1);

/// No machine of the site has this address, so nobody reaches the API server.
const PRIVATE_API: &str = "--set 'apiAdvertise={https://10.99.0.250:6443}'";

/// Starts the hub with the guide's flags, but without its issuer and its metrics.
fn start_hub(fleet: &Fleet) -> Result<()> {
    fleet.testbed.site.add_name("hub.example.com", site::ADDRESS)?;
    let settings = from_guide(GUIDE, "ARGS=")?;
    let flags = settings.lines().find_map(|it| it.strip_prefix("ARGS=\"")).unwrap_or_default();
    fleet.hub(&format!("setsid -f kogge hub --data-dir hub {flags} </dev/null >hub.log 2>&1"))?;
    let read = "cp hub/kubeconfig fleet.yaml; kubectl get clusters";
    wait("the hub answers", || fleet.hub(read)).map(drop)
}

fn join(fleet: &Fleet) -> Result<()> {
    let printed = fleet.hub(&from_guide(GUIDE, "kogge token create")?)?;
    let tokens = printed.split_whitespace().filter_map(|it| it.strip_prefix("token="));
    for ((cluster, token), more) in CLUSTERS.into_iter().zip(tokens).zip([PRIVATE_API, ""]) {
        let install = from_guide(GUIDE, "helm install")?.replace("prod-eu", cluster);
        fleet.on(cluster, &format!("{} {more}", install.replace("TOKEN", token).trim_end()))?;
        let address = fleet.address(cluster, "kogge-system", "kogge-agent-gossip")?;
        fleet.testbed.site.add_name(&format!("gossip.{cluster}.example.com"), address.parse()?)?;
    }
    fleet.hub(&from_guide(GUIDE, "--for=create")?).map(drop)
}

/// Waits until `observer` vouches for the cluster, and the cluster's standby runs on another node.
fn wait_observed(fleet: &Fleet, cluster: &str, observer: &str) -> Result<()> {
    fleet.wait_rollout(cluster, "kogge-system", "deployment/kogge-agent")?;
    let takeover =
        format!("kubectl get cluster {cluster} -o 'jsonpath={{.status.agent.takeoverSeconds}}'");
    wait_for("30", || fleet.hub(&takeover))?;
    wait_for(observer, || fleet.hub(&format!("kogge gossip | grep '^{cluster} *Alive'")))
}

fn fail_over(fleet: &mut Fleet, lost: &str, spare: &str) -> Result<()> {
    let namespace = format!("from-{lost}");
    create_namespace(fleet, &namespace, &main_and_spare(lost, spare))?;
    let pod = "containers: [{name: web, image: 'nginx:1.29'}]";
    fleet.apply(&workload("Deployment", &namespace, "web", pod))?;
    fleet.hub(&format!(
        "kubectl -n {namespace} expose deployment web --port=80 --type=LoadBalancer"
    ))?;
    fleet.wait_page(lost, &namespace, "web", "Welcome to nginx!")?;
    wait_observed(fleet, lost, spare)?;
    wait_observed(fleet, spare, lost)?;

    let start = now();
    fleet.cluster(lost).kill()?;
    timed("from the kill until Dead", || {
        fleet.hub(&format!("kubectl wait cluster {lost} --for=condition=Dead --timeout=2m"))
    })?;
    fleet.wait_page(spare, &namespace, "web", "Welcome to nginx!")?;
    let time = start.elapsed();
    eprintln!("{spare} serves {time:.1?} after the kill of {lost}");
    ensure!(time < PROMISED, "the failover has taken {time:.1?}");
    Ok(())
}

#[test]
fn clusters_of_the_production_guide_fail_over_within_a_minute() {
    for [lost, spare] in [["prod-eu", "staging"], CLUSTERS] {
        alone(|| {
            let Some(binary) = fleet::binary() else { return };
            let Some(mut fleet) = Fleet::start(&CLUSTERS.map(|it| Shape::new(it, 2))) else {
                return;
            };
            fleet.step("the image is built", |it| it.use_binary(&binary, &[TAG]));
            fleet.step("the hub runs outside the clusters", |it| start_hub(it));
            fleet.step("each cluster has joined by one command", |it| join(it));
            fleet.step("a cluster is killed, and its workload serves from the other", |it| {
                fail_over(it, lost, spare)
            });
        });
    }
}
