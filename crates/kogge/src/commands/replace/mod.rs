//! `kogge replace`: puts a new cluster in the place of a lost one, with the data of its volumes.
//!
//! The new cluster takes over the Cluster object. So policies, overrides, instances and the prefix of the
//! backups stay as they are, and the pause can begin before the cluster gets its first object.

mod source;

use std::{io::Write, path::PathBuf};

use anyhow::{Context as _, bail, ensure};
use kogge_api::{
    Condition,
    condition::{FROZEN, READY},
    find_condition,
    fleet::{Cluster, Federation, SyncMode},
    kind::{CLUSTER, FEDERATION},
    read,
};
use kogge_join::{Grant, Join, connect};
use kogge_model::{command, object::text, well_known::CLUSTER_ADMINS};
use serde_json::{Value, json};

use super::{
    backup::{self, access::hub::Hub},
    follow::{await_end, interruptible, refuse_in_recovery},
    join,
    maintenance::change_cluster,
    restore::data::{self, Job},
};
use crate::{flags, kinds::readable, kubeconfig::Target, output::Output, selection, stop::Stop};

/// Replace a lost cluster by a new one, with the data of its volumes
///
/// The new cluster gets the name, the labels and the workloads of the lost one. Namespaces with PVCs come
/// from a backup of `kogge backup volumes`, before kogge places anything in them. If the command is
/// interrupted, run it again.
#[derive(Debug, clap::Args)]
pub struct Args {
    /// Name of the lost cluster
    #[arg(value_parser = flags::cluster_name)]
    name: String,
    /// Kubeconfig of the new cluster, with the rights of cluster-admin. It is not stored
    #[arg(long, value_name = "FILE")]
    cluster_kubeconfig: PathBuf,
    /// Context in the new cluster's kubeconfig [default: the current one]
    #[arg(long, value_name = "CONTEXT")]
    cluster_context: Option<String>,
    /// Backup of the volumes [default: the cluster's newest one that has completed with data]
    #[arg(long, value_name = "NAME", value_parser = backup::name)]
    backup: Option<String>,
    /// Namespaces that start without their data, as a,b or cache-*
    #[arg(long, value_name = "NAMES", value_delimiter = ',')]
    exclude_namespaces: Vec<String>,
    /// Show the backup and its PVCs, and change nothing
    #[arg(long)]
    dry_run: bool,
    #[command(flatten)]
    output: Output,
    #[command(flatten)]
    data: data::Flags,
    #[command(flatten)]
    target: Target,
}

pub async fn run(args: &Args, out: &mut dyn Write) -> anyhow::Result<()> {
    let name = &args.name;
    let hub = Hub::connect(&args.target).await?;
    selection::check_clusters(&hub.client, std::slice::from_ref(name)).await?;
    let stored = hub.client.get(&CLUSTER.resource(), "", name).await?;
    let lost: Cluster = read(&stored)?;
    ensure!(
        !lost.spec.is_read_only(),
        "{name} is read-only, so kogge has no workloads or data to put on a new cluster; run {}, \
         and join the new one",
        command!("kogge unjoin {}", name)
    );
    let (cluster, address) =
        connect(&args.cluster_kubeconfig, args.cluster_context.as_deref()).await?;
    let join = Join { name: name.clone(), cluster, address, take_over: false, grant: Grant::Admin };
    let successor = join.check_replacement(&hub.client, &stored).await?;
    let id = text(&successor, "/spec/id");
    // Any other attempt is another restore, maybe of an old backup.
    let own = data::attempts(&lost).into_values().filter(|it| it.successor.as_deref() == Some(id));
    let attempt = own.max_by_key(|it| it.name.clone());
    let is_new = lost.spec.id != id;
    if is_new {
        ensure!(
            args.dry_run || !is_ready(&lost),
            "{name} is Ready, so it is not lost; stop it first"
        );
        refuse_old_address(&hub, &lost, &join).await?;
        ensure!(
            !find_condition(&lost.status.conditions, FROZEN).is_some_and(Condition::is_true),
            "{name} takes no changes now, so the new cluster would get no add-on; to let these and all waiting \
             changes in, run: {}",
            command!("kogge unfreeze {} --for 2h", name)
        );
    } else {
        ensure!(
            attempt.is_some(),
            "that cluster is {name} already; to restore its data, use: kogge restore"
        );
    }
    let named = args.backup.clone().or(attempt.filter(|_| !is_new).map(|it| it.backup));
    let mut job = Job::new(&hub, source::choose(&hub, name, named).await?, name, args.data).await?;
    job.select(&[], &args.exclude_namespaces)?;
    job.successor = Some(id.to_owned());
    job.cluster = join.cluster.clone();
    job.check_gaps(source::unsaved(&job, &args.exclude_namespaces).await?).await?;
    if args.dry_run {
        return data::preview(&job, args.output, out).await;
    }
    refuse_in_recovery(&hub.client).await?;
    if is_new {
        data::begin(&job).await?;
    }
    if !is_ready(&lost) {
        let joined = admit(&job, &lost, &join, &successor).await;
        joined.context("the new cluster has not joined; to go on, run the command again")?;
        eprintln!(
            "The new cluster is now {name}. Do not start the old one again: its workloads and its Velero would run twice."
        );
    }
    data::run(&job, args.output, out).await?;
    eprintln!(
        "To allow logs and exec for the hub's administrators, run this on the new cluster:\n  {}\n\
         To restore other objects that were not kogge's, use a backup of the hub's:\n  {}",
        command!(
            "kubectl create clusterrolebinding fleet-admins --clusterrole=cluster-admin --group={}",
            CLUSTER_ADMINS
        ),
        command!("kogge restore BACKUP.{} --restore-volumes=false --dry-run", name)
    );
    data::remaining(&job).await?.map_or(Ok(()), |it| bail!(it))
}

fn is_ready(cluster: &Cluster) -> bool {
    find_condition(&cluster.status.conditions, READY).is_some_and(Condition::is_true)
}

/// A Federation would give the Cluster its old address back.
async fn refuse_old_address(hub: &Hub, lost: &Cluster, join: &Join) -> anyhow::Result<()> {
    let server = &join.address.server;
    for federation in
        readable::<Federation>(&hub.client.list(&FEDERATION.resource(), "", "").await?)
    {
        let is_outdated =
            federation.members.iter().any(|it| it.name == join.name && it.url != *server);
        ensure!(
            !is_outdated || lost.spec.sync_mode == SyncMode::Pull,
            "Federation {} has the old address of {}; set its url to {server} first",
            federation.metadata.name,
            join.name
        );
    }
    Ok(())
}

/// Connects the new cluster in the way of the lost one.
async fn admit(job: &Job, lost: &Cluster, join: &Join, successor: &Value) -> anyhow::Result<()> {
    if lost.spec.sync_mode == SyncMode::Push {
        let options = join::options(Some(job.timeout()));
        return Ok(join.write(&job.hub, successor, options, Stop::listen()?.requested()).await?);
    }
    // The id decides which agent the hub admits under this name.
    change_cluster(&job.hub, &job.name, |_| json!({"spec": {"id": successor["spec"]["id"]}}))
        .await?;
    let token = command!("kogge token create {}", job.name);
    eprintln!(
        "Now install the agent on the new cluster, with the command that this prints:\n  {token}"
    );
    let ready = await_end(job.timeout(), async || {
        Ok((!is_ready(&job.stored_cluster().await?))
            .then(|| "the new agent has not connected".to_owned()))
    });
    interruptible("the command was interrupted", ready).await
}
