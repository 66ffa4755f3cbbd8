//! Sends requests to the API of one cluster.

use std::{io, sync::Arc, time::Duration};

use bytes::Bytes;
use futures::{FutureExt as _, StreamExt as _, future::BoxFuture, stream};
use http::{Method, Request, Response, StatusCode, header};
use http_body_util::{BodyExt as _, LengthLimitError, Limited};
use hyper::upgrade;
use kogge_apiserver::{Body, Permit, Permits, User, request_id, serve::Draining, status::Failure};
use kogge_client::{
    Client,
    forward::{ResponseBody, splice},
};
use kogge_model::chain;
use kogge_placement::trust::Exclusion;
use tokio::{
    sync::watch,
    time::{Instant, timeout},
};

use super::{Rules, headers, read_only};

/// The time limit for the headers of a response. Kubernetes gives admission webhooks 34 s.
const RESPONSE_TIMEOUT: Duration = Duration::from_secs(40);

/// The time that a request waits for a connection, for example after a restart of the hub.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(3);

/// The time in which a new agent is expected after a handover.
const HANDOVER_TIME: Duration = Duration::from_mins(1);

/// `Retry-After` during a handover. kubectl tries ten times, which then covers [`HANDOVER_TIME`].
const HANDOVER_RETRY_SECONDS: u32 = 5;

/// The open requests of all users to one cluster.
const MAX_OPEN: usize = 5000;

/// [`MAX_OPEN`] for requests through a relay, which must keep streams free for the agent.
const MAX_OPEN_RELAYED: usize = 200;

/// The reason why a cluster does not count for a role in a namespace. It takes these two names.
pub type Exclusions = Arc<dyn Fn(&str, &str) -> Option<Exclusion> + Send + Sync>;

pub struct ClusterApi {
    pub name: String,
    state: watch::Sender<State>,
    direct: Arc<Permits>,
    relayed: Arc<Permits>,
    rules: Arc<Rules>,
}

#[derive(Default)]
struct State {
    client: Option<Client>,
    /// Counts the clients, so that the end of an old one does not remove its successor.
    generation: u64,
    facts: Facts,
    /// Set from an agent's announcement that it ends until the next agent serves requests.
    handover_since: Option<Instant>,
    /// Whether `client` is that of the agent which ends.
    is_leaving: bool,
}

impl State {
    fn is_handing_over(&self) -> bool {
        self.handover_since.is_some_and(|it| it.elapsed() < HANDOVER_TIME)
    }

    /// After a long handover the cluster has an outage, until the new agent's first report.
    fn end_handover_if_served(&mut self) {
        if !self.is_leaving && self.facts.outage.is_none() {
            self.handover_since = None;
        }
    }
}

/// The parts of a Cluster that matter for requests.
#[derive(Default)]
pub(super) struct Facts {
    /// The reason why requests would fail, if there is one.
    pub outage: Option<String>,
    pub is_relayed: bool,
    /// The reason why the cluster takes no writes, if there is one.
    pub read_only: Option<String>,
    /// Users read with kogge's own account, since that may impersonate nobody.
    pub lends_account: bool,
}

/// The cluster is reached with one client until this is dropped or replaced.
pub struct Connection {
    state: watch::Sender<State>,
    generation: u64,
}

impl Connection {
    pub fn is_current(&self) -> bool {
        self.state.borrow().generation == self.generation
    }
}

impl Drop for Connection {
    fn drop(&mut self) {
        self.state
            .send_if_modified(|it| it.generation == self.generation && it.client.take().is_some());
    }
}

impl ClusterApi {
    pub(super) fn new(name: &str, rules: Arc<Rules>) -> Self {
        let direct = Permits::new(MAX_OPEN);
        let relayed = Permits::new(MAX_OPEN_RELAYED);
        Self { name: name.to_owned(), state: watch::Sender::default(), direct, relayed, rules }
    }

    pub(super) fn set_facts(&self, facts: Facts) {
        self.state.send_if_modified(|state| {
            let has_changed = state.facts.outage != facts.outage;
            state.facts = facts;
            state.end_handover_if_served();
            has_changed
        });
    }

    /// Ends all requests and the connection, since the Cluster is deleted.
    pub(super) fn close(&self) {
        self.state.send_modify(|state| {
            state.facts.outage = Some("it has left the fleet".to_owned());
            state.client = None;
            state.generation += 1;
            state.handover_since = None;
        });
    }

