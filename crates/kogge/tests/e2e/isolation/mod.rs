//! Tenants stay within their limits: of requests, of rights, and of the text that they write.

mod requests;
mod roles;
mod text;

use kogge_testkit::{Api, Hub};

/// A hub without clusters, with the namespaces `shop` and `bank`.
fn hub_or_skip(flags: &[&str]) -> Option<Hub> {
    let hub = Hub::or_skip(flags)?;
    hub.api.kubectl("create namespace shop").ok();
    hub.api.kubectl("create namespace bank").ok();
    Some(hub)
}

/// Creates a ServiceAccount, and returns a token for it.
fn account(hub: &Api, namespace: &str, name: &str) -> String {
    hub.kubectl(format!("create serviceaccount {name} -n {namespace}")).ok();
    hub.kubectl(format!("create token {name} -n {namespace}")).ok().trim().to_owned()
}

/// The same hub for the holder of a token.
fn with_token(hub: &Api, token: &str) -> Api {
    let mut config: serde_json::Value =
        serde_json::from_str(&hub.kubectl("config view --minify --raw -o json").ok()).unwrap();
    config["users"][0]["user"] = serde_json::json!({"token": token});
    let kubeconfig = hub.kubeconfig.with_file_name("user.kubeconfig");
    std::fs::write(&kubeconfig, config.to_string()).unwrap();
    hub.with_kubeconfig(kubeconfig)
}
