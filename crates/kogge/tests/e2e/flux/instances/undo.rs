//! Undos on a hub that has never had the earlier chart or OCI artifact.

use std::fs;

use jiff::Timestamp;
use kogge_fetch::archive;
use kogge_git::{commit_all, init_with};
use kogge_testkit::{git, registry};

use super::{
    Instances, author,
    stages::{HOME, reaches, start_rollout},
};
use crate::scenarios::helm::{
    charts::apply,
    instances::{policy, ready},
};

const CHART: &str = "{apiVersion: v2, name: web, version: 1.0.0}";
const CLAIM: &str = "---
{apiVersion: v1, kind: PersistentVolumeClaim, metadata: {name: data},
  spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}}";

fn deployment(tag: &str) -> String {
    format!(
        "
apiVersion: apps/v1
kind: Deployment
metadata: {{name: web}}
spec:
  selector: {{matchLabels: {{app: web}}}}
  template:
    metadata: {{labels: {{app: web}}}}
    spec: {{containers: [{{name: web, image: 'web:{tag}'}}]}}
"
    )
}

fn release(url: &str) -> String {
    format!("
apiVersion: source.toolkit.fluxcd.io/v1
kind: GitRepository
metadata: {{name: web, namespace: {HOME}}}
spec: {{url: '{url}/web', interval: 1h, ref: {{branch: main}}}}
---
apiVersion: helm.toolkit.fluxcd.io/v2
kind: HelmRelease
metadata: {{name: web, namespace: {HOME}}}
spec:
  interval: 1h
  targetNamespace: default
  upgrade: {{disableWait: true}}
  chart: {{spec: {{chart: ./chart, reconcileStrategy: Revision, sourceRef: {{kind: GitRepository, name: web}}}}}}
")
}

#[test]
fn new_hub_fetches_the_earlier_chart_and_its_undo_keeps_a_new_claim() {
    let Some(mut fleet) = Instances::or_skip(&[]) else { return };
    let hub = fleet.hub.clone();
    let repository = fleet.running.dir().join("served/web");
    let files = [("chart/Chart.yaml", CHART), ("chart/templates/all.yaml", &deployment("1"))];
    init_with(&repository, &files, "first", &author(), Timestamp::UNIX_EPOCH).unwrap();
    let server = git::Server::start(fleet.running.dir().join("served"), None);
    apply(&hub, &(release(&server.url) + &policy("HelmRelease", "web", "clusterNames: [member1]")));
    ready(&hub, HOME, "hr/web", "True ReconciliationSucceeded");
    start_rollout(
        &fleet,
        "helm.toolkit.fluxcd.io/v2",
        "HelmRelease",
        "web",
        "{name: all, soak: 1h}",
    );

    fs::write(repository.join("chart/templates/all.yaml"), deployment("2") + CLAIM).unwrap();
    commit_all(&repository, "second", &author(), Timestamp::UNIX_EPOCH).unwrap();
    hub.annotate(format!("-n {HOME} gitrepository web"), "reconcile.fluxcd.io/requestedAt=1");
    reaches(&fleet, "web", "Soaking");
    for copies in ["hub/git", "hub/charts"] {
        fs::remove_dir_all(fleet.running.data().join(copies)).unwrap();
    }
    fleet.running.restart();

    let cluster = fleet.running.member("member1");
    cluster.annotate("pods -l app=web", "kogge.dev/sim-fault=crash");
    let rollout = format!("stagedrollout web -n {HOME}");
    hub.shows(format!("get {rollout}"), "CrashLoopBackOff");
    hub.patch(&rollout, r#"{"spec": {"onFailure": "Undo", "stages": [{"name": "all", "soak": "1h", "timeout": "1s"}]}}"#);
    hub.shows(
        format!("get {rollout} -o jsonpath={{.status.conditions[*].message}}"),
        "are back on revision",
    );
    assert_eq!(
        cluster.get("deploy web -o jsonpath={.spec.template.spec.containers[0].image}"),
        "web:1"
    );
    assert_eq!(cluster.get("pvc data -o jsonpath={.metadata.deletionTimestamp}"), "");

    hub.kogge(format!("rollout undo web -n {HOME}")).ok();
    cluster.wait_gone("get pvc data");
}

/// Moves the tag `latest` to an artifact with this version of the Deployment.
fn push(registry: &registry::Server, tag: &str) {
    let layer =
        archive::write(&archive::Files::from([("all.yaml".into(), deployment(tag).into())]));
    let config: (&str, &[u8]) = ("application/vnd.cncf.flux.config.v1+json", b"{}");
    let layers = [("application/vnd.cncf.flux.content.v1.tar+gzip", &*layer)];
    registry.push("web", "latest", config, &layers, &[]);
}

#[test]
fn new_hub_fetches_the_earlier_oci_artifact_whose_tag_has_moved() {
    let Some(mut fleet) = Instances::or_skip(&[]) else { return };
    let hub = fleet.hub.clone();
    let registry = registry::Server::start();
    push(&registry, "1");
    let objects = format!("
apiVersion: source.toolkit.fluxcd.io/v1
kind: OCIRepository
metadata: {{name: web, namespace: {HOME}}}
spec: {{url: 'oci://{}/web', insecure: true, interval: 1h}}
---
apiVersion: kustomize.toolkit.fluxcd.io/v1
kind: Kustomization
metadata: {{name: web, namespace: {HOME}}}
spec: {{interval: 1h, prune: true, targetNamespace: default, sourceRef: {{kind: OCIRepository, name: web}}}}
", registry.host());
    apply(&hub, &(objects + &policy("Kustomization", "web", "clusterNames: [member1]")));
    ready(&hub, HOME, "ks/web", "True ReconciliationSucceeded");
    start_rollout(
        &fleet,
        "kustomize.toolkit.fluxcd.io/v1",
        "Kustomization",
        "web",
        "{name: all, soak: 1h}",
    );

    push(&registry, "2");
    hub.annotate(format!("-n {HOME} ocirepository web"), "reconcile.fluxcd.io/requestedAt=1");
    reaches(&fleet, "web", "Soaking");
    fs::remove_dir_all(fleet.running.data().join("hub/git")).unwrap();
    let earlier = registry.requests().len();
    fleet.running.restart();

    let cluster = fleet.running.member("member1");
    let image = || cluster.get("deploy web -o jsonpath={.spec.template.spec.containers[0].image}");
    assert_eq!(image(), "web:2");
    hub.kogge(format!("rollout undo web -n {HOME} --timeout 1m")).ok();
    assert_eq!(image(), "web:1");
    assert!(registry.requests()[earlier..].iter().any(|it| it.path.contains("/manifests/sha256:")));
}

const EXTRA: &str = "\n---\n{apiVersion: v1, kind: ConfigMap, metadata: {name: extra}}";

/// A release on member1 whose upgrades wait for their pods, and a way to commit its next templates.
fn waiting_release(fleet: &Instances, first: &str, timeout: &str) -> impl Fn(&str) + use<> {
    let policy = policy("HelmRelease", "web", "clusterNames: [member1]");
    install(fleet, first, &format!("timeout: {timeout}"), &policy)
}

/// `upgrade` has the options of upgrades. Without a `policy`, the release has templates.
fn install(fleet: &Instances, first: &str, upgrade: &str, policy: &str) -> impl Fn(&str) + use<> {
    let hub = fleet.hub.clone();
    let repository = fleet.running.dir().join("served/web");
    let files = [("chart/Chart.yaml", CHART), ("chart/templates/all.yaml", first)];
    init_with(&repository, &files, "first", &author(), Timestamp::UNIX_EPOCH).unwrap();
    let server = git::Server::start(fleet.running.dir().join("served"), None);
    let release = release(&server.url).replace("disableWait: true", upgrade);
    apply(&hub, &(release + policy));
    ready(&hub, HOME, "hr/web", "True ");
    move |templates| {
        fs::write(repository.join("chart/templates/all.yaml"), templates).unwrap();
        commit_all(&repository, "next", &author(), Timestamp::UNIX_EPOCH).unwrap();
        let request = format!("reconcile.fluxcd.io/requestedAt={}", templates.len());
        hub.annotate(format!("-n {HOME} gitrepository web"), &request);
        // The server lives as long as this closure.
        let _ = &server;
    }
}

#[test]
fn undo_deletes_the_objects_of_a_failed_upgrade_except_for_data() {
    let Some(fleet) = Instances::or_skip(&[]) else { return };
    let hub = fleet.hub.clone();
    let cluster = fleet.running.member("member1");
    let commit = waiting_release(&fleet, &deployment("1"), "2s");
    start_rollout(&fleet, "helm.toolkit.fluxcd.io/v2", "HelmRelease", "web", "{name: all}");
    let rollout = format!("stagedrollout web -n {HOME}");
    hub.patch(&rollout, r#"{"spec": {"onFailure": "Undo"}}"#);

    commit(&(deployment("sim-crash") + CLAIM + EXTRA));
    let messages = format!("get {rollout} -o jsonpath={{.status.conditions[*].message}}");
    hub.shows(messages, "are back on revision");
    assert_eq!(cluster.get("cm extra -o jsonpath={.metadata.name}"), "extra");

    let preview = hub.kogge(format!("rollout undo web -n {HOME} --dry-run")).ok();
    assert!(preview.contains("delete configmap/extra"), "{preview}");
    assert!(!preview.contains("delete persistentvolumeclaim"), "{preview}");
    hub.kogge(format!("rollout undo web -n {HOME}")).ok();
    assert!(!cluster.get("cm -o name").contains("extra"));
    assert_eq!(cluster.get("pvc data -o jsonpath={.metadata.deletionTimestamp}"), "");
    hub.shows("get cluster member1 -o jsonpath={.status.notices[*].name}", "data");
}

#[test]
fn next_release_deletes_the_objects_of_an_interrupted_upgrade_except_for_data() {
    let Some(mut fleet) = Instances::or_skip(&[]) else { return };
    let commit = waiting_release(&fleet, &deployment("1"), "1h");
    commit(&(deployment("sim-crash") + CLAIM + EXTRA));
    fleet.running.member("member1").shows("get deploy web -o yaml", "sim-crash");
    fleet.running.restart();

    commit(&deployment("3"));
    let cluster = fleet.running.member("member1");
    cluster.shows("get deploy web -o yaml", "web:3");
    cluster.wait_gone("get cm extra");
    assert_eq!(cluster.get("pvc data -o jsonpath={.metadata.deletionTimestamp}"), "");
}

#[test]
fn uninstall_deletes_an_object_that_a_failed_upgrade_has_dropped() {
    // An install would wait for a claim to be bound.
    const VOLUME: &str = "\n---\n{apiVersion: v1, kind: PersistentVolume, metadata: {name: data}, \
        spec: {capacity: {storage: 1Gi}, accessModes: [ReadWriteOnce], hostPath: {path: /data}}}";
    let Some(fleet) = Instances::or_skip(&[]) else { return };
    let commit = waiting_release(&fleet, &(deployment("1") + VOLUME + EXTRA), "2s");
    // Helm deletes the dropped objects only after it has applied all others.
    commit(&deployment("2").replace("app: web", "app: other"));
    fleet.hub.shows(format!("get hr web.member1 -n {HOME} -o yaml"), "RetriesExceeded");
    let cluster = fleet.running.member("member1");
    assert_eq!(cluster.get("cm extra -o jsonpath={.metadata.name}"), "extra");
    let leftovers = format!("hr web.member1 -n {HOME} -o jsonpath={{.status.leftovers}}");
    assert!(!fleet.hub.get(leftovers).contains("PersistentVolume"));
    fleet.hub.delete(format!("hr web -n {HOME}"));
    cluster.wait_gone("get cm extra");
    assert_eq!(cluster.get("pv data -o jsonpath={.metadata.deletionTimestamp}"), "");
}

#[test]
fn templates_of_a_failed_upgrade_go_with_the_next_release_or_the_remediation() {
    const FIRST: &str = "{apiVersion: v1, kind: ConfigMap, metadata: {name: first}}";
    const INVALID: &str = "\n---\n{apiVersion: v1, kind: Service, metadata: {name: Not_A_Name}}";
    let Some(fleet) = Instances::or_skip(&[]) else { return };
    let hub = &fleet.hub;
    let status = format!("get hr web -n {HOME} -o yaml");
    let commit = install(&fleet, FIRST, "disableWait: true", "");
    commit(&format!("{FIRST}\n{CLAIM}{EXTRA}{INVALID}"));
    hub.shows(&status, "RetriesExceeded");
    assert_eq!(hub.get("cm extra -o jsonpath={.metadata.name}"), "extra");
    commit(FIRST);
    hub.wait_gone("get cm extra");

    let remediation = r#"{"spec": {"upgrade": {"remediation": {"remediateLastFailure": true}}}}"#;
    hub.patch(format!("hr web -n {HOME}"), remediation);
    commit(&format!("{FIRST}{EXTRA}{INVALID}"));
    hub.shows(&status, "RollbackSucceeded");
    hub.wait_gone("get cm extra");
    assert_eq!(hub.get("cm first -o jsonpath={.metadata.name}"), "first");
    assert_eq!(hub.get("pvc data -o jsonpath={.metadata.deletionTimestamp}"), "");
}
