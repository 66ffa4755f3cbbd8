//! The server, and the path of a request through it.

use std::{pin::pin, sync::Arc};

use bytes::Bytes;
use http::{HeaderMap, Method, Request, Response, StatusCode, request::Parts};
use http_body_util::{BodyExt, Full};
use kogge_store::{Revision, Store};
use serde_json::Value;
use tokio::time::Instant;

use crate::{
    audit::{self, Audit, Notes},
    authz::{self, Rule},
    body::{Body, BoxError},
    call::Call,
    changes::Changes,
    delegate::Delegate,
    draining::Draining,
    impersonation,
    in_flight::{InFlight, Permit, with_permit},
    metrics::Limit,
    nonresource,
    options::asks_watch,
    receive,
    registry::{Registry, Resource},
    request::RequestInfo,
    request_id::RequestId,
    request_log::RequestLog,
    response,
    right::{Right, implied_creation},
    state::State,
    status::Failure,
    user::{APISERVER, User},
    verbs,
    view::View,
    websocket,
};

/// A Kubernetes API over a store. Clones refer to the same server.
#[derive(Clone)]
pub struct ApiServer {
    pub(crate) state: Arc<State>,
}

/// Marks a request from this process.
#[derive(Clone, Copy)]
pub(crate) struct Local;

impl ApiServer {
    /// Streams all stored objects and then every change. With a revision, only later changes.
    pub fn changes(&self, after: Option<Revision>) -> Result<Changes, kogge_store::HistoryError> {
        Changes::open(&self.state, after)
    }

    /// Logs requests, and records their ids for [`Changes::with_requests`]. Requests that
    /// `is_routine` selects are logged only at the level debug. Only the first call has an effect.
    pub fn log_requests(&self, is_routine: fn(&RequestInfo) -> bool) {
        let _ = self.state.request_log.set(Arc::new(RequestLog::new(is_routine)));
    }

    /// Serves the objects that `views` supply. Only the first call has an effect.
    pub fn serve_views(&self, views: Vec<Arc<dyn View>>) {
        let _ = self.state.views.set(views);
    }

    /// Passes the requests that `delegate` handles to it. Only the first call has an effect.
    pub fn delegate_to(&self, delegate: Arc<dyn Delegate>) {
        let _ = self.state.delegate.set(delegate);
    }

    /// The kinds that are currently served.
    pub fn registry(&self) -> Arc<Registry> {
        self.state.registry()
    }

    /// The series that `/metrics` serves. The embedder can add its own.
    pub fn metrics(&self) -> &kogge_metrics::Registry {
        &self.state.metrics.registry
    }

    pub fn store(&self) -> &Arc<dyn Store> {
        &self.state.store
    }

    /// Whether the roles of `user` allow a request.
    pub fn allows(&self, user: &User, request: &RequestInfo) -> bool {
        authz::check(&*self.state.authorizer, user, request).is_ok()
    }

    /// Whether `user` has such a rule, cluster-wide or in any namespace.
    pub fn has_rule(&self, user: &User, is_wanted: &dyn Fn(&Rule) -> bool) -> bool {
        self.state.authorizer.has_rule(user, is_wanted)
    }

    /// The namespaces in which `user` has a RoleBinding, in alphabetical order.
    pub fn namespaces_of(&self, user: &User) -> Vec<String> {
        self.state.authorizer.namespaces_of(user)
    }

    /// Whether a ClusterRole allows a request.
    pub fn role_allows(&self, role: &str, request: &RequestInfo) -> bool {
        self.state.authorizer.role_allows(role, request)
    }

    /// Checks whether the roles of `user` allow a method on a non-resource path. Fails with 403 if
    /// not.
    pub fn authorize_path(&self, user: &User, method: &Method, path: &str) -> Result<(), Failure> {
        authz::check(&*self.state.authorizer, user, &RequestInfo::other(method, path))
    }

    /// The reason why the roles of `user` allow a request to a non-resource path. Empty if they do
    /// not.
    pub(crate) fn reason(&self, user: &User, method: &Method, path: &str) -> String {
        let info = RequestInfo::other(method, path);
        let decision = self.state.authorizer.authorize(user, &info);
        if decision.allowed { decision.reason } else { String::new() }
    }

    /// The user that a request is made for: `caller`, or the one that it impersonates. Fails with
    /// 403 if the caller may not do so.
    pub(crate) fn impersonate(
        &self,
        caller: Arc<User>,
        headers: &HeaderMap,
    ) -> Result<Arc<User>, Failure> {
        impersonation::impersonate(&self.state, caller, headers)
    }

