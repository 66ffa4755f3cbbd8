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

use futures::{StreamExt as _, future, stream};
use kogge_testkit::{Hub, SOON, kube::SharedCluster, wait_until_async};
use kube::Client;
use tokio::runtime::Runtime;

use self::{
    known::Difference,
    reviews::Question,
    server::{Answer, Call, Server, ask},
};

const ROLES: &str = include_str!("roles.yaml");

/// The number of requests at the same time.
const CONCURRENCY: usize = 16;

/// A hub and a real server with the roles. All requests only read, so the tests share the server.
pub struct Servers {
    pub real: Server,
    pub hub: Server,
    pub runtime: Runtime,
    _processes: (SharedCluster, Hub),
}

impl Servers {
    /// `None` without kubectl or the real server.
    pub fn or_skip() -> Option<Self> {
        let cluster = SharedCluster::or_skip()?;
        let running = Hub::start(&[]);
        running.api.apply(ROLES);
        // An apply would put back the rules of an aggregated role, while another test uses it.
        let created = cluster.api.kubectl_with("create", ROLES);
        assert!(created.err.lines().all(|it| it.contains("AlreadyExists")), "{created:?}");
        let runtime = Runtime::new().expect("a runtime");
        let real = runtime.block_on(Server::open(&cluster.api.kubeconfig, &cluster.pki()));
        let hub = runtime
            .block_on(Server::open(&running.api.kubeconfig, &running.data().join("hub/pki")));
        for server in [&real, &hub] {
            runtime.block_on(knows_all_roles(server));
        }
        Some(Self { real, hub, runtime, _processes: (cluster, running) })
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
