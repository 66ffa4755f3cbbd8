//! Commands, a hub and an agent behind an HTTP proxy.

use std::{path::Path, process::Command};

use kogge_testkit::{Hub, Process, Setup, kogge, process::Leash};
use serde_json::json;

use super::{Report, doctor, servers::kubeconfig};
use crate::{
    proxy::{Proxy, behind},
    pulled::Member,
};

fn spawn(name: &str, command: Command, dir: &Path) -> Process {
    Process::spawn(name, command, &dir.join(format!("{name}.log")), Leash::Watchdog).unwrap()
}

#[test]
fn commands_hub_and_agent_work_behind_a_proxy() {
    let dir = tempfile::tempdir().unwrap();
    let proxy = Proxy::start();
    let dir = dir.path();
    let args = ["--gossip-port=0", "--name=127.0.0.1", "--name=0.0.0.0"];
    let Some(setup) = Setup::or_skip(&args) else { return };
    let hub = setup.env("HTTPS_PROXY", proxy.url()).env("NO_PROXY", "").hub();
    commands(dir, &hub, &proxy);

    let [pushed, pulled] = ["pushed", "pulled"].map(|it| Member::start(dir, it));
    let (cluster, user) = proxy.entries(&pushed.api);
    let text = std::fs::read_to_string(kubeconfig(dir, &cluster, &user)).unwrap();
    let reference = json!({"name": "pushed", "namespace": "kogge-system"});
    let secret = json!({"apiVersion": "v1", "kind": "Secret", "metadata": reference,
        "stringData": {"kubeconfig": text}});
    let object = json!({"apiVersion": "cluster.karmada.io/v1alpha1", "kind": "Cluster",
        "metadata": {"name": "pushed"},
        "spec": {"apiEndpoint": cluster["server"], "secretRef": reference}});
    hub.api.apply(format!("{secret}\n---\n{object}"));

    let server = format!("https://127.0.0.1:{}", hub.port());
    let hidden = proxy.hide(&server);
    let state = dir.join("agent");
    let mut command = behind(kogge(), &proxy.url());
    command.args(hub.local_token("pulled").iter().map(|it| it.replace(&server, &hidden)));
    command.arg("--status-address=none").arg("--data-dir").arg(&state);
    command.arg("--kubeconfig").arg(&pulled.api.kubeconfig);
    let _agent = spawn("agent", command, dir);

    // A cluster that is reached through a relay would have a warning.
    for check in ["pushed/ready", "pushed/clock", "pulled/ready", "pulled/clock"] {
        Report::wait(|| doctor(&[], &hub.api.kubeconfig), check, "ok");
    }
    let beside =
        doctor(&["--agent", "--data-dir", state.to_str().unwrap()], &pulled.api.kubeconfig);
    Report::of(&mut behind(beside, &proxy.url()))
        .has("hub/proxy", "ok", "HTTPS_PROXY")
        .has("hub/membership", "ok", "pulled")
        .has("cluster/proxy", "ok", "no proxy");
}

fn commands(dir: &Path, hub: &Hub, proxy: &Proxy) {
    let (mut cluster, user) = proxy.entries(&hub.api);
    let file = kubeconfig(dir, &cluster, &user);
    let token = |url: &str| {
        let mut command = behind(kogge(), url);
        let output = command.args(["token", "create", "a", "--kubeconfig"]).arg(&file).output();
        let output = output.unwrap();
        (output.status.success(), String::from_utf8(output.stderr).unwrap())
    };
    for url in [proxy.url(), proxy.url().replace("http", "socks5")] {
        let (worked, stderr) = token(&url);
        assert!(worked, "{stderr}");
    }
    for (url, fault) in [
        (proxy.url().replace("%40", ""), "407 Proxy Authentication Required"),
        (proxy.url().replace("http", "ftp"), "must be http, https or socks5"),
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
