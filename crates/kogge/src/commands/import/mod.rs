//! `kogge import`: converts the objects of another tool to those of kogge.

mod argocd;

use std::io::Write;

/// Convert the objects of another tool, and print the result
#[derive(Debug, clap::Args)]
pub struct Args {
    #[command(subcommand)]
    tool: Tool,
}

#[derive(Debug, clap::Subcommand)]
enum Tool {
    Argocd(argocd::Args),
}

pub async fn run(args: &Args, out: &mut dyn Write) -> anyhow::Result<()> {
    match &args.tool {
        Tool::Argocd(args) => argocd::run(args, out).await,
    }
}
