//! Serves HTTP/1.1 and HTTP/2 over TLS, with a graceful shutdown.
//!
//! Reading order: this file (the server and the path of a request), `connections`, `idle`,
//! `limits`, `sending`, `tls`; `replica` and `forwarder` for several servers over one store.

mod connections;
mod forwarder;
mod idle;
mod limits;
mod replica;
mod sending;
mod tls;

use std::{net::SocketAddr, sync::Arc};

use futures::future::BoxFuture;
use http::{Request, Response, StatusCode, Uri, request::Parts};
pub use hyper::body::Incoming;
use tokio::{
    net::TcpListener,
    sync::watch,
    task::JoinHandle,
    time::{Instant, timeout},
};

use self::{
    forwarder::{Caller, Forwarder},
    idle::Authenticated,
    limits::Slots,
    replica::Placed,
    tls::Acceptors,
};
pub use self::{
    forwarder::{REPLICA_NAME, reaches_replica},
    limits::Limits,
    replica::Replication,
    tls::{CertificateFiles, TlsConfig, TlsError},
};
pub use crate::draining::Draining;
use crate::{
    audit::{self, Notes, Remote},
    authn::{
        Authenticators, CertifiedUser, Credential, TokenAuthenticator, accounts::AccountTokens,
        oidc::Oidc,
    },
    body::Body,
    controllers::{root_ca, token_secrets},
    in_flight::{InFlight, Permit, with_permit},
    metrics::Limit,
    pki::CurrentAuthority,
    receive,
    request::RequestInfo,
    request_id::RequestId,
    response,
    server::ApiServer,
    status::Failure,
    user::{ANONYMOUS, User},
};

/// Additional HTTP paths next to the Kubernetes API.
pub trait ExtraRoutes: Send + Sync {
    /// Whether the path belongs to these routes. The API server handles all others.
    fn owns_path(&self, path: &str) -> bool;

    /// Decides on a request before its body is read. `user` is authenticated or anonymous, or the
    /// user that the caller impersonates. The hooks of the admission have accepted it.
    fn authorize(&self, user: &User, head: &Parts) -> Result<Limited, Failure>;

    /// Answers an authorized request.
    fn answer(
        &self,
        user: Arc<User>,
        request: Request<Incoming>,
    ) -> BoxFuture<'static, Result<Response<Body>, Failure>>;
}

/// The limit of concurrent requests that applies to a request of [`ExtraRoutes`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Limited {
    /// The limit of the Kubernetes API.
    ByServer,
    /// The route has a limit of its own, or holds no memory for a request.
    ByRoute,
}

/// Replaces a short form of a URI, before the audit log and the authorization see it.
pub type Alias = fn(&Uri) -> Option<Uri>;

/// The additions of an embedder to a listening server.
#[derive(Clone, Default)]
pub struct Extensions {
    /// Authenticators for bearer tokens.
    pub tokens: Vec<Arc<dyn TokenAuthenticator>>,
    /// With an authority, ServiceAccounts get tokens. After its rotation the server issues its own
    /// certificate for `server_names`.
    pub token_authority: Option<CurrentAuthority>,
    pub server_names: Vec<String>,
    pub oidc: Option<Arc<Oidc>>,
    pub extra_routes: Option<Arc<dyn ExtraRoutes>>,
    pub alias: Option<Alias>,
    pub limits: Limits,
    /// A certificate for names that the server's own certificate lacks.
    pub other_certificate: Option<CertificateFiles>,
    /// Makes the server a follower, until [`Serving::promote`]. It needs `token_authority`.
    pub replication: Option<Replication>,
}

/// A listening server. Dropping it stops it immediately; [`Serving::stop`] lets requests finish.
pub struct Serving {
    address: SocketAddr,
    stopping: watch::Sender<bool>,
    task: JoinHandle<()>,
    context: watch::Sender<Arc<Context>>,
    /// The settings at the start.
    started: Box<(TlsConfig, Extensions)>,
}

impl Serving {
    pub fn address(&self) -> SocketAddr {
        self.address
    }

    /// Answers further requests with the leader's server, and with the tokens, routes and alias of
    /// `extensions`. Open watches go on.
    pub fn promote(&self, server: ApiServer, extensions: Extensions) {
        let (mut tls, started) = (*self.started).clone();
        let Extensions { tokens, extra_routes, alias, .. } = extensions;
        let extensions = Extensions { tokens, ..started };
        tls.client_authority_pem =
            extensions.token_authority.as_ref().map(|it| it.get().trusted_pem());
        let authenticators = start_authentication(&server, &tls, &extensions, false);
        self.context.send_modify(|context| {
            let before = Context::clone(context);
            *context = Arc::new(Context {
                server,
                authenticators,
                extra_routes,
                alias,
                is_follower: false,
                ..before
            });
        });
    }

