//! Webhooks of Git hosts make the hub fetch and apply at once.

use std::{
    io::{Read as _, Write as _},
    net::TcpStream,
    path::Path,
    process::{Command, Stdio},
    sync::{Arc, Mutex},
    time::Duration,
};

use kogge_model::locks::lock;
use kogge_testkit::{Deadline, SOON, skip, wait_until};
use serde_json::{Value, json};

use super::{
    Notified, SYSTEM, TOKEN, config_map, kustomization, object, secret,
    server::{Request, Response, Server},
    signature, source,
};

const PUSH: &str = r#"{"ref":"refs/heads/main","repository":{"name":"repo"}}"#;

/// A Receiver for the GitRepository `repo`. `more` has further fields of the spec.
fn receiver(namespace: &str, name: &str, mut more: Value) -> Value {
    let fields = more.as_object_mut().expect("an object");
    fields.entry("type").or_insert(json!("github"));
    fields.entry("resources").or_insert(json!([{"kind": "GitRepository", "name": "repo"}]));
    fields.insert("secretRef".into(), json!({"name": "hook"}));
    object(namespace, "Receiver", name, &more)
}

fn token(namespace: &str, token: &str) -> Value {
    secret(namespace, "hook", &json!({ "token": token }))
}

impl Notified {
    #[track_caller]
    fn path(&self, namespace: &str, receiver: &str) -> String {
        self.wait(namespace, &format!("receiver/{receiver}"), ".status.webhookPath", "/hook/")
    }

    /// Sends the bytes of a request, and returns the status and the body: `200 text`.
    fn send(&self, request: &str) -> String {
        let mut stream = TcpStream::connect(&self.webhooks).expect("the hub listens");
        stream.write_all(request.as_bytes()).expect("sent");
        let mut response = String::new();
        // The hub may close the connection with a part of the request unread.
        let _ = stream.read_to_string(&mut response);
        let (head, body) = response.split_once("\r\n\r\n").expect("a response");
        format!("{} {}", &head[9..12], body.trim())
    }

    fn post(&self, path: &str, headers: &str, body: &str) -> String {
        self.send(&format!(
            "POST {path} HTTP/1.1\r\nhost: hub\r\ncontent-type: application/json\r\n{headers}\r\n\
             content-length: {}\r\n\r\n{body}",
            body.len()
        ))
    }

    fn github(&self, path: &str, event: &str, token: &str, body: &str) -> String {
        let signature = signature(token, body.as_bytes());
        let headers = format!("X-GitHub-Event: {event}\r\nX-Hub-Signature-256: {signature}");
        self.post(path, &headers, body)
    }

    #[track_caller]
    fn push(&self, path: &str, value: &str) {
        self.commit(&config_map(value));
        assert_eq!(self.github(path, "push", TOKEN, PUSH), "200 objects to reconcile: 1");
    }

    #[track_caller]
    fn wait_applied(&self, value: &str) {
        self.wait(SYSTEM, "configmap/app", ".data.value", value);
    }

    /// The names of the GitRepositories that were asked to fetch.
    fn requested(&self) -> Vec<String> {
        let all = self.api.get("gitrepositories -A -o json");
        let all: Value = serde_json::from_str(&all).expect("JSON");
        let all = all["items"].as_array().expect("a list").iter().map(|it| &it["metadata"]);
        all.filter(|it| it["annotations"]["reconcile.fluxcd.io/requestedAt"].is_string())
            .map(|it| it["name"].as_str().expect("a name").to_owned())
            .collect()
    }
}

/// Answers a request of Git's HTTP protocol.
fn upload_pack(repository: &Path, request: &Request) -> Response {
    let lists = request.line.starts_with("GET");
    let mut command = Command::new("git");
    command.args(["upload-pack", "--stateless-rpc"]).args(lists.then_some("--advertise-refs"));
    command.arg(repository).stdin(Stdio::piped()).stdout(Stdio::piped());
    let mut git = command.spawn().expect("git runs");
    git.stdin.take().expect("piped").write_all(&request.body).expect("written");
    let output = git.wait_with_output().expect("git ends").stdout;
    if !lists {
        return (200, "application/x-git-upload-pack-result", output);
    }
    let body = [b"001e# service=git-upload-pack\n0000".as_slice(), &output].concat();
    (200, "application/x-git-upload-pack-advertisement", body)
}

#[test]
fn push_is_applied_within_a_second() {
    let Some(hub) = Notified::start() else { return };
    let repo = source(SYSTEM, "repo", &hub.repository.url());
    hub.apply(&[
        repo,
        kustomization(),
        token(SYSTEM, TOKEN),
        receiver(SYSTEM, "github", json!({})),
    ]);
    let path = hub.path(SYSTEM, "github");
    hub.wait_applied("first");
    // A busy machine may delay some pushes. A debounce would delay all of them.
    let is_fast = (0..20).any(|number| {
        let deadline = Deadline::after(Duration::from_secs(1));
        let value = format!("push {number}");
        hub.push(&path, &value);
        hub.wait_applied(&value);
        !deadline.is_over()
    });
    assert!(is_fast);
    for value in ["two", "in one", "second"] {
        hub.push(&path, value);
    }
    hub.wait_applied("second");
}

