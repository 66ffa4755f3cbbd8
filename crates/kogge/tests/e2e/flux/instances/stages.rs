//! Staged rollouts of instances: a commit, values and a chart version.

use std::{fs, thread};

use jiff::Timestamp;
use kogge_git::commit_all;

use super::{Instances, author, kustomization};
use crate::{
    flux::followed::file,
    scenarios::helm::{
        charts::{apply, watch},
        instances::{policy, ready, release, value_override},
    },
};

pub(super) const HOME: &str = "kogge-system";
pub(super) const APPROVED: &str =
    "{name: canary, targetCluster: {clusterNames: [member1]}}, {name: rest, approval: true}";

/// A rollout for the object of the same name. Returns when its first revision is complete.
pub(super) fn start_rollout(
    fleet: &Instances,
    version: &str,
    kind: &str,
    name: &str,
    stages: &str,
) {
    let rollout = format!(
        "apiVersion: kogge.dev/v1alpha1\nkind: StagedRollout\n\
         metadata: {{name: {name}, namespace: {HOME}}}\nspec: {{stages: [{stages}], \
         resourceSelectors: [{{apiVersion: {version}, kind: {kind}, name: {name}}}]}}"
    );
    apply(&fleet.hub, &rollout);
    reaches(fleet, name, "Complete");
}

#[track_caller]
pub(super) fn reaches(fleet: &Instances, name: &str, phase: &str) {
    watch(&fleet.hub, HOME, &format!("stagedrollout/{name}"), "{.status.phase}", |it| it == phase);
}

#[track_caller]
fn approve(fleet: &Instances, name: &str) {
    let revision = format!("-n {HOME} get stagedrollout {name} -o jsonpath={{.status.revision}}");
    let revision = fleet.hub.kubectl(&revision).ok();
    fleet.hub.kogge(format!("rollout approve {name} -n {HOME} --revision {revision}")).ok();
    reaches(fleet, name, "Complete");
}

fn config_map(version: &str) -> String {
    format!(
        "apiVersion: v1\nkind: ConfigMap\nmetadata: {{name: site, namespace: default}}\n\
         data: {{version: {version}}}\n"
    )
}

/// The commit reaches the ConfigMap through a generator and a further Kustomization.
fn commit_waits_for_its_stage(fleet: &Instances) {
    let hub = &fleet.hub;
    let versions = || fleet.on_members("configmap/site", ".data.version");
    let children = "
apiVersion: source.extensions.fluxcd.io/v1beta1
kind: ArtifactGenerator
metadata: {name: parts, namespace: kogge-system}
spec:
  sources: [{alias: git, kind: GitRepository, name: site}]
  artifacts: [{name: app, copy: [{from: '@git/app/**', to: '@artifact/'}]}]
"
    .to_owned()
        + &kustomization(HOME, "app", "app", "path: ./")
            .replace("GitRepository", "ExternalArtifact");
    let files = [file("root/all.yaml", &children), file("app/site.yaml", &config_map("one"))];
    fleet.repository(HOME, "site", &files);
    let root = kustomization(HOME, "site", "site", "path: ./root, wait: true");
    apply(hub, &(root + &policy("Kustomization", "site", "")));
    ready(hub, HOME, "ks/site", "True ReconciliationSucceeded: 2 of 2 clusters");
    start_rollout(fleet, "kustomize.toolkit.fluxcd.io/v1", "Kustomization", "site", APPROVED);

    let commit = |version: &str| {
        let repository = fleet.running.dir().join("site");
        fs::write(repository.join("app/site.yaml"), config_map(version)).unwrap();
        commit_all(&repository, version, &author(), Timestamp::UNIX_EPOCH).unwrap();
        let request = format!("reconcile.fluxcd.io/requestedAt={version}");
        hub.kubectl(format!("-n {HOME} annotate --overwrite gitrepository site {request}")).ok();
    };
    commit("two");
    reaches(fleet, "site", "WaitingForApproval");
    assert_eq!(versions(), ["two", "one"]);
    ready(
        hub,
        HOME,
        "ks/site",
        "1 of 2 clusters; member2: StagedRollout site waits for an approval",
    );
    let status = hub.kogge(format!("rollout status site -n {HOME}")).out;
    assert!(status.contains("its ArtifactGenerator are not compared"), "{status}");
    approve(fleet, "site");
    assert_eq!(versions(), ["two", "two"]);

    commit("three");
    reaches(fleet, "site", "WaitingForApproval");
    assert_eq!(versions(), ["three", "two"]);
    hub.kogge(format!("rollout undo site -n {HOME}")).ok();
    fleet.members[0].shows("get configmap site -o jsonpath={.data.version}", "two");
}

