//! GitRepositories and Providers sign in as a GitHub App.

use std::process::Command;

use base64::{Engine as _, engine::general_purpose::URL_SAFE_NO_PAD};
use jiff::SignedDuration;
use kogge_fetch::{Access, Client, Login, Options};
use kogge_git::GitHubApp;
use kogge_testkit::{git, skip};
use ring::signature::{RSA_PKCS1_2048_8192_SHA256, RsaKeyPair, UnparsedPublicKey};
use serde_json::{Value, json};

use super::{Notified, SYSTEM, TOKEN, kustomization, object, secret, server::Server, source};

/// A new key in the format of GitHub. `None` without openssl.
fn private_key() -> Option<String> {
    let made = Command::new("openssl").args(["genrsa", "-traditional", "2048"]).output().ok();
    let made = skip::unless(made.filter(|it| it.status.success()), "openssl 3 is missing")?;
    String::from_utf8(made.stdout).ok()
}

/// The API of GitHub, on which the app 7 has the installation 42 for the user `ann`.
fn github(pem: &str) -> Server {
    let body: String = pem.lines().filter(|it| !it.starts_with('-')).collect();
    let der = base64::engine::general_purpose::STANDARD.decode(body).unwrap();
    let public = RsaKeyPair::from_der(&der).unwrap().public().as_ref().to_vec();
    let is_app = move |header: &str| {
        let (message, signature) = header.strip_prefix("Bearer ")?.rsplit_once('.')?;
        let key = UnparsedPublicKey::new(&RSA_PKCS1_2048_8192_SHA256, &public);
        key.verify(message.as_bytes(), &URL_SAFE_NO_PAD.decode(signature).ok()?).ok()?;
        let claims = URL_SAFE_NO_PAD.decode(message.split_once('.')?.1).ok()?;
        Some(serde_json::from_slice::<Value>(&claims).ok()?["iss"] == "7")
    };
    Server::start(move |it| {
        let expires = crate::pulled::now() + SignedDuration::from_hours(1);
        let (status, body) = match it.line.as_str() {
            line if line.contains("/repos/") => (200, json!([])),
            _ if is_app(&it.headers["authorization"]) != Some(true) => {
                (401, json!({"message": "A JSON web token could not be decoded"}))
            }
            "GET /api/v3/users/ann/installation" => (200, json!({"id": 42})),
            "POST /api/v3/app/installations/42/access_tokens" => {
                (201, json!({"token": TOKEN, "expires_at": expires}))
            }
            _ => (404, json!({"message": "Not Found"})),
        };
        (status, "application/json", body.to_string().into())
    })
}

fn app(api: &Server, pem: &str, id: &str) -> Value {
    json!({"githubAppID": id, "githubAppInstallationOwner": "ann", "githubAppPrivateKey": pem,
        "githubAppBaseURL": format!("{}/api/v3/", api.url)})
}

fn read(fields: &Value) -> Result<GitHubApp, String> {
    let entry = |(key, it): (&String, &Value)| (key.clone(), it.as_str().unwrap().into());
    let data = fields.as_object().unwrap().iter().map(entry).collect();
    GitHubApp::from_secret(&data).map(Option::unwrap).map_err(|it| it.reason())
}

#[test]
fn token_is_kept_until_shortly_before_it_expires() {
    let Some(pem) = private_key() else { return };
    let api = github(&pem);
    let mut fields = app(&api, &pem, "7\n");
    let it = read(&fields).unwrap();
    let client = Client::new(&Options::new(Access::Machine)).unwrap();
    for (minutes, requests) in [(0, 1), (45, 1), (55, 2)] {
        let now = crate::pulled::now() + SignedDuration::from_mins(minutes);
        assert_eq!(it.token(&client, now).unwrap(), TOKEN);
        assert_eq!(api.requests("POST").len(), requests, "{minutes}");
    }
    fields["githubAppInstallationID"] = "42".into();
    assert!(read(&fields).is_err_and(|it| it.contains("needs either githubAppInstallationID or")));
    fields["githubAppInstallationOwner"] = "".into();
    assert_eq!(read(&fields).unwrap().token(&client, crate::pulled::now()).unwrap(), TOKEN);
    fields["githubAppPrivateKey"] = pem[..200].into();
    assert!(read(&fields).is_err_and(|it| it.starts_with("githubAppPrivateKey must be")));
}

#[test]
fn app_fetches_a_repository_and_sets_the_status_of_its_commit() {
    let Some((hub, pem)) = Notified::start().zip(private_key()) else { return };
    let api = github(&pem);
    let username = "x-access-token";
    let login = Login { username: username.into(), password: TOKEN.into() }.header();
    std::os::unix::fs::symlink(hub.repository.path(), hub.running.dir().join("repository"))
        .unwrap();
    let server = git::Server::start(hub.running.dir().to_owned(), Some(&login));
    let repository = |namespace: &str, name: &str, provider: &str, data: &Value| {
        let mut it = source(namespace, name, &format!("{}/repository", server.url));
        it["spec"]["provider"] = provider.into();
        it["spec"]["secretRef"] = json!({"name": name});
        hub.apply(&[secret(namespace, name, data), it]);
    };
    repository(SYSTEM, "repo", "github", &app(&api, &pem, "7"));
    repository(SYSTEM, "password", "github", &json!({"username": username, "password": TOKEN}));
    repository(SYSTEM, "generic", "generic", &app(&api, &pem, "7"));
    repository(SYSTEM, "unknown", "github", &app(&api, &pem, "8"));
    repository("shop", "tenant", "github", &app(&api, &pem, "9"));
    for (namespace, name, message) in [
        (SYSTEM, "repo", "stored artifact"),
        (SYSTEM, "password", "stored artifact"),
        (SYSTEM, "generic", "set spec.provider to github"),
        (SYSTEM, "unknown", "401 Unauthorized (A JSON web token could not be decoded)"),
        ("shop", "tenant", "the GitHub App got no token: could not reach"),
    ] {
        hub.wait_condition(namespace, &format!("gitrepository/{name}"), "Ready", message);
    }

    let address = format!("{}/ann/repo", api.url);
    let provider = json!({"type": "github", "address": address, "secretRef": {"name": "repo"}});
    let alert = json!({"providerRef": {"name": "github"},
        "eventSources": [{"kind": "Kustomization", "name": "*"}]});
    hub.apply(&[
        object(SYSTEM, "Provider", "github", &provider),
        object(SYSTEM, "Alert", "github", &alert),
    ]);
    hub.wait_condition(SYSTEM, "alert/github", "Valid", "no faults");
    hub.apply(&[kustomization()]);
    let status = api.wait("POST /api/v3/repos/ann/repo/statuses/", "success");
    assert_eq!(status.headers["authorization"], format!("Bearer {TOKEN}"));
    assert_eq!(api.requests("POST /api/v3/app/").len(), 1);
    assert!(!hub.running.process.log().contains(TOKEN));
}
