//! Decides which clusters are healthy, unreachable or dead. Sets their taints and applies the
//! guard, which stops failover while much of the fleet fails at once.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;

use kogge_model::well_known::{CORDON_TAINT, NOT_READY_TAINT, UNREACHABLE_TAINT};

use super::{Millis, Settings};
use crate::cluster::Taint;

/// The state of the hub's own connection to a cluster.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Link {
    Ready,
    /// The cluster or an agent on its nodes answers, but reports that it is not ready.
    NotReady,
    Unreachable,
    /// The hub has just started and has no answer yet.
    Unknown,
}

/// The state of a cluster as the other members of the gossip observe it.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub enum PeerState {
    /// No member observes the cluster.
    #[default]
    Unobserved,
    Alive,
    /// The API server answers, but no agent reports, although another one should have taken over.
    /// The cluster may have lost all its nodes.
    OnlyApi {
        /// The time in which another agent takes over.
        takeover: Millis,
    },
    Dead {
        since: Millis,
        observers: Vec<String>,
    },
}

/// A taint and the time when it was added. Users may leave out the time.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct TimedTaint {
    pub taint: Taint,
    pub since: Option<Millis>,
    /// The ClusterTaintPolicy that has added it.
    pub policy: Option<String>,
}

impl TimedTaint {
    pub fn is_drain(&self) -> bool {
        self.taint.key == CORDON_TAINT && self.taint.evicts()
    }
}

/// The hub's knowledge of one cluster.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ObservedCluster {
    pub name: String,
    pub link: Link,
    /// When the link entered its state.
    pub since: Millis,
    pub peer_state: PeerState,
    pub taints: Vec<TimedTaint>,
    /// Replaces [`Settings::dead_after`] for this cluster. A longer time also binds its observers.
    pub dead_after: Option<Millis>,
    /// Set if an earlier assessment held the cluster.
    pub held: Option<HoldReason>,
    /// A user approved the failover of the cluster. Unless it is ready, it then counts as dead.
    pub approved: bool,
    /// The cluster is leaving the fleet and is ignored here.
    pub leaving: bool,
}

impl Assessment {
    /// Whether workloads leave the cluster.
    pub fn evicts(&self) -> bool {
        self.taints.iter().any(|it| it.taint.evicts())
    }
}

impl ObservedCluster {
    fn dead_taint(&self) -> Option<&TimedTaint> {
        self.taints.iter().find(|it| has(&it.taint, UNREACHABLE_TAINT, "NoExecute"))
    }

    /// The time since which a ClusterTaintPolicy evicts workloads. The guard counts that as a failure.
    fn evicting_since(&self) -> Option<Millis> {
        let evicts = |it: &&TimedTaint| it.policy.is_some() && it.taint.evicts();
        self.taints.iter().filter(evicts).map(|it| it.since.unwrap_or(self.since)).max()
    }
}

/// Why an earlier assessment held a cluster.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum HoldReason {
    /// Too many clusters failed at once. Ends when the cluster returns or a user approves.
    Majority,
    /// The hub was cut off. Ends by itself when all clusters have had time to answer again.
    CutOff,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ClusterHealth {
    Healthy { since: Millis },
    NotReady,
    Unreachable { since: Millis },
    Dead { since: Millis, by: DeclaredBy },
    Unknown,
}

/// The observers that declared a cluster dead.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum DeclaredBy {
    Observers(Vec<String>),
    Hub,
    Administrator,
}

/// Why no workload leaves a dead cluster without approval.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Guard {
    /// The hub reaches no cluster, or the other members report it as cut off.
    CutOff,
    /// The hub was cut off until now, and the clusters may need a moment to answer.
    JustBack,
    Majority {
        failed: usize,
        total: usize,
    },
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Assessment {
    pub health: ClusterHealth,
    /// All taints that the cluster should have, including those set by others.
    pub taints: Vec<TimedTaint>,
    pub held: Option<Guard>,
    /// Whether an approval applies. If false, the approval is to be removed from the Cluster.
    pub approved: bool,
    /// The time at which the hub declares an unreachable cluster dead, unless it answers.
    pub dead_at: Option<Millis>,
}

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Fleet {
    pub clusters: BTreeMap<String, Assessment>,
    pub guard: Option<Guard>,
    /// The time of the next change that needs no event.
    pub next_check: Option<Millis>,
}

impl fmt::Display for Guard {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::CutOff => f.write_str("the hub itself is cut off from the clusters"),
            Self::JustBack => f.write_str(
                "the hub was cut off until a moment ago and waits for the clusters to answer",
            ),
            Self::Majority { failed, total } => {
                write!(
                    f,
                    "{failed} of {total} clusters have failed, which suggests a network fault"
                )
            }
        }
    }
}

impl fmt::Display for DeclaredBy {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Observers(names) => write!(f, "was declared dead by {}", names.join(", ")),
            Self::Hub => {
                f.write_str("was declared dead by the hub alone, which could not reach it")
            }
            Self::Administrator => f.write_str("was declared dead by an administrator"),
        }
    }
}

