//! Reads the kubeconfig of `spec.kubeConfig`.
//!
//! Its author may not run programs on the hub or read its files. So only the fields of
//! [`ALLOWED`] are used, as with the default flags of Flux.

use std::{io, sync::Arc};

use kogge_client::{
    Address, Client, Dial, Stream,
    kubeconfig::{self, CLUSTERS, CONTEXTS, USERS},
};
use kogge_fetch::{Access, Gate};
use kogge_model::{
    object,
    yaml::{self, Reading},
};
use serde_json::{Map, Value};
use tokio::net::{TcpStream, lookup_host};

/// The keys of the Secret, unless the reference names one.
const KEYS: [&str; 2] = ["value", "value.yaml"];

/// The fields of a cluster and of a user that have their content inline.
const ALLOWED: [&str; 11] = [
    "as",
    "as-groups",
    "certificate-authority-data",
    "client-certificate-data",
    "client-key-data",
    "disable-compression",
    "password",
    "server",
    "tls-server-name",
    "token",
    "username",
];

/// Returns the kubeconfig of a reference. `secret` finds a Secret by its name.
pub(super) fn text(
    reference: &Value,
    secret: impl Fn(&str) -> Option<Value>,
) -> Result<String, String> {
    let [name, key] = ["/secretRef/name", "/secretRef/key"].map(|it| object::text(reference, it));
    if name.is_empty() {
        return Err("secretRef.name must be set".to_owned());
    }
    let secret = secret(name).ok_or_else(|| format!("Secret {name} does not exist"))?;
    let keys = if key.is_empty() { &KEYS[..] } else { std::slice::from_ref(&key) };
    let data = keys.iter().find_map(|it| object::secret_data(&secret, it));
    let data = data.ok_or_else(|| format!("Secret {name} has no key {}", keys.join(" or ")))?;
    String::from_utf8(data).map_err(|_| format!("the kubeconfig in Secret {name} is not UTF-8"))
}

/// Returns a client for the current context that impersonates `user`, if there is one.
pub(super) async fn connect(
    text: &str,
    user: Option<&str>,
    access: Access,
) -> Result<Client, String> {
    let [cluster, mut login] = entries(text, access)?;
    if let Some(user) = user {
        login.as_object_mut().map(|it| it.remove("as-groups"));
        login["as"] = user.into();
    }
    let address: Result<Address, _> = kubeconfig::server_url(&cluster, &login).parse();
    let address = address.map_err(|_| "its server is not a URL".to_owned())?;
    let dial = (access == Access::Network).then(|| through_gate(address.dial));
    let config = kubeconfig::single("cluster", &cluster, &login).to_string();
    kogge_client::from_kubeconfig_with_dial(&config, dial).await.map_err(|it| it.to_string())
}

/// The cluster and the user of the current context.
fn entries(text: &str, access: Access) -> Result<[Value; 2], String> {
    let parsed = yaml::documents(text, Reading::Kubeconfig);
    let parsed = parsed.map_err(|it| format!("line {} of the kubeconfig is not valid", it.line))?;
    let config = parsed.into_iter().next().map(|it| it.value).unwrap_or_default();
    let context = CONTEXTS.find(&config, object::text(&config, "/current-context"));
    let context = context.ok_or("the kubeconfig has no current context")?;
    let cluster = CLUSTERS.find(&config, object::text(context, "/cluster"));
    let cluster = cluster.ok_or("the current context of the kubeconfig has no cluster")?;
    let user = USERS.find(&config, object::text(context, "/user")).unwrap_or(&Value::Null);
    Ok([allowed(cluster, access)?, allowed(user, access)?])
}

fn allowed(entry: &Value, access: Access) -> Result<Value, String> {
    let is_set = |it: &Value| !it.is_null() && it != "" && it != false;
    let mut kept = Map::new();
    for (name, value) in kogge_model::json::entries(entry).filter(|(_, value)| is_set(value)) {
        let why = match name.as_str() {
            "exec" | "auth-provider" => "the hub runs no plugin; use a token or a certificate",
            "certificate-authority" | "client-certificate" | "client-key" | "tokenFile" => {
                "the hub reads no file; use: kubectl config view --minify --flatten"
            }
            "insecure-skip-tls-verify" => "the hub verifies the server; add its authority",
            "proxy-url" if access == Access::Network => "only a trusted namespace may use a proxy",
            _ => {
                if ALLOWED.contains(&name.as_str()) || name == "proxy-url" {
                    kept.insert(name.clone(), value.clone());
                }
                continue;
            }
        };
        return Err(format!("the kubeconfig has {name}, but {why}"));
    }
    Ok(kept.into())
}

/// Connects only to the addresses that tenants may use.
fn through_gate(address: String) -> Dial {
    Arc::new(move || {
        let address = address.clone();
        Box::pin(async move {
            let found: Vec<_> = lookup_host(&address).await?.collect();
            if let Some(why) = found.iter().find_map(|it| Gate::refusal(*it)) {
                return Err(io::Error::other(format!("{address}: {why}")));
            }
            let stream = TcpStream::connect(&found[..]).await?;
            stream.set_nodelay(true)?;
            Ok(Box::new(stream) as Box<dyn Stream>)
        })
    })
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn plugins_files_and_unverified_servers_are_refused() {
        let read = |cluster: Value, user: Value| {
            entries(&kubeconfig::single("a", &cluster, &user).to_string(), Access::Network)
        };
        let cluster = json!({"server": "https://a"});
        let user = json!({"token": "t"});
        let more = json!({"token": "t", kubeconfig::ORIGIN: {"file": "/a"}, "exec": null});
        assert_eq!(read(cluster.clone(), more), Ok([cluster.clone(), user.clone()]));
        for field in ["exec", "auth-provider", "tokenFile", "client-key", "client-certificate"] {
            let refusal = read(cluster.clone(), json!({field: "secret"})).unwrap_err();
            assert!(refusal.contains(field) && !refusal.contains("secret"), "{refusal}");
        }
        for field in ["certificate-authority", "insecure-skip-tls-verify", "proxy-url"] {
            assert!(read(json!({field: true}), user.clone()).unwrap_err().contains(field));
        }
    }
}
