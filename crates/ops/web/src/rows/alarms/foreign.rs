//! The alarms of other tools' applications, and of workloads that kogge has not deployed.

use std::collections::BTreeMap;

use jiff::Timestamp;
use kogge_api::kind::CLUSTER;
use kogge_model::{ObjectKey, text::count};
use kogge_why::{
    State,
    foreign::{Application, JudgedWorkload, Outcome, Run},
};

use super::{
    Alarm, Rank,
    applications::{on, symptom},
};
use crate::rows::{Foreign, Share, foreign::short_revisions};

/// Adds one alarm for each failing application, and for each failing workload without one. `listed` has
/// the workloads that no other alarm covers.
pub fn add_foreign(
    alarms: &mut Vec<Alarm>,
    foreign: &Foreign,
    listed: &[&JudgedWorkload],
    now: Timestamp,
) {
    let mut all = Vec::new();
    for (key, runs) in foreign.applications() {
        all.extend(of_application(foreign, key, &runs, now));
    }
    let mut unowned = BTreeMap::<_, Vec<_>>::new();
    for workload in listed.iter().filter(|it| it.owner.is_none()) {
        unowned.entry(&workload.key).or_default().push(*workload);
    }
    all.extend(unowned.iter().filter_map(|(key, copies)| of_workload(key, copies)));
    alarms.extend(all.into_iter().map(|it| Alarm { is_foreign: true, ..it }));
    alarms.sort_by_key(|it| it.rank);
}

/// A warning for each cluster that may have failures which the user cannot see.
pub fn unread(foreign: &Foreign) -> impl Iterator<Item = Alarm> {
    let skipped = foreign.skipped().map(|(clusters, text)| {
        let title = format!("The workloads of {} were not read", count(clusters, "cluster"));
        Alarm::new(Rank::Warning, None, title, text)
    });
    skipped.chain(foreign.failures().map(|(cluster, text)| {
        let title = format!("Some objects of {cluster} cannot be read");
        Alarm::new(Rank::Warning, Some(CLUSTER.key("", cluster)), title, text)
    }))
}

fn of_application(
    foreign: &Foreign,
    key: &ObjectKey,
    runs: &[&Run],
    now: Timestamp,
) -> Option<Alarm> {
    // A child application that fails has an alarm of its own.
    let has_pods = |run: &Run| run.live.state == State::Unhealthy && !run.is_inherited;
    let fails = |run: &Run| has_pods(run) || run.status.outcome == Outcome::Failed;
    let failing: Vec<_> = runs.iter().filter(|it| fails(it)).collect();
    let with_pods = failing.iter().find(|it| has_pods(it));
    let worst = with_pods.or(failing.first())?;
    let mut copies = BTreeMap::<_, Vec<_>>::new();
    for workload in runs.iter().flat_map(|it| &it.workloads) {
        let workload = &foreign.judged.workloads[*workload];
        copies.entry(&workload.key).or_default().push(workload);
    }
    let (rank, verb) = match with_pods {
        Some(_) if copies.values().any(|it| is_down(it)) => (Rank::Outage, "is down"),
        Some(_) => (Rank::Failure, "fails"),
        None => (Rank::Delivery, "fails"),
    };
    let mut detail = worst.report(now);
    if with_pods.is_some() {
        detail = format!("{}. {detail}", worst.live.message);
    }
    // A run fails for the newest revision, which the cluster may lack.
    let Application { revisions, newest, .. } = &*worst.application;
    let revisions = if with_pods.is_none() && !newest.is_empty() { newest } else { revisions };
    if !revisions.is_empty() {
        detail = format!("At {}: {detail}", short_revisions(revisions));
    }
    let clusters = on(failing.iter().map(|it| it.runs_on.as_deref().unwrap_or("another cluster")));
    Some(Alarm::new(rank, Some(key.clone()), format!("{} {verb}{clusters}", key.name), detail))
}

fn of_workload(key: &ObjectKey, copies: &[&JudgedWorkload]) -> Option<Alarm> {
    let reports = copies.iter().map(|it| &it.report);
    let failing: Vec<_> = reports.filter(|it| it.state == State::Unhealthy).collect();
    let detail = symptom(&Share::of_instance((*failing.first()?).clone(), Vec::new()));
    let (rank, verb) =
        if is_down(copies) { (Rank::Outage, "is down") } else { (Rank::Failure, "fails") };
    let title = format!("{} {verb}{}", key.name, on(failing.iter().map(|it| it.name.as_str())));
    Some(Alarm::new(rank, Some(key.clone()), title, detail))
}

/// Whether a workload fails on all its clusters, and has no ready pod. A Job has no such count.
fn is_down(copies: &[&JudgedWorkload]) -> bool {
    copies.iter().all(|it| it.report.state == State::Unhealthy && it.report.ready == Some(0))
}