#[test]
fn push_during_a_fetch_is_not_lost() {
    let git = Command::new("git").arg("--version").output().ok();
    let Some(hub) = skip::unless(git, "git is not installed").and_then(|_| Notified::start())
    else {
        return;
    };
    let gate = Arc::new(Mutex::new(()));
    let listed = Arc::new(Mutex::new(0));
    let server = Server::start({
        let gate = gate.clone();
        let listed = listed.clone();
        let repository = hub.repository.path().to_owned();
        move |request| {
            let response = upload_pack(&repository, request);
            *lock(&listed) += 1;
            drop(lock(&gate));
            response
        }
    });
    let repo = source(SYSTEM, "repo", &format!("{}/repo", server.url));
    hub.apply(&[
        repo,
        kustomization(),
        token(SYSTEM, TOKEN),
        receiver(SYSTEM, "github", json!({})),
    ]);
    let path = hub.path(SYSTEM, "github");
    hub.wait_applied("first");

    let closed = lock(&gate);
    let before = *lock(&listed);
    hub.push(&path, "early");
    wait_until(SOON, "the server has listed the early commit", || {
        (before < *lock(&listed)).then_some(())
    });
    hub.push(&path, "late");
    drop(closed);
    hub.wait_applied("late");
}

#[test]
fn only_valid_requests_trigger_and_only_the_selected_objects() {
    let Some(hub) = Notified::start() else { return };
    let labelled = |name| {
        let mut it = source(SYSTEM, name, &hub.repository.url());
        it["metadata"]["labels"] = json!({"team": "a"});
        it
    };
    let by_label = json!({
        "events": ["push"], "resourceFilter": "res.metadata.name != req.repository.name",
        "resources": [{"kind": "GitRepository", "name": "*", "matchLabels": {"team": "a"}}],
    });
    let missing = json!([{"kind": "HelmRelease", "name": "gone"}, {"kind": "GitRepository", "name": "plain"}]);
    hub.apply(&[
        labelled("repo"),
        labelled("other"),
        source(SYSTEM, "plain", &hub.repository.url()),
        token(SYSTEM, TOKEN),
        receiver(SYSTEM, "github", by_label),
        receiver(SYSTEM, "gitlab", json!({"type": "gitlab", "resources": missing})),
    ]);
    let path = hub.path(SYSTEM, "github");
    let gitlab = hub.path(SYSTEM, "gitlab");
    let refused = [
        hub.github("/hook/other", "push", TOKEN, PUSH),
        hub.send("GET /api/v1/secrets HTTP/1.1\r\n\r\n"),
        hub.github(&path, "push", "another token", PUSH),
        hub.github(&path, "issues", TOKEN, PUSH),
        hub.github(&path, "push", TOKEN, "{"),
        hub.post(&gitlab, "X-Gitlab-Token: another token", PUSH),
        hub.send(&format!("POST {path} HTTP/1.1\r\ncontent-length: 3145729\r\n\r\n")),
    ];
    insta::assert_snapshot!(refused.join("\n"), @r"
    404 no Receiver has this path
    404 no Receiver has this path
    400 the header X-Hub-Signature-256 does not match the token of the Receiver
    400 the event in the header X-GitHub-Event is not in spec.events of the Receiver
    400 the body is not a JSON object
    400 the header X-Gitlab-Token does not match the token of the Receiver
    413 the body is larger than 3 MiB
    ");
    assert_eq!(hub.requested(), [""; 0]);
    assert_eq!(hub.github(&path, "push", TOKEN, PUSH), "200 objects to reconcile: 1");
    assert_eq!(hub.requested(), ["other"]);
    let partly = hub.post(&gitlab, &format!("X-Gitlab-Token: {TOKEN}"), PUSH);
    assert!(partly.starts_with("500 ") && partly.contains("/gone "), "{partly}");
    assert_eq!(hub.requested(), ["other", "plain"]);

    let idle: Vec<_> = (0..300).map(|_| TcpStream::connect(&hub.webhooks).expect("open")).collect();
    assert_eq!(hub.github(&path, "push", TOKEN, PUSH), "200 objects to reconcile: 1");
    drop(idle);
    let log = hub.running.process.log();
    assert!(!log.contains(TOKEN) && !log.contains(&path), "{log}");
}

#[test]
fn receiver_of_a_tenant_follows_its_spec_and_its_secret() {
    let Some(hub) = Notified::start() else { return };
    let ready = |text| hub.wait_condition("shop", "receiver/github", "Ready", text);
    let answers = |path: &str, token, status: &str| {
        wait_until(SOON, status, || {
            hub.github(path, "push", token, PUSH).starts_with(status).then_some(())
        });
    };
    hub.apply(&[
        source(SYSTEM, "foreign", &hub.repository.url()),
        receiver("shop", "github", json!({})),
    ]);
    ready("Secret hook does not exist");
    let foreign = json!([{"kind": "GitRepository", "name": "foreign", "namespace": SYSTEM}]);
    hub.apply(&[token("shop", TOKEN), receiver("shop", "github", json!({"resources": foreign}))]);
    ready("spec.resources[0].namespace: namespace shop may not refer to namespace kogge-system");
    let path = hub.path("shop", "github");
    answers(&path, TOKEN, "503 the Receiver is not ready");
    hub.apply(&[
        source("shop", "repo", &hub.repository.url()),
        receiver("shop", "github", json!({"suspend": true})),
    ]);
    answers(&path, TOKEN, "503 the Receiver is suspended");
    assert_eq!(hub.requested(), [""; 0]);

    hub.apply(&[receiver("shop", "github", json!({}))]);
    answers(&path, TOKEN, "200");
    hub.apply(&[token("shop", "rotated")]);
    answers(&path, TOKEN, "404");
    let new = wait_until(SOON, "a new path", || {
        Some(hub.path("shop", "github")).filter(|it| *it != path)
    });
    answers(&new, "rotated", "200");
    assert_eq!(hub.requested(), ["repo"]);
    hub.apply(&[receiver("shop", "github", json!({"type": "gcr"}))]);
    hub.wait_condition("shop", "receiver/github", "Unsupported", "spec.type gcr is not supported");
}
