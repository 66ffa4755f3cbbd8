//! Chooses the version for a cluster, and gives the reasons.

use super::{
    observe::{Observed, State},
    plan::Level,
};
use crate::versions::{Minor, Support};

/// Returns the version and its reasons. The version is never older than the cluster's.
pub fn choose(
    observed: &Observed,
    cluster: &State,
    wanted: Option<Minor>,
    is_canary: bool,
) -> (Minor, Vec<String>) {
    let current = cluster.version;
    let (to, mut reasons) = match wanted {
        Some(it) if it < current => {
            (current, vec![format!("The cluster is past {it}, and Kubernetes has no downgrades.")])
        }
        Some(it) => (it, vec![format!("You have chosen {it}.")]),
        None => recommend(observed, cluster, is_canary),
    };
    if to != current {
        reasons.push(support(observed, current).sentence(current));
    }
    reasons.push(support(observed, to).sentence(to));
    (to, reasons)
}

fn support(observed: &Observed, minor: Minor) -> Support {
    observed.tables.calendar.support(minor, observed.today)
}

fn recommend(observed: &Observed, cluster: &State, is_canary: bool) -> (Minor, Vec<String>) {
    let current = cluster.version;
    let Some((best, reason)) = best(observed, is_canary) else {
        let reason = "No version in the calendar has 90 days of support left. Set --to.";
        return (current, vec![reason.to_owned()]);
    };
    if best < current {
        let reason = format!("The cluster is ahead of the recommended version, {best}.");
        return (current, vec![reason]);
    }
    let blockers = cluster.removals.iter().filter(|(_, obstacle)| obstacle.level == Level::Blocker);
    let blocked = blockers.map(|(minor, _)| *minor).filter(|it| current < *it && *it <= best).min();
    match blocked.filter(|it| support(observed, it.previous()).lasts()) {
        Some(it) => {
            let cause = format!("{it} removes an API that is in use. --to {it} lists the uses.");
            (it.previous(), vec![reason, cause])
        }
        None => (best, vec![reason]),
    }
}

/// The version for a cluster that nothing holds back.
fn best(observed: &Observed, is_canary: bool) -> Option<(Minor, String)> {
    let released = observed.tables.calendar.released(observed.today);
    let lasting: Vec<Minor> = released.filter(|it| support(observed, *it).lasts()).collect();
    let newest = *lasting.first()?;
    let running = observed.versions.iter().filter(|it| **it == newest).count();
    let fleet = observed.versions.len();
    Some(match lasting.get(1) {
        _ if is_canary => (newest, format!("The first ring tries the newest version, {newest}.")),
        _ if running * 2 > fleet => {
            (newest, format!("Most clusters run {newest}: {running} of {fleet}."))
        }
        Some(second) => (
            *second,
            format!("{second} is the second newest version, and has had more fixes than {newest}."),
        ),
        None => (newest, format!("No other version than {newest} has 90 days of support left.")),
    })
}
