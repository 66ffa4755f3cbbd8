//! `kogge man`: writes the help texts as manual pages, one for each command.

use std::{fs, io::Write, path::PathBuf};

use anyhow::Context as _;
use clap::Command;

/// Write the manual pages of all commands
///
/// Writes kogge.1, kogge-up.1 and so on. Existing pages are overwritten.
#[derive(Debug, clap::Args)]
pub struct Args {
    /// Directory to write to; created if it is missing
    #[arg(default_value = ".", value_name = "DIR")]
    directory: PathBuf,
}

/// Writes the pages of `kogge`, the whole command line.
pub fn run(args: &Args, kogge: Command, out: &mut dyn Write) -> anyhow::Result<()> {
    let directory = &args.directory;
    let failed = || format!("could not write manual pages to {}", directory.display());
    fs::create_dir_all(directory).with_context(failed)?;
    // The pages of a release are equal, whatever its commit is.
    let kogge = kogge.version(env!("CARGO_PKG_VERSION"));
    clap_mangen::generate_to(kogge, directory).with_context(failed)?;
    writeln!(out, "The manual pages are in {}", directory.display())?;
    Ok(())
}
