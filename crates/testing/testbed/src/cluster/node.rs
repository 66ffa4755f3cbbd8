//! One node: its configuration, its boot and its end. `node.sh` runs inside it.

use std::fs;
use std::net::Ipv4Addr;
use std::path::PathBuf;
use std::process::Command;
use std::sync::Arc;
use std::time::Duration;

use anyhow::{Context as _, ensure};
use kogge_testkit::{Process, process::Leash};
use rustix::process::{Resource, Signal, getrlimit};
use serde_json::{Value, json};

use super::addresses::Addresses;
use super::keys::Keys;
use crate::site::{self, ADDRESS, Pid, SYSTEM_PATH, Site};
use crate::{run, tools};

/// A node of a cluster. The first one also runs the control plane.
pub struct Node {
    site: Arc<Site>,
    addresses: Addresses,
    number: u8,
    version: String,
    dir: PathBuf,
    boots: u32,
    running: Option<(Pid, Process)>,
}

impl Node {
    /// Writes the files of a new node below the folder of the keys.
    pub(super) fn create(
        site: Arc<Site>,
        keys: &Keys,
        number: u8,
        version: &str,
    ) -> anyhow::Result<Self> {
        ensure!(number <= 9, "a cluster has at most 9 nodes");
        let dir = keys.dir.join(format!("node-{number}"));
        let addresses = keys.addresses;
        let version = version.to_owned();
        let node = Self { site, addresses, number, version, dir, boots: 0, running: None };
        fs::create_dir_all(node.dir.join("cni"))?;
        let user = format!("system:node:{}", node.name());
        keys.write_kubeconfig(&node.dir.join("kubelet.yaml"), &user, Some("system:nodes"))?;
        fs::write(node.dir.join("node.sh"), include_str!("node.sh"))?;
        fs::write(node.dir.join("containerd.toml"), node.containerd())?;
        fs::write(node.dir.join("kubelet.json"), node.kubelet().to_string())?;
        fs::write(node.dir.join("cni/pods.conflist"), node.pod_network().to_string())?;
        Ok(node)
    }

    /// `node-1`, `node-2` and so on, in each cluster.
    pub fn name(&self) -> String {
        format!("node-{}", self.number)
    }

    pub(super) fn provider_id(&self) -> String {
        format!("testbed://{}", self.link())
    }

    /// The folder with one log for each of the node's programs.
    pub fn logs(&self) -> PathBuf {
        self.dir.join("log")
    }

    pub fn is_running(&self) -> bool {
        self.running.is_some()
    }

    /// Boots the node with the files of its last run, unless it runs.
    /// [`Cluster::wait_ready`](super::Cluster::wait_ready) waits for its kubelet.
    pub fn start(&mut self) -> anyhow::Result<()> {
        if self.is_running() {
            return Ok(());
        }
        self.boots += 1;
        fs::write(self.dir.join("cgroups"), self.site.cgroups.create_child(&self.link())?)?;
        let log = self.dir.join("node.log");
        let mut process = Process::spawn(&self.name(), self.command(), &log, Leash::Stdin)?;
        let init = site::wait_for_init(&mut process, &self.dir.join("node.pid"))?;
        self.running = Some((init, process));
        Ok(())
    }

    /// Shuts the node down: its programs and containers get SIGTERM and five seconds.
    pub fn stop(&mut self) -> anyhow::Result<()> {
        self.end(Signal::TERM)
    }

    /// Cuts the node's power. Its peers get no notice, not even the end of a connection.
    pub fn kill(&mut self) -> anyhow::Result<()> {
        self.cut_power()?;
        self.end(Signal::KILL)
    }

    /// Like [`Self::kill`], which must still follow before the next boot.
    pub fn cut_power(&self) -> anyhow::Result<()> {
        let Some((init, _)) = self.running.as_ref().filter(|(init, _)| init.runs()) else {
            return Ok(());
        };
        self.cut_link()?;
        init.end(Signal::KILL)
    }

    /// Drops all packets from and to the node, which keeps running.
    pub fn cut_link(&self) -> anyhow::Result<()> {
        self.set_link(&["nomaster"])
    }

    pub fn restore_link(&self) -> anyhow::Result<()> {
        self.set_link(&["master", "br0"])
    }

    /// Drops all packets to the node's API server, or lets them pass again.
    pub fn set_api_server_cut(&self, is_cut: bool) -> anyhow::Result<()> {
        let verb = if is_cut { "--insert" } else { "--delete" };
        let rule = format!("iptables {verb} INPUT -p tcp --dport 6443 -j DROP");
        run::output(&mut self.shell(&rule)?).map(drop)
    }

    /// Delays each packet from and to the node, until the process ends. Afterwards the link is cut.
    pub fn delay_link(&self, delay: Duration) -> anyhow::Result<Process> {
        let mut command = self.site.command("unshare");
        // dpipe starts a process group of its own, which only a namespace ends as a whole.
        command.args(["--pid", "--kill-child", "bash", "-eu", "-c", include_str!("delay.sh")]);
        command.env("LINK", self.link()).env("MILLIS", (delay.as_secs_f64() * 1e3).to_string());
        Ok(Process::spawn("the delay", command, &self.logs().join("delay"), Leash::Watchdog)?)
    }

    pub fn address(&self) -> Ipv4Addr {
        self.addresses.node(self.number)
    }

