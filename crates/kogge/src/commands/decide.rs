//! `kogge decide`: the hidden command behind `cargo xtask decide`.

use std::{
    fs,
    io::Write,
    path::{Path, PathBuf},
};

use anyhow::Context as _;
use serde_json::Value;

/// Print the placement decision for each recorded case, as one line of JSON
#[derive(Debug, clap::Args)]
pub struct Args {
    /// JSON files with Karmada's objects: template, policy, clusters and binding
    #[arg(required = true, value_name = "CASE")]
    cases: Vec<PathBuf>,
}

pub fn run(args: &Args, out: &mut dyn Write) -> anyhow::Result<()> {
    for path in &args.cases {
        let decision =
            decide(path).with_context(|| format!("could not read {}", path.display()))?;
        writeln!(out, "{decision}")?;
    }
    Ok(())
}

fn decide(path: &Path) -> anyhow::Result<Value> {
    Ok(kogge_hub::replay(&serde_json::from_slice(&fs::read(path)?)?)?)
}
