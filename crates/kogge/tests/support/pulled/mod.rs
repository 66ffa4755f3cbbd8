//! A hub and agents as real processes, and simulated clusters that the hub does not connect to.
#![allow(dead_code, reason = "each test binary uses a part of it")]
#![expect(clippy::unwrap_used, reason = "test helpers")]

pub mod gate;

use std::{
    fs,
    path::{Path, PathBuf},
    process::Output,
    sync::Arc,
    time::Duration,
};

use base64::{Engine as _, engine::general_purpose::STANDARD};
use futures::StreamExt as _;
use jiff::Timestamp;
use kogge_apiserver::{
    ApiServer, Authorization,
    pki::Authority,
    serve::{Extensions, Serving, TlsConfig, listen_with},
};
use kogge_sim::{Faults, SimMember, SimOptions};
use kogge_store::Embedded;
use kogge_testkit::{Process, process::Leash};
use serde_json::{Value, json};
use tokio::{net::TcpListener, runtime::Runtime};

use crate::common::{Kubectl, SOON, kogge, path_with_helm};

pub const POLICY: &str = r#"{"apiVersion": "policy.karmada.io/v1alpha1",
"kind": "ClusterPropagationPolicy", "metadata": {"name": "all"},
"spec": {"resourceSelectors": [{"apiVersion": "*", "kind": "*"}],
    "placement": {"clusterAffinity": {}}}}"#;

#[expect(clippy::disallowed_methods, reason = "a test is its own main")]
pub fn now() -> Timestamp {
    Timestamp::now()
}

/// A simulated cluster with an API on a socket.
pub struct Member {
    pub kubectl: Kubectl,
    served: (SimMember, Serving, Runtime),
}

impl Member {
    pub fn start(dir: &Path, name: &str, hub: &Kubectl) -> Self {
        let listener = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
        Self::start_at(listener, dir, name, hub)
    }

    pub fn start_at(
        listener: std::net::TcpListener,
        dir: &Path,
        name: &str,
        hub: &Kubectl,
    ) -> Self {
        let runtime = Runtime::new().unwrap();
        let kubeconfig = dir.join(format!("{name}.kubeconfig"));
        let (sim, serving) = runtime.block_on(serve(listener, name, &kubeconfig));
        let kubectl = Kubectl { binary: hub.binary.clone(), kubeconfig };
        Self { kubectl, served: (sim, serving, runtime) }
    }

    pub fn faults(&self) -> &Faults {
        self.served.0.faults()
    }
}

async fn serve(
    listener: std::net::TcpListener,
    name: &str,
    kubeconfig: &Path,
) -> (SimMember, Serving) {
    let sim = SimMember::start(SimOptions {
        name: name.to_owned(),
        store: Arc::new(Embedded::in_memory()),
        groups: vec![kogge_sim::default_group()],
        faults: Faults::default(),
        start_delay: Duration::ZERO,
        now,
        authorization: Authorization::Rbac,
    });
    let sim = sim.await.unwrap();
    let serving = serve_api(sim.server().clone(), listener, name, kubeconfig);
    (sim, serving)
}

/// Serves an API over TLS, and writes the kubeconfig of its administrator. It needs a runtime.
pub fn serve_api(
    server: ApiServer,
    listener: std::net::TcpListener,
    name: &str,
    kubeconfig: &Path,
) -> Serving {
    let authority = Authority::create(name, now()).unwrap();
    let address = listener.local_addr().unwrap().ip().to_string();
    let identity = authority.server(&[address], now()).unwrap();
    let client_authority_pem = Some(authority.certificate_pem().to_owned());
    let tls = TlsConfig { identity, client_authority_pem, expiry_grace_group: None };
    listener.set_nonblocking(true).unwrap();
    let listener = TcpListener::from_std(listener).unwrap();
    // `kogge join` needs the token of a ServiceAccount.
    let tokens =
        Extensions { token_authority: Some(authority.clone().into()), ..Extensions::default() };
    let serving = listen_with(server, listener, &tls, tokens).unwrap();
    let admin = authority.client("admin", "system:masters", now()).unwrap();
    let beside = |extension: &str, pem: &str| {
        let path = kubeconfig.with_extension(extension);
        fs::write(&path, pem).unwrap();
        path
    };
    let config = json!({
        "apiVersion": "v1", "kind": "Config", "current-context": name,
        "clusters": [{"name": name, "cluster": {
            "certificate-authority": beside("ca", authority.certificate_pem()),
            "server": format!("https://{}", serving.address())}}],
        "users": [{"name": name, "user": {
            "client-certificate": beside("crt", &admin.certificate_pem),
            "client-key": beside("key", &admin.key_pem)}}],
        "contexts": [{"name": name, "context": {"cluster": name, "user": name}}],
    });
    fs::write(kubeconfig, config.to_string()).unwrap();
    serving
}

/// `kogge hub`, as a process.
pub struct Hub {
    pub kubectl: Kubectl,
    pub process: Process,
    dir: PathBuf,
    life: String,
    /// More arguments for each start.
    pub args: Vec<String>,
}

