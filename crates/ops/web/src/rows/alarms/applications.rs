//! The alarms of workloads, applications, sources and rollouts.
//!
//! A crash also fails its release, the owners above it and its rollout, and a broken source fails all
//! its users. So the innermost failure has the alarm.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

use kogge_api::rollout::Phase;
use kogge_model::{
    ObjectKey,
    text::{count, list},
};
use kogge_why::State;

use super::{Alarm, Rank};
use crate::rows::{Application, Catalog, GitObject, Rollout, Share, Tone, Workload};

const MOST_NAMED: usize = 3;

pub(super) fn problems(
    catalog: &Catalog,
    applications: &[Application],
    workloads: &[Workload],
    sources: &[Arc<GitObject>],
) -> Vec<Alarm> {
    let mut by_cause = BTreeMap::<ObjectKey, Alarm>::new();
    let mut add = |alarm: Alarm| {
        let Some(cause) = alarm.subject.clone() else { return };
        if by_cause.get(&cause).is_none_or(|known| alarm.rank < known.rank) {
            by_cause.insert(cause, alarm);
        }
    };
    workloads.iter().filter_map(|it| of_workload(catalog, it)).for_each(&mut add);
    let mut broken = BTreeSet::new();
    for source in sources.iter().filter(|it| it.status.tone == Tone::Bad) {
        let alarm = of_source(source, applications);
        broken.extend(alarm.subject.clone());
        add(alarm);
    }
    let has_source = |it: &&Application| it.source().is_none_or(|key| !broken.contains(key));
    applications.iter().filter(has_source).filter_map(of_application).for_each(&mut add);
    let mut all: Vec<Alarm> = by_cause.into_values().collect();
    let named: BTreeSet<_> =
        all.iter().filter_map(|it| Some(it.rollout.as_ref()?.key.clone())).collect();
    all.extend(
        catalog.rollouts.iter().filter(|it| !named.contains(&it.key)).filter_map(of_rollout),
    );
    all
}

/// Whether a workload has no ready pod in production, or on any cluster if it has no stages. A Job is
/// never down, and neither is a workload that has only reached earlier stages.
pub(super) fn is_down(catalog: &Catalog, workload: &Workload) -> bool {
    let rollout = catalog.rollout_of_workload(workload);
    let counts =
        |it: &&Share| rollout.and_then(|own| catalog.is_last(own, it.cluster())) != Some(false);
    let serves =
        |it: &Share| !it.tone().is_problem() || !it.is_unknown && it.report.ready > Some(0);
    let mut counted = workload.shares().iter().filter(counts).peekable();
    workload.key().group != "batch" && counted.peek().is_some() && !counted.any(serves)
}

/// A workload without stages of its own is in production where all other rollouts end.
fn is_production(catalog: &Catalog, own: Option<&Arc<Rollout>>, cluster: &str) -> bool {
    own.and_then(|it| catalog.is_last(it, cluster)).unwrap_or_else(|| {
        catalog.rollouts.iter().filter_map(|it| catalog.is_last(it, cluster)).min() == Some(true)
    })
}

fn of_workload(catalog: &Catalog, workload: &Workload) -> Option<Alarm> {
    let key = workload.key();
    let failing: Vec<&Share> =
        workload.shares().iter().filter(|it| it.tone() == Tone::Bad).collect();
    if failing.is_empty() && workload.status.tone != Tone::Bad {
        return None;
    }
    let rollout = catalog.rollout_of_workload(workload);
    let in_production = failing.iter().find(|it| is_production(catalog, rollout, it.cluster()));
    let (rank, verb) = match in_production {
        _ if is_down(catalog, workload) => (Rank::Outage, "is down"),
        Some(_) => (Rank::Production, "fails"),
        None => (Rank::Failure, "fails"),
    };
    let worst = in_production.or(failing.first());
    let subject = catalog.owner_of(key).map_or(key, |it| &it.application);
    let symptom = worst.map_or_else(|| workload.status.text.clone(), |it| symptom(it));
    let stage = worst.zip(rollout).and_then(|(it, own)| catalog.stage_of(own, it.cluster()));
    let title = format!("{} {verb}{}", subject.name, on(failing.iter().map(|it| it.cluster())));
    let detail = format!("{} {}: {symptom}", key.kind, key.name);
    Some(Alarm {
        stage: stage.unwrap_or_default().to_owned(),
        rollout: rollout.cloned(),
        ..Alarm::new(rank, Some(subject.clone()), title, detail)
    })
}

pub(super) fn symptom(share: &Share) -> String {
    let cause = Some(share.report.message.as_str()).filter(|it| !it.is_empty());
    let cause = cause.unwrap_or(share.state());
    match (share.report.ready, share.desired) {
        (Some(ready), Some(desired)) if ready < desired => {
            format!("{cause}; {ready} of {desired} pods ready")
        }
        (Some(1..), _) => format!("{cause}; its other pods still serve"),
        _ => cause.to_owned(),
    }
}

/// The instances of a source share the alarm of its plain name.
fn of_source(source: &GitObject, applications: &[Application]) -> Alarm {
    let mut key = source.key.clone();
    let suffix = source.cluster.as_ref().map_or(0, |it| it.len() + 1);
    key.name.truncate(key.name.len().saturating_sub(suffix));
    let users = applications.iter().filter(|it| it.source() == Some(&key)).count();
    let title = format!("Source {} fails, and holds up {}", key.name, count(users, "application"));
    Alarm::new(Rank::Delivery, Some(key), title, source.message.clone())
}

fn of_application(application: &Application) -> Option<Alarm> {
    let Application { key, clusters, fault, failed_parts, status, .. } = application;
    let failing: Vec<_> = clusters.iter().filter(|it| it.state == State::Unhealthy).collect();
    let is_held = application.on_hub().is_some_and(|it| !it.has_failed_run);
    let (rank, detail) = match (failing.first(), fault) {
        _ if !failed_parts.is_empty() => return None,
        (Some(first), _) => (Rank::Delivery, &first.message),
        (None, Some(fault)) if status.tone == Tone::Bad => (Rank::Delivery, &fault.text),
        (None, Some(fault)) if fault.tone.is_problem() && !is_held => (Rank::Warning, &fault.text),
        _ => return None,
    };
    let title = format!("{} fails{}", key.name, on(failing.iter().map(|it| it.name.as_str())));
    let alarm = Alarm::new(rank, Some(key.clone()), title, detail.clone());
    Some(Alarm { rollout: application.rollout.clone(), ..alarm })
}

fn of_rollout(rollout: &Arc<Rollout>) -> Option<Alarm> {
    let state = rollout.state();
    let rank = match state.tone {
        Tone::Bad => Rank::Delivery,
        _ if rollout.status.phase == Phase::Undone => Rank::Warning,
        _ => return None,
    };
    let title = format!("Rollout {}: {}", rollout.key.name, state.text);
    Some(Alarm::new(rank, Some(rollout.key.clone()), title, rollout.message().to_owned()))
}

/// Returns ` on a, b`, or nothing without clusters.
pub(super) fn on<'a>(clusters: impl Iterator<Item = &'a str>) -> String {
    let names = list(clusters, MOST_NAMED);
    if names.is_empty() { names } else { format!(" on {names}") }
}
