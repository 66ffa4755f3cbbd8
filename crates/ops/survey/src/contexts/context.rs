//! One context: the sign-in with the user's own credentials, and the first requests.

use std::{
    sync::{Arc, Mutex},
    time::Duration,
};

use futures::future::BoxFuture;
use kogge_checks::{OwnContext, Unread};
use kogge_client::{Client, Fault};
use kogge_model::{
    Resource, locks, names::is_hub_version, object, terminal::printable, text::shorten,
    well_known::KUBE_SYSTEM,
};
use serde_json::Value;
use tokio::{
    sync::{Mutex as AsyncMutex, Semaphore},
    time::{Instant, timeout},
};

/// A command reads several times, and must wait only once for a silent server.
const ANSWER_LIFE: Duration = Duration::from_secs(5);

/// A credential plugin may open a browser, so one that has failed does not run again at once.
const REFUSAL_LIFE: Duration = Duration::from_mins(1);

/// The most characters of a server's message.
const LONGEST_CAUSE: usize = 300;

/// The credential plugins that run at once. The plugins of clouds are large programs.
static PLUGINS: Semaphore = Semaphore::const_new(16);

/// Creates a client, or returns the cause of its failure.
pub(super) type Connect = Box<dyn Fn() -> BoxFuture<'static, Result<Client, String>> + Send + Sync>;

/// The contexts with the same plugin and arguments share this. It is true after a sign-in. The
/// first run is alone, so that the user is asked once, and the others find the plugin's cache.
pub(super) type SignedIn = Arc<AsyncMutex<bool>>;

pub struct Context {
    /// The name in reports.
    pub name: String,
    pub own: OwnContext,
    pub namespace: Option<String>,
    pub(super) login: Login,
    state: AsyncMutex<State>,
    identity: Mutex<Option<Identity>>,
}

pub(super) struct Login {
    /// The names of the context's entries in `clusters` and `users`.
    pub entries: [String; 2],
    pub server: String,
    pub plugin: Option<SignedIn>,
    pub connect: Connect,
}

#[derive(Default)]
struct State {
    client: Option<Client>,
    /// The last outcome, and the time until which it holds.
    last: Option<(Instant, Result<Reached, Unread>)>,
}

#[derive(Clone, PartialEq, Eq)]
pub(super) enum Identity {
    Hub,
    /// The uid of namespace kube-system, if the user may get it.
    Cluster(Option<String>),
}

/// A context whose server answers.
#[derive(Clone)]
pub struct Reached {
    /// It is read-only.
    pub client: Client,
    /// `None` if the user may not get it.
    pub version: Option<String>,
}

impl Context {
    pub(super) fn new(own: OwnContext, namespace: Option<String>, login: Login) -> Self {
        let name = own.name.clone();
        Self {
            name,
            own,
            namespace,
            login,
            state: AsyncMutex::default(),
            identity: Mutex::default(),
        }
    }

    /// Signs in if that is still needed, and checks that the server answers. `limit` is the time
    /// for each of the two.
    pub async fn reach(&self, limit: Duration) -> Result<Reached, Unread> {
        let mut state = self.state.lock().await;
        if let Some((_, last)) = state.last.as_ref().filter(|(until, _)| Instant::now() < *until) {
            return last.clone();
        }
        let client = match state.client.clone() {
            Some(client) => Ok(client),
            None => self.sign_in(limit).await,
        };
        state.client = client.as_ref().ok().cloned();
        let life = if client.is_ok() { ANSWER_LIFE } else { REFUSAL_LIFE };
        let outcome = match client {
            Ok(client) => {
                let outcome = timeout(limit, self.probe(client.clone())).await;
                outcome.unwrap_or_else(|_| Err(late(&client, limit)))
            }
            Err(refusal) => Err(refusal),
        };
        state.last = Some((Instant::now() + life, outcome.clone()));
        outcome
    }

    /// Returns the client, if the last [`Self::reach`] has succeeded.
    pub async fn client_that_answered(&self) -> Option<Client> {
        let state = self.state.lock().await;
        let (_, last) = state.last.as_ref()?;
        Some(last.as_ref().ok()?.client.clone())
    }

