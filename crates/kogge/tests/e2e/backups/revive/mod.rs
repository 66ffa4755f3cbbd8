//! `kogge restore --data-dir` brings a hub back from its backup. Hubs and agents are real processes.

mod encrypted;
mod plain;

use std::{fs, path::PathBuf, process::Command};

use kogge_testkit::{Api, Hub, Process, Setup, TempDir, agent, kogge, ports};

use crate::pulled::{Member, POLICY};

/// Restores into the data directory of [`Hub`].
const RESTORE: &str = "restore --from vault --data-dir hub-data";

const WEB: [&str; 5] = ["get", "deployment", "web", "-n", "shop"];

/// A hub with two clusters, and a policy that places everything on all of them.
struct Installation {
    hub: Hub,
    /// The hub dials this cluster.
    us: Member,
    /// The agent of this cluster dials the hub.
    eu: Member,
    agent: Process,
    dir: TempDir,
}

impl Installation {
    fn or_skip() -> Option<Self> {
        let dir = tempfile::tempdir().unwrap();
        let gossip_port = ports::free().unwrap().to_string();
        let hub = Setup::or_skip(&["--gossip-port", &gossip_port])?
            .with_data(&dir.path().join("hub-data"))
            .hub();
        let [us, eu] = ["us", "eu"].map(|it| Member::start(dir.path(), it));
        let agent = agent(&dir.path().join("eu"), &eu.api.kubeconfig, &hub.local_token("eu"));
        let fleet = Self { hub, us, eu, agent, dir };
        fleet.ok("join us --cluster-kubeconfig us.kubeconfig");
        fleet.hub.api.shows("get cluster eu", "True");
        fleet.hub.api.apply(POLICY);
        Some(fleet)
    }

    fn clusters(&self) -> [&Api; 2] {
        [&self.us.api, &self.eu.api]
    }

    fn path(&self, name: &str) -> PathBuf {
        self.dir.path().join(name)
    }

    /// Returns kogge with the words of a line. Paths are relative to the test's directory.
    fn command(&self, line: &str) -> Command {
        let mut command = kogge();
        command.args(line.split(' ')).current_dir(self.dir.path());
        command.env("KUBECONFIG", &self.hub.api.kubeconfig);
        command
    }

    #[track_caller]
    fn ok(&self, line: &str) -> String {
        let output = self.command(line).output().unwrap();
        let [stdout, stderr] =
            [output.stdout, output.stderr].map(|it| String::from_utf8(it).unwrap());
        assert!(output.status.success(), "kogge {line}: {stdout}{stderr}");
        stdout
    }

    #[track_caller]
    fn refuses(&self, line: &str, reason: &str) {
        let output = self.command(line).output().unwrap();
        let stderr = String::from_utf8(output.stderr).unwrap();
        assert!(!output.status.success() && stderr.contains(reason), "kogge {line}: {stderr}");
    }

    /// Kills the hub and deletes its disk. Returns kubectl with the admin's old kubeconfig.
    fn lose_hub(&mut self) -> Api {
        let kubeconfig = self.path("old.kubeconfig");
        fs::copy(&self.hub.api.kubeconfig, &kubeconfig).unwrap();
        self.hub.process.kill().unwrap();
        fs::remove_dir_all(self.path("hub-data")).unwrap();
        Api::at(kubeconfig)
    }

    /// Waits until a new object has reached both clusters.
    #[track_caller]
    fn place(&self, config_map: &str) {
        self.hub.api.create(["configmap", config_map, "-n", "shop"]);
        for cluster in self.clusters() {
            cluster.shows(["get", "configmap", config_map, "-n", "shop"], config_map);
        }
    }

    /// Returns the uid and the resourceVersion of the shop's objects on both clusters. They change
    /// if an object is written, or if a pod restarts.
    fn versions(&self) -> [String; 2] {
        let columns =
            "custom-columns=:.kind,:.metadata.name,:.metadata.uid,:.metadata.resourceVersion";
        let kinds = "deployments,replicasets,pods,services,secrets,serviceaccounts";
        self.clusters().map(|it| it.kubectl(["get", kinds, "-n", "shop", "-o", columns]).ok())
    }
}
