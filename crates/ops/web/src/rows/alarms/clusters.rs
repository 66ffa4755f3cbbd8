//! The alarms of the hub and of clusters. Clusters with the same kind of problem share one.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

use kogge_api::{Condition, condition, kind};
use kogge_model::text::{count, list};

use super::{Alarm, Rank, applications::is_down};
use crate::{
    data::{Visit, api::RECOVERY_PATH},
    problem::Result,
    rows::{Catalog, Cluster, Tone, Workload},
};

const MOST_NAMED: usize = 4;

const RECOVERY: &str = "It places, moves and deletes nothing, so no release and no failover \
    happens. The clusters keep running, and this page may lack some of their objects.";

pub(super) async fn recovery(visit: &Visit, clusters: &[Arc<Cluster>]) -> Result<Option<Alarm>> {
    let rights = visit.rights("").await?;
    let found = clusters.iter().find_map(|it| it.recovery.as_ref());
    if found.is_none() && !(clusters.is_empty() && visit.is_recovering().await) {
        return Ok(None);
    }
    let title = "The hub is in recovery".to_owned();
    let mut alarm = Alarm::new(Rank::Recovery, None, title, RECOVERY.to_owned());
    match found.filter(|_| rights.allow_path("post", RECOVERY_PATH)) {
        Some(it) if !it.details().command.is_empty() => {
            alarm.detail += " Its end deletes those, so apply them first. To list them:";
            alarm.command = format!("{} --dry-run", it.details().command);
        }
        _ => alarm.detail += " An administrator ends the recovery.",
    }
    Ok(Some(alarm))
}

/// The contexts of a trial fail for reasons of their own, so only equal messages share an alarm.
pub(super) fn problems(visit: &Visit, catalog: &Catalog, workloads: &[Workload]) -> Vec<Alarm> {
    // A recovery has its own alarm, and holds have their own card.
    const ELSEWHERE: [&str; 3] =
        [condition::HUB_RECOVERING, condition::FAILOVER_HELD, condition::DELETIONS_HELD];
    let mut by_cause = BTreeMap::<(bool, bool, &str, &str), Vec<&Cluster>>::new();
    for it in catalog.clusters.iter().filter(|it| it.status.tone.is_problem()) {
        let cause = it.problem.as_ref().map_or("", |it| &it.kind);
        if !ELSEWHERE.contains(&cause) {
            let message = it.problem.as_ref().filter(|_| visit.trial().is_some());
            let message = message.map_or("", Condition::cause);
            by_cause.entry((!it.is_dead, it.is_ready, cause, message)).or_default().push(it);
        }
    }
    let alarms = by_cause.values().map(|it| of_clusters(it, catalog, workloads));
    alarms.chain(catalog.clusters.is_empty().then(|| silence(workloads)).flatten()).collect()
}

fn of_clusters(clusters: &[&Cluster], catalog: &Catalog, workloads: &[Workload]) -> Alarm {
    let first = clusters[0];
    let names: BTreeSet<&str> = clusters.iter().map(|it| it.name.as_str()).collect();
    let is_down = first.status.tone == Tone::Bad;
    let state = &first.status.text;
    let title = match (clusters.len(), is_down) {
        (1, true) => format!("Cluster {} is {state}", first.name),
        (1, false) => format!("Cluster {}: {state}", first.name),
        (number, true) => format!("{number} clusters are {state}: {}", list(&names, MOST_NAMED)),
        (number, false) => format!("{number} clusters: {state} ({})", list(&names, MOST_NAMED)),
    };
    let subject = (clusters.len() == 1).then(|| kind::CLUSTER.key("", &first.name));
    let cause = first.problem.as_ref().map_or("", Condition::cause).to_owned();
    // A cluster that waits for its first agent harms nobody.
    let is_used = |it: &Workload| it.shares().iter().any(|share| names.contains(share.cluster()));
    if is_down && (first.is_dead || workloads.iter().any(is_used)) {
        let detail = format!("{}\n{cause}", harm(&names, catalog, workloads));
        Alarm::new(Rank::ClusterDown, subject, title, detail)
    } else {
        Alarm::new(Rank::Warning, subject, title, cause)
    }
}

fn harm(clusters: &BTreeSet<&str>, catalog: &Catalog, workloads: &[Workload]) -> String {
    let is_there = |it: &&Workload| clusters.iter().any(|name| it.on(name).is_some());
    let there: Vec<&Workload> = workloads.iter().filter(is_there).collect();
    let down = there.iter().filter(|it| is_down(catalog, it));
    let down: Vec<_> = down.map(|it| format!("{}/{}", it.key().namespace, it.key().name)).collect();
    let placed = count(there.len(), "workload");
    match down.len() {
        _ if there.is_empty() => "No workload is placed there.".to_owned(),
        0 => format!("This affects {placed}. Other clusters have a ready copy of each."),
        _ => {
            format!("This affects {placed}. No ready copy is left of {}.", list(&down, MOST_NAMED))
        }
    }
}

/// A user who may not list clusters sees only that the reports of their workloads are missing.
fn silence(workloads: &[Workload]) -> Option<Alarm> {
    let shares = workloads.iter().flat_map(Workload::shares).filter(|it| it.is_unknown);
    let names: BTreeSet<&str> = shares.map(|it| it.report.name.as_str()).collect();
    let title = format!("No report from {}", list(&names, MOST_NAMED));
    let detail = "The health of your workloads there is unknown.".to_owned();
    (!names.is_empty()).then(|| Alarm::new(Rank::ClusterDown, None, title, detail))
}