    pub(crate) fn audit(&self) -> Option<&Arc<Audit>> {
        self.state.config.audit.as_ref()
    }

    /// Answers a request from this process.
    pub(crate) async fn handle_own<B>(
        &self,
        user: Arc<User>,
        mut request: Request<B>,
    ) -> Response<Body>
    where
        B: http_body::Body<Data = Bytes> + Send,
        B::Error: Into<BoxError>,
    {
        request.extensions_mut().insert(Local);
        let id = RequestId::assign(&mut request);
        let audited = audit::begin_internal(self.audit(), &user, &mut request);
        id.add_to(audit::answered(audited, self.handle(user, request).await))
    }

    /// Answers a request of an authenticated user. Errors become a `Status` response.
    pub async fn handle<B>(&self, user: Arc<User>, request: Request<B>) -> Response<Body>
    where
        B: http_body::Body<Data = Bytes> + Send,
        B::Error: Into<BoxError>,
    {
        let (parts, body) = request.into_parts();
        let pretty = response::wants_pretty(&parts);
        let requests = &self.state.metrics.requests;
        let started = Instant::now();
        let _counted = requests.in_flight(&parts.method);
        let mut body = pin!(body);
        let mut unread = Some(body.as_mut());
        let answer = match self.authorize(&user, &parts) {
            Ok((acting, info)) => self.route(&user, acting, info, &parts, &mut unread).await,
            Err(refusal) => Err(refusal),
        };
        let status = answer.as_ref().ok().map(Response::status);
        match (status, unread) {
            (None, Some(body)) => receive::discard(&parts, body).await,
            (Some(StatusCode::PAYLOAD_TOO_LARGE), None) => {
                receive::discard_rest(&parts, body).await;
            }
            _ => {}
        }
        answer.unwrap_or_else(|failure| {
            requests.record_unrouted(&parts.method, &parts.uri, failure.code, started);
            response::failure(&failure, pretty)
        })
    }

    /// Authorizes a request. Returns the effective user and the attributes of the request.
    fn authorize(
        &self,
        caller: &Arc<User>,
        parts: &Parts,
    ) -> Result<(Arc<User>, RequestInfo), Failure> {
        let query = parts.uri.query().unwrap_or_default();
        let mut info = RequestInfo::parse(&parts.method, parts.uri.path(), asks_watch(query))
            .with_options(&parts.headers, query);
        info.is_local = parts.extensions.get::<Local>().is_some();
        let user = self.impersonate(caller.clone(), &parts.headers)?;
        let admissions = &self.state.config.admission;
        let mut named = authz::with_selected_name(&info, query);
        if let Some(verb) = admissions.iter().find_map(|it| it.lesser_verb(&info)) {
            let lesser = RequestInfo { verb: verb.to_owned(), ..info.clone() };
            if !self.allows(&user, &named) && self.allows(&user, &lesser) {
                named = std::borrow::Cow::Owned(lesser);
            }
        }
        let allowed = authz::check(&*self.state.authorizer, &user, &named)
            .and_then(|()| {
                let creation = implied_creation(&info, parts);
                creation.map_or(Ok(()), |it| authz::check(&*self.state.authorizer, &user, &it))
            })
            .and_then(|()| admissions.iter().try_for_each(|it| it.authorize(&user, &info)));
        if let Some(notes) = parts.extensions.get::<Notes>() {
            let reason = || self.state.authorizer.authorize(&user, &named).reason;
            notes.decided(caller, &user, allowed.is_ok().then(reason));
        }
        allowed?;
        Ok((user, info))
    }

