//! A cluster of the fleet.

use std::collections::BTreeMap;

use kogge_api::{Condition, condition, find_condition, fleet, kind, reason};
use kogge_model::{Quantity, object};
use kogge_why::{
    fleet_cluster::{is_problem, relay, restrictions},
    foreign::Place,
};
use serde_json::Value;

use super::{Hold, Status, Tone, status::read_or_default};
use crate::{
    data::{Query, Row, Rows, Visit},
    problem::Result,
    text::natural,
};

#[derive(Debug, PartialEq)]
pub struct Cluster {
    pub name: String,
    pub region: String,
    pub provider: String,
    pub zones: Vec<String>,
    pub labels: BTreeMap<String, String>,
    pub version: String,
    pub is_ready: bool,
    pub is_dead: bool,
    pub status: Status,
    /// The condition that the status comes from, if that is a problem.
    pub problem: Option<Condition>,
    /// The condition `HubRecovering`.
    pub recovery: Option<Condition>,
    /// Ready nodes of all nodes.
    pub nodes: Usage,
    pub milli_cpu: Usage,
    pub memory_bytes: Usage,
    pub pods: Usage,
    /// The condition `Connected`, while a relay carries the connection.
    pub relay: Option<Condition>,
    pub holds: Vec<Hold>,
    pub place: Place,
}

/// The part of a resource that pods request.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Usage {
    pub used: i64,
    pub total: i64,
}

impl Usage {
    /// Any use counts as at least one percent.
    pub fn percent(self) -> i64 {
        self.used
            .saturating_mul(100)
            .checked_div(self.total)
            .map_or(0, |it| it.max(self.used.signum()))
    }
}

impl std::iter::Sum for Usage {
    fn sum<I: Iterator<Item = Self>>(parts: I) -> Self {
        parts.fold(Self::default(), |sum, part| Self {
            used: sum.used.saturating_add(part.used),
            total: sum.total.saturating_add(part.total),
        })
    }
}

impl Cluster {
    pub async fn all(visit: &Visit) -> Result<Rows<Self>> {
        let mut all: Rows<Self> = visit.list(Query::all(kind::CLUSTER.resource())).await?;
        all.sort_by(|a, b| natural(&a.name).cmp(&natural(&b.name)));
        Ok(all)
    }

    /// The value of a label. `region` and `provider` are the fields of the spec, if these are set.
    pub fn property(&self, name: &str) -> &str {
        let field: &str = match name {
            "region" => &self.region,
            "provider" => &self.provider,
            _ => "",
        };
        if field.is_empty() { self.labels.get(name).map_or("", String::as_str) } else { field }
    }

    /// The properties by which a stage selects its clusters.
    pub fn for_stages(&self) -> kogge_placement::Cluster {
        kogge_placement::Cluster {
            name: self.name.clone(),
            labels: self.labels.clone(),
            provider: self.provider.clone(),
            region: self.region.clone(),
            zones: self.zones.clone(),
            ..kogge_placement::Cluster::default()
        }
    }

    /// Whether zeros would stand for figures that the cluster could not report.
    pub fn lacks_figures(&self) -> bool {
        self.nodes.total == 0 && self.pods.used == 0 && self.status.tone.is_problem()
    }

    /// Returns a tone for each percent of the nodes.
    pub fn node_tones(&self) -> impl Iterator<Item = Tone> {
        let ready = self.nodes.percent();
        let all = if self.nodes.total == 0 { 0 } else { 100 };
        (0..all).map(move |it| if it < ready { Tone::Good } else { Tone::Bad })
    }
}

