//! Measures many Applications of Argo CD from one repository: their first sync, and two commits.
//!
//! `cargo xtask bench applications [COUNT]` lets one ApplicationSet generate 500 Applications of four
//! objects. Their simulated cluster runs in the process of the bench, and the hub dials it.
#![allow(clippy::print_stdout, reason = "a bench prints what it measured")]
#![allow(clippy::disallowed_methods, reason = "a bench reads the clock")]

#[path = "../tests/support/pulled/mod.rs"]
mod pulled;

use std::{
    fs,
    path::Path,
    thread,
    time::{Duration, Instant},
};

use anyhow::{Context as _, ensure};
use jiff::Timestamp;
use kogge_git::{Author, commit_all, init_with};
use kogge_testkit::{Hub, usage};
use serde_json::{Value, json};

use crate::pulled::Member;

const KINDS: &str = include_str!("../../../deploy/manifests/argocd-kinds.yaml");
const TIMEOUT: Duration = Duration::from_mins(20);
/// The hub counts as idle after this time without a write.
const QUIET: Duration = Duration::from_secs(3);
const POLL: Duration = Duration::from_millis(100);

fn main() -> anyhow::Result<()> {
    let count = std::env::args().find_map(|it| it.parse().ok()).unwrap_or(500);
    let dir = tempfile::tempdir()?;
    let repository = dir.path().join("repository");
    let files: Vec<_> = (0..count).map(|it| (path(it), objects(it, "first"))).collect();
    let files: Vec<_> = files.iter().map(|(path, text)| (path.as_str(), text.as_str())).collect();
    init_with(&repository, &files, "first", &author(), Timestamp::now())?;

    let hub = Hub::or_skip(&[]).context("kubectl is missing")?;
    let member = Member::start(dir.path(), "eu");
    let kubeconfig = member.api.kubeconfig.to_string_lossy().into_owned();
    hub.api.kogge(["join", "eu", "--cluster-kubeconfig", &kubeconfig]).ok();
    hub.api.kubectl_with("apply", KINDS).ok();
    hub.api.kubectl("wait crd --all --for=condition=Established").ok();

    measure(&hub, count, &format!("{count} Applications are synced and healthy"), || {
        hub.api.apply(set(&repository));
        Ok(String::new())
    })?;
    let commit = |path: &str, text: &str| {
        fs::write(repository.join(path), text)?;
        let id = commit_all(&repository, "next", &author(), Timestamp::now())?;
        let request = format!("reconcile.fluxcd.io/requestedAt={id}");
        hub.api.annotate("gitrepositories --all -n kogge-system", request);
        Ok(id)
    };
    measure(&hub, count, "all report a commit to none of them", || commit("README", "news"))?;
    measure(&hub, count, "all report a commit to one", || commit(&path(0), &objects(0, "next")))
}

/// `change` returns the commit that all Applications must have. The time ends with the hub's last write.
fn measure(
    hub: &Hub,
    count: usize,
    event: &str,
    change: impl FnOnce() -> anyhow::Result<String>,
) -> anyhow::Result<()> {
    let pid = hub.process.pid();
    let first = revision(hub)?;
    let cpu_before = usage::cpu_ms(pid)?;
    let start = Instant::now();
    let wanted = format!("Synced Healthy {}", change()?);
    let mut last = first;
    let mut written_at = start;
    while written_at.elapsed() < QUIET || states(hub).matches(&wanted).count() < count {
        ensure!(start.elapsed() < TIMEOUT, "the Applications are not synced");
        thread::sleep(if written_at.elapsed() < QUIET { POLL } else { QUIET });
        let now = revision(hub)?;
        if now != last {
            last = now;
            written_at = Instant::now();
        }
    }
    let cpu = (usage::cpu_ms(pid)? - cpu_before) / 1000.0;
    let (_, peak) = usage::memory_mib(pid)?;
    println!("{event}: {:.1?}", written_at - start);
    println!("    {} writes, CPU {cpu:.1} s, peak memory of the hub {peak} MiB", last - first);
    Ok(())
}

fn states(hub: &Hub) -> String {
    let fields = "{.status.sync.status} {.status.health.status} {.status.sync.revision}";
    let format = format!("jsonpath={{range .items[*]}}{fields},{{end}}");
    hub.api.get(["applications", "-n", "kogge-system", "-o", &format])
}

/// The revision of the hub's store, which counts its writes.
fn revision(hub: &Hub) -> anyhow::Result<u64> {
    let list = hub.api.kubectl("get --raw /api/v1/namespaces?limit=1").ok();
    let list: Value = serde_json::from_str(&list)?;
    Ok(kogge_model::object::resource_version(&list).parse()?)
}

fn set(repository: &Path) -> Value {
    let url = format!("file://{}", repository.display());
    let git = json!({"repoURL": url, "revision": "main", "directories": [{"path": "apps/*"}]});
    json!({"apiVersion": "argoproj.io/v1alpha1", "kind": "ApplicationSet",
        "metadata": {"name": "apps", "namespace": "kogge-system"},
        "spec": {"generators": [{"git": git}], "template": {"metadata": {"name": "{{path.basename}}"},
            "spec": {"project": "default", "destination": {"name": "eu", "namespace": "default"},
                "source": {"repoURL": url, "targetRevision": "main", "path": "{{path}}"},
                "syncPolicy": {"automated": {"prune": true, "selfHeal": true}}}}}})
}

fn author() -> Author {
    Author { name: "bench".into(), email: "bench@localhost".into() }
}

fn path(number: usize) -> String {
    format!("apps/app-{number}/all.yaml")
}

/// The Deployment has no replicas, so that the simulator has little work.
fn objects(number: usize, value: &str) -> String {
    let name = format!("app-{number}");
    let head =
        |kind: &str| format!("---\napiVersion: v1\nkind: {kind}\nmetadata: {{name: {name}}}\n");
    [
        format!("{}data: {{value: {value}}}\n", head("ConfigMap")),
        head("ServiceAccount"),
        format!("{}spec: {{selector: {{app: {name}}}, ports: [{{port: 80}}]}}\n", head("Service")),
        kogge_testkit::manifests::deployment(&name, 0).replace(": shop", ": default"),
    ]
    .concat()
}
