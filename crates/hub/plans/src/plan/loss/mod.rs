//! Predicts the loss or the drain of clusters, with the planners of failover and placement.
//!
//! This file chooses the clusters and asks the guard. `workloads` moves the templates, and `capacity`
//! counts the capacity that they take. The invariants are in docs/internals/failover.md.

mod capacity;
mod environment;
mod instances;
mod names;
mod workloads;

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

use kogge_api::{
    Condition, condition, find_condition,
    fleet::{Cluster, has_property, property, select_clusters},
};
use kogge_apiserver::User;
use kogge_controllers::failover::observed_cluster;
use kogge_model::{text::list, well_known::CORDON_TAINT};
use kogge_placement::{
    cluster::Taint,
    failover::{Fleet, Link, Millis, ObservedCluster, PeerState, Settings, TimedTaint, assess},
};
use kogge_plan::{HubLocations, Impact, Loss, Plan, Remark, Request};
use kogge_state::{
    HubState,
    ahead::drain_refusal,
    kinds::{cluster_key, stored_cluster},
};

use self::workloads::{Outage, Workloads, YEAR};
use super::{PlanError, RawObject, reader::Reader};

/// The annotation of a workload whose owner accepts that it does not survive a loss.
const MAY_FAIL: &str = "kogge.dev/may-fail";

const MOST_NAMED: usize = 5;

pub async fn plan(
    live: &HubState,
    user: &User,
    request: &Request<RawObject>,
) -> Result<Plan, PlanError> {
    let reader = Reader { live: live.clone(), copy: live.clone(), user: user.clone() };
    if !reader.may("list", &cluster_key("")) {
        return Err(PlanError::Forbidden("you may not list the clusters".to_owned()));
    }
    let stored: Vec<Arc<Cluster>> = live
        .policies
        .clusters()
        .iter()
        .filter_map(|it| stored_cluster(&live.hub.cache, &it.name))
        .collect();
    let all: Vec<&Cluster> = stored.iter().map(AsRef::as_ref).collect();
    let mut plan = Plan::default();
    let now = (live.hub.now)().as_millisecond();
    let observed = observe(&all, now);
    let mut workloads = Workloads::new(&reader);
    let cases = match request {
        Request::Loss(terms) | Request::Drain(terms) => vec![terms.clone()],
        _ => every_loss(&all).into_iter().map(|it| vec![it]).collect(),
    };
    let is_drain = matches!(request, Request::Drain(_));
    // A drain leaves the hub running.
    let hubs =
        live.hub.locations.get().filter(|_| !is_drain).map(|read| read()).unwrap_or_default();
    plan.warnings.extend(unknown_location(&hubs, &cases).filter(|_| !is_drain));
    let mut known = BTreeMap::new();
    for terms in cases {
        // A region may have only a hub or a member of etcd.
        let mut of_clusters = terms.clone();
        of_clusters.retain(|term| !hubs.has(term) || all.iter().any(|it| has_property(it, term)));
        let mut named = of_clusters.iter().filter_map(|it| stored_cluster(&live.hub.cache, it));
        if let Some(cluster) = named.find(|it| it.spec.is_read_only()) {
            let name = &cluster.metadata.name;
            let why = format!("cluster {name} is read-only, so nothing of the fleet would move");
            return Err(PlanError::Invalid(why));
        }
        let selected = select_clusters(&all, &of_clusters).map_err(PlanError::Invalid)?;
        if is_drain && let Some(why) = selected.iter().find_map(|it| drain_refusal(&it.metadata)) {
            return Err(PlanError::Invalid(why));
        }
        let (lost, spared): (Vec<_>, Vec<_>) =
            selected.into_iter().partition(|it| is_drain || is_lost(it, &terms));
        if !spared.is_empty() {
            let names = list(spared.iter().map(|it| &it.metadata.name), MOST_NAMED);
            let why = format!(
                "these clusters have further zones, whose capacity is not checked: {names}"
            );
            plan.warnings.push(Remark::new(&terms.join(","), why));
        }
        let names = lost.iter().map(|it| it.metadata.name.clone()).collect();
        let hub_lost = hubs.why_lost(&terms, &names);
        let loss =
            known.entry((names, hub_lost.is_none())).or_insert_with_key(|(lost, has_hub)| {
                let (fleet, held) = if is_drain {
                    drained(&observed, lost, now)
                } else {
                    dead(&observed, lost, now)
                };
                let outage = Outage { fleet: &fleet, lost, has_hub: *has_hub };
                let held = held.filter(|_| outage.has_hub);
                let mut loss = Loss { held, ..workloads.without(outage, is_drain, now) };
                if matches!(request, Request::Resilience) {
                    loss.moves.clear();
                    loss.names.clear();
                    loss.stranded.retain(|it| it.impact != Impact::Covered);
                }
                loss
            });
        plan.losses.push(Loss { subject: terms.join(","), hub_lost, ..loss.clone() });
        // The time limit of the plan needs a turn.
        tokio::task::yield_now().await;
    }
    plan.incomplete = workloads.hides_any;
    for (object, workload) in &workloads.parted {
        let why = format!(
            "it would go to other clusters than {workload}; to keep them together, select both with one policy"
        );
        plan.warnings.push(Remark::new(object, why));
    }
    if !workloads.unmeasured.is_empty() {
        let why = "the capacity is unknown, so everything counts as fitting there";
        plan.warnings.push(Remark::new(&list(&workloads.unmeasured, MOST_NAMED), why));
    }
    Ok(plan)
}

