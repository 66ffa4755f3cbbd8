//! A server on the loopback interface with an admin kubeconfig, and kubectl as its client.
//!
//! With `KOGGE_JUDGE=1`, the scenarios run against a real kube-apiserver instead. This verifies
//! that they expect the behavior of Kubernetes.

use std::{
    env, fs,
    io::Write as _,
    path::{Path, PathBuf},
    process::{Command, Stdio},
    sync::Arc,
    time::Duration,
};

use base64::{Engine as _, engine::general_purpose::STANDARD};
use jiff::Timestamp;
use kogge_apiserver::{
    ApiServer, Config,
    pki::{Authority, Identity},
    serve::{Serving, TlsConfig, listen},
};
use kogge_store::Embedded;
use kogge_testkit::{
    Process, TempDir, has_fields,
    kube::{self, Cluster, Options},
    kubectl::{self, Version},
    process::Leash,
    wait_until,
};
use serde_json::{Value, json};
use tokio::{net::TcpListener, runtime::Runtime};

use crate::common;

/// A timeout for machines that are busy with other tests.
pub const SOON: Duration = Duration::from_mins(1);

#[expect(clippy::disallowed_methods, reason = "kubectl checks certificates against the real time")]
fn now() -> Timestamp {
    Timestamp::now()
}

/// kubectl and its server. Both end when this is dropped.
pub struct Kubectl {
    binary: PathBuf,
    dir: TempDir,
    side: Side,
    runtime: Runtime,
}

/// The server that answers.
enum Side {
    Ours { server: ApiServer, _serving: Serving },
    Kubernetes { _cluster: Cluster },
}

/// The result of a command.
pub struct CommandOutput {
    pub code: Option<i32>,
    pub out: String,
    pub err: String,
}

/// Runs a scenario with each installed version of kubectl.
pub fn each(scenario: fn(&Kubectl)) {
    for version in Version::ALL {
        if let Some(it) = kubectl::or_skip(version).and_then(Kubectl::start) {
            scenario(&it);
        }
    }
}

impl Kubectl {
    /// `None` if a real kube-apiserver is requested but not installed.
    fn start(binary: PathBuf) -> Option<Self> {
        let dir = tempfile::tempdir().unwrap();
        let runtime = Runtime::new().unwrap();
        let side = if env::var("KOGGE_JUDGE").is_ok_and(|it| it == "1") {
            start_kubernetes(&kube::or_skip()?, dir.path())
        } else {
            runtime.block_on(start_kogge(dir.path()))
        };
        Some(Self { binary, dir, side, runtime })
    }

    /// Whether a real kube-apiserver answers.
    pub fn is_kubernetes(&self) -> bool {
        matches!(self.side, Side::Kubernetes { .. })
    }

    /// Compacts the history of the store. Does nothing with a real kube-apiserver.
    pub fn compact(&self) {
        if let Side::Ours { server, .. } = &self.side {
            let store = server.store();
            self.runtime.block_on(store.compact(store.revision())).unwrap();
        }
    }

    fn kubeconfig(&self) -> PathBuf {
        self.dir.path().join("kubeconfig")
    }

    /// A path in the temporary directory of the scenario.
    pub fn path(&self, name: &str) -> PathBuf {
        self.dir.path().join(name)
    }

    pub fn command(&self, words: &[&str]) -> Command {
        let mut command = kubectl::command(&self.binary, &self.kubeconfig());
        command.args(words);
        command
    }

