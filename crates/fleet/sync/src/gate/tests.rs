use kogge_api::reason;

use super::*;

fn times(reason: &'static str) -> ChangeState {
    ChangeState {
        is_closed: reason != "Open",
        reason,
        message: "sale".into(),
        closed_until: Some(Timestamp::MAX),
        next_check: None,
    }
}

fn standing(reason: &'static str) -> Standing {
    Standing { cluster: "eu".into(), times: Some(times(reason)), ..Standing::default() }
}

fn answer(standing: &Standing, request: Request) -> String {
    decide(standing, request)
        .map_or_else(|it| format!("{}: {}", it.reason(), it.message()), |_| "go".into())
}

/// `want` has the answers to a repair, an undo, a version, a removal and an eviction.
#[track_caller]
fn check(standing: &Standing, want: [&str; 5]) {
    let all = [Change::Repair, Change::Undo, Change::Version, Change::Removal, Change::Eviction];
    assert_eq!(all.map(|it| decide(standing, it).map_or_else(|it| it.reason(), |_| "go")), want);
}

#[test]
fn closed_cluster_takes_only_repairs_and_undos() {
    let waits = reason::WAITING_FOR_WINDOW;
    check(&Standing::default(), ["go"; 5]);
    check(&standing("Open"), ["go"; 5]);
    check(&standing("Freeze"), ["go", "go", waits, waits, waits]);
    check(&standing("OutsideWindow"), ["go", "go", waits, waits, "go"]);
}

#[test]
fn nothing_passes_before_an_acceptance_or_during_a_recovery() {
    let adopted = Standing { unaccepted: Some("accept it".into()), ..Standing::default() };
    check(&adopted, ["ClusterNotAccepted"; 5]);
    let read_only =
        Standing { read_only: Some("no".into()), is_recovering: true, ..adopted.clone() };
    check(&read_only, ["ClusterReadOnly"; 5]);
    check(&Standing { is_recovering: true, ..adopted }, ["Progressing"; 5]);
}

#[test]
fn wait_names_the_command_for_the_first_obstacle() {
    let staged = |own, of_stage| {
        let rollout = ObjectKey::new("kogge.dev", "StagedRollout", "shop", "web");
        let stage = Stage { rollout, times: times(of_stage), not_reached: Some("not yet".into()) };
        answer(&standing(own), Request { stage: Some(stage), ..Request::default() })
    };
    assert!(staged("Freeze", "Freeze").ends_with("run: kogge unfreeze eu --for 30m"));
    assert!(
        staged("Open", "Freeze").ends_with("run: kogge rollout unfreeze web -n shop --for 30m")
    );
    assert_eq!(staged("Open", "Open"), "WaitingForStage: not yet");
}

#[test]
fn wait_for_a_freeze_has_its_end_as_a_field() {
    let wait = decide(&standing("Freeze"), Change::Version).unwrap_err();
    assert_eq!(wait.condition("Ready", false).details().until, Some(Timestamp::MAX));
}

#[test]
fn version_past_a_limit_is_refused_on_any_cluster() {
    let request = Request { over_limit: Some("2 of 1 CPU".into()), ..Request::default() };
    assert_eq!(answer(&standing("Freeze"), request), "QuotaExceeded: 2 of 1 CPU");
}

#[test]
fn deletions_that_nobody_has_asked_for_and_content_need_an_approval() {
    let deleted = |unasked: Option<&str>, content: Option<&str>, is_approved| {
        let deletion = Deletion {
            unasked: unasked.map(Into::into),
            content: content.map(Into::into),
            excess: None,
            is_approved,
            note: Some("approve it".into()),
            commands: Vec::new(),
        };
        answer(&Standing::default(), Request { deletion: Some(deletion), ..Request::default() })
    };
    let label = Some("a label has changed");
    assert!(deleted(label, None, false).starts_with("PruneHeld: a label"));
    assert_eq!(deleted(label, None, true), "go");
    assert_eq!(deleted(None, None, false), "go");
    assert_eq!(deleted(None, Some("in use"), false), "PruneHeld: in use; approve it");
}

#[test]
fn restore_of_data_holds_its_namespaces_and_all_evictions() {
    let restoring = Standing { paused: ["orders".to_owned()].into(), ..standing("Open") };
    check(&restoring, ["go", "go", "go", "go", reason::WAITING_FOR_RESTORE]);
    assert_eq!(answer(&restoring, Request::repair_in("shop")), "go");
    assert!(answer(&restoring, Request::repair_in("orders")).starts_with("WaitingForRestore"));
}

#[test]
fn pass_names_its_cluster_and_its_change() {
    let pass = decide(&standing("Freeze"), Change::Undo).unwrap();
    assert_eq!((pass.cluster(), pass.change()), ("eu", Change::Undo));
}

#[test]
fn wait_has_its_cause_and_its_command_as_fields() {
    let message = decide(&standing("Freeze"), Change::Version).unwrap_err().message();
    let details = message.details();
    assert_eq!(details.cause, "the new version waits until eu can take changes (sale)");
    assert_eq!(details.command, "kogge unfreeze eu --for 30m");
}

#[test]
fn restored_owner_waits_for_its_writer_even_with_a_repair() {
    let writer = ObjectKey::new("kustomize.toolkit.fluxcd.io", "Kustomization", "shop", "root.eu");
    let request = Request { restored_writer: Some(writer), ..Change::Repair.into() };
    assert!(answer(&standing("Open"), request).starts_with("DependencyNotReady: "));
}

#[test]
fn pass_of_a_repair_allows_no_removal() {
    let allows = |change| decide(&standing("Open"), change).unwrap().allows_removals();
    assert_eq!([Change::Repair, Change::Version, Change::Removal].map(allows), [false, true, true]);
}