/// Assesses every cluster. `cut_off` is true if other members report the hub as cut off.
pub fn assess(
    now: Millis,
    clusters: &[ObservedCluster],
    cut_off: bool,
    settings: &Settings,
) -> Fleet {
    let staying: Vec<&ObservedCluster> = clusters.iter().filter(|it| !it.leaving).collect();
    let health: Vec<ClusterHealth> = staying.iter().map(|it| health(now, it, settings)).collect();
    let guard = guard(now, &staying, &health, cut_off, settings);
    let reached = |it: &&&ObservedCluster| matches!(it.link, Link::Ready | Link::NotReady);
    let reconnected = staying.iter().filter(reached).map(|it| it.since).min();
    let all_back = reconnected.map(|it| it + settings.reconnect_time).filter(|it| now < *it);
    let mut fleet = Fleet { guard, ..Fleet::default() };
    for (cluster, health) in staying.iter().zip(health) {
        let dead_at = match health {
            ClusterHealth::Unreachable { since } if cluster.peer_state != PeerState::Alive => {
                Some(since + dead_after(cluster, settings))
            }
            _ => None,
        };
        if let Some(at) = dead_at {
            fleet.next_check = Some(earliest(fleet.next_check, at));
        }
        let has_failed =
            matches!(health, ClusterHealth::Dead { .. }) || cluster.evicting_since().is_some();
        let held = guard
            .filter(|_| has_failed && !cluster.approved)
            .or_else(|| still_held(cluster, has_failed, &staying, all_back.is_some()));
        if held == Some(Guard::JustBack)
            && let Some(at) = all_back
        {
            fleet.next_check = Some(earliest(fleet.next_check, at));
        }
        let taints = taints(now, cluster, &health);
        let approved = cluster.approved && has_failed;
        let assessment = Assessment { health, taints, held, approved, dead_at };
        fleet.clusters.insert(cluster.name.clone(), assessment);
    }
    fleet
}

pub(super) fn earliest(one: Option<Millis>, other: Millis) -> Millis {
    one.map_or(other, |it| it.min(other))
}

fn dead_after(cluster: &ObservedCluster, settings: &Settings) -> Millis {
    match cluster.peer_state {
        // Kubernetes needs more than one `dead_after` to replace the pods of a lost node.
        PeerState::OnlyApi { takeover } => {
            cluster.dead_after.unwrap_or(3 * settings.dead_after).max(takeover)
        }
        _ => cluster.dead_after.unwrap_or(settings.dead_after),
    }
}

/// An approval makes a cluster dead that has failed in any way.
fn health(now: Millis, observed: &ObservedCluster, settings: &Settings) -> ClusterHealth {
    let found = evident_health(now, observed, settings);
    let lacks_evidence = match found {
        ClusterHealth::NotReady | ClusterHealth::Unreachable { .. } => true,
        // The approval's own taint has kept the cluster dead.
        ClusterHealth::Dead { by: DeclaredBy::Hub, .. } => {
            now - observed.since < dead_after(observed, settings)
        }
        _ => false,
    };
    if !(observed.approved && lacks_evidence) {
        return found;
    }
    let since = observed.dead_taint().and_then(|it| it.since).unwrap_or(now);
    ClusterHealth::Dead { since, by: DeclaredBy::Administrator }
}

/// A cluster that the hub or another member reaches is alive, whatever others report.
fn evident_health(now: Millis, observed: &ObservedCluster, settings: &Settings) -> ClusterHealth {
    let dead_taint = observed.dead_taint();
    let patience = observed.dead_after.filter(|time| settings.dead_after < *time);
    let is_spared =
        dead_taint.is_none() && patience.is_some_and(|time| now - observed.since < time);
    match (observed.link, &observed.peer_state) {
        (Link::Ready, _) => ClusterHealth::Healthy { since: observed.since },
        (Link::NotReady, _) => ClusterHealth::NotReady,
        (Link::Unreachable, _) if is_spared => ClusterHealth::Unreachable { since: observed.since },
        (Link::Unknown, _) if is_spared => ClusterHealth::Unknown,
        (_, PeerState::Dead { since, observers }) => {
            let declared = if patience.is_some() { now } else { *since };
            // The taint keeps the time of the first declaration.
            let since = dead_taint.and_then(|it| it.since).unwrap_or(declared);
            ClusterHealth::Dead { since, by: DeclaredBy::Observers(observers.clone()) }
        }
        (Link::Unreachable, PeerState::Alive) => {
            ClusterHealth::Unreachable { since: observed.since }
        }
        (Link::Unreachable, PeerState::Unobserved | PeerState::OnlyApi { .. }) => {
            match dead_taint {
                Some(taint) => {
                    ClusterHealth::Dead { since: taint.since.unwrap_or(now), by: DeclaredBy::Hub }
                }
                None if dead_after(observed, settings) <= now - observed.since => {
                    ClusterHealth::Dead { since: now, by: DeclaredBy::Hub }
                }
                None => ClusterHealth::Unreachable { since: observed.since },
            }
        }
        (Link::Unknown, _) => ClusterHealth::Unknown,
    }
}

