//! Rehearses the takeover on a hub in memory. Writes nothing to Karmada, the hub or a cluster.

use std::{
    collections::{BTreeMap, BTreeSet},
    path::PathBuf,
};

use anyhow::{Context as _, ensure};
use kogge_client::{Client, ObjectKey, object};
use kogge_hub::Rehearsal;
use kogge_sync::strip::strip;
use serde_json::{Value, json};

use super::{
    clusters::Cluster,
    copy::{self, Item, POLICIES},
    decide::Step,
    estate::{Estate, Objects},
    imports, observe,
};
use crate::{
    clock,
    commands::adopt::requests::{all, find, resource_of},
};

#[derive(Default)]
pub struct Plan {
    pub clusters: Vec<Cluster>,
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
    pub async fn new(
        karmada: &Client,
        hub: &Client,
        files: &[(String, PathBuf)],
    ) -> anyhow::Result<Self> {
        let Estate { clusters, items, mut sent, notes } = Estate::read(karmada).await?;
        let clusters = reach_all((karmada, hub), &clusters, files).await?;
        let mut plan = Self { clusters, items, notes, ..Self::default() };
        plan.check_clusters();
        let mut others = list(hub, "cluster.karmada.io", &["Cluster"]).await?;
        others.retain(|it| plan.clusters.iter().all(|own| own.name != object::name(it)));
        let rehearsal = start(plan.clusters.iter().map(|it| &it.object).chain(&others)).await?;
        plan.rehearse(hub, &rehearsal).await?;
        for Cluster { name, client, .. } in &plan.clusters {
            let sent = sent.remove(name).unwrap_or_default();
            let steps = observe::steps(client, &rehearsal, name, &sent).await;
            let steps = steps.with_context(|| format!("could not check the objects on {name}"))?;
            let risk = |it: &Step| Some(format!("{} on {name}: {}", it.key, it.risk.as_ref()?));
            plan.risks.extend(steps.iter().filter_map(risk));
            plan.risks.extend(imports::risks(name, &sent, &plan.items));
            plan.steps.insert(name.clone(), steps);
        }
        for name in others.iter().map(object::name) {
            let new = rehearsal.works(name).into_iter().filter(|it| !plan.on_hub.contains(&it.key));
            plan.risks.extend(new.map(|it| format!("{} on {name}: kogge would create it", it.key)));
        }
        Ok(plan)
    }

    fn check_clusters(&mut self) {
        for Cluster { name, object, missing_role, .. } in &self.clusters {
            if let Some(role) = missing_role {
                self.risks.insert(format!(
                    "{name} has no ClusterRole {role}, so Karmada keeps its rights there; \
                     make its role read-only yourself"
                ));
            }
            if object::items(object, "/spec/taints").iter().any(|it| it["effect"] == "NoExecute") {
                self.risks.insert(format!(
                    "{name} has a NoExecute taint; kogge moves workloads that do not tolerate it"
                ));
            }
        }
    }

    /// Loads the objects that the hub will have, and waits for their works.
    async fn rehearse(&mut self, hub: &Client, rehearsal: &Rehearsal) -> anyhow::Result<()> {
        let expected = self.combine_with_hub(hub).await?;
        let refused = copy::write(&rehearsal.client(), &expected, true).await?;
        rehearsal.settled().await;
        for Item { key, .. } in &self.items {
            self.risks.extend(refused.get(key).map(|why| format!("{key} is not copied: {why}")));
            let fields = rehearsal.unsupported(key).into_iter();
            self.notes.extend(fields.map(|it| format!("{key}: {it} has no effect in kogge")));
        }
        self.items.retain(|it| !refused.contains_key(&it.key));
        Ok(())
    }

    /// Returns the items, in the hub's version where it has one, and the hub's own policies.
    async fn combine_with_hub(&mut self, hub: &Client) -> anyhow::Result<Vec<Item>> {
        let kinds = ["ResourceBinding", "ClusterResourceBinding"];
        let bindings = list(hub, "work.karmada.io", &kinds).await?.into_iter();
        let mut bindings: Objects =
            bindings.filter_map(|it| Some((kogge_hub::template_of(&it)?, it))).collect();
        let may_spread =
            !bindings.is_empty() && self.clusters.iter().any(|it| it.joining.is_some());
        let stored = all(self.items.iter().map(|it| find(hub, &it.object))).await?;
        let (mut expected, mut has_new_policy) = (Vec::new(), false);
        for (item, stored) in self.items.iter().zip(stored) {
            let (key, binding) = (&item.key, bindings.remove(&item.key));
            let Some(stored) = stored else {
                has_new_policy |= item.is_policy();
                expected.push(item.clone());
                continue;
            };
            if item.binding.is_some() && binding.is_none() && key.kind != "Namespace" {
                self.risks.insert(format!("{key} is on the hub already, so it is placed anew"));
            }
            self.on_hub.insert(key.clone());
            expected.push(Item::new(&stored, binding.as_ref()));
        }
        if may_spread || (has_new_policy && !bindings.is_empty()) {
            let risk = "the hub already places objects; Karmada's clusters and policies apply to \
                        them too, and this plan does not check the result";
            self.risks.insert(risk.to_owned());
        }
        let policies = list(hub, "policy.karmada.io", &POLICIES).await?;
        let policies = policies.iter().map(|it| Item::new(it, None));
        expected.extend(policies.filter(|it| !self.on_hub.contains(&it.key)));
        Ok(expected)
    }
}

async fn reach_all(
    servers: (&Client, &Client),
    clusters: &[Value],
    files: &[(String, PathBuf)],
) -> anyhow::Result<Vec<Cluster>> {
    for (name, _) in files {
        let exists = clusters.iter().any(|it| object::name(it) == name);
        ensure!(exists, "--cluster-kubeconfig: Karmada has no cluster {name:?}");
    }
    all(clusters.iter().map(|cluster| async move {
        let name = object::name(cluster);
        let file = files.iter().find(|it| it.0 == name).map(|it| it.1.as_path());
        Cluster::reach(servers, cluster, file).await.with_context(|| match file {
            Some(file) => format!("could not use {} for cluster {name}", file.display()),
            None => {
                format!("could not use cluster {name} without --cluster-kubeconfig {name}=FILE")
            }
        })
    }))
    .await
}

/// Starts a hub in memory with these Cluster objects.
async fn start(clusters: impl Iterator<Item = &Value>) -> anyhow::Result<Rehearsal> {
    let rehearsal = Rehearsal::start(clock::now).await?;
    let client = rehearsal.client();
    for cluster in clusters {
        let resource = resource_of(&client, cluster).await?;
        client.create(&resource, &strip(cluster.clone())).await?;
        let status = json!({"status": cluster["status"]});
        client.merge(&resource, "", object::name(cluster), Some("status"), &status).await?;
    }
    Ok(rehearsal)
}

async fn list(hub: &Client, group: &str, kinds: &[&str]) -> anyhow::Result<Vec<Value>> {
    let mut found = Vec::new();
    for kind in kinds {
        found.extend(hub.list(&hub.resource_of_kind(group, kind).await?, "", "").await?);
    }
    Ok(found)
}
