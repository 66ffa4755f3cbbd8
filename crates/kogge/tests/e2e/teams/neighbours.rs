//! Other teams beside the team `ledger`.

use kogge_testkit::{SOON, wait_until};

use super::{PHASE, add_team, assert_has, previews::plan_of, setup::Story, ship};

fn release(namespace: &str, home: &str, source: &str) -> String {
    format!(
        "{{apiVersion: helm.toolkit.fluxcd.io/v2, kind: HelmRelease, metadata: {{name: app, namespace: {namespace}}},
          spec: {{interval: 10m, serviceAccountName: deployer,
            chart: {{spec: {{chart: ./chart, sourceRef: {{kind: GitRepository, name: {source}, namespace: {home}}}}}}}}}}}"
    )
}

#[test]
fn team_neither_waits_for_another_one_nor_learns_of_its_sources() {
    let Some(story) = Story::start_or_skip() else { return };
    add_team(&story);
    ship(&story);
    remove_beside_a_waiting_team(&story);
    refer_to_a_foreign_source(&story);
}

fn refer_to_a_foreign_source(story: &Story) {
    for source in ["bank", "missing"] {
        let refusal = story.hub.api.try_apply(release("ledger", "bank", source)).unwrap_err();
        assert_has(&refusal, &["cannot be used from namespace ledger", "ask an administrator"]);
        assert!(!refusal.contains("localhost/bank"), "{refusal}");
    }
}

fn remove_beside_a_waiting_team(story: &Story) {
    let hub = &story.hub.api;
    let staging = &story.staging.api;
    story.admin.run(
        "kogge init --team payroll --repository https://localhost/payroll --group sso:payroll --environments staging,production
         git add fleet && git commit -m Payroll && git push origin HEAD:main
         kubectl wait stagedrollout/payroll -n payroll --for=create --timeout=1m",
    );
    hub.apply(release("payroll", "payroll", "payroll"));
    hub.shows("get helmreleases -n payroll", "app.staging");
    let secret = "{apiVersion: v1, kind: Secret, metadata: {name: rest}}";
    let plan = plan_of(story, &format!("echo '{secret}' > deploy/release.yaml"));
    assert_has(&plan, &["persistentvolumeclaim/ledger"]);
    assert!(!plan.contains("payroll") && !plan.contains("may stay"), "{plan}");

    // With rights that only the cluster knows of, the other team may take the objects over.
    let rights = "--clusterrole=edit --serviceaccount=payroll:deployer";
    story.production.api.kubectl(format!("create rolebinding payroll -n ledger {rights}")).ok();
    story.developer.run("git push origin HEAD:main");
    wait_until(SOON, "staging deletes the claim", || {
        staging.get("pvc -n ledger -o name").is_empty().then_some(())
    });
    story.team.shows(PHASE, "WaitingForApproval");
    story.team.kogge("rollout approve ledger -n ledger").ok();
    hub.shows("get helmrelease ledger.prod-eu -n ledger -o json", "may take objects over");
    assert_has(&story.production.api.get("pvc ledger -n ledger"), &["Bound"]);
}
