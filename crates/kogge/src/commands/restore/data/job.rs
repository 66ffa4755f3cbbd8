//! One restore of data: its backup, its namespaces and its cluster.

use std::{
    collections::{BTreeMap, BTreeSet},
    time::Duration,
};

use anyhow::{Context as _, ensure};
use kogge_api::{fleet::Cluster, kind::CLUSTER, read};
use kogge_backup::{Backup, data::SavedClaim};
use kogge_bucket::{File, Keys};
use kogge_client::Client;
use kogge_model::{
    ObjectKey, Resource, command, duration::parse_flag, glob, text::list,
    well_known::CLUSTER_ADMINS,
};
use serde_json::Value;

use crate::commands::backup::access::{Catalog, hub::Hub, json_of};

const DEFAULT_TIMEOUT: Duration = Duration::from_mins(10);
const MOST_NAMED: usize = 10;

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, clap::Args)]
#[group(skip)]
pub struct Flags {
    /// Replace the PVCs that exist by those of the backup. This deletes and restores their workloads. The
    /// present volumes are retained
    #[arg(long, help_heading = "Data of volumes")]
    pub replace_volumes: bool,
    /// Go on if the backup lacks the data of some PVCs, which then start empty
    #[arg(long, help_heading = "Data of volumes")]
    pub accept_empty_volumes: bool,
    /// Longest wait for each step, except the copy of the data [default: 10m]
    #[arg(long, value_name = "DURATION", value_parser = parse_flag, help_heading = "Data of volumes")]
    timeout: Option<Duration>,
}

#[derive(Clone)]
pub struct Job {
    pub hub: Client,
    pub backup: Backup,
    /// The name of the cluster that gets the data.
    pub name: String,
    pub cluster: Client,
    /// The PVCs of the namespaces to restore.
    pub claims: Vec<SavedClaim>,
    pub flags: Flags,
    /// Velero changes existing objects to match the backup.
    pub updates: bool,
    /// For `kogge replace`: the id of the new cluster.
    pub successor: Option<String>,
    /// The objects of the backup as `NAMESPACE/NAME`, by `GROUP/VERSION/KIND`.
    objects: BTreeMap<String, BTreeSet<String>>,
}

impl Job {
    /// Selects all namespaces with a PVC.
    pub async fn new(hub: &Hub, backup: Backup, name: &str, flags: Flags) -> anyhow::Result<Self> {
        let stored = Catalog::Hub(Box::new(hub.clone())).open(&backup, Keys::default()).await?;
        Ok(Self {
            hub: hub.client.clone(),
            backup,
            name: name.to_owned(),
            cluster: kogge_client::through_hub(&hub.client, name, |_| {}),
            claims: stored.claims().await?,
            flags,
            updates: false,
            successor: None,
            objects: json_of(&stored, File::ResourceList).await?,
        })
    }

    /// Narrows the namespaces by names or patterns. Fails unless data remains for each included one.
    pub fn select(&mut self, included: &[String], excluded: &[String]) -> anyhow::Result<()> {
        let backup = self.backup.name();
        for pattern in included {
            ensure!(
                self.claims.iter().any(|it| it.has_data && glob::matches(pattern, &it.namespace)),
                "backup {backup} has no data in namespace {pattern}; to see its PVCs, run: {}",
                command!("kogge restore {} --dry-run", backup)
            );
        }
        let has =
            |patterns: &[String], name: &str| patterns.iter().any(|it| glob::matches(it, name));
        self.claims.retain(|it| {
            (included.is_empty() || has(included, &it.namespace)) && !has(excluded, &it.namespace)
        });
        ensure!(
            self.claims.iter().any(|it| it.has_data),
            "backup {backup} has no data in these namespaces"
        );
        Ok(())
    }

    /// The part of the job in some of its namespaces.
    pub fn only(&self, namespaces: &BTreeSet<String>) -> Self {
        let mut part = self.clone();
        part.claims.retain(|it| namespaces.contains(&it.namespace));
        part
    }

