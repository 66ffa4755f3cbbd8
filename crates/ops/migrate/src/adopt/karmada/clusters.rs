//! Reaches Karmada's clusters, and ends Karmada's right to write there.

use std::path::Path;

use kogge_api::{
    LocalReference,
    fleet::{ClusterSpec, SyncMode},
};
use kogge_client::{
    Client, Credentials,
    command_error::{CommandError, Context as _, Result, require},
};
use kogge_model::{Resource, object};
use serde_json::{Value, json};

use crate::adopt::{
    cluster::{Cluster, joined, spec, stored_id},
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
        karmada: &Client,
        hub: &Client,
        original: &Value,
        file: Option<&Path>,
    ) -> Result<(Cluster, Self)> {
        let name = object::name(original).to_owned();
        let stored = find(hub, original).await?;
        let spec = spec(original)?;
        let joined = joined(stored.as_ref())?;
        let (client, address) = match (file, joined.zip(stored.as_ref())) {
            (Some(file), _) => kogge_join::connect(file, None)
                .await
                .map(|(client, address)| (client, Some(address)))?,
            (None, Some((SyncMode::Push, stored))) => {
                (kogge_hub::member_client(hub, stored).await.map_err(CommandError::refused)?, None)
            }
            (None, _) => {
                connect(karmada, &spec).await.map(|(client, address)| (client, Some(address)))?
            }
        };
        let uid = kogge_join::check(&client).await?;
        let is_same =
            [&spec.id, &stored_id(stored.as_ref())?].iter().all(|it| it.is_empty() || **it == uid);
        require(is_same, "its spec.id is that of another cluster")?;
        let is_karmadas_client = file.is_none() && address.is_some();
        // Karmada's credentials cannot write after the lockout, and the hub has none for an agent.
        require(!is_karmadas_client || joined.is_none(), "its agent dials the hub")?;
        let cluster = Cluster::new(hub, client.clone(), address, original, stored.as_ref()).await?;
        let roles = roles(&client, role_names(&name, spec.sync_mode)).await?;
        let missing_role = missing_role(&name, spec.sync_mode, &roles);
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
async fn connect(karmada: &Client, spec: &ClusterSpec) -> Result<(Client, Credentials)> {
    require(spec.sync_mode != SyncMode::Pull, "it is in pull mode")?;
    require(spec.proxy_url.is_empty(), "kogge does not support its spec.proxyURL")?;
    let reference = spec.secret_ref.as_ref().filter(|it| !it.name.is_empty());
    let LocalReference { name, namespace } = reference.context("it has no spec.secretRef")?;
    let namespace = namespace.as_deref().unwrap_or_default();
    let secret = karmada.get(&Resource::secrets(), namespace, name).await?;
    let data = |key: &str| object::secret_data(&secret, key);
    let token = data("token").with_context(|| format!("Secret {namespace}/{name} has no token"))?;
    let credentials = Credentials {
        server: spec.api_endpoint.clone(),
        ca: data("caBundle").filter(|it| !it.is_empty()),
        token: String::from_utf8_lossy(&token).trim().to_owned(),
        insecure_skip_tls_verification: spec.insecure_skip_tls_verification,
        ..Credentials::default()
    };
    Ok((kogge_client::from_token(&credentials, None).await?, credentials))
}

/// The roles that `karmadactl join` or `karmadactl register` creates. Karmada applies objects with
/// the first one. Its agent also creates the role of push mode, but does not use it.
fn role_names(cluster: &str, mode: SyncMode) -> Vec<String> {
    let push = format!("karmada-controller-manager:karmada-{cluster}");
    let agent = (mode == SyncMode::Pull).then(|| "karmada-agent".to_owned());
    agent.into_iter().chain([push]).collect()
}

/// Names the role with which Karmada applies objects, unless it is among the `found` ones.
pub fn missing_role(cluster: &str, mode: SyncMode, found: &[Value]) -> Option<String> {
    let name = role_names(cluster, mode).into_iter().next()?;
    found.iter().all(|it| object::name(it) != name).then_some(name)
}

async fn roles(cluster: &Client, names: Vec<String>) -> Result<Vec<Value>> {
    let mut found = Vec::new();
    // The order matters for the lockout: the last role may give the client its own rights.
    for name in names {
        let role = json!({"apiVersion": "rbac.authorization.k8s.io/v1", "kind": "ClusterRole",
            "metadata": {"name": name}});
        found.extend(find(cluster, &role).await?);
    }
    Ok(found)
}