/// Returns why nothing may move, if too much of the fleet has failed at once.
///
/// Healthy and unknown clusters count, and those that failed within [`Settings::outage_window`].
/// A cluster whose failover was approved still counts as failed when the next one fails.
fn guard(
    now: Millis,
    clusters: &[&ObservedCluster],
    health: &[ClusterHealth],
    cut_off: bool,
    settings: &Settings,
) -> Option<Guard> {
    let mut failed = 0;
    let mut total = 0;
    let mut reached = 0;
    for (cluster, health) in clusters.iter().zip(health) {
        let lost = match health {
            ClusterHealth::Dead { since, .. } => Some(*since),
            ClusterHealth::Unreachable { since } if cluster.peer_state != PeerState::Alive => {
                Some(*since)
            }
            _ => None,
        };
        let evicting = cluster.evicting_since();
        let lost = lost.max(evicting);
        let held = cluster.held.is_some_and(|it| it == HoldReason::Majority || evicting.is_some());
        let is_recent = lost.is_some_and(|it| held || now - it <= settings.outage_window);
        // A drained cluster is expected to go away.
        let counts =
            lost.is_none() || is_recent && !cluster.taints.iter().any(TimedTaint::is_drain);
        failed += usize::from(counts && lost.is_some());
        total += usize::from(counts);
        reached += usize::from(matches!(cluster.link, Link::Ready | Link::NotReady));
    }
    if cut_off || (total > 1 && reached == 0) {
        return Some(Guard::CutOff);
    }
    let too_many = total < 2 * failed || (total > 2 && total <= 2 * failed);
    too_many.then_some(Guard::Majority { failed, total })
}

/// Returns why a cluster that was held stays held, although the guard no longer applies.
///
/// After a majority failed, each dead cluster needs approval, even if others have returned. After
/// the hub was cut off, a cluster is held only until all have had time to answer.
fn still_held(
    cluster: &ObservedCluster,
    has_failed: bool,
    all: &[&ObservedCluster],
    is_just_back: bool,
) -> Option<Guard> {
    match cluster.held.filter(|_| has_failed && !cluster.approved)? {
        HoldReason::CutOff => is_just_back.then_some(Guard::JustBack),
        HoldReason::Majority => {
            // After a restart the hub has no link to a held cluster yet.
            let is_reached = |it: Link| matches!(it, Link::Ready | Link::NotReady);
            let failed = |it: &&&ObservedCluster| {
                it.held.is_some() && (!is_reached(it.link) || it.evicting_since().is_some())
            };
            Some(Guard::Majority { failed: all.iter().filter(failed).count(), total: all.len() })
        }
    }
}

/// Returns the taints set by others unchanged, and the planner's own taints for this health.
fn taints(now: Millis, cluster: &ObservedCluster, health: &ClusterHealth) -> Vec<TimedTaint> {
    let is_own = |timed: &&TimedTaint| {
        let keys = [NOT_READY_TAINT, UNREACHABLE_TAINT];
        timed.policy.is_none()
            && keys.contains(&timed.taint.key.as_str())
            && timed.taint.effect != "PreferNoSchedule"
    };
    if *health == ClusterHealth::Unknown {
        return cluster.taints.clone();
    }
    let own: BTreeSet<(&str, &str)> = match health {
        ClusterHealth::NotReady => BTreeSet::from([(NOT_READY_TAINT, "NoSchedule")]),
        ClusterHealth::Unreachable { .. } => BTreeSet::from([(UNREACHABLE_TAINT, "NoSchedule")]),
        ClusterHealth::Dead { .. } => {
            BTreeSet::from([(UNREACHABLE_TAINT, "NoSchedule"), (UNREACHABLE_TAINT, "NoExecute")])
        }
        _ => BTreeSet::new(),
    };
    let dated = |timed: &TimedTaint| {
        let evicts = timed.taint.evicts();
        TimedTaint { since: timed.since.or_else(|| evicts.then_some(now)), ..timed.clone() }
    };
    let others = cluster.taints.iter().filter(|it| !is_own(it));
    let mut taints: Vec<TimedTaint> = others.map(dated).collect();
    for (key, effect) in own {
        let present = cluster.taints.iter().find(|it| has(&it.taint, key, effect));
        if present.is_some_and(|it| it.policy.is_some()) {
            continue;
        }
        let dead_since = match health {
            ClusterHealth::Dead { since, .. } if effect == "NoExecute" => Some(*since),
            _ => None,
        };
        let since = present.and_then(|it| it.since).or(dead_since).unwrap_or(now);
        let taint = Taint { key: key.into(), value: String::new(), effect: effect.into() };
        taints.push(TimedTaint { taint, since: Some(since), policy: None });
    }
    taints
}

fn has(taint: &Taint, key: &str, effect: &str) -> bool {
    taint.key == key && taint.effect == effect
}
