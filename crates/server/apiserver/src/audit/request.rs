//! The audit events of one request.
//!
//! Each stage is logged when it is reached, the last one when [`AuditedRequest`] is dropped. So a
//! request that panics, or whose client disconnects, is logged as well.

use std::{
    net::IpAddr,
    sync::{Arc, Mutex},
    thread,
};

use futures::StreamExt as _;
use http::{HeaderMap, Request, Response};
use http_body_util::BodyDataStream;
use kogge_model::locks;
use serde::Deserialize;
use serde_json::{Value, json};

use super::{
    Audit,
    event::{Event, UserInfo, response_status},
    object,
    policy::{Level, Scope, Stage},
};
use crate::{body::Body, decode, request::RequestInfo, request_id::RequestId, user::User};

const DECISION: &str = "authorization.k8s.io/decision";
const REASON: &str = "authorization.k8s.io/reason";
const LOGIN_FAILURE: &str = "authentication.kogge.dev/failure";
const CERTIFIED_USER: &str = "authentication.kogge.dev/certificate-user";

/// A reason may quote a claim of a token, which anybody can send.
const LONGEST_REASON: usize = 300;

/// The address of a connection. An extension of its requests.
#[derive(Clone, Copy)]
pub(crate) struct Remote(pub IpAddr);

/// Facts that the server records while it answers a request. An extension of each audited request.
#[derive(Clone)]
pub(crate) struct Notes {
    wants_object: bool,
    noted: Arc<Mutex<Noted>>,
}

#[derive(Default)]
struct Noted {
    impersonated: Option<UserInfo>,
    decision: Option<Decision>,
    object: Option<Value>,
    annotations: Vec<(String, String)>,
}

#[derive(Clone)]
enum Decision {
    /// With the reason. It is empty for `system:masters`.
    Allowed(String),
    Forbidden,
}

impl Notes {
    fn edit(&self, edit: impl FnOnce(&mut Noted)) {
        edit(&mut locks::lock(&self.noted));
    }

    /// Records the decision on a request for `user`, whom `caller` may impersonate. `allowed` is
    /// the reason, or `None` if the request is forbidden.
    pub fn decided(&self, caller: &User, user: &User, allowed: Option<String>) {
        self.edit(|draft| {
            draft.impersonated = (caller != user).then(|| user.into());
            draft.decision = Some(allowed.map_or(Decision::Forbidden, Decision::Allowed));
        });
    }

    pub fn annotate(&self, annotations: Vec<(String, String)>) {
        self.edit(|it| it.annotations.extend(annotations));
    }

    /// Records why credentials were refused. `certified` is the user of a client certificate.
    pub fn refused_login(&self, reason: &str, certified: Option<&User>) {
        let reason = (LOGIN_FAILURE.to_owned(), reason.chars().take(LONGEST_REASON).collect());
        let user = certified.map(|it| (CERTIFIED_USER.to_owned(), it.name.clone()));
        self.annotate([reason].into_iter().chain(user).collect());
    }

    /// Records the request body.
    pub fn received(&self, content_type: &str, body: &[u8]) {
        if self.wants_object && !body.is_empty() {
            let read = decode::body(content_type, body).ok().map(|it| it.value);
            self.edit(|it| it.object = read);
        }
    }
}

/// A request that the policy includes.
pub(crate) struct AuditedRequest {
    audit: Arc<Audit>,
    scope: Scope,
    info: RequestInfo,
    event: Event,
    notes: Notes,
}

impl AuditedRequest {
    /// Logs the arrival of a request and attaches [`Notes`] to it. `caller` is `None` if it could
    /// not be authenticated. Returns `None` if the policy excludes the request.
    pub fn begin<B>(
        audit: &Arc<Audit>,
        caller: Option<&User>,
        info: RequestInfo,
        request: &mut Request<B>,
    ) -> Option<Self> {
        let scope = audit.policy.scope(caller, &info);
        if scope.level == Level::None {
            return None;
        }
        let id = RequestId::assign(request).text.to_string();
        let address = request.extensions().get::<Remote>().map(|it| it.0);
        let mut event = Event::new(scope.level, id, &info, (audit.now)());
        event.request_uri =
            request.uri().path_and_query().map_or_else(String::new, ToString::to_string);
        event.user = caller.map(UserInfo::from).unwrap_or_default();
        event.source_ips = source_ips(request.headers(), address);
        event.set_user_agent(&text(request.headers(), "user-agent"));
        let notes = Notes {
            wants_object: Level::Request <= scope.level && object::has_objects(&info),
            noted: Arc::default(),
        };
        request.extensions_mut().insert(notes.clone());
        let mut audited = Self { audit: audit.clone(), scope, info, event, notes };
        audited.log(Stage::RequestReceived);
        Some(audited)
    }

