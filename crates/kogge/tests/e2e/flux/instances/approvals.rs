//! The list before an approval, for a release that a Kustomization delivers with its chart from Git.

use std::{fs, path::PathBuf};

use jiff::Timestamp;
use kogge_git::commit_all;
use kogge_testkit::{SOON, wait_until};

use super::{
    Instances, author, kustomization,
    stages::{APPROVED, HOME, reaches, start_rollout},
};
use crate::{
    flux::followed::file,
    scenarios::helm::{
        charts::apply,
        instances::{policy, ready},
    },
};

const RELEASE: &str = "
apiVersion: helm.toolkit.fluxcd.io/v2
kind: HelmRelease
metadata: {name: api, namespace: kogge-system}
spec:
  interval: 1h
  targetNamespace: default
  valuesFrom: [{kind: Secret, name: values}]
  chart: {spec: {chart: chart, sourceRef: {kind: GitRepository, name: site}}}
";

fn secret(token: &str) -> (String, String) {
    let text = format!(
        "{{apiVersion: v1, kind: Secret, metadata: {{name: values, namespace: {HOME}}}, \
         stringData: {{values.yaml: 'token: {token}'}}}}"
    );
    file("root/secret.yaml", &text)
}

fn chart(version: &str, size: &str) -> [(String, String); 2] {
    let template = format!(
        "apiVersion: v1\nkind: ConfigMap\nmetadata: {{name: api}}\ndata:\n  size: {size}\n"
    );
    [
        file("chart/Chart.yaml", &format!("{{apiVersion: v2, name: api, version: {version}}}")),
        file("chart/templates/all.yaml", &template),
    ]
}

fn repository(fleet: &Instances) -> PathBuf {
    fleet.running.dir().join("site")
}

/// Returns the hash of the commit.
fn commit(fleet: &Instances, title: &str, files: &[(String, String)]) -> String {
    for (path, text) in files {
        fs::write(repository(fleet).join(path), text).unwrap();
    }
    let id = commit_all(&repository(fleet), title, &author(), Timestamp::UNIX_EPOCH).unwrap();
    let request = format!("reconcile.fluxcd.io/requestedAt={id}");
    fleet.hub.kubectl(format!("-n {HOME} annotate --overwrite gitrepository site {request}")).ok();
    // A fetch gets only the newest commit, so the hub would not have the title of one that it has skipped.
    fleet.hub.shows(format!("get gitrepository site -n {HOME}"), &id);
    id
}

#[track_caller]
fn status_has(fleet: &Instances, parts: &[&str]) -> String {
    wait_until(SOON, &format!("the status has {parts:?}"), || {
        let text = fleet.hub.kogge(format!("rollout status site -n {HOME}")).out;
        eprintln!("{text}");
        parts.iter().all(|it| text.contains(it)).then_some(text)
    })
}

#[test]
fn approval_lists_the_commits_and_the_changes_of_a_nested_release() {
    let Some(fleet) = Instances::or_skip(&[]) else { return };
    let hub = &fleet.hub;
    let files = [file("root/release.yaml", RELEASE), secret("hidden-one")];
    fleet.repository(HOME, "site", &[files, chart("1.0.0", "small")].concat());
    let root = kustomization(HOME, "site", "site", "path: ./root");
    apply(hub, &(root + &policy("Kustomization", "site", "")));
    ready(hub, HOME, "ks/site", "True ReconciliationSucceeded: 2 of 2 clusters");
    ready(hub, HOME, "hr/api.member2", "True InstallSucceeded");
    start_rollout(&fleet, "kustomize.toolkit.fluxcd.io/v1", "Kustomization", "site", APPROVED);

    let first = commit(&fleet, "Grow", &chart("1.1.0", "large"));
    commit(&fleet, "Rotate the token", &[secret("hidden-two")]);
    reaches(&fleet, "site", "WaitingForApproval");
    let size = r#"data.size: "small" -> "large""#;
    let parts =
        ["Rotate the token (test)", "Grow (test)", size, "its values from Secret values change"];
    assert!(!status_has(&fleet, &parts).contains("hidden-"));

    let suspend = |it: bool| {
        let patch = format!(r#"{{"spec":{{"suspend":{it}}}}}"#);
        hub.kubectl(format!("-n {HOME} patch ks site.member2 --type=merge -p {patch}")).ok();
    };
    suspend(true);
    status_has(&fleet, &["on member2: its instance is suspended"]);
    suspend(false);
    hub.kogge(format!("rollout approve site -n {HOME}")).ok();
    reaches(&fleet, "site", "Complete");

    // This is a force push.
    fs::write(repository(&fleet).join(".git/refs/heads/main"), first).unwrap();
    commit(&fleet, "Start again", &[secret("hidden-three")]);
    let status = status_has(&fleet, &["Start again", "Commits to take back", "Rotate the token"]);
    assert!(!status.contains("Grow"), "{status}");

    // The objects of the release stay healthy in their old version.
    commit(&fleet, "Break", &chart("1.2.0", r#"{{ fail "boom" }}"#));
    wait_until(SOON, "the parent names the failed release", || {
        let why = hub.why("ks/site", HOME);
        (why.contains("is unhealthy on 1 of 2") && why.contains("boom")).then_some(())
    });
}
