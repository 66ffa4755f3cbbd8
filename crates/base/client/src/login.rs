//! The credentials of a kubeconfig's user, and their renewal from a file, a credential plugin or an
//! issuer.
//!
//! As in kubectl, a plugin runs again when its result expires or the server refuses it. A caller's
//! timeout does not end a renewal, and a failed one is repeated only after a wait.

use std::{
    io::{IsTerminal as _, stdin},
    process::Stdio,
    sync::Arc,
    time::Duration,
};

use futures::{FutureExt as _, future::BoxFuture};
use http::HeaderValue;
use jiff::Timestamp;
use kogge_model::{
    backoff::Backoff,
    object::text,
    yaml::{Reading, documents},
};
use kube::config::{ExecConfig, ExecInteractiveMode};
use rustls::{pki_types::UnixTime, sign::CertifiedKey};
use serde_json::{Value, json};
use tokio::{
    process::Command,
    sync::Mutex,
    time::{Instant, timeout},
};

use crate::{error::NoLogin, kubeconfig::file_or_data, oidc, tls};

/// The interval at which a token file is read. The kubelet replaces that of a pod.
const FILE_INTERVAL: Duration = Duration::from_mins(1);

/// Credentials are renewed this long before they expire, or after half of a shorter lifetime.
const MARGIN: Duration = Duration::from_secs(30);

/// The shortest time between two runs of a plugin whose results are refused or have expired.
const SHORTEST: Duration = Duration::from_secs(2);

/// The waits after failed renewals. Each run of a plugin may open a browser.
const RETRIES: Backoff = Backoff::new(Duration::from_secs(5), Duration::from_mins(1));

/// The time for a renewal. It lets a person sign in with a browser.
const LONGEST_RENEWAL: Duration = Duration::from_mins(5);

#[derive(Clone, Default)]
pub(crate) struct Credential {
    pub authorization: Option<HeaderValue>,
    pub identity: Option<Arc<CertifiedKey>>,
}

enum Source {
    Fixed,
    TokenFile(String),
    Plugin(Box<ExecConfig>),
    /// The user's entry, with an `auth-provider`.
    Issuer(Value),
}

pub(crate) struct Login {
    source: Arc<Source>,
    state: Mutex<State>,
}

struct State {
    current: Current,
    /// It is stored here, so that the next caller continues it after a caller has given up.
    renewal: Option<BoxFuture<'static, Result<Current, NoLogin>>>,
    /// The cause of the last failed renewal, and the time of the next attempt.
    failure: Option<(String, Instant)>,
    retries: Backoff,
}

#[derive(Clone)]
struct Current {
    credential: Credential,
    since: Instant,
    /// `None` if the credential does not expire.
    until: Option<Instant>,
}

impl Login {
    /// `user` has the fields of an entry in `users`. `plugin` is its field `exec`.
    pub async fn of(user: &Value, plugin: Option<ExecConfig>) -> Result<Self, NoLogin> {
        let credential = fixed(user).map_err(NoLogin)?;
        let has_own = credential.authorization.is_some() || credential.identity.is_some();
        let source = match (user["tokenFile"].as_str(), plugin) {
            (Some(path), _) => Source::TokenFile(path.to_owned()),
            (None, Some(plugin)) if !has_own => Source::Plugin(Box::new(plugin)),
            _ if credential.authorization.is_none() && user["auth-provider"].is_object() => {
                Source::Issuer(user.clone())
            }
            _ => Source::Fixed,
        };
        let mut current = Current { credential, since: Instant::now(), until: None };
        source.renew(&mut current).await?;
        let state = State { current, renewal: None, failure: None, retries: RETRIES };
        Ok(Self { source: Arc::new(source), state: Mutex::new(state) })
    }

    /// Returns the credential for a request.
    pub async fn credential(&self) -> Result<Credential, NoLogin> {
        let mut state = self.state.lock().await;
        if state.current.until.is_some_and(|it| it <= Instant::now()) {
            state.renew(&self.source).await?;
        }
        Ok(state.current.credential.clone())
    }

