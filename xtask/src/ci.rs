//! `cargo xtask ci`: the checks that a change must pass besides `cargo xtask test`.

use std::collections::BTreeSet;
use std::process::{Command, ExitCode};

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
    // The weekly workflow checks advisories.
    run::checked(&mut run::cargo(&["deny", "check", "licenses", "bans", "sources"]))?;
    run_if_installed("cargo-machete", run::cargo(&["machete"]))?;
    run_if_installed("actionlint", run::command("actionlint", &[]))?;
    run_if_installed("shellcheck", run::command("shellcheck", &[".ci/run"]))?;
    ensure!(tidy::check(&run::root())?, "the repository is not tidy");
    docs::check()?;
    if docs::has_mdbook() {
        docs::build()?;
    } else {
        eprintln!("mdbook is not installed: the site of the manual is not built");
    }
    check_default_member()?;
    check_shared_build()?;
    dist::pack_for_tests(&test::build()?)?;
    Ok(ExitCode::SUCCESS)
}

fn run_if_installed(linter: &str, mut command: Command) -> anyhow::Result<()> {
    if kogge_testkit::kubectl::on_path(linter).is_none() {
        eprintln!("{linter} is not installed, so its check is skipped");
        return Ok(());
    }
    run::checked(&mut command)
}

/// `cargo run --release -- up` must find the binary. `cargo run` itself would build it a second
/// time, without the features of the tests.
fn check_default_member() -> anyhow::Result<()> {
    let metadata = run::output(&mut run::cargo(&["metadata", "--no-deps", "--format-version=1"]))?;
    let members = serde_json::from_str::<Value>(&metadata)?["workspace_default_members"].take();
    let is_kogge = members[0].as_str().is_some_and(|it| it.contains("/crates/kogge#"));
    ensure!(is_kogge && members[1].is_null(), "`cargo run` would run {members}, and not kogge");
    Ok(())
}

/// `cargo xtask up` builds without the dev-dependencies. If one of those adds a feature to a crate,
/// the tests compile that crate and all above it a second time.
fn check_shared_build() -> anyhow::Result<()> {
    let crates = |edges: &str| -> anyhow::Result<BTreeSet<String>> {
        let mut tree = run::cargo(&["tree", "--workspace", "--prefix=none", "--format={p} {f}"]);
        let printed = run::output(tree.args(["--edges", edges]))?;
        Ok(printed.lines().map(|it| it.trim_end_matches(" (*)").to_owned()).collect())
    };
    let with_tests = crates("normal,build,dev")?;
    let changed: Vec<String> = crates("normal,build")?.difference(&with_tests).cloned().collect();
    ensure!(
        changed.is_empty(),
        "the tests add features to these crates; add the same in crates/testing/rig/Cargo.toml:\n{}",
        changed.join("\n")
    );
    Ok(())
}
