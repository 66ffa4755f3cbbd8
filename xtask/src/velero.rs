//! `cargo xtask velero`: builds Velero and its plugin for S3 once, from their Go modules.

use std::fs::{self, File};
use std::path::PathBuf;
use std::process::ExitCode;

use anyhow::Context as _;
use kogge_testkit::velero::{self, PLUGIN_VERSION, VERSION};

use crate::{go::Module, run};

const VELERO: &str = "github.com/vmware-tanzu/velero";
const PLUGIN: &str = "github.com/vmware-tanzu/velero-plugin-for-aws";
const CHARTS: &str = "github.com/vmware-tanzu/helm-charts";
/// The commit with version 12.2.0 of the chart.
const CHARTS_VERSION: &str = "v0.0.0-20260916040517-6b2197350079";

/// Some module proxies lack the version of `cli-runtime` that Velero requires. The other lines keep
/// the newer one from raising Velero's Kubernetes client.
const REPLACED: [(&str, &str); 6] = [
    ("k8s.io/cli-runtime", "v0.36.2"),
    ("k8s.io/api", "v0.33.12"),
    ("k8s.io/apimachinery", "v0.33.12"),
    ("k8s.io/client-go", "v0.33.12"),
    ("k8s.io/kube-openapi", "v0.0.0-20250318190949-c8a335a9a2ff"),
    ("github.com/google/gnostic-models", "v0.6.9"),
];

/// The server would listen on port 8080 of all interfaces, and has no flag against that.
const NO_METRICS: &str =
    "-X sigs.k8s.io/controller-runtime/pkg/metrics/server.DefaultBindAddress=0";

/// Build Velero (once) for the tests that exchange backups with it, and print its path
#[derive(clap::Args)]
pub struct Args {}

pub fn run(_: &Args) -> anyhow::Result<ExitCode> {
    build()?;
    run::print(velero::cached().display())?;
    Ok(ExitCode::SUCCESS)
}

/// Adds the helper for restores and the chart, which pods need. Returns the folder with all of them.
pub fn for_pods() -> anyhow::Result<PathBuf> {
    build()?;
    let helper = velero::cached().with_file_name("velero-restore-helper");
    let folder = helper.parent().context("Velero has a folder")?;
    if !helper.is_file() {
        let charts = Module::copy(CHARTS, CHARTS_VERSION)?;
        run::checked(run::command("cp", &["-R"]).arg(charts.path().join("charts")).arg(folder))?;
        module()?.build("./cmd/velero-restore-helper", "", &helper)?;
    }
    Ok(folder.to_owned())
}

fn module() -> anyhow::Result<Module> {
    let module = Module::copy(VELERO, VERSION)?;
    let replaced = REPLACED.map(|(name, version)| format!("-replace={name}={name}@{version}"));
    run::checked(module.go(&["mod", "edit"]).args(replaced))?;
    Ok(module)
}

fn build() -> anyhow::Result<()> {
    let program = velero::cached();
    let plugin = velero::cached_plugin();
    let plugins = plugin.parent().context("the plugin has a folder")?;
    fs::create_dir_all(plugins).with_context(|| format!("could not make {}", plugins.display()))?;
    // A second build at the same time waits, and finds the programs of the first.
    let lock = File::create(program.with_file_name("lock"))?;
    lock.lock()?;
    if !plugin.is_file() {
        Module::copy(PLUGIN, PLUGIN_VERSION)?.build("./velero-plugin-for-aws", "", &plugin)?;
    }
    if !program.is_file() {
        let flags = format!("-X {VELERO}/pkg/buildinfo.Version={VERSION} {NO_METRICS}");
        module()?.build("./cmd/velero", &flags, &program)?;
    }
    Ok(())
}
