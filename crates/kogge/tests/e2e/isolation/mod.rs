//! Tenants stay within their limits: of requests, of rights, and of the text that they write.

mod requests;
mod roles;
mod text;

use std::path::Path;

use kogge_testkit::{Process, process::Leash};

use crate::common::{Kubectl, SOON, kogge};

/// A hub without clusters, with the namespaces `shop` and `bank`.
fn hub_or_skip(dir: &Path, flags: &[&str]) -> Option<(Kubectl, Process)> {
    let hub = Kubectl::or_skip(dir.join("data/kubeconfig"))?;
    let mut command = kogge();
    command.args(["hub", "--port", "0"]).args(flags).arg("--data-dir").arg(dir.join("data"));
    let mut process = Process::spawn("hub", command, &dir.join("log"), Leash::Watchdog).unwrap();
    process.wait_log("kogge join", SOON);
    hub.line("create namespace shop").ok();
    hub.line("create namespace bank").ok();
    Some((hub, process))
}

/// Creates a ServiceAccount, and returns a token for it.
fn account(hub: &Kubectl, namespace: &str, name: &str) -> String {
    hub.line(&format!("create serviceaccount {name} -n {namespace}")).ok();
    hub.line(&format!("create token {name} -n {namespace}")).ok().trim().to_owned()
}

/// The same hub for the holder of a token.
fn with_token(hub: &Kubectl, token: &str) -> Kubectl {
    let mut config: serde_json::Value =
        serde_json::from_str(&hub.line("config view --minify --raw -o json").ok()).unwrap();
    config["users"][0]["user"] = serde_json::json!({"token": token});
    let kubeconfig = hub.kubeconfig.with_file_name("user.kubeconfig");
    std::fs::write(&kubeconfig, config.to_string()).unwrap();
    Kubectl { binary: hub.binary.clone(), kubeconfig }
}
