//! Moves the templates off lost clusters, in the order in which failover does.

use std::{
    cell::RefCell,
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

use kogge_controllers::{
    failover::placed,
    placement::{self, Observed, RUNS_EVERYWHERE},
};
use kogge_model::{ObjectKey, Resources, object, text::count};
use kogge_placement::{
    Target,
    failover::{self, ClusterHealth, Fleet, Millis, MoveStatus, Placed, Settings},
    follow::Anchors,
};
use kogge_plan::{Impact, Loss, Move, Remark, Stranded};
use kogge_state::{HubState, stateless, templates};
use kogge_sync::health::State;

use super::{MAY_FAIL, capacity::Capacity, instances::Instances, names};
use crate::plan::reader::Reader;

/// After this time every toleration with a limit has ended.
pub(super) const YEAR: Millis = 365 * 24 * 3_600_000;

/// Replicas by cluster.
type Targets = BTreeMap<String, Option<u32>>;

/// Reads each template once, for any number of losses.
pub(super) struct Workloads<'a> {
    reader: &'a Reader,
    read: BTreeMap<ObjectKey, Option<Workload>>,
    capacity: Capacity,
    /// Whether the caller may not see a template.
    pub hides_any: bool,
    /// The clusters that would get replicas, and have reported no capacity.
    pub unmeasured: BTreeSet<String>,
    /// The objects that would leave their workloads, each with one of these.
    pub parted: BTreeMap<ObjectKey, ObjectKey>,
    instances: Instances,
}

struct Workload {
    key: ObjectKey,
    seen: RefCell<Observed>,
    placed: Placed,
    before: Targets,
    /// The clusters whose copies are unhealthy, and have no ready pod.
    broken: Vec<String>,
    requests: Resources,
    /// The running replicas for each placed one, in thousandths. An autoscaler makes it more than 1000.
    growth: u64,
    is_divided: bool,
    /// It has pods or data. A DaemonSet serves only its own cluster.
    can_fail: bool,
    may_fail: bool,
    is_visible: bool,
}

#[derive(Clone, Copy)]
pub(super) struct Outage<'a> {
    /// Has the taints of the `lost` clusters.
    pub fleet: &'a Fleet,
    pub lost: &'a BTreeSet<String>,
    pub has_hub: bool,
}

/// The state of one loss.
struct Moving {
    capacity: Capacity,
    after: BTreeMap<ObjectKey, Targets>,
    /// The same for the objects that follow these workloads.
    anchors: BTreeMap<ObjectKey, Anchors>,
    /// The replicas that find no node, by template and cluster.
    waiting: BTreeMap<ObjectKey, BTreeMap<String, u32>>,
    unmeasured: BTreeSet<String>,
}

impl<'a> Workloads<'a> {
    pub fn new(reader: &'a Reader) -> Self {
        let HubState { hub, policies, reports } = &reader.live;
        let capacity =
            Capacity::new(reports, policies.clusters().iter().map(|it| &it.name), (hub.now)());
        Self {
            reader,
            read: BTreeMap::new(),
            capacity,
            hides_any: false,
            parted: BTreeMap::new(),
            instances: Instances::read(&reader.live),
            unmeasured: BTreeSet::new(),
        }
    }

