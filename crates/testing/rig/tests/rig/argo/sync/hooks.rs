//! Waves and hooks, also while the hub restarts.

use kogge_api::{argo::Definition, kind::KUSTOMIZATION};
use kogge_argo::adoption;
use kogge_rig::instances::{config_map, freeze};
use serde_json::json;

use super::{App, HEALING, INSTANCE, job, marked, release};
use crate::going_back::web;

#[test]
fn steps_run_in_order_and_only_for_a_changed_render() {
    let objects = release("1")
        + &job("seed", "1", "sync-wave=-1")
        + &job("smoke", "1", "hook=PostSync")
        + &job("skipped", "1", "hook=Skip")
        + &job("alarm", "1", "hook=SyncFail");
    let mut app = App::with(&objects, HEALING);
    assert_eq!(app.watch(70), "+migrate:1 -migrate:1 +seed:1 -seed:1 web:1 +smoke:1 -smoke:1");
    assert_eq!(app.status("sync.phase"), "Succeeded");

    app.shop.repository.commit(&[("README", "new words")]);
    app.shop.cluster.delete("job migrate");
    app.shop.cluster.delete("deploy web");
    app.shop.hub.annotate(INSTANCE, "reconcile.fluxcd.io/requestedAt=1");
    assert_eq!(app.watch(90), "web:1");
    app.shop.shows_condition("app.member1", "WorkloadsHealthy", "all objects are healthy");

    app.commit(&objects.replace("smoke:1", "smoke:2"));
    assert_eq!(app.watch(70), "+migrate:1 -migrate:1 +smoke:2 -smoke:2");
}

#[test]
fn migration_runs_once_whenever_the_hub_is_killed() {
    let objects = |version| {
        let migration = job("migrate", version, "hook=PreSync hook-delete-policy=HookSucceeded");
        let smoke =
            job("smoke", version, "hook=PostSync").replace("{name: smoke", "{generateName: smoke-");
        migration + &web(version) + &smoke
    };
    let mut app = App::with(&objects("0"), HEALING);
    app.watch(45);
    for (version, period) in [("1", 2), ("2", 3), ("3", 7)] {
        app.commit(&objects(version));
        for second in 0..70 {
            app.tick();
            if second % period == 0 {
                app.shop.rig.restart_hub();
            }
        }
        let want = "+migrate:V -migrate:V web:V +smoke:V -smoke:V".replace('V', version);
        assert_eq!(app.watch(40), want);
        app.shop.cluster.lacks("job migrate");
    }
}

#[test]
fn migration_runs_once_while_writes_of_the_hub_fail() {
    let mut app = App::with(&release("0"), HEALING);
    app.watch(20);
    for period in 2..6 {
        let version = period.to_string();
        app.shop.rig.fail_writes(period);
        app.commit(&release(&version));
        for _ in 0..40 {
            app.tick();
        }
        app.shop.rig.fail_writes(0);
        app.shop.rig.restart_hub();
        assert_eq!(app.watch(40), "+migrate:V -migrate:V web:V".replace('V', &version));
    }
}

#[test]
fn second_commit_waits_for_the_running_migration() {
    let mut app = App::with(&release("1").replace("10s", "40s"), HEALING);
    app.until("+migrate:1");
    app.commit(&release("2"));
    app.shows("the sync waits for a hook of");
    app.shop.rig.restart_hub();
    let log = app.watch(80).replace(" -migrate:1", "");
    assert_eq!(log, "+migrate:1 +migrate:2 -migrate:2 web:2");
}

#[test]
fn job_that_expires_at_once_keeps_its_result() {
    let objects =
        release("1").replace("backoffLimit: 0", "backoffLimit: 0\n  ttlSecondsAfterFinished: 0");
    let mut app = App::with(&objects, HEALING);
    app.until("+migrate:1");
    app.shop.rig.kill_hub();
    assert_eq!(app.watch(30), "+migrate:1 -migrate:1");
    app.shop.rig.restart_hub();
    assert_eq!(app.watch(30), "web:1");
    app.shop.cluster.lacks("job migrate");
}

