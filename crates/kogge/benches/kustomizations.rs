//! Measures many Kustomizations of one repository: their first apply, and a commit that changes one.
//!
//! `cargo xtask bench kustomizations [FIRST [ALL]] [overlays]` starts a hub without clusters. It
//! creates FIRST (1,000) Kustomizations of four objects, then further ones up to ALL (2,000). With
//! `overlays`, each application is a kustomize overlay with a base, and a commit changes a base.
#![allow(clippy::print_stdout, reason = "a bench prints what it measured")]
#![allow(clippy::disallowed_methods, reason = "a bench reads the clock")]

use std::{
    collections::BTreeSet,
    fs,
    ops::Range,
    path::{Path, PathBuf},
    time::{Duration, Instant},
};

use anyhow::Context as _;
use futures::{
    StreamExt as _, TryStreamExt as _,
    stream::{self, BoxStream},
};
use kogge_client::{
    Client,
    watch::{Scope, WatchEvent, watch},
};
use kogge_git::{Author, commit_all, init_with};
use kogge_model::{
    Resource,
    object::{name, text},
};
use kogge_testkit::{Hub, Setup, manifests, usage};
use serde_json::{Value, json};

const NAMESPACE: &str = "kogge-system";
const KUSTOMIZE: &str = "kustomize.toolkit.fluxcd.io/v1";
const SOURCE: &str = "source.toolkit.fluxcd.io/v1";
const COMMITS: usize = 3;
/// The number of Kustomizations that are created at the same time.
const CONCURRENCY: usize = 16;
const TIMEOUT: Duration = Duration::from_mins(10);

fn main() -> anyhow::Result<()> {
    let mut sizes = std::env::args().filter_map(|it| it.parse::<usize>().ok());
    let first = sizes.next().unwrap_or(1_000).max(1);
    let all = sizes.next().unwrap_or(2 * first).max(first);
    let has_overlays = std::env::args().any(|it| it == "overlays");
    let dir = tempfile::tempdir()?;
    tokio::runtime::Runtime::new()?.block_on(async {
        let bench = Bench::start(dir.path(), all, has_overlays).await?;
        bench.add(0..first).await?;
        if first < all {
            bench.add(first..all).await?;
        }
        for round in 1..=COMMITS {
            bench.commit(all, round).await?;
        }
        Ok(())
    })
}

struct Bench {
    hub: Hub,
    client: Client,
    repository: PathBuf,
    has_overlays: bool,
}

/// The totals of the hub since its start.
struct Usage {
    cpu: Duration,
    renders: usize,
}

