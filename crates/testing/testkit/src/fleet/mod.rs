//! kogge's own processes: a [`Fleet`] is `kogge up`, and a [`Hub`] is `kogge hub`.
//!
//! Both have a temporary directory, listen on a free port, and find the tests' helm and kubectl.
//! [`Setup`] starts them with other settings.

mod setup;

use std::path::{Path, PathBuf};

use serde_json::json;

pub use self::setup::Setup;
use crate::{Api, Printed, Process, SOON, Wire, kogge, process::Leash};

/// The reason of a Cluster's condition `Ready`, and its taints.
const READINESS: &str = "jsonpath={.status.conditions[?(@.type=='Ready')].reason}{.spec.taints[*]}";

/// `kogge up`: a hub that dials its simulated clusters `member1`, `member2` and so on, with the
/// sample's Git repository.
pub struct Fleet {
    pub hub: Api,
    pub process: Process,
    /// The settings of the next start.
    pub setup: Setup,
}

/// `kogge hub`, without clusters.
pub struct Hub {
    pub api: Api,
    pub process: Process,
    /// The settings of the next start.
    pub setup: Setup,
}

impl Fleet {
    /// Starts a fleet with more arguments, and waits until it is ready.
    #[track_caller]
    pub fn start(args: &[&str]) -> Self {
        Setup::new(args).fleet()
    }

    /// Like `start`, for a test that runs kubectl. On `None` the test returns.
    #[track_caller]
    pub fn or_skip(args: &[&str]) -> Option<Self> {
        Some(Setup::or_skip(args)?.fleet())
    }

    /// Kills the fleet if it runs, and starts it with its data.
    #[track_caller]
    pub fn restart(&mut self) {
        self.process.kill().expect("the fleet ends");
        self.process = self.setup.run_fleet();
    }

    /// A cluster, without the hub in between.
    pub fn member(&self, name: &str) -> Api {
        self.hub.member(name)
    }

    /// The first clusters.
    pub fn members<const N: usize>(&self) -> [Api; N] {
        std::array::from_fn(|index| self.member(&format!("member{}", index + 1)))
    }

    /// Gives a cluster another address, and allows its token there.
    #[track_caller]
    pub fn move_cluster(&self, name: &str, address: &str) {
        let endpoint = json!({"spec": {"apiEndpoint": format!("https://{address}")}});
        self.hub.patch(["cluster", name], endpoint);
        // Otherwise a later wait could take the state of the old address for that of the new one.
        self.hub.shows(["get", "cluster", name, "-o", READINESS], "EndpointChanged");
        self.hub.annotate(format!("secret cluster-{name} -n kogge-system"), "kogge.dev/endpoint-");
    }

    /// Routes the hub's connections to a cluster through a wire, and waits until the cluster takes
    /// workloads again.
    #[track_caller]
    pub fn wire(&self, name: &str) -> Wire {
        let server = self.hub.get(["cluster", name, "-o", "jsonpath={.spec.apiEndpoint}"]);
        let wire = Wire::to(server.trim_start_matches("https://"));
        self.move_cluster(name, &wire.address);
        let readiness = ["get", "cluster", name, "-o", READINESS];
        self.hub.wait_for(readiness, "is ready, without a taint", |it| it == "ClusterReady");
        wire
    }

    /// A directory for the test's own files.
    pub fn dir(&self) -> &Path {
        self.setup.dir()
    }

    /// The data directory.
    pub fn data(&self) -> PathBuf {
        self.setup.data()
    }
}

impl Hub {
    /// Starts a hub with more arguments, and waits until it serves.
    #[track_caller]
    pub fn start(args: &[&str]) -> Self {
        Setup::new(args).hub()
    }

    /// Like `start`, for a test that runs kubectl. On `None` the test returns.
    #[track_caller]
    pub fn or_skip(args: &[&str]) -> Option<Self> {
        Some(Setup::or_skip(args)?.hub())
    }

    /// Kills the hub if it runs, and starts it with its present data directory, at the same port.
    #[track_caller]
    pub fn restart(&mut self) {
        self.process.kill().expect("the hub ends");
        self.process = self.setup.run_hub();
    }

    /// Asks the hub to stop, and waits until it has ended without an error.
    #[track_caller]
    pub fn stop(&mut self) {
        self.process.terminate().expect("the hub runs");
        let status = self.process.wait_exit(SOON).expect("a child").expect("the hub ends");
        assert!(status.success(), "{status}: {}", self.process.log_tail(20));
    }

    /// The port of the API.
    pub fn port(&self) -> u16 {
        self.setup.port
    }

    /// Adds a cluster that the hub dials.
    #[track_caller]
    pub fn join(&self, name: &str, kubeconfig: &Path) {
        Printed::of(
            self.api.kogge_command().args(["join", name, "--cluster-kubeconfig"]).arg(kubeconfig),
        )
        .ok();
    }

    /// Returns the arguments of the `kogge agent` command that `kogge token create` prints.
    #[track_caller]
    pub fn token(&self, args: &[&str]) -> Vec<String> {
        let printed = self.api.kogge([&["token", "create"], args].concat()).ok();
        assert_eq!(printed.lines().count(), 1, "{printed}");
        printed.split_whitespace().skip(1).map(str::to_owned).collect()
    }

    /// Like `token`, for an agent that listens only on loopback.
    #[track_caller]
    pub fn local_token(&self, cluster: &str) -> Vec<String> {
        [self.token(&[cluster]), vec!["--gossip-address=127.0.0.1:0".to_owned()]].concat()
    }

    /// A directory for the test's own files.
    pub fn dir(&self) -> &Path {
        self.setup.dir()
    }

    /// The data directory.
    pub fn data(&self) -> PathBuf {
        self.setup.data()
    }
}

/// Starts `kogge agent` for a cluster, with the data directory `dir`. `args` are those of
/// [`Hub::token`], or only `agent` for a restart.
pub fn agent(dir: &Path, kubeconfig: &Path, args: &[String]) -> Process {
    let mut command = kogge();
    command.args(args).arg("--kubeconfig").arg(kubeconfig).arg("--data-dir").arg(dir);
    Process::spawn("agent", command, &dir.with_extension("log"), Leash::Watchdog)
        .expect("kogge starts")
}