impl Row for Cluster {
    fn of(cluster: &Value) -> Self {
        let (typed, unreadable) = read_or_default(cluster);
        let place = Place::of(&typed);
        let fleet::Cluster { metadata, spec, status, .. } = typed;
        let conditions = &status.conditions;
        let resources = status.resource_summary.unwrap_or_default();
        let usage = |name: &str, unit: fn(Quantity) -> i64| {
            let amount = |all: &BTreeMap<String, String>| {
                all.get(name).and_then(|it| it.parse().ok()).map_or(0, unit)
            };
            Usage { used: amount(&resources.allocated), total: amount(&resources.allocatable) }
        };
        let nodes = status.node_summary.unwrap_or_default();
        Self {
            name: object::name(cluster).to_owned(),
            zones: spec.all_zones(),
            labels: metadata.labels,
            region: spec.region,
            provider: spec.provider,
            version: status.kubernetes_version,
            is_ready: find_condition(conditions, condition::READY).is_some_and(Condition::is_true),
            is_dead: find_condition(conditions, condition::DEAD).is_some_and(Condition::is_true),
            problem: problem(conditions).cloned(),
            recovery: find_condition(conditions, condition::HUB_RECOVERING).cloned(),
            status: unreadable.unwrap_or_else(|| health(conditions)),
            nodes: Usage { used: nodes.ready_num.into(), total: nodes.total_num.into() },
            milli_cpu: usage("cpu", Quantity::milli),
            memory_bytes: usage("memory", Quantity::units),
            pods: usage("pods", Quantity::units),
            relay: relay(conditions).cloned(),
            holds: Hold::all_of(cluster),
            place,
        }
    }
}

fn restricted(condition: &Condition) -> Status {
    if condition.kind == condition::READ_ONLY {
        return Status::new(Tone::Good, "ready, read-only");
    }
    let text = match condition.reason.as_str() {
        _ if condition.kind == condition::FROZEN => "frozen",
        reason::CORDONED => "cordoned",
        reason::DRAINED => "drained",
        _ => "draining",
    };
    Status::new(Tone::Idle, text)
}

/// The worst problem. A recovery hides the conditions that follow from it.
fn problem(conditions: &[Condition]) -> Option<&Condition> {
    const WORST: [&str; 3] = [condition::DEAD, condition::READY, condition::HUB_RECOVERING];
    let rank = |found: &&Condition| match WORST.iter().position(|kind| *kind == found.kind) {
        _ if found.kind == condition::DEAD && !found.is_true() => WORST.len(),
        rank => rank.unwrap_or(WORST.len()),
    };
    conditions.iter().filter(|it| is_problem(it)).min_by_key(rank)
}

/// The conditions of a recovery share a reason, which names neither of them.
fn troubled(problem: &Condition) -> Status {
    let text = match problem.kind.as_str() {
        condition::HUB_RECOVERING => "waits for the hub",
        condition::AHEAD_OF_HUB => "ahead of the hub",
        condition::REPORT_INCOMPLETE if problem.reason == reason::RIGHTS_MISSING => "lacks rights",
        _ => &problem.reason,
    };
    Status::new(Tone::Warn, text)
}

fn health(conditions: &[Condition]) -> Status {
    let is_true = |kind| find_condition(conditions, kind).map(Condition::is_true);
    match (is_true(condition::DEAD), is_true(condition::READY), problem(conditions)) {
        (Some(true), ..) => Status::new(Tone::Bad, "dead"),
        (_, None, _) => Status::new(Tone::Idle, "joining"),
        (_, Some(true), None) => restrictions(conditions)
            .next()
            .map_or_else(|| Status::new(Tone::Good, "ready"), restricted),
        (_, Some(true), Some(it)) => troubled(it),
        _ => Status::new(Tone::Bad, "not ready"),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn unreadable_cluster_keeps_its_row_and_is_not_ready() {
        let odd = serde_json::json!({"metadata": {"name": "eu"},
            "status": {"conditions": [{"type": "Ready", "status": "True"}]}});
        let row = Cluster::of(&odd);
        assert_eq!((row.name.as_str(), row.is_ready), ("eu", false));
        assert_eq!(row.status, Status::new(Tone::Bad, "unreadable: missing field `spec`"));
    }
}
