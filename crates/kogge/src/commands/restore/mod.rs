//! `kogge restore`: creates the objects of a backup in a cluster or in the hub.
//!
//! `by_hub` lets the hub do that, and follows its Restore. `direct` does it in this process, with
//! the caller's rights: each dry run, and each restore with `--from`. `revive` writes the data
//! directory of a lost hub. `data` restores a backup of volumes, through the Velero of a cluster.

mod by_hub;
pub mod data;
mod direct;
mod revive;

use std::io::Write;

use anyhow::{Context as _, bail, ensure};
use kogge_backup::{
    Backup, Restore, RestoreSpec, Source,
    names::{IMPORT_RIGHTS, REBIND_VOLUMES},
};
use kogge_client::Client;
use kogge_model::{command, json::entries, names::dns_label, terminal::printable};

use super::backup::{
    self, Output,
    access::{
        Catalog, FromArgs, KeyArgs,
        hub::{Hub, is_hub},
        store,
    },
    filters::Filters,
};
use crate::{
    clock,
    commands::follow::{interruptible, refuse_in_recovery},
    kubeconfig::Target,
    selection::{check_clusters, cluster_names},
};

/// Restore a backup into a cluster or into the hub, or replace a lost hub
///
/// The target is the source of the backup, unless a flag names another one. With --from, it is the
/// cluster of the kubeconfig, and no hub is needed. A restore deletes no data. By default it leaves
/// existing objects as they are. If it is interrupted, run the same command again.
///
/// A restore into the hub also changes clusters, since the hub places the restored workloads.
///
/// A backup of `kogge backup volumes` restores whole namespaces, with the data of their PVCs.
#[derive(Debug, clap::Args)]
pub struct Args {
    /// Name of the backup. For a cluster of a fleet backup it is NAME.CLUSTER
    #[arg(value_parser = backup::name, required_unless_present = revive::DATA_DIR)]
    backup: Option<String>,
    /// Restore into this cluster [default: the context's cluster, or the source of the backup]
    #[arg(long, value_name = "NAME", value_parser = backup::cluster, conflicts_with = store::URL)]
    cluster: Option<String>,
    /// Restore a cluster's backup, or one of another installation, into the hub
    #[arg(long, conflicts_with = "cluster")]
    into_hub: bool,
    /// Also restore the cluster's objects that give rights in the whole fleet, such as its
    /// ClusterRoleBindings and its objects in kogge-system
    #[arg(long, requires = "into_hub")]
    import_rights: bool,
    /// Namespaces to rename, as shop:shop-copy,db:db-copy
    #[arg(long, value_name = "FROM:TO", value_delimiter = ',', value_parser = mapping)]
    namespace_mappings: Vec<(String, String)>,
    /// Leave objects that exist and differ (none), or change them to match the backup (update)
    #[arg(long, value_name = "POLICY", default_value = "none", value_parser = ["none", "update"])]
    existing_resource_policy: String,
    /// Keep the node ports of Services, also those that the cluster assigned
    #[arg(long)]
    preserve_nodeports: bool,
    /// Give a PVC that now has another volume its retained old one. This replaces the PVC and
    /// restarts its pods. The newer volume stays
    #[arg(long, conflicts_with_all = ["into_hub", "restore_volumes"])]
    rebind_volumes: bool,
    /// With false, accept PVCs that lack their old data. Otherwise each one is an error
    #[arg(long, value_name = "BOOL", require_equals = true)]
    restore_volumes: Option<bool>,
    /// Show the difference by object and field, and change nothing
    #[arg(long)]
    dry_run: bool,
    #[command(flatten)]
    key: KeyArgs,
    #[command(flatten)]
    output: Output,
    #[command(flatten)]
    filters: Filters,
    #[command(flatten)]
    data: data::Flags,
    #[command(flatten)]
    from: FromArgs,
    #[command(flatten)]
    target: Target,
    #[command(flatten)]
    hub: revive::Args,
}