    /// Runs a command with `input` as its standard input.
    pub fn run(&self, words: &[&str], input: &str) -> CommandOutput {
        let mut command = self.command(words);
        command.stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::piped());
        let mut child = command.spawn().unwrap();
        // The command may end without reading all its input.
        let _ = child.stdin.take().unwrap().write_all(input.as_bytes());
        let output = child.wait_with_output().unwrap();
        let text = |bytes: &[u8]| String::from_utf8_lossy(bytes).into_owned();
        CommandOutput {
            code: output.status.code(),
            out: text(&output.stdout),
            err: text(&output.stderr),
        }
    }

    /// Runs a command that must succeed. Returns its output.
    #[track_caller]
    pub fn ok(&self, words: &[&str]) -> String {
        self.feed(words, "")
    }

    /// Runs a command with `input` that must succeed. Returns its output.
    #[track_caller]
    pub fn feed(&self, words: &[&str], input: &str) -> String {
        let result = self.run(words, input);
        assert!(result.code == Some(0), "kubectl {words:?}: {}{}", result.out, result.err);
        result.out
    }

    /// Runs `kubectl apply` with `yaml` and further arguments.
    #[track_caller]
    pub fn apply(&self, yaml: &str, words: &[&str]) -> String {
        self.feed(&[&["apply", "-f", "-"], words].concat(), yaml)
    }

    /// Runs a command that must fail. Returns its error output.
    #[track_caller]
    pub fn refused(&self, words: &[&str], input: &str) -> String {
        let result = self.run(words, input);
        assert!(result.code != Some(0), "kubectl {words:?} went through: {}", result.out);
        result.err
    }

    /// Checks that the output of a command contains the texts.
    #[track_caller]
    pub fn shows(&self, words: &[&str], texts: &[&str]) {
        let out = self.ok(words);
        for text in texts {
            assert!(has_fields(&squeezed(&out), text), "kubectl {words:?}: no {text:?} in\n{out}");
        }
    }

    /// Checks the complete output of a command.
    #[track_caller]
    pub fn prints(&self, words: &[&str], text: &str) {
        assert_eq!(self.ok(words).trim_end(), text, "kubectl {words:?}");
    }

    /// Checks that a command fails and that its error output contains the texts.
    #[track_caller]
    pub fn refuses(&self, words: &[&str], input: &str, texts: &[&str]) {
        let err = self.refused(words, input);
        for text in texts {
            assert!(err.contains(text), "kubectl {words:?}: no {text:?} in\n{err}");
        }
    }

    /// Waits until an object does not exist.
    #[track_caller]
    pub fn wait_gone(&self, words: &[&str]) {
        wait_until(SOON, &format!("kubectl {words:?} finds nothing"), || {
            let result = self.run(words, "");
            result.err.contains("NotFound").then_some(())
        });
    }

    /// Starts a command that runs until it is dropped, such as a watch.
    pub fn begin(&self, name: &str, words: &[&str]) -> Process {
        let log = self.path(&format!("{name}.log"));
        Process::spawn(name, self.command(words), &log, Leash::Watchdog).unwrap()
    }
}

/// Replaces several spaces by one, since the width of columns varies.
fn squeezed(text: &str) -> String {
    let lines = text.lines().map(|it| it.split_whitespace().collect::<Vec<_>>().join(" "));
    lines.collect::<Vec<_>>().join("\n")
}

/// Starts a real kube-apiserver. Enables only the controllers that kogge has too, so that nothing
/// else writes.
fn start_kubernetes(binary: &Path, dir: &Path) -> Side {
    let mut options = Options::named("kubernetes");
    let controllers = "namespace-controller,garbage-collector-controller,serviceaccount-controller";
    options.controllers.push(format!("--controllers={controllers}"));
    let cluster = Cluster::start(binary, &options).unwrap();
    fs::copy(cluster.kubeconfig(), dir.join("kubeconfig")).unwrap();
    Side::Kubernetes { _cluster: cluster }
}

async fn start_kogge(dir: &Path) -> Side {
    let config = Config { now, ..common::config() };
    let server = ApiServer::start(Arc::new(Embedded::in_memory()), config).await.unwrap();
    let authority = Authority::load_or_create(&dir.join("pki"), "test", now()).unwrap();
    let identity = authority.server(&["localhost".into(), "127.0.0.1".into()], now()).unwrap();
    let client_authority_pem = Some(authority.certificate_pem().to_owned());
    let tls = TlsConfig { identity, client_authority_pem, expiry_grace_group: None };
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let serving = listen(server.clone(), listener, &tls, Vec::new()).unwrap();
    let admin = authority.client("admin", "system:masters", now()).unwrap();
    let url = format!("https://{}", serving.address());
    let config = kubeconfig(&url, authority.certificate_pem(), &admin);
    fs::write(dir.join("kubeconfig"), config.to_string()).unwrap();
    Side::Ours { server, _serving: serving }
}

/// A kubeconfig as JSON, which is valid YAML.
fn kubeconfig(url: &str, authority: &str, admin: &Identity) -> Value {
    let b64 = |pem: &str| STANDARD.encode(pem);
    json!({
        "apiVersion": "v1", "kind": "Config", "current-context": "test",
        "clusters": [{"name": "test", "cluster": {
            "server": url, "certificate-authority-data": b64(authority)}}],
        "users": [{"name": "admin", "user": {
            "client-certificate-data": b64(&admin.certificate_pem),
            "client-key-data": b64(&admin.key_pem)}}],
        "contexts": [{"name": "test", "context": {"cluster": "test", "user": "admin"}}],
    })
}
