//! docs/guide/tenants.md, run in its order. Each step has only the rights of the one who takes it.
//!
//! `setup` has the fleet and the terminals, this file the story, `previews` what the plans must mention, and
//! `neighbours` its part with a second team.

mod neighbours;
mod previews;
mod setup;

use kogge_testkit::{Api, SOON, wait_until};

use self::setup::{PAGE, Story};
use crate::{
    actions::{field, location},
    pages::Pages,
};

const IMAGE: &str =
    "get deploy ledger -n ledger -o jsonpath={.spec.template.spec.containers[0].image}";
const MIGRATION: &str =
    "job migrate -n ledger -o jsonpath={.spec.template.spec.containers[0].image}";
const PHASE: &str = "get stagedrollout ledger -n ledger -o jsonpath={.status.phase}";
const NOTHING_GRAVE: &str = "0 errors, 0 warnings";

#[track_caller]
fn assert_has(text: &str, parts: &[&str]) {
    for part in parts {
        assert!(text.contains(part), "{part:?} is missing in:\n{text}");
    }
}

#[test]
fn a_team_ships_with_its_own_rights_as_the_guide_shows() {
    let Some(story) = Story::start_or_skip() else { return };
    add_team(&story);
    ship(&story);
    break_staging(&story);
    plan_in_ci(&story);
    approve_and_undo(&story);
    use_console(&story);
    check_limits(&story);
}

fn add_team(story: &Story) {
    let printed = story.admin.follow("Add the team");
    // The command prints the guide's next steps.
    let mut blocks = PAGE.split("```").skip(1).step_by(2);
    let steps = blocks.next().unwrap().lines().filter(|it| it.starts_with("kubectl "));
    let file = blocks.next().unwrap().strip_prefix("yaml\n");
    assert_has(&printed, &steps.chain(file).collect::<Vec<_>>());
    story.admin.run(
        "kogge init --team bank --repository https://localhost/bank --group sso:bank --environments staging
         git add fleet && git commit -m Bank && git push origin HEAD:main
         kubectl wait stagedrollout/bank -n bank --for=create --timeout=1m",
    );
    assert_has(&story.admin.run("kogge check security -f fleet/teams"), &[NOTHING_GRAVE]);
    let applied = story.admin.run("kubectl apply --dry-run=server -f fleet/teams/ledger.yaml 2>&1");
    assert!(!applied.contains("no PropagationPolicy"), "{applied}");
    let plan = story.admin.run(
        "kogge init --team fees --repository https://localhost/fees --group sso:fees --environments staging,production
         kogge plan -f fleet/teams/fees.yaml && rm fleet/teams/fees.yaml",
    );
    assert!(
        plan.contains("create resourcequota/team -n fees") && !plan.contains("selects"),
        "{plan}"
    );
    story.hub.api.shows("get kustomization fleet -n kogge-system", "True");
}

fn ship(story: &Story) {
    let printed = story.developer.follow("Ship a release");
    assert_has(
        &printed,
        &["Ship the ledger", "create persistentvolumeclaim/ledger", "job.batch/migrate"],
    );
    assert!(!printed.contains("left out"), "{printed}");
    for cluster in [&story.staging.api, &story.production.api] {
        cluster.shows(IMAGE, "ledger:1");
        cluster.shows("get resourcequota team -n ledger", "team");
        cluster.shows("get namespace ledger -o jsonpath={.metadata.labels}", "baseline");
    }
}