fn chart_and_overrides_wait_for_their_stage(fleet: &Instances) {
    let hub = &fleet.hub;
    let spec = "releaseName: dns, targetNamespace: default, install: {disableHooks: true}";
    apply(hub, &(release(HOME, "dns", "shop", spec) + &policy("HelmRelease", "dns", "")));
    ready(hub, HOME, "hr/dns", "True ReconciliationSucceeded: 2 of 2 clusters");
    start_rollout(fleet, "helm.toolkit.fluxcd.io/v2", "HelmRelease", "dns", APPROVED);

    let versions = || {
        let listed = |it| fleet.charts.helm(it, &format!("list -n {HOME} --filter ^dns$"));
        fleet.members.each_ref().map(|it| listed(it).rsplit(' ').next().unwrap().to_owned())
    };
    fleet.charts.publish(hub, "1.1.0");
    hub.annotate(format!("-n {HOME} helmrepository shop"), "reconcile.fluxcd.io/requestedAt=1");
    reaches(fleet, "dns", "WaitingForApproval");
    assert_eq!(versions(), ["1.1.0", "1.0.0"]);
    let status = hub.kogge(format!("rollout status dns -n {HOME}")).out;
    assert!(status.contains(r#""1.0.0" -> "1.1.0""#), "{status}");
    approve(fleet, "dns");
    assert_eq!(versions(), ["1.1.0", "1.1.0"]);

    // A new range has a new HelmChart, which does not exist when its revision begins.
    let publish = |version: &str| {
        fleet.charts.publish(hub, version);
        let request = format!("reconcile.fluxcd.io/requestedAt={version}");
        hub.kubectl(format!("-n {HOME} annotate --overwrite helmrepository shop {request}")).ok();
    };
    apply(hub, &release(HOME, "dns", "shop, version: 1.x", spec));
    reaches(fleet, "dns", "WaitingForApproval");
    let revision = || {
        hub.kubectl(format!("-n {HOME} get stagedrollout dns -o jsonpath={{.status.revision}}"))
            .ok()
    };
    let before = revision();
    publish("1.2.0");
    ready(hub, HOME, "hr/dns.member1", "shop@1.2.0");
    assert_ne!(revision(), before);
    reaches(fleet, "dns", "WaitingForApproval");
    approve(fleet, "dns");

    let greetings = || fleet.on_members("configmap/dns", ".data.greeting");
    let [_, before] = greetings();
    apply(hub, &value_override("dns", "greeting", "staged", ""));
    reaches(fleet, "dns", "WaitingForApproval");
    assert_eq!(greetings(), ["staged", &before]);
    let status = hub.kogge(format!("rollout status dns -n {HOME}")).out;
    assert!(status.contains(&format!(r#"data.greeting: "{before}" -> "staged""#)), "{status}");
}

fn failed_values_stay_on_the_first_cluster(fleet: &Instances) {
    let hub = &fleet.hub;
    let with = |values: &str| {
        let spec =
            format!("releaseName: cni, install: {{disableHooks: true}}, values: {{{values}}}");
        release(HOME, "cni", "shop, version: 1.0.0", &format!("targetNamespace: default, {spec}"))
    };
    apply(hub, &(with("greeting: one") + &policy("HelmRelease", "cni", "")));
    ready(hub, HOME, "hr/cni", "True ReconciliationSucceeded: 2 of 2 clusters");
    let stages = "{name: all, maxConcurrency: 1}";
    start_rollout(fleet, "helm.toolkit.fluxcd.io/v2", "HelmRelease", "cni", stages);

    apply(hub, &with("migration: 1"));
    ready(hub, HOME, "stagedrollout/cni", "False Stopped: revision 2: stage all has failed");
    ready(hub, HOME, "hr/cni.member2", "True InstallSucceeded");
    apply(hub, &with("greeting: two"));
    reaches(fleet, "cni", "Complete");
    assert_eq!(fleet.on_members("configmap/cni", ".data.greeting"), ["two"; 2]);
}

#[test]
fn changes_reach_instances_stage_by_stage() {
    let Some(fleet) = Instances::or_skip(&[]) else { return };
    let steps: [fn(&Instances); 3] = [
        commit_waits_for_its_stage,
        chart_and_overrides_wait_for_their_stage,
        failed_values_stay_on_the_first_cluster,
    ];
    thread::scope(|scope| {
        for step in &steps {
            scope.spawn(|| step(&fleet));
        }
    });
}
