//! `cargo xtask judge`: scenarios on the real thing that take too long for each change.

mod alertmanager;
mod argocd;
mod clouds;
mod cluster_api;
mod conformance;
mod flux;
mod ginkgo;
mod grpc;
mod inputs;
mod karmada;
mod templates;
mod traffic;

use std::fs;
use std::path::PathBuf;
use std::process::ExitCode;

use anyhow::Context as _;
use kogge_testbed::tools::{NEWEST, OLDEST};
use kogge_testkit::{cache, skip};

use crate::{cluster, dist, go::Module, kube, run, test, tools};

const ARGO_ROLLOUTS: &str = "github.com/argoproj/argo-rollouts";
const ARGO_VERSION: &str = "v1.8.5";
const GATEKEEPER: &str = "github.com/open-policy-agent/gatekeeper/v3";
const GATEKEEPER_VERSION: &str = "v3.23.1";

/// Run long scenarios against real programs
#[derive(clap::Args)]
pub struct Args {
    #[command(subcommand)]
    judge: Judge,
}

#[derive(clap::Subcommand)]
enum Judge {
    /// The package, upgrades, recovery, drains, lost nodes, crashes, waits, autoscaling and Services. Needs root
    ///
    /// KOGGE_OLD_BINARY names the binary of the last release, from which the upgrades start.
    Real {
        /// Run only the scenarios whose names contain this
        filter: Option<String>,
        /// Directory with the packages of `cargo xtask dist` [default: pack the binary of the tests]
        #[arg(long, value_name = "DIR")]
        packages: Option<PathBuf>,
    },
    /// The real controller of Argo Rollouts: its health, its stages and its fields. Needs root and Go
    Operators,
    /// The real Gatekeeper on a cluster, as a webhook of the hub. Needs root and Go
    Gatekeeper,
    /// Flux's real kustomize-controller is Ready while pods crash, and kogge names the cause. Needs root and Go
    Flux,
    /// The real Argo CD: the same syncs, renders and sets, and a takeover. Needs root, Go and micromamba
    Argocd {
        /// A checkout of Argo CD's repository, for the first run
        #[arg(long, value_name = "DIR")]
        source: Option<PathBuf>,
    },
    /// The real Velero and MinIO: data returns after a deleted namespace and a lost cluster. Needs root and Go
    Volumes,
    /// The conformance suite of the Multi-Cluster Services API, and a loss without the hub. Needs root and Go
    Mcs,
    /// The real external-dns and BIND: names in a drain, a death and a cut. Needs root and Go
    Dns,
    /// The real kube-apiserver: the same requests get the same answers. Then `conformance`. Needs Go
    ///
    /// KOGGE_TEST_APPS names the folder with the manifests to edit.
    Api {
        /// The number of random edits, and of random additions
        #[arg(long, value_name = "N", default_value_t = 10_000)]
        edits: u64,
    },
    /// Other people's files: CRDs against kube-apiserver, charts against plain Helm, and Flux's fields. Needs Go
    Inputs {
        /// The number of ConfigMaps with generated YAML
        #[arg(long, value_name = "N", default_value_t = 500)]
        objects: u64,
    },
    /// Karmada's own end-to-end suite and scripts, on simulated clusters. Needs Go
    Karmada(ginkgo::Args),
    /// Kubernetes' conformance tests that need no kubelet, against a hub. Needs Go
    Conformance(conformance::Args),
    /// The real Gitea and MinIO: sources, webhooks, commit statuses and backups. Needs micromamba
    Services,
    /// The real sops and Azurite: the clouds' key services, and Azure Blob. Needs micromamba and npm
    Clouds,
    /// The real Alertmanager: a failed build fires an alert. Needs Debian 12
    Alertmanager,
    /// A server on Google's gRPC library: the node provider grpc, in both wire formats. Needs Go
    Grpc,
    /// Cluster API's real core manager: the provider of nodes adds and removes Machines. Needs Go
    ClusterApi,
    /// The real kube-scheduler: the autoscaler's filters and plans on random clusters. Needs Go
    Scheduler {
        /// The number of clusters
        #[arg(long, value_name = "N", default_value_t = 2000)]
        clusters: u64,
        /// The seed of the first cluster
        #[arg(long, value_name = "SEED", default_value_t = 0)]
        first_seed: u64,
    },
    /// Go's real text/template and Sprig: the templates of ApplicationSets give the same text. Needs Go
    Templates(templates::Args),
}

