//! The status of a template, from the status on its clusters.
//!
//! Divided templates get the sums of all counts. A duplicated template gets its own `replicas`, and
//! the other counts of the cluster that is furthest behind. observedGeneration advances when all
//! chosen clusters have reported the generation.
//!
//! Reading order: [`aggregate`] and its table of rules, `unscheduled` for a template without a
//! cluster, `lost` for a dead cluster, `custom` for kinds without a rule.

mod conditions;
mod counts;
mod custom;
mod kinds;
mod lost;
mod others;
mod pod;
mod unscheduled;

use jiff::Timestamp;
use serde_json::{Map, Value, json};

pub use self::{
    conditions::add_pod_failure,
    custom::compact,
    kinds::{is_aggregated, is_reported},
    lost::of_dead_cluster,
    unscheduled::{Unscheduled, unscheduled},
};
pub use crate::end::{has_ended, is_finished, takes_end_back};
use crate::json::number;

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
    /// The present status. The new one keeps its generation and the times of unchanged conditions.
    pub status: &'a Value,
}

/// The report of one chosen cluster, or an empty one if the cluster has not reported yet.
#[derive(Clone, Copy, Debug)]
pub struct Report<'a> {
    pub cluster: &'a str,
    /// The replicas that the hub assigned to the cluster.
    pub replicas: Option<u32>,
    /// The replicas that an override sets instead.
    pub overridden_replicas: Option<u32>,
    pub status: Option<&'a Value>,
    /// The status belongs to the template's current generation, which was applied on the cluster
    /// and observed by its controller.
    pub observed: bool,
}

/// Returns the complete new status. `None` keeps the old one: the kind has no status, no cluster is
/// chosen (see [`unscheduled`]), or no cluster has reported the status of a custom resource.
pub fn aggregate(template: &Template<'_>, reports: &[Report<'_>], now: Timestamp) -> Option<Value> {
    if reports.is_empty() {
        return None;
    }
    if !kinds::is_built_in(template.group) {
        return custom::furthest_behind(template, reports);
    }
    let rule = kinds::rule(template.group, template.kind)?;
    let mut status = Map::new();
    rule(template, reports, &mut status);
    let observed = if reports.iter().all(|it| it.observed) {
        Some(template.generation)
    } else {
        number(template.status, "/observedGeneration")
    };
    Some(finish(template, status, observed, now))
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
mod tests;
