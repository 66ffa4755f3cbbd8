//! `cargo xtask judge mcs`: the Multi-Cluster Services API, with the real CoreDNS and kube-proxy.

use std::fs;
use std::path::Path;
use std::time::Duration;

use anyhow::{Context as _, Result, ensure};
use kogge_testbed::{Shape, run::throughout, site, tools};
use serde_json::json;

use super::{application, hub_line, policy, programs, run_agent, uptime, wait_for_hub};
use crate::fleet::{self, Fleet, TAG, apply, contains, from_guide, wait, wait_for};

const GUIDE: &str = "services.md";
const CASES: usize = 28;
/// The images of the suite's pods.
const IMAGES: [&str; 2] = ["alpine/socat:1.7.4.4", "nicolaka/netshoot:v0.15"];

const RECOVERY_SECONDS: f64 = 45.0;
/// `us` has a pod of `cart`, and `asia` has none.
const SURVIVORS: [&str; 2] = ["us", "asia"];

const EXPORT: &str = "---
{apiVersion: multicluster.x-k8s.io/v1beta1, kind: ServiceExport, metadata: {name: cart, namespace: cart}}";

/// Starts four requests a second, and prints the result of each with its start.
const CLIENT: &str = r"
apiVersion: v1
kind: Namespace
metadata: {name: cart}
---
apiVersion: v1
kind: Pod
metadata: {name: client, namespace: cart}
spec:
  containers:
  - name: client
    image: busybox:1
    command: [sh, -c]
    args:
    - |
      while sleep 0.25; do
        read start _ </proc/uptime
        timeout 3 wget -qO/dev/null cart.cart.svc.clusterset.local && echo ok $start || echo failed $start &
      done 2>/dev/null";

/// Follows the guide on each cluster, with a CoreDNS that is new enough.
fn share_services(fleet: &Fleet, folder: &Path) -> Result<()> {
    let entry = r#"ENTRYPOINT ["/coredns"]"#;
    fleet.testbed.site.push_programs(&folder.join("image"), entry, &["coredns:2".to_owned()])?;
    fleet.hub(
        "kubectl label clusters --all kogge.dev/clusterset=main
        kubectl wait clusters --all --for=condition=ServicesShared --timeout=1m",
    )?;
    let plugin = from_guide(GUIDE, "multicluster clusterset.local")?;
    let corefile = format!(". {{\nerrors\nready\n{plugin}forward . {}\n}}\n", site::ADDRESS);
    let update = format!(
        "kubectl -n kube-system patch configmap coredns -p '{}'
        kubectl -n kube-system set image deployment/coredns coredns=registry.example.com/coredns:2",
        json!({"data": {"Corefile": corefile}})
    );
    let mut clusters = fleet.testbed.clusters.iter();
    for cluster in clusters.clone() {
        fleet.on(cluster.name(), &apply(&from_guide(GUIDE, "kind: ClusterRoleBinding")?))?;
        fleet.on(cluster.name(), &update)?;
    }
    clusters.try_for_each(|it| fleet.wait_rollout(it.name(), "kube-system", "deployment/coredns"))
}

/// Prints the suite's output, and copies its reports to `folder`.
fn run_suite(fleet: &Fleet, folder: &Path) -> Result<()> {
    let site = &fleet.testbed.site;
    let mut suite = site.command(folder.join("suite"));
    suite.env("KUBECONFIG", "eu/kubeconfig:us/kubeconfig");
    suite.args(["--contexts=eu,us", "--project=kogge", "--version", TAG, "--ginkgo.no-color"]);
    let status = suite.status()?;
    for report in ["report.html", "report.yaml"] {
        fs::copy(site.dir().join(report), folder.join(report))
            .context("the suite has no report")?;
    }
    eprintln!("the reports are in {}", folder.display());
    ensure!(status.success(), "the suite ended with {status}");
    // The suite also succeeds if it skips a case.
    let report = fs::read_to_string(folder.join("report.yaml"))?;
    contains(&report, &format!("\npassed: {CASES}\ntotal: {CASES}\n"))
}

