//! Commands, a hub and an agent behind an HTTP proxy.
//!
//! The variables do not apply to loopback addresses. So the servers are named 0.0.0.0, which leads
//! to this machine too. Their ports are closed, and only the proxy has the real ones.

use std::{
    net::SocketAddr,
    path::Path,
    process::Command,
    sync::{Arc, Mutex},
};

use kogge_testkit::{Process, process::Leash};
use serde_json::{Value, json};
use tokio::{
    io::{AsyncReadExt as _, AsyncWriteExt as _, copy_bidirectional},
    net::{TcpListener, TcpSocket, TcpStream},
    runtime::Runtime,
};

use super::{Report, doctor, servers::kubeconfig};
use crate::{
    common::{Kubectl, SOON, kogge},
    pulled::{Hub, Member},
};

/// `me:hunter2@`, in a URL and in Base64.
const LOGIN: [&str; 2] = ["me:hunter2%40", "bWU6aHVudGVyMkA="];

/// Pairs of a closed port and the `host:port` that stands behind it.
type Routes = Arc<Mutex<Vec<(TcpSocket, String)>>>;

struct Proxy {
    address: SocketAddr,
    routes: Routes,
    _runtime: Runtime,
}

impl Proxy {
    fn start() -> Self {
        let (runtime, routes) = (Runtime::new().unwrap(), Routes::default());
        let listener = runtime.block_on(TcpListener::bind("127.0.0.1:0")).unwrap();
        let (address, shared) = (listener.local_addr().unwrap(), routes.clone());
        runtime.spawn(async move {
            while let Ok((stream, _)) = listener.accept().await {
                tokio::spawn(tunnel(stream, shared.clone()));
            }
        });
        Self { address, routes, _runtime: runtime }
    }

    fn url(&self) -> String {
        format!("http://{}@{}", LOGIN[0], self.address)
    }

    /// Returns a URL at which only the proxy reaches the server.
    fn hide(&self, server: &str) -> String {
        let closed = TcpSocket::new_v4().unwrap();
        closed.bind(([127, 0, 0, 1], 0).into()).unwrap();
        let url = format!("https://0.0.0.0:{}", closed.local_addr().unwrap().port());
        self.routes.lock().unwrap().push((closed, server.replace("https://", "")));
        url
    }

    /// Returns the entries of a kubeconfig for the hidden server: its cluster and its user.
    fn entries(&self, kubectl: &Kubectl) -> (Value, Value) {
        let config = kubectl.ok(&["config", "view", "--flatten", "--minify", "-o", "json"]);
        let config: Value = serde_json::from_str(&config).unwrap();
        let mut cluster = config["clusters"][0]["cluster"].clone();
        cluster["server"] = self.hide(cluster["server"].as_str().unwrap()).into();
        cluster["tls-server-name"] = "127.0.0.1".into();
        (cluster, config["users"][0]["user"].clone())
    }
}

async fn tunnel(mut stream: TcpStream, routes: Routes) -> std::io::Result<()> {
    let mut head = String::new();
    while !head.ends_with("\r\n\r\n") {
        head.push(stream.read_u8().await?.into());
    }
    if !head.contains(&format!("Proxy-Authorization: Basic {}\r\n", LOGIN[1])) {
        return stream.write_all(b"HTTP/1.1 407 Log in\r\n\r\n").await;
    }
    let is_asked = |it: &&(TcpSocket, String)| {
        head.starts_with(&format!("CONNECT 0.0.0.0:{} ", it.0.local_addr().unwrap().port()))
    };
    let server = routes.lock().unwrap().iter().find(is_asked).map(|it| it.1.clone());
    let Some(server) = server else {
        return stream.write_all(b"HTTP/1.1 403 Forbidden\r\n\r\n").await;
    };
    let mut server = TcpStream::connect(server).await?;
    stream.write_all(b"HTTP/1.1 200 Connection established\r\nVia: test\r\n\r\n").await?;
    copy_bidirectional(&mut stream, &mut server).await.map(drop)
}

fn behind(mut command: Command, proxy: &str) -> Command {
    command.env("HTTPS_PROXY", proxy).env_remove("NO_PROXY").env_remove("no_proxy");
    command
}

fn spawn(name: &str, command: Command, dir: &Path) -> Process {
    Process::spawn(name, command, &dir.join(format!("{name}.log")), Leash::Watchdog).unwrap()
}