    /// Stops accepting connections, ends watches, and waits some seconds for other requests.
    pub async fn stop(mut self) {
        self.stopping.send_replace(true);
        let _ = (&mut self.task).await;
    }
}

impl Drop for Serving {
    fn drop(&mut self) {
        self.task.abort();
    }
}

#[derive(Clone)]
struct Context {
    server: ApiServer,
    authenticators: Arc<Authenticators>,
    extra_routes: Option<Arc<dyn ExtraRoutes>>,
    alias: Option<Alias>,
    draining: Draining,
    limits: Limits,
    in_flight: InFlight,
    handshakes: Slots,
    /// Connections of anonymous callers.
    anonymous: Slots,
    replication: Option<Replication>,
    is_follower: bool,
    forwarder: Arc<Forwarder>,
}

impl Context {
    fn extra_routes_of(&self, uri: &Uri) -> Option<&Arc<dyn ExtraRoutes>> {
        self.extra_routes.as_ref().filter(|it| it.owns_path(uri.path()))
    }
}

/// Serves on `listener`. Callers authenticate with a client certificate or a bearer token. The
/// authority of client certificates has also signed the server's certificate, so every namespace
/// gets it for its pods.
pub fn listen(
    server: ApiServer,
    listener: TcpListener,
    tls: &TlsConfig,
    tokens: Vec<Arc<dyn TokenAuthenticator>>,
) -> Result<Serving, TlsError> {
    listen_with(server, listener, tls, Extensions { tokens, ..Extensions::default() })
}

/// Serves on `listener` with extensions.
pub fn listen_with(
    server: ApiServer,
    listener: TcpListener,
    tls: &TlsConfig,
    extensions: Extensions,
) -> Result<Serving, TlsError> {
    let acceptor = Acceptors::new(tls, &extensions)?;
    let address = listener.local_addr().map_err(TlsError::Listener)?;
    let (stopping, stop) = watch::channel(false);
    let is_follower = extensions.replication.is_some();
    let authenticators = start_authentication(&server, tls, &extensions, is_follower);
    let started = Box::new((tls.clone(), extensions.clone()));
    let Extensions { extra_routes, alias, limits, replication, token_authority, .. } = extensions;
    let (handshakes, anonymous) = limits::unauthenticated(&limits);
    let context = Context {
        server,
        authenticators,
        extra_routes,
        alias,
        draining: Draining::new(stop),
        limits,
        in_flight: InFlight::new(
            limits.max_requests_inflight,
            limits.max_mutating_requests_inflight,
        ),
        handshakes,
        anonymous,
        replication,
        is_follower,
        forwarder: Arc::new(Forwarder::new(token_authority)),
    };
    let (context, contexts) = watch::channel(Arc::new(context));
    let task = tokio::spawn(connections::accept_all(listener, acceptor, contexts));
    Ok(Serving { address, stopping, task, context, started })
}

/// Also starts the controllers that publish the authority and the tokens, unless `is_follower`.
fn start_authentication(
    server: &ApiServer,
    tls: &TlsConfig,
    extensions: &Extensions,
    is_follower: bool,
) -> Arc<Authenticators> {
    let serving = &tls.identity.certificate_pem;
    let authority = tls.client_authority_pem.as_deref();
    server.state.metrics.listener.record_certificates(serving, authority);
    if let Some(authority) = authority.filter(|_| !is_follower) {
        root_ca::start(server, authority, extensions.token_authority.clone());
    }
    let authenticators = Arc::new(Authenticators {
        store: server.store().clone(),
        now: server.state.config.now,
        expiry_grace_group: tls.expiry_grace_group.clone(),
        authority: extensions.token_authority.clone(),
        tokens: extensions.tokens.clone(),
        accounts: extensions.token_authority.as_ref().map(AccountTokens::new),
        oidc: extensions.oidc.clone(),
    });
    // The first listener of a server issues and reviews its tokens.
    if server.state.authenticators.set(authenticators.clone()).is_ok()
        && !is_follower
        && let Some(authority) = &extensions.token_authority
    {
        token_secrets::start(server, authority);
    }
    authenticators
}

/// Answers one request, or lets the leader do so. Sets `authenticated` when the caller is
/// authenticated.
async fn answer(
    contexts: watch::Receiver<Arc<Context>>,
    mut caller: Caller,
    authenticated: &Authenticated,
    mut request: Request<Incoming>,
) -> Response<Body> {
    let mut context = contexts.borrow().clone();
    if let Some(replication) = &context.replication {
        let has_token = request.headers().contains_key(http::header::AUTHORIZATION);
        match Box::pin(replica::place(replication, contexts, &mut caller, request)).await {
            Placed::Here(current, placed) => (context, request) = (current, placed),
            Placed::Answered(response) => {
                if has_token && response.status().is_success() {
                    authenticated.set();
                }
                return response;
            }
        }
        if let Some((peer, authority)) =
            caller.peer.as_ref().zip(context.authenticators.authority.as_ref())
        {
            authority.record_connection(&peer.user.name, &peer.anchors);
            authenticated.set();
        }
    }
    request.extensions_mut().insert(Remote(caller.address));
    answer_here(&context, caller.peer.as_ref(), authenticated, request).await
}

