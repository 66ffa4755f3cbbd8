//! The testbed leaves nothing on the machine, however it ends.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::ensure;
use kogge_testbed::Shape;
use kogge_testbed::run::{PATIENCE, output};
use kogge_testkit::process::{Leash, is_alive};
use kogge_testkit::{Process, TempDir, wait_until};

use crate::fleet::wait;

/// `cargo xtask cluster` with a folder of its own. Dropping it runs `down`.
struct Cli(TempDir);

impl Cli {
    fn or_skip() -> Option<Self> {
        kogge_testbed::or_skip(&[Shape::new("c1", 1)]).map(|()| Self(TempDir::new().unwrap()))
    }

    fn dir(&self) -> PathBuf {
        self.0.path().join("testbed")
    }

    fn command(&self, line: &str) -> Command {
        let mut command = Command::new(env!("CARGO_BIN_EXE_kogge-testbed"));
        command.args(["cluster", "--dir"]).arg(self.dir()).args(line.split(' '));
        command
    }

    /// Starts `up`, and returns as soon as the node runs a program.
    fn start_up(&self) -> Process {
        let up = self.command("up --clusters 1 --nodes 1");
        let log = self.0.path().join("up.log");
        let up = Process::spawn("up", up, &log, Leash::Watchdog).unwrap();
        let etcd = self.dir().join("c1/node-1/log/etcd");
        wait_until(PATIENCE, "etcd starts", || etcd.exists().then_some(()));
        up
    }

    fn pid(&self, file: &str) -> u32 {
        let stat = fs::read_to_string(self.dir().join(file)).unwrap();
        stat.split(' ').next().unwrap().parse().unwrap()
    }

    /// The processes and cgroups of the running testbed.
    fn parts(&self) -> Parts {
        let mut processes = descendants(self.pid("owner.pid"));
        processes.retain(|it| is_alive(*it));
        let cgroups = fs::read_to_string(self.dir().join("cgroups")).unwrap();
        let cgroups: Vec<PathBuf> = cgroups.lines().map(PathBuf::from).collect();
        assert!(processes.contains(&self.pid("c1/node-1/node.pid")));
        assert!(!cgroups.is_empty() && cgroups.iter().all(|it| it.join("c1n1").is_dir()));
        Parts { processes, paths: [cgroups, vec![self.dir()]].concat() }
    }
}

impl Drop for Cli {
    fn drop(&mut self) {
        // The test has failed already if anything is left.
        let _ = self.command("down").output();
    }
}

struct Parts {
    processes: Vec<u32>,
    paths: Vec<PathBuf>,
}

impl Parts {
    fn are_gone(&self) -> anyhow::Result<()> {
        let processes: Vec<_> = self.processes.iter().filter(|it| is_alive(**it)).collect();
        let paths: Vec<_> = self.paths.iter().filter(|it| it.exists()).collect();
        ensure!(processes.is_empty() && paths.is_empty(), "left: {processes:?} {paths:?}");
        Ok(())
    }
}

/// The process and all below it.
fn descendants(root: u32) -> Vec<u32> {
    let family = |entry: fs::DirEntry| {
        let stat = fs::read_to_string(entry.path().join("stat")).ok()?;
        let parent: u32 = stat.rsplit_once(')')?.1.split_whitespace().nth(1)?.parse().ok()?;
        Some((entry.file_name().to_str()?.parse::<u32>().ok()?, parent))
    };
    let all: Vec<_> = fs::read_dir("/proc").unwrap().flatten().filter_map(family).collect();
    let mut found = vec![root];
    let mut next = 0;
    while let Some(&parent) = found.get(next) {
        found.extend(all.iter().filter(|it| it.1 == parent).map(|it| it.0));
        next += 1;
    }
    found
}

/// The machine's mounts, interfaces and routes, and the settings that a node would like to change.
fn machine() -> String {
    let settings = [
        "kernel/hostname",
        "kernel/panic",
        "kernel/panic_on_oops",
        "net/ipv4/ip_forward",
        "net/ipv4/conf/all/route_localnet",
        "net/netfilter/nf_conntrack_max",
        "vm/overcommit_memory",
    ];
    let files = settings.map(|it| Path::new("/proc/sys").join(it)).into_iter();
    let files =
        files.chain(["/proc/self/mounts", "/proc/net/route", "/etc/hosts"].map(PathBuf::from));
    let links = output(Command::new("ip").args(["-brief", "link"])).unwrap();
    files.filter_map(|it| fs::read_to_string(it).ok()).chain([links]).collect()
}

#[test]
fn down_leaves_nothing_of_a_running_cluster() {
    let Some(cli) = Cli::or_skip() else { return };
    let before = machine();
    let printed = output(&mut cli.command("up --clusters 1 --nodes 1")).unwrap();
    assert!(printed.contains("c1/kubeconfig"), "{printed}");
    let pods = output(&mut cli.command("exec -- kubectl --context c1 get pods -A")).unwrap();
    assert!(pods.contains("coredns") && pods.contains("Running"), "{pods}");
    assert_eq!(machine(), before);

    let parts = cli.parts();
    output(&mut cli.command("down")).unwrap();
    parts.are_gone().unwrap();
    assert_eq!(machine(), before);
}

#[test]
fn down_leaves_nothing_of_a_killed_up() {
    let Some(cli) = Cli::or_skip() else { return };
    let before = machine();
    let mut up = cli.start_up();
    let parts = cli.parts();
    up.kill().unwrap();
    // Without its keeper, the site cannot remove its own cgroups.
    kill(cli.pid("keeper.pid"));
    output(&mut cli.command("down")).unwrap();
    wait("nothing is left", || parts.are_gone()).unwrap();
    assert_eq!(machine(), before);
}

#[test]
fn clusters_end_with_a_killed_owner() {
    let Some(cli) = Cli::or_skip() else { return };
    let _up = cli.start_up();
    let parts = cli.parts();
    kill(cli.pid("owner.pid"));
    wait("nothing is left", || parts.are_gone()).unwrap();
}

fn kill(process: u32) {
    output(Command::new("kill").args(["-KILL", &process.to_string()])).unwrap();
}
