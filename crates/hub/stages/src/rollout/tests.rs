use std::collections::BTreeMap;

use jiff::{SignedDuration, Timestamp};
use kogge_agent::link::{Mode, Outcome};
use kogge_api::{
    ObjectMeta,
    rollout::{
        Phase::{self, *},
        RolloutRequest::{self, *},
        RolloutStatus,
    },
};
use kogge_health::FleetRules;
use kogge_model::ObjectKey;
use kogge_placement::stages::OnFailure;
use kogge_state::{
    reports::ObjectReport,
    rollouts::Rollout,
    works::render::{Variant, render},
};
use kogge_sync::fault::Fault;
use proptest::prelude::*;
use serde_json::{Value, json};

use super::{
    decide::decide,
    observed::{Change, Observed},
};
use crate::rating::{
    Gate,
    Rating::{self, *},
    rate,
};

/// A rollout whose second revision has just reached the first of two stages.
struct Run {
    rollout: Rollout,
    now: Timestamp,
}

impl Run {
    fn new() -> Self {
        let spec = json!({"stages": [{"name": "canary", "soak": "1m", "timeout": "5m"},
            {"name": "rest", "approval": true}]});
        let rollout = Rollout {
            key: ObjectKey::new("kogge.dev", "StagedRollout", "shop", "web"),
            metadata: ObjectMeta::default(),
            spec: serde_json::from_value(spec).unwrap(),
            status: RolloutStatus::default(),
            revisions: BTreeMap::new(),
        };
        let mut run = Self { rollout, now: Timestamp::UNIX_EPOCH };
        run.decide(Some(Change::Proven), &[]).is(Complete, [1, 1]);
        run.change().is(Progressing, [2, 1]);
        run
    }

    fn decide(&mut self, change: Option<Change>, ratings: &[Rating]) -> &mut Self {
        let names = |all: &[&str]| all.iter().map(|it| (*it).to_owned()).collect();
        self.rollout.status = decide(&Observed {
            closed: BTreeMap::new(),
            ahead: BTreeMap::new(),
            rollout: &self.rollout,
            change,
            clusters: [&["a"][..], &["b", "c", "d"]].map(names).into(),
            gates: ratings.iter().map(|it| Gate::new(*it, "why")).collect(),
            can_restore_stable: true,
            checks: Vec::new(),
            unstaged: Vec::new(),
            unreached: BTreeMap::new(),
            watched_since: Timestamp::UNIX_EPOCH,
            now: self.now,
        });
        self
    }

    fn change(&mut self) -> &mut Self {
        self.decide(Some(Change::Untested(Vec::new())), &[Healthy, Healthy])
    }

    fn after(&mut self, seconds: i64, ratings: &[Rating]) -> &mut Self {
        self.now += SignedDuration::from_secs(seconds);
        self.decide(None, ratings)
    }

    fn soak(&mut self) -> &mut Self {
        self.after(0, &[Healthy]).after(60, &[Healthy])
    }

    fn ask(&mut self, request: RolloutRequest, ratings: &[Rating]) -> &mut Self {
        let Rollout { metadata, status, .. } = &mut self.rollout;
        if request.refusal(status).is_none() {
            metadata.annotations.insert(request.annotation().into(), request.value(status));
        }
        self.decide(None, ratings)
    }

    #[track_caller]
    fn is(&self, phase: Phase, revisions: [u32; 2]) {
        let status = &self.rollout.status;
        assert_eq!((status.phase, [0, 1].map(|it| status.stages[it].revision)), (phase, revisions));
    }
}

#[test]
fn next_stage_begins_after_health_soak_and_approval() {
    let mut run = Run::new();
    run.after(100, &[Changing]).is(Progressing, [2, 1]);
    run.after(1, &[Healthy]).after(59, &[Healthy]).is(Soaking, [2, 1]);
    run.after(1, &[Healthy]).is(WaitingForApproval, [2, 1]);
    run.ask(Approve, &[Healthy]).is(Progressing, [2, 2]);
    run.after(1, &[Healthy, Healthy]).is(Complete, [2, 2]);
}

