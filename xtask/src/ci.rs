//! `cargo xtask ci`: the checks that a change must pass besides `cargo xtask test`.

use std::process::ExitCode;

use anyhow::ensure;
use serde_json::Value;

use crate::{dist, docs, run, test, tidy};

/// Check format, lints, dependencies, tidiness, the manual and packages
#[derive(clap::Args)]
pub struct Args {}

pub fn run(_: &Args) -> anyhow::Result<ExitCode> {
    run::checked(&mut run::cargo(&["fmt", "--all", "--check"]))?;
    let clippy = [
        "clippy",
        "--workspace",
        "--all-targets",
        "--features",
        "kogge-testbed/judge",
        "--",
        "--deny",
        "warnings",
    ];
    run::checked(&mut run::cargo(&clippy))?;
    if run::exists("go", "version") {
        run::checked(&mut run::command("go", &["vet", "-C", "tests/linearizable", "."]))?;
    }
    // Without advisories, whose list is downloaded on every run.
    run::checked(&mut run::cargo(&["deny", "check", "licenses", "bans", "sources"]))?;
    if run::exists("cargo-machete", "--version") {
        run::checked(&mut run::command("cargo-machete", &[]))?;
    } else {
        eprintln!("cargo-machete is not installed: unused dependencies are not checked");
    }
    ensure!(tidy::check(&run::root())?, "the repository is not tidy");
    docs::check()?;
    if docs::has_mdbook() {
        docs::build()?;
    } else {
        eprintln!("mdbook is not installed: the site of the manual is not built");
    }
    check_default_member()?;
    dist::check(&test::build()?)?;
    Ok(ExitCode::SUCCESS)
}

/// The README's first command must find the binary. `cargo run` itself would build it a second
/// time, without the features of the tests.
fn check_default_member() -> anyhow::Result<()> {
    let metadata = run::output(&mut run::cargo(&["metadata", "--no-deps", "--format-version=1"]))?;
    let members = serde_json::from_str::<Value>(&metadata)?["workspace_default_members"].take();
    let is_kogge = members[0].as_str().is_some_and(|it| it.contains("/crates/kogge#"));
    ensure!(is_kogge && members[1].is_null(), "`cargo run` would run {members}, and not kogge");
    Ok(())
}
