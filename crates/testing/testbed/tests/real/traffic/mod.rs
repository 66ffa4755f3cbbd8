//! Requests that follow a failover: `mcs` for Services across clusters, and `dns` for the names that
//! users call. Both take the configuration of the other programs from the guides.

mod dns;
mod mcs;

use std::net::Ipv4Addr;
use std::path::PathBuf;
use std::{env, fs};

use anyhow::{Context as _, Result};
use kogge_testkit::skip;

use crate::fleet::{Fleet, wait};

/// The folder of programs that a variable names. On `None` the test returns.
fn programs(variable: &str) -> Option<PathBuf> {
    let missing = format!("{variable} is not set; cargo xtask judge sets it");
    skip::unless(env::var_os(variable).map(PathBuf::from), &missing)
}

/// The line of the shell that runs a hub.
fn hub_line(address: Ipv4Addr) -> String {
    format!("bin/kogge hub --data-dir hub --bind-address {address} --port 7443 --name {address}")
}

fn wait_for_hub(fleet: &Fleet) -> Result<()> {
    let read = "cp hub/kubeconfig fleet.yaml; kubectl get clusters";
    wait("the hub answers", || fleet.hub(read)).map(drop)
}

/// Runs an agent on the first node of a cluster, where the other members reach it.
fn run_agent(fleet: &mut Fleet, name: &str, hub: Ipv4Addr) -> Result<()> {
    fleet.hub(&format!(
        r"[ -e token-{name} ] || kogge token create {name} | grep -oP -- '--token \K\S+' > token-{name}"
    ))?;
    let agent = format!(
        "bin/kogge agent --hub https://{hub}:7443 --name {name} --token-file token-{name} \
         --data-dir agent-{name} --kubeconfig {name}/kubeconfig"
    );
    fleet.cluster(name).nodes[0].keep_running("agent", &agent)?;
    fleet.wait_ready(name)
}

/// A namespace with a web server and its Service, all three of this name.
fn application(name: &str, service_type: &str, annotations: &str) -> String {
    include_str!("application.yaml")
        .replace("$NAME", name)
        .replace("$TYPE", service_type)
        .replace("$ANNOTATIONS", annotations)
}

/// A policy for all objects of a namespace.
fn policy(namespace: &str, placement: &str) -> String {
    format!(
        "---
apiVersion: policy.karmada.io/v1alpha1
kind: PropagationPolicy
metadata: {{name: all, namespace: {namespace}}}
spec:
  resourceSelectors: [{{apiVersion: '*', kind: '*'}}]
  placement: {placement}
"
    )
}

/// The seconds since the machine's boot. Pods read the same clock.
fn uptime() -> Result<f64> {
    let text = fs::read_to_string("/proc/uptime")?;
    Ok(text.split(' ').next().context("the uptime is empty")?.parse()?)
}