pub async fn run(args: &Args, out: &mut dyn Write) -> anyhow::Result<()> {
    let Some(name) = args.backup.as_deref().filter(|_| !args.hub.is_requested()) else {
        let backup = args.backup.as_deref();
        let dry_run = args.dry_run;
        let request = revive::Request { backup, from: &args.from, key: &args.key, dry_run };
        return revive::run(&args.hub, &request, out).await;
    };
    let restore = args.restore(name)?;
    let catalog = args.from.catalog(&args.target).await?;
    let backup = catalog.get(name).await?;
    if let Catalog::Hub(hub) = &catalog
        && backup.is_of_volumes()
    {
        return Box::pin(args.with_data(hub, backup, &restore.spec, out)).await;
    }
    ensure!(
        args.data == data::Flags::default(),
        "the flags for the data of volumes need a backup that has such data, unlike {name}; see: kogge backup list"
    );
    let destination = match &catalog {
        Catalog::Hub(hub) => args.in_fleet(hub, &backup).await?,
        Catalog::Store(_) => args.of_kubeconfig(&backup).await?,
    };
    eprint!("{}", announcement(&backup, &destination, args.dry_run));
    match &catalog {
        Catalog::Hub(hub) if !args.dry_run => {
            ensure!(
                !args.key.is_set(),
                "the hub restores with the key of its location; to use --key-file, add --from URL"
            );
            let followed = by_hub::run(hub, restore, &destination.target, args.output, out);
            interruptible(by_hub::INTERRUPTED, followed).await
        }
        _ => {
            if let Catalog::Hub(hub) = &catalog {
                backup::grant::warn_before_restore(&hub.client, &destination.target).await;
            }
            let stored = catalog.open(&backup, catalog.keys(&backup, &args.key).await?).await?;
            Box::pin(direct::run(&stored, restore, destination, args, out)).await
        }
    }
}

/// The server that gets the objects.
struct Destination {
    /// A client with the caller's rights.
    client: Client,
    target: Source,
    /// The name of the target in messages.
    place: String,
}

impl Args {
    fn restore(&self, backup: &str) -> anyhow::Result<Restore> {
        let spec = RestoreSpec {
            backup_name: backup.to_owned(),
            namespace_mapping: self.namespace_mappings.iter().cloned().collect(),
            existing_resource_policy: self.existing_resource_policy.clone(),
            preserve_node_ports: self.preserve_nodeports.then_some(true),
            restore_pvs: self.restore_volumes,
            ..serde_json::from_value(self.filters.spec())?
        };
        ensure!(
            spec.namespace_mapping.len() == self.namespace_mappings.len(),
            "--namespace-mappings names a namespace twice"
        );
        let name = kogge_backup::names::stamped(backup, clock::now());
        let mut restore = Restore::new(name, spec);
        for (mark, is_set) in
            [(IMPORT_RIGHTS, self.import_rights), (REBIND_VOLUMES, self.rebind_volumes)]
        {
            restore
                .metadata
                .annotations
                .extend(is_set.then(|| (mark.to_owned(), "true".to_owned())));
        }
        if let Some(error) = restore.validate().first() {
            bail!("{error}");
        }
        Ok(restore)
    }

    async fn with_data(
        &self,
        hub: &Hub,
        backup: Backup,
        spec: &RestoreSpec,
        out: &mut dyn Write,
    ) -> anyhow::Result<()> {
        let filters = self.filters.spec();
        let unfit = [
            ("--into-hub", self.into_hub),
            ("--namespace-mappings", !self.namespace_mappings.is_empty()),
            ("--preserve-nodeports", self.preserve_nodeports),
            ("--rebind-volumes", self.rebind_volumes),
            ("--key-file", self.key.is_set()),
            (
                "a filter of resources or labels",
                entries(&filters).any(|(field, _)| !field.ends_with("Namespaces")),
            ),
        ];
        if let Some((flag, _)) = unfit.iter().find(|(_, is_set)| *is_set) {
            bail!(
                "a backup of volumes restores whole namespaces on a cluster, so {flag} does not apply"
            );
        }
        let source = backup.source().name().to_owned();
        let cluster = self.cluster.as_ref().or(hub.context_cluster.as_ref()).unwrap_or(&source);
        check_clusters(&hub.client, std::slice::from_ref(cluster))
            .await
            .context("set the target with --cluster")?;
        let mut job = data::Job::new(hub, backup, cluster, self.data).await?;
        job.select(&spec.included_namespaces, &spec.excluded_namespaces)?;
        job.updates = self.existing_resource_policy == "update";
        job.flags.accept_empty_volumes |= self.restore_volumes == Some(false);
        if self.dry_run {
            job.check_rights().await?;
            data::missing_part(&job).await?;
            return data::preview(&job, self.output, out).await;
        }
        refuse_in_recovery(&hub.client).await?;
        data::run(&job, self.output, out).await?;
        if let Some(pause) = data::remaining(&job).await? {
            eprintln!("warning: {}", printable(&pause));
        }
        Ok(())
    }

