//! `kogge doctor`: finds common faults of an installation. The crate `doctor` has the checks.

use std::{
    io::Write,
    net::{IpAddr, Ipv4Addr, SocketAddr},
    path::{Path, PathBuf},
};

use anyhow::ensure;
use clap::ArgGroup;
use kogge_client::{
    Address,
    kubeconfig_files::{Access, Loaded},
};
use kogge_doctor::{
    HubSetup, Kubeconfig,
    report::{self, Status},
};

use super::hub;
use crate::{
    clock::now,
    data_dir,
    gossip_port::{GossipPort, HUB_PORT},
    kubeconfig::Target,
    output::Output,
};

/// Check connections, clocks, certificates, rights, ports and versions
///
/// Checks the connection from this machine to the hub, the hub, and each of its clusters. Every
/// warning and failure comes with a fix. The command changes nothing. It exits with 1 if a check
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
    #[command(flatten)]
    output: Output,
    #[command(flatten)]
    target: Target,
}

pub async fn run(args: &Args, out: &mut dyn Write) -> anyhow::Result<()> {
    let dir = |default: &str| match &args.data_dir {
        Some(dir) => Ok(dir.clone()),
        None => data_dir::default().map(|it| it.join(default)),
    };
    let target = &args.target;
    let kubeconfig =
        Kubeconfig { file: target.kubeconfig.as_deref(), context: target.context.as_deref() };
    let findings = if args.agent {
        kogge_doctor::agent(&dir("agent")?, kubeconfig, now).await
    } else if args.hub {
        kogge_doctor::hub_machine(&hub_setup(args, &dir("")?), kubeconfig, now).await
    } else {
        kogge_doctor::user(target.access().map_err(|it| format!("{it:#}")), now).await
    };
    let text = args.output.choose(|| report::text(&findings), || report::json(&findings));
    let written = out.write_all(text.as_bytes());
    // A failed check is reported before a failed write, so that a closed pipe does not hide it.
    let failed = report::count(&findings, Status::Failed);
    ensure!(failed == 0, "{failed} of {} checks failed", findings.len());
    Ok(written?)
}

/// Takes the ports of the last start by default, since users and agents have stored these.
fn hub_setup<'a>(args: &Args, dir: &'a Path) -> HubSetup<'a> {
    let address = args.bind_address.unwrap_or(Ipv4Addr::LOCALHOST.into());
    let last = || {
        let loaded = Loaded::file(&dir.join("kubeconfig")).ok()?;
        let access = Access::read(&loaded, None).ok()?;
        let server = access.server().parse::<Address>().ok()?;
        let (_, port) = server.dial.rsplit_once(':')?;
        port.parse().ok()
    };
    let api = SocketAddr::new(address, args.port.or_else(last).unwrap_or(hub::PORT));
    let last = || GossipPort::open(&dir.join("hub/gossip"), HUB_PORT).candidates()[0];
    let gossip = SocketAddr::new(address, args.gossip_port.unwrap_or_else(last));
    HubSetup { dir, private_files: &data_dir::PRIVATE_FILES, api, gossip }
}
