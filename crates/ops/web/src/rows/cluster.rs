//! A cluster of the fleet.

use kogge_api::{condition, reason};
use kogge_model::{
    Quantity,
    object::{self, condition, number, text},
};
use kogge_why::fleet_cluster::is_problem;
use serde_json::Value;

use super::{Hold, Status, Tone};
use crate::{
    data::{Query, Row, Rows, Visit},
    kinds,
    problem::Result,
    text::natural,
};

#[derive(Debug, PartialEq)]
pub struct Cluster {
    pub name: String,
    pub region: String,
    pub provider: String,
    pub version: String,
    pub is_ready: bool,
    pub status: Status,
    /// Ready nodes of all nodes.
    pub nodes: Usage,
    pub milli_cpu: Usage,
    pub memory_bytes: Usage,
    pub pods: Usage,
    /// The condition `Connected`, while a relay carries the connection.
    pub relay: Option<Value>,
    pub holds: Vec<Hold>,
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
        parts.fold(Self::default(), |sum, it| Self {
            used: sum.used.saturating_add(it.used),
            total: sum.total.saturating_add(it.total),
        })
    }
}

impl Cluster {
    pub async fn all(visit: &Visit) -> Result<Rows<Self>> {
        let mut all: Rows<Self> = visit.list(Query::all(kinds::clusters())).await?;
        all.sort_by(|a, b| natural(&a.name).cmp(&natural(&b.name)));
        Ok(all)
    }

    /// Returns a tone for each percent of the nodes.
    pub fn node_tones(&self) -> impl Iterator<Item = Tone> {
        let (ready, all) = (self.nodes.percent(), if self.nodes.total == 0 { 0 } else { 100 });
        (0..all).map(move |it| if it < ready { Tone::Good } else { Tone::Bad })
    }
}

impl Row for Cluster {
    fn of(cluster: &Value) -> Self {
        let usage = |name: &str, unit: fn(Quantity) -> i64| {
            let pointer = |part| format!("/status/resourceSummary/{part}/{name}");
            let amount = |part| text(cluster, &pointer(part)).parse().map_or(0, unit);
            Usage { used: amount("allocated"), total: amount("allocatable") }
        };
        let nodes = |field| number(cluster, &format!("/status/nodeSummary/{field}")).unwrap_or(0);
        Self {
            name: object::name(cluster).to_owned(),
            region: text(cluster, "/spec/region").to_owned(),
            provider: text(cluster, "/spec/provider").to_owned(),
            version: text(cluster, "/status/kubernetesVersion").to_owned(),
            is_ready: condition(cluster, condition::READY).is_some_and(|it| it["status"] == "True"),
            status: status(cluster),
            nodes: Usage { used: nodes("readyNum"), total: nodes("totalNum") },
            milli_cpu: usage("cpu", Quantity::milli),
            memory_bytes: usage("memory", Quantity::units),
            pods: usage("pods", Quantity::units),
            relay: condition(cluster, condition::CONNECTED)
                .filter(|it| it["reason"] == reason::THROUGH_MEMBER)
                .cloned(),
            holds: Hold::all_of(cluster),
        }
    }
}

fn status(cluster: &Value) -> Status {
    let status = |kind| condition(cluster, kind).map(|it| text(it, "/status"));
    let problem = object::items(cluster, "/status/conditions").iter().find(|it| is_problem(it));
    match (status(condition::DEAD), status(condition::READY), problem) {
        (Some("True"), ..) => Status::new(Tone::Bad, "dead"),
        (_, None, _) => Status::new(Tone::Idle, "joining"),
        (_, Some("True"), None) => Status::new(Tone::Good, "ready"),
        (_, Some("True"), Some(it)) => Status::new(Tone::Warn, text(it, "/reason")),
        _ => Status::new(Tone::Bad, "not ready"),
    }
}
