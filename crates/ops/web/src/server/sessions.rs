//! The browsers that have signed in. Sessions are in memory, and a cookie holds only a random id.

use std::{
    sync::{Arc, Mutex},
    time::Duration,
};

use base64::{Engine as _, engine::general_purpose::URL_SAFE_NO_PAD};
use http::request::Parts;
use kogge_model::{locks, rbac::share_of};
use ring::rand::{SecureRandom as _, SystemRandom};
use tokio::{sync::Semaphore, time::Instant};

use super::guard;
use crate::{
    data::Viewer,
    link::Params,
    problem::{Problem, Result},
    text::hash,
};

const LIFE: Duration = Duration::from_hours(12);
const MAX_SESSIONS: usize = 2000;
/// A further sign-in ends the user's oldest session.
const MAX_OF_USER: usize = 10;
/// The most sessions of all ServiceAccounts of a namespace, which may be a whole team.
const MAX_OF_SHARE: usize = MAX_SESSIONS / 4;
/// The forms of one session that are read at a time.
const MAX_FORMS: usize = 8;
/// The visible tabs of one session. Hidden tabs close their streams.
const MAX_STREAMS: usize = 32;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Method {
    /// The one-time key of `kogge console`. Its session lasts as long as the command.
    Key,
    Token,
    /// The header Authorization, for example from a proxy.
    Header,
    Oidc,
}

pub(super) struct Session {
    pub viewer: Arc<Viewer>,
    pub method: Method,
    pub form_token: String,
    /// The form of the last completed action. A double click sends it twice.
    pub last_form: tokio::sync::Mutex<Params>,
    /// The notice about the last action, until a page has shown it.
    pub notice: tokio::sync::Mutex<Option<maud::Markup>>,
    /// Closed when the session ends.
    pub streams: Arc<Semaphore>,
    forms: Semaphore,
    /// Only hashes are compared, so the time of a comparison reveals nothing.
    id_hash: String,
    started: Instant,
}

impl Session {
    pub fn has_ended(&self) -> bool {
        self.streams.is_closed() || self.method != Method::Key && self.started.elapsed() > LIFE
    }

    pub async fn read_in_turn<T>(&self, form: impl Future<Output = T>) -> T {
        let _turn = self.forms.acquire().await;
        form.await
    }

    pub fn check_form(&self, form: &Params) -> Result<()> {
        if hash(form.get("form-token")) != hash(&self.form_token) {
            return Err(Problem::forbidden(
                "the form is not from this session; open its page again",
            ));
        }
        Ok(())
    }
}

pub(super) struct Sessions {
    cookie_name: String,
    cookie_flags: &'static str,
    /// The oldest is the first.
    open: Mutex<Vec<Arc<Session>>>,
}

impl Sessions {
    /// Browsers share cookies between the ports of a host, so each port has its own name.
    pub fn on_loopback(port: u16) -> Self {
        Self { cookie_name: format!("kogge-{port}"), cookie_flags: "", open: Mutex::default() }
    }

    pub fn over_tls() -> Self {
        Self {
            cookie_name: "__Secure-kogge".into(),
            cookie_flags: "; Secure",
            open: Mutex::default(),
        }
    }

    pub fn start(&self, id: &str, viewer: Arc<Viewer>, method: Method) -> Arc<Session> {
        let mut open = locks::lock(&self.open);
        open.retain(|it| !it.has_ended());
        let names: Vec<&str> = open.iter().map(|it| it.viewer.name.as_str()).collect();
        if let Some(oldest) = displaced(&names, &viewer.name) {
            open[oldest].streams.close();
        }
        let session = Arc::new(Session {
            viewer,
            method,
            form_token: secret(),
            last_form: tokio::sync::Mutex::default(),
            notice: tokio::sync::Mutex::default(),
            streams: Arc::new(Semaphore::new(MAX_STREAMS)),
            forms: Semaphore::new(MAX_FORMS),
            id_hash: hash(id),
            started: Instant::now(),
        });
        open.push(session.clone());
        session
    }

    pub fn find(&self, id: &str) -> Option<Arc<Session>> {
        let id_hash = hash(id);
        let mut open = locks::lock(&self.open);
        open.retain(|it| !it.has_ended());
        open.iter().find(|it| it.id_hash == id_hash).cloned()
    }

    pub fn of_cookie(&self, head: &Parts) -> Option<Arc<Session>> {
        self.find(guard::cookie(head, &self.cookie_name)?)
    }

    pub fn end(&self, session: &Session) {
        session.streams.close();
        locks::lock(&self.open).retain(|it| !it.has_ended());
    }

    /// Returns the value of `Set-Cookie`. An empty id deletes the cookie. The path keeps it out of
    /// requests that the hub forwards to clusters.
    pub fn cookie(&self, id: &str) -> String {
        let Self { cookie_name, cookie_flags, .. } = self;
        let age = if id.is_empty() { "; Max-Age=0" } else { "" };
        format!("{cookie_name}={id}; Path=/ui; HttpOnly; SameSite=Lax{cookie_flags}{age}")
    }
}

/// The position of the session that ends when `user` signs in. `open` has the user of each session.
fn displaced(open: &[&str], user: &str) -> Option<usize> {
    let oldest = |limit: usize, is_counted: &dyn Fn(&str) -> bool| {
        let counted = || (0..open.len()).filter(|it| is_counted(open[*it]));
        counted().next().filter(|_| counted().count() >= limit)
    };
    oldest(MAX_OF_USER, &|it| it == user)
        .or_else(|| oldest(MAX_OF_SHARE, &|it| share_of(it) == share_of(user)))
        .or_else(|| oldest(MAX_SESSIONS, &|_| true))
}

/// Returns 256 random bits as text.
pub(super) fn secret() -> String {
    let mut bytes = [0; 32];
    SystemRandom::new().fill(&mut bytes).expect("the system supplies random numbers");
    URL_SAFE_NO_PAD.encode(bytes)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn service_accounts_of_a_namespace_displace_only_their_own_sessions() {
        let mut open = vec!["ann"];
        open.extend(["system:serviceaccount:shop:a"; MAX_OF_SHARE]);
        assert_eq!(displaced(&open, "system:serviceaccount:shop:b"), Some(1));
        assert_eq!(displaced(&open, "system:serviceaccount:bank:b"), None);
    }
}
