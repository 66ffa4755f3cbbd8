//! `cargo xtask judge conformance`: Kubernetes' conformance tests for the API, against a hub.
//!
//! `cases.txt` has the tests that pass on a real control plane without a kubelet. Its first
//! heading lists the ones that pass on the hub. Each other heading is a difference.

use std::{
    fs,
    path::{Path, PathBuf},
    process::{Command, ExitCode},
};

use anyhow::Context as _;
use kogge_testkit::{
    cache,
    kube::{Cluster, Options, VERSION},
    kubectl,
};

use super::ginkgo::{self, Case, Fleet};
use crate::{kube, run, test, tools};

const CASES: &str = include_str!("cases.txt");
const PASSES: &str = "These pass";

/// Turns off the waits for nodes, for the pods of a cluster and for service accounts.
const FLAGS: [&str; 9] = [
    "--provider=skeleton",
    "--allowed-not-ready-nodes=-1",
    "--minStartupPods=0",
    "--system-pods-startup-timeout=2s",
    "--node-schedulable-timeout=2s",
    "--delete-namespace=false",
    "--e2e-verify-service-account=false",
    "--dump-logs-on-failure=false",
    "--ginkgo.label-filter=Conformance",
];

/// The suite starts only if a node is ready.
const NODE: &str = "
apiVersion: v1
kind: Node
metadata: {name: only}
status:
  allocatable: {cpu: '64', memory: 256Gi, pods: '1000'}
  conditions: [{type: Ready, status: 'True'}]
";

#[derive(clap::Args, Default)]
#[group(skip)]
pub struct Args {
    #[command(flatten)]
    cases: ginkgo::Args,
    /// Run the cases against a real control plane, where all must pass
    #[arg(long)]
    real: bool,
}

pub fn run(args: &Args) -> anyhow::Result<ExitCode> {
    tools::fetch();
    let binary = kube::build()?.context("Go is not installed, and the suite needs it")?;
    let folder = build()?;
    let kubectl = ginkgo::kubectl()?;
    let logs = folder.join("logs");
    let suite = || {
        let mut suite = Command::new(folder.join("suite"));
        suite.args(FLAGS).arg("--kubectl-path").arg(&kubectl);
        suite
    };
    let cases = ginkgo::listed(CASES).map(|(place, heading)| {
        let passes = args.real || heading == PASSES;
        Case {
            place: place.to_owned(),
            passes: Some(passes),
            seconds: if passes { 240 } else { 45 },
        }
    });
    let cases = cases.collect();
    if args.real {
        let real = real(&binary, &kubectl)?;
        let kubeconfig = real.kubeconfig();
        return ginkgo::judge(
            &args.cases,
            &logs,
            cases,
            || Ok(()),
            |(), case| {
                case.run(suite().env("KUBECONFIG", kubeconfig), ".go", &logs.join(case.log_name()))
            },
        );
    }
    let kogge = test::build()?;
    let start = || Fleet::start(&kogge, "--members=1");
    ginkgo::judge(&args.cases, &logs, cases, start, |fleet, case| {
        fleet.run(case, &mut suite(), ".go", &logs)
    })
}

fn real(binary: &Path, program: &Path) -> anyhow::Result<Cluster> {
    let controllers = vec!["--controllers=*,-node-lifecycle-controller".to_owned()];
    let cluster =
        Cluster::start(binary, &Options { controllers, ..Options::default() }.with_scheduler())?;
    let file = tempfile::NamedTempFile::new()?;
    fs::write(&file, NODE)?;
    let kubectl = || kubectl::command(program, cluster.kubeconfig());
    run::output(kubectl().args(["create", "-f"]).arg(file.path()))?;
    run::output(kubectl().args(["patch", "node/only", "-p", r#"{"spec": {"taints": null}}"#]))?;
    Ok(cluster)
}

/// Builds the suite once, from the modules of the testbed. Returns its folder.
fn build() -> anyhow::Result<PathBuf> {
    let folder = cache::root().join(format!("conformance-{VERSION}"));
    if folder.join("suite").is_file() {
        return Ok(folder);
    }
    fs::create_dir_all(&folder)?;
    // Go adds the modules of the tests to these files.
    for file in ["go.mod", "go.sum"] {
        fs::copy(run::root().join("tests/kube").join(file), folder.join(file))?;
    }
    let mut go = run::command("go", &["test", "-c", "-vet=off", "-trimpath", "-mod=mod"]);
    go.args(["-ldflags", &kube::link_flags(), "-o", "built", "k8s.io/kubernetes/test/e2e"]);
    run::checked(go.current_dir(&folder).env("CGO_ENABLED", "0"))?;
    fs::rename(folder.join("built"), folder.join("suite"))
        .context("could not install the suite")?;
    Ok(folder)
}

#[cfg(test)]
mod tests {
    use super::{CASES, PASSES};
    use crate::judge::ginkgo::{assert_rows, listed};

    #[test]
    fn the_page_has_the_count_and_each_difference() {
        let page = include_str!("../../../../docs/reference/api.md");
        assert_rows(page, listed(CASES).filter(|it| it.1 != PASSES));
        let passing = listed(CASES).filter(|it| it.1 == PASSES).count();
        assert!(page.contains(&format!("{passing} of these {}", listed(CASES).count())));
    }
}