    /// Runs a line of the shell on the node, in the site's folder, and again whenever it ends. It
    /// ends with the node, and writes to the log `name`.
    pub fn keep_running(&self, name: &str, line: &str) -> anyhow::Result<()> {
        let script = format!(r#"while :; do {line}; sleep 1; done >>"$LOG" 2>&1 </dev/null &"#);
        run::output(self.shell(&script)?.env("LOG", self.logs().join(name))).map(drop)
    }

    /// Sets a value below `/proc/sys/net`, in the node's own network namespace.
    pub fn set_network_option(&self, path: &str, value: u32) -> anyhow::Result<()> {
        run::output(&mut self.shell(&format!("echo {value} >/proc/sys/net/{path}"))?).map(drop)
    }

    fn shell(&self, script: &str) -> anyhow::Result<Command> {
        let (init, _) = self.running.as_ref().context("the node does not run")?;
        let mut shell = site::enter(*init, self.site.dir());
        shell.env("HOME", self.site.dir()).args(["bash", "-c", script]);
        Ok(shell)
    }

    /// The `bootID` that the kubelet reports in this run of the node.
    pub(super) fn boot_id(&self) -> String {
        format!("00000000-0000-0000-0000-{:012}", self.boots)
    }

    fn end(&mut self, signal: Signal) -> anyhow::Result<()> {
        let Some((init, mut process)) = self.running.take() else { return Ok(()) };
        init.end(signal)?;
        process.wait_exit(run::PATIENCE)?;
        // A kubelet that finds the cgroups of its last run needs minutes to get ready.
        self.site.remove_cgroups(&self.link())
    }

    fn set_link(&self, change: &[&str]) -> anyhow::Result<()> {
        let mut ip = self.site.command("ip");
        run::output(ip.args(["link", "set", &self.link()]).args(change)).map(drop)
    }

    /// The name of the node's port on the site's bridge, and of its cgroups.
    fn link(&self) -> String {
        format!("c{}n{}", self.addresses.0, self.number)
    }

    fn command(&self) -> Command {
        let addresses = self.addresses;
        let number = self.number;
        let mut command = self.site.command("env");
        command.arg("--chdir").arg(&self.dir);
        command.args(["unshare", "--net", "--mount", "--uts", "--ipc", "--pid", "--fork"]);
        command.args(["bash", "-eu", "node.sh"]).env_clear().env("HOME", &self.dir);
        let kubernetes = tools::kubernetes(&self.version);
        let addons = tools::addons();
        command.envs([
            (
                "PATH",
                format!("{}/bin:{}/bin:{SYSTEM_PATH}", kubernetes.display(), addons.display()),
            ),
            ("NAME", self.name()),
            ("BOOT", self.boot_id()),
            ("CONTROL_PLANE", if number == 1 { "true" } else { "" }.to_owned()),
            ("HIERARCHIES", self.site.cgroups.v1_hierarchies()),
            ("SITE", self.site.init.number.to_string()),
            ("GATEWAY", ADDRESS.to_string()),
            ("LINK", self.link()),
            ("MAC", format!("02:00:00:00:0{}:0{number}", addresses.0)),
            ("ADDRESS", addresses.node(number).to_string()),
            ("PODS", addresses.pods_of(number)),
            ("CLUSTER_PODS", addresses.pods()),
            ("SERVICES", format!("{}/16", addresses.service(0))),
            ("LOAD_BALANCERS", format!("{}/24", addresses.load_balancer(0))),
        ]);
        command
    }

    fn containerd(&self) -> String {
        include_str!("containerd.toml")
            .replace("$NODE", &self.dir.display().to_string())
            .replace("$SITE", &ADDRESS.to_string())
    }

    fn kubelet(&self) -> Value {
        json!({
            "apiVersion": "kubelet.config.k8s.io/v1beta1", "kind": "KubeletConfiguration",
            "authentication": {"x509": {"clientCAFile": self.dir.join("../ca.crt")}},
            "clusterDNS": [self.addresses.dns()], "clusterDomain": "cluster.local",
            "cgroupDriver": "cgroupfs", "failCgroupV1": false, "failSwapOn": false,
            "volumePluginDir": "/var/lib/flex", "providerID": self.provider_id(),
            // The kubelet only compares the machine's settings, and needs no higher limits.
            "protectKernelDefaults": true, "oomScoreAdj": 0,
            "maxOpenFiles": getrlimit(Resource::Nofile).maximum,
            // The disk is the machine's, and may be nearly full.
            "imageGCHighThresholdPercent": 100,
            "evictionHard":
                {"nodefs.available": "0%", "nodefs.inodesFree": "0%", "imagefs.available": "0%"},
        })
    }

    /// The addresses in use are in `/run`, so that a boot frees them.
    fn pod_network(&self) -> Value {
        let subnet = self.addresses.pods_of(self.number);
        json!({"cniVersion": "0.4.0", "name": "pods", "plugins": [
            {"type": "bridge", "bridge": "cni0", "isDefaultGateway": true, "hairpinMode": true,
                "ipam": {"type": "host-local", "dataDir": "/run/cni-ipam", "subnet": subnet}},
            {"type": "portmap", "capabilities": {"portMappings": true}},
        ]})
    }
}

impl Drop for Node {
    fn drop(&mut self) {
        // After a failure here, the end of the site still ends the node.
        let _ = self.end(Signal::KILL);
    }
}
