//! The hub's API for one run of Helm, on a port of the loopback address.
//!
//! Its password is random, and ends with the run. The gateway also moves Helm's Secrets to the
//! storage namespace, since the program has only one namespace for a release and for its Secrets.

use std::{
    convert::Infallible,
    io,
    net::Ipv4Addr,
    sync::{Arc, Mutex},
    time::Duration,
};

use base64::{Engine as _, engine::general_purpose::STANDARD};
use bytes::Bytes;
use futures::future::BoxFuture;
use http::{
    HeaderValue, Method, Request, Response, StatusCode, Uri,
    header::{ACCEPT, AUTHORIZATION, CONTENT_TYPE, USER_AGENT},
};
use http_body_util::{BodyExt as _, Full, Limited, combinators::UnsyncBoxBody};
use hyper::{body::Incoming, server::conn::http1, service::service_fn};
use hyper_util::rt::{TokioIo, TokioTimer};
use kogge_client::{Allowance, Client, Error, Size, encode};
use kogge_model::locks;
use serde_json::Value;
use tokio::{net::TcpListener, task::JoinSet};

use super::{
    Activity, Job,
    waiting::{self, Informers},
};
use crate::{Target, Withheld};

/// More than the API server accepts, so that it reports the limit.
const LARGEST_REQUEST: usize = 8 << 20;
/// Helm has a connection for each watch, and for each object that it applies at the same time.
const MOST_CONNECTIONS: usize = 256;
/// The attempts of a takeover, which fails if a controller writes the object's status meanwhile.
const ATTEMPTS: usize = 5;
/// The wait after a failure to accept, which usually is a lack of file descriptors.
const ACCEPT_PAUSE: Duration = Duration::from_millis(100);

pub(super) type BoxError = Box<dyn std::error::Error + Send + Sync>;
pub(super) type Body = UnsyncBoxBody<Bytes, BoxError>;

/// Whether another owner has a live object too, or content in it. Helm cannot delete such an object.
pub type Shared = Arc<dyn Fn(Value) -> BoxFuture<'static, bool> + Send + Sync>;

/// Changes Helm's patches on their way to the API server.
pub trait Writes: Send + Sync {
    /// Gets the whole manifest of a server-side apply.
    fn prepare_apply(&self, manifest: Value) -> BoxFuture<'_, Result<Value, Error>>;

    /// Gets a patch that Helm has computed on the client's side.
    fn prepare_patch(&self, patch: Value, live: Value) -> BoxFuture<'_, Value>;
}

/// Closes when it is dropped.
pub(super) struct Gateway {
    port: u16,
    password: String,
    withheld: Arc<Mutex<Withheld>>,
    _serving: JoinSet<()>,
}

struct Route {
    client: Client,
    target: Target,
    informers: Arc<Informers>,
    activity: Activity,
    is_shared: Shared,
    writes: Arc<dyn Writes>,
    withheld: Arc<Mutex<Withheld>>,
    /// The digest of the header `Authorization`. The time to compare digests reveals nothing.
    authorization: String,
}

impl Gateway {
    /// The discovery lacks the APIs of `withheld` until [`Gateway::reveal`].
    pub async fn open(job: &Job, withheld: Withheld) -> io::Result<Self> {
        let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).await?;
        let port = listener.local_addr()?.port();
        let password = uuid::Uuid::new_v4().to_string();
        let header = format!("Basic {}", STANDARD.encode(format!("helm:{password}")));
        let authorization = kogge_fetch::digest(header.as_bytes());
        let mut serving = JoinSet::new();
        let target = Target::present(&job.release);
        let withheld = Arc::new(Mutex::new(withheld));
        let route = Route {
            client: job.client.clone(),
            informers: Arc::new(Informers::new(job.judge.clone(), job.activity.clone(), &target)),
            activity: job.activity.clone(),
            target,
            is_shared: job.is_shared.clone(),
            writes: job.writes.clone(),
            withheld: withheld.clone(),
            authorization,
        };
        serving.spawn(serve(listener, Arc::new(route)));
        Ok(Self { port, password, withheld, _serving: serving })
    }

    pub fn reveal(&self) {
        *locks::lock(&self.withheld) = Withheld::default();
    }

    pub fn port(&self) -> u16 {
        self.port
    }

    /// The URL has the password, since Helm sends the credentials of a kubeconfig only over TLS.
    pub fn url(&self) -> String {
        format!("http://helm:{}@127.0.0.1:{}", self.password, self.port)
    }

    /// Removes the URL from a message.
    pub fn hide(&self, message: &str) -> String {
        message
            .replace(&self.password, "***")
            .replace(&self.url().replace(&self.password, "***"), "")
    }
}

