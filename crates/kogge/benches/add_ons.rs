//! Measures add-ons with an instance for each cluster: their install, a new cluster, and the rest.
//!
//! `cargo xtask bench add_ons [ADD-ONS [CLUSTERS]]` installs 20 releases of a chart with four objects
//! on 50 simulated clusters. These run in the process of the bench, and the hub dials them.
//! With `kustomize`, the add-ons are Kustomizations of four ConfigMaps.
#![allow(clippy::print_stdout, reason = "a bench prints what it measured")]
#![allow(clippy::disallowed_methods, reason = "a bench reads the clock")]

#[path = "../tests/support/scenarios/helm/charts.rs"]
#[expect(dead_code, reason = "the tests use the other parts")]
mod charts;
#[path = "../tests/support/scenarios/helm/instances.rs"]
#[expect(dead_code, reason = "the tests use the other parts")]
mod instances;
#[path = "../tests/support/pulled/mod.rs"]
mod pulled;

use std::{
    collections::BTreeSet,
    fs,
    path::Path,
    thread,
    time::{Duration, Instant},
};

use anyhow::{Context as _, ensure};
use kogge_git::{Author, init_with};
use kogge_testkit::{Hub, usage};

use crate::{
    charts::{Charts, apply},
    instances::{policy, release},
    pulled::Member,
};

const TIMEOUT: Duration = Duration::from_mins(30);
const SAMPLE: Duration = Duration::from_millis(200);
const SAMPLES_BETWEEN_POLLS: usize = 10;
const REST: Duration = Duration::from_secs(30);
const RELEASES: &str = "helmreleases";
const KUSTOMIZATIONS: &str = "kustomizations";

fn main() -> anyhow::Result<()> {
    let mut sizes = std::env::args().filter_map(|it| it.parse::<usize>().ok());
    let add_ons = sizes.next().unwrap_or(20);
    let clusters = sizes.next().unwrap_or(50);
    let dir = tempfile::tempdir()?;
    let hub = Hub::or_skip(&[]).context("kubectl is missing")?;
    let _charts = Charts::or_skip(&hub.api, "shop").context("helm is missing")?;
    let mut members: Vec<Member> = (0..clusters).map(|it| join(&hub, dir.path(), it)).collect();
    let (kind, manifests) = if std::env::args().any(|it| it == "kustomize") {
        (KUSTOMIZATIONS, kustomizations(&dir.path().join("repository"), add_ons)?)
    } else {
        (RELEASES, (0..add_ons).map(helm_release).collect())
    };
    let before = Usage::of(&hub)?;
    apply(&hub.api, &manifests);
    let peak = await_ready(&hub, kind, add_ons, clusters)?;
    before.print(&hub, &format!("{add_ons} add-ons are ready on {clusters} clusters"))?;
    println!("    peak memory of the hub with its processes {peak} MiB");

    let before = Usage::of(&hub)?;
    members.push(join(&hub, dir.path(), clusters));
    await_ready(&hub, kind, add_ons, clusters + 1)?;
    before.print(&hub, "a new cluster has joined, and has all add-ons")?;

    let before = Usage::of(&hub)?;
    let request = "reconcile.fluxcd.io/requestedAt=now";
    hub.api
        .kubectl(format!("-n kogge-system annotate {kind} -l !kogge.dev/cluster {request}"))
        .ok();
    let handled = "-l !kogge.dev/cluster --for=jsonpath={.status.lastHandledReconcileAt}=now";
    hub.api.kubectl(format!("-n kogge-system wait {kind} {handled} --timeout=10m")).ok();
    await_ready(&hub, kind, add_ons, clusters + 1)?;
    before.print(&hub, "with one check of each instance")?;

    let before = Usage::of(&hub)?;
    let stored = versions(&hub);
    thread::sleep(REST);
    before.print(&hub, "at rest")?;
    let written = versions(&hub).difference(&stored).count();
    println!("    {written} of {} releases, sources and events were written", stored.len());
    Ok(())
}

fn helm_release(number: usize) -> String {
    let name = format!("add-on-{number}");
    let spec = format!(
        "releaseName: {name}, targetNamespace: kube-system, install: {{disableHooks: true}}, \
         values: {{greeting: '${{MEMBER-CLUSTER-NAME}}'}}"
    );
    policy("HelmRelease", &name, "") + &release("kogge-system", &name, "shop", &spec)
}

