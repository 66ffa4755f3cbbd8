//! Upgrades of kogge by helm, and the oldest Kubernetes that kogge supports.

use std::env;
use std::path::{Path, PathBuf};

use anyhow::{Result, ensure};
use kogge_testbed::{Shape, tools};

use super::{alone, create_namespace, pods};
use crate::fleet::{self, Fleet, contains, wait, wait_for};

/// Environment variable with the binary of an older kogge, from which the upgrade starts. Without
/// it, the upgrade goes from one tag of the tested binary to another.
const OLD_BINARY: &str = "KOGGE_OLD_BINARY";

pub const CLUSTERS: [&str; 2] = ["eu-1", "us-1"];

/// Installs the hub on `eu-1`, joins the clusters in both ways, and runs `web` on both.
pub fn install(binary: &Path, version: &str) -> Option<Fleet> {
    let shape = |name| Shape { version: version.to_owned(), ..Shape::new(name, 1) };
    let mut fleet = Fleet::start(&CLUSTERS.map(shape))?;
    fleet.step("the hub runs on eu-1", |it| {
        // The charts of an older binary name the image of its version.
        let printed = std::process::Command::new(binary).arg("--version").output()?.stdout;
        let printed = String::from_utf8(printed)?;
        it.use_binary(binary, &[printed.split_whitespace().nth(1).unwrap_or_default()])?;
        it.install_hub("eu-1")
    });
    fleet.step("eu-1 has joined by the agent's chart", |it| it.join_by_chart("eu-1", ""));
    fleet.step("us-1 has joined by kogge join", |it| it.join_by_command("us-1"));
    fleet.step("a workload serves on both clusters", |it| {
        create_namespace(it, "shop", "{clusterAffinity: {}}")?;
        deploy(it, "web")
    });
    Some(fleet)
}

pub fn deploy(fleet: &Fleet, name: &str) -> Result<()> {
    fleet.hub(&format!(
        "kubectl -n shop create deployment {name} --image=nginx:1.29
        kubectl -n shop expose deployment {name} --port=80 --type=LoadBalancer"
    ))?;
    CLUSTERS.iter().try_for_each(|it| fleet.wait_page(it, "shop", name, "Welcome to nginx!"))?;
    let why = format!("kogge why deploy/{name} -n shop");
    wait_for("is healthy on 2 of 2 clusters", || fleet.hub(&why))
}

pub fn all_pods(fleet: &Fleet) -> Result<Vec<String>> {
    CLUSTERS.iter().map(|cluster| pods(fleet, cluster, "shop")).collect()
}

/// Checks that `web` has the pods that [`all_pods`] returned, without a restart.
pub fn check_same_pods(fleet: &Fleet, before: &[String]) -> Result<()> {
    for (before, all) in before.iter().zip(all_pods(fleet)?) {
        let after = all.lines().filter(|it| it.starts_with("web-"));
        let is_same = after.flat_map(str::split_whitespace).eq(before.split_whitespace());
        ensure!(is_same, "a cluster had\n{before}\nand has\n{all}");
    }
    Ok(())
}

fn upgrade(fleet: &Fleet, chart: &str, namespace: &str) -> Result<()> {
    let upgrade = format!(
        r#"helm upgrade kogge-{chart} "$(kogge chart {chart})" -n {namespace} \
             --reset-then-reuse-values --set image.tag=next"#
    );
    fleet.on("eu-1", &upgrade)?;
    fleet.wait_rollout("eu-1", namespace, &format!("deployment/kogge-{chart}"))?;
    let images =
        format!("kubectl -n {namespace} get pods -o custom-columns=:.spec.containers[0].image");
    wait("no old pod is left", || {
        let images = fleet.on("eu-1", &images)?;
        ensure!(images.lines().all(|it| it.ends_with(":next")), "the images are:\n{images}");
        Ok(())
    })?;
    CLUSTERS.iter().try_for_each(|it| fleet.wait_ready(it))
}

#[test]
fn an_upgrade_by_helm_restarts_no_workload() {
    alone(|| {
        let Some(new) = fleet::binary() else { return };
        let old = env::var_os(OLD_BINARY).map_or_else(|| new.clone(), PathBuf::from);
        let Some(mut fleet) = install(&old, tools::NEWEST) else { return };
        let before = fleet.step("the new image is built", |it| {
            it.use_binary(&new, &["next"])?;
            all_pods(it)
        });
        fleet.step("the hub is upgraded", |it| upgrade(it, "hub", "kogge"));
        fleet.step("the new hub deploys through the old agent", |it| deploy(it, "between"));
        fleet.step("the agent is upgraded", |it| upgrade(it, "agent", "kogge-system"));
        fleet.step("the new hub deploys through the new agent", |it| deploy(it, "after"));
        fleet.step("the first workload has the same pods, without a restart", |it| {
            check_same_pods(it, &before)
        });
    });
}

#[test]
fn the_oldest_supported_kubernetes_joins_in_both_ways() {
    alone(|| {
        let Some(binary) = fleet::binary() else { return };
        let Some(mut fleet) = install(&binary, tools::OLDEST) else { return };
        fleet.step("the hub shows that version, and exec works on both clusters", |it| {
            for cluster in CLUSTERS {
                let version = format!("v{}.", tools::OLDEST);
                contains(&it.hub(&format!("kubectl get cluster {cluster}"))?, &version)?;
                let pod =
                    format!("$(kubectl -n shop get pods -l kogge.dev/cluster={cluster} -o name)");
                contains(&it.hub(&format!("kubectl -n shop exec {pod} -- hostname"))?, "web-")?;
            }
            Ok(())
        });
    });
}
