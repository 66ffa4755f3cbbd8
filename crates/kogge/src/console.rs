//! Starts the console: on loopback for one user, or at `/ui` of a hub for a team.

use std::{
    future::pending,
    net::{Ipv4Addr, SocketAddr},
    sync::{Arc, OnceLock},
};

use anyhow::{Context as _, anyhow};
use futures::{FutureExt as _, StreamExt as _, future::BoxFuture};
use http::{Request, Response, request::Parts};
use kogge_apiserver::{
    Body, User,
    serve::{Draining, Extensions, ExtraRoutes, Incoming, Limited},
    status::Failure,
};
use kogge_client::{Client, ConnectError, Credentials, kubeconfig_files::Access};
use kogge_survey::contexts::Contexts;
use kogge_web::{Connect, Console, Oidc};
use tokio::{net::TcpListener, task::JoinSet};

use crate::{
    clock,
    serving::{self, Endpoint, Port},
    trial::Trial,
};

/// The default port on loopback. The hub and the clusters of `kogge up` have the following ones.
pub const PORT: u16 = 6442;

/// A console on loopback. It stops when it is dropped.
pub struct Local {
    /// The address of the console, with the one-time key.
    pub url: String,
    _task: JoinSet<()>,
    trial: Option<Trial>,
}

impl Local {
    pub async fn start(access: &Access, port: Port) -> anyhow::Result<Self> {
        Self::of_hub(access.client().await?, access.namespace.as_deref(), port).await
    }

    /// `namespace` is that of the user's context.
    pub async fn of_hub(hub: Client, namespace: Option<&str>, port: Port) -> anyhow::Result<Self> {
        let (listener, address) = listen(port).await?;
        let started = Console::for_user(hub, namespace, address.port(), clock::now).await;
        let (console, key) = started.map_err(|it| anyhow!("could not use the hub: {it}"))?;
        Ok(Self::serve(console, listener, format!("http://{address}/?key={key}"), None))
    }

    /// Starts a read-only trial. It waits only briefly for slow contexts.
    pub async fn of_contexts(contexts: &Contexts, port: Port) -> anyhow::Result<Self> {
        let (listener, address) = listen(port).await?;
        let trial = Box::pin(Trial::start(contexts)).await?;
        let started =
            Console::for_trial(trial.client(), contexts.clone(), address.port(), clock::now).await;
        let (console, key) = started.map_err(|it| anyhow!("could not start the trial: {it}"))?;
        Ok(Self::serve(console, listener, format!("http://{address}/?key={key}"), Some(trial)))
    }

    pub async fn stop(self) {
        if let Some(trial) = self.trial {
            trial.stop().await;
        }
    }

    fn serve(console: Console, listener: TcpListener, url: String, trial: Option<Trial>) -> Self {
        let mut task = JoinSet::new();
        task.spawn(console.serve_on(listener));
        Self { url, _task: task, trial }
    }
}

async fn listen(port: Port) -> anyhow::Result<(TcpListener, SocketAddr)> {
    let listener = serving::bind(Ipv4Addr::LOCALHOST.into(), port).await?;
    let address = listener.local_addr().context("could not read the address of a listener")?;
    Ok((listener, address))
}

/// The console at `/ui` of a hub.
///
/// It connects to the hub's own listener with each user's token. So authentication, limits and the
/// audit log treat it like any other client.
pub struct Team {
    console: Arc<Console>,
    own: Arc<OnceLock<Credentials>>,
}

impl Team {
    pub fn new(oidc: Option<Oidc>) -> Self {
        let own = Arc::new(OnceLock::new());
        Self { console: Arc::new(Console::for_team(connect(own.clone()), oidc, clock::now)), own }
    }

    pub fn add_to(&self, mut extensions: Extensions) -> Extensions {
        let routes = Routes { console: self.console.clone(), others: extensions.extra_routes };
        extensions.extra_routes = Some(Arc::new(routes));
        extensions
    }

    pub fn connect_to(&self, endpoint: &Endpoint) {
        let address =
            SocketAddr::new(serving::reachable(endpoint.address), endpoint.address.port());
        self.own.get_or_init(|| Credentials {
            server: format!("https://{address}"),
            ca: Some(endpoint.admin.ca.clone().into_bytes()),
            ..Credentials::default()
        });
    }
}

fn connect(own: Arc<OnceLock<Credentials>>) -> Connect {
    Box::new(move |token| {
        let own =
            own.get().cloned().ok_or_else(|| ConnectError::Client("the hub is starting".into()));
        async move { kogge_client::from_token_without_proxy(&Credentials { token, ..own? }).await }
            .boxed()
    })
}

/// The console, and the hub's other routes.
struct Routes {
    console: Arc<Console>,
    others: Option<Arc<dyn ExtraRoutes>>,
}

impl ExtraRoutes for Routes {
    fn owns_path(&self, path: &str) -> bool {
        Console::owns_path(path) || self.others.as_ref().is_some_and(|it| it.owns_path(path))
    }

    fn authorize(&self, user: &User, head: &Parts) -> Result<Limited, Failure> {
        match self.others.as_ref().filter(|it| it.owns_path(head.uri.path())) {
            Some(others) => others.authorize(user, head),
            None if Console::is_sign_in(head) => Ok(Limited::ByServer),
            // The console checks its sessions. Their requests to the API count for their users.
            None => Ok(Limited::ByRoute),
        }
    }

    fn answer(
        &self,
        user: Arc<User>,
        request: Request<Incoming>,
    ) -> BoxFuture<'static, Result<Response<Body>, Failure>> {
        if let Some(others) = self.others.as_ref().filter(|it| it.owns_path(request.uri().path())) {
            return others.answer(user, request);
        }
        let console = self.console.clone();
        let draining = request.extensions().get::<Draining>().cloned();
        let stopped = async move {
            match draining {
                Some(mut draining) => draining.begun().await,
                None => pending().await,
            }
        };
        let convert = |body| match body {
            kogge_web::Body::Whole(bytes) => Body::whole(bytes),
            kogge_web::Body::Events(events) => Body::stream(events.take_until(stopped)),
        };
        async move { Ok(console.answer(request).await.map(convert)) }.boxed()
    }
}