    pub fn without(&mut self, outage: Outage<'_>, is_drain: bool, now: Millis) -> Loss {
        let Outage { fleet, lost, has_hub } = outage;
        let keys: BTreeSet<_> =
            lost.iter().flat_map(|it| self.reader.live.hub.cache.templates_on(it)).collect();
        for key in &keys {
            if !self.read.contains_key(key) {
                self.read.insert(key.clone(), Workload::read(self.reader, key));
            }
        }
        let affected = keys.iter().filter_map(|it| self.read[it].as_ref());
        let affected = affected.filter(|it| !it.placed.clusters.is_disjoint(lost));
        let by_id: BTreeMap<&str, &Workload> = affected.map(|it| (&*it.placed.id, it)).collect();
        let (after, anchors, waiting, unmeasured) = Default::default();
        let moving = RefCell::new(Moving {
            capacity: self.capacity.clone(),
            after,
            anchors,
            waiting,
            unmeasured,
        });
        let elsewhere = |placed: &Placed, departed: &BTreeSet<String>| {
            by_id[&*placed.id].leave(departed, lost, &mut moving.borrow_mut())
        };
        let settings = Settings { moves_per_second: usize::MAX, ..Settings::default() };
        let all = by_id.values().filter(|_| has_hub).map(|it| &it.placed);
        let report = failover::plan(now + YEAR, fleet, all, &[], &elsewhere, &settings).report;
        let mut moving = moving.into_inner();
        let HubState { hub, policies, .. } = &self.reader.live;
        for it in by_id.values().filter(|it| has_hub && it.seen.borrow().moving.anchors.is_some()) {
            let anchors = policies.units.anchors_after(hub, &it.key, &moving.anchors);
            let targets = placement::follow_to(&it.seen.borrow(), anchors).map(by_cluster);
            let moved = targets.filter(|after| *after != it.before);
            moving.after.extend(moved.map(|after| (it.key.clone(), after)));
        }
        let mut loss = Loss {
            clusters: lost.iter().cloned().collect(),
            purchases: moving.capacity.purchases(),
            is_drain,
            ..Loss::default()
        };
        for it in by_id.values() {
            let left = it.placed.clusters.intersection(lost).next().cloned().unwrap_or_default();
            self.hides_any |= !it.is_visible && (it.can_fail || it.placed.keeps_data);
            if it.is_visible {
                it.describe(outage, report.get(&(it.placed.id.clone(), left)), &moving, &mut loss);
            }
        }
        let mut together: BTreeMap<_, Vec<_>> = BTreeMap::new();
        for it in by_id.values().filter(|it| it.placed.is_workload) {
            if let Some(after) = moving.after.get(&it.key) {
                together.entry(it.neighbourhood()).or_default().push((&it.key, after));
            }
        }
        for it in by_id.values().filter(|it| it.is_visible) {
            let beside = together.get(&it.neighbourhood()).map_or(&[][..], Vec::as_slice);
            self.parted.extend(it.parted_from(beside, &moving.after));
        }
        self.hides_any |= self.instances.describe(self.reader, lost, &mut loss);
        names::describe(self.reader, lost, has_hub.then_some(&moving.after), &mut loss);
        self.unmeasured.append(&mut moving.unmeasured);
        loss.stranded.sort_by_key(|it| it.impact);
        loss.moved = loss.moves.len();
        loss
    }
}

impl Workload {
    fn read(reader: &Reader, key: &ObjectKey) -> Option<Self> {
        let HubState { hub, policies, reports } = &reader.live;
        let seen = placement::observe_selected(hub, policies, reports, key);
        let (template, binding) = seen.template.as_ref().zip(seen.binding.as_ref())?;
        let placed =
            placed(key.to_string(), &stateless::marked(hub, template), binding, BTreeMap::new());
        let has_pods =
            kogge_placement::has_movable_pods(&key.kind, binding.spec.replicas.is_some())
                && binding.spec.replicas != Some(0);
        let growth = binding.spec.clusters.iter().filter_map(|target| {
            let running = reports
                .object_on(key, &target.name)
                .filter(|report| report.scaled)?
                .status?["readyReplicas"]
                .as_u64()?;
            running.saturating_mul(1000).checked_div(target.replicas?.into())
        });
        let broken = binding.status.aggregated_status.iter().filter(|copy| {
            let ready = copy.status.as_ref().map(|it| object::count(it, "/readyReplicas"));
            key.group == "apps" && copy.state == State::Failed.as_str() && ready == Some(0)
        });
        Some(Self {
            broken: broken.map(|it| it.cluster_name.clone()).collect(),
            growth: growth.fold(1000, u64::max),
            key: key.clone(),
            before: binding.spec.clusters.iter().map(|it| (it.name.clone(), it.replicas)).collect(),
            requests: placement::requests(&seen),
            is_divided: templates::is_divided(&binding.spec),
            can_fail: (has_pods
                || placed.keeps_data && !key.group.is_empty() && binding.spec.replicas.is_none())
                && !placed.finished,
            may_fail: object::annotation(template, MAY_FAIL) == Some("true"),
            is_visible: reader.sees_placement(key),
            placed,
            seen: RefCell::new(seen),
        })
    }

