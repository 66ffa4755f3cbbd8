//! Alerts send events to Git hosts, chats and webhooks.

use std::sync::{
    Arc, Mutex,
    atomic::{AtomicUsize, Ordering},
};

use kogge_model::locks::lock;
use serde_json::{Value, json};

use super::{
    Notified, SYSTEM, TOKEN, config_map, kustomization, object, secret,
    server::{Response, Server},
    signature, source,
};

fn respond(status: u16, body: &str) -> Response {
    (status, "application/json", body.into())
}

/// A Provider with its Secret, and an Alert for all Kustomizations and GitRepositories. All three
/// have one name.
fn alerting(namespace: &str, name: &str, kind: &str, address: &str) -> [Value; 3] {
    let data = json!({"address": address, "token": TOKEN, "headers": "X-Team: a"});
    let sources = ["Kustomization", "GitRepository"].map(|kind| json!({"kind": kind, "name": "*"}));
    let alert = json!({
        "providerRef": {"name": name}, "eventSources": sources, "eventMetadata": {"env": "<prod>"},
    });
    [
        secret(namespace, name, &data),
        object(namespace, "Provider", name, &json!({"type": kind, "secretRef": {"name": name}})),
        object(namespace, "Alert", name, &alert),
    ]
}

impl Notified {
    fn fetch(&self, manifest: &str) -> String {
        let commit = self.commit(manifest);
        self.reconcile("gitrepository/repo", &commit);
        commit
    }

    fn reconcile(&self, object: &str, request: &str) {
        let annotation = format!("reconcile.fluxcd.io/requestedAt={request}");
        self.api.kubectl(["annotate", "-n", SYSTEM, "--overwrite", object, &annotation]).ok();
    }
}

#[test]
fn each_commit_gets_its_status_and_its_messages() {
    let Some(hub) = Notified::start() else { return };
    let server = Server::start(|_| respond(200, "[]"));
    for kind in ["github", "gitlab", "slack", "msteams", "generic-hmac"] {
        hub.apply(&alerting(SYSTEM, kind, kind, &format!("{}/{kind}/repo", server.url)));
    }
    let mut app = kustomization();
    app["metadata"]["annotations"] = json!({"event.toolkit.fluxcd.io/owner": "web"});
    hub.apply(&[source(SYSTEM, "repo", &hub.repository.url()), app]);
    let github = |commit: &str| format!("POST /api/v3/repos/github/repo/statuses/{commit}");
    let gitlab = |commit: &str| format!("POST /api/v4/projects/gitlab%2Frepo/statuses/{commit}");

    let good = hub.fetch(&config_map("second"));
    let status = server.wait(&github(&good), "");
    let uid = hub.wait(SYSTEM, "provider/github", ".metadata.uid", "-");
    let context = format!("kustomization/app/{}", &uid[..8]);
    let description = "reconciliation succeeded";
    assert_eq!(
        status.json(),
        json!({"context": context, "state": "success", "description": description})
    );
    assert_eq!(status.headers["authorization"], format!("Bearer {TOKEN}"));
    assert_eq!(server.wait(&gitlab(&good), "success").headers["private-token"], TOKEN);

    // Both commits fail with the same message.
    for manifest in ["a: [", "a: [\n"] {
        let bad = hub.fetch(manifest);
        assert_eq!(server.wait(&github(&bad), "").json()["state"], "failure");
        assert_eq!(server.wait(&gitlab(&bad), "").json()["state"], "failed");
    }
    let hook = server.wait("POST /generic-hmac", "BuildFailed");
    assert_eq!(hook.headers["x-signature"], signature(TOKEN, &hook.body));
    assert_eq!(
        [&hook.headers["gotk-component"], &hook.headers["x-team"]],
        ["kustomize-controller", "a"]
    );
    let event = hook.json();
    assert_eq!([&event["severity"], &event["involvedObject"]["name"]], ["error", "app"]);
    assert_eq!([&event["metadata"]["env"], &event["metadata"]["owner"]], ["<prod>", "web"]);
    assert!(event["metadata"]["revision"].as_str().is_some_and(|it| it.starts_with("main@sha1:")));

    server.wait("POST /msteams", "attention");
    let failure = server.wait("POST /slack", "danger").json();
    assert_eq!(failure["attachments"][0]["author_name"], "kustomization/app.kogge-system");
    assert_eq!(failure["attachments"][0]["fields"][0]["value"], "&lt;prod&gt;");
    server.wait("POST /slack", &format!("stored artifact for revision 'main@sha1:{good}'"));
    server.wait("POST /slack", "ConfigMap/kogge-system/app ");
    let is_status = |it: &Value| it.to_string().contains("Applied revision");
    assert!(!server.requests("POST /slack").iter().any(|it| is_status(&it.json())));
    hub.wait_condition(SYSTEM, "provider/slack", "Delivered", "the last notification arrived");
}

#[test]
fn repeated_failure_is_sent_once() {
    let Some(hub) = Notified::start() else { return };
    let server = Server::start(|_| respond(200, ""));
    let mut objects = alerting(SYSTEM, "errors", "generic", &server.url);
    objects[2]["spec"]["eventSeverity"] = json!("error");
    hub.apply(&objects);
    for name in ["missing", "repository", "missing", "last"] {
        let (url, text) = match name {
            "repository" => (hub.repository.url(), "stored artifact"),
            _ => (format!("{}/{name}", hub.repository.url()), name),
        };
        hub.apply(&[source(SYSTEM, "repo", &url)]);
        hub.wait_condition(SYSTEM, "gitrepository/repo", "Ready", text);
    }
    // A Provider receives its events in their order.
    server.wait("POST", "/last");
    assert_eq!(server.requests("POST").len(), 2);
}

