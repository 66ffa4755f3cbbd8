//! `kogge check reach`: lists the sources that NetworkPolicies let reach a workload.

use std::io::Write;

use anyhow::{Context as _, Error};
use kogge_checks::network::{self, Port, Question, Source};

use super::question::Flags;
use crate::kubeconfig::Target;

/// List the workloads and addresses that can reach a workload
///
/// The answer covers each cluster that has the workload, and names the NetworkPolicies that allow
/// or block each source. kogge evaluates the policies, and opens no connection.
#[derive(Debug, clap::Args)]
pub struct Args {
    /// Destination, such as deploy/db, sts/db or pod/db-0
    #[arg(value_name = "KIND/NAME")]
    destination: String,
    /// Name of the workload, if the first argument is only its kind
    name: Option<String>,
    /// Port of the pod, such as 5432, 53/udp or a port's name [default: all]
    #[arg(long)]
    port: Option<Port>,
    /// Source: KIND/NAME, NAMESPACE/KIND/NAME, or an IP address [default: all]
    #[arg(long, value_name = "SOURCE")]
    from: Option<String>,
    /// List each workload, even if many in a namespace have the same result
    #[arg(long)]
    all: bool,
    #[command(flatten)]
    flags: Flags,
}

pub async fn run(args: &Args, target: &Target, out: &mut dyn Write) -> anyhow::Result<()> {
    let fleet = args.flags.open(target).await?;
    let namespace = args.flags.namespace(&fleet);
    let from = args.from.as_deref().map(|it| Source::parse(it, namespace)).transpose();
    let destination =
        args.name.iter().fold(args.destination.clone(), |kind, name| format!("{kind}/{name}"));
    let question = Question {
        to: network::workload(&destination, namespace).map_err(Error::msg)?,
        from: from.map_err(Error::msg).context("--from is neither an IP address nor a workload")?,
        port: args.port.clone(),
        lists_all: args.all || args.flags.output.is_data(),
    };
    let snapshot = args.flags.read(&fleet, network::KINDS, &[]).await?;
    args.flags.print(&network::reach(&snapshot, &question).map_err(Error::msg)?, out)
}