    /// Decides the new clusters, and takes their capacity.
    fn leave(
        &self,
        departed: &BTreeSet<String>,
        lost: &BTreeSet<String>,
        moving: &mut Moving,
    ) -> Result<(), String> {
        let mut seen = self.seen.borrow_mut();
        if !seen.available_replicas.is_empty() {
            placement::count_capacity_in(&mut seen, &self.requests, |it| moving.capacity.free(it));
        }
        let is_known =
            |name: &&String| seen.clusters.binary_search_by(|it| it.name.cmp(name)).is_ok();
        let departed = departed.iter().chain(lost.iter().filter(is_known)).cloned().collect();
        let decided = if seen.has_workload_affinity() {
            placement::leave(&with_moved_peers(&seen, lost, moving), &departed)?
        } else {
            placement::leave(&seen, &departed)?
        };
        let after = by_cluster(decided.targets);
        let anchors = Anchors {
            clusters: after.keys().cloned().collect(),
            groups: decided.group.into_iter().collect(),
            ..Anchors::default()
        };
        moving.anchors.insert(self.key.clone(), anchors);
        for (cluster, replicas) in &after {
            let had = self.before.get(cluster).copied().flatten().unwrap_or(0);
            let Some(gain) = replicas.and_then(|it| it.checked_sub(had)).filter(|it| *it > 0)
            else {
                continue;
            };
            let gain = u32::try_from(self.growth.saturating_mul(gain.into()).div_ceil(1000))
                .unwrap_or(gain);
            match moving.capacity.occupy(cluster, &self.requests, gain) {
                Some(0) => {}
                Some(pods) => {
                    let waiting = moving.waiting.entry(self.key.clone()).or_default();
                    waiting.insert(cluster.clone(), pods);
                }
                None => _ = moving.unmeasured.insert(cluster.clone()),
            }
        }
        moving.after.insert(self.key.clone(), after);
        Ok(())
    }

    /// Whether a workload with data would move, and no remaining cluster has any of its data.
    fn would_start_empty(&self, after: &Targets, lost: &BTreeSet<String>) -> bool {
        self.placed.keeps_data
            && !after.is_empty()
            && self.before.keys().all(|it| lost.contains(it))
    }

    /// The namespace, and the clusters before the loss.
    fn neighbourhood(&self) -> (&str, Vec<&String>) {
        (&self.key.namespace, self.before.keys().collect())
    }

    /// Returns this object and a workload, if it would be left without any of those that ran beside it.
    fn parted_from(
        &self,
        moved: &[(&ObjectKey, &Targets)],
        after: &BTreeMap<ObjectKey, Targets>,
    ) -> Option<(ObjectKey, ObjectKey)> {
        let own = after
            .get(&self.key)
            .filter(|_| !self.placed.is_workload && !self.key.namespace.is_empty())?;
        let is_parted =
            moved.iter().all(|(_, targets)| targets.keys().any(|name| !own.contains_key(name)));
        moved.first().filter(|_| is_parted).map(|&(key, _)| (self.key.clone(), key.clone()))
    }