    /// Sends later requests with `client`, which has the agent's credentials.
    pub fn connect(&self, client: Client) -> Connection {
        let mut generation = 0;
        self.state.send_modify(|state| {
            generation = state.generation + 1;
            state.client = Some(client);
            state.generation = generation;
            state.is_leaving = false;
            state.end_handover_if_served();
        });
        Connection { state: self.state.clone(), generation }
    }

    /// Keeps new requests for the next agent, since the present one ends. A request that still
    /// fails gets `Retry-After`.
    pub fn begin_handover(&self) {
        self.state.send_if_modified(|state| {
            state.handover_since = Some(Instant::now());
            state.is_leaving = true;
            false
        });
    }

    /// Returns at the next change of the connection or of the outage.
    pub async fn changed(&self) {
        // The sender lives as long as `self`.
        let _ = self.state.subscribe().changed().await;
    }

    /// GETs JSON with the agent's own rights. Only for the kinds of the fleet view and metrics.
    pub async fn read(&self, path: &str) -> Result<Response<Body>, Failure> {
        self.get(Request::get(path)).await
    }

    /// Like [`Self::read`], for the kinds of the fleet view that only instances add to.
    pub async fn read_as_agent(&self, path: &str) -> Result<Response<Body>, Failure> {
        self.get(Request::get(path).header(kogge_client::forward::AS_AGENT, "true")).await
    }

    async fn get(&self, request: http::request::Builder) -> Result<Response<Body>, Failure> {
        let request = request.header(header::ACCEPT, "application/json");
        let request = request.body(Bytes::new()).map_err(|it| Failure::bad_request(chain(&it)))?;
        self.stream(request).await
    }

    /// Sends a request of the hub itself as it is. The response ends with an error at an outage.
    pub(super) async fn stream(&self, request: Request<Bytes>) -> Result<Response<Body>, Failure> {
        Ok(self.send(request).await?.map(|body| streamed(body, self.interruption(None), None)))
    }

    /// Waits briefly for a connection. Fails if there is none, or the cluster has an outage.
    pub async fn connected(&self) -> Result<(), Failure> {
        tokio::select! {
            biased;
            why = self.interruption(None) => Err(self.unavailable(&why)),
            client = self.client() => client.map(drop),
        }
    }

    /// Sends a request as `user`, to a path and query of the cluster. Streams the response, and
    /// connects both sides after an upgrade.
    pub async fn forward(
        &self,
        user: &User,
        target: &str,
        mut request: Request<Bytes>,
    ) -> Result<Response<Body>, Failure> {
        let permit = self.permit(user)?;
        let interruption = self.interruption(request.extensions().get().cloned());
        let caller = upgrade::on(&mut request);
        let outgoing = Request::builder().method(request.method()).uri(target);
        let outgoing = outgoing.body(request.body().clone());
        let mut outgoing = outgoing.map_err(|it| Failure::bad_request(chain(&it)))?;
        outgoing.headers_mut().clone_from(request.headers());
        self.refuse_change(&outgoing)?;
        let lends_account = self.state.borrow().facts.lends_account;
        *outgoing.headers_mut() = if lends_account {
            let is_withheld = |it: &str| self.rules.withholds(&self.name, it);
            read_only::authorize(&outgoing, user, self.rules.authorizer(), &is_withheld)?;
            headers::of_read(request.headers())
        } else {
            headers::of_request(request.headers(), user, &|it| self.is_reserved(it))?
        };
        let response = self.send(outgoing).await;
        self.log(user, target, &request, &response);
        let mut response = response?;
        if response.status() == StatusCode::FORBIDDEN && lends_account {
            return Err(read_only::outside_role(&self.name, target));
        }
        let is_upgrade = response.status() == StatusCode::SWITCHING_PROTOCOLS;
        *response.headers_mut() = headers::of_response(response.headers(), is_upgrade);
        if !is_upgrade {
            return Ok(response.map(|body| streamed(body, interruption, Some(permit))));
        }
        let cluster = upgrade::on(&mut response);
        tokio::spawn(async move {
            let _permit = permit;
            tokio::select! {
                () = splice(caller, cluster) => {}
                _ = interruption => {}
            }
        });
        Ok(response.map(|_| Body::empty()))
    }

