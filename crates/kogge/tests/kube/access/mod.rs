//! Sends the same requests to the hub and to a real kube-apiserver with the same roles.
//!
//! Reading order: `roles.yaml` and `callers` (users and their rights), `server` (requests as any
//! user), `reviews`, `requests`, `grants` and `others` (the requests), `known` (intended
//! differences). `own` has the callers that only kogge has. `who_can` checks that command.

pub mod callers;
pub mod grants;
pub mod known;
pub mod others;
pub mod own;
pub mod requests;
pub mod reviews;
pub mod server;
mod tests;
pub mod who_can;

use std::{
    path::Path,
    sync::{Arc, Mutex, PoisonError, Weak},
};

use futures::{StreamExt as _, future, stream};
use kogge_testkit::{
    Process, TempDir,
    kube::{self as testbed, Cluster, Options},
    process::Leash,
    wait_until_async,
};
use kube::Client;
use tokio::runtime::Runtime;

use self::{
    known::Difference,
    reviews::Question,
    server::{Answer, Call, Server, ask},
};
use crate::common::{Kubectl, SOON, kogge};

const ROLES: &str = include_str!("roles.yaml");

/// The number of requests at the same time.
const CONCURRENCY: usize = 16;

/// The hub and a real server. Tests that run at the same time share them.
pub struct Servers {
    pub real: Server,
    pub hub: Server,
    pub runtime: Runtime,
    _processes: (Cluster, Process),
    _dir: TempDir,
}

impl Servers {
    /// `None` without kubectl or the real server.
    pub fn or_skip() -> Option<Arc<Self>> {
        static SHARED: Mutex<Weak<Servers>> = Mutex::new(Weak::new());
        let mut shared = SHARED.lock().unwrap_or_else(PoisonError::into_inner);
        if let Some(servers) = shared.upgrade() {
            return Some(servers);
        }
        let servers = Arc::new(start()?);
        *shared = Arc::downgrade(&servers);
        Some(servers)
    }

    /// Sends requests to both servers as their admins, which impersonate the callers.
    pub fn compare(&self, questions: &[(String, Call)], view: fn(&Answer) -> String) -> Compared {
        self.runtime.block_on(compare([&self.real.admin, &self.hub.admin], questions, view))
    }
}

/// The result of a set of requests.
#[derive(Default)]
pub struct Compared {
    pub asked: usize,
    pub differences: Vec<Difference>,
}

impl Compared {
    pub fn and(mut self, more: Self) -> Self {
        self.asked += more.asked;
        self.differences.extend(more.differences);
        self
    }
}

/// Sends requests to a real server and the hub, and compares the parts of the responses that `view`
/// returns.
pub async fn compare(
    [real, hub]: [&Client; 2],
    questions: &[(String, Call)],
    view: fn(&Answer) -> String,
) -> Compared {
    let answers = questions.iter().map(|(what, call)| async move {
        let (real, hub) = future::join(ask(real, call), ask(hub, call)).await;
        Difference { what: what.clone(), real: view(&real), hub: view(&hub) }
    });
    let answers = stream::iter(answers).buffered(CONCURRENCY);
    let differences = answers.filter(|it| future::ready(it.real != it.hub)).collect().await;
    Compared { asked: questions.len(), differences }
}

fn start() -> Option<Servers> {
    let binary = testbed::or_skip()?;
    let dir = tempfile::tempdir().expect("temp dir");
    let (home, data) = (dir.path().join("real"), dir.path().join("hub"));
    let kubectl = Kubectl::or_skip(data.join("kubeconfig"))?;
    let hub = start_hub(dir.path(), &data);
    let options = Options { dir: Some(home.clone()), ..Options::named("real") };
    let cluster = Cluster::start(&binary, &options).expect("a cluster");
    let roles = dir.path().join("roles.yaml");
    std::fs::write(&roles, ROLES).expect("written");
    for kubeconfig in [&kubectl.kubeconfig, cluster.kubeconfig()] {
        let kubectl = Kubectl { binary: kubectl.binary.clone(), kubeconfig: kubeconfig.to_owned() };
        kubectl.ok(&["apply", "-f", roles.to_str().expect("text")]);
    }
    let runtime = Runtime::new().expect("a runtime");
    let (real, hub_server) = runtime.block_on(async {
        let real = Server::open(cluster.kubeconfig(), &home.join("pki")).await;
        let hub = Server::open(&kubectl.kubeconfig, &data.join("hub/pki")).await;
        for server in [&real, &hub] {
            knows_all_roles(server).await;
        }
        (real, hub)
    });
    Some(Servers { real, hub: hub_server, runtime, _processes: (cluster, hub), _dir: dir })
}

fn start_hub(dir: &Path, data: &Path) -> Process {
    let mut command = kogge();
    command.args(["hub", "--port", "0", "--data-dir"]).arg(data);
    let mut hub = Process::spawn("hub", command, &dir.join("hub.log"), Leash::Watchdog)
        .expect("the hub starts");
    hub.wait_log("kogge join", SOON);
    hub
}

/// Waits until a server uses all new roles, since it reads them with one watch for each kind.
async fn knows_all_roles(server: &Server) {
    let last = [
        Question::new("last", "get", "pods", "team-a"),
        Question::new("nobody", "get", "pods", "team-a"),
        Question::new("on-call", "patch", "apps/deployments", "team-a"),
    ];
    for question in last {
        wait_until_async(SOON, &question.to_string(), || async {
            let answer = ask(&server.admin, &question.call()).await;
            (answer.body["status"]["allowed"] == true).then_some(())
        })
        .await;
    }
}
