//! `kogge adopt`: takes over the running objects of another tool.

mod karmada;
mod requests;

use std::io::Write;

use crate::kubeconfig::Target;

/// Take over clusters and running workloads from another tool
#[derive(Debug, clap::Args)]
pub struct Args {
    #[command(subcommand)]
    tool: Tool,
    #[command(flatten)]
    target: Target,
}

#[derive(Debug, clap::Subcommand)]
enum Tool {
    Karmada(karmada::Args),
}

pub async fn run(args: &Args, out: &mut dyn Write) -> anyhow::Result<()> {
    let hub = args.target.client().await?;
    match &args.tool {
        Tool::Karmada(args) => karmada::run(args, &hub, out).await,
    }
}
