//! The real kustomize-controller on a read-only cluster. `cargo xtask judge flux` builds it.
//!
//! A script takes the place of source-controller: it packs each commit, and writes the source's status.

use std::env;

use anyhow::{Result, ensure};
use kogge_testbed::Shape;
use kogge_testkit::skip;

use crate::fleet::{self, Fleet, apply, contains, wait, wait_for};

const CLUSTER: &str = "eu-1";
const CAUSE: &str = "container web keeps crashing with exit code 3 (CrashLoopBackOff)";
const WHY: &str = "kogge why kustomization/shop -n flux-system";

const OBJECTS: &str = "
apiVersion: v1
kind: Namespace
metadata: {name: flux-system}
---
apiVersion: source.toolkit.fluxcd.io/v1
kind: GitRepository
metadata: {name: shop, namespace: flux-system}
spec: {interval: 1h, url: 'https://git.example.com/shop.git'}
---
apiVersion: kustomize.toolkit.fluxcd.io/v1
kind: Kustomization
metadata: {name: shop, namespace: flux-system}
spec: {interval: 10m, prune: true, sourceRef: {kind: GitRepository, name: shop}}";

/// The programs are processes of the site, and end with it.
fn start_flux(fleet: &Fleet, folder: &str) -> Result<()> {
    fleet.on(CLUSTER, &format!("kubectl create -f '{folder}/crds'"))?;
    wait("the cluster has the definitions", || fleet.on(CLUSTER, &apply(OBJECTS)))?;
    let start = format!(
        "git init -q -b main shop && mkdir artifacts
         busybox httpd -p 127.0.0.1:8090 -h artifacts </dev/null >/dev/null 2>&1
         setsid -f '{folder}/controller' --metrics-addr=0 --health-addr=127.0.0.1:8091 \
           </dev/null >flux.log 2>&1"
    );
    fleet.on(CLUSTER, &start).map(drop)
}

/// Commits a Deployment whose container runs `script`, and returns the commit once Flux has applied it.
fn release(fleet: &Fleet, script: &str) -> Result<String> {
    let publish = format!(
        r#"cat >shop/web.yaml <<'YAML'
apiVersion: apps/v1
kind: Deployment
metadata: {{name: web, namespace: default}}
spec:
  strategy: {{type: Recreate}}
  selector: {{matchLabels: {{app: web}}}}
  template:
    metadata: {{labels: {{app: web}}}}
    spec:
      terminationGracePeriodSeconds: 1
      containers: [{{name: web, image: 'busybox:1', command: [sh, -c, '{script}']}}]
YAML
        git -C shop add web.yaml
        git -C shop -c user.name=Ann -c user.email=ann@example.com commit -qm release
        commit=$(git -C shop rev-parse HEAD)
        git -C shop archive -o "$PWD/artifacts/$commit.tar.gz" HEAD
        digest=$(sha256sum "artifacts/$commit.tar.gz" | cut -c1-64)
        kubectl -n flux-system patch gitrepository shop --subresource=status --type=merge >/dev/null -p "
        status:
          artifact: {{revision: 'main@sha1:$commit', digest: 'sha256:$digest', path: $commit.tar.gz,
            url: 'http://127.0.0.1:8090/$commit.tar.gz', lastUpdateTime: '$(date -u +%FT%TZ)'}}"
        echo "$commit""#
    );
    let commit = fleet.on(CLUSTER, &publish)?;
    wait_for(&format!("True main@sha1:{commit}"), || verdict(fleet))?;
    Ok(commit)
}

/// The condition `Ready` and the revision, as Flux has written them.
fn verdict(fleet: &Fleet) -> Result<String> {
    let path = r#"{.status.conditions[?(@.type=="Ready")].status} {.status.lastAppliedRevision}"#;
    fleet
        .on(CLUSTER, &format!("kubectl -n flux-system get kustomization shop -o 'jsonpath={path}'"))
}

#[test]
fn kogge_names_the_commit_and_the_crash_while_flux_is_ready() {
    let folder = env::var("KOGGE_FLUX").ok();
    let Some(folder) = skip::unless_given(folder, "cargo xtask judge flux builds it") else {
        return;
    };
    let Some(binary) = fleet::binary() else { return };
    let Some(mut fleet) = Fleet::start(&[Shape::new(CLUSTER, 1)]) else { return };
    fleet.step("Flux runs, and the cluster has joined read-only", |it| {
        start_flux(it, &folder)?;
        it.run_hub(&binary)?;
        let own = it.kubeconfig(CLUSTER);
        it.hub(&format!(
            "kogge join {CLUSTER} --read-only --cluster-kubeconfig '{}'",
            own.display()
        ))?;
        it.wait_ready(CLUSTER)
    });
    fleet.step("a healthy commit is healthy", |it| {
        let commit = release(it, "sleep 100000")?;
        wait_for(&format!(" healthy, at main@sha1:{commit}"), || it.hub(WHY))
    });
    fleet.step("the pods of the next commit crash, and Flux is still Ready", |it| {
        let commit = release(it, "exit 3")?;
        let line = format!("unhealthy, at main@sha1:{commit}: Deployment default/web: {CAUSE}");
        wait_for(&line, || it.hub(WHY))?;
        let why = it.hub(WHY)?;
        eprintln!("{why}");
        contains(&why, "Flux reports Ready, ")?;
        ensure!(verdict(it)? == format!("True main@sha1:{commit}"), "Flux has noticed the crash");
        wait_for(&line, || it.on(CLUSTER, WHY))?;
        let of_workload = it.hub("kogge why deploy/web")?;
        contains(&of_workload, "Kustomization flux-system/shop")?;
        contains(&of_workload, &commit)
    });
}