    async fn in_fleet(&self, hub: &Hub, backup: &Backup) -> anyhow::Result<Destination> {
        let cluster = self.cluster.as_ref().or(hub.context_cluster.as_ref());
        let name = backup.name();
        let phase = backup.status.phase;
        ensure!(phase.is_restorable(), "backup {name} is {phase}, so it cannot be restored");
        let target = match cluster {
            _ if self.into_hub => Source::Hub,
            Some(cluster) if backup.is_fleet() => bail!(
                "backup {name} has the hub's objects; for those of the cluster, run: {run}",
                run = command!("kogge restore {}.{}", name, cluster)
            ),
            Some(cluster) => Source::Cluster(cluster.clone()),
            None if backup.is_foreign() || backup.is_from_velero() => bail!(
                "backup {name} is from another installation; set its target with --cluster or \
                 --into-hub"
            ),
            None => backup.source(),
        };
        let client = match &target {
            Source::Hub => hub.client.clone(),
            Source::Cluster(name) => {
                // A user who may not list clusters gets this error from the hub later.
                let known = cluster_names(&hub.client).await;
                ensure!(
                    known.map_or(true, |it| it.contains(name)),
                    "the fleet has no cluster {name}; set another target with --cluster"
                );
                kogge_client::through_hub(&hub.client, name, |_| {})
            }
        };
        Ok(Destination { client, place: target.to_string(), target })
    }

    async fn of_kubeconfig(&self, backup: &Backup) -> anyhow::Result<Destination> {
        let client = self.target.client().await?;
        let server = self.target.server()?;
        if !is_hub(&client).await? {
            ensure!(!self.into_hub, "--into-hub is set, but {server} is not a hub");
            ensure!(
                !backup.is_fleet(),
                "backup {0} has the hub's objects, but {server} is a cluster; name one of the parts \
                 {0}.CLUSTER",
                backup.name()
            );
            return Ok(Destination {
                client,
                target: Source::Cluster(server.clone()),
                place: server,
            });
        }
        ensure!(
            self.into_hub || backup.source() == Source::Hub && !backup.is_from_velero(),
            "backup {} is of a cluster, but {server} is a hub; select a cluster with --kubeconfig \
             or --context, or set --into-hub",
            backup.name()
        );
        Ok(Destination { client, target: Source::Hub, place: format!("the hub {server}") })
    }
}

fn announcement(backup: &Backup, destination: &Destination, dry_run: bool) -> String {
    let name = backup.name();
    let place = printable(&destination.place);
    let mut text = if dry_run {
        format!("Comparing {name} with {place}.\n")
    } else {
        format!("Restoring {name} into {place}.\n")
    };
    if backup.is_fleet() {
        text += &format!(
            "This backup has the hub's objects. Those of a cluster are in {name}.CLUSTER.\n"
        );
    }
    if destination.target == Source::Hub {
        text += "The hub places restored objects on the clusters that its policies select.\n";
    }
    text
}

fn mapping(text: &str) -> Result<(String, String), &'static str> {
    let names =
        text.split_once(':').filter(|(from, to)| dns_label(from).and(dns_label(to)).is_ok());
    let names = names.map(|(from, to)| (from.to_owned(), to.to_owned()));
    names.ok_or("it must be two names of namespaces, such as shop:shop-copy")
}