fn unknown_location(hubs: &HubLocations, cases: &[Vec<String>]) -> Option<Remark> {
    let flags: BTreeSet<_> = cases.iter().flatten().flat_map(|it| hubs.missing_flags(it)).collect();
    let why = format!(
        "its location is unknown, so the plan assumes that it survives; start the hub with {}",
        list(&flags, MOST_NAMED)
    );
    (!flags.is_empty()).then(|| Remark::new(&"the hub", why))
}

/// The terms for each region, each zone and each cluster.
fn every_loss(all: &[&Cluster]) -> Vec<String> {
    let terms = |key: &str| -> BTreeSet<String> {
        all.iter().flat_map(|it| property(it, key)).map(|it| format!("{key}={it}")).collect()
    };
    let names = all.iter().map(|it| it.metadata.name.clone());
    terms("region").into_iter().chain(terms("zone")).chain(names).collect()
}

/// A cluster outlives the loss of some of its zones.
fn is_lost(cluster: &Cluster, terms: &[String]) -> bool {
    let (zones, others): (Vec<_>, Vec<_>) = terms.iter().partition(|it| it.starts_with("zone="));
    let is_named =
        |zone: &str| zones.iter().any(|it| kogge_model::glob::matches(&it["zone=".len()..], zone));
    others.iter().any(|it| has_property(cluster, it))
        || property(cluster, "zone").into_iter().all(is_named)
}

/// The condition `Dead` stands for the votes of the gossip.
fn observe(all: &[&Cluster], now: Millis) -> Vec<ObservedCluster> {
    let observe = |cluster: &&Cluster| {
        let is_dead = find_condition(&cluster.status.conditions, condition::DEAD)
            .is_some_and(Condition::is_true);
        let votes = if is_dead {
            PeerState::Dead { since: now, observers: Vec::new() }
        } else {
            PeerState::Unobserved
        };
        observed_cluster(now, 0, cluster, votes)
    };
    all.iter().map(observe).collect()
}

/// Returns the fleet after an approval, and the reason why it needs one.
fn dead(
    observed: &[ObservedCluster],
    lost: &BTreeSet<String>,
    now: Millis,
) -> (Fleet, Option<String>) {
    let mut all = observed.to_vec();
    let settings = Settings::default();
    for it in all.iter_mut().filter(|it| lost.contains(&it.name)) {
        it.link = Link::Unreachable;
        it.peer_state = PeerState::Dead { since: now, observers: Vec::new() };
        it.since = now - it.dead_after.filter(|time| *time < YEAR).unwrap_or(0);
    }
    let fleet = assess(now, &all, false, &settings);
    let held = lost.iter().find_map(|it| fleet.clusters.get(it)?.held).map(|it| it.to_string());
    if held.is_none() {
        return (fleet, None);
    }
    for it in &mut all {
        it.approved = true;
    }
    (assess(now, &all, false, &settings), held)
}

fn drained(
    observed: &[ObservedCluster],
    names: &BTreeSet<String>,
    now: Millis,
) -> (Fleet, Option<String>) {
    let taint = Taint::evicting(CORDON_TAINT);
    let mut all = observed.to_vec();
    for it in all.iter_mut().filter(|it| names.contains(&it.name)) {
        it.taints.push(TimedTaint { taint: taint.clone(), since: Some(now), policy: None });
    }
    (assess(now, &all, false, &Settings::default()), None)
}