#[test]
fn failed_hook_is_retried_and_then_fails_the_sync() {
    let objects = job("migrate", "1", "hook=PreSync")
        + &job("check", "bad", "hook=PreSync sync-wave=1 hook-delete-policy=HookFailed")
        + &job("alarm", "1", "hook=SyncFail")
        + &web("1");
    let mut app = App::with(&objects, "syncPolicy: {automated: {}, retry: {limit: 1}}");
    let attempt = "+check:bad -check:bad +alarm:1 -alarm:1";
    assert_eq!(app.watch(300), format!("+migrate:1 -migrate:1 {attempt} {attempt}"));
    app.shows("SyncFailed: PreSync wave 1 has failed: hook");
    app.shop.shows_condition("app.member1", "Stalled", "SyncFailed");
    app.shop.cluster.lacks("job check");
    assert_eq!(app.status("sync.outOfSync[*]"), "default_web_apps_Deployment");

    app.commit(&release("2"));
    assert_eq!(app.watch(40), "+migrate:2 -migrate:2 web:2");
    assert_eq!(app.status("sync.failure") + &app.status("sync.outOfSync"), "");
}

#[test]
fn hook_that_never_ends_fails_after_an_hour() {
    let mut app = App::with(&release("1").replace("10s", "5h"), HEALING);
    app.until("+migrate:1");
    app.shop.rig.pass_seconds(3700);
    app.shows("it has not ended by");
    assert_eq!(app.watch(30), "+migrate:1");
}

#[test]
fn agent_leaves_an_earlier_wave_while_a_later_one_waits() {
    let objects = |version: &str, tag| {
        marked(&config_map("default", "first", version), "sync-wave=-1")
            + &web(tag)
            + &marked(&config_map("default", "last", version), "sync-wave=1")
    };
    let mut app = App::with(&(objects("1", "1") + &config_map("default", "old", 1)), HEALING);
    app.shows("ReconciliationSucceeded");
    app.commit(&objects("2", "sim-crash"));
    app.watch(60);
    let values = "configmap first last old -o jsonpath={.items[*].data.value}";
    assert_eq!(app.shop.cluster.get(values), "2 1 1");
    app.commit(&objects("3", "3"));
    app.shop.cluster.wait_gone("get configmap old");
    assert_eq!(app.shop.cluster.get(values.replace(" old", "")), "3 3");
}

#[test]
fn freeze_holds_hooks_and_the_rest_of_a_sync() {
    let mut app = App::with(&release("1"), HEALING);
    app.until("+migrate:1");
    app.shop.hub.patch("cluster member1", freeze(true));
    assert_eq!(app.watch(40), "+migrate:1 -migrate:1");
    app.shows("WaitingForWindow");
    app.shop.hub.patch("cluster member1", freeze(false));
    assert_eq!(app.watch(20), "web:1");

    app.shop.hub.patch("cluster member1", freeze(true));
    app.commit(&release("1").replace("migrate:1", "migrate:2"));
    assert_eq!(app.watch(40), "");
    app.shop.hub.patch("cluster member1", freeze(false));
    assert_eq!(app.watch(30), "+migrate:2 -migrate:2");
}

#[test]
fn hook_never_replaces_a_foreign_object() {
    let mut app = App::with(&web("1"), HEALING);
    app.shop.cluster.apply(job("migrate", "foreign", ""));
    app.watch(15);
    app.commit(&release("2"));
    app.shows("is no hook of this Application");
    assert_eq!(app.watch(10), "");
}

#[test]
fn unknown_kind_stops_a_sync_before_its_migration() {
    let unknown =
        "---\n{apiVersion: a.example/v1, kind: Thing, metadata: {name: a, namespace: default}}\n";
    let mut app = App::with(&(release("1") + unknown), HEALING);
    assert_eq!(app.watch(30), "");
    app.shows("does not serve kind Thing");
    app.commit(
        &(release("1")
            + &marked(unknown, "sync-wave=1 sync-options=SkipDryRunOnMissingResource=true")),
    );
    assert_eq!(app.watch(40), "+migrate:1 -migrate:1 web:1");
}