#[test]
fn stage_with_a_limit_goes_on_only_after_its_clusters_are_healthy() {
    let on = |run: &Run| ["b", "c", "d"].map(|it| run.rollout.status.revision_on("rest", it));
    let mut run = Run::new();
    run.rollout.spec.stages[1].max_concurrency = Some(1);
    assert_eq!(on(run.soak().ask(Approve, &[Healthy])), [2, 1, 1]);
    assert_eq!(on(run.after(1, &[Healthy, Changing])), [2, 1, 1]);
    assert_eq!(on(run.after(1, &[Healthy, Healthy])), [2, 2, 1]);
    run.after(30, &[Healthy, Failed]).is(Stopped, [2, 2]);
    assert_eq!(on(run.change().soak().ask(Approve, &[Healthy])), [3, 2, 1]);
    assert_eq!(super::rollouts::numbers(&run.rollout.status), [1, 2, 3].into());
    assert_eq!(on(run.after(1, &[Healthy, Skipped])), [3, 3, 1]);
    assert_eq!(on(run.after(1, &[Healthy, Healthy])), [3, 3, 3]);
    run.is(Progressing, [3, 3]);
    run.after(1, &[Healthy, Healthy]).is(Complete, [3, 3]);
    assert_eq!(on(run.change().soak().ask(Approve, &[Healthy])), [4, 3, 3]);
    assert_eq!(on(run.ask(Undo, &[Healthy, Healthy])), [3, 3, 3]);
}

#[test]
fn further_source_gets_a_revision_that_goes_on_at_the_same_stage() {
    let mut run = Run::new();
    run.soak().ask(Approve, &[Healthy]).is(Progressing, [2, 2]);
    run.decide(Some(Change::MoreSources), &[Healthy, Healthy]).is(Progressing, [3, 3]);
    run.change().after(0, &[Healthy]).after(59, &[Healthy]).is(Soaking, [4, 3]);
    run.decide(Some(Change::MoreSources), &[Healthy]).is(Soaking, [5, 3]);
    run.after(1, &[Healthy]).is(WaitingForApproval, [5, 3]);
}

#[test]
fn unhealthy_stage_stops_the_rollout_for_good() {
    for (rating, limit) in [(Changing, 300), (Unhealthy, 300), (Failed, 30)] {
        let mut run = Run::new();
        run.after(limit - 1, &[rating]).is(Progressing, [2, 1]);
        run.after(1, &[rating]).soak().is(Stopped, [2, 1]);
    }
}

#[test]
fn relapse_restarts_the_soak_and_the_third_one_stops() {
    let mut run = Run::new();
    for _ in 0..3 {
        run.after(50, &[Healthy]).after(50, &[Healthy]).is(Soaking, [2, 1]);
        run.after(1, &[Unhealthy]);
    }
    run.is(Stopped, [2, 1]);
}

#[test]
fn scaling_neither_restarts_the_soak_nor_stops() {
    let mut run = Run::new();
    run.after(0, &[Healthy]).after(30, &[Changing]).after(30, &[Healthy]);
    run.is(WaitingForApproval, [2, 1]);
    run.after(9_000, &[Changing]).after(1, &[Healthy]).is(WaitingForApproval, [2, 1]);
}

#[test]
fn stage_without_reports_neither_passes_nor_stops() {
    for rating in [Unknown, Silent, Skipped] {
        Run::new().after(9_000, &[rating]).is(Progressing, [2, 1]);
    }
}

#[test]
fn time_without_reports_is_no_soak() {
    let mut run = Run::new();
    run.after(0, &[Healthy]).after(1, &[Silent]).after(9_000, &[Healthy]).is(Soaking, [2, 1]);
}

#[test]
fn earlier_stage_must_stay_healthy_unless_promoted() {
    Run::new().soak().ask(Approve, &[Healthy]).after(30, &[Failed, Healthy]).is(Stopped, [2, 2]);
    let mut run = Run::new();
    run.after(30, &[Failed]).ask(Promote, &[]).is(WaitingForApproval, [2, 1]);
    run.ask(Approve, &[Failed]).after(30, &[Failed, Healthy]).is(Complete, [2, 2]);
}

#[test]
fn approval_does_not_apply_to_the_next_revision() {
    Run::new().soak().ask(Approve, &[Healthy]).change().soak().is(WaitingForApproval, [3, 2]);
}

#[test]
fn undo_restores_the_last_revision_that_passed() {
    Run::new().change().ask(Undo, &[]).soak().is(Undone, [1, 1]);
    let mut run = Run::new();
    run.soak().ask(Approve, &[Healthy]).after(1, &[Healthy, Healthy]);
    run.ask(Undo, &[]).is(Undone, [1, 1]);
    run.ask(Retry, &[]).after(1, &[Changing]).is(Progressing, [3, 1]);
}

#[test]
fn reverted_change_reaches_all_stages_at_once() {
    Run::new().after(30, &[Failed]).decide(Some(Change::Proven), &[]).is(Complete, [3, 3]);
}