    fn describe(
        &self,
        Outage { fleet, lost, has_hub }: Outage<'_>,
        status: Option<&MoveStatus>,
        moving: &Moving,
        loss: &mut Loss,
    ) {
        let after = moving.after.get(&self.key);
        loss.moves.extend(after.and_then(|it| Move::between(&self.key, &self.before, it)));
        let is_dead = |name: &String| {
            fleet
                .clusters
                .get(name)
                .is_some_and(|it| matches!(it.health, ClusterHealth::Dead { .. }))
        };
        let running = after.unwrap_or(&self.before).iter().filter(|(name, _)| {
            !lost.contains(*name) && !is_dead(name) && !self.broken.contains(*name)
        });
        let running: u32 = running.map(|(_, replicas)| replicas.unwrap_or(1)).sum();
        let is_custom = kogge_sync::ownership::is_custom(&self.key.group);
        if self.placed.keeps_data && (!is_custom || running == 0 || after.is_some()) {
            let names: Vec<String> = self.placed.clusters.intersection(lost).cloned().collect();
            loss.data.push(Remark::new(&self.key, format!("on {}", kogge_plan::list(&names))));
        }
        let (missing, reason) = match (after, moving.waiting.get(&self.key), status) {
            (Some(after), ..) if self.would_start_empty(after, lost) => {
                let names: Vec<String> = after.keys().cloned().collect();
                (
                    running,
                    format!("it would start on {} without its data", kogge_plan::list(&names)),
                )
            }
            (Some(after), ..)
                if self.placed.is_active_job
                    && self.is_divided
                    && after.keys().all(|it| self.before.contains_key(it)) =>
            {
                (
                    0,
                    "it would fail, since its running copies cannot take more completions"
                        .to_owned(),
                )
            }
            _ if running == 0 && self.broken.iter().any(|it| !lost.contains(it)) => {
                (0, format!("its copy on {} does not serve", kogge_plan::list(&self.broken)))
            }
            (Some(_), None, _) | (None, _, Some(MoveStatus::JobRuns | MoveStatus::Finished)) => {
                return;
            }
            (Some(_), Some(waiting), _) => {
                let lacks = waiting.iter().map(|(name, pods)| {
                    format!("{name} has no capacity for {}", count(pods, "replica"))
                });
                (waiting.values().sum(), lacks.collect::<Vec<_>>().join(", "))
            }
            (None, _, Some(MoveStatus::NowhereElse(why))) if why == RUNS_EVERYWHERE => {
                (0, why.clone())
            }
            (None, _, Some(status)) => (0, format!("it {status}")),
            (None, _, None) if !has_hub => (0, "no hub is left to move it".to_owned()),
            (None, _, None) => (
                0,
                "its cluster is never declared dead, because of kogge.dev/dead-after".to_owned(),
            ),
        };
        let impact = if running <= missing {
            Impact::Down
        } else if self.is_divided || missing > 0 {
            Impact::Reduced
        } else {
            Impact::Covered
        };
        if self.can_fail && (!is_custom || impact != Impact::Covered) {
            let impact = if self.may_fail { impact.max(Impact::Accepted) } else { impact };
            loss.stranded.push(Stranded {
                object: self.key.clone(),
                impact,
                reason,
                instance_on: None,
            });
        }
    }
}

fn by_cluster(targets: Vec<Target>) -> Targets {
    targets.into_iter().map(|it| (it.name, it.replicas)).collect()
}

/// A group of workloads follows its first member that moves, and only off a cluster that has failed.
fn with_moved_peers(seen: &Observed, lost: &BTreeSet<String>, moving: &Moving) -> Observed {
    let mut seen = seen.clone();
    for it in Arc::make_mut(&mut seen.clusters).iter_mut().filter(|it| lost.contains(&it.name)) {
        it.ready = false;
    }
    for (key, peer) in Arc::make_mut(&mut seen.peers).values_mut() {
        if let Some(after) = moving.after.get(key) {
            peer.clusters = after.keys().cloned().collect();
        }
    }
    seen
}