fn break_staging(story: &Story) {
    let team = &story.team;
    story.release("sim-crash", "main");
    let report = wait_until(SOON, "the check finds the crash", || {
        Some(team.kogge("check health -n ledger").out).filter(|it| it.contains("exit"))
    });
    assert_has(&report, &["In Git, change the chart", "show: kubectl logs pod/ledger-"]);
    assert!(!report.contains("--context"), "{report}");
    let (_, show) = report.split_once("show: ").unwrap();
    story.developer.run(show.lines().next().unwrap());
    wait_until(SOON, "why names the crash", || {
        team.kogge("why deploy/ledger -n ledger").ok().contains("exit code").then_some(())
    });
    assert_has(&logs_from_why(story), &["kubectl logs ledger-"]);
    story.set_timeout("1s");
    let alert = story.chat.wait("POST", "so it was undone");
    assert_has(&String::from_utf8_lossy(&alert.body), &["stage staging", "exit code"]);
    story
        .developer
        .run("kubectl wait stagedrollout/ledger -n ledger --for=condition=RolledBack --timeout=2m");
    story.set_timeout("10m");
    assert_eq!(story.production.api.get(MIGRATION), "ledger:1");

    let status = team.kogge("rollout status ledger -n ledger").ok();
    assert_has(&status, &["Release sim-crash", "Undone", "NotReached"]);
    assert!(!status.contains("To delete"), "{status}");
    assert_has(
        &story.developer.follow("Find a fault"),
        &[
            "up to date on 0 of 2 clusters",
            "configmap/ledger.prod-eu",
            "persistentvolumeclaim/ledger.staging",
            "tag: \"1\"",
            "and the newest change was undone",
            "job.batch/migrate.staging",
            "requests.storage",
        ],
    );
    check_names(story);
}

/// Runs and returns the command for the logs that `kogge why` prints.
fn logs_from_why(story: &Story) -> String {
    let command = wait_until(SOON, "why has a command for the logs", || {
        let why = story.team.kogge("why hr/ledger -n ledger").ok();
        why.lines().find_map(|it| Some(it.strip_prefix("  logs ")?.trim().to_owned()))
    });
    story.developer.run(&command);
    command
}

fn check_names(story: &Story) {
    let team = &story.team;
    let claim = story.developer.run("kubectl describe pvc ledger.staging -n ledger");
    let (_, users) = claim.split_once("Used By:").unwrap();
    assert!(users.trim_start().starts_with("ledger-") && !users.contains("prod-eu"), "{claim}");
    let names = "get pods -l app=ledger -n ledger -o jsonpath=<{..claimName}>";
    assert!(!team.get(names).contains("ledger."), "programs get the claim's own name");
    for (wrong, right) in [("deploy/ledger.stg", "ledger"), ("job/migrate", "migrate")] {
        let hint = story.developer.run(&format!("kubectl logs {wrong} -n ledger 2>&1 || true"));
        assert_has(&hint, &[&format!("instances run {right}.prod-eu, {right}.staging")]);
    }
    let refusal = story.admin.run("kubectl delete pvc ledger.staging -n ledger 2>&1 || true");
    assert!(refusal.contains("belongs to") && !refusal.contains("restart"), "{refusal}");
    let parent = team.kogge("why kustomization/ledger -n ledger").ok();
    assert_has(&parent, &["kogge why helmrelease/ledger -n ledger"]);
}

/// While Helm runs, no inventory has its new objects.
#[test]
fn a_team_finds_a_migration_that_crashes() {
    let Some(story) = Story::start_or_skip() else { return };
    add_team(&story);
    ship(&story);
    story.release("stuck", "main");
    assert_has(&logs_from_why(&story), &["kubectl logs migrate-"]);
    story.developer.run("kubectl get configmap steps.staging -n ledger");
}

fn plan_in_ci(story: &Story) {
    story.release("2", "main");
    story.team.shows(PHASE, "WaitingForApproval");
    story.release("3", "refs/pull/7/merge");
    let plan = story.ci.follow("Plan pull requests");
    assert_has(&plan, &["prod-eu", "staging", "-> \"ledger:3\"", "job.batch/migrate"]);
    assert!(!plan.contains("left out") && !plan.contains("skipped"), "{plan}");
}

