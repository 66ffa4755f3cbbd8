//! The console as an HTTP service.
//!
//! Reading order is the path of a request: this file, `guard`, `sessions`, then `sign_in` and
//! `oidc` without a session, or `render` and `live` with one, and `response`. `loopback` is the
//! listener of `kogge console`.

mod guard;
mod live;
mod loopback;
mod oidc;
mod render;
mod response;
mod sessions;
mod sign_in;

use std::sync::Arc;

use bytes::Bytes;
use http::{Method, Request, Response, StatusCode, request::Parts};
use jiff::Timestamp;
use kogge_api::kind;
use kogge_client::Client;
use kogge_survey::{FleetSource, contexts::Contexts};

pub use self::{
    oidc::{Oidc, Provider},
    response::Body,
    sign_in::Connect,
};
use self::{
    render::Target,
    sessions::{Session, Sessions},
    sign_in::Entry,
};
use crate::{
    data::Viewer,
    link::{self, Params},
    problem::{Problem, Result},
    ui::layout,
};

type BoxError = Box<dyn std::error::Error + Send + Sync>;

/// Serves the pages below `/ui`.
pub struct Console {
    entry: Entry,
    sessions: Sessions,
    now: fn() -> Timestamp,
}

impl Console {
    /// A console for one user on a loopback port. Returns it with its one-time key. `namespace` is
    /// that of the user's context.
    pub async fn for_user(
        client: Client,
        namespace: Option<&str>,
        port: u16,
        now: fn() -> Timestamp,
    ) -> std::result::Result<(Self, String), String> {
        let viewer = Viewer::connect(client).await.map_err(|it| it.message)?;
        if let Err(error) =
            viewer.client.resource_of_kind(kind::CLUSTER.group, kind::CLUSTER.name).await
        {
            return Err(format!("it is not a hub: {}", error.fault));
        }
        if let Some(namespace) = namespace {
            viewer.remember(namespace);
        }
        Ok(Self::on_loopback(viewer, port, now))
    }

    /// Like [`Self::for_user`], for a read-only trial. `hub` has a Cluster for each of the contexts.
    pub async fn for_trial(
        hub: Client,
        contexts: Contexts,
        port: u16,
        now: fn() -> Timestamp,
    ) -> std::result::Result<(Self, String), String> {
        let mut viewer = Viewer::connect(hub).await.map_err(|it| it.message)?;
        viewer.source = FleetSource::Contexts(contexts);
        Ok(Self::on_loopback(viewer, port, now))
    }

    fn on_loopback(viewer: Viewer, port: u16, now: fn() -> Timestamp) -> (Self, String) {
        let key = sessions::secret();
        let entry = Entry::with_key(Arc::new(viewer), &key);
        (Self { entry, sessions: Sessions::on_loopback(port), now }, key)
    }

    /// A console behind TLS. Its users sign in with a token or with OpenID Connect.
    pub fn for_team(connect: Connect, oidc: Option<Oidc>, now: fn() -> Timestamp) -> Self {
        Self { entry: Entry::Token { connect, oidc }, sessions: Sessions::over_tls(), now }
    }

    pub fn owns_path(path: &str) -> bool {
        path == "/ui" || path.starts_with("/ui/")
    }

    /// Whether this is the only request whose body the console reads without a session.
    pub fn is_sign_in(head: &Parts) -> bool {
        head.method == Method::POST && head.uri.path() == "/ui/sign-in"
    }

    pub async fn answer<B>(&self, request: Request<B>) -> Response<Body>
    where
        B: http_body::Body<Data = Bytes, Error: Into<BoxError>>,
    {
        let (head, body) = request.into_parts();
        let response = match guard::admit(&head, self.is_loopback()) {
            Ok(()) => self.route(&head, guard::read_form(body)).await,
            Err(problem) => Err(problem),
        };
        let refusal = |it: Problem| response::html(it.status, layout::refusal(&it));
        response::secured(response.unwrap_or_else(refusal))
    }

    fn is_loopback(&self) -> bool {
        matches!(self.entry, Entry::Key { .. })
    }

    async fn route(
        &self,
        head: &Parts,
        form: impl Future<Output = Result<Params>>,
    ) -> Result<Response<Body>> {
        let params = Params::parse(head.uri.query().unwrap_or_default().as_bytes());
        match (&head.method, head.uri.path()) {
            (&Method::GET, "/") => return Ok(self.use_key(params.get("key"))),
            _ if Self::is_sign_in(head) => return self.use_token(&form.await?).await,
            (&Method::GET, "/ui/oidc/start") => return self.oidc()?.start(head, &params).await,
            (&Method::GET, oidc::CALLBACK) => return self.use_code(head, &params).await,
            (_, path) if let Some(asset) = response::asset(path) => return Ok(asset),
            (_, path) if !Self::owns_path(path) => {
                return Err(Problem::not_found("the console is at /ui/"));
            }
            _ => {}
        }
        let Some(session) = self.session(head).await? else {
            return Ok(self.ask_to_sign_in(head, false));
        };
        let form = session.read_in_turn(form).await?;
        let segments = link::segments(head.uri.path())?;
        let target = Target { session: session.clone(), segments, params, now: self.now };
        match self.serve(head, &form, target).await {
            Err(it) if it.status == StatusCode::UNAUTHORIZED && !self.is_loopback() => {
                self.sessions.end(&session);
                Ok(self.ask_to_sign_in(head, session.method == sessions::Method::Oidc))
            }
            response => response,
        }
    }

    async fn serve(&self, head: &Parts, form: &Params, target: Target) -> Result<Response<Body>> {
        if head.method == Method::POST {
            target.session.check_form(form)?;
            return match head.uri.path() {
                "/ui/sign-out" => Ok(self.sign_out(&target.session)),
                _ => target.submit(form).await,
            };
        }
        if live::is_requested(head) {
            return live::stream(target);
        }
        target.document().await
    }

    fn sign_out(&self, session: &Session) -> Response<Body> {
        self.sessions.end(session);
        response::redirect("/ui/", Some(self.sessions.cookie("")))
    }
}