impl Hub {
    /// Starts a hub whose agents' certificates have the lifetime `life`.
    pub fn or_skip(dir: &Path, life: &str) -> Option<Self> {
        Self::or_skip_with(dir, life, &[])
    }

    /// Like `or_skip`, with more arguments at each start.
    pub fn or_skip_with(dir: &Path, life: &str, args: &[&str]) -> Option<Self> {
        let kubectl = Kubectl::or_skip(dir.join("hub-data/kubeconfig"))?;
        let args: Vec<String> = args.iter().map(|it| (*it).to_owned()).collect();
        let process = start(dir, life, "0", &args);
        Some(Self { kubectl, process, dir: dir.to_owned(), life: life.to_owned(), args })
    }

    /// Restarts the hub at the same port.
    pub fn restart(&mut self) {
        let port = self.port();
        self.start_at(&port);
    }

    /// Starts the hub at a port, with its present data directory.
    pub fn start_at(&mut self, port: &str) {
        self.process = start(&self.dir, &self.life, port, &self.args);
    }

    /// Returns the port of the last start.
    pub fn port(&self) -> String {
        let url = fs::read_to_string(&self.kubectl.kubeconfig).unwrap();
        let server = url.lines().find(|it| it.contains("server:")).unwrap();
        server.trim().trim_end_matches('"').rsplit(':').next().unwrap().to_owned()
    }

    pub fn run(&self, args: &[&str]) -> Output {
        let kubeconfig = &self.kubectl.kubeconfig;
        kogge().args(args).arg("--kubeconfig").arg(kubeconfig).output().unwrap()
    }

    #[track_caller]
    pub fn ok(&self, args: &[&str]) -> String {
        let output = self.run(args);
        let stderr = String::from_utf8_lossy(&output.stderr).into_owned();
        assert!(output.status.success(), "kogge {args:?}: {stderr}");
        String::from_utf8(output.stdout).unwrap()
    }

    /// Returns the arguments of the `kogge agent` command that `kogge token create` prints.
    pub fn token(&self, args: &[&str]) -> Vec<String> {
        let printed = self.ok(&[&["token", "create"], args].concat());
        assert_eq!(printed.lines().count(), 1, "{printed}");
        let args = printed.split_whitespace().map(str::to_owned);
        args.skip(1).collect()
    }

    /// Like `token`, for an agent that listens only on loopback.
    pub fn local_token(&self, cluster: &str) -> Vec<String> {
        [self.token(&[cluster]), vec!["--gossip-address=127.0.0.1:0".to_owned()]].concat()
    }

    pub fn apply(&self, file: &str, text: &str) {
        let path = self.dir.join(file);
        fs::write(&path, text).unwrap();
        self.kubectl.ok(&["apply", "-f", path.to_str().unwrap()]);
    }
}

fn start(dir: &Path, life: &str, port: &str, args: &[String]) -> Process {
    let mut command = kogge();
    command.args(["hub", "--agent-certificate-life", life, "--port", port, "--data-dir"]);
    command.arg(dir.join("hub-data")).args(args).env("PATH", path_with_helm());
    let mut hub = Process::spawn("hub", command, &dir.join("hub.log"), Leash::Watchdog).unwrap();
    hub.wait_log("kogge token create", SOON);
    hub
}

/// Gives the hub's administrators all rights on a cluster.
pub fn admit_admins(cluster: &Kubectl) {
    let (role, group) = ("--clusterrole=cluster-admin", "--group=kogge:cluster-admins");
    cluster.ok(&["create", "clusterrolebinding", "fleet-admins", role, group]);
}

/// Starts `kogge agent` for a cluster, with the data directory `dir`.
pub fn agent(dir: &Path, member: &Path, args: &[String]) -> Process {
    let mut command = kogge();
    command.args(args).arg("--kubeconfig").arg(member).arg("--data-dir").arg(dir);
    Process::spawn("agent", command, &dir.with_extension("log"), Leash::Watchdog).unwrap()
}

/// Sends a request to the hub with the certificate of an agent. Returns the first two lines of the
/// response, or the error.
pub fn get(agent: &Path, path: &str) -> String {
    let identity = fs::read_to_string(agent.join("identity.json")).unwrap();
    let identity: Value = serde_json::from_str(&identity).unwrap();
    let encoded = |field: &str| STANDARD.encode(identity[field].as_str().unwrap());
    let config = json!({
        "apiVersion": "v1", "kind": "Config", "current-context": "hub",
        "clusters": [{"name": "hub", "cluster": {
            "server": identity["hub"], "certificate-authority-data": encoded("authority")}}],
        "users": [{"name": "hub", "user": {
            "client-certificate-data": encoded("certificate"), "client-key-data": encoded("key")}}],
        "contexts": [{"name": "hub", "context": {"cluster": "hub", "user": "hub"}}],
    });
    let asked = async {
        let client = kogge_client::from_kubeconfig(&config.to_string(), None).await.unwrap();
        match client.lines(path).await {
            Ok(lines) => lines.take(2).map(Result::unwrap).collect().await,
            Err(error) => error.chain(),
        }
    };
    Runtime::new().unwrap().block_on(asked)
}
