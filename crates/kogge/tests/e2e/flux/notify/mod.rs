//! Receivers, Alerts and Providers of a real hub. All other parties are servers of the test.

mod alerts;
mod github_app;
mod receivers;
pub(super) mod server;
mod services;

use std::{fs, path::PathBuf};

use jiff::Timestamp;
use kogge_git::{Author, commit_all, init_with};
use kogge_testkit::{Process, process::Leash};
use ring::hmac;
use serde_json::{Value, json};

use crate::common::{Kubectl, SOON, kogge};

const SYSTEM: &str = "kogge-system";
const TOKEN: &str = "token-of-the-test";

/// A hub with a tenant `shop`, and a repository.
struct Hub {
    kubectl: Kubectl,
    process: Process,
    /// The address of the webhooks, as `IP:PORT`.
    webhooks: String,
    repository: PathBuf,
    dir: tempfile::TempDir,
}

fn author() -> Author {
    Author { name: "test".into(), email: "test@localhost".into() }
}

fn config_map(value: &str) -> String {
    let metadata = json!({"name": "app", "namespace": SYSTEM});
    json!({"apiVersion": "v1", "kind": "ConfigMap", "metadata": metadata, "data": {"value": value}})
        .to_string()
}

fn object(namespace: &str, kind: &str, name: &str, spec: &Value) -> Value {
    let api_version = match kind {
        "GitRepository" => "source.toolkit.fluxcd.io/v1",
        "Kustomization" => "kustomize.toolkit.fluxcd.io/v1",
        "Receiver" => "notification.toolkit.fluxcd.io/v1",
        _ => "notification.toolkit.fluxcd.io/v1beta3",
    };
    let metadata = json!({"name": name, "namespace": namespace});
    json!({"apiVersion": api_version, "kind": kind, "metadata": metadata, "spec": spec})
}

fn secret(namespace: &str, name: &str, data: &Value) -> Value {
    let metadata = json!({"name": name, "namespace": namespace});
    json!({"apiVersion": "v1", "kind": "Secret", "metadata": metadata, "stringData": data})
}

/// A GitRepository that is fetched again only on request.
fn source(namespace: &str, name: &str, url: &str) -> Value {
    let spec = json!({"url": url, "interval": "1h", "ref": {"branch": "main"}});
    object(namespace, "GitRepository", name, &spec)
}

fn kustomization() -> Value {
    let source = json!({"kind": "GitRepository", "name": "repo"});
    let spec = json!({"interval": "1h", "prune": true, "sourceRef": source});
    object(SYSTEM, "Kustomization", "app", &spec)
}

fn signature(token: &str, body: &[u8]) -> String {
    let tag = hmac::sign(&hmac::Key::new(hmac::HMAC_SHA256, token.as_bytes()), body);
    tag.as_ref().iter().fold("sha256=".to_owned(), |text, it| format!("{text}{it:02x}"))
}

impl Hub {
    /// `None` without kubectl.
    fn start() -> Option<Self> {
        let dir = tempfile::tempdir().expect("temp dir");
        let (data, repository) = (dir.path().join("data"), dir.path().join("repository"));
        let kubectl = Kubectl::or_skip(data.join("kubeconfig"))?;
        let mut command = kogge();
        command.args(["hub", "--port=0", "--gossip-port=0", "--webhook-address=127.0.0.1:0"]);
        command.arg("--data-dir").arg(&data);
        let log = dir.path().join("hub.log");
        let mut process = Process::spawn("hub", command, &log, Leash::Watchdog).expect("it starts");
        process.wait_log("kogge join", SOON);
        let log = process.log();
        let webhooks = log.lines().find_map(|it| it.strip_prefix("Webhooks: http://"));
        let webhooks = webhooks.expect("the hub prints the address").to_owned();
        let files = [("app.yaml", &*config_map("first"))];
        init_with(&repository, &files, "first", &author(), Timestamp::UNIX_EPOCH).expect("made");
        let it = Self { kubectl, process, webhooks, repository, dir };
        let namespace =
            |name| json!({"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": name}});
        it.apply(&[namespace(SYSTEM), namespace("shop")]);
        Some(it)
    }

    fn file_url(&self) -> String {
        format!("file://{}", self.repository.display())
    }

    #[track_caller]
    fn apply(&self, objects: &[Value]) {
        let path = self.dir.path().join("objects.json");
        let list = json!({"apiVersion": "v1", "kind": "List", "items": objects});
        fs::write(&path, list.to_string()).expect("written");
        self.kubectl.ok(&["apply", "-f", path.to_str().expect("text")]);
    }

    /// Replaces the only manifest, and returns the commit.
    fn commit(&self, manifest: &str) -> String {
        fs::write(self.repository.join("app.yaml"), manifest).expect("written");
        commit_all(&self.repository, "next", &author(), Timestamp::UNIX_EPOCH).expect("committed")
    }

    /// Waits until a field contains a text, and returns the field.
    #[track_caller]
    fn wait(&self, namespace: &str, object: &str, field: &str, text: &str) -> String {
        let output = format!("jsonpath={{{field}}}");
        self.kubectl.wait(&["get", "-n", namespace, object, "-o", &output], text)
    }

    #[track_caller]
    fn wait_condition(&self, namespace: &str, object: &str, kind: &str, text: &str) -> String {
        self.wait(
            namespace,
            object,
            &format!(".status.conditions[?(@.type=='{kind}')].message"),
            text,
        )
    }
}
