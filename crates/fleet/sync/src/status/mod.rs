//! The status of a template, from the status on its clusters.
//!
//! A wait that ends on the hub would end on each cluster. Divided templates get the sums of all
//! counts, and a duplicated template gets each count of the cluster that is furthest behind.
//! observedGeneration advances when all chosen clusters have reported the generation.
//!
//! Reading order: [`aggregate`] and its table of rules, `guard` for the troubles that counts hide,
//! `unscheduled` for a template without a cluster, `lost` for a dead cluster, `custom` for kinds
//! without a rule.

mod conditions;
mod counts;
mod custom;
mod guard;
mod kinds;
mod lost;
mod others;
mod pod;
mod unscheduled;

use jiff::Timestamp;
use kogge_model::object::number;
use serde_json::{Map, Value, json};

pub use self::{
    conditions::{add_pod_failure, listed},
    custom::compact,
    kinds::{is_aggregated, is_built_in, is_reported},
    lost::of_dead_cluster,
    unscheduled::{Unscheduled, unscheduled},
};
pub use crate::end::{has_ended, is_finished, takes_end_back};
use crate::health::{State, is_stale};

/// The object on the hub that gets the status.
#[derive(Clone, Copy, Debug)]
pub struct Template<'a> {
    pub group: &'a str,
    pub kind: &'a str,
    pub generation: i64,
    /// The replicas in the template's spec.
    pub replicas: Option<u32>,
    /// The replicas are divided among the clusters.
    pub divided: bool,
    pub spec: &'a Value,
    /// The present status. The new one keeps its generation and the times of unchanged conditions.
    pub status: &'a Value,
}

/// The report of one chosen cluster, or an empty one if the cluster has not reported yet.
#[derive(Clone, Copy, Debug)]
pub struct Report<'a> {
    pub cluster: &'a str,
    /// The replicas that the hub assigned to the cluster.
    pub replicas: Option<u32>,
    /// The replicas that an override or the cluster itself sets instead.
    pub actual_replicas: Option<u32>,
    pub status: Option<&'a Value>,
    /// The generation of the cluster's object.
    pub generation: i64,
    /// The status belongs to the template's current generation, which was applied on the cluster
    /// and observed by its controller.
    pub observed: bool,
    /// A stage, a freeze or an undo keeps an older spec of the template on the cluster.
    pub is_outdated: bool,
    /// The cluster does not answer, so the status may be old.
    pub is_silent: bool,
    /// The health of the cluster's object, by its own spec.
    pub state: State,
}

impl Report<'_> {
    /// Whether the status is about an earlier generation of the cluster's object.
    fn is_stale(&self) -> bool {
        self.status.is_some_and(|it| is_stale(it, self.generation))
    }

    /// Whether the cluster is dead, or has left the fleet.
    fn is_lost(&self) -> bool {
        self.state == State::Unknown && !self.is_silent
    }
}

/// Returns the complete new status. `None` keeps the old one: the kind has no status, no cluster is
/// chosen (see [`unscheduled`]), or no cluster has reported the status of a custom resource.
pub fn aggregate(template: &Template<'_>, reports: &[Report<'_>], now: Timestamp) -> Option<Value> {
    if reports.is_empty() {
        return None;
    }
    if !is_built_in(template.group) {
        let mut status = custom::furthest_behind(template, reports, now)?;
        if template.group == "gateway.networking.k8s.io" && template.kind == "Gateway" {
            others::gateway(template, reports, &mut status);
        }
        return Some(status);
    }
    let rule = kinds::rule(template.group, template.kind)?;
    let mut status = Map::new();
    rule(template, reports, &mut status);
    let observed = if reports.iter().all(|it| it.observed) {
        Some(template.generation)
    } else {
        number(template.status, "/observedGeneration")
    };
    let is_held = template.group == "apps" && guard::holds_back(template, reports, &mut status);
    // An undo takes back a generation that all clusters may have observed.
    let is_outdated = reports.iter().any(|it| it.is_outdated);
    let newest = template.generation - i64::from(is_held || is_outdated);
    Some(finish(template, status, observed.map(|it| it.min(newest)), now))
}

/// Adds the observed generation, if the kind has one, and the times of conditions.
fn finish(
    template: &Template<'_>,
    mut status: Map<String, Value>,
    observed: Option<i64>,
    now: Timestamp,
) -> Value {
    let counts_generations = matches!(
        (template.group, template.kind),
        ("apps" | "policy", _) | ("autoscaling", "HorizontalPodAutoscaler")
    );
    if let Some(observed) = observed.filter(|_| counts_generations) {
        status.insert("observedGeneration".to_owned(), json!(observed));
    }
    let is_deployment = (template.group, template.kind) == ("apps", "Deployment");
    conditions::keep_times(template.status, &mut status, is_deployment, now);
    Value::Object(status)
}

#[cfg(test)]
mod properties;
#[cfg(test)]
mod tests;