    /// Records that the server has refused the credential.
    pub async fn refused(&self) {
        let current = &mut self.state.lock().await.current;
        current.until = Some(current.since + SHORTEST);
    }

    pub fn is_renewing(&self) -> bool {
        self.state.try_lock().map_or(true, |it| it.renewal.is_some())
    }
}

impl State {
    async fn renew(&mut self, source: &Arc<Source>) -> Result<(), NoLogin> {
        if let Some((why, _)) = self.failure.as_ref().filter(|(_, at)| Instant::now() < *at) {
            return Err(NoLogin(why.clone()));
        }
        let start = || renewed(source.clone(), self.current.clone()).boxed();
        let outcome = self.renewal.get_or_insert_with(start).await;
        self.renewal = None;
        match outcome {
            Ok(current) => {
                self.current = current;
                self.retries.reset();
                Ok(())
            }
            Err(error) => {
                self.failure = Some((error.0.clone(), Instant::now() + self.retries.next_wait()));
                Err(error)
            }
        }
    }
}

async fn renewed(source: Arc<Source>, mut current: Current) -> Result<Current, NoLogin> {
    let late = |_| NoLogin(format!("the login was not renewed within {LONGEST_RENEWAL:?}"));
    timeout(LONGEST_RENEWAL, source.renew(&mut current)).await.map_err(late)??;
    Ok(current)
}

impl Source {
    async fn renew(&self, current: &mut Current) -> Result<(), NoLogin> {
        let lifetime = match self {
            Self::Fixed => None,
            Self::TokenFile(path) => {
                match tokio::fs::read_to_string(path).await {
                    Ok(token) => {
                        current.credential.authorization = bearer(&token).map_err(NoLogin)?;
                    }
                    // The file may be missing while it is replaced.
                    Err(_) if current.credential.authorization.is_some() => {}
                    Err(error) => {
                        return Err(NoLogin(format!("could not read tokenFile: {error}")));
                    }
                }
                Some(FILE_INTERVAL)
            }
            Self::Issuer(user) => {
                let user = user.clone();
                let token = tokio::task::spawn_blocking(move || oidc::id_token(&user)).await;
                let failed = |why| NoLogin(format!("auth-provider has no valid id-token: {why}"));
                let (token, left) =
                    token.unwrap_or_else(|it| Err(it.to_string())).map_err(failed)?;
                current.credential.authorization = bearer(&token).map_err(NoLogin)?;
                Some(left.max(SHORTEST))
            }
            Self::Plugin(plugin) => {
                let name = plugin.command.as_deref().unwrap_or_default();
                let failed = |why| NoLogin(format!("credential plugin {name} {why}"));
                let status = run(plugin).await.map_err(failed)?;
                let unusable = |why| failed(format!("returned unusable credentials: {why}"));
                current.credential = from_plugin(&status).map_err(unusable)?;
                remaining(&status).map(|it| it.saturating_sub(MARGIN).max(it / 2).max(SHORTEST))
            }
        };
        current.since = Instant::now();
        current.until = lifetime.and_then(|it| current.since.checked_add(it));
        Ok(())
    }
}

/// Returns the credentials that stand in the kubeconfig, or in the files that it names.
fn fixed(user: &Value) -> Result<Credential, String> {
    let identity =
        match (file_or_data(user, "client-certificate")?, file_or_data(user, "client-key")?) {
            (None, _) => None,
            (Some(certificates), key) => {
                Some(tls::identity(&certificates, &key.unwrap_or_default())?)
            }
        };
    let authorization = if let Some(token) = user["token"].as_str() {
        bearer(token)?
    } else if let Some(username) = user["username"].as_str() {
        let username = username.to_owned();
        let password = text(user, "/password").to_owned();
        Some(secret_header(&kogge_fetch::Login { username, password }.header())?)
    } else {
        None
    };
    Ok(Credential { authorization, identity })
}

