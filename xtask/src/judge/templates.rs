//! Compares `kogge_gotemplate` with Go's own templates. The program in `tests/gotemplate` does the work.

use std::process::ExitCode;

use crate::{go, run};

#[derive(clap::Args)]
pub struct Args {
    /// The number of generated templates
    #[arg(long, value_name = "N", default_value_t = 100_000)]
    templates: u64,
    /// The seed of the generated templates
    #[arg(long, value_name = "SEED", default_value_t = 0)]
    seed: u64,
    /// Write Go's results into the table of the unit tests
    #[arg(long)]
    write: bool,
}

pub fn run(args: &Args) -> anyhow::Result<ExitCode> {
    go::require("the judge of templates")?;
    let renderer = run::cargo(&["run", "--package", "kogge-gotemplate", "--example", "render"]);
    let mut judge = run::command("go", &["run", "-C", "tests/gotemplate", "."]);
    judge.arg(format!("-templates={}", args.templates));
    judge.arg(format!("-seed={}", args.seed));
    judge.arg(format!("-write={}", args.write));
    run::checked(judge.arg(renderer.get_program()).args(renderer.get_args()))?;
    Ok(ExitCode::SUCCESS)
}