#[test]
fn failed_stage_is_undone_and_a_silent_one_only_stops() {
    let undoing = || {
        let mut run = Run::new();
        run.rollout.spec.on_failure = OnFailure::Undo;
        run
    };
    for rating in [Changing, Unhealthy, Failed] {
        undoing().after(300, &[rating]).is(Undone, [1, 1]);
    }
    for rating in [Silent, Skipped] {
        undoing().after(0, &[rating]).after(300, &[rating]).is(Stopped, [2, 1]);
        undoing().after(9, &[rating]).after(299, &[Unhealthy]).is(Progressing, [2, 1]);
    }
}

proptest! {
    #[test]
    fn status_settles_and_no_stage_begins_without_its_approval(
        steps in prop::collection::vec((0..8_usize, 0..7_usize, 0..400_i64), 0..40),
    ) {
        let mut run = Run::new();
        for (action, rating, seconds) in steps {
            let ratings = [[Empty, Skipped, Healthy, Changing, Unknown, Unhealthy, Failed][rating]];
            match action {
                0 => run.change(),
                1..4 => run.ask([Promote, Retry, Undo][action - 1], &ratings),
                _ => run.after(seconds, &ratings),
            };
            let settled = run.after(0, &ratings).rollout.status.clone();
            prop_assert_eq!(&run.after(0, &ratings).rollout.status, &settled);
            prop_assert_eq!(settled.stages[1].revision, 1);
        }
    }
}

#[test]
fn reports_about_an_older_version_do_not_pass_the_gate() {
    let template = json!({"apiVersion": "apps/v1", "kind": "Deployment",
        "metadata": {"name": "web"}, "spec": {"replicas": 1}});
    let work = render(&template, Mode::Abort, &Variant::default());
    let ready = json!({"observedGeneration": 1, "replicas": 1, "updatedReplicas": 1,
        "readyReplicas": 1, "availableReplicas": 1});
    let rating = |hash: &str, applied_generation, status: Option<&Value>| {
        let hash = hash.to_owned();
        let outcome = Some(Outcome::Applied);
        let status = status.cloned();
        let report = ObjectReport {
            hash,
            outcome,
            applied_generation,
            generation: 1,
            status,
            ..ObjectReport::default()
        };
        rate(&work, &report, &FleetRules::default(), Timestamp::UNIX_EPOCH).rating
    };
    assert_eq!(rating(&work.hash, 1, Some(&ready)), Healthy);
    assert_eq!(rating(&work.hash, 2, Some(&ready)), Unhealthy);
    assert_eq!(rating(&work.hash, 1, None), Unknown);
    assert_eq!(rating("older", 1, Some(&ready)), Unknown);
}

/// Rates a Deployment that leaves its one replica to the cluster, and has one available pod.
fn rate_single(replicas: u32, fault: Option<Fault>) -> Gate {
    let template = json!({"apiVersion": "apps/v1", "kind": "Deployment",
        "metadata": {"name": "web"}, "spec": {}});
    let work = render(&template, Mode::Abort, &Variant::default());
    let status = json!({"observedGeneration": 1, "replicas": replicas, "updatedReplicas": 1,
        "readyReplicas": 1, "availableReplicas": 1,
        "conditions": [{"type": "Available", "status": "True"}]});
    let hash = work.hash.clone();
    let outcome = Some(Outcome::Applied);
    let status = Some(status);
    let report = ObjectReport { hash, outcome, generation: 1, status, fault, ..Default::default() };
    rate(&work, &report, &FleetRules::default(), Timestamp::UNIX_EPOCH)
}

#[test]
fn surge_of_a_rollout_is_no_desired_replica() {
    let replacing = Gate::new(Changing, "the new version has not replaced 1 old pod yet");
    assert_eq!(rate_single(2, None), replacing);
}

#[test]
fn long_reason_keeps_its_cause() {
    let reason = format!("Helm upgrade failed: {}32MB is no quantity", "a step: ".repeat(100));
    assert!(Gate::new(Changing, &reason).reason.ends_with("a step: 32MB is no quantity"));
}

#[test]
fn crashing_workload_does_not_pass_the_gate_while_it_is_ready() {
    let fault = Fault { message: "it crashes".into(), is_lasting: true, ..Fault::default() };
    assert_eq!(rate_single(1, None).rating, Healthy);
    assert_eq!(rate_single(1, Some(fault)), Gate::new(Unhealthy, "it crashes"));
}
