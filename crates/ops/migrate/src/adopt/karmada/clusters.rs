//! Reaches Karmada's clusters, and ends Karmada's right to write there.

use std::path::Path;

use base64::{Engine as _, engine::general_purpose::STANDARD};
use kogge_client::{
    Client, Credentials,
    command_error::{CommandError, Context as _, Result, require},
};
use kogge_model::{Resource, object};
use serde_json::{Value, json};

use crate::adopt::{
    cluster::{Cluster, is_joined},
    requests::{find, merge, wait},
};

/// Karmada's rights on a cluster.
pub struct Access {
    pub name: String,
    client: Client,
    /// The ClusterRoles that give Karmada its rights.
    roles: Vec<Value>,
    /// The usual name of the role with which Karmada applies objects, if the cluster lacks it.
    pub missing_role: Option<String>,
    /// Whether `client` has Karmada's credentials.
    is_karmadas_client: bool,
}

impl Access {
    /// Connects with `file`, or else with the hub's credentials, or else with those of Karmada.
    pub async fn reach(
        (karmada, hub): (&Client, &Client),
        original: &Value,
        file: Option<&Path>,
    ) -> Result<(Cluster, Self)> {
        let name = object::name(original).to_owned();
        let stored = find(hub, original).await?;
        let joined = stored.as_ref().filter(|it| is_joined(it));
        let (client, address) = match (file, joined) {
            (Some(file), _) => {
                kogge_join::connect(file, None).await.map(|it| (it.0, Some(it.1)))?
            }
            (None, Some(it)) if it["spec"]["syncMode"] != "Pull" => {
                (kogge_hub::member_client(hub, it).await.map_err(CommandError::refused)?, None)
            }
            (None, _) => connect(karmada, original).await.map(|it| (it.0, Some(it.1)))?,
        };
        let uid = kogge_join::check(&client).await?;
        let mut ids = stored.iter().chain([original]).map(|it| object::text(it, "/spec/id"));
        require(
            ids.all(|it| it.is_empty() || it == uid),
            "its spec.id is that of another cluster",
        )?;
        let is_karmadas_client = file.is_none() && address.is_some();
        // Karmada's credentials cannot write after the lockout, and the hub has none for an agent.
        require(!is_karmadas_client || joined.is_none(), "its agent dials the hub")?;
        let cluster = Cluster::new(hub, client.clone(), address, original, stored.as_ref()).await?;
        let roles = roles(&client, original).await?;
        let missing_role = missing_role(original, &roles);
        let read_only = |it| format!("ClusterRole {} becomes read-only", object::name(it));
        let cluster = Cluster { lockout: roles.iter().map(read_only).collect(), ..cluster };
        Ok((cluster, Self { name, client, roles, missing_role, is_karmadas_client }))
    }

    /// Makes Karmada's roles read-only. Karmada would otherwise create each object again that kogge
    /// deletes. It can still read, so the cluster stays ready there and its bindings stay the same.
    pub async fn lock_karmada_out(&self) -> Result<()> {
        for role in &self.roles {
            let mut rules = object::items(role, "/rules").to_vec();
            for rule in rules.iter_mut().filter(|it| it["resources"].is_array()) {
                let verbs = object::items(rule, "/verbs");
                let is_granted = |verb: &&str| verbs.iter().any(|it| it == "*" || it == verb);
                rule["verbs"] = ["get", "list", "watch"].into_iter().filter(is_granted).collect();
            }
            rules.retain(|it| !object::items(it, "/verbs").is_empty());
            let patched = merge(&self.client, role, json!({"rules": rules})).await;
            patched.with_context(|| format!("could not restrict Karmada on {}", self.name))?;
        }
        if self.is_karmadas_client && !self.roles.is_empty() {
            let failure = format!("another role lets Karmada write to {}; remove it", self.name);
            wait(&failure, async || Ok(!kogge_join::has_every_right(&self.client).await?)).await?;
        }
        Ok(())
    }
}

/// Connects with the credentials that Karmada stores.
async fn connect(karmada: &Client, cluster: &Value) -> Result<(Client, Credentials)> {
    let text = |pointer| object::text(cluster, pointer);
    require(text("/spec/syncMode") != "Pull", "it is in pull mode")?;
    require(text("/spec/proxyURL").is_empty(), "kogge does not support its spec.proxyURL")?;
    let (namespace, name) = (text("/spec/secretRef/namespace"), text("/spec/secretRef/name"));
    require(!name.is_empty(), "it has no spec.secretRef")?;
    let secret = karmada.get(&Resource::secrets(), namespace, name).await?;
    let data = |key: &str| STANDARD.decode(secret["data"][key].as_str()?).ok();
    let token = data("token").with_context(|| format!("Secret {namespace}/{name} has no token"))?;
    let credentials = Credentials {
        server: text("/spec/apiEndpoint").to_owned(),
        ca: data("caBundle").filter(|it| !it.is_empty()),
        token: String::from_utf8_lossy(&token).trim().to_owned(),
        insecure_skip_tls_verification: cluster["spec"]["insecureSkipTLSVerification"] == true,
        ..Credentials::default()
    };
    Ok((kogge_client::from_token(&credentials, None).await?, credentials))
}

/// The roles that `karmadactl join` or `karmadactl register` creates. Karmada applies objects with
/// the first one. Its agent also creates the role of push mode, but does not use it.
fn role_names(cluster: &Value) -> Vec<String> {
    let push = format!("karmada-controller-manager:karmada-{}", object::name(cluster));
    let agent = (cluster["spec"]["syncMode"] == "Pull").then(|| "karmada-agent".to_owned());
    agent.into_iter().chain([push]).collect()
}

/// Names the role with which Karmada applies objects, unless it is among the `found` ones.
pub fn missing_role(cluster: &Value, found: &[Value]) -> Option<String> {
    let name = role_names(cluster).into_iter().next()?;
    found.iter().all(|it| object::name(it) != name).then_some(name)
}

async fn roles(cluster: &Client, original: &Value) -> Result<Vec<Value>> {
    let mut found = Vec::new();
    // The client may have its own rights from the last one.
    for name in role_names(original) {
        let role = json!({"apiVersion": "rbac.authorization.k8s.io/v1", "kind": "ClusterRole",
            "metadata": {"name": name}});
        found.extend(find(cluster, &role).await?);
    }
    Ok(found)
}
