//! `kogge identity`: exports the hub's identity, manages the fleet's signing keys, and ends the
//! recovery of a hub that lost its state. `ca` and `revoke` end certificates.

mod ca;
mod revoke;

use std::{
    io::{self, Write},
    path::{Path, PathBuf},
};

use anyhow::{Context as _, bail};
use kogge_engine::recovery::Recovering;
use kogge_net::KeyReport;
use kogge_protocol::{FLEET_KEY_PATH, RECOVERY_PATH};

use super::preview::DryRun;
use crate::{data_dir, hub_identity::HubIdentity, kubeconfig::Target};

/// Back up the hub's keys, rotate them, revoke certificates, and end a recovery
#[derive(Debug, clap::Args)]
pub struct Args {
    #[command(subcommand)]
    command: Command,
}

#[derive(Debug, clap::Subcommand)]
enum Command {
    /// Write the hub's keys and identity to a file
    ///
    /// Works while the hub runs. Anyone who has this file can act as the hub: store it like the
    /// fleet's admin credentials. To replace a hub that lost its disk: kogge hub --identity FILE
    Export(Export),
    /// List the fleet's signing keys and how long they are trusted
    Keys(HubArgs),
    /// Replace the fleet's signing key
    ///
    /// Nothing restarts. The new key starts to sign after 8 days, when every member trusts it. The
    /// old key is trusted for 8 more days, so this does not help against a stolen key. Export the
    /// identity again at once: members will not trust a hub that is restored without the new key.
    Rotate(HubArgs),
    /// Replace the hub's CA while the fleet runs
    Ca(ca::Args),
    /// Revoke client certificates of a user, an administrator or an agent
    ///
    /// The hub refuses them at once, and ends their watches, logs and shells. To list the
    /// revocations: kubectl get configmaps -n kogge-system -l kogge.dev/revoked -o yaml
    Revoke(revoke::Args),
    /// Confirm that the hub's objects are complete. Deletes objects that the hub lacks
    ///
    /// Ends the recovery of a hub that lost its state. The hub resumes placing, moving and deleting
    /// workloads. Objects that kogge manages on a cluster but that are missing from the hub are
    /// DELETED there, unless they may hold data. Restore the hub's objects first, and check the
    /// list of --dry-run. A large deletion still needs approval on each cluster.
    Recovered(Recovered),
}

#[derive(Debug, clap::Args)]
struct Recovered {
    /// End the recovery although Kustomizations are not ready or policies have no effect
    #[arg(long)]
    force: bool,
    #[command(flatten)]
    dry_run: DryRun,
    #[command(flatten)]
    target: Target,
}

#[derive(Debug, clap::Args)]
struct Export {
    /// New file to write; - for standard output
    #[arg(value_name = "FILE", default_value = "-")]
    file: PathBuf,
    /// Directory of the hub's data [default: $XDG_DATA_HOME/kogge]
    #[arg(long, value_name = "DIR")]
    data_dir: Option<PathBuf>,
}

#[derive(Debug, clap::Args)]
struct HubArgs {
    #[command(flatten)]
    target: Target,
}

pub async fn run(args: &Args, out: &mut dyn Write) -> anyhow::Result<()> {
    match &args.command {
        Command::Export(args) => export(args, out),
        Command::Keys(args) => keys(args, out).await,
        Command::Rotate(args) => rotate(args, out).await,
        Command::Ca(args) => ca::run(args, out).await,
        Command::Revoke(args) => revoke::run(args, out).await,
        Command::Recovered(args) => recovered(args, out).await,
    }
}

fn export(args: &Export, out: &mut dyn Write) -> anyhow::Result<()> {
    let dir = args.data_dir.clone().map_or_else(data_dir::default, Ok)?;
    let text = HubIdentity::read(&dir)?.to_json()?;
    if args.file == Path::new("-") {
        out.write_all(text.as_bytes())?;
        return Ok(());
    }
    let path = &args.file;
    match kogge_files::create(path, text.as_bytes()) {
        Err(error) if error.kind() == io::ErrorKind::AlreadyExists => {
            bail!("{} already exists and is not overwritten; choose another file", path.display())
        }
        written => {
            written.with_context(|| format!("could not write {}", path.display()))?;
        }
    }
    writeln!(out, "The hub's identity is in {}. Keep this file secret", path.display())?;
    Ok(())
}

async fn keys(args: &HubArgs, out: &mut dyn Write) -> anyhow::Result<()> {
    let hub = args.target.client().await?;
    let keys = hub.raw(FLEET_KEY_PATH).await.context("could not read the fleet's signing keys")?;
    show(&keys, out)
}

async fn rotate(args: &HubArgs, out: &mut dyn Write) -> anyhow::Result<()> {
    let hub = args.target.client().await?;
    let keys = hub.post_bytes(FLEET_KEY_PATH, Vec::new()).await;
    show(&keys.context("could not rotate the fleet's signing key")?, out)?;
    writeln!(out, "Export the identity again at once: kogge identity export FILE")?;
    Ok(())
}

/// Prints the keys in the hub's response, one on each line.
fn show(response: &str, out: &mut dyn Write) -> anyhow::Result<()> {
    let keys: Vec<KeyReport> =
        serde_json::from_str(response).context("the hub's response is not a list of keys")?;
    writeln!(out, "{:18}{:7}{:22}TRUSTED UNTIL", "KEY", "SIGNS", "SIGNS FROM")?;
    for key in keys {
        let signs = if key.signs { "yes" } else { "no" };
        let until = key.trusted_until.map_or("no limit".into(), |it| format!("{it:.0}"));
        let from = format!("{:.0}", key.signs_from);
        writeln!(out, "{:18}{signs:7}{from:22}{until}", key.id)?;
    }
    Ok(())
}

async fn recovered(args: &Recovered, out: &mut dyn Write) -> anyhow::Result<()> {
    let hub = args.target.client().await?;
    let failed = "could not read the hub's recovery state";
    let response = hub.raw(RECOVERY_PATH).await.context(failed)?;
    let recovering: Option<Recovering> = serde_json::from_str(&response).context(failed)?;
    let Some(recovering) = recovering else {
        bail!("the hub is not in recovery");
    };
    let listed = args.dry_run.list(&hub, &kogge_plan::Request::Recovery, out).await?;
    if args.dry_run.is_set() {
        return Ok(());
    }
    let query = if args.force { "?force=true" } else { "" };
    let ended = hub.post_bytes(&format!("{RECOVERY_PATH}{query}"), Vec::new()).await;
    let ended: serde_json::Value =
        serde_json::from_str(&ended.context("could not end the recovery")?).context(failed)?;
    writeln!(out, "The recovery since {:.0} has ended: {}", recovering.since, recovering.why)?;
    writeln!(out, "The hub places, moves and deletes workloads again")?;
    writeln!(out, "The clusters change next. To follow that, run: kogge check health")?;
    // The hub compares the clusters again, since they may have changed or the list may have failed.
    for warning in kogge_model::json::strings(&ended["warnings"]) {
        if !listed.warnings.iter().any(|it| it.message == warning) {
            eprintln!("warning: {warning}");
        }
    }
    Ok(())
}