    pub async fn live_claim(&self, claim: &SavedClaim) -> anyhow::Result<Option<Value>> {
        Ok(crate::kinds::find(&self.cluster, &Resource::claims(), &claim.namespace, &claim.name)
            .await?)
    }

    /// Fails if a PVC would be empty after the restore. `lacking` names further objects without a copy.
    pub async fn check_gaps(&self, mut lacking: Vec<String>) -> anyhow::Result<()> {
        for claim in self.claims.iter().filter(|it| !it.has_data) {
            if !self.live_claim(claim).await?.is_some_and(|it| claim.has_old_volume(&it)) {
                lacking.push(format!("PVC {claim}"));
            }
        }
        ensure!(
            lacking.is_empty() || self.flags.accept_empty_volumes,
            "backup {} has no data for {}; choose another backup, or add --accept-empty-volumes",
            self.backup.name(),
            list(&lacking, MOST_NAMED)
        );
        Ok(())
    }

    /// The kinds of the backup's objects in the namespaces, as far as the cluster serves them.
    pub async fn saved_kinds(&self) -> anyhow::Result<Vec<Resource>> {
        let namespaces = self.namespaces();
        let is_inside =
            |name: &String| name.split_once('/').is_some_and(|(it, _)| namespaces.contains(it));
        let mut all = self.cluster.discover().await?;
        all.retain(|resource| {
            let names = self.objects.get(&format!("{}/{}", resource.api_version(), resource.kind));
            names.is_some_and(|names| names.iter().any(is_inside))
        });
        Ok(all)
    }

    pub fn timeout(&self) -> Duration {
        self.flags.timeout.unwrap_or(DEFAULT_TIMEOUT)
    }

    pub fn namespaces(&self) -> BTreeSet<String> {
        self.claims.iter().map(|it| it.namespace.clone()).collect()
    }

    pub fn named_namespaces(&self) -> String {
        kogge_model::terminal::printable(&list(self.namespaces(), MOST_NAMED))
    }

    pub fn is_saved(&self, key: &ObjectKey) -> bool {
        let kind = format!("{}/v1/{}", key.group, key.kind);
        let names = self.objects.get(kind.trim_start_matches('/'));
        names.is_some_and(|it| it.contains(&format!("{}/{}", key.namespace, key.name)))
    }

    pub async fn stored_cluster(&self) -> anyhow::Result<Cluster> {
        Ok(read(&self.hub.get(&CLUSTER.resource(), "", &self.name).await?)?)
    }

    /// A Restore of Velero can write any object, so nothing less than all rights would be safer. A denial
    /// halfway would leave the workloads stopped.
    pub async fn check_rights(&self) -> anyhow::Result<()> {
        let asked = kogge_join::has_every_right(&self.cluster).await;
        ensure!(
            asked.with_context(|| format!("could not reach cluster {}", self.name))?,
            "a restore of data needs the role cluster-admin on {}; to give it to the hub's administrators, run there: {}",
            self.name,
            command!(
                "kubectl create clusterrolebinding fleet-admins --clusterrole=cluster-admin --group={}",
                CLUSTER_ADMINS
            )
        );
        Ok(())
    }

    /// Lists the objects of the namespaces on the cluster, in the order of `resources`.
    pub async fn list(&self, resources: &[Resource], selector: &str) -> anyhow::Result<Vec<Value>> {
        let namespaces = self.namespaces();
        let mut all = Vec::new();
        for resource in resources {
            for namespace in &namespaces {
                for mut object in self.cluster.list(resource, namespace, selector).await? {
                    object["apiVersion"] = resource.api_version().into();
                    object["kind"] = resource.kind.as_str().into();
                    all.push(object);
                }
            }
        }
        Ok(all)
    }
}

/// A kind of the group `apps`.
pub fn apps(kind: &str) -> Resource {
    Resource::new("apps", "v1", kind, &format!("{}s", kind.to_lowercase()), true)
}

/// Adds four random characters, so that the name of a Restore differs from those of earlier runs.
pub fn with_random_suffix(name: &str) -> String {
    format!("{name}-{:.4}", uuid::Uuid::new_v4().to_string())
}