/// Creates a repository with a folder for each add-on. Returns the objects for the hub.
fn kustomizations(repository: &Path, add_ons: usize) -> anyhow::Result<String> {
    let mut files = Vec::new();
    let mut manifests = format!(
        "apiVersion: source.toolkit.fluxcd.io/v1\nkind: GitRepository\n\
         metadata: {{name: add-ons, namespace: kogge-system}}\n\
         spec: {{url: 'file://{}', interval: 1h, ref: {{branch: main}}}}\n",
        repository.display()
    );
    for name in (0..add_ons).map(|number| format!("add-on-{number}")) {
        for part in 0..4 {
            let map = format!(
                "apiVersion: v1\nkind: ConfigMap\n\
                 metadata: {{name: {name}-{part}, namespace: kube-system}}\ndata: {{a: b}}\n"
            );
            files.push((format!("{name}/{part}.yaml"), map));
        }
        manifests.push_str(&policy("Kustomization", &name, ""));
        manifests.push_str(&format!(
            "---\napiVersion: kustomize.toolkit.fluxcd.io/v1\nkind: Kustomization\n\
             metadata: {{name: {name}, namespace: kogge-system}}\n\
             spec: {{interval: 1h, path: ./{name}, prune: true, \
             sourceRef: {{kind: GitRepository, name: add-ons}}}}\n"
        ));
    }
    let files: Vec<_> = files.iter().map(|(path, text)| (path.as_str(), text.as_str())).collect();
    let author = Author { name: "bench".into(), email: "bench@localhost".into() };
    init_with(repository, &files, "first", &author, jiff::Timestamp::now())?;
    Ok(manifests)
}

/// The name and the resource version of each object that the health of instances could change.
fn versions(hub: &Hub) -> BTreeSet<String> {
    let list = "-n kogge-system get kustomizations,helmreleases,helmcharts,events --no-headers \
                -o custom-columns=:.kind,:.metadata.name,:.metadata.resourceVersion";
    let words = |line: &str| line.split_whitespace().collect::<Vec<_>>().join(" ");
    hub.api.kubectl(list).ok().lines().map(words).collect()
}

fn join(hub: &Hub, dir: &Path, number: usize) -> Member {
    let name = format!("cluster-{number}");
    let member = Member::start(dir, &name);
    let kubeconfig = member.api.kubeconfig.to_string_lossy().into_owned();
    hub.api.kogge(["join", &name, "--cluster-kubeconfig", &kubeconfig]).ok();
    member
}

/// Returns the largest sum of the resident memory of the hub and of its processes, in MiB.
fn await_ready(hub: &Hub, kind: &str, add_ons: usize, clusters: usize) -> anyhow::Result<u64> {
    let start = Instant::now();
    let mut peak = 0;
    let all = format!(" {clusters} of {clusters} clusters");
    let parents = format!("-n kogge-system get {kind} -l !kogge.dev/cluster");
    while hub.api.kubectl(&parents).ok().matches(&all).count() < add_ons {
        ensure!(start.elapsed() < TIMEOUT, "the add-ons are not ready");
        for _ in 0..SAMPLES_BETWEEN_POLLS {
            peak = peak.max(memory_mib(hub.process.pid()));
            thread::sleep(SAMPLE);
        }
    }
    Ok(peak)
}

/// Pages that processes share count for each of them.
fn memory_mib(pid: u32) -> u64 {
    let tasks = fs::read_dir(format!("/proc/{pid}/task")).into_iter().flatten().flatten();
    let lists: Vec<_> =
        tasks.filter_map(|it| fs::read_to_string(it.path().join("children")).ok()).collect();
    let children =
        lists.iter().flat_map(|it| it.split_whitespace()).filter_map(|it| it.parse().ok());
    usage::memory_mib(pid).map_or(0, |it| it.0) + children.map(memory_mib).sum::<u64>()
}

struct Usage {
    at: Instant,
    /// The CPU time of the hub and of its ended processes, in ticks of 10 ms.
    ticks: [u64; 2],
    runs: usize,
}

impl Usage {
    fn of(hub: &Hub) -> anyhow::Result<Self> {
        let stat = fs::read_to_string(format!("/proc/{}/stat", hub.process.pid()))?;
        let fields = stat.rsplit_once(')').context("no process name")?.1.split_whitespace();
        let times: Vec<u64> = fields.skip(11).take(4).filter_map(|it| it.parse().ok()).collect();
        let ticks = [times[..2].iter().sum(), times[2..].iter().sum()];
        Ok(Self {
            at: Instant::now(),
            ticks,
            runs: hub.process.log().matches("queued a run of helm").count(),
        })
    }

    fn print(&self, hub: &Hub, event: &str) -> anyhow::Result<()> {
        let now = Self::of(hub)?;
        let (memory, _) = usage::memory_mib(hub.process.pid())?;
        let [own, helm] =
            [0, 1].map(|it| Duration::from_millis(10 * (now.ticks[it] - self.ticks[it])));
        println!("{event}: {:.1?}, {} runs of Helm", now.at - self.at, now.runs - self.runs);
        println!(
            "    CPU of the hub {own:.1?} and of Helm {helm:.1?}, memory of the hub {memory} MiB"
        );
        Ok(())
    }
}