    /// Logs the response: immediately, or for a stream at its end.
    pub fn answered(mut self, response: Response<Body>) -> Response<Body> {
        let code = response.status().as_u16();
        if let Some(body) = response.body().as_whole() {
            self.record_response(code, body);
            return response;
        }
        self.event.response_status = Some(response_status(code, None));
        self.log(Stage::ResponseStarted);
        let audited = self;
        response.map(|body| {
            let frames = BodyDataStream::new(body);
            Body::try_stream(frames.inspect(move |_| {
                // The request is logged when the stream is dropped.
                let _audited = &audited;
            }))
        })
    }

    fn record_response(&mut self, code: u16, body: &[u8]) {
        let wants_object = self.notes.wants_object && self.scope.level == Level::RequestResponse;
        let object: Option<Value> =
            (wants_object || code >= 400).then(|| serde_json::from_slice(body).ok()).flatten();
        self.event.response_status = Some(response_status(code, object.as_ref()));
        if wants_object {
            self.event.response_object = object.map(|it| self.to_log(it));
        }
        // The path of a creation has no name. The server may have generated it.
        if let Some(reference) = self.event.object_ref.as_mut().filter(|it| it.name.is_empty())
            && self.info.verb == "create"
            && let Ok(created) = serde_json::from_slice::<Created>(body)
        {
            reference.name = created.name();
        }
    }

    fn to_log(&self, object: Value) -> Value {
        object::to_log(&self.info, object, self.scope.omits_managed_fields)
    }

    /// Adds the recorded facts and writes an event.
    fn log(&mut self, stage: Stage) {
        if !self.scope.includes(stage) {
            return;
        }
        let mut noted = Noted::default();
        self.notes.edit(|draft| {
            noted.impersonated.clone_from(&draft.impersonated);
            noted.decision.clone_from(&draft.decision);
            noted.object = draft.object.take();
            noted.annotations = std::mem::take(&mut draft.annotations);
        });
        if let Some(object) = noted.object {
            self.event.request_object = Some(self.to_log(object));
        }
        self.event.annotations.extend(noted.annotations);
        self.event.impersonated_user = noted.impersonated;
        let is_forbidden = self.event.response_status.as_ref().is_some_and(|it| it["code"] == 403);
        // Extra routes and the check of an impersonation record no decision.
        if let Some(decision) = noted.decision.or(is_forbidden.then_some(Decision::Forbidden)) {
            let (decision, reason) = match decision {
                Decision::Allowed(reason) => ("allow", reason),
                Decision::Forbidden => ("forbid", String::new()),
            };
            self.event.annotations.insert(DECISION.to_owned(), decision.to_owned());
            self.event.annotations.insert(REASON.to_owned(), reason);
        }
        self.event.stage = stage;
        self.event.stage_timestamp = (self.audit.now)();
        self.audit.write(&self.event);
    }
}

impl Drop for AuditedRequest {
    fn drop(&mut self) {
        if thread::panicking() {
            self.event.response_status = Some(failure(500, "the server panicked"));
            return self.log(Stage::Panic);
        }
        if self.event.response_status.is_none() {
            let status = failure(499, "the client closed the request before it was answered");
            self.event.response_status = Some(status);
        }
        self.log(Stage::ResponseComplete);
    }
}

fn failure(code: u16, message: &str) -> Value {
    json!({"metadata": {}, "status": "Failure", "message": message, "code": code})
}

/// The name of a created object, or of one that could not be created.
#[derive(Default, Deserialize)]
#[serde(default)]
struct Created {
    metadata: Named,
    details: Named,
}

#[derive(Default, Deserialize)]
#[serde(default)]
struct Named {
    name: String,
}

impl Created {
    fn name(self) -> String {
        if self.metadata.name.is_empty() { self.details.name } else { self.metadata.name }
    }
}

/// The first value of a header as text.
fn text(headers: &HeaderMap, name: &str) -> String {
    headers
        .get(name)
        .map(|it| String::from_utf8_lossy(it.as_bytes()).into_owned())
        .unwrap_or_default()
}

