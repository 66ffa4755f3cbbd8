//! `kogge identity`: exports the hub's identity, and manages the fleet's signing keys. `ca` and
//! `revoke` end certificates.

mod ca;
mod revoke;

use std::{
    io::{self, Write},
    path::{Path, PathBuf},
};

use anyhow::{Context as _, bail};
use kogge_net::KeyReport;
use kogge_protocol::FLEET_KEY_PATH;

use super::recovery;
use crate::{data_dir, hub_identity::HubIdentity, kubeconfig::Target};

/// Back up the hub's keys, rotate them, and revoke certificates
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
    /// The same as `kogge recovery end`. DELETES the objects on clusters that the hub lacks
    #[command(hide = true)]
    Recovered(recovery::End),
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
        Command::Recovered(args) => recovery::end(args, out).await,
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