fn approve_and_undo(story: &Story) {
    assert_eq!(story.production.api.get(MIGRATION), "ledger:1");
    story.team.kogge("rollout approve ledger -n ledger").ok();
    story.team.kogge("rollout status ledger -n ledger --watch").ok();
    story.production.api.shows(IMAGE, "ledger:2");
    story.developer.follow("Undo a release");
    story.production.api.shows(IMAGE, "ledger:1");
}

fn use_console(story: &Story) {
    story.team.kogge("rollout retry ledger -n ledger").ok();
    story.team.shows(PHASE, "WaitingForApproval");
    let pages = Pages::of(&story.team, story.home());
    let open = |path: &str| {
        let page = pages.get(path);
        assert!(page.starts_with("HTTP/1.0 200"), "{path}: {page}");
        page
    };
    let application = open("/ui/applications/HelmRelease.helm.toolkit.fluxcd.io/ledger/ledger");
    let link = |page: &str, start: &str| {
        let (_, rest) = page.split_once(&format!("href=\"{start}")).expect(page);
        format!("{start}{}", rest.split('"').next().unwrap()).replace("&amp;", "&")
    };
    for (kind, content) in [("ConfigMap", "tag"), ("PersistentVolumeClaim", "1Gi")] {
        let object = link(&application, &format!("/ui/objects/{kind}/ledger/ledger"));
        let separator = if object.contains('?') { '&' } else { '?' };
        assert_has(&open(&format!("{object}{separator}tab=yaml")), &[content]);
    }
    let confirm = |action: &str| {
        let page = open(action);
        let form = ["form-token", "time", "preview"].map(|name| field(&page, name)).join("&");
        let response = pages.send("POST", action, &form);
        assert!(location(&response).is_some(), "{response}");
    };
    confirm(&link(&application, "/ui/actions/approve/"));
    story.team.shows(PHASE, "Complete");
    story.production.api.shows(IMAGE, "ledger:2");
    confirm("/ui/actions/undo/StagedRollout.kogge.dev/ledger/ledger");
    story.production.api.shows(IMAGE, "ledger:1");
}

fn check_limits(story: &Story) {
    let may = |who: &Api, action: &str| who.kubectl(format!("auth can-i {action}")).is_success;
    let commits = "--as=system:serviceaccount:ledger:deployer";
    let ci = story.hub.api.with_kubeconfig(story.home().join("ci.kubeconfig"));
    assert!(may(&story.hub.api, &format!("patch helmreleases -n ledger {commits}")));
    for action in [
        "patch stagedrollouts -n ledger",
        "delete stagedrollouts -n ledger",
        "patch resourcequotas -n ledger",
        "create rolebindings -n ledger",
        "create propagationpolicies -n ledger",
        "patch kustomizations -n ledger",
        "patch tenantpolicies/ledger",
        "patch namespaces/ledger -n ledger",
        "list pods -n bank",
    ] {
        assert!(!may(&story.team, action) && !may(&ci, action), "{action}");
        assert!(!may(&story.hub.api, &format!("{action} {commits}")), "{action}");
    }
    let no_approval = r#"[{"op":"remove","path":"/spec/stages/1/approval"}]"#;
    let patch = ["patch", "stagedrollout/ledger", "-n", "ledger", "--type=json", "-p", no_approval];
    story.team.kubectl(patch).fails("may cordon, drain, freeze, approve and undo");
    ci.kogge("rollout retry ledger -n ledger").fails("forbidden");
    story.team.kubectl("get secret git -n ledger").fails("forbidden");
    let on_cluster = format!("create deployments -n bank {commits}");
    assert!(!may(&story.staging.api, &on_cluster));

    for cluster in [&story.staging.api, &story.production.api] {
        let admins = "--clusterrole=cluster-admin --group=kogge:cluster-admins";
        cluster.kubectl(format!("create clusterrolebinding fleet-admins {admins}")).ok();
    }
    let report = story.hub.api.kogge("check security -n ledger").ok();
    assert!(report.contains(NOTHING_GRAVE) && !report.contains("You may not"), "{report}");
}
