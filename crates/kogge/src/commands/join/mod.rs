//! `kogge join`: adds a cluster to the fleet. The crate `join` has the steps.

mod from;
mod rights;

use std::{io::Write, path::PathBuf, time::Duration};

use kogge_join::{Grant, Join, Options, connect};
use kogge_model::{command, duration::parse_flag, well_known::CLUSTER_ADMINS};

use super::approve::acceptance;
use crate::{clock, flags, kubeconfig::Target, stop::Stop};

/// The properties by which policies select a cluster.
#[derive(Debug, Default, clap::Args)]
pub struct Facts {
    /// Region, for policies that select clusters or spread replicas by region
    #[arg(long)]
    pub region: Option<String>,
    /// Zone
    #[arg(long)]
    pub zone: Option<String>,
    /// Cloud provider
    #[arg(long)]
    pub provider: Option<String>,
    /// Labels of the Cluster, as a=b,c=d
    #[arg(long, value_delimiter = ',', value_parser = label)]
    pub labels: Vec<(String, String)>,
}

/// Add a cluster to the fleet
///
/// With --from, add the clusters of Argo CD or Cluster API. The command goes on after a cluster that
/// cannot join, and then exits with 1.
#[derive(Debug, clap::Args)]
pub struct Args {
    /// Name of the cluster in the fleet
    #[arg(value_parser = flags::cluster_name, required_unless_present = "from")]
    name: Option<String>,
    /// Kubeconfig of the cluster, with the rights of cluster-admin. Used once, not stored
    #[arg(long, value_name = "FILE", required_unless_present = "from")]
    cluster_kubeconfig: Option<PathBuf>,
    /// Context in the cluster's kubeconfig [default: the current one]
    #[arg(long, value_name = "CONTEXT")]
    cluster_context: Option<String>,
    #[command(flatten)]
    facts: Facts,
    #[command(flatten)]
    rights: rights::Flags,
    /// Take over the cluster from a hub that no longer exists. This hub's policies decide which of
    /// that hub's objects stay
    #[arg(long, conflicts_with = "read_only")]
    take_over: bool,
    /// Undo the join if the cluster is not Ready after this time
    #[arg(long, value_name = "DURATION", default_value = "1m", value_parser = parse_flag)]
    timeout: Duration,
    /// Neither try the hub's token nor wait until the cluster is Ready
    #[arg(long, conflicts_with = "timeout")]
    no_wait: bool,
    /// Run the checks, print the objects that the join would create on the cluster, and change
    /// nothing
    #[arg(long)]
    dry_run: bool,
    #[command(flatten)]
    target: Target,
    #[command(flatten)]
    listed: from::Flags,
}

pub async fn run(args: &Args, out: &mut dyn Write) -> anyhow::Result<()> {
    let hub = args.target.client().await?;
    let options = options((!args.no_wait).then_some(args.timeout));
    let grant = args.rights.grant();
    let (Some(name), Some(kubeconfig)) = (&args.name, &args.cluster_kubeconfig) else {
        let common = from::Common { options, grant, is_dry_run: args.dry_run };
        if from::run(&args.listed, &hub, common, out).await? {
            advise_on_rights(grant, "each new cluster");
        }
        return Ok(());
    };
    let (cluster, address) = connect(kubeconfig, args.cluster_context.as_deref()).await?;
    let join = Join { name: name.clone(), cluster, address, take_over: args.take_over, grant };
    let Facts { region, zone, provider, labels } = &args.facts;
    let location = [region, zone, provider].map(Option::as_deref);
    let object = join.check(&hub, kogge_join::Facts { labels, location }).await?;
    if args.dry_run {
        return rights::preview(&join, &hub, options, out).await;
    }
    let mut stop = Stop::listen()?;
    join.write(&hub, &object, options, stop.requested()).await?;
    writeln!(out, "{name} joined the fleet")?;
    if args.no_wait {
        let follow = command!("kubectl get cluster {} --watch", name);
        eprintln!("The hub may not reach the cluster yet. To follow that, run: {follow}");
    }
    advise_on_rights(grant, "the cluster");
    if !grant.is_read_only() && object["spec"].get("access").is_some() {
        acceptance::offer(&hub, name, out).await?;
    }
    Ok(())
}

fn advise_on_rights(grant: Grant, place: &str) {
    if let Grant::ReadOnly(role) = grant {
        return eprintln!("The hub can only read {place}, {}.", rights::extent(role));
    }
    let bind = command!(
        "kubectl create clusterrolebinding fleet-admins --clusterrole=cluster-admin --group={}",
        CLUSTER_ADMINS
    );
    eprintln!(
        "To allow logs and exec for the hub's administrators, run this on {place}:\n  {bind}"
    );
}

pub fn options(timeout: Option<Duration>) -> Options {
    Options { timeout, now: clock::now, report: |line| eprintln!("{line}") }
}

/// Parses `KEY=VALUE`.
fn label(text: &str) -> Result<(String, String), String> {
    let pair = text.split_once('=').filter(|(key, _)| !key.is_empty());
    pair.map(|(key, value)| (key.to_owned(), value.to_owned()))
        .ok_or_else(|| format!("{text} is not a label; write KEY=VALUE"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn labels_are_pairs() {
        assert_eq!(label("tier=gold"), Ok(("tier".into(), "gold".into())));
        assert!(label("tier").is_err());
        assert!(label("=x").is_err());
    }
}
