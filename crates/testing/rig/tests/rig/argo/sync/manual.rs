//! An Application that syncs only after an approval.

use kogge_api::kind::KUSTOMIZATION;
use kogge_plan::Hold;
use kogge_rig::{Rig, instances::freeze};

use super::{App, INSTANCE, release};

const MANUAL: &str = "syncPolicy: {}";

/// Approves as `kogge approve` and the console do.
fn approve(app: &App, name: &str) -> String {
    let found = app.shop.hub.find(&KUSTOMIZATION.key("kogge-system", name)).unwrap();
    let hold = Hold::all_of(&found).pop().or_else(|| Hold::optional_sync(&found)).unwrap();
    let approval = hold.approval(&found).unwrap();
    let annotation = format!("{}={}", approval.annotation, approval.value);
    app.shop.hub.annotate(format!("kustomization {name} -n kogge-system"), annotation.as_str());
    annotation
}

#[test]
fn each_render_waits_for_its_own_approval() {
    let mut app = App::with(&release("1"), MANUAL);
    assert_eq!(app.watch(30), "");
    app.shows("WaitingForSync");
    app.shows("would apply deployment.apps/web -n default; run job.batch/migrate -n default");
    app.shop.shows_ready("app", "kogge approve kustomization/app.member1 -n kogge-system");
    let first = approve(&app, "app");
    assert_eq!(app.watch(30), "+migrate:1 -migrate:1 web:1");
    app.shop.repository.commit(&[("README", "new words")]);
    app.watch(20);
    app.shows("ReconciliationSucceeded");

    app.commit(&release("2"));
    app.shows("WaitingForSync");
    app.shop.hub.annotate(INSTANCE, first.as_str());
    assert_eq!(app.watch(30), "");
    approve(&app, "app.member1");
    assert_eq!(app.watch(30), "+migrate:2 -migrate:2 web:2");
    assert!(
        !app.shop.hub.get(format!("{INSTANCE} -o json")).contains("\"kogge.dev/approve-sync\"")
    );
}

#[test]
fn approval_during_a_freeze_covers_no_later_commit() {
    let mut app = App::with(&release("1"), MANUAL);
    app.shows("WaitingForSync");
    app.shop.hub.patch("cluster member1", freeze(true));
    app.watch(5);
    approve(&app, "app.member1");
    app.commit(&release("2"));
    app.watch(30);
    app.shop.hub.patch("cluster member1", freeze(false));
    assert!(!app.watch(60).contains(":2"));
    app.shows("WaitingForSync");
}

#[test]
fn approval_repairs_drift() {
    let mut app = App::with(&release("1"), MANUAL);
    app.shows("WaitingForSync");
    approve(&app, "app.member1");
    app.watch(30);
    app.shop.cluster.delete("deploy web");
    assert_eq!(app.watch(70), "");
    approve(&app, "app");
    assert_eq!(app.watch(30), "+migrate:1 -migrate:1 web:1");
}

#[test]
fn plan_names_the_hooks_and_the_command_starts_the_sync() {
    let Some(rig) = Rig::up_or_skip(1) else { return };
    let mut app = App::on(rig, &release("1"), MANUAL);
    app.shop.shows_ready("app", "WaitingForSync");
    let approve = "approve kustomization/app -n kogge-system";
    let listed = app.shop.hub.kogge(format!("{approve} --dry-run")).ok();
    assert!(listed.contains("would apply deployment.apps/web"), "{listed}");
    assert_eq!(app.watch(15), "");
    app.shop.hub.kogge(approve).ok();
    assert_eq!(app.watch(30), "+migrate:1 -migrate:1 web:1");
    app.shop.hub.kogge(approve).fails("nothing to approve");

    app.shop.repository.propose(&[("app/all.yaml", release("1").replace("web:1", "web:2"))]);
    let plan = app.shop.hub.kogge("plan --from next").ok();
    assert!(plan.contains("1 to change. 1 hook to run."), "{plan}");
}