    /// The context's own name and its server, by which an Application of Argo CD may address it.
    pub fn known_as(&self) -> String {
        format!("{},{}", self.own.name, kogge_model::secrets::redacted(&self.login.server))
    }

    /// `None` until the server has answered.
    pub(super) fn identity(&self) -> Option<Identity> {
        locks::lock(&self.identity).clone()
    }

    /// Whether the contexts differ only in their names and namespaces.
    pub(super) fn has_entries_of(&self, other: &Self) -> bool {
        self.login.entries == other.login.entries
    }

    pub(super) fn has_server_of(&self, other: &Self) -> bool {
        self.login.server.trim_end_matches('/') == other.login.server.trim_end_matches('/')
    }

    /// Every client of a context comes from here, and so is read-only.
    async fn sign_in(&self, limit: Duration) -> Result<Client, Unread> {
        let Login { plugin, connect, .. } = &self.login;
        let client = match plugin {
            None => connect().await,
            Some(signed_in) => {
                let _turn = PLUGINS.acquire().await;
                let late = || Err(format!("its credential plugin did not end within {limit:?}"));
                timeout(limit, run_plugin(signed_in, connect)).await.unwrap_or_else(|_| late())
            }
        };
        client
            .map(|it| it.read_only())
            .map_err(|why| refused(&format!("The sign-in failed: {why}")))
    }

    async fn probe(&self, client: Client) -> Result<Reached, Unread> {
        let version = match client.raw("/version").await.map_err(|it| it.fault) {
            Ok(body) => Some(git_version(&body).ok_or_else(no_kubernetes)?),
            Err(Fault::Forbidden(_)) => None,
            Err(Fault::NotFound(_)) => return Err(no_kubernetes()),
            Err(fault @ Fault::Unauthorized(_)) => {
                return Err(refused(&format!("The sign-in failed: {fault}")));
            }
            Err(fault) => return Err(no_answer(&format!("Reading failed: {fault}"))),
        };
        let identity = if version.as_deref().is_some_and(is_hub_version) {
            Identity::Hub
        } else {
            let system = client.get_metadata(&Resource::namespaces(), "", KUBE_SYSTEM).await.ok();
            let uid = system.map(|it| object::uid(&it).to_owned());
            Identity::Cluster(uid.filter(|it| !it.is_empty()))
        };
        let mut known = locks::lock(&self.identity);
        // One failed request must not make a duplicate count again.
        if known.is_none() || identity != Identity::Cluster(None) {
            *known = Some(identity);
        }
        Ok(Reached { client, version })
    }
}

async fn run_plugin(signed_in: &SignedIn, connect: &Connect) -> Result<Client, String> {
    let mut has_signed_in = signed_in.lock().await;
    if *has_signed_in {
        drop(has_signed_in);
        return connect().await;
    }
    let client = connect().await;
    *has_signed_in = client.is_ok();
    client
}

fn git_version(body: &str) -> Option<String> {
    let version: Value = serde_json::from_str(body).ok()?;
    Some(shorten(version["gitVersion"].as_str()?, LONGEST_CAUSE))
}

fn late(client: &Client, limit: Duration) -> Unread {
    if client.is_signing_in() {
        return refused(&format!("The login has expired, and its renewal takes over {limit:?}"));
    }
    no_answer(&format!("The API server did not answer within {limit:?}"))
}

fn no_kubernetes() -> Unread {
    no_answer("The server is no API server of Kubernetes")
}

fn no_answer(cause: &str) -> Unread {
    unread(cause, "Check that kubectl reaches the cluster with that context.")
}

fn refused(cause: &str) -> Unread {
    unread(cause, "Sign in until kubectl works with that context, and try again.")
}

fn unread(cause: &str, fix: &str) -> Unread {
    let cause = printable(&shorten(cause, LONGEST_CAUSE));
    Unread { reason: format!("{}.", cause.trim_end_matches('.')), fix: fix.to_owned() }
}
