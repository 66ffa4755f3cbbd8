//! `kogge version`: prints the versions of this program and of the hub.

use std::io::Write;

use anyhow::Context as _;
use kogge_api::gossip::{self, FleetReport};
use serde_json::{Value, json};

use crate::{kubeconfig::Target, output::Output};

/// Print the versions of this program and of the hub
#[derive(Debug, clap::Args)]
pub struct Args {
    /// Do not ask the hub
    #[arg(long)]
    client: bool,
    #[command(flatten)]
    output: Output,
    #[command(flatten)]
    target: Target,
}

/// Prints the own version even if the hub does not answer, as kubectl does.
pub async fn run(args: &Args, out: &mut dyn Write) -> anyhow::Result<()> {
    let own = env!("KOGGE_VERSION");
    let mut data = json!({"clientVersion": own});
    let mut text = format!("Client Version: {own}\n");
    let hub = if args.client { Ok(None) } else { of_hub(&args.target).await.map(Some) };
    if let Ok(Some([kogge, kubernetes])) = &hub {
        text += &format!("Hub Version: {kogge}\nKubernetes API: {kubernetes}\n");
        data["hubVersion"] = json!(kogge);
        data["kubernetesVersion"] = json!(kubernetes);
    }
    args.output.write(&data, &text, out)?;
    hub.map(drop).context("could not read the version of the hub")
}

async fn of_hub(target: &Target) -> anyhow::Result<[String; 2]> {
    let hub = target.access()?.client().await?;
    let api: Value = serde_json::from_str(&hub.raw("/version").await?)?;
    // Not every user may read the report.
    let report = hub.raw(gossip::PATH).await.ok();
    let report = report.and_then(|it| serde_json::from_str::<FleetReport>(&it).ok());
    let kogge = report.as_ref().and_then(FleetReport::kogge_version);
    Ok([kogge, api["gitVersion"].as_str()].map(|it| it.unwrap_or("unknown").to_owned()))
}
