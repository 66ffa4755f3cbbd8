//! The credentials of a kubeconfig's user, and their renewal from a file, a credential plugin or an
//! issuer.
//!
//! As in kubectl, a plugin runs again when its result expires or the server refuses it.

use std::{
    io::{IsTerminal as _, stdin},
    process::Stdio,
    sync::Arc,
    time::Duration,
};

use http::HeaderValue;
use jiff::Timestamp;
use kogge_model::{
    object::text,
    yaml::{Reading, documents},
};
use kube::config::{ExecConfig, ExecInteractiveMode};
use rustls::{pki_types::UnixTime, sign::CertifiedKey};
use serde_json::{Value, json};
use tokio::{process::Command, sync::Mutex, time::Instant};

use crate::{error::NoLogin, kubeconfig::file_or_data, oidc, tls};

/// The interval at which a token file is read. The kubelet replaces that of a pod.
const FILE_INTERVAL: Duration = Duration::from_mins(1);

/// Credentials are renewed this long before they expire, or after half of a shorter lifetime.
const MARGIN: Duration = Duration::from_secs(30);

/// The shortest time between two runs of a plugin whose results are refused or have expired.
const SHORTEST: Duration = Duration::from_secs(2);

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
    source: Source,
    current: Mutex<Current>,
}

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
        Ok(Self { source, current: Mutex::new(current) })
    }

    /// Returns the credential for a request.
    pub async fn credential(&self) -> Result<Credential, NoLogin> {
        let mut current = self.current.lock().await;
        if current.until.is_some_and(|it| it <= Instant::now()) {
            self.source.renew(&mut current).await?;
        }
        Ok(current.credential.clone())
    }

    /// Records that the server has refused the credential.
    pub async fn refused(&self) {
        let mut current = self.current.lock().await;
        current.until = Some(current.since + SHORTEST);
    }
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

    /// A plugin whose token is the number of its runs.
    async fn counting(dir: &tempfile::TempDir, more: &str) -> Login {
        let count = dir.path().join("runs").display().to_string();
        let script = format!(
            r#"echo >>{count}; echo "{{status: {{token: run$(wc -l <{count}), {more}}}}}""#
        );
        let plugin = serde_json::from_value(json!({"command": "sh", "args": ["-c", script]}));
        Login::of(&json!({}), Some(plugin.unwrap())).await.unwrap()
    }

    async fn header_after(login: &Login, seconds: u64) -> HeaderValue {
        tokio::time::advance(Duration::from_secs(seconds)).await;
        login.credential().await.unwrap().authorization.unwrap()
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