async fn answer_here(
    context: &Context,
    peer: Option<&Arc<CertifiedUser>>,
    authenticated: &Authenticated,
    mut request: Request<Incoming>,
) -> Response<Body> {
    if let Some(uri) = context.alias.and_then(|it| it(request.uri())) {
        *request.uri_mut() = uri;
    }
    let method = request.method().clone();
    let uri = request.uri().clone();
    let started = Instant::now();
    let id = RequestId::assign(&mut request);
    let caller = match request.extensions_mut().remove() {
        Some(replica::Authenticated(user)) => Ok(user),
        None => context.authenticators.authenticate(request.headers(), peer).await,
    };
    let credential = Credential::of(&context.authenticators, request.headers(), peer);
    request.extensions_mut().insert(context.draining.with(credential.clone()));
    if let Some(credential) = credential {
        request.extensions_mut().insert(credential);
    }
    let user = caller.as_ref().ok().cloned();
    let audited = audit::begin(context.server.audit(), caller.as_deref().ok(), &mut request);
    if let (Err(reason), Some(notes)) = (&caller, request.extensions().get::<Notes>()) {
        notes.refused_login(reason, peer.map(|it| &*it.user));
    }
    let caller = caller.map_err(|_| Failure::unauthorized());
    if peer.is_none() && caller.as_ref().is_ok_and(|it| it.name != ANONYMOUS) {
        authenticated.set();
    }
    let answer = timeout(context.limits.request_timeout, route(context, caller, request)).await;
    let metrics = &context.server.state.metrics;
    let answer = answer.unwrap_or_else(|_| {
        metrics.listener.record_refusal(Limit::Timeout);
        Err(Failure::timeout())
    });
    let is_counted = answer.is_ok() && context.extra_routes_of(&uri).is_none();
    let answer = answer.unwrap_or_else(|failure| response::failure(&failure, false));
    // The API server counts the requests that it answers.
    if !is_counted {
        metrics.requests.record_unrouted(&method, &uri, answer.status().as_u16(), started);
    }
    if let Some(log) = context.server.state.request_log.get() {
        log.answered(&method, &uri, &id, user.as_deref(), answer.status());
    }
    id.add_to(audit::answered(audited, answer))
}

async fn route(
    context: &Context,
    caller: Result<Arc<User>, Failure>,
    mut request: Request<Incoming>,
) -> Result<Response<Body>, Failure> {
    let caller = match caller {
        Ok(caller) => caller,
        Err(refusal) => return refuse(request, refusal).await,
    };
    request.extensions_mut().insert(context.in_flight.clone());
    let Some(routes) = context.extra_routes_of(request.uri()) else {
        return Ok(context.server.handle(caller, request).await);
    };
    let (head, body) = request.into_parts();
    let admitted = admit(&context.server, &**routes, &caller, &head);
    let request = Request::from_parts(head, body);
    let (user, permit) = match admitted {
        Ok(it) => it,
        Err(refusal) => return refuse(request, refusal).await,
    };
    let notes = request.extensions().get::<Notes>().cloned();
    let answer = routes.answer(user.clone(), request).await;
    // A route also checks the rights on the objects that the body names.
    let code = answer.as_ref().map_or_else(|it| it.code, |it| it.status().as_u16());
    if let Some(notes) = notes.filter(|_| code == StatusCode::FORBIDDEN) {
        notes.decided(&caller, &user, None);
    }
    Ok(with_permit(answer?, permit))
}

/// Authorizes and counts a request of the extra routes. Returns the effective user.
fn admit(
    server: &ApiServer,
    routes: &dyn ExtraRoutes,
    caller: &Arc<User>,
    head: &Parts,
) -> Result<(Arc<User>, Option<Permit>), Failure> {
    let user = server.impersonate(caller.clone(), &head.headers)?;
    let info = RequestInfo::other(&head.method, head.uri.path());
    let mut hooks = server.state.config.admission.iter();
    let limited = hooks.try_for_each(|it| it.authorize(&user, &info));
    let limited = limited.and_then(|()| routes.authorize(&user, head));
    if let Some(notes) = head.extensions.get::<Notes>() {
        let reason = || server.reason(&user, &head.method, &info.path);
        notes.decided(caller, &user, limited.is_ok().then(reason));
    }
    let permit = match limited? {
        Limited::ByServer => server.admit(&user, &info, head)?,
        Limited::ByRoute => None,
    };
    Ok((user, permit))
}

async fn refuse<T>(request: Request<Incoming>, refusal: Failure) -> Result<T, Failure> {
    let (parts, body) = request.into_parts();
    receive::discard(&parts, body).await;
    Err(refusal)
}
