//! The weeks of one chart with a migration and a PVC, in staging (`eu-1`) and production (`us-1`).
//!
//! The migration appends its version to a file in the volume. So that file shows each run, and that the volume
//! has lasted.

use std::fs;

use anyhow::{Result, ensure};

use super::{on_shared_fleet, pods};
use crate::fleet::{Fleet, contains, wait, wait_for};

const STAGING: &str = "eu-1";
const PRODUCTION: &str = "us-1";
const STATUS: &str = "kogge rollout status ledger -n ledger || true";
const WAITS: &str = "stage production waits for an approval";

const SOURCES: &str = "
{apiVersion: v1, kind: Namespace, metadata: {name: ledger}}
---
apiVersion: v1
kind: Secret
metadata: {name: values, namespace: ledger}
stringData: {values.yaml: 'password: first'}
---
apiVersion: source.toolkit.fluxcd.io/v1
kind: GitRepository
metadata: {name: ledger, namespace: ledger}
spec: {url: $URL, interval: 2s, ref: {branch: main}}
---
apiVersion: policy.karmada.io/v1alpha1
kind: PropagationPolicy
metadata: {name: ledger, namespace: ledger}
spec:
  resourceSelectors: [{apiVersion: '*', kind: '*', labelSelector: {matchLabels: {helm.toolkit.fluxcd.io/name: ledger}}}]
  placement: {clusterAffinity: {}}";

const WRITER: &str = "
apiVersion: kustomize.toolkit.fluxcd.io/v1
kind: Kustomization
metadata: {name: ledger, namespace: ledger}
spec: {interval: 1h, prune: true, path: deploy, sourceRef: {kind: GitRepository, name: ledger}}";

const RELEASE: &str = "
apiVersion: helm.toolkit.fluxcd.io/v2
kind: HelmRelease
metadata: {name: ledger, namespace: ledger}
spec:
  interval: 10s
  valuesFrom: [{kind: Secret, name: values}]
  chart: {spec: {chart: chart, reconcileStrategy: Revision, sourceRef: {kind: GitRepository, name: ledger}}}";

const STAGES: &str = "
apiVersion: kogge.dev/v1alpha1
kind: StagedRollout
metadata: {name: ledger, namespace: ledger}
spec:
  resourceSelectors: [{apiVersion: apps/v1, kind: Deployment}]
  stages:
  - {name: staging, targetCluster: {clusterNames: [eu-1]}, timeout: 10m}
  - {name: production, approval: true}";

/// Returns the URL of the repository.
fn commit(fleet: &Fleet, files: &[(&str, &str)]) -> Result<String> {
    let (folder, url) = fleet.testbed.site.repository("ledger");
    for directory in ["deploy", "chart/templates"] {
        fs::create_dir_all(folder.join(directory))?;
    }
    for (name, content) in files {
        fs::write(folder.join(name), content)?;
    }
    fleet.hub(&format!(
        "cd '{}' && git init -qb main && git add .
        git -c user.name=test -c user.email=test@example.com commit -qm change",
        folder.display()
    ))?;
    Ok(url)
}

fn release(fleet: &Fleet, values: &str) -> Result<()> {
    commit(fleet, &[("chart/values.yaml", values)]).map(drop)
}

/// Waits until a cluster runs only one version, and its migration has run for exactly these versions.
fn runs(fleet: &Fleet, cluster: &str, version: u8, migrations: &str) -> Result<()> {
    let read = "kubectl -n ledger exec deploy/ledger -- sh -c 'echo $VERSION: $(cat /data/runs)'";
    wait("the cluster has the version", || {
        let found = fleet.on(cluster, read)?;
        ensure!(found == format!("{version}: {migrations}"), "{cluster} has {found}");
        let pods = fleet.on(cluster, "kubectl -n ledger get pods -l app=ledger -o name")?;
        ensure!(pods.lines().count() == 1, "{cluster} still has an earlier pod: {pods}");
        Ok(())
    })
}

fn reports(fleet: &Fleet, text: &str) -> Result<()> {
    wait_for(text, || fleet.hub(STATUS))
}

fn approve(fleet: &Fleet) -> Result<()> {
    fleet.hub("kogge rollout approve ledger -n ledger")?;
    reports(fleet, "is on all stages")
}

fn secret(fleet: &Fleet, cluster: &str, name: &str) -> Result<String> {
    fleet.on(
        cluster,
        &format!("kubectl -n ledger get secret {name} -o 'jsonpath={{.data.*}}' | base64 -d"),
    )
}

fn install_as_templates(fleet: &Fleet) -> Result<()> {
    let files = [
        ("chart/Chart.yaml", "{apiVersion: v2, name: ledger, version: 1.0.0}"),
        ("chart/values.yaml", "version: 1"),
        ("chart/templates/all.yaml", include_str!("ledger.yaml")),
        ("deploy/release.yaml", RELEASE),
        (
            "deploy/stays.yaml",
            "{apiVersion: v1, kind: ConfigMap, metadata: {name: stays, namespace: ledger}}",
        ),
    ];
    fleet.apply(&SOURCES.replace("$URL", &commit(fleet, &files)?))?;
    fleet.hub("kogge trust ledger")?;
    fleet.apply(WRITER)?;
    for cluster in [STAGING, PRODUCTION] {
        runs(fleet, cluster, 1, "1")?;
    }
    fleet.hub("kubectl -n ledger wait helmrelease/ledger --for=condition=Ready --timeout=1m")?;
    fleet.apply(STAGES)?;
    reports(fleet, "is on all stages")
}

