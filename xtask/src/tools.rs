//! `cargo xtask tools`: puts kubectl, helm, Playwright and moto into the cache, in pinned versions.
//!
//! A kubectl or helm of that version on the PATH is copied. All else comes from its makers, through
//! Go, npm and pip, or from conda-forge.

use std::fs;
use std::os::unix::fs::PermissionsExt as _;
use std::path::{Path, PathBuf};
use std::process::{Command, ExitCode};

use anyhow::Context as _;
use kogge_testkit::{
    browser,
    kubectl::{self, HELM_RELEASE, Version},
    s3,
};

use crate::{go, kube, run};

/// Fetch kubectl 1.37, kubectl 1.33, helm, Playwright and moto for the tests, once
#[derive(clap::Args)]
pub struct Args {}

pub fn run(_: &Args) -> anyhow::Result<ExitCode> {
    let missing = fetch();
    for version in Version::ALL {
        if let Some(path) = kubectl::path(version) {
            run::print(path.display())?;
        }
    }
    if let Some(helm) = kubectl::helm() {
        run::print(helm.display())?;
    }
    Ok(if missing.is_empty() { ExitCode::SUCCESS } else { ExitCode::FAILURE })
}

/// Installs a tool with the help of a temporary folder.
type Recipe = fn(&Path) -> anyhow::Result<()>;

/// Fetches missing tools. Prints and returns those that failed: tests that need them are skipped.
pub fn fetch() -> Vec<&'static str> {
    let parts: [(&str, bool, Recipe); 5] = [
        ("kubectl 1.37", kubectl::path(Version::V1_37).is_some(), newest_kubectl),
        ("kubectl 1.33", kubectl::path(Version::V1_33).is_some(), oldest_kubectl),
        ("helm", kubectl::helm().is_some(), helm),
        ("Playwright", browser::playwright().exists(), playwright),
        ("moto", s3::packages().exists(), moto),
    ];
    let mut missing = Vec::new();
    for (name, is_there, recipe) in parts {
        if is_there {
            continue;
        }
        if let Err(error) = in_temporary_folder(recipe) {
            eprintln!("{name} could not be fetched; tests that need it are skipped: {error:#}");
            missing.push(name);
        }
    }
    missing
}

pub fn fetch_helm() -> anyhow::Result<()> {
    if kubectl::helm().is_some() {
        return Ok(());
    }
    in_temporary_folder(helm).context("could not fetch helm")
}

fn in_temporary_folder(recipe: Recipe) -> anyhow::Result<()> {
    // The folder is in the cache, so that a rename can install the files.
    fs::create_dir_all(kubectl::tools())?;
    let dir = tempfile::tempdir_in(kubectl::tools())?;
    recipe(dir.path())
}

/// Builds kubectl from Kubernetes' source, since conda-forge lacks this version.
fn newest_kubectl(dir: &Path) -> anyhow::Result<()> {
    let program = dir.join("kubectl");
    if !copy_from_path(&program, &["version", "--client"], Version::V1_37.release())? {
        go::require("kubectl")?;
        kube::compile("k8s.io/kubernetes/cmd/kubectl", &program)?;
    }
    install(&program, &Version::V1_37.cached())
}

fn oldest_kubectl(dir: &Path) -> anyhow::Result<()> {
    let release = Version::V1_33.release();
    let mut program = dir.join("kubectl");
    if !copy_from_path(&program, &["version", "--client"], release)? {
        kogge_testbed::tools::conda(dir, &format!("kubernetes-client={release}"))?;
        program = dir.join("bin/kubectl");
    }
    install(&program, &Version::V1_33.cached())
}

/// Builds helm as deploy/Containerfile does.
fn helm(dir: &Path) -> anyhow::Result<()> {
    let program = dir.join("helm");
    if !copy_from_path(&program, &["version"], HELM_RELEASE)? {
        go::require("helm")?;
        let package = format!("helm.sh/helm/v4/cmd/helm@v{HELM_RELEASE}");
        let mut go = run::command("go", &["install", "-trimpath", &package]);
        run::checked(go.env("GOBIN", dir).env("CGO_ENABLED", "0"))?;
    }
    install(&program, &kubectl::helm_folder().join("helm"))
}

/// Copies the program with the name of `copy` from the PATH, if `probe` prints this release.
/// Returns whether it did.
fn copy_from_path(copy: &Path, probe: &[&str], release: &str) -> anyhow::Result<bool> {
    let name = copy.file_name().context("a program has a name")?.to_string_lossy();
    let Some(found) = kubectl::on_path(&name) else { return Ok(false) };
    fs::copy(&found, copy).with_context(|| format!("could not copy {}", found.display()))?;
    // The copy of a wrapper may not work, although the wrapper does.
    let printed = run::output(Command::new(copy).args(probe)).unwrap_or_default();
    if names_release(&printed, release) {
        return Ok(true);
    }
    fs::remove_file(copy)?;
    Ok(false)
}

fn names_release(printed: &str, release: &str) -> bool {
    let mut numbers = printed.split(|letter: char| !letter.is_ascii_digit() && letter != '.');
    numbers.any(|it| it == release)
}

fn playwright(dir: &Path) -> anyhow::Result<()> {
    unpack_npm(browser::PLAYWRIGHT, dir)?;
    install(&dir.join("package"), &browser::playwright())
}

/// Installs moto with its libraries, apart from the system's Python packages.
fn moto(dir: &Path) -> anyhow::Result<()> {
    let mut pip = run::command("python3", &["-m", "pip", "install", "--quiet", "--target", "moto"]);
    run::checked(pip.arg("--no-warn-conflicts").args(s3::PACKAGES).current_dir(dir))?;
    install(&dir.join("moto"), &s3::packages())
}

/// Downloads an npm package to the folder `package`.
fn unpack_npm(package: &str, dir: &Path) -> anyhow::Result<()> {
    run::checked(run::command("npm", &["pack", "--silent", package]).current_dir(dir))?;
    let archive = only(dir, "tgz")?.display().to_string();
    run::checked(run::command("tar", &["xzf", &archive]).current_dir(dir))
}

fn install(from: &Path, to: &Path) -> anyhow::Result<()> {
    let folder = to.parent().context("a tool has a folder")?;
    fs::create_dir_all(folder)?;
    fs::set_permissions(from, fs::Permissions::from_mode(0o755))
        .with_context(|| format!("could not find {}", from.display()))?;
    fs::rename(from, to).with_context(|| format!("could not install {}", to.display()))
}

fn only(dir: &Path, extension: &str) -> anyhow::Result<PathBuf> {
    let found = entries(dir)?.into_iter().find(|it| it.extension().is_some_and(|e| e == extension));
    found.with_context(|| format!("nothing with .{extension} was downloaded"))
}

fn entries(dir: &Path) -> anyhow::Result<Vec<PathBuf>> {
    fs::read_dir(dir)?.map(|it| Ok(it?.path())).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_pinned_release_is_taken_from_the_path() {
        assert!(names_release("Client Version: v1.33.4\nKustomize Version: v5.6.0\n", "1.33.4"));
        assert!(names_release(r#"version.BuildInfo{Version:"v4.1.4", GitCommit:""}"#, "4.1.4"));
        assert!(!names_release("Client Version: v1.33.41\n", "1.33.4"));
        assert!(!names_release("", "1.33.4"));
    }

    #[test]
    fn tests_and_image_have_the_same_helm() {
        let image = include_str!("../../deploy/Containerfile");
        assert!(image.contains(&format!("cmd/helm@v{HELM_RELEASE} ")));
    }
}
