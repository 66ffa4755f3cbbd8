//! `cargo xtask tidy`: rules that the compiler and clippy do not check.
//!
//! Each rule is a function from paths and texts to findings. This module reads the tracked files and
//! prints the findings. `arrows` checks manifests, `base` second copies of the base, `budgets` the
//! times of the tests, `circles` the imports between modules, `english` the comments, `fault_tests`
//! docs/internals/fault-tests.md, `folders` the arrows between features, `messages` searches in kogge's
//! own text, `packing` lines that are hard to read, `roadmap` the table of ROADMAP.md, `text` sizes, names
//! and bans, `exempt` clients that skip the rules of admission, and `words` the vocabulary.

mod arrows;
mod base;
mod budgets;
mod circles;
mod english;
mod exempt;
mod fault_tests;
mod folders;
mod messages;
mod packing;
mod roadmap;
mod text;
mod words;

use std::collections::BTreeMap;
use std::path::Path;
use std::process::ExitCode;

use anyhow::Context as _;

use crate::run;

/// Check dependencies between crates, copies of the base, import circles, file sizes, names, the English of comments and the budgets of the tests
#[derive(clap::Args)]
pub struct Args {}

/// A violated rule, or a place for a reviewer to look at.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Finding {
    Fault(String),
    Warning(String),
}

/// Tracked text files by path from the root.
type Files = BTreeMap<String, String>;

pub fn run(_: &Args) -> anyhow::Result<ExitCode> {
    Ok(if check(&run::root())? { ExitCode::SUCCESS } else { ExitCode::FAILURE })
}

/// Prints all findings, and returns whether there is no fault.
pub fn check(root: &Path) -> anyhow::Result<bool> {
    let findings = find(&tracked(root)?);
    for finding in &findings {
        match finding {
            Finding::Fault(text) => run::print(format_args!("error: {text}"))?,
            Finding::Warning(text) => run::print(format_args!("warning: {text}"))?,
        }
    }
    Ok(!findings.iter().any(|it| matches!(it, Finding::Fault(_))))
}

fn find(files: &Files) -> Vec<Finding> {
    let mut findings = Vec::new();
    for (path, text) in files {
        if path.ends_with("Cargo.toml") {
            arrows::check(path, text, &mut findings);
        }
        text::check(path, text, &mut findings);
    }
    budgets::check(files, &mut findings);
    exempt::check(files, &mut findings);
    fault_tests::check(files, &mut findings);
    folders::check(files, &mut findings);
    messages::check(files, &mut findings);
    packing::check(files, &mut findings);
    roadmap::check(files, &mut findings);
    base::check(files, &mut findings);
    words::check(files, &mut findings);
    circles::check(files, &mut findings);
    english::check(files, &mut findings);
    findings.sort();
    findings
}

/// Reads all text files that git tracks, but for those that are deleted and not committed yet.
fn tracked(root: &Path) -> anyhow::Result<Files> {
    let list = run::output(run::command("git", &["ls-files", "-z"]).current_dir(root))
        .context("tidy checks the files that git tracks")?;
    let paths = list.split_terminator('\0');
    let read = |path: &str| Some((path.to_owned(), std::fs::read_to_string(root.join(path)).ok()?));
    Ok(paths.filter_map(read).collect())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn this_repository_is_tidy() {
        let files = tracked(&run::root()).unwrap();
        assert!(files.contains_key("xtask/src/tidy/mod.rs"), "git lists the files");
        let is_fault = |it: &Finding| matches!(it, Finding::Fault(_));
        let faults: Vec<Finding> = find(&files).into_iter().filter(is_fault).collect();
        assert_eq!(faults, [], "cargo xtask tidy prints them");
    }
}