/// The addresses that proxies report, then the one of the connection. Only the last one is
/// reliable.
fn source_ips(headers: &HeaderMap, address: Option<IpAddr>) -> Vec<String> {
    let forwarded = text(headers, "x-forwarded-for");
    let mut all: Vec<IpAddr> =
        forwarded.split(',').filter_map(|it| it.trim().parse().ok()).collect();
    let real = text(headers, "x-real-ip").trim().parse().ok();
    all.extend(real.filter(|it| !all.contains(it)));
    if all.last() != address.as_ref() {
        all.extend(address);
    }
    all.iter().map(ToString::to_string).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::audit::in_memory;

    fn begin(audit: &Arc<Audit>, path: &str) -> AuditedRequest {
        let mut request = Request::post(path).body(()).unwrap();
        let info = RequestInfo::parse(request.method(), request.uri().path(), false);
        let user = User::new("ada", []);
        AuditedRequest::begin(audit, Some(&user), info, &mut request).unwrap()
    }

    /// The stage, the code and the object's name of each event.
    fn logged(audit: &Audit, lines: &super::super::Lines) -> Vec<(String, u64, String)> {
        audit.close();
        let text = |it: &Value| it.as_str().unwrap_or_default().to_owned();
        let lines = lines.lock().unwrap();
        let code = |it: &Value| it["responseStatus"]["code"].as_u64().unwrap_or_default();
        lines
            .iter()
            .map(|it| (text(&it["stage"]), code(it), text(&it["objectRef"]["name"])))
            .collect()
    }

    #[test]
    fn generated_name_is_logged() {
        let (audit, lines) = in_memory("Metadata");
        let made = json!({"metadata": {"name": "web-x7"}, "spec": {}}).to_string();
        let answer = Response::builder().status(201).body(Body::whole(made)).unwrap();
        begin(&audit, "/api/v1/namespaces/a/pods").answered(answer);
        let received = ("RequestReceived".to_owned(), 0, String::new());
        let complete = ("ResponseComplete".to_owned(), 201, "web-x7".to_owned());
        assert_eq!(logged(&audit, &lines), [received, complete]);
    }

    #[test]
    fn request_without_a_response_is_logged() {
        let (audit, lines) = in_memory("Metadata");
        drop(begin(&audit, "/version"));
        let panicked = std::panic::catch_unwind(std::panic::AssertUnwindSafe(|| {
            let _audited = begin(&audit, "/version");
            panic!("on purpose");
        }));
        assert!(panicked.is_err());
        let events = logged(&audit, &lines);
        let ends: Vec<_> = events.iter().filter(|it| it.0 != "RequestReceived").collect();
        assert!(
            matches!(ends[..], [(a, 499, _), (b, 500, _)] if a == "ResponseComplete" && b == "Panic")
        );
    }

    #[tokio::test]
    async fn stream_is_logged_at_start_and_end() {
        let (audit, lines) = in_memory("RequestResponse");
        let body = Body::stream(futures::stream::iter([bytes::Bytes::from_static(b"{}")]));
        let answer = begin(&audit, "/api/v1/namespaces/a/pods").answered(Response::new(body));
        let read = http_body_util::BodyExt::collect(answer.into_body()).await.unwrap();
        assert_eq!(read.to_bytes(), "{}");
        let stages: Vec<String> = logged(&audit, &lines).into_iter().map(|it| it.0).collect();
        assert_eq!(stages, ["RequestReceived", "ResponseStarted", "ResponseComplete"]);
    }

    #[track_caller]
    fn check(headers: &[(&'static str, &str)], wanted: &[&str]) {
        let headers =
            headers.iter().map(|(name, value)| (name.parse().unwrap(), value.parse().unwrap()));
        let address = Some("192.0.2.9".parse().unwrap());
        assert_eq!(source_ips(&headers.collect(), address), wanted);
    }

    #[test]
    fn connection_address_comes_last() {
        check(&[], &["192.0.2.9"]);
        check(
            &[("x-forwarded-for", "192.0.2.1, nonsense, 192.0.2.2")],
            &["192.0.2.1", "192.0.2.2", "192.0.2.9"],
        );
        check(
            &[("x-forwarded-for", "192.0.2.1"), ("x-real-ip", "192.0.2.1")],
            &["192.0.2.1", "192.0.2.9"],
        );
        check(&[("x-real-ip", "192.0.2.9")], &["192.0.2.9"]);
    }
}
