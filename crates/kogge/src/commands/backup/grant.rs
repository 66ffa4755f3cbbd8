//! `kogge backup grant`: gives the hub the right to read or to write the objects of clusters.

use std::{collections::BTreeSet, io::Write, time::Duration};

use anyhow::{Context as _, ensure};
use kogge_api::{
    kind::CLUSTER_POLICY,
    placing,
    policy::PropagationPolicy,
    read,
    velero::{BACKUP_ROLE, RESTORE_ROLE},
    work::ResourceBinding,
};
use kogge_backup::Source;
use kogge_client::{Apply, Client};
use kogge_model::{
    ObjectKey, command, object,
    terminal::printable,
    well_known::{BACKUP_USER, RBAC_GROUP, RESTORE_USER},
    yaml,
};
use serde_json::{Value, json};

use super::{access::hub::Hub, request};
use crate::{commands::follow::poll, kubeconfig::Target, selection};

/// The time for the agents to apply the objects. A cluster that is away gets them when it returns.
const DELIVERY_TIME: Duration = Duration::from_secs(20);

const APPLY: Apply<'_> = Apply { manager: "kogge-backup", force: true, dry_run: false };

/// Let the hub read all objects of clusters, or with --restore write them
///
/// On a cluster the hub acts as the user kogge:backup or kogge:restore. The command creates a
/// ClusterRole and a ClusterRoleBinding for that user, and a policy that places them.
#[derive(Debug, clap::Args)]
pub struct Args {
    /// Grant every right to kogge:restore, instead of reading to kogge:backup
    #[arg(long)]
    restore: bool,
    /// Clusters to add, as a,b or 'eu-*' or region=eu or LABEL=VALUE [default: the context's cluster, or
    /// all, also future ones]
    #[arg(long, alias = "clusters", value_name = "NAMES", value_delimiter = ',', value_parser = selection::term)]
    cluster: Vec<String>,
    /// Only print the RBAC objects, which the owner of a cluster can apply there
    #[arg(long, conflicts_with = "cluster")]
    print: bool,
}

#[derive(Clone, Copy, Debug)]
enum Right {
    Read,
    Write,
}

pub async fn run(args: &Args, target: &Target, out: &mut dyn Write) -> anyhow::Result<()> {
    let right = if args.restore { Right::Write } else { Right::Read };
    if args.print {
        let documents = right.rbac().map(|it| yaml::to_string(&it));
        return Ok(out.write_all(documents.join("---\n").as_bytes())?);
    }
    let hub = Hub::connect(target).await?;
    let patterns =
        if args.cluster.is_empty() { hub.context_cluster.as_slice() } else { &args.cluster };
    let patterns = &selection::resolve(&hub.client, patterns).await?;
    let old = granted_clusters(&hub.client, right).await?;
    let granted = grant(&hub.client, right, patterns, old.as_deref(), &right.rbac()).await?;
    Ok(writeln!(out, "{granted}")?)
}

/// Grants the right to read on the clusters of a backup, unless the hub's policy has them. A
/// failure is only a warning, since the owners of the clusters may have granted it.
pub async fn for_backup(hub: &Client, patterns: &[String]) {
    let right = Right::Read;
    let Ok(old) = granted_clusters(hub, right).await else { return };
    let rbac = match &old {
        None => right.rbac().to_vec(),
        Some(old) if covers(hub, old, patterns).await => return,
        // The user may have narrowed the role.
        Some(_) => Vec::new(),
    };
    match grant(hub, right, patterns, old.as_deref(), &rbac).await {
        Ok(granted) => eprintln!("{granted}"),
        Err(error) => eprintln!("warning: {}", printable(&format!("{error:#}"))),
    }
}

/// Warns if the hub has not placed the right to restore on a cluster. A dry run reads with the caller's
/// rights, and would not notice that. The owner of the cluster may have granted the right instead.
pub async fn warn_before_restore(hub: &Client, target: &Source) {
    let Source::Cluster(name) = target else { return };
    if lacking(hub, Right::Write, std::slice::from_ref(name)).await.is_ok_and(|it| !it.is_empty()) {
        let grant = command!("kogge backup grant --restore --cluster {}", name);
        eprintln!(
            "warning: the hub may lack the rights for this restore; to give them, run: {grant}"
        );
    }
}

/// Returns the clusters that the policy for a right names, or `None` without that policy.
async fn granted_clusters(hub: &Client, right: Right) -> anyhow::Result<Option<Vec<String>>> {
    match hub.get(&CLUSTER_POLICY.resource(), "", right.name()).await {
        Err(error) if error.is_not_found() => Ok(None),
        found => {
            let affinity = read::<PropagationPolicy>(&found?)?.spec.placement.cluster_affinity;
            Ok(Some(affinity.unwrap_or_default().cluster_names))
        }
    }
}

/// A policy without names selects all clusters, or has a selector that the user wrote.
async fn covers(hub: &Client, named: &[String], patterns: &[String]) -> bool {
    if named.is_empty() || patterns.is_empty() {
        return named.is_empty();
    }
    let wanted = request::clusters(hub, patterns).await.unwrap_or_default();
    wanted.iter().all(|name| named.contains(name))
}