fn bearer(token: &str) -> Result<Option<HeaderValue>, String> {
    let token = Some(token.trim()).filter(|it| !it.is_empty());
    token.map(|it| secret_header(&format!("Bearer {it}"))).transpose()
}

fn secret_header(text: &str) -> Result<HeaderValue, String> {
    let mut value = HeaderValue::from_str(text).map_err(|_| "the token has control characters")?;
    value.set_sensitive(true);
    Ok(value)
}

/// Runs a plugin, and returns the status of its ExecCredential. Its messages go to standard error.
async fn run(plugin: &ExecConfig) -> Result<Value, String> {
    let is_interactive =
        plugin.interactive_mode != Some(ExecInteractiveMode::Never) && stdin().is_terminal();
    let mut request = json!({"apiVersion": plugin.api_version, "kind": "ExecCredential",
        "spec": {"interactive": is_interactive}});
    if let Some(cluster) = &plugin.cluster {
        request["spec"]["cluster"] = json!(cluster);
    }
    let variables = plugin.env.iter().flatten();
    let mut command = Command::new(plugin.command.as_deref().unwrap_or_default());
    command
        .args(plugin.args.iter().flatten())
        .envs(variables.filter_map(|variable| {
            Some((variable.get("name")?, variable.get("value").map_or("", |it| it)))
        }))
        .env("KUBERNETES_EXEC_INFO", request.to_string())
        .stdin(if is_interactive { Stdio::inherit() } else { Stdio::null() })
        .stdout(Stdio::piped())
        .kill_on_drop(true);
    let hint =
        plugin.install_hint.as_ref().map(|it| format!("; {}", it.trim())).unwrap_or_default();
    let child = command.spawn().map_err(|error| format!("could not start: {error}{hint}"))?;
    let output = child.wait_with_output().await.map_err(|error| format!("failed: {error}"))?;
    if !output.status.success() {
        return Err(format!("failed with {}", output.status));
    }
    let printed = documents(&String::from_utf8_lossy(&output.stdout), Reading::Kubectl);
    let status = printed.ok().and_then(|it| Some(it.first()?.value.get("status")?.clone()));
    status.ok_or_else(|| "printed no ExecCredential with a status".to_owned())
}

fn from_plugin(status: &Value) -> Result<Credential, String> {
    let identity = match text(status, "/clientCertificateData") {
        "" => None,
        pem => Some(tls::identity(pem.as_bytes(), text(status, "/clientKeyData").as_bytes())?),
    };
    let authorization = bearer(text(status, "/token"))?;
    if authorization.is_none() && identity.is_none() {
        return Err("they have neither a token nor a certificate".to_owned());
    }
    Ok(Credential { authorization, identity })
}

/// Returns the time until a plugin's result expires, by the clock that TLS uses too.
fn remaining(status: &Value) -> Option<Duration> {
    let expires: Timestamp = status["expirationTimestamp"].as_str()?.parse().ok()?;
    let expires = u64::try_from(expires.as_second()).unwrap_or_default();
    Some(Duration::from_secs(expires.saturating_sub(UnixTime::now().as_secs())))
}

#[cfg(test)]
mod tests {
    use super::*;

    /// A plugin whose token is the number of its runs. It waits while the file `slow` exists, and
    /// fails if `expired` does.
    async fn counting(dir: &tempfile::TempDir, more: &str) -> Login {
        let dir = dir.path().display();
        let script = format!(
            r#"cd {dir}; echo >>runs; while [ -e slow ]; do :; done; [ -e expired ] && exit 1
            echo "{{status: {{token: run$(wc -l <runs), {more}}}}}""#
        );
        let plugin = serde_json::from_value(json!({"command": "sh", "args": ["-c", script]}));
        Login::of(&json!({}), Some(plugin.unwrap())).await.unwrap()
    }