async fn serve(listener: TcpListener, route: Arc<Route>) {
    let mut connections = JoinSet::new();
    loop {
        while connections.try_join_next().is_some() {}
        if connections.len() >= MOST_CONNECTIONS {
            connections.join_next().await;
        }
        let Ok((stream, _)) = listener.accept().await else {
            tokio::time::sleep(ACCEPT_PAUSE).await;
            continue;
        };
        // Without this option, requests are only slower.
        let _ = stream.set_nodelay(true);
        let route = route.clone();
        let service = service_fn(move |request| {
            let route = route.clone();
            async move { Ok::<_, Infallible>(route.answer(request).await.unwrap_or_else(refusal)) }
        });
        let mut builder = http1::Builder::new();
        builder.timer(TokioTimer::new());
        connections.spawn(builder.serve_connection(TokioIo::new(stream), service));
    }
}

/// Helm reads a whole answer into memory, and a watch line by line.
fn allowance(uri: &Uri) -> Allowance {
    match waiting::is_watch(uri) {
        true => Allowance::new(Size::PAGE).by_line(),
        false if waiting::is_informer(uri) => Allowance::new(Size::PAGE),
        // The hub only passes these on. The schemas of a cluster with many definitions are large.
        false => Allowance::new(Size::LIST),
    }
}

fn refusal(status: StatusCode) -> Response<Body> {
    let mut response = Response::new(Full::default().map_err(BoxError::from).boxed_unsync());
    *response.status_mut() = status;
    response
}

/// The answer from which Helm takes the error of the hub's own request.
fn failure(error: &Error) -> Response<Body> {
    let code = StatusCode::BAD_GATEWAY;
    let status = serde_json::json!({"apiVersion": "v1", "kind": "Status", "status": "Failure",
        "code": code.as_u16(), "message": error.chain()});
    json_response(code, &status)
}

fn json_response(code: StatusCode, body: &Value) -> Response<Body> {
    let body = Full::from(body.to_string()).map_err(BoxError::from).boxed_unsync();
    let mut response = Response::new(body);
    *response.status_mut() = code;
    response.headers_mut().insert(CONTENT_TYPE, HeaderValue::from_static("application/json"));
    response
}

impl Route {
    async fn answer(&self, request: Request<Incoming>) -> Result<Response<Body>, StatusCode> {
        let (parts, body) = request.into_parts();
        let header = parts.headers.get(AUTHORIZATION).map(|it| kogge_fetch::digest(it.as_bytes()));
        if header.as_ref() != Some(&self.authorization) || parts.uri.authority().is_some() {
            return Err(StatusCode::FORBIDDEN);
        }
        if parts.method == Method::GET && locks::lock(&self.withheld).affects(parts.uri.path()) {
            return Ok(self.discovery(parts.uri.path()).await);
        }
        let body = Limited::new(body, LARGEST_REQUEST).collect().await;
        let body = body.map_err(|_| StatusCode::PAYLOAD_TOO_LARGE)?.to_bytes();
        let uri = in_storage(&self.target, &parts.method, &parts.uri, &body);
        let is_write = [Method::POST, Method::PUT, Method::PATCH].contains(&parts.method);
        if is_write
            && !is_storage(&self.target, &parts.method, &parts.uri, &body)
            && !self.activity.admits_write(&body)
        {
            return Err(StatusCode::SERVICE_UNAVAILABLE);
        }
        if parts.method == Method::DELETE && self.is_shared(&uri).await? {
            // Helm takes the object for deleted.
            return Err(StatusCode::NOT_FOUND);
        }
        let patch = serde_json::from_slice(&body).ok().filter(Value::is_object);
        let prepared = match patch.filter(|_| parts.method == Method::PATCH) {
            // Only an apply names its kind.
            Some(manifest) if manifest["kind"].is_string() => {
                match self.prepared_apply(&manifest).await {
                    Ok(prepared) => Some(prepared),
                    Err(error) => return Ok(failure(&error)),
                }
            }
            Some(patch) => self.prepared_patch(&uri, patch).await?,
            None => None,
        };
        let body = prepared.map_or(body, |it| it.to_string().into());
        let mut request = Request::builder().method(&parts.method).uri(uri);
        for name in [ACCEPT, CONTENT_TYPE, USER_AGENT] {
            if let Some(value) = parts.headers.get(&name) {
                request = request.header(name, value);
            }
        }
        let request = request.body(body).map_err(|_| StatusCode::BAD_REQUEST)?;
        let response = self.client.forward(request).await.map_err(|_| StatusCode::BAD_GATEWAY)?;
        let response = response.map(|it| allowance(&parts.uri).limit(it));
        let is_wait = parts.method == Method::GET && waiting::is_informer(&parts.uri);
        Ok(if is_wait { self.informers.with_readiness(&parts.uri, response) } else { response })
    }