/// Adds clusters to the `old` ones of the policy, writes `rbac`, and waits for the clusters.
/// Returns the sentence for the user.
async fn grant(
    hub: &Client,
    right: Right,
    patterns: &[String],
    old: Option<&[String]>,
    rbac: &[Value],
) -> anyhow::Result<String> {
    let clusters = request::clusters(hub, patterns).await?;
    let added = (!patterns.is_empty()).then_some(clusters.as_slice());
    // The policy is first, so that no wider policy places the RBAC objects.
    for object in [&right.policy(old, added)].into_iter().chain(rbac) {
        let resource =
            hub.resource(object::text(object, "/apiVersion"), object::text(object, "/kind"));
        let written = hub.apply(&resource.await?, object, APPLY).await;
        written.with_context(|| format!("could not grant the rights of {}", right.user()))?;
    }
    let mut missing = Vec::new();
    let delivered = poll(DELIVERY_TIME, async || {
        missing = lacking(hub, right, &clusters).await?;
        Ok(missing.is_empty().then_some(()))
    });
    delivered.await?;
    ensure!(missing.is_empty(), "{}", undelivered(right, &missing));
    Ok(granted(right, added))
}

async fn lacking(hub: &Client, right: Right, clusters: &[String]) -> anyhow::Result<Vec<String>> {
    let mut lacking = BTreeSet::new();
    for object in right.rbac() {
        let key = kogge_engine::bindings::key_for(&ObjectKey::of(&object));
        let resource = hub.resource_of_kind(&key.group, &key.kind).await?;
        let binding = match hub.get(&resource, "", &key.name).await {
            Err(error) if error.is_not_found() => ResourceBinding::default(),
            binding => read(&binding?)?,
        };
        let shares = binding.status.aggregated_status;
        let has = |name: &str| shares.iter().any(|it| it.cluster_name == name && it.applied);
        lacking.extend(clusters.iter().filter(|it| !has(it)).cloned());
    }
    Ok(lacking.into_iter().collect())
}

fn granted(right: Right, clusters: Option<&[String]>) -> String {
    let clusters = clusters.map_or_else(|| "all clusters".to_owned(), |it| it.join(", "));
    let verb = match right {
        Right::Read => "read",
        Right::Write => "change",
    };
    format!("The hub may now {verb} all objects of {clusters}, as the user {}.", right.user())
}

fn undelivered(right: Right, clusters: &[String]) -> String {
    format!(
        "the rights have not reached {} yet; see: {run}",
        clusters.join(", "),
        run = command!("kogge why clusterrolebinding/{}", right.name())
    )
}

impl Right {
    /// The name of the role, of its binding and of their policy.
    fn name(self) -> &'static str {
        match self {
            Self::Read => BACKUP_ROLE,
            Self::Write => RESTORE_ROLE,
        }
    }

    fn user(self) -> &'static str {
        match self {
            Self::Read => BACKUP_USER,
            Self::Write => RESTORE_USER,
        }
    }

    fn rbac(self) -> [Value; 2] {
        let rules = match self {
            Self::Read => {
                json!([{"apiGroups": ["*"], "resources": ["*"], "verbs": ["get", "list"]}])
            }
            Self::Write => json!([{"apiGroups": ["*"], "resources": ["*"], "verbs": ["*"]}]),
        };
        let api_version = format!("{RBAC_GROUP}/v1");
        let metadata = json!({"name": self.name()});
        [
            json!({"apiVersion": api_version, "kind": "ClusterRole", "metadata": metadata,
                "rules": rules}),
            json!({"apiVersion": api_version, "kind": "ClusterRoleBinding", "metadata": metadata,
                "roleRef": {"apiGroup": RBAC_GROUP, "kind": "ClusterRole", "name": self.name()},
                "subjects": [{"apiGroup": RBAC_GROUP, "kind": "User", "name": self.user()}]}),
        ]
    }

    /// Returns the policy for the `old` clusters and the `added` ones. `None` adds all.
    fn policy(self, old: Option<&[String]>, added: Option<&[String]>) -> Value {
        let affinity = match (old, added) {
            (Some([]), _) | (_, None) => json!({}),
            (old, Some(added)) => {
                let names: BTreeSet<_> = old.into_iter().flatten().chain(added).collect();
                json!({"clusterNames": names})
            }
        };
        let selectors = self.rbac().map(
            |it| json!({"apiVersion": it["apiVersion"], "kind": it["kind"], "name": self.name()}),
        );
        let mut policy = placing::policy(self.name(), &selectors, &affinity);
        // A taint keeps workloads away. The cluster still needs backups, above all before repairs.
        policy["spec"]["placement"]["clusterTolerations"] = json!([{"operator": "Exists"}]);
        policy
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn grant_only_adds_clusters() {
        let affinity = |old: Option<&[String]>, added: Option<&[String]>| {
            Right::Write.policy(old, added)["spec"]["placement"]["clusterAffinity"].clone()
        };
        let eu = ["eu".to_owned()];
        let us = ["us".to_owned()];
        assert_eq!(affinity(None, Some(&eu)), json!({"clusterNames": ["eu"]}));
        assert_eq!(affinity(Some(&eu), Some(&us)), json!({"clusterNames": ["eu", "us"]}));
        assert_eq!(affinity(Some(&[]), Some(&us)), json!({}));
        assert_eq!(affinity(Some(&eu), None), json!({}));
    }
}