    /// The clock runs during the call, since a paused one would skip the time for a renewal.
    async fn credential_after(login: &Login, seconds: u64) -> Result<Credential, NoLogin> {
        tokio::time::advance(Duration::from_secs(seconds)).await;
        tokio::time::resume();
        let credential = login.credential().await;
        tokio::time::pause();
        credential
    }

    async fn header_after(login: &Login, seconds: u64) -> HeaderValue {
        credential_after(login, seconds).await.unwrap().authorization.unwrap()
    }

    #[tokio::test(start_paused = true)]
    async fn failed_renewal_is_repeated_only_after_a_wait() {
        let dir = tempfile::tempdir().unwrap();
        let login = counting(&dir, "").await;
        std::fs::write(dir.path().join("expired"), "").unwrap();
        for seconds in [9000, 0, 1] {
            login.refused().await;
            let cause = credential_after(&login, seconds).await.err().unwrap().0;
            assert!(cause.starts_with("credential plugin sh failed"), "{cause}");
        }
        std::fs::remove_file(dir.path().join("expired")).unwrap();
        assert_eq!(header_after(&login, 60).await, "Bearer run3");
    }

    #[tokio::test(start_paused = true)]
    async fn renewal_outlasts_the_timeouts_of_its_callers() {
        let dir = tempfile::tempdir().unwrap();
        let login = counting(&dir, "").await;
        std::fs::write(dir.path().join("slow"), "").unwrap();
        login.refused().await;
        tokio::time::advance(SHORTEST).await;
        for _ in 0..3 {
            assert!(timeout(Duration::from_secs(10), login.credential()).await.is_err());
            assert!(login.is_renewing());
        }
        std::fs::remove_file(dir.path().join("slow")).unwrap();
        assert_eq!(header_after(&login, 0).await, "Bearer run2");
        assert!(!login.is_renewing());
    }

    #[tokio::test(start_paused = true)]
    async fn a_plugin_runs_again_before_its_result_expires() {
        let dir = tempfile::tempdir().unwrap();
        let expires =
            Timestamp::from_second(i64::try_from(UnixTime::now().as_secs()).unwrap() + 600);
        let login = counting(&dir, &format!("expirationTimestamp: '{}'", expires.unwrap())).await;
        assert_eq!(header_after(&login, 400).await, "Bearer run1");
        assert_eq!(header_after(&login, 180).await, "Bearer run2");
    }

    #[tokio::test(start_paused = true)]
    async fn a_plugin_runs_again_after_a_refusal() {
        let dir = tempfile::tempdir().unwrap();
        let login = counting(&dir, "").await;
        assert_eq!(header_after(&login, 9000).await, "Bearer run1");
        login.refused().await;
        assert_eq!(header_after(&login, 0).await, "Bearer run2");
        login.refused().await;
        assert_eq!(header_after(&login, 0).await, "Bearer run2", "not at once");
    }

    #[tokio::test(start_paused = true)]
    async fn a_token_file_is_trimmed_and_read_again() {
        let dir = tempfile::tempdir().unwrap();
        let file = dir.path().join("token");
        std::fs::write(&file, "first\n").unwrap();
        let login = Login::of(&json!({"tokenFile": file}), None).await.unwrap();
        std::fs::write(&file, "second\r\n").unwrap();
        assert_eq!(header_after(&login, 1).await, "Bearer first");
        assert_eq!(header_after(&login, 60).await, "Bearer second");
        std::fs::remove_file(&file).unwrap();
        assert_eq!(header_after(&login, 60).await, "Bearer second");
    }

    #[tokio::test]
    async fn a_missing_plugin_is_named_with_its_hint() {
        let plugin = json!({"command": "no-such-plugin", "installHint": "install it\n"});
        let login = Login::of(&json!({}), serde_json::from_value(plugin).ok()).await;
        let fault = login.err().unwrap().0;
        assert!(fault.starts_with("credential plugin no-such-plugin could not start: "), "{fault}");
        assert!(fault.ends_with("; install it"), "{fault}");
    }
}