    fn refuse_change(&self, request: &Request<Bytes>) -> Result<(), Failure> {
        match &self.state.borrow().facts.read_only {
            Some(why) if !read_only::is_read(request) => Err(Failure::forbidden(why.clone())),
            _ => Ok(()),
        }
    }

    /// Logs a forwarded request without its query, which has the command of `kubectl exec`.
    fn log(
        &self,
        user: &User,
        target: &str,
        given: &Request<Bytes>,
        response: &Result<Response<ResponseBody>, Failure>,
    ) {
        let request = given.headers().get(request_id::HEADER).and_then(|it| it.to_str().ok());
        let cluster = &*self.name;
        let user = &*user.name;
        let method = given.method().as_str();
        let path = target.split('?').next();
        let code = response.as_ref().map_or_else(|it| it.code, |it| it.status().as_u16());
        let error = response.as_ref().err().map(|it| it.message.as_str());
        macro_rules! line {
            ($level:ident) => {
                tracing::$level!(
                    cluster,
                    path,
                    method,
                    code,
                    user,
                    request,
                    error,
                    "forwarded a request"
                )
            };
        }
        let is_read = given.method().is_safe() && !given.headers().contains_key(header::UPGRADE);
        if is_read { line!(debug) } else { line!(info) }
    }

    async fn send(&self, request: Request<Bytes>) -> Result<Response<ResponseBody>, Failure> {
        self.refuse_change(&request)?;
        let may_repeat = may_repeat(&request);
        let mut is_sent = false;
        let sent = async {
            let client = self.client().await?;
            is_sent = true;
            let response = timeout(RESPONSE_TIMEOUT, client.forward(request)).await;
            let response = response.map_err(|_| self.too_slow(RESPONSE_TIMEOUT))?;
            response.map_err(|it| self.unavailable(&it.fault.to_string()))
        };
        let response = tokio::select! {
            biased;
            why = self.interruption(None) => Err(self.unavailable(&why)),
            response = sent => response,
        };
        let response = response.map_err(|failure| Failure {
            retry_after_seconds: failure.retry_after_seconds.filter(|_| may_repeat || !is_sent),
            ..failure
        })?;
        // A caller would take status 401 for a refusal of its own credentials.
        if response.status() == StatusCode::UNAUTHORIZED {
            return Err(self.unavailable("it refuses kogge's credentials"));
        }
        Ok(response)
    }

    /// Waits briefly for the client that has the agent's credentials.
    pub async fn client(&self) -> Result<Client, Failure> {
        let mut state = self.state.subscribe();
        let is_usable =
            |it: &State| it.client.is_some() && !(it.is_leaving && it.is_handing_over());
        let connected = timeout(CONNECT_TIMEOUT, state.wait_for(is_usable)).await;
        let client = connected.ok().and_then(|it| it.ok()?.client.clone());
        client.ok_or_else(|| {
            self.unavailable("its agent is not connected, or is too old to forward requests")
        })
    }

    fn is_reserved(&self, namespace: &str) -> bool {
        matches!((self.rules.exclusions)(&self.name, namespace), Some(Exclusion::Reserved(_)))
    }

    /// Counts an open request of a user, until the permit is dropped. `forward` does this itself.
    pub fn permit(&self, user: &User) -> Result<Permit, Failure> {
        let permits =
            if self.state.borrow().facts.is_relayed { &self.relayed } else { &self.direct };
        permits.acquire(&user.name).ok_or_else(|| {
            let message = format!("too many requests to cluster {} are open", self.name);
            Failure {
                retry_after_seconds: Some(1),
                ..Failure::new(429, "TooManyRequests", message)
            }
        })
    }