pub fn run(args: &Args) -> anyhow::Result<ExitCode> {
    let mut tests = run::cargo(&["test", "--workspace", "--features", "kogge-testbed/judge"]);
    let filter = match &args.judge {
        Judge::Services => return services(),
        Judge::Alertmanager => return alertmanager::run(),
        Judge::Api { edits } => return api(*edits),
        Judge::Inputs { objects } => return inputs::run(*objects),
        Judge::Karmada(args) => return karmada::run(args),
        Judge::Conformance(args) => return conformance::run(args),
        Judge::Templates(args) => return templates::run(args),
        Judge::Clouds => return clouds::run(),
        Judge::Grpc => return grpc::run(),
        Judge::ClusterApi => return cluster_api::run(),
        Judge::Scheduler { clusters, first_seed } => return scheduler(*clusters, *first_seed),
        Judge::Real { filter, packages } => {
            cluster::prepare(OLDEST)?;
            let packages = match packages {
                Some(folder) => std::path::absolute(folder)?,
                None => dist::pack_for_tests(&test::build()?)?,
            };
            tests.env("KOGGE_PACKAGES", packages);
            filter.as_deref().unwrap_or("judge::")
        }
        Judge::Operators => {
            tests.env("KOGGE_ARGO_ROLLOUTS", argo_rollouts()?);
            "operators::"
        }
        Judge::Volumes => {
            tests.env("KOGGE_VELERO", crate::velero::for_pods()?);
            "volumes::"
        }
        Judge::Mcs => {
            tests.env("KOGGE_MCS", traffic::mcs()?);
            "traffic::mcs::"
        }
        Judge::Dns => {
            tests.env("KOGGE_EXTERNAL_DNS", traffic::external_dns()?);
            "traffic::dns::"
        }
        Judge::Flux => {
            tests.env("KOGGE_FLUX", flux::controller()?);
            "other_tools::"
        }
        Judge::Argocd { source } => {
            tests.env("KOGGE_ARGOCD", argocd::programs(source.as_deref())?);
            "argocd::"
        }
        Judge::Gatekeeper => {
            tests.env("KOGGE_GATEKEEPER", gatekeeper()?);
            "gatekeeper::"
        }
    };
    cluster::prepare(NEWEST)?;
    test::build()?;
    // The scenarios share a fleet, so they run in one process, and one at a time.
    tests.args(["--test", "real", "--", filter, "--test-threads=1", "--nocapture"]);
    test::run_tests(tests.env(skip::REQUIRE, "1"))?;
    Ok(ExitCode::SUCCESS)
}

fn services() -> anyhow::Result<ExitCode> {
    tools::fetch();
    let mut tests = run::cargo(&["test", "--workspace", "--test", "e2e", "notify::services::"]);
    tests.env("KOGGE_SERVICES", kogge_testbed::tools::services()?);
    test::run_tests(tests.env(skip::REQUIRE, "1"))?;
    Ok(ExitCode::SUCCESS)
}

fn api(edits: u64) -> anyhow::Result<ExitCode> {
    kube::build()?.context("Go is not installed, and the Kubernetes testbed needs it")?;
    let mut tests =
        run::cargo(&["test", "--workspace", "--test", "kube", "--", "api::", "--nocapture"]);
    test::run_tests(tests.env("KOGGE_EDITS", edits.to_string()).env(skip::REQUIRE, "1"))?;
    conformance::run(&conformance::Args::default())
}

fn scheduler(clusters: u64, first_seed: u64) -> anyhow::Result<ExitCode> {
    kube::build()?.context("Go is not installed, and the Kubernetes testbed needs it")?;
    let end = first_seed.checked_add(clusters).context("the last seed is too large")?;
    let mut tests = run::cargo(&["test", "--workspace", "--test", "scheduler", "--"]);
    tests.args(["kube_scheduler_places_pods_as_planned", "--nocapture"]);
    tests.env("KOGGE_SEEDS", format!("{first_seed}..{end}"));
    test::run_tests(tests.env(skip::REQUIRE, "1"))?;
    Ok(ExitCode::SUCCESS)
}

/// Builds the controller once. Returns the folder with it and its CustomResourceDefinitions.
fn argo_rollouts() -> anyhow::Result<PathBuf> {
    let folder = cache::root().join(format!("argo-rollouts-{ARGO_VERSION}"));
    let program = folder.join("controller");
    if !program.is_file() {
        let module = Module::copy(ARGO_ROLLOUTS, ARGO_VERSION)?;
        // Its metrics would listen on all interfaces, and it has no flag against that.
        let source = module.path().join("controller/controller.go");
        fs::write(&source, fs::read_to_string(&source)?.replace("0.0.0.0:", "127.0.0.1:"))?;
        fs::create_dir_all(&folder)?;
        let definitions = module.path().join("manifests/crds");
        run::checked(run::command("cp", &["-R"]).arg(definitions).arg(&folder))?;
        module.build("./cmd/rollouts-controller", "", &program)?;
    }
    Ok(folder)
}

/// Builds it once. Returns the folder with the program and its manifest.
fn gatekeeper() -> anyhow::Result<PathBuf> {
    let folder = cache::root().join(format!("gatekeeper-{GATEKEEPER_VERSION}"));
    let program = folder.join("manager");
    if !program.is_file() {
        let module = Module::copy(GATEKEEPER, GATEKEEPER_VERSION)?;
        fs::create_dir_all(&folder)?;
        fs::copy(module.path().join("deploy/gatekeeper.yaml"), folder.join("gatekeeper.yaml"))?;
        module.build(".", "", &program)?;
    }
    Ok(folder)
}