#[test]
fn failing_providers_are_reported_and_delay_no_others() {
    let Some(hub) = Notified::start() else { return };
    let gate = Arc::new(Mutex::new(()));
    let tries = AtomicUsize::new(0);
    let closed = lock(&gate);
    let server = Server::start({
        let gate = gate.clone();
        move |request| match request.line.as_str() {
            "POST /hidden/slow" => {
                drop(lock(&gate));
                respond(200, "")
            }
            "POST /hidden/flaky" if tries.fetch_add(1, Ordering::Relaxed) == 0 => respond(503, ""),
            "POST /hidden/gone" => {
                (404, "text/plain", format!("archived: {}", request.line).into_bytes())
            }
            _ => respond(200, ""),
        }
    });
    for name in ["slow", "flaky", "gone", "well"] {
        let mut objects =
            alerting(SYSTEM, name, "generic", &format!("{}/hidden/{name}", server.url));
        objects[1]["spec"]["timeout"] = json!("5m");
        hub.apply(&objects);
    }
    hub.apply(&[source(SYSTEM, "repo", &hub.repository.url()), kustomization()]);
    let first = server.wait("POST /hidden/slow", "");
    let commit = hub.fetch(&config_map("second"));
    let applied = format!("Applied revision: main@sha1:{commit}");
    server.wait("POST /hidden/well", &applied);
    server.wait("POST /hidden/flaky", &applied);
    let flaky = server.requests("POST /hidden/flaky");
    assert_eq!([&flaky[0].body, &flaky[1].body], [&first.body; 2], "the retry comes first");
    assert_eq!(server.requests("POST /hidden/slow").len(), 1);
    drop(closed);
    server.wait("POST /hidden/slow", &applied);

    let reason = "the server responded with 404 Not Found: archived: POST /***/gone";
    assert_eq!(hub.wait_condition(SYSTEM, "provider/gone", "Delivered", "404"), reason);
    let events = hub.api.shows(["get", "events", "-n", SYSTEM], reason);
    for text in [events, hub.running.process.log()] {
        assert!(!text.contains("hidden") && !text.contains(TOKEN), "{text}");
    }
}

#[test]
fn notification_survives_a_rename_a_rate_limit_and_a_conflict() {
    let Some(hub) = Notified::start() else { return };
    let tries = AtomicUsize::new(0);
    let server = Server::start(move |request| match &*request.line {
        "POST /old" => (301, "text/plain\r\nlocation: /new", Vec::new()),
        _ => match tries.fetch_add(1, Ordering::Relaxed) {
            0 => {
                (403, "text/plain\r\nx-ratelimit-remaining: 0\r\nx-ratelimit-reset: 1", Vec::new())
            }
            1 => respond(409, ""),
            _ => respond(200, ""),
        },
    });
    hub.apply(&alerting(SYSTEM, "moved", "generic", &format!("{}/old", server.url)));
    hub.apply(&[source(SYSTEM, "repo", &hub.repository.url())]);
    hub.wait_condition(SYSTEM, "provider/moved", "Delivered", "arrived");
    let sent = server.requests("POST /new");
    assert_eq!([&sent[1].body, &sent[2].body], [&sent[0].body; 2]);
}

#[test]
fn tenant_reaches_neither_the_machine_nor_events_of_others() {
    let Some(hub) = Notified::start() else { return };
    let server = Server::start(|_| respond(200, ""));
    let mut foreign = alerting("shop", "foreign", "generic", &format!("{}/tenant", server.url));
    foreign[2]["spec"]["eventSources"] =
        json!([{"kind": "GitRepository", "name": "*", "namespace": SYSTEM}]);
    hub.apply(&foreign);
    hub.apply(&alerting(SYSTEM, "admin", "generic", &format!("{}/admin", server.url)));
    hub.apply(&alerting("shop", "local", "generic", &format!("{}/tenant", server.url)));
    hub.apply(&alerting("shop", "nats", "nats", &server.url));
    hub.apply(&[source(SYSTEM, "repo", &hub.repository.url())]);
    server.wait("POST /admin", "NewArtifact");
    // A tenant may not read this URL, which causes an event.
    hub.apply(&[source("shop", "repo", &hub.repository.url())]);

    hub.wait_condition("shop", "provider/local", "Delivered", "closed to tenants");
    hub.wait_condition("shop", "alert/foreign", "Valid", "may not refer to namespace kogge-system");
    hub.wait_condition("shop", "provider/foreign", "Delivered", "nothing was sent yet");
    hub.wait_condition("shop", "provider/nats", "Unsupported", "spec.type nats is not supported");
    assert!(server.requests("POST /tenant").is_empty());
}

#[test]
fn alert_selects_staged_rollouts() {
    let Some(hub) = Notified::start() else { return };
    let server = Server::start(|_| respond(200, "[]"));
    let [secret, provider, mut alert] =
        alerting(SYSTEM, "chat", "generic", &format!("{}/chat", server.url));
    alert["spec"]["eventSources"] = json!([{"kind": "ClusterStagedRollout", "name": "*"}]);
    let rollout = json!({"apiVersion": "kogge.dev/v1alpha1", "kind": "ClusterStagedRollout",
        "metadata": {"name": "all"}, "spec": {"stages": [{"name": "all"}]}});
    hub.apply(&[secret, provider, alert, rollout]);
    server.wait("POST /chat", "revision 1 is on all stages");
}