#[test]
fn all_cases_of_the_conformance_suite_pass() {
    let Some(binary) = fleet::binary() else { return };
    let Some(folder) = programs("KOGGE_MCS") else { return };
    let Some(mut fleet) = Fleet::start(&["eu", "us"].map(|it| Shape::new(it, 1))) else { return };
    fleet.step("eu joins by the agent's chart, and us by kogge join", |it| {
        it.use_binary(&binary, &[TAG])?;
        it.install_hub("us")?;
        it.join_by_chart("eu", "")?;
        it.join_by_command("us")
    });
    fleet.step("the registry has stand-ins for the suite's images", |it| {
        // The shell of busybox would prefer its own nc and nslookup.
        let instructions = "ENV PATH=/usr/bin:/bin\nRUN ln -sf /usr/bin/dash /bin/sh";
        it.testbed.site.push_programs(&tools::network()?, instructions, &IMAGES.map(str::to_owned))
    });
    fleet.step("both clusters share Services", |it| share_services(it, &folder));
    fleet.step("the suite passes", |it| run_suite(it, &folder));
}

/// Runs the hub and an agent on the node of `eu`.
fn start_eu(fleet: &mut Fleet) -> Result<()> {
    let node = &fleet.cluster("eu").nodes[0];
    let address = node.address();
    node.keep_running("hub", &hub_line(address))?;
    wait_for_hub(fleet)?;
    run_agent(fleet, "eu", address)
}

/// Waits until the survivors send requests to both pods of `cart`, and all succeed.
fn wait_for_both_pods(fleet: &Fleet) -> Result<()> {
    let ready = "kubectl -n cart get endpointslices -l multicluster.kubernetes.io/service-name=cart \
        -o 'jsonpath={..conditions.ready}'";
    for cluster in SURVIVORS {
        wait_for("true true", || fleet.on(cluster, ready))?;
        wait_for("20", || fleet.on(cluster, "kubectl -n cart logs client --tail=20 | grep -c ok"))?;
    }
    Ok(())
}

/// Linux remembers the endpoint of an unanswered connection for two minutes. A later request that
/// happens to get the same source port would go there again, whatever the slices contain.
fn shorten_connection_tracking(fleet: &mut Fleet, cluster: &str) -> Result<()> {
    let node = &fleet.cluster(cluster).nodes[0];
    node.set_network_option("netfilter/nf_conntrack_tcp_timeout_syn_sent", 3)
}

fn check_recovery(fleet: &Fleet, cluster: &str, loss: f64) -> Result<()> {
    let log = fleet.on(cluster, "kubectl -n cart logs client")?;
    let starts = |result: &str| -> Vec<f64> {
        let all = log.lines().filter_map(|it| it.strip_prefix(result)?.parse::<f64>().ok());
        all.map(|it| it - loss).filter(|it| *it > 0.0).collect()
    };
    let last = starts("failed ").into_iter().reduce(f64::max).context("no request went to eu")?;
    let later = starts("ok ").into_iter().filter(|it| *it > last).count();
    eprintln!(
        "{cluster}: the last request failed {last:.1} s after the loss, then {later} succeeded"
    );
    ensure!(last <= RECOVERY_SECONDS && later >= 20, "{cluster} has not recovered in time");
    Ok(())
}

#[test]
fn requests_succeed_again_after_the_hub_dies_with_a_cluster() {
    let Some(binary) = fleet::binary() else { return };
    let Some(folder) = programs("KOGGE_MCS") else { return };
    let shapes = ["eu", "us", "asia"].map(|it| Shape::new(it, 1));
    let Some(mut fleet) = Fleet::start(&shapes) else { return };
    fleet.step("three clusters share Services, and eu has the hub", |it| {
        it.link_binary(&binary)?;
        start_eu(it)?;
        let hub = it.cluster("eu").nodes[0].address();
        SURVIVORS.into_iter().try_for_each(|name| run_agent(it, name, hub))?;
        share_services(it, &folder)?;
        wait_for("4", || it.hub("kogge gossip -o json | grep -c '\"state\": \"Alive\"'"))
    });
    fleet.step("clients call a Service of eu and us", |it| {
        let placement = policy("cart", "{clusterAffinity: {clusterNames: [eu, us]}}");
        it.apply(&(application("cart", "ClusterIP", "") + &placement + EXPORT))?;
        it.wait_rollout("us", "cart", "deployment/cart")?;
        for cluster in SURVIVORS {
            shorten_connection_tracking(it, cluster)?;
            wait("the client is created", || it.on(cluster, &apply(CLIENT)))?;
        }
        wait_for_both_pods(it)
    });
    fleet.step("eu is killed, and the requests succeed again", |it| {
        let loss = uptime()?;
        it.cluster("eu").kill()?;
        throughout(Duration::from_mins(1), || Ok(()))?;
        SURVIVORS.into_iter().try_for_each(|cluster| check_recovery(it, cluster, loss))
    });
    fleet.step("eu returns with the hub, and gets requests again", |it| {
        it.cluster("eu").start()?;
        start_eu(it)?;
        wait_for_both_pods(it)
    });
}