    async fn discovery(&self, path: &str) -> Response<Body> {
        let mut document = match self.client.raw(path).await {
            Ok(text) => serde_json::from_str(&text).unwrap_or_default(),
            Err(error) => return failure(&error),
        };
        locks::lock(&self.withheld).remove_from(&mut document);
        json_response(StatusCode::OK, &document)
    }

    async fn is_shared(&self, uri: &str) -> Result<bool, StatusCode> {
        Ok(match self.live(uri).await? {
            Some(live) => (self.is_shared)(live).await,
            None => false,
        })
    }

    /// `None` for a patch that stays as it is.
    async fn prepared_patch(
        &self,
        uri: &str,
        mut patch: Value,
    ) -> Result<Option<Value>, StatusCode> {
        let Some(live) = self.live(uri).await? else { return Ok(None) };
        patch["apiVersion"] = live["apiVersion"].clone();
        patch["kind"] = live["kind"].clone();
        Ok(Some(self.writes.prepare_patch(patch, live).await))
    }

    async fn prepared_apply(&self, manifest: &Value) -> Result<Value, Error> {
        for _ in 1..ATTEMPTS {
            match self.writes.prepare_apply(manifest.clone()).await {
                Err(error) if error.is_conflict() => {}
                prepared => return prepared,
            }
        }
        self.writes.prepare_apply(manifest.clone()).await
    }

    async fn live(&self, uri: &str) -> Result<Option<Value>, StatusCode> {
        match self.client.raw(uri.split('?').next().unwrap_or_default()).await {
            Ok(live) => Ok(serde_json::from_str(&live).ok()),
            // The request then gets the API server's own answer.
            Err(error) if error.is_not_found() || error.is_forbidden() => Ok(None),
            Err(_) => Err(StatusCode::BAD_GATEWAY),
        }
    }
}

/// Returns the URI of a request, in the storage namespace if it is for the release's Secrets.
fn in_storage(target: &Target, method: &Method, uri: &Uri, body: &[u8]) -> String {
    if is_storage(target, method, uri, body) {
        uri.to_string().replacen(&secrets(&target.namespace), &secrets(&target.storage), 1)
    } else {
        uri.to_string()
    }
}

fn is_storage(target: &Target, method: &Method, uri: &Uri, body: &[u8]) -> bool {
    let uri = uri.to_string();
    let Some(rest) = uri.strip_prefix(&secrets(&target.namespace)) else { return false };
    let name = target.revision_prefix();
    if let Some(one) = rest.strip_prefix('/') {
        one.starts_with(&name)
    } else if method == Method::POST {
        // The body is JSON or protobuf. Both have the name as it is.
        body.windows(name.len()).any(|it| it == name.as_bytes())
    } else {
        rest.contains(&encode("owner=helm"))
    }
}

fn secrets(namespace: &str) -> String {
    format!("/api/v1/namespaces/{namespace}/secrets")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[track_caller]
    fn check(method: &Method, rest: &str, body: &str, namespace: &str) {
        let target =
            Target { name: "web".into(), namespace: "shop".into(), storage: "flux".into() };
        let uri = format!("/api/v1/namespaces/shop/{rest}").parse().unwrap();
        let found = in_storage(&target, method, &uri, body.as_bytes());
        assert_eq!(found, format!("/api/v1/namespaces/{namespace}/{rest}"));
    }

    #[test]
    fn only_secrets_of_the_release_move_to_the_storage_namespace() {
        check(&Method::GET, "secrets?labelSelector=name%3Dweb%2Cowner%3Dhelm", "", "flux");
        check(&Method::PUT, "secrets/sh.helm.release.v1.web.v2", "", "flux");
        check(&Method::POST, "secrets", "k8s sh.helm.release.v1.web.v1", "flux");
        check(&Method::POST, "secrets", "password", "shop");
        check(&Method::GET, "secrets", "", "shop");
        check(&Method::GET, "secrets/password", "", "shop");
        check(&Method::POST, "configmaps", "sh.helm.release.v1.web.v1", "shop");
    }
}
