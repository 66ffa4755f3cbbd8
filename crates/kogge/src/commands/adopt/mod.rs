//! `kogge adopt`: takes over the running objects of another tool.
//!
//! `karmada` and `flux` read an estate and lock their `tool` out. The other modules are shared.
//! `plan` loads the estate into a hub in memory. `observe` tries that hub's works on the clusters
//! with dry runs, and `decide` chooses an action for each object. `report` prints the plan. Then
//! `takeover` joins each `cluster`, `handover` writes to the clusters and `copy` to the hub.

mod cluster;
mod copy;
mod decide;
mod flux;
mod handover;
mod karmada;
mod observe;
mod plan;
mod report;
mod requests;
mod takeover;
mod tool;

use std::{collections::BTreeMap, io::Write, path::PathBuf};

use kogge_model::ObjectKey;
use serde_json::Value;

use crate::kubeconfig::Target;

type Objects = BTreeMap<ObjectKey, Value>;

/// Take over clusters and running workloads from another tool
#[derive(Debug, clap::Args)]
pub struct Args {
    #[command(subcommand)]
    command: Command,
    #[command(flatten)]
    target: Target,
}

#[derive(Debug, clap::Subcommand)]
enum Command {
    Karmada(karmada::Args),
    Flux(flux::Args),
}

fn named_file(text: &str) -> Result<(String, PathBuf), &'static str> {
    let (name, file) = text.split_once('=').ok_or("write NAME=FILE")?;
    Ok((name.to_owned(), file.into()))
}

pub async fn run(args: &Args, out: &mut dyn Write) -> anyhow::Result<()> {
    let hub = args.target.client().await?;
    match &args.command {
        Command::Karmada(args) => Box::pin(karmada::run(args, &hub, out)).await,
        Command::Flux(args) => Box::pin(flux::run(args, &hub, out)).await,
    }
}
