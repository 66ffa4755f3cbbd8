//! `kogge identity ca`: replaces the hub's certificate authority while the fleet runs.

use std::io::Write;

use anyhow::Context as _;
use kogge_members::pull::credentials::{CA_PATH, CaReport, FINISH, FORCE, ROTATE};

use crate::{kubeconfig::Target, output::Output};

#[derive(Debug, clap::Args)]
pub struct Args {
    #[command(subcommand)]
    command: Command,
    #[command(flatten)]
    target: Target,
}

#[derive(Debug, clap::Subcommand)]
enum Command {
    /// Show the CA, and the agents that still need the old one
    Status(Output),
    /// Create a new CA. The old one stays valid until you finish
    ///
    /// Nothing restarts. Agents renew their certificates, and the hub renews the kubeconfig in its
    /// data directory and the tokens in Secrets. Unused tokens for agents stop working. Export the
    /// identity again at once: agents will not trust a hub that is restored without the new CA.
    Rotate,
    /// End the old CA, with all of its client certificates and tokens of ServiceAccounts
    Finish {
        /// Finish although agents still need the old CA. Each of them then needs a new token
        #[arg(long)]
        force: bool,
    },
}

const EXPORT: &str = "Export the identity again at once: kogge identity export FILE";

pub async fn run(args: &Args, out: &mut dyn Write) -> anyhow::Result<()> {
    let hub = args.target.client().await?;
    let post = async |query: &str| hub.post_bytes(&format!("{CA_PATH}?{query}"), Vec::new()).await;
    let response = match args.command {
        Command::Status(_) => hub.raw(CA_PATH).await.context("could not read the hub's CA")?,
        Command::Rotate => post(ROTATE).await.context("could not rotate the CA")?,
        Command::Finish { force } => {
            let query = if force { FORCE } else { FINISH };
            post(query).await.context("could not finish the rotation")?
        }
    };
    let report = serde_json::from_str(&response).context("the hub's response describes no CA")?;
    match args.command {
        Command::Status(output) if output.is_data() => output.write(&report, "", out),
        Command::Status(_) => Ok(show(&report, out)?),
        _ => Ok(show(&report, out).and_then(|()| writeln!(out, "{EXPORT}"))?),
    }
}

fn show(report: &CaReport, out: &mut dyn Write) -> std::io::Result<()> {
    writeln!(out, "CA {:.16} signs, and is valid until {:.0}", report.id, report.expires)?;
    let Some(previous) = &report.previous else {
        return writeln!(out, "The hub accepts no other CA");
    };
    writeln!(out, "CA {previous:.16} is the old one, and is still accepted")?;
    match &report.waiting[..] {
        [] => writeln!(out, "No agent needs the old CA")?,
        waiting => writeln!(out, "Agents that still need the old CA: {}", waiting.join(", "))?,
    }
    writeln!(out, "Replace all kubeconfigs and tokens of users, then run: kogge identity ca finish")
}
