//! `kogge doctor`: finds common faults of an installation, and names a cure for each.
//!
//! Reading order: `observe` collects facts within time limits and changes nothing, `decide` turns
//! them into findings without IO, and `report` prints these.

mod decide;
mod observe;
mod report;

use std::{
    io::Write,
    net::{IpAddr, Ipv4Addr},
    path::PathBuf,
};

use anyhow::ensure;
use clap::{ArgGroup, ValueEnum};

use self::{observe::Listen, report::Status};
use crate::{data_dir, kubeconfig::Target};

/// Check connections, clocks, certificates, rights, ports and versions
///
/// Checks the connection from this machine to the hub, the hub, and each of its clusters. Every
/// warning and failure comes with a cure. The command changes nothing. It exits with 1 if a check
/// fails.
#[derive(Debug, clap::Args)]
#[command(group(ArgGroup::new("machine").args(["hub", "agent"])))]
pub struct Args {
    /// Also check this machine as a hub's: data directory, disk, ports, helm and kustomize
    #[arg(long)]
    hub: bool,
    /// Check the agent on this machine instead. --kubeconfig is then that of its cluster
    #[arg(long)]
    agent: bool,
    /// Data directory of the hub or the agent [default: as for `kogge hub` or `kogge agent`]
    #[arg(long, value_name = "DIR", requires = "machine")]
    data_dir: Option<PathBuf>,
    /// Address that the hub will listen on [default: 127.0.0.1]
    #[arg(long, requires = "hub", conflicts_with = "agent")]
    bind_address: Option<IpAddr>,
    /// Port that the hub will listen on [default: the one in its kubeconfig, at first 6443]
    #[arg(long, requires = "hub", conflicts_with = "agent")]
    port: Option<u16>,
    /// Gossip port that the hub will listen on [default: the last one used, at first 7946]
    #[arg(long, requires = "hub", conflicts_with = "agent")]
    gossip_port: Option<u16>,
    /// Output format
    #[arg(short, long, value_enum, default_value_t = Output::Text)]
    output: Output,
    #[command(flatten)]
    target: Target,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
enum Output {
    Text,
    Json,
}

pub async fn run(args: &Args, out: &mut dyn Write) -> anyhow::Result<()> {
    let dir = |default: &str| match &args.data_dir {
        Some(dir) => Ok(dir.clone()),
        None => data_dir::default().map(|it| it.join(default)),
    };
    let findings = if args.agent {
        decide::agent(&Box::pin(observe::agent(&dir("agent")?, &args.target)).await)
    } else if args.hub {
        let address = args.bind_address.unwrap_or(Ipv4Addr::LOCALHOST.into());
        let listen = Listen { address, port: args.port, gossip_port: args.gossip_port };
        decide::hub_machine(&observe::hub_machine(&dir("")?, listen, &args.target).await)
    } else {
        decide::user(&observe::user(&args.target).await)
    };
    let text = match args.output {
        Output::Text => report::text(&findings),
        Output::Json => report::json(&findings),
    };
    let written = out.write_all(text.as_bytes());
    // This comes first, so that a closed pipe does not hide a failure.
    let failed = report::count(&findings, Status::Failed);
    ensure!(failed == 0, "{failed} of {} checks failed", findings.len());
    Ok(written?)
}