#[test]
fn hooks_of_a_deletion_run_around_it() {
    let objects = release("1")
        + &job("before", "1", "hook=PreDelete")
        + &job("after", "1", "hook=PostDelete");
    let mut app = App::with(&objects, HEALING);
    assert_eq!(app.watch(40), "+migrate:1 -migrate:1 web:1");
    app.shop.delete("app");
    app.until("+before:1");
    app.shop.cluster.get("deploy web");
    app.shop.rig.restart_hub();
    app.until("+after:1");
    app.shop.cluster.lacks("deploy web");
    let starts = app.watch(60).matches('+').count();
    app.shop.wait_gone("app");
    assert_eq!(
        (starts, app.shop.cluster.get("jobs -o jsonpath={.items[*].metadata.name}")),
        (2, String::new())
    );
}

#[test]
fn failed_hook_holds_a_deletion_until_an_approval() {
    let app = App::with(&(web("1") + &job("before", "bad", "hook=PreDelete")), HEALING);
    app.shows("ReconciliationSucceeded");
    app.shop.delete("app");
    app.shows("for PreDelete, which has failed");
    app.shop.cluster.get("deploy web");
    app.shop.hub.annotate(INSTANCE, "kogge.dev/approve-deletions=true");
    app.shop.cluster.wait_gone("get deploy web");
}

#[test]
fn helm_hook_keeps_its_config_until_the_sync_ends() {
    let as_hook = |manifest: String, weight: i32| {
        let marks = format!(
            "namespace: default, annotations: {{helm.sh/hook: 'pre-install,pre-upgrade', \
             helm.sh/hook-weight: '{weight}', helm.sh/hook-delete-policy: hook-succeeded}}"
        );
        manifest.replace(", annotations: {}", "").replace("namespace: default", &marks)
    };
    let hooks = as_hook(config_map("default", "a", 1), -1) + &as_hook(job("migrate", "1", ""), 0);
    let mut app = App::with(&(hooks + &web("1")), HEALING);
    app.until("+migrate:1");
    app.shop.cluster.get("configmap a");
    app.until("web:1");
    app.shop.cluster.wait_gone("get configmap a");
    app.shop.cluster.wait_gone("get job migrate");
}

#[test]
fn restore_from_before_a_commit_does_not_repeat_its_migration() {
    let mut app = App::with(&release("1"), HEALING);
    app.watch(40);
    let backup = app.shop.rig.copy_store();
    app.commit(&release("2"));
    assert_eq!(app.watch(120), "+migrate:2 -migrate:2 web:2");
    app.shop.rig.recover(backup);
    app.watch(60);
    assert!(app.shop.rig.end_recovery());
    assert_eq!(app.watch(200), "");
    assert_eq!(app.status("sync.phase"), "Succeeded");
}

#[test]
fn mark_of_a_takeover_skips_the_hooks_only_while_the_objects_exist() {
    let mut app = App::with(&release("1"), HEALING);
    assert_eq!(app.watch(40), "+migrate:1 -migrate:1 web:1");
    let hub = app.shop.hub.clone();
    let parent = hub.find(&KUSTOMIZATION.key("kogge-system", "app")).unwrap();
    let spec = Definition::of(&parent).unwrap().spec;
    let mark = adoption::Mark::of(&spec, &app.status("sync.revision"), [].into_iter()).entry();
    hub.apply(json!({"apiVersion": "v1", "kind": "ConfigMap", "data": {"app.member1": mark},
        "metadata": {"namespace": "kogge-system", "name": adoption::LIST}}));
    for (policy, want) in [("Orphan", ""), ("Delete", "+migrate:1 -migrate:1 web:1")] {
        hub.patch("kustomization app -n kogge-system", json!({"spec": {"deletionPolicy": policy}}));
        app.watch(5);
        hub.delete("kustomization app -n kogge-system");
        hub.wait_gone(format!("get {INSTANCE}"));
        app.shop.cluster.delete("jobs --all");
        app.set(HEALING);
        assert_eq!(app.watch(40), want, "{policy}");
        assert_eq!(app.status("sync.phase"), "Succeeded");
    }
}
