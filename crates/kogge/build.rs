//! Finds the commit for `kogge --version`, and sets the options of the linker.

use std::{env, path::Path, process::Command};

fn main() {
    println!("cargo::rerun-if-changed=build.rs");
    println!("cargo::rerun-if-env-changed=KOGGE_COMMIT");
    let given = env::var("KOGGE_COMMIT").ok().filter(|it| !it.is_empty());
    let commit = given.or_else(head).map(|it| format!(" ({it:.8})")).unwrap_or_default();
    println!("cargo::rustc-env=KOGGE_VERSION={}{commit}", env!("CARGO_PKG_VERSION"));
    // A program at a fixed address needs no relocations. At its start, this saves reading a
    // megabyte and writing another one, a large part of an agent's memory. The price is that only
    // libraries, stacks and heaps are at random addresses.
    let is = |name, value: &str| env::var(name).is_ok_and(|it| it == value);
    if is("CARGO_CFG_TARGET_OS", "linux") && is("CARGO_CFG_TARGET_ENV", "gnu") {
        println!("cargo::rustc-link-arg-bins=-no-pie");
    }
}

/// Returns the commit of the clone, and lets cargo run this script again when the commit changes.
fn head() -> Option<String> {
    // A source archive may be inside another project's repository.
    if !Path::new("../../.git").exists() {
        return None;
    }
    let branch = git(&["symbolic-ref", "HEAD"]).unwrap_or_else(|| "HEAD".to_owned());
    // A packed branch has no file. Its next commit still changes the log of HEAD.
    for name in ["HEAD", "logs/HEAD", "reftable", &branch] {
        let path = git(&["rev-parse", "--git-path", name])?;
        // With a missing file, cargo would run the script at each build.
        if Path::new(&path).exists() {
            println!("cargo::rerun-if-changed={path}");
        }
    }
    git(&["rev-parse", "HEAD"])
}

fn git(arguments: &[&str]) -> Option<String> {
    let output = Command::new("git").args(arguments).output().ok()?;
    output.status.success().then(|| String::from_utf8_lossy(&output.stdout).trim().to_owned())
}
