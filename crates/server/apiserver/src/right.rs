//! The right of a request that stays open, such as a watch, a log or a shell.
//!
//! Kubernetes authorizes such a request once. Here it ends with its right, and with its
//! credential.

use std::sync::{Arc, Weak};

use http::{HeaderMap, header, request::Parts};
use tokio::sync::watch;

use crate::{
    authn::Credential, authz, impersonation::impersonate, request::RequestInfo, state::State,
    status::Failure, user::User,
};

#[derive(Clone)]
pub(crate) struct Right {
    request: Arc<Authorized>,
    changes: watch::Receiver<()>,
    credential: Option<Credential>,
    refusal: Option<Failure>,
}

#[derive(Clone)]
struct Authorized {
    state: Weak<State>,
    caller: Arc<User>,
    impersonation: HeaderMap,
    info: RequestInfo,
    /// The further rights that the request needs.
    others: Vec<RequestInfo>,
}

/// A WebSocket starts with a GET, but it can run commands. So it also needs the verb `create`, as in
/// Kubernetes.
pub(crate) fn implied_creation(info: &RequestInfo, parts: &Parts) -> Option<RequestInfo> {
    let is_upgrade = parts.headers.contains_key(header::UPGRADE);
    (is_upgrade && info.is_stream() && info.subresource != "log")
        .then(|| RequestInfo { verb: "create".into(), ..info.clone() })
}

impl Right {
    pub fn new(state: &Arc<State>, caller: &Arc<User>, info: &RequestInfo, parts: &Parts) -> Self {
        let headers =
            parts.headers.iter().filter(|(name, _)| name.as_str().starts_with("impersonate-"));
        let query = parts.uri.query().unwrap_or_default();
        let request = Authorized {
            state: Arc::downgrade(state),
            caller: caller.clone(),
            impersonation: headers.map(|(name, value)| (name.clone(), value.clone())).collect(),
            info: authz::with_selected_name(info, query).into_owned(),
            others: Vec::from_iter(implied_creation(info, parts)),
        };
        let mut changes = state.rights_changed.subscribe();
        // The roles may have changed since the request was authorized.
        changes.mark_changed();
        let credential = parts.extensions.get::<Credential>().cloned();
        Self { request: Arc::new(request), changes, credential, refusal: None }
    }

    /// Ends the request also with this right.
    pub fn require(&mut self, other: RequestInfo) {
        Arc::make_mut(&mut self.request).others.push(other);
    }

    /// 401 once the credential has ended, 403 once the roles have denied the request, or 404 once
    /// the kind of a watch has gone.
    pub fn refusal(&mut self) -> Option<&Failure> {
        if self.changes.has_changed().unwrap_or(false) {
            self.changes.mark_unchanged();
            self.refusal = self.request.check().err().or(self.refusal.take());
        }
        let ended = self.credential.as_mut().and_then(Credential::refusal);
        self.refusal = ended.or(self.refusal.take());
        self.refusal.as_ref()
    }

    /// Waits for a [refusal](Self::refusal) by the roles. `Draining` waits for the credential.
    pub async fn lost(right: Option<&mut Self>) -> Failure {
        let Some(right) = right else { return std::future::pending().await };
        loop {
            if let Some(refusal) = right.refusal() {
                return refusal.clone();
            }
            if right.changes.changed().await.is_err() {
                return std::future::pending().await;
            }
            right.changes.mark_changed();
        }
    }
}

impl Authorized {
    fn check(&self) -> Result<(), Failure> {
        let (Some(state), info) = (self.state.upgrade(), &self.info) else { return Ok(()) };
        let user = impersonate(&state, self.caller.clone(), &self.impersonation)?;
        for needed in self.others.iter().chain([info]) {
            authz::check(&*state.authorizer, &user, needed)?;
        }
        let is_served = state.registry().find(&info.group, &info.version, &info.resource).is_some();
        if is_served || info.verb != "watch" { Ok(()) } else { Err(Failure::no_such_resource()) }
    }
}