impl Bench {
    async fn start(dir: &Path, applications: usize, has_overlays: bool) -> anyhow::Result<Self> {
        let repository = dir.join("repository");
        let files: Vec<_> = (0..applications).flat_map(|it| files(it, has_overlays)).collect();
        let files: Vec<(&str, &str)> = files.iter().map(|it| (&*it.0, &*it.1)).collect();
        init_with(&repository, &files, "first", &author(), jiff::Timestamp::now())?;
        let hub = Setup::new(&[]).env("RUST_LOG", "info,kogge_git::render=debug").hub();
        let kubeconfig = fs::read_to_string(&hub.api.kubeconfig)?;
        let client = kogge_client::from_kubeconfig(&kubeconfig, None).await?;
        let url = format!("file://{}", repository.display());
        let it = Self { hub, client, repository, has_overlays };
        for name in [NAMESPACE, "shop"] {
            it.create(json!({"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": name}}))
                .await?;
        }
        it.create(json!({"apiVersion": SOURCE, "kind": "GitRepository",
            "metadata": {"name": "apps", "namespace": NAMESPACE},
            "spec": {"url": url, "interval": "1h", "ref": {"branch": "main"}}}))
            .await?;
        Ok(it)
    }

    async fn add(&self, numbers: Range<usize>) -> anyhow::Result<()> {
        let changes = self.watch(KUSTOMIZE, "Kustomization", "").await?;
        let before = self.usage()?;
        let start = Instant::now();
        let create = stream::iter(numbers.clone().map(Ok));
        let create = create.try_for_each_concurrent(CONCURRENCY, |it| {
            let path = format!("./apps/{}/prod", application(it));
            self.create(json!({"apiVersion": KUSTOMIZE, "kind": "Kustomization",
                "metadata": {"name": application(it), "namespace": NAMESPACE},
                "spec": {"interval": "1h", "path": path, "prune": true,
                    "sourceRef": {"kind": "GitRepository", "name": "apps"}}}))
        });
        let ready = until(changes, numbers.end, |it| has_applied(it, "sha1:"));
        let ((), ready) = tokio::try_join!(create, ready)?;
        let added = numbers.len();
        let took = ready - start;
        println!("{added} new Kustomizations of {}: all Ready after {took:.1?}", numbers.end);
        self.print_usage(&before)
    }

    /// Changes the application that is last by name.
    async fn commit(&self, all: usize, round: usize) -> anyhow::Result<()> {
        let (path, content) = settings(all - 1, self.has_overlays, round);
        fs::write(self.repository.join(path), content)?;
        let id = commit_all(&self.repository, "next", &author(), jiff::Timestamp::now())?;
        let touched = format!("metadata.name={}", application(all - 1));
        let sources = self.watch(SOURCE, "GitRepository", "").await?;
        let maps = self.watch("v1", "ConfigMap", &touched).await?;
        let kustomizations = self.watch(KUSTOMIZE, "Kustomization", "").await?;
        let before = self.usage()?;
        let start = Instant::now();
        let annotations = json!({"reconcile.fluxcd.io/requestedAt": round.to_string()});
        let resource = self.resource(SOURCE, "GitRepository").await?;
        let request = json!({"metadata": {"annotations": annotations}});
        let (_, fetched, applied, reported) = tokio::try_join!(
            async { Ok(self.client.merge(&resource, NAMESPACE, "apps", None, &request).await?) },
            until(sources, 1, |it| text(it, "/status/artifact/revision").ends_with(&id)),
            until(maps, 1, |it| text(it, "/data/round") == round.to_string()),
            until(kustomizations, all, |it| has_applied(it, &id)),
        )?;
        println!(
            "a commit changes 1 of {all}: fetched in {:.0?}, applied {:.0?} after the fetch, all \
             report it after {:.1?}",
            fetched - start,
            applied - fetched,
            reported - fetched
        );
        self.print_usage(&before)
    }

    async fn resource(&self, api_version: &str, kind: &str) -> anyhow::Result<Resource> {
        Ok(self.client.resource(api_version, kind).await?)
    }

    async fn create(&self, it: Value) -> anyhow::Result<()> {
        let resource = self.resource(text(&it, "/apiVersion"), text(&it, "/kind")).await?;
        Ok(self.client.create(&resource, &it).await.map(drop)?)
    }

    /// Returns the present objects and then their changes. The hub has answered the list by then.
    async fn watch(&self, api_version: &str, kind: &str, fields: &str) -> anyhow::Result<Changes> {
        let scope = Scope { field_selector: fields.to_owned(), ..Scope::default() };
        let resource = self.resource(api_version, kind).await?;
        let mut events = watch(self.client.clone(), resource, scope).boxed();
        let listed = events.next().await;
        let objects = stream::iter(listed).chain(events).flat_map(|event| {
            stream::iter(match event {
                WatchEvent::Reset { items, .. } => items,
                WatchEvent::Applied(it) => vec![it],
                WatchEvent::Deleted(_) | WatchEvent::Broken(_) => Vec::new(),
            })
        });
        Ok(objects.boxed())
    }

    fn usage(&self) -> anyhow::Result<Usage> {
        let stat = fs::read_to_string(format!("/proc/{}/stat", self.hub.process.pid()))?;
        // The user and system time of the hub and of kustomize, in ticks of 10 ms.
        let fields = stat.rsplit_once(')').context("no process name")?.1.split_whitespace();
        let ticks: u64 = fields.skip(11).take(4).filter_map(|it| it.parse::<u64>().ok()).sum();
        let renders = self.hub.process.log().matches(": rendered ").count();
        Ok(Usage { cpu: Duration::from_millis(10 * ticks), renders })
    }

    fn print_usage(&self, before: &Usage) -> anyhow::Result<()> {
        let now = self.usage()?;
        let (_, peak) = usage::memory_mib(self.hub.process.pid())?;
        let cpu = now.cpu.saturating_sub(before.cpu);
        let renders = now.renders - before.renders;
        println!("    CPU {cpu:.1?}, {renders} renders, peak memory of the hub {peak} MiB");
        Ok(())
    }
}

type Changes = BoxStream<'static, Value>;

/// Returns the time at which `count` objects have met a condition.
async fn until(
    mut changes: Changes,
    count: usize,
    holds: impl Fn(&Value) -> bool,
) -> anyhow::Result<Instant> {
    let mut names = BTreeSet::new();
    while names.len() < count {
        let next = tokio::time::timeout(TIMEOUT, changes.next()).await?;
        names.extend(next.filter(&holds).map(|it| name(&it).to_owned()));
    }
    Ok(Instant::now())
}

fn has_applied(kustomization: &Value, revision: &str) -> bool {
    text(kustomization, "/status/lastAppliedRevision").contains(revision)
}

fn author() -> Author {
    Author { name: "bench".into(), email: "bench@localhost".into() }
}

fn application(number: usize) -> String {
    format!("app-{number:05}")
}

fn path(number: usize, has_overlays: bool, file: &str) -> String {
    format!("apps/{}/{}/{file}", application(number), if has_overlays { "base" } else { "prod" })
}

fn head(number: usize, kind: &str) -> String {
    let name = application(number);
    format!("apiVersion: v1\nkind: {kind}\nmetadata: {{name: {name}, namespace: shop}}\n")
}

fn settings(number: usize, has_overlays: bool, round: usize) -> (String, String) {
    let content = format!("{}data: {{round: '{round}'}}\n", head(number, "ConfigMap"));
    (path(number, has_overlays, "settings.yaml"), content)
}

/// The paths and contents of an application's files.
fn files(number: usize, has_overlays: bool) -> Vec<(String, String)> {
    let name = application(number);
    let path = |file| path(number, has_overlays, file);
    let ports = format!("spec: {{selector: {{app: {name}}}, ports: [{{port: 80}}]}}\n");
    let mut files = vec![
        settings(number, has_overlays, 0),
        (path("account.yaml"), head(number, "ServiceAccount")),
        (path("service.yaml"), head(number, "Service") + &ports),
        (path("web.yaml"), manifests::deployment(&name, 2)),
    ];
    if has_overlays {
        let base = "resources: [account.yaml, service.yaml, settings.yaml, web.yaml]\n";
        files.push((path("kustomization.yaml"), base.to_owned()));
        let overlay = "resources: [../base]\nlabels: [{pairs: {stage: prod}}]\n";
        files.push((format!("apps/{name}/prod/kustomization.yaml"), overlay.to_owned()));
    }
    files
}
