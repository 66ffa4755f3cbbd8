//! The stages of a rollout as boxes, each with its state and its commit.

use std::collections::BTreeSet;

use kogge_api::{
    find_condition,
    rollout::{Phase, ROLLED_BACK, StageStatus},
};
use kogge_model::{
    ObjectKey,
    text::{count, list},
};
use kogge_why::{OnCluster, State};
use maud::{Markup, html};

use crate::{
    rows::{Catalog, Rollout, Status, Tone},
    text::shorten,
    ui::{parts, tree::Branch},
};

const MOST_NAMED: usize = 3;

/// `clusters` has the states of the rollout's objects. A cluster may come several times.
pub fn steps(
    catalog: &Catalog,
    rollout: &Rollout,
    source: Option<&ObjectKey>,
    clusters: &[&OnCluster],
) -> Vec<Branch> {
    let has_unplaced_failure = clusters
        .iter()
        .any(|it| it.state == State::Unhealthy && catalog.stage_of(rollout, &it.name).is_none());
    let step = |(index, stage): (usize, &StageStatus)| {
        let is_member = |name: &str| catalog.stage_of(rollout, name) == Some(&stage.name);
        let with = |state: State| -> BTreeSet<&str> {
            let found = clusters.iter().filter(|it| it.state == state && is_member(&it.name));
            found.map(|it| it.name.as_str()).collect()
        };
        let mut state = rollout.state_of_stage(index);
        if state.tone == Tone::Busy {
            state = rollout.state_with(has_unplaced_failure);
        }
        // A stage may have passed before its pods failed.
        for (health, words) in [(State::Unhealthy, "fails on"), (State::Unknown, "no report from")]
        {
            let names = with(health);
            if !names.is_empty() {
                let text = format!("{}; {words} {}", state.text, list(&names, MOST_NAMED));
                state = Status::new(state.tone.max(health.into()), text);
            }
        }
        let runs = stage.running().into_iter().filter(|it| *it > 0).map(|number| {
            let commit = rollout.named_commit(number, source).map(|it| format!(": {it}"));
            format!("revision {number}{}", commit.unwrap_or_default())
        });
        let kind = format!("Stage with {}", count(stage.clusters, "cluster"));
        Branch {
            notes: runs.collect(),
            ..Branch::new(&kind, &stage.name).described(state.tone, state.text)
        }
    };
    rollout.status.stages.iter().enumerate().map(step).collect()
}

/// The messages of an unfinished rollout. One that waits for failing pods is a failure.
pub fn notices(rollout: &Rollout, clusters: &[&OnCluster]) -> Markup {
    let status = &rollout.status;
    let is_failing = clusters.iter().any(|it| it.state == State::Unhealthy);
    let tone = rollout.state_with(is_failing).tone;
    let undo = find_condition(&status.conditions, ROLLED_BACK).filter(|it| !it.is_true());
    html! {
        @if !rollout.is_complete() && !rollout.message().is_empty() {
            (parts::notice(tone, shorten(rollout.message(), 1000)))
        }
        @if let Some(it) = undo { (parts::notice(Tone::Warn, shorten(it.cause(), 600))) }
        @if status.phase == Phase::Undone {
            footer {
                "The hub still has the change, and the next revision includes it. Revert or correct it"
                @if status.commits.is_empty() { "." } @else { " in Git." }
            }
        }
    }
}
