//! Releases while a cluster is frozen or drained.

use kogge_testkit::kogge;

use super::Instances;
use crate::scenarios::helm::charts::{apply, shows_ready};

const CHART: &str = "chart: {spec: {chart: shop, sourceRef: {kind: HelmRepository, name: shop}}}";

fn release(name: &str, round: u32) -> String {
    format!(
        "---\napiVersion: helm.toolkit.fluxcd.io/v2\nkind: HelmRelease\nmetadata: {{name: {name}, namespace: kogge-system}}\n\
         spec: {{interval: 1h, releaseName: {name}, targetNamespace: {name}, install: {{createNamespace: true}}, {CHART}, values: {{round: {round}}}}}\n"
    )
}

const POLICY: &str = "apiVersion: policy.karmada.io/v1alpha1\nkind: ClusterPropagationPolicy\nmetadata: {name: own}\n\
    spec: {resourceSelectors: [{apiVersion: helm.toolkit.fluxcd.io/v2, kind: HelmRelease, name: own}], \
    placement: {clusterAffinity: {clusterNames: [member2]}}}\n";

#[test]
fn releases_wait_for_a_frozen_cluster_and_a_drain_names_its_instances() {
    let Some(fleet) = Instances::or_skip(&[]) else { return };
    let run = |line: &str| {
        let output = kogge()
            .args(line.split(' '))
            .env("KUBECONFIG", &fleet.hub.kubeconfig)
            .output()
            .unwrap();
        (output.status.code().unwrap(), String::from_utf8(output.stdout).unwrap())
    };
    let ready = |name, text| shows_ready(&fleet.hub, "kogge-system", name, text);
    apply(&fleet.hub, &format!("{POLICY}{}{}", release("own", 1), release("all", 1)));
    ready("all", "InstallSucceeded");
    ready("own.member2", "InstallSucceeded");
    let (code, plan) = run("drain member2 --dry-run");
    assert!(code == 3 && plan.contains("own.member2 -n own: an instance never moves"), "{plan}");

    assert_eq!(run("freeze member2").0, 0);
    apply(&fleet.hub, &release("all", 2));
    fleet.hub.delete("-n kogge-system helmrelease own --wait=false");
    ready("all", "WaitingForWindow: the release waits until member2");
    ready("own.member2", "WaitingForWindow: the removal waits");
    assert_eq!(fleet.on_members("deploy/own -n own", ".metadata.name"), ["", "own"]);

    assert_eq!((run("cordon member2").0, run("unfreeze member2").0), (0, 0));
    ready("all", "UpgradeSucceeded");
    fleet.members[1].wait_gone(["get", "deploy/own", "-n", "own"]);
}
