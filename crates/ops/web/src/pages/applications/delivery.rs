//! The way of a change: from the source through the stages of a rollout.

use std::cmp::Ordering;

use kogge_api::{condition, find_condition, rollout::Phase};
use kogge_model::text::count;
use kogge_why::OnCluster;
use maud::{Markup, html};

use super::{
    subject::{Rollout, Subject},
    versions,
};
use crate::{
    data::{Row as _, Visit},
    link,
    problem::{Optional as _, Result},
    rows::{GitObject, Status, Tone},
    text::shorten,
    ui::{parts, tree::Branch},
};

/// Empty for a user who may not read the owners.
pub(super) async fn card(visit: &Visit, subject: &Subject<'_>) -> Result<Markup> {
    // The path of a parent still has its variables.
    let Some(row) = subject.rows.iter().max_by_key(|it| it.cluster.is_some()) else {
        return Ok(Markup::default());
    };
    let source = match &row.source {
        Some(key) => visit.get(key).await.optional()?.map(|it| GitObject::of(&it)),
        None => None,
    };
    let mut steps = vec![match &source {
        Some(it) => source_step(subject, it),
        None if row.source.is_some() => Branch::new("Source", "not visible"),
        None => Branch::new("Chart", &row.location),
    }];
    let all = &subject.application.clusters;
    match &subject.rollout {
        Some(rollout) => steps.extend(stages(rollout, all)),
        None => steps.push(step(
            "No stages",
            "All at once",
            &subject.application.status,
            versions(&Vec::from_iter(all)),
        )),
    }
    let rollout = subject.rollout.as_ref().filter(|it| it.holds.is_empty());
    let progress = rollout.filter(|it| it.status.phase != Phase::Complete).and_then(
        |Rollout { status, .. }| {
            Some((
                status_of(status.phase).tone,
                find_condition(&status.conditions, condition::READY)?,
            ))
        },
    );
    let body = html! {
        ol.pipeline { @for it in &steps { (it) } }
        @if let Some(it) = source.as_ref().filter(|it| it.status.tone == Tone::Bad) {
            (parts::notice(Tone::Bad, &it.message))
        }
        @if let Some((tone, ready)) = progress { (parts::notice(tone, shorten(&ready.message, 600))) }
    };
    Ok(parts::card("Delivery", related(subject), body))
}

fn source_step(subject: &Subject<'_>, source: &GitObject) -> Branch {
    let commit = subject.commit(&source.revision);
    let title = commit.map(|it| format!("\n{} ({})", it.subject, it.author)).unwrap_or_default();
    Branch::of(&source.key).described(source.status.tone, source.revisions() + &title)
}

fn stages(rollout: &Rollout, clusters: &[OnCluster]) -> Vec<Branch> {
    let Rollout { status, stages, .. } = rollout;
    let mut steps = Vec::new();
    for (index, stage) in status.stages.iter().enumerate() {
        let state = match index.cmp(&status.current_stage().unwrap_or(index)) {
            Ordering::Less => status_of(Phase::Complete),
            Ordering::Equal => status_of(status.phase),
            Ordering::Greater => Status::new(Tone::Idle, "not yet reached"),
        };
        let members: Vec<_> =
            clusters.iter().filter(|it| stages.get(&it.name) == Some(&stage.name)).collect();
        // A stage may have passed before its pods failed.
        let failed = members.iter().filter(|it| Tone::from(it.state).is_problem()).count();
        let state = if failed > 0 && !state.tone.is_problem() {
            Status::new(Tone::Bad, format!("{}; {failed} not healthy", state.text))
        } else {
            state
        };
        let kind = format!("Stage with {}", count(stage.clusters, "cluster"));
        let named = |number| Some(format!("revision {number}: {}", status.commit_of(number)?));
        let commits: Vec<String> = stage.running().into_iter().filter_map(named).collect();
        let runs = if commits.is_empty() { versions(&members) } else { commits };
        steps.push(step(&kind, &stage.name, &state, runs));
    }
    steps
}

fn step(kind: &str, name: &str, status: &Status, versions: Vec<String>) -> Branch {
    let lines = [vec![status.text.clone()], versions].concat();
    Branch::new(kind, name).described(status.tone, lines.join("\n"))
}

fn status_of(phase: Phase) -> Status {
    let (tone, text) = match phase {
        Phase::Progressing => (Tone::Busy, "rolling out"),
        Phase::Soaking => (Tone::Busy, "soaking"),
        Phase::WaitingForApproval => (Tone::Warn, "waits for an approval"),
        Phase::WaitingForWindow => (Tone::Idle, "waits for a window"),
        Phase::Stopped => (Tone::Bad, "stopped"),
        Phase::Undone => (Tone::Warn, "undone"),
        Phase::Complete => (Tone::Good, "passed"),
    };
    Status::new(tone, text)
}

/// Links to the application that delivers this one, and to the rollout.
fn related(subject: &Subject<'_>) -> Markup {
    let application = &subject.application;
    let writer = application.owners.first().and_then(|first| {
        let is_own = first.application == application.key;
        if is_own { subject.catalog.writers(first).next() } else { Some(&**first) }
    });
    html! {
        @if let Some(it) = writer {
            a.chip href=(link::application(&it.application)) {
                small { "Part of" }
                (it.application.name)
            }
        }
        @if let Some(it) = &subject.rollout {
            a.chip href=(link::to(&it.key)) {
                small { "Rollout" }
                (it.key.name)
            }
        }
    }
}
