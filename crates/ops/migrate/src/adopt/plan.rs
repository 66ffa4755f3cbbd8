//! Tries the takeover in a sandbox, a hub in memory. Writes nothing to the tool, the hub or a
//! cluster.

use std::collections::{BTreeMap, BTreeSet};

use jiff::Timestamp;
use kogge_api::kind::{BINDING, CLUSTER, CLUSTER_BINDING, POLICY};
use kogge_client::{
    Client,
    command_error::{CommandError, Context as _, Result},
};
use kogge_hub::{Hub, Sandbox};
use kogge_model::{ObjectKey, chain, object};
use kogge_sync::strip::strip;
use serde_json::{Value, json};

use super::{
    Objects, Request,
    cluster::Cluster,
    copy::{self, Item, POLICIES},
    decide::Step,
    observe,
    requests::{all, find, resource_of},
    tool::Tool,
};

pub struct Plan {
    pub tool: &'static Tool,
    pub clusters: Vec<Cluster>,
    /// The names of the fleet's other clusters.
    others: Vec<String>,
    pub items: Vec<Item>,
    /// The items that the hub has already. Its version stays.
    pub on_hub: BTreeSet<ObjectKey>,
    /// By the name of the cluster.
    pub steps: BTreeMap<String, Vec<Step>>,
    pub notes: BTreeSet<String>,
    /// The findings that need `--force`.
    pub risks: BTreeSet<String>,
}

impl Plan {
    pub fn new(tool: &'static Tool, clusters: Vec<Cluster>, items: Vec<Item>) -> Self {
        let (others, on_hub, steps, notes, risks) = Default::default();
        Self { tool, clusters, others, items, on_hub, steps, notes, risks }
    }

    /// Starts a hub in memory with the clusters and the objects that the hub will have.
    pub async fn start_sandbox(&mut self, Request { hub, now, .. }: &Request) -> Result<Sandbox> {
        let mut others = list(hub, CLUSTER.group, &[CLUSTER.name]).await?;
        others.retain(|it| self.clusters.iter().all(|own| own.name != object::name(it)));
        let mut sandbox =
            start(self.clusters.iter().map(|it| &it.object).chain(&others), *now).await?;
        self.others = others.iter().map(|it| object::name(it).to_owned()).collect();
        self.load(hub, &mut sandbox).await?;
        Ok(sandbox)
    }

    /// Compares the works of the sandbox with the clusters. `sent` has the manifests that the
    /// tool has applied, by cluster.
    pub async fn observe(
        &mut self,
        sandbox: &Sandbox,
        sent: &BTreeMap<String, Objects>,
    ) -> Result<()> {
        let clusters =
            self.clusters.iter().map(|it| (it.name.clone(), it.client.clone())).collect::<Vec<_>>();
        for (name, client) in &clusters {
            let sent = sent.get(name).cloned().unwrap_or_default();
            let steps = observe::steps(self.tool, client, sandbox, name, &sent).await;
            let steps = steps.with_context(|| format!("could not check the objects on {name}"))?;
            self.add_steps(name, steps);
        }
        let unplaced = sandbox.unplaced.iter();
        self.risks.extend(unplaced.map(|(key, why)| format!("{key} cannot be placed: {why}")));
        for name in &self.others {
            let new = sandbox.works(name).into_iter().filter(|it| !self.on_hub.contains(&it.key));
            self.risks.extend(new.map(|it| format!("{} on {name}: kogge would create it", it.key)));
        }
        Ok(())
    }

    pub fn add_steps(&mut self, cluster: &str, steps: Vec<Step>) {
        let risk = |it: &Step| Some(format!("{} on {cluster}: {}", it.key, it.risk.as_ref()?));
        self.risks.extend(steps.iter().filter_map(risk));
        self.steps.entry(cluster.to_owned()).or_default().extend(steps);
    }

    /// Loads the objects that the hub will have, and waits for their works.
    async fn load(&mut self, hub: &Client, sandbox: &mut Sandbox) -> Result<()> {
        let expected = self.combine_with_hub(hub).await?;
        let refused = copy::write_to_sandbox(sandbox, expected).await?;
        for Item { key, .. } in &self.items {
            self.risks.extend(refused.get(key).map(|why| format!("{key} is not copied: {why}")));
            let fields = sandbox.unsupported(key).into_iter();
            self.notes.extend(fields.map(|it| format!("{key}: {it} has no effect in kogge")));
        }
        self.items.retain(|it| !refused.contains_key(&it.key));
        Ok(())
    }

    /// Returns the items, in the hub's version where it has one, and the hub's own policies.
    async fn combine_with_hub(&mut self, hub: &Client) -> Result<Vec<Item>> {
        let kinds = [BINDING.name, CLUSTER_BINDING.name];
        let bindings = list(hub, BINDING.group, &kinds).await?.into_iter();
        let mut bindings: Objects = bindings
            .filter_map(|it| Some((kogge_engine::bindings::template_of(&it)?, it)))
            .collect();
        let may_spread =
            !bindings.is_empty() && self.clusters.iter().any(|it| it.joining.is_some());
        let stored = all(self.items.iter().map(|it| find(hub, &it.object))).await?;
        let mut expected = Vec::new();
        let mut has_new_policy = false;
        for (item, stored) in self.items.iter().zip(stored) {
            let key = &item.key;
            let binding = bindings.remove(&item.key);
            let Some(stored) = stored else {
                has_new_policy |= item.is_policy();
                expected.push(item.clone());
                continue;
            };
            if item.binding.is_some() && binding.is_none() && key.kind != "Namespace" {
                self.risks.insert(format!("{key} is on the hub already, so it is placed again"));
            }
            self.on_hub.insert(key.clone());
            expected.push(Item::new(&stored, binding.as_ref()));
        }
        if may_spread || (has_new_policy && !bindings.is_empty()) {
            self.risks.insert(format!(
                "the hub already places objects; {}'s clusters and policies apply to them too, \
                 and this plan does not check the result",
                self.tool.name
            ));
        }
        let policies = list(hub, POLICY.group, &POLICIES).await?;
        let policies = policies.iter().map(|it| Item::new(it, None));
        expected.extend(policies.filter(|it| !self.on_hub.contains(&it.key)));
        Ok(expected)
    }
}

/// Starts a hub in memory with these Cluster objects.
pub async fn start(
    clusters: impl Iterator<Item = &Value>,
    now: fn() -> Timestamp,
) -> Result<Sandbox> {
    let mut sandbox =
        Hub::empty_sandbox(now).await.map_err(|it| CommandError::refused(chain(&it)))?;
    let client = sandbox.client();
    for cluster in clusters {
        let resource = resource_of(&client, cluster).await?;
        sandbox.run(client.create(&resource, &strip(cluster.clone()))).await?;
        let status = json!({"status": cluster["status"]});
        let name = object::name(cluster);
        sandbox.run(client.merge(&resource, "", name, Some("status"), &status)).await?;
    }
    Ok(sandbox)
}

pub async fn list(hub: &Client, group: &str, kinds: &[&str]) -> Result<Vec<Value>> {
    let mut found = Vec::new();
    for kind in kinds {
        found.extend(hub.list(&hub.resource_of_kind(group, kind).await?, "", "").await?);
    }
    Ok(found)
}