    /// Returns the reason as soon as the cluster has an outage, the hub stops, or the right ends.
    fn interruption(&self, draining: Option<Draining>) -> BoxFuture<'static, String> {
        let mut state = self.state.subscribe();
        let outage = async move {
            let state = state.wait_for(|it| it.facts.outage.is_some()).await;
            state.ok().and_then(|it| it.facts.outage.clone()).unwrap_or_default()
        };
        let Some(draining) = draining else { return outage.boxed() };
        Box::pin(async move {
            tokio::select! {
                why = outage => why,
                why = draining.interrupted() => why,
            }
        })
    }

    pub fn unavailable(&self, why: &str) -> Failure {
        let is_handing_over = self.state.borrow().is_handing_over();
        let why = if is_handing_over { "its agent is being replaced" } else { why };
        let message = format!("cluster {} is unavailable: {why}", self.name);
        Failure {
            retry_after_seconds: is_handing_over.then_some(HANDOVER_RETRY_SECONDS),
            ..Failure::new(503, "ServiceUnavailable", message)
        }
    }

    pub fn too_slow(&self, limit: Duration) -> Failure {
        let message = format!("cluster {} did not answer within {} s", self.name, limit.as_secs());
        Failure::new(504, "Timeout", message)
    }

    /// Reads a response of this cluster into memory. Fails with 413 if it exceeds `limit` bytes.
    pub async fn collect(&self, body: Body, limit: usize) -> Result<Bytes, Failure> {
        let collected = timeout(RESPONSE_TIMEOUT, Limited::new(body, limit).collect()).await;
        match collected.map_err(|_| self.too_slow(RESPONSE_TIMEOUT))? {
            Ok(collected) => Ok(collected.to_bytes()),
            Err(error) if error.is::<LengthLimitError>() => Err(self.too_large(limit)),
            Err(error) => Err(self.unavailable(&chain(&*error))),
        }
    }

    pub fn too_large(&self, limit: usize) -> Failure {
        let message = format!("cluster {} sent more than {} MiB", self.name, limit >> 20);
        Failure::new(413, "RequestEntityTooLarge", message)
    }
}

/// Whether a request that may have arrived can be sent again without harm.
fn may_repeat(request: &Request<Bytes>) -> bool {
    let is_upgrade = request.headers().contains_key(header::UPGRADE);
    let is_eviction =
        request.method() == Method::POST && request.uri().path().ends_with("/eviction");
    request.method().is_idempotent() && !is_upgrade || is_eviction
}

/// Passes a body on. An interruption is an error, so that no client takes half a log for a whole one.
fn streamed(
    body: ResponseBody,
    interruption: BoxFuture<'static, String>,
    permit: Option<Permit>,
) -> Body {
    let state = (body.into_data_stream(), interruption, permit);
    Body::try_stream(stream::try_unfold(state, |(mut chunks, mut interruption, permit)| async {
        let chunk = tokio::select! {
            chunk = chunks.next() => chunk.transpose().map_err(io::Error::other)?,
            why = &mut interruption => return Err(io::Error::other(why)),
        };
        Ok(chunk.map(|it| (it, (chunks, interruption, permit))))
    }))
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Returns a client whose requests get a status. Without one, its connection breaks.
    fn agent(status: Option<u16>) -> Client {
        kogge_client::from_service(tower::service_fn(move |_| async move {
            let response = Response::builder().status(status.ok_or("closed")?);
            Ok::<_, &str>(response.body(ResponseBody::empty()).unwrap())
        }))
    }

    /// Returns the status of a POST, and its `Retry-After`.
    async fn post(api: &ClusterApi, path: &str) -> (u16, Option<u32>) {
        match api.send(Request::post(path).body(Bytes::new()).unwrap()).await {
            Ok(response) => (response.status().as_u16(), None),
            Err(failure) => (failure.code, failure.retry_after_seconds),
        }
    }

    #[tokio::test(start_paused = true)]
    async fn requests_wait_for_the_next_agent_during_a_handover() {
        let api = ClusterApi::new("eu", Rules::new(Arc::new(|_, _| None)));
        let _old = api.connect(agent(Some(200)));
        api.begin_handover();
        assert_eq!(post(&api, "/pods").await, (503, Some(HANDOVER_RETRY_SECONDS)));
        let (held, new) =
            tokio::join!(post(&api, "/pods"), async { api.connect(agent(Some(201))) });
        assert_eq!(held, (201, None));
        drop(new);
        assert_eq!(post(&api, "/pods").await, (503, None), "this agent announced nothing");
    }

    #[tokio::test(start_paused = true)]
    async fn request_in_flight_is_repeated_only_if_that_is_harmless() {
        for (path, retry) in [("/pods/a/eviction", Some(HANDOVER_RETRY_SECONDS)), ("/pods", None)] {
            let api = ClusterApi::new("eu", Rules::new(Arc::new(|_, _| None)));
            let _old = api.connect(agent(None));
            let (failed, ()) = tokio::join!(post(&api, path), async { api.begin_handover() });
            assert_eq!(failed, (503, retry));
        }
    }
}
