//! `cargo xtask judge karmada`: Karmada's end-to-end suite, unchanged, against `kogge up`.
//!
//! `expected.txt` lists the cases that fail, each with its difference from Karmada.

mod cases;

use std::{
    fs,
    path::{Path, PathBuf},
    process::{Command, ExitCode},
};

use anyhow::Context as _;
use kogge_testkit::cache;

use super::ginkgo::{self, Args, Case, Fleet};
use crate::{go::Module, run, test, tools};

const MODULE: &str = "github.com/karmada-io/karmada";
const VERSION: &str = "v1.18.2";
const SCRIPTS: &str = "pkg/resourceinterpreter/default/thirdparty/resourcecustomizations";
const EXAMPLE: &str = "examples/customresourceinterpreter/apis/workload.example.io_workloads.yaml";

/// Karmada sends each Namespace to all clusters.
const NAMESPACES: &str = "
apiVersion: policy.karmada.io/v1alpha1
kind: ClusterPropagationPolicy
metadata: {name: all-namespaces}
spec:
  resourceSelectors:
  - apiVersion: v1
    kind: Namespace
    labelSelector:
      matchExpressions: [{key: namespace.karmada.io/skip-auto-propagation, operator: NotIn, values: ['true']}]
  placement: {clusterAffinity: {}}
";

/// The suite relies on these files of Karmada: its example kind, and two of its interpreters.
const FILES: [&str; 3] = [
    "example.yaml",
    "scripts/batch.volcano.sh/v1alpha1/Job/customizations.yaml",
    "scripts/flink.apache.org/v1beta1/FlinkDeployment/customizations.yaml",
];

pub fn run(args: &Args) -> anyhow::Result<ExitCode> {
    tools::fetch();
    let folder = build()?;
    let kogge = test::build()?;
    let suite = folder.join("suite");
    let logs = folder.join("logs");
    let play = |fleet: &Fleet, case: &Case| {
        fleet.run(case, Command::new(&suite).arg("--poll-interval=500ms"), "_test.go", &logs)
    };
    let code = ginkgo::judge(args, &logs, cases::list(&suite)?, || start(&kogge, &folder), play)?;
    if args.filters.is_empty() {
        let mut tests = run::cargo(&["test", "--workspace", "--lib", "karmadas_own_scripts"]);
        tests.args(["--quiet", "--", "--nocapture"]);
        test::run_tests(tests.env("KOGGE_KARMADA_SCRIPTS", folder.join("scripts")))?;
    }
    Ok(code)
}

/// Starts a fleet as the suite expects it.
fn start(kogge: &Path, folder: &Path) -> anyhow::Result<Fleet> {
    let fleet = Fleet::start(kogge, "--namespaced-overwrite")?;
    for context in ["karmada-host", "karmada-apiserver"] {
        let arguments = ["config", "set-context", context, "--cluster=fleet", "--user=fleet"];
        run::output(fleet.kubectl()?.args(arguments))?;
    }
    let namespaces = fleet.dir.path().join("namespaces.yaml");
    fs::write(&namespaces, NAMESPACES)?;
    for file in FILES.map(|it| folder.join(it)).into_iter().chain([namespaces]) {
        run::output(fleet.kubectl()?.args(["create", "--validate=false", "-f"]).arg(file))?;
    }
    Ok(fleet)
}

/// Builds the suite once. Returns the folder with it and with Karmada's scripts.
fn build() -> anyhow::Result<PathBuf> {
    let folder = cache::root().join(format!("karmada-{VERSION}"));
    if folder.join("suite").is_file() {
        return Ok(folder);
    }
    let module = Module::copy(MODULE, VERSION)?;
    fs::create_dir_all(folder.join("scripts"))?;
    let scripts: &Path = &module.path().join(SCRIPTS).join(".");
    run::checked(run::command("cp", &["-R"]).arg(scripts).arg(folder.join("scripts")))?;
    fs::copy(module.path().join(EXAMPLE), folder.join("example.yaml"))?;
    // The build is much shorter without optimisation.
    let flags = [
        "-gcflags=all=-N -l -dwarf=false",
        "-ldflags=-s -w",
        "-trimpath",
        "-mod=mod",
        "-o",
        "built",
    ];
    run::checked(module.go(&["test", "-c", "-vet=off"]).args(flags).arg("./test/e2e/suites/base"))?;
    fs::rename(module.path().join("built"), folder.join("suite"))
        .context("could not install the suite")?;
    Ok(folder)
}
