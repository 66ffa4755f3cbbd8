//! The console names the commit that each cluster runs, also while a later one waits for its approval.

use kogge_rig::{
    Repository, Rig,
    instances::{kustomization, policy},
};

use crate::pages::Pages;

const PAGE: &str = "/ui/applications/Kustomization.kustomize.toolkit.fluxcd.io/kogge-system/app";
const PHASE: &str = "get clusterstagedrollout all -o jsonpath={.status.phase}/{.status.revision}";

const ROLLOUT: &str = "
apiVersion: kogge.dev/v1alpha1
kind: ClusterStagedRollout
metadata: {name: all}
spec:
  resourceSelectors:
  - {apiVersion: apps/v1, kind: Deployment, namespace: default}
  - {apiVersion: kustomize.toolkit.fluxcd.io/v1, kind: Kustomization, name: app}
  stages: [{name: canary, targetCluster: {clusterNames: [member1]}}, {name: production, approval: true}]";

fn web(tag: u8) -> [(&'static str, String); 1] {
    let deployment = format!(
        "{{apiVersion: apps/v1, kind: Deployment, metadata: {{name: web, namespace: default}}, spec: {{
          selector: {{matchLabels: {{app: web}}}},
          template: {{metadata: {{labels: {{app: web}}}}, spec: {{containers: [{{name: web, image: 'web:{tag}'}}]}}}}}}}}"
    );
    [("app/all.yaml", deployment)]
}

/// `policies` decide between templates and instances.
fn check(policies: &str) {
    let rig = Rig::up(2);
    let hub = rig.hub();
    let repository = Repository::with(&[("README", "the shop")]);
    let approved = repository.commit(&web(1));
    let source = repository.source("kogge-system", "shop", "10s");
    hub.apply(source + policies + &kustomization("app", "shop", "app", ""));
    rig.pass_seconds(15);
    hub.apply(ROLLOUT);
    hub.shows(PHASE, "Complete/1");
    let waiting = repository.commit(&web(2));
    hub.shows(PHASE, "WaitingForApproval/2");
    rig.pass_seconds(5);

    let dir = rig.dir();
    let page = hub.beside(|| Pages::of(&hub, dir).get(PAGE));
    let (_, table) = page.split_once("on-clusters").expect(&page);
    let row = |cluster: &str| table.split("</tr>").find(|it| it.contains(cluster)).expect(table);
    assert!(row("member1").contains(&waiting[..7]), "{}", row("member1"));
    let production = row("member2");
    assert!(production.contains(&approved[..7]), "{production}");
    assert!(!production.contains(&waiting[..7]), "{production}");
    assert!(page.contains(&format!("revision 1: {} next", &approved[..7])), "{page}");
}

#[test]
fn cluster_with_templates_shows_the_commit_of_its_stage() {
    check("");
}

#[test]
fn instance_shows_the_commit_of_its_stage() {
    check(&policy("app", "", ""));
}
