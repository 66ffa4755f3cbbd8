//! `cargo xtask kube`: builds the Kubernetes testbed once, and can run it.

use std::fs::{self, File};
use std::path::PathBuf;
use std::process::ExitCode;

use anyhow::Context as _;
use kogge_testkit::cache;
use kogge_testkit::kube::{self, Cluster, Options};

use crate::run;

/// The exit code if Go is missing, so that scripts can distinguish it from a failure.
const NO_GO: u8 = 3;

/// Build the Kubernetes testbed (once) and print the binary's path
///
/// The first time takes about eight minutes and 1 GB of Go's module cache. Exit code 3 means that Go
/// is not installed.
#[derive(clap::Args)]
pub struct Args {
    /// Run a control plane of this name until Ctrl-C, and print its kubeconfig
    #[arg(long, value_name = "NAME")]
    up: Option<String>,
    /// Further flags of the controller manager, with --up
    #[arg(long, value_name = "FLAG", requires = "up", allow_hyphen_values = true)]
    controllers: Vec<String>,
    /// Make etcd wait for the disk, with --up
    #[arg(long, requires = "up")]
    fsync: bool,
}

pub fn run(args: &Args) -> anyhow::Result<ExitCode> {
    let Some(binary) = build()? else {
        eprintln!("Go is not installed: the Kubernetes testbed in tests/kube needs Go 1.26");
        return Ok(ExitCode::from(NO_GO));
    };
    match &args.up {
        Some(name) => up(name, args, &binary)?,
        None => run::print(binary.display())?,
    }
    Ok(ExitCode::SUCCESS)
}

/// Returns the binary, after building it if necessary. `None` means that Go is missing.
pub fn build() -> anyhow::Result<Option<PathBuf>> {
    if let Some(binary) = kube::binary() {
        return Ok(Some(binary));
    }
    if !run::exists("go", "version") {
        return Ok(None);
    }
    let binary = kube::cached();
    let dir = binary.parent().context("the cached binary has a folder")?;
    fs::create_dir_all(dir).with_context(|| format!("could not make {}", dir.display()))?;
    // A second build at the same time waits, and finds the binary of the first.
    let lock = File::create(dir.join("lock"))?;
    lock.lock()?;
    if !binary.is_file() {
        compile(".", &binary)?;
    }
    Ok(Some(binary))
}

/// Clients cannot parse a version without major and minor.
pub fn link_flags() -> String {
    let version = "-X k8s.io/component-base/version.git";
    let mut numbers = kube::VERSION.split('.');
    let major = numbers.next().unwrap_or("");
    let minor = numbers.next().unwrap_or("");
    format!(
        "-s -w {version}Version=v{} {version}Major={major} {version}Minor={minor}",
        kube::VERSION
    )
}

/// Builds a package of the Go module in `tests/kube`.
pub fn compile(package: &str, binary: &std::path::Path) -> anyhow::Result<()> {
    // The binary gets its name only when it is complete.
    let partial = binary.with_extension("partial");
    let output = partial.display().to_string();
    let flags = link_flags();
    let arguments = ["build", "-trimpath", "-ldflags", &flags, "-o", &output, package];
    let mut go = run::command("go", &arguments);
    go.current_dir(run::root().join("tests/kube")).env("CGO_ENABLED", "0");
    run::checked(&mut go)?;
    fs::rename(&partial, binary)?;
    Ok(())
}

fn up(name: &str, args: &Args, binary: &std::path::Path) -> anyhow::Result<()> {
    let dir = cache::root().join("up").join(name);
    fs::create_dir_all(&dir)?;
    let lock = File::create(dir.with_extension("lock"))?;
    lock.try_lock().with_context(|| format!("a control plane named {name} runs already"))?;
    fs::remove_dir_all(&dir)?;
    let options = Options {
        fsync: args.fsync,
        controllers: args.controllers.clone(),
        runs_scheduler: true,
        dir: Some(dir.clone()),
        ..Options::named(name)
    };
    let cluster = Cluster::start(binary, &options)?;
    run::print(cluster.kubeconfig().display())?;
    eprintln!("{} is up; logs in {}; Ctrl-C stops it", cluster.url(), cluster.logs().display());
    tokio::runtime::Builder::new_current_thread().enable_all().build()?.block_on(stopped())?;
    drop(cluster);
    fs::remove_dir_all(&dir).with_context(|| format!("could not remove {}", dir.display()))
}

async fn stopped() -> anyhow::Result<()> {
    use tokio::signal::unix::{SignalKind, signal};
    let mut term = signal(SignalKind::terminate())?;
    tokio::select! {
        done = tokio::signal::ctrl_c() => done.context("could not wait for Ctrl-C"),
        _ = term.recv() => Ok(()),
    }
}
