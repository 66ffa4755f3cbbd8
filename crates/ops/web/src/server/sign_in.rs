//! Starts sessions: with the one-time key, with a token, or with a code of OpenID Connect.

use std::sync::{Arc, Mutex};

use futures::future::BoxFuture;
use http::{Response, StatusCode, header, request::Parts};
use kogge_client::{Client, ConnectError};
use kogge_model::locks;
use maud::html;

use super::{
    Console, guard, live,
    oidc::{self, Oidc},
    response::{self, Body},
    sessions::{Method, Session, secret},
};
use crate::{
    data::Viewer,
    link::{self, Params},
    problem::{Problem, Result},
    text::hash,
    ui::{layout, parts},
};

/// Creates a client of the hub with a user's bearer token.
pub type Connect = Box<dyn Fn(String) -> BoxFuture<'static, Connected> + Send + Sync>;
type Connected = std::result::Result<Client, ConnectError>;

/// The way in which browsers sign in.
pub(super) enum Entry {
    Key { viewer: Arc<Viewer>, unused_hash: Mutex<Option<String>> },
    Token { connect: Connect, oidc: Option<Oidc> },
}

impl Entry {
    pub fn with_key(viewer: Arc<Viewer>, key: &str) -> Self {
        Self::Key { viewer, unused_hash: Mutex::new(Some(hash(key))) }
    }
}

impl Console {
    /// Returns the session of a request's bearer token or cookie.
    pub(super) async fn session(&self, head: &Parts) -> Result<Option<Arc<Session>>> {
        let bearer = guard::header(head, &header::AUTHORIZATION).strip_prefix("Bearer ");
        let Some(token) = bearer.filter(|_| !self.is_loopback()) else {
            return Ok(self.sessions.of_cookie(head));
        };
        match self.sessions.find(token) {
            Some(session) => Ok(Some(session)),
            None => Ok(Some(self.sessions.start(token, self.viewer(token).await?, Method::Header))),
        }
    }

    /// A wrong or used key also leads to the first page, since the browser may have its cookie.
    pub(super) fn use_key(&self, key: &str) -> Response<Body> {
        if let Entry::Key { viewer, unused_hash } = &self.entry
            && locks::lock(unused_hash).take_if(|it| *it == hash(key)).is_some()
        {
            return self.admit(viewer.clone(), Method::Key, "");
        }
        response::redirect("/ui/", None)
    }

    pub(super) async fn use_token(&self, form: &Params) -> Result<Response<Body>> {
        match self.viewer(form.get("token")).await {
            Ok(viewer) => Ok(self.admit(viewer, Method::Token, form.get("next"))),
            Err(it) if it.status == StatusCode::UNAUTHORIZED => {
                Ok(self.form(form.get("next"), Some(&it)))
            }
            Err(other) => Err(other),
        }
    }

    pub(super) async fn use_code(&self, head: &Parts, params: &Params) -> Result<Response<Body>> {
        let signed_in = async {
            let (token, next) = self.oidc()?.finish(head, params).await?;
            let mut response = self.admit(self.viewer(&token).await?, Method::Oidc, &next);
            oidc::forget(params, &mut response);
            Ok(response)
        };
        signed_in.await.or_else(|it| Ok(self.form("", Some(&it))))
    }

    pub(super) fn oidc(&self) -> Result<&Oidc> {
        match &self.entry {
            Entry::Token { oidc: Some(oidc), .. } => Ok(oidc),
            _ => Err(Problem::not_found("this console has no sign-in with OpenID Connect")),
        }
    }

    async fn viewer(&self, token: &str) -> Result<Arc<Viewer>> {
        let refused =
            || Problem::new(StatusCode::UNAUTHORIZED, "the hub does not accept this token");
        let Entry::Token { connect, .. } = &self.entry else { return Err(refused()) };
        if token.is_empty() || !token.bytes().all(|it| it.is_ascii_graphic()) {
            return Err(refused());
        }
        let client = connect(token.to_owned()).await;
        match Viewer::connect(client.map_err(|it| Problem::unavailable(it.to_string()))?).await {
            Err(it) if it.status == StatusCode::UNAUTHORIZED => Err(refused()),
            viewer => viewer.map(Arc::new),
        }
    }

    fn admit(&self, viewer: Arc<Viewer>, method: Method, next: &str) -> Response<Body> {
        let id = secret();
        self.sessions.start(&id, viewer, method);
        let is_own = next.starts_with("/ui/") && next.bytes().all(|it| it.is_ascii_graphic());
        response::redirect(if is_own { next } else { "/ui/" }, Some(self.sessions.cookie(&id)))
    }

    /// With `renews`, an ID token has expired. The issuer usually sends a new one without a prompt.
    pub(super) fn ask_to_sign_in(&self, head: &Parts, renews: bool) -> Response<Body> {
        if live::is_requested(head) {
            return live::reload();
        }
        let is_page = head.method == http::Method::GET;
        let next = head.uri.path_and_query().filter(|_| is_page).map_or("", |it| it.as_str());
        if renews && is_page {
            response::redirect(&oidc_start(next), None)
        } else {
            self.form(next, None)
        }
    }

    fn form(&self, next: &str, problem: Option<&Problem>) -> Response<Body> {
        let content = html! {
            @if self.is_loopback() {
                p {
                    "The link that kogge has printed works once, in one browser. "
                    "This command prints a new one:"
                }
                (parts::command("kogge console"))
            } @else {
                @if let Some(problem) = problem { (parts::problem(problem)) }
                @if self.oidc().is_ok() {
                    a.button.primary href=(oidc_start(next)) { "Sign in with OpenID Connect" }
                }
                form method="post" action="/ui/sign-in" {
                    input type="hidden" name="next" value=(next);
                    label {
                        "Token"
                        input type="password" name="token" required autocomplete="off";
                    }
                    button.primary[self.oidc().is_err()] { "Sign in" }
                }
                p.muted { "An administrator creates a token with this command:" }
                (parts::command("kubectl create token NAME -n NAMESPACE"))
            }
        };
        response::html(StatusCode::UNAUTHORIZED, layout::standalone("Sign in", &content))
    }
}

fn oidc_start(next: &str) -> String {
    format!("/ui/oidc/start{}", link::query(&[("next", next)]))
}
