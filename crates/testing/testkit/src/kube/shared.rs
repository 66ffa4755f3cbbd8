//! Control planes that several tests use at the same time, each in its own namespaces.
//!
//! `cargo xtask test` starts them once, and passes their kubeconfigs to the tests that its table of
//! tiers names. Any other test, and one that cargo runs, starts them for itself.

use std::{
    collections::{BTreeMap, BTreeSet, btree_map::Entry},
    env,
    ffi::OsString,
    path::{Path, PathBuf},
};

use serde_json::json;

use super::{Cluster, Options};
use crate::{Api, Hub, Process, agent, kubectl};

/// The shared servers.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Plane {
    /// See [`SharedCluster`].
    Cluster,
    /// See [`SharedFleet`].
    Fleet,
}

/// A control plane that no hub may join. Tests may add roles and bindings.
pub struct SharedCluster {
    pub api: Api,
    _own: Option<Running>,
}

/// A hub without policies, and two control planes with schedulers, simulated nodes and metrics. The
/// hub dials `member1`, and the agent of `member2` dials the hub.
pub struct SharedFleet {
    pub hub: Api,
    pub members: [Api; 2],
    _own: Option<Running>,
}

struct Running {
    kubeconfigs: Vec<PathBuf>,
    _processes: Vec<Process>,
    _hub: Option<Hub>,
    _clusters: Vec<Cluster>,
}

impl SharedCluster {
    /// On `None` the test returns: see [`crate::skip::unless`].
    #[track_caller]
    pub fn or_skip() -> Option<Self> {
        let (kubeconfigs, own) = Plane::Cluster.borrow_or_start()?;
        Some(Self { api: Api::at(&kubeconfigs[0]), _own: own })
    }

    /// The folder with `ca.crt` and `ca.key`.
    pub fn pki(&self) -> PathBuf {
        self.api.kubeconfig.with_file_name("pki")
    }
}

impl SharedFleet {
    /// On `None` the test returns: see [`crate::skip::unless`].
    #[track_caller]
    pub fn or_skip() -> Option<Self> {
        let (kubeconfigs, own) = Plane::Fleet.borrow_or_start()?;
        let members = [1, 2].map(|index| Api::at(&kubeconfigs[index]));
        Some(Self { hub: Api::at(&kubeconfigs[0]), members, _own: own })
    }

    /// Creates a namespace on the hub, whose name no other test may use. It becomes the default
    /// namespace of `hub` and `members`.
    #[track_caller]
    pub fn enter_namespace(&mut self, name: &str) {
        self.hub
            .apply(json!({"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": name}}));
        self.hub = self.hub.in_namespace(name);
        self.members = self.members.each_ref().map(|it| it.in_namespace(name));
    }
}

impl Plane {
    /// The environment variable with the kubeconfigs of the running servers.
    fn variable(self) -> &'static str {
        match self {
            Self::Cluster => "KOGGE_SHARED_CLUSTER",
            Self::Fleet => "KOGGE_SHARED_FLEET",
        }
    }

    #[track_caller]
    fn borrow_or_start(self) -> Option<(Vec<PathBuf>, Option<Running>)> {
        kubectl::or_skip(kubectl::Version::V1_37)?;
        if let Some(lent) = env::var_os(self.variable()) {
            return Some((env::split_paths(&lent).collect(), None));
        }
        let own = self.start(&super::or_skip()?).expect("the control planes start");
        Some((own.kubeconfigs.clone(), Some(own)))
    }

    fn start(self, binary: &Path) -> anyhow::Result<Running> {
        if self == Self::Fleet {
            return start_fleet(binary);
        }
        let cluster = Cluster::start(binary, &Options::named("real"))?;
        Ok(Running {
            kubeconfigs: vec![cluster.kubeconfig().to_owned()],
            _processes: Vec::new(),
            _hub: None,
            _clusters: vec![cluster],
        })
    }
}

fn start_fleet(binary: &Path) -> anyhow::Result<Running> {
    let hub = Hub::start(&[]);
    let dialled = Cluster::start(binary, &Options::named("member1").with_scheduler())?;
    let dialling = Cluster::start(binary, &Options::named("member2").with_scheduler())?;
    let processes = vec![
        dialled.sim_nodes(&["--nodes=2", "--metrics"]),
        dialling.sim_nodes(&["--nodes=2", "--metrics"]),
        agent(&hub.dir().join("agent"), dialling.kubeconfig(), &hub.local_token("member2")),
    ];
    hub.join("member1", dialled.kubeconfig());
    for name in ["member1", "member2"] {
        hub.api.shows(["get", "cluster", name], "True");
    }
    let kubeconfigs = [&hub.api.kubeconfig, dialled.kubeconfig(), dialling.kubeconfig()];
    Ok(Running {
        kubeconfigs: kubeconfigs.map(Path::to_owned).into(),
        _processes: processes,
        _hub: Some(hub),
        _clusters: vec![dialled, dialling],
    })
}

/// The running shared servers, for the runner of the tests.
#[derive(Default)]
pub struct SharedPlanes(BTreeMap<Plane, Running>);

impl SharedPlanes {
    /// Starts the servers unless they run, and returns the variable that lends them to a test.
    /// On `None` they could not start. The test then tries that itself, and reports the cause.
    pub fn lend(&mut self, plane: Plane) -> Option<(&'static str, OsString)> {
        let binary = super::binary()?;
        let running = match self.0.entry(plane) {
            Entry::Occupied(running) => running.into_mut(),
            Entry::Vacant(place) => {
                place.insert(std::panic::catch_unwind(|| plane.start(&binary)).ok()?.ok()?)
            }
        };
        Some((plane.variable(), env::join_paths(&running.kubeconfigs).ok()?))
    }

    /// Stops all other servers.
    pub fn retain(&mut self, needed: &BTreeSet<Plane>) {
        self.0.retain(|plane, _| needed.contains(plane));
    }
}
