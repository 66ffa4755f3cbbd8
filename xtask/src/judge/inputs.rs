//! Downloads the definitions of other projects, and runs the comparisons in `kogge/tests/kube/inputs`.

use std::{env, process::ExitCode};

use anyhow::Context as _;
use kogge_testkit::skip;

use crate::{go, kube, run, test, tools};

const PROJECTS: &str = include_str!("inputs.txt");

/// Flux is compared in its newest version, so the judge fails when Flux has moved on.
const FLUX: [&str; 4] = ["helm", "kustomize", "notification", "source"];
/// The module of this controller's API has Go types, and no definitions.
const GENERATOR: &str = "github.com/fluxcd/source-watcher/api/v2";

pub fn run(objects: u64) -> anyhow::Result<ExitCode> {
    kube::build()?.context("Go is not installed, and the Kubernetes testbed needs it")?;
    tools::fetch();
    let mut definitions = Vec::new();
    for line in PROJECTS.lines().filter(|it| !it.starts_with('#')) {
        let [module, version, path] = line.split(' ').collect::<Vec<_>>()[..] else {
            anyhow::bail!("inputs.txt has a line without three words: {line}");
        };
        definitions.push(go::files(module, version)?.join(path));
    }
    let mut flux = Vec::new();
    for name in FLUX {
        let module = go::files(&format!("github.com/fluxcd/{name}-controller"), "latest")?;
        flux.push(module.join("config/crd/bases"));
    }
    let mut tests = run::cargo(&["test", "--workspace", "--test", "kube", "--", "inputs::"]);
    tests.args(["--test-threads=1", "--nocapture"]);
    tests.env("KOGGE_DEFINITIONS", env::join_paths(definitions)?);
    tests.env("KOGGE_FLUX_DEFINITIONS", env::join_paths(flux)?);
    tests.env("KOGGE_FLUX_GENERATOR", go::files(GENERATOR, "latest")?.join("v1beta1"));
    test::run_tests(tests.env("KOGGE_OBJECTS", objects.to_string()).env(skip::REQUIRE, "1"))?;
    Ok(ExitCode::SUCCESS)
}