#[test]
fn commands_hub_and_agent_work_behind_a_proxy() {
    let (dir, proxy) = (tempfile::tempdir().unwrap(), Proxy::start());
    let dir = dir.path();
    let Some(mut hub) = Hub::or_skip_with(dir, "24h", &["--gossip-port", "0"]) else { return };
    hub.process.kill().unwrap();
    let mut command = behind(kogge(), &proxy.url());
    command.args(["hub", "--port=0", "--gossip-port=0", "--name=127.0.0.1", "--name=0.0.0.0"]);
    command.arg("--data-dir").arg(dir.join("hub-data"));
    hub.process = spawn("proxied-hub", command, dir);
    hub.process.wait_log("kogge token create", SOON);
    commands(dir, &hub, &proxy);

    let [pushed, pulled] = ["pushed", "pulled"].map(|it| Member::start(dir, it, &hub.kubectl));
    let (cluster, user) = proxy.entries(&pushed.kubectl);
    let text = std::fs::read_to_string(kubeconfig(dir, &cluster, &user)).unwrap();
    let reference = json!({"name": "pushed", "namespace": "kogge-system"});
    let secret = json!({"apiVersion": "v1", "kind": "Secret", "metadata": reference,
        "stringData": {"kubeconfig": text}});
    let object = json!({"apiVersion": "cluster.karmada.io/v1alpha1", "kind": "Cluster",
        "metadata": {"name": "pushed"},
        "spec": {"apiEndpoint": cluster["server"], "secretRef": reference}});
    hub.apply("pushed.yaml", &format!("{secret}\n---\n{object}"));

    let server = format!("https://127.0.0.1:{}", hub.port());
    let (hidden, state) = (proxy.hide(&server), dir.join("agent"));
    let mut command = behind(kogge(), &proxy.url());
    command.args(hub.local_token("pulled").iter().map(|it| it.replace(&server, &hidden)));
    command.arg("--status-address=none").arg("--data-dir").arg(&state);
    command.arg("--kubeconfig").arg(&pulled.kubectl.kubeconfig);
    let _agent = spawn("agent", command, dir);

    // A cluster that is reached through a relay would have a warning.
    for check in ["pushed/ready", "pushed/clock", "pulled/ready", "pulled/clock"] {
        Report::wait(|| doctor(&[], &hub.kubectl.kubeconfig), check, "ok");
    }
    let beside =
        doctor(&["--agent", "--data-dir", state.to_str().unwrap()], &pulled.kubectl.kubeconfig);
    Report::of(&mut behind(beside, &proxy.url()))
        .has("hub/proxy", "ok", "HTTPS_PROXY")
        .has("hub/membership", "ok", "pulled")
        .has("cluster/proxy", "ok", "no proxy");
}

fn commands(dir: &Path, hub: &Hub, proxy: &Proxy) {
    let (mut cluster, user) = proxy.entries(&hub.kubectl);
    let file = kubeconfig(dir, &cluster, &user);
    let token = |url: &str| {
        let mut command = behind(kogge(), url);
        let output = command.args(["token", "create", "a", "--kubeconfig"]).arg(&file).output();
        let output = output.unwrap();
        (output.status.success(), String::from_utf8(output.stderr).unwrap())
    };
    let (worked, stderr) = token(&proxy.url());
    assert!(worked, "{stderr}");
    for (url, fault) in [
        (proxy.url().replace("%40", ""), "407 Proxy Authentication Required"),
        (proxy.url().replace("http", "socks5"), "only through http://"),
        (proxy.url().replace("http", "https"), "only through http://"),
        (proxy.url().replace("me:", "me:1/"), "percent-encode"),
    ] {
        let (worked, stderr) = token(&url);
        assert!(!worked && stderr.contains(fault) && !stderr.contains("hunter2"), "{stderr}");
        let report = Report::of(&mut behind(doctor(&[], &file), &url));
        report.has("connection/proxy", "failed", fault).has("connection/tls", "skipped", "proxy");
        assert!(!report.0.to_string().contains("hunter2"));
    }

    let check = |no_proxy: &str| {
        Report::of(behind(doctor(&[], &file), &proxy.url()).env("NO_PROXY", no_proxy))
    };
    check("example.com").has("connection/proxy", "ok", "HTTPS_PROXY").has("hub/login", "ok", "");
    check("example.com, 0.0.0.0/8").has("connection/tcp", "failed", "refuses");
    cluster["proxy-url"] = proxy.url().into();
    kubeconfig(dir, &cluster, &user);
    check("*").has("connection/proxy", "ok", "proxy-url").has("hub/login", "ok", "");
}
