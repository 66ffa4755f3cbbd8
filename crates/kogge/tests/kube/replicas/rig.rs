//! The processes of a test.

use std::{
    fs,
    path::{Path, PathBuf},
    process::Command,
};

use kogge_store::encryption::Keys;
use kogge_testkit::{
    Api, Process, SOON, Wire, kogge, kubectl::path_with_helm, ports, process::Leash, wait_until,
};
use tempfile::TempDir;

use crate::support::etcd::{Etcd, http};

pub struct Rig {
    pub hubs: Vec<Replica>,
    pub etcd: Etcd,
    /// Leads to any hub.
    pub balancer: Wire,
    /// Uses the balancer.
    pub api: Api,
    /// More arguments for each start of a hub.
    pub args: Vec<String>,
    pub dir: TempDir,
}

pub struct Replica {
    pub process: Option<Process>,
    /// One for each member of etcd.
    pub wires: Vec<Wire>,
    pub api: Api,
    pub dir: PathBuf,
    pub port: u16,
    metrics: String,
    starts: usize,
}

impl Replica {
    pub fn process(&mut self) -> &mut Process {
        self.process.as_mut().expect("it runs")
    }

    pub fn answers(&self, path: &str) -> bool {
        http(&self.metrics, &format!("GET {path}"), "").is_ok_and(|it| it.contains(" 200 "))
    }

    pub fn metrics(&self) -> String {
        http(&self.metrics, "GET /metrics", "").unwrap_or_default()
    }

    /// Waits until the process has ended with a failure, and returns its log.
    #[track_caller]
    pub fn failure(&mut self) -> String {
        let mut process = self.process.take().expect("it runs");
        assert!(
            process.wait_exit(SOON).unwrap().is_some_and(|it| !it.success()),
            "{}",
            process.log()
        );
        process.log()
    }
}

impl Rig {
    /// Starts etcd, but no hub.
    pub fn stopped(members: usize, etcd_flags: &[&str]) -> Option<Self> {
        let dir = tempfile::tempdir().unwrap();
        let mut etcd = Etcd::or_skip(dir.path(), members)?;
        etcd.flags.extend(etcd_flags.iter().map(|it| (*it).to_owned()));
        let api = Api::or_skip(dir.path().join("kubeconfig"))?;
        etcd.start();
        let replica = |number| {
            let dir = dir.path().join(format!("hub{number}"));
            Replica {
                process: None,
                wires: etcd.members.iter().map(|it| Wire::to(&it.address)).collect(),
                api: api.with_kubeconfig(dir.join("kubeconfig")),
                dir,
                port: ports::free().unwrap(),
                metrics: format!("127.0.0.1:{}", ports::free().unwrap()),
                starts: 0,
            }
        };
        let hubs: Vec<Replica> = (0..3).map(replica).collect();
        let balancer =
            Wire::to_any(hubs.iter().map(|it| format!("127.0.0.1:{}", it.port)).collect());
        let keys = dir.path().join("keys.yaml");
        fs::write(&keys, Keys::generate("first")).unwrap();
        let args = vec![format!("--encryption-provider-config={}", keys.display())];
        Some(Self { hubs, etcd, balancer, api, args, dir })
    }

    pub fn or_skip(args: &[&str]) -> Option<Self> {
        let mut rig = Self::stopped(3, &[])?;
        rig.args.extend(args.iter().map(|it| (*it).to_owned()));
        rig.start();
        Some(rig)
    }

    /// The command of a hub, without the flag for etcd.
    pub fn command(&self, index: usize) -> Command {
        let hub = &self.hubs[index];
        let mut command = kogge();
        command.args([
            "hub",
            "--gossip-port=0",
            &format!("--port={}", hub.port),
            &format!("--metrics-address={}", hub.metrics),
        ]);
        command.arg("--data-dir").arg(&hub.dir).args(&self.args).env("PATH", path_with_helm());
        command
    }

    /// Starts a hub without a wait for it.
    pub fn spawn(&mut self, index: usize) {
        let urls: Vec<_> =
            self.hubs[index].wires.iter().map(|it| format!("http://{}", it.address)).collect();
        let mut command = self.command(index);
        command.arg(format!("--etcd-servers={}", urls.join(",")));
        self.spawn_as(index, command);
    }

    pub fn spawn_as(&mut self, index: usize, command: Command) {
        let hub = &mut self.hubs[index];
        hub.starts += 1;
        let log = hub.dir.with_extension(format!("{}.log", hub.starts));
        hub.process = Some(Process::spawn("hub", command, &log, Leash::Watchdog).unwrap());
    }

    /// Starts all hubs that do not run at once, and waits for a leader.
    pub fn start(&mut self) {
        for index in 0..self.hubs.len() {
            if self.hubs[index].process.as_mut().is_none_or(|it| it.status().unwrap().is_some()) {
                self.spawn(index);
            }
        }
        for hub in &mut self.hubs {
            hub.process().wait_log("kogge token create", SOON);
        }
        self.use_kubeconfig_of(0);
        self.leader();
    }

    pub fn use_kubeconfig_of(&self, index: usize) {
        let text = fs::read_to_string(&self.hubs[index].api.kubeconfig).unwrap();
        let own = format!("127.0.0.1:{}", self.hubs[index].port);
        fs::write(&self.api.kubeconfig, text.replace(&own, &self.balancer.address)).unwrap();
    }

    /// Waits for a leader that serves.
    #[track_caller]
    pub fn leader(&self) -> usize {
        let serves = |hub: &Replica| {
            hub.process.as_ref().is_some_and(|it| it.log().contains("the leader serves"))
        };
        wait_until(SOON, "a hub leads", || {
            self.hubs.iter().position(|it| serves(it) && it.answers("/leader"))
        })
    }

    #[track_caller]
    pub fn follower(&self) -> usize {
        (self.leader() + 1) % self.hubs.len()
    }

    /// Sends SIGTERM, and waits for an end without a failure.
    #[track_caller]
    pub fn stop(&mut self, index: usize) {
        let Some(mut process) = self.hubs[index].process.take() else { return };
        process.terminate().unwrap();
        assert!(
            process.wait_exit(2 * SOON).unwrap().is_some_and(|it| it.success()),
            "{}",
            process.log()
        );
    }

    pub fn stop_all(&mut self) {
        let leader = self.leader();
        (1..=self.hubs.len()).for_each(|it| self.stop((leader + it) % 3));
    }

    /// Restarts each hub once. The leader comes first, so it may change several times.
    pub fn roll(&mut self) {
        let leader = self.leader();
        for index in (0..3).map(|it| (leader + it) % 3) {
            self.stop(index);
            self.start();
        }
    }
}

pub fn copy(from: &Path, to: &Path) {
    assert!(Command::new("cp").arg("-a").args([from, to]).status().unwrap().success());
}

impl Drop for Rig {
    fn drop(&mut self) {
        let files =
            fs::read_dir(self.dir.path()).into_iter().flatten().flatten().map(|it| it.path());
        for log in
            files.filter(|it| std::thread::panicking() && it.extension() == Some("log".as_ref()))
        {
            let text = fs::read_to_string(&log).unwrap_or_default();
            let lines: Vec<_> = text
                .lines()
                .filter(|it| !it.starts_with('{') && !it.contains("request_log"))
                .collect();
            eprintln!(
                "== {}\n{}",
                log.display(),
                lines[lines.len().saturating_sub(20)..].join("\n")
            );
        }
    }
}
