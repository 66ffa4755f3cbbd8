//! The ConfigMap that lists the kinds in use on a cluster and the hub that owns it.
//!
//! A new agent, or the agent of a hub that lost its disk, reads it to find all objects with kogge's
//! label. A kind is added before its first object is applied, so that every owned object can be
//! found.

use std::collections::BTreeSet;

use kogge_client::{Apply, Client, Error};
use kogge_model::{Resource, well_known::SYSTEM_NAMESPACE};
use serde_json::{Value, json};
use tokio::sync::Mutex;

use crate::FIELD_MANAGER;

/// The ConfigMap's name. Its namespace is [`SYSTEM_NAMESPACE`].
pub const NAME: &str = "kogge-inventory";

const APPLY: Apply<'static> = Apply { manager: FIELD_MANAGER, force: true, dry_run: false };

/// After so many conflicts in a row, the caller tries again later.
const MOST_CONFLICTS: u32 = 5;

/// An API version and a kind, such as `apps/v1` and `Deployment`.
pub type Kind = (String, String);

pub(crate) struct Inventory {
    client: Client,
    written: Mutex<BTreeSet<Kind>>,
}

#[derive(Clone, Default, PartialEq)]
struct Content {
    kinds: BTreeSet<Kind>,
    /// The id of the hub that owns the cluster.
    hub: Option<String>,
}

impl Content {
    fn of(inventory: &Value) -> Self {
        Self {
            kinds: kinds_in(inventory),
            hub: inventory["data"]["hub"].as_str().map(str::to_owned),
        }
    }
}

impl Inventory {
    pub fn new(client: Client) -> Self {
        Self { client, written: Mutex::default() }
    }

    /// Returns the kinds in use. A new cluster has none.
    pub async fn read(&self) -> Result<BTreeSet<Kind>, Error> {
        let kinds = kinds(&self.client).await?;
        self.written.lock().await.extend(kinds.iter().cloned());
        Ok(kinds)
    }

    /// Claims the cluster for a hub. If another hub owns it, returns the id of that hub.
    pub async fn claim(&self, hub: &str) -> Result<Option<String>, Error> {
        let content = self.change(|it| _ = it.hub.get_or_insert_with(|| hub.to_owned())).await?;
        Ok(content.hub.filter(|it| it != hub))
    }

    /// Adds a kind. Returns after the cluster has stored it.
    pub async fn add(&self, resource: &Resource) -> Result<(), Error> {
        let kind = (resource.api_version(), resource.kind.clone());
        if !self.written.lock().await.contains(&kind) {
            self.change(|it| _ = it.kinds.insert(kind.clone())).await?;
        }
        Ok(())
    }

    /// Edits the newest version, and returns the result. Reads again if another hub wrote first.
    async fn change(&self, edit: impl Fn(&mut Content)) -> Result<Content, Error> {
        let mut written = self.written.lock().await;
        let mut conflicts = 0;
        loop {
            let found = self.find_or_create().await?;
            let before = Content::of(&found);
            let mut content = before.clone();
            edit(&mut content);
            if content != before {
                // Somebody may have deleted the ConfigMap.
                content.kinds.extend(written.iter().cloned());
                match self.write(&content, &found).await {
                    Err(error) if error.is_conflict() && conflicts < MOST_CONFLICTS => {
                        conflicts += 1;
                        continue;
                    }
                    result => result?,
                }
            }
            written.extend(content.kinds.iter().cloned());
            return Ok(content);
        }
    }

    async fn find_or_create(&self) -> Result<Value, Error> {
        if let Some(found) = find(&self.client).await? {
            return Ok(found);
        }
        let namespace = json!({"apiVersion": "v1", "kind": "Namespace",
            "metadata": {"name": SYSTEM_NAMESPACE}});
        self.client.apply(&Resource::namespaces(), &namespace, APPLY).await?;
        // A role that names this ConfigMap allows no POST. A manager without fields removes nothing that
        // another hub has just written.
        let options = Apply { manager: NAME, ..APPLY };
        self.client.apply(&Resource::config_maps(), &empty(), options).await
    }

    /// Fails with a conflict unless the cluster still has `found`.
    async fn write(&self, content: &Content, found: &Value) -> Result<(), Error> {
        let lines: Vec<String> = content
            .kinds
            .iter()
            .map(|(api_version, kind)| format!("{api_version} {kind}"))
            .collect();
        let mut object = empty();
        object["data"] = json!({"kinds": lines.join("\n")});
        if let Some(hub) = &content.hub {
            object["data"]["hub"] = hub.as_str().into();
        }
        object["metadata"]["resourceVersion"] = found["metadata"]["resourceVersion"].clone();
        self.client.apply(&Resource::config_maps(), &object, APPLY).await.map(drop)
    }
}

/// Returns the kinds that kogge uses on a cluster. A new cluster has none.
pub async fn kinds(client: &Client) -> Result<BTreeSet<Kind>, Error> {
    Ok(find(client).await?.as_ref().map(kinds_in).unwrap_or_default())
}

/// Returns the id of the hub that owns a cluster.
pub async fn owner(client: &Client) -> Result<Option<String>, Error> {
    let found = find(client).await?;
    Ok(found.and_then(|it| Content::of(&it).hub))
}

async fn find(client: &Client) -> Result<Option<Value>, Error> {
    match client.get(&Resource::config_maps(), SYSTEM_NAMESPACE, NAME).await {
        Ok(found) => Ok(Some(found)),
        Err(error) if error.is_not_found() => Ok(None),
        Err(error) => Err(error),
    }
}

fn empty() -> Value {
    json!({"apiVersion": "v1", "kind": "ConfigMap",
        "metadata": {"name": NAME, "namespace": SYSTEM_NAMESPACE}})
}

fn kinds_in(inventory: &Value) -> BTreeSet<Kind> {
    let lines = kogge_model::object::text(inventory, "/data/kinds").lines();
    let kinds = lines.filter_map(|line| line.split_once(' '));
    kinds.map(|(api_version, kind)| (api_version.to_owned(), kind.to_owned())).collect()
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use kogge_apiserver::{ApiServer, Authorization, Config, User};
    use kogge_store::Embedded;

    use super::*;

    #[tokio::test]
    async fn only_one_of_two_hubs_wins_a_cluster() {
        for has_inventory in [false, true] {
            let config = Config {
                kinds: Vec::new(),
                admission: Vec::new(),
                authorization: Authorization::AllowAll,
                now: || jiff::Timestamp::UNIX_EPOCH,
                git_version: "v1.37.0".into(),
                event_ttl: std::time::Duration::from_hours(1),
                audit: None,
            };
            let server = ApiServer::start(Arc::new(Embedded::in_memory()), config).await.unwrap();
            let client = kogge_client::from_service(server.local(User::system("agent")));
            let first = Inventory::new(client.clone());
            let second = Inventory::new(client.clone());
            if has_inventory {
                first.add(&Resource::pods()).await.unwrap();
            }
            let (of_first, of_second) = tokio::join!(first.claim("a"), second.claim("b"));
            let winner = of_first.unwrap().xor(of_second.unwrap()).expect("one hub loses");
            first.add(&Resource::secrets()).await.unwrap();
            second.add(&Resource::nodes()).await.unwrap();
            assert_eq!(owner(&client).await.unwrap(), Some(winner));
        }
    }
}
