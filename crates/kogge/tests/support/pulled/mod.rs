//! Simulated clusters with a socket, for a hub and agents that run as processes.
#![allow(dead_code, reason = "each test binary uses a part of it")]
#![expect(clippy::unwrap_used, reason = "test helpers")]

pub mod gate;

use std::{fs, path::Path, sync::Arc, time::Duration};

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
use kogge_testkit::Api;
use serde_json::{Value, json};
use tokio::{net::TcpListener, runtime::Runtime};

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
    pub api: Api,
    served: (SimMember, Serving, Runtime),
}

impl Member {
    pub fn start(dir: &Path, name: &str) -> Self {
        let listener = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
        Self::start_at(listener, dir, name)
    }

    pub fn start_at(listener: std::net::TcpListener, dir: &Path, name: &str) -> Self {
        let runtime = Runtime::new().unwrap();
        let kubeconfig = dir.join(format!("{name}.kubeconfig"));
        let (sim, serving) = runtime.block_on(serve(listener, name, &kubeconfig));
        let api = Api::at(kubeconfig);
        Self { api, served: (sim, serving, runtime) }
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

/// Gives the hub's administrators all rights on a cluster.
pub fn admit_admins(cluster: &Api) {
    let role = "--clusterrole=cluster-admin";
    let group = "--group=kogge:cluster-admins";
    cluster.kubectl(["create", "clusterrolebinding", "fleet-admins", role, group]).ok();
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
