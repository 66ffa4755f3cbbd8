//! Commands whose effect is impossible or partial: they fail and name the rest, or report only a start.

use kogge_rig::{
    Rig,
    instances::{binding, config_map, kustomization},
};
use kogge_testkit::{Api, TempDir};

use super::{CANARY, Way, commands::has_programs, reports, start, web};
use crate::shop::Shop;

/// The exit status of a command, with a part of its output.
#[derive(Clone, Copy)]
enum End {
    Fails(&'static str),
    Notes(&'static str),
}
use End::{Fails, Notes};

#[track_caller]
fn check(hub: &Api, commands: &[(&str, End)]) {
    let mut wrong = Vec::new();
    for (command, end) in commands {
        let printed = hub.kogge(*command);
        let (Fails(text) | Notes(text)) = *end;
        let has_text = printed.out.contains(text) || printed.err.contains(text);
        if !has_text || printed.is_success != matches!(end, Notes(_)) {
            wrong.push(printed);
        }
    }
    assert!(wrong.is_empty(), "{wrong:#?}");
}

/// A fleet with the backup `monday`, and with a revision that waits for the approval of its canary.
fn fleet() -> (Shop, TempDir) {
    let shop = start(Way::Templates, &format!("stages: [{{{CANARY}, approval: true}}]"));
    shop.commit("app", &web("2"));
    reports(&shop, "waits for an approval");
    let vault = tempfile::tempdir().unwrap();
    shop.hub.kogge(format!("backup create monday --to {}", vault.path().display())).ok();
    (shop, vault)
}

#[test]
fn command_names_a_silent_cluster_or_reports_only_a_start() {
    if !has_programs() {
        return;
    }
    let (mut shop, _vault) = fleet();
    shop.hub.apply("{apiVersion: policy.karmada.io/v1alpha1, kind: PropagationPolicy, metadata: {name: web, namespace: default},
        spec: {resourceSelectors: [{apiVersion: apps/v1, kind: Deployment}], placement: {clusterAffinities: [
          {affinityName: main, clusterNames: [member1]}, {affinityName: spare, clusterNames: [member2]}]}}}");
    shop.rig.pass_seconds(10);
    shop.rig.kill_agent("member1");
    // The new leader has never had a report of that cluster.
    shop.rig.restart_hub();
    shop.rig.pass_seconds(60);
    check(
        &shop.hub,
        &[
            ("rollout approve all --cluster-wide", Notes("To follow that")),
            ("rollout undo all --cluster-wide --timeout 2s", Fails("not back on member1")),
            ("rollout undo all --cluster-wide --no-wait", Notes("to follow it")),
            ("rollout retry all --cluster-wide", Notes("To follow that")),
            ("rollout approve all --cluster-wide", Notes("To follow that")),
            ("rollout promote all --cluster-wide", Notes("To follow that")),
            ("drain member1 --timeout 1s", Fails("could not confirm the drain of member1")),
            ("drain member1 --no-wait", Notes("To follow it")),
            ("uncordon member1", Notes("have not returned yet")),
            ("rebalance deploy/web", Notes("To follow it")),
            ("freeze member1", Notes("member1 is not ready")),
            ("failover approve member1", Notes("To follow them")),
            ("backup create tuesday --no-wait", Notes("to see its state")),
            ("restore monday.member1 --dry-run", Fails("member1")),
            ("backup grant --restore", Fails("have not reached member1")),
            ("unjoin member1", Notes("may go on repairing")),
        ],
    );
}

#[test]
fn command_names_the_recovery_that_holds_its_effect() {
    if !has_programs() {
        return;
    }
    let (mut shop, _vault) = fleet();
    shop.rig.recover(shop.rig.copy_store());
    shop.rig.pass_seconds(20);
    let refused = Fails("nothing was changed: restored");
    let later = Notes("only after the recovery");
    check(
        &shop.hub,
        &[
            ("rollout approve all --cluster-wide", refused),
            ("rollout undo all --cluster-wide", refused),
            ("backup delete monday", refused),
            ("rollout unfreeze all --cluster-wide --for 1h", later),
            ("backup schedule nightly --schedule @daily --hub-only", later),
            ("drain member1 --no-wait", Fails("kogge recovery end")),
        ],
    );
    check(
        &shop.hub.as_user("sam"),
        &[
            ("identity recovered", Fails("sam")),
            ("identity revoke --user ann", Fails("sam")),
            ("identity ca finish", Fails("sam")),
            ("token delete abcdef", Fails("sam")),
        ],
    );
    check(&shop.hub, &[("identity recovered --force", Notes("To follow that"))]);
}

#[test]
fn commands_for_backups_name_a_missing_grant_and_a_lost_location() {
    if !has_programs() {
        return;
    }
    let (shop, vault) = fleet();
    let dry_run = |cluster: &str| shop.hub.kogge(format!("restore monday.{cluster} --dry-run"));
    dry_run("member1").warns("kogge backup grant --restore --cluster member1");
    shop.hub.kogge("backup grant --restore --cluster member1").ok();
    assert!(!dry_run("member1").err.contains("grant"));
    dry_run("member2").warns("kogge backup grant --restore --cluster member2");

    let spoil = |directory: &str| {
        let path = vault.path().join(directory);
        std::fs::remove_dir_all(&path).unwrap();
        std::fs::write(&path, "a file in place of the directory").unwrap();
    };
    shop.hub.kogge("backup create tuesday --hub-only").ok();
    spoil("backups/monday.member2");
    shop.hub.kogge("backup delete monday").fails("monday.member2: could not delete the files");
    shop.hub.wait_gone("get backup monday -n kogge-system");
    spoil("backups");
    check(
        &shop.hub,
        &[
            ("restore tuesday --dry-run", Fails("tuesday")),
            ("backup create wednesday --hub-only", Fails("did not complete")),
            ("backup delete monday.member2 tuesday", Fails("has failed for each name")),
        ],
    );
}

#[test]
fn approval_fails_for_a_suspended_kustomization() {
    let Some(rig) = Rig::up_or_skip(1) else { return };
    let shop = Shop::on(rig, &[("app", config_map("default", "old", 1))]);
    shop.hub.apply(kustomization("app", "shop", "app", ""));
    shop.shows_ready("app", "ReconciliationSucceeded");
    shop.commit("app", "# no objects");
    shop.shows_ready("app", "PruneHeld");
    for (suspends, end) in [(true, Fails("is suspended")), (false, Notes("To follow them"))] {
        shop.hub.patch(
            "kustomization app -n kogge-system",
            serde_json::json!({"spec": {"suspend": suspends}}),
        );
        shop.rig.pass_seconds(5);
        check(&shop.hub, &[("approve kustomization/app -n kogge-system", end)]);
    }
    shop.cluster.wait_gone("get configmap old");
}

#[test]
fn join_without_a_wait_and_a_partial_unjoin_name_the_rest() {
    let Some(mut rig) = Rig::up_or_skip(1) else { return };
    let hub = rig.hub();
    rig.unjoin("member1");
    let kubeconfig = rig.cluster("member1").kubeconfig;
    hub.kogge(format!(
        "join eu --no-wait --take-over --cluster-kubeconfig {}",
        kubeconfig.display()
    ))
    .warns("kubectl get cluster eu --watch");
    hub.kubectl("create clusterrole leaver --verb=* --resource=clusters,federations").ok();
    hub.apply(binding("", "leaver", "kind: User, name: sam"));
    check(
        &hub.as_user("sam"),
        &[
            ("unjoin eu", Fails("add --force")),
            ("unjoin eu --force", Fails("eu left the fleet, but Secret kogge-system/")),
        ],
    );
}