    /// Answers an authorized request. Reads the body if the verb needs it.
    async fn route<B>(
        &self,
        caller: &Arc<User>,
        user: Arc<User>,
        info: RequestInfo,
        parts: &Parts,
        body: &mut Option<B>,
    ) -> Result<Response<Body>, Failure>
    where
        B: http_body::Body<Data = Bytes> + Send,
        B::Error: Into<BoxError>,
    {
        let started = Instant::now();
        if !info.is_resource {
            let is_probe = nonresource::is_probe(&info.path);
            let permit = if is_probe { None } else { self.admit(&user, &info, parts)? };
            let mut response = nonresource::serve(&self.state, parts, &info).await?;
            response::add_warnings(&mut response, &self.state.admission_warnings(&info));
            self.count(&info, None, &response, started);
            return Ok(with_permit(response, permit));
        }
        let permit = self.admit(&user, &info, parts)?;
        if let Some(delegate) = self.state.delegate.get().filter(|it| it.handles(&user, &info)) {
            let mut request = read_request(parts, body).await?;
            if let Some(draining) = request.extensions_mut().get_mut::<Draining>() {
                draining.right = Some(Right::new(&self.state, caller, &info, parts));
            }
            // A slow destination must not use up the permits of other requests.
            drop(permit);
            let answer = delegate.answer(user, info.clone(), request).await;
            let response = answer.unwrap_or_else(|failure| response::failure(&failure, false));
            let kinds = self.registry();
            let kind = kinds.find(&info.group, &info.version, &info.resource);
            self.count(&info, kind, &response, started);
            return Ok(response);
        }
        let mut call = Call::new(self.state.clone(), user, info, parts)?;
        call.permit = permit;
        if call.info.verb == "watch" {
            call.right = Some(Right::new(&self.state, caller, &call.info, parts));
        }
        let answer = serve_call(&mut call, parts, body).await;
        let pretty = call.options.pretty;
        let mut response = answer.unwrap_or_else(|failure| response::failure(&failure, pretty));
        response::add_warnings(&mut response, &call.warnings);
        self.count(&call.info, Some(&call.resource), &response, started);
        Ok(with_permit(response, call.permit))
    }

    /// Applies the limit of concurrent requests, if the request came from a socket.
    pub(crate) fn admit(
        &self,
        user: &User,
        info: &RequestInfo,
        parts: &Parts,
    ) -> Result<Option<Permit>, Failure> {
        let Some(in_flight) = parts.extensions.get::<InFlight>() else { return Ok(None) };
        in_flight.enter(user, info).inspect_err(|_| {
            let limit = if info.is_read_only() { Limit::Requests } else { Limit::MutatingRequests };
            self.state.metrics.listener.record_refusal(limit);
        })
    }

    fn count(
        &self,
        info: &RequestInfo,
        kind: Option<&Arc<Resource>>,
        response: &Response<Body>,
        started: Instant,
    ) {
        self.state.metrics.requests.record(info, kind, response.status().as_u16(), started);
    }

    /// Sends a request from the server to itself. Returns the status code and the response as JSON.
    pub(crate) async fn ask(
        &self,
        method: Method,
        path: &str,
        body: Option<&Value>,
    ) -> (u16, Value) {
        let user = Arc::new(User::system(APISERVER));
        let content_type = match method {
            Method::PATCH => "application/merge-patch+json",
            _ => "application/json",
        };
        let body = body.map(Value::to_string).unwrap_or_default();
        let request = Request::builder()
            .method(method)
            .uri(path)
            .header("content-type", content_type)
            .header("user-agent", "apiserver")
            .body(Full::new(Bytes::from(body)))
            .expect("paths made of checked names are URIs");
        let response = Box::pin(self.handle_own(user, request)).await;
        let code = response.status().as_u16();
        let bytes = response.into_body().collect().await.unwrap_or_default().to_bytes();
        (code, serde_json::from_slice(&bytes).unwrap_or_default())
    }
}

fn header_text<'a>(parts: &'a Parts, name: &str) -> &'a str {
    parts.headers.get(name).and_then(|it| it.to_str().ok()).unwrap_or_default()
}

async fn serve_call<B>(
    call: &mut Call,
    parts: &Parts,
    body: &mut Option<B>,
) -> Result<Response<Body>, Failure>
where
    B: http_body::Body<Data = Bytes> + Send,
    B::Error: Into<BoxError>,
{
    call.receive(body).await?;
    if let Some(notes) = parts.extensions.get::<Notes>() {
        notes.received(&call.content_type, &call.body);
    }
    let response = verbs::serve(call).await?;
    if call.info.verb == "watch" && websocket::is_requested(&parts.headers) {
        return websocket::send_lines(parts, response.into_body());
    }
    Ok(response)
}

/// Reads a whole request for a delegate.
async fn read_request<B>(parts: &Parts, body: &mut Option<B>) -> Result<Request<Bytes>, Failure>
where
    B: http_body::Body<Data = Bytes> + Send,
    B::Error: Into<BoxError>,
{
    let bytes = match body.take() {
        Some(body) => receive::read(body).await?,
        None => Bytes::new(),
    };
    if let Some(notes) = parts.extensions.get::<Notes>() {
        notes.received(header_text(parts, "content-type"), &bytes);
    }
    Ok(Request::from_parts(parts.clone(), bytes))
}
