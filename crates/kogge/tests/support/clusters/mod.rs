//! A hub process, and simulated nodes for the real clusters that join it.
#![allow(dead_code, reason = "each test binary uses a part of it")]

use std::{path::Path, process::Output};

use kogge_testkit::{Process, kube::Cluster, process::Leash};

use crate::common::{Kubectl, SOON, kogge, path_with_helm};

/// A hub, and kubectl for it.
pub struct Fleet {
    pub hub: Process,
    pub kubectl: Kubectl,
}

impl Fleet {
    pub fn run(&self, args: &[&str]) -> Output {
        let kubeconfig = &self.kubectl.kubeconfig;
        kogge().args(args).arg("--kubeconfig").arg(kubeconfig).output().expect("kogge runs")
    }

    #[track_caller]
    pub fn ok(&self, args: &[&str]) {
        let output = self.run(args);
        let stderr = String::from_utf8_lossy(&output.stderr).into_owned();
        assert!(output.status.success(), "kogge {args:?}: {stderr}\n{}", self.hub.log_tail(20));
    }
}

/// Starts a hub without clusters.
pub fn hub(dir: &Path) -> Option<Fleet> {
    let data = dir.join("hub-data");
    let kubectl = Kubectl::or_skip(data.join("kubeconfig"))?;
    let mut command = kogge();
    command.args(["hub", "--port", "0", "--data-dir"]).arg(&data).env("PATH", path_with_helm());
    let mut hub = Process::spawn("hub", command, &dir.join("hub.log"), Leash::Watchdog)
        .expect("the hub starts");
    hub.wait_log("kogge join", SOON);
    Some(Fleet { hub, kubectl })
}

/// Adds two simulated nodes to a cluster.
pub fn sim_nodes(dir: &Path, name: &str, cluster: &Cluster) -> Process {
    sim_nodes_with(dir, name, cluster, &[])
}

/// Like `sim_nodes`, with more arguments.
pub fn sim_nodes_with(dir: &Path, name: &str, cluster: &Cluster, args: &[&str]) -> Process {
    let mut command = kogge();
    command.args(["sim", "nodes", "--nodes", "2", "--kubeconfig"]).arg(cluster.kubeconfig());
    command.args(args);
    let log = dir.join(format!("{name}-nodes.log"));
    Process::spawn("sim nodes", command, &log, Leash::Watchdog).expect("sim nodes starts")
}

pub fn path(it: &Path) -> &str {
    it.to_str().expect("temporary paths are text")
}