fn switch(fleet: &Fleet) -> Result<()> {
    let state = |cluster| {
        anyhow::Ok([pods(fleet, cluster, "ledger")?, secret(fleet, cluster, "generated")?])
    };
    let before = [state(STAGING)?, state(PRODUCTION)?];
    contains(
        &fleet.hub("kogge switch helmrelease/ledger -n ledger")?,
        "has instances now: 2 of 2 clusters",
    )?;
    ensure!([state(STAGING)?, state(PRODUCTION)?] == before, "a pod or the password has changed");
    runs(fleet, PRODUCTION, 1, "1")
}

fn lose_and_revert(fleet: &Fleet) -> Result<()> {
    let before = pods(fleet, PRODUCTION, "ledger")?;
    commit(fleet, &[("deploy/release.yaml", "")])?;
    fleet.on(
        STAGING,
        "kubectl -n ledger wait deploy/ledger pvc/data --for=delete --timeout=90s || true",
    )?;
    reports(fleet, WAITS)?;
    ensure!(pods(fleet, PRODUCTION, "ledger")? == before, "the removal has reached production");
    commit(fleet, &[("deploy/release.yaml", RELEASE)])?;
    runs(fleet, STAGING, 5, "5")?;
    ensure!(pods(fleet, PRODUCTION, "ledger")? == before, "the revert has reached production");
    runs(fleet, PRODUCTION, 5, "1 2 5")
}

fn rotate(fleet: &Fleet) -> Result<()> {
    release(fleet, "version: 8")?;
    runs(fleet, STAGING, 8, "5 6 7 8")?;
    reports(fleet, WAITS)?;
    fleet.hub(r#"kubectl -n ledger patch secret values -p '{"stringData": {"values.yaml": "password: second"}}'"#)?;
    for cluster in [STAGING, PRODUCTION] {
        wait_for("second", || secret(fleet, cluster, "db"))?;
    }
    // New values are an upgrade, so the migration of the approved version runs again.
    runs(fleet, PRODUCTION, 7, "1 2 5 7 7")?;
    reports(fleet, WAITS)
}

fn undo_and_commit(fleet: &Fleet) -> Result<()> {
    fleet.hub("kogge rollout undo ledger -n ledger --timeout 90s")?;
    commit(fleet, &[("README", "a line")])?;
    let (folder, _) = fleet.testbed.site.repository("ledger");
    let id = fleet.hub(&format!("git -C '{}' rev-parse --short=12 HEAD", folder.display()))?;
    wait_for(&id, || fleet.hub("kubectl -n ledger get helmcharts"))?;
    fleet.hub("sleep 10")?;
    reports(fleet, "Undone")?;
    runs(fleet, STAGING, 7, "5 6 7 8 8")?;
    contains(&secret(fleet, STAGING, "db")?, "second")
}

#[test]
fn production_changes_only_after_approvals_and_keeps_its_file() {
    on_shared_fleet(|fleet| {
        fleet.step("the chart runs as templates", |it| install_as_templates(it));
        let key = fleet.step("it switches to instances", |it| {
            switch(it)?;
            secret(it, PRODUCTION, "generated")
        });
        fleet.step("a good release", |it| {
            release(it, "version: 2")?;
            reports(it, WAITS)?;
            runs(it, STAGING, 2, "1 2")?;
            runs(it, PRODUCTION, 1, "1")?;
            approve(it)?;
            runs(it, PRODUCTION, 2, "1 2")
        });
        fleet.step("a failed migration", |it| {
            release(it, "{version: 3, exitCode: 1}")?;
            reports(it, "Stopped")?;
            runs(it, STAGING, 2, "1 2 3")?;
            runs(it, PRODUCTION, 2, "1 2")
        });
        fleet.step("a bad value, and its fix before Helm's timeout", |it| {
            release(it, "{version: 4, command: exit 2}")?;
            wait_for("CrashLoopBackOff", || it.on(STAGING, "kubectl -n ledger get pods"))?;
            release(it, "version: 5")?;
            runs(it, STAGING, 5, "1 2 3 4 5")?;
            reports(it, WAITS)?;
            approve(it)?;
            runs(it, PRODUCTION, 5, "1 2 5")
        });
        fleet.step("a merge loses the HelmRelease, and is reverted", |it| lose_and_revert(it));
        fleet.step("a hotfix overtakes a feature", |it| {
            release(it, "version: 6")?;
            runs(it, STAGING, 6, "5 6")?;
            reports(it, WAITS)?;
            release(it, "version: 7")?;
            runs(it, STAGING, 7, "5 6 7")?;
            reports(it, WAITS)?;
            approve(it)?;
            runs(it, PRODUCTION, 7, "1 2 5 7")
        });
        fleet.step("a password is rotated while a release waits", |it| rotate(it));
        fleet.step("an undo outlasts a commit to the README", |it| {
            undo_and_commit(it)?;
            runs(it, PRODUCTION, 7, "1 2 5 7 7")?;
            ensure!(
                secret(it, PRODUCTION, "generated")? == key,
                "the generated password has changed"
            );
            it.hub("kubectl delete namespace ledger --wait=false").map(drop)
        });
    });
}
