//! The spec of a staged rollout: its objects, and the stage of each cluster.

use std::time::Duration;

use kogge_api::{
    fleet::ChangeTimes,
    policy::{ClusterAffinity, ResourceSelector},
};
use kogge_model::duration;
use serde::Deserialize;

use crate::{
    audit::Finding,
    cluster::Cluster,
    filter::matches,
    select::{Template, best_match},
    verification::Verification,
};

/// The default of a Deployment's `progressDeadlineSeconds`.
const DEFAULT_TIMEOUT: Duration = Duration::from_mins(10);

/// The stage of the clusters that match no other.
const OTHERS: &str = "others";

#[derive(Clone, Debug, Default, PartialEq, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct RolloutSpec {
    /// An empty list selects every object.
    pub resource_selectors: Vec<ResourceSelector>,
    pub on_failure: OnFailure,
    pub stages: Vec<Stage>,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Deserialize)]
pub enum OnFailure {
    #[default]
    Stop,
    Undo,
}

#[derive(Clone, Debug, Default, PartialEq, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct Stage {
    pub name: String,
    pub target_cluster: ClusterAffinity,
    pub approval: bool,
    pub changes: ChangeTimes,
    /// The number of clusters that get a change at a time. `None` stands for all.
    pub max_concurrency: Option<usize>,
    /// This field and the next are Go durations, or empty.
    pub timeout: String,
    pub soak: String,
    pub verification: Verification,
}

impl Stage {
    /// The time to become healthy, and the time of each check.
    pub fn time_limit(&self) -> Duration {
        duration::parse_go(&self.timeout).unwrap_or(DEFAULT_TIMEOUT)
    }

    fn matches_all(&self) -> bool {
        self.target_cluster == ClusterAffinity::default()
    }
}

impl RolloutSpec {
    /// Adds a last stage, unless every cluster has a stage already.
    #[must_use]
    pub fn with_others(mut self) -> Self {
        if !self.stages.iter().any(Stage::matches_all) {
            self.stages.push(Stage { name: OTHERS.to_owned(), ..Stage::default() });
        }
        self
    }

    pub fn selects(&self, object: &Template<'_>) -> bool {
        if crate::select::system::is_system(object) {
            let mut named =
                self.resource_selectors.iter().filter(|it| crate::select::system::is_named_by(it));
            return named.any(|it| best_match(std::slice::from_ref(it), object).is_some());
        }
        best_match(&self.resource_selectors, object).is_some()
    }

    /// The index of the first stage that matches a cluster.
    pub fn stage_of(&self, cluster: &Cluster) -> Option<usize> {
        self.stages.iter().position(|it| matches(&it.target_cluster, cluster))
    }

    /// Returns the mistakes for which the hub refuses the rollout. `namespace` is empty for a
    /// cluster-wide one.
    pub fn faults(&self, namespace: &str) -> Vec<Finding> {
        let mut faults = Vec::new();
        for (i, it) in self.resource_selectors.iter().enumerate() {
            if !namespace.is_empty() && !["", namespace].contains(&it.namespace.as_str()) {
                let why = "must be the rollout's own namespace; use a ClusterStagedRollout";
                faults.push(Finding::new(format!("spec.resourceSelectors[{i}].namespace"), why));
            }
        }
        for (i, it) in self.stages.iter().enumerate() {
            let mut add = |field: &str, why: &str| {
                faults.push(Finding::new(format!("spec.stages[{i}].{field}"), why));
            };
            if self.stages[..i].iter().any(|earlier| earlier.name == it.name) {
                add("name", "an earlier stage has the same name");
            }
            if let Some((field, why)) = it.changes.fault() {
                add(&format!("changes.{field}"), &why);
            }
            if let Some((field, why)) = it.verification.fault(namespace) {
                add(&format!("verification.{field}"), why);
            }
            if it.name == OTHERS && !it.matches_all() {
                add("name", "others is the stage without a targetCluster");
            }
            if it.matches_all() && i + 1 < self.stages.len() {
                add("targetCluster", "is required, since later stages would have no clusters");
            }
            let mut fields =
                it.target_cluster.field_selector.iter().flat_map(|it| &it.match_expressions);
            if fields.any(|it| !["provider", "region", "zone"].contains(&it.key.as_str())) {
                add("targetCluster.fieldSelector", "each key must be provider, region or zone");
            }
        }
        faults
    }
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use super::*;

    fn spec(stages: &Value) -> RolloutSpec {
        serde_json::from_value(json!({"stages": stages})).unwrap()
    }

    fn stage(name: &str, clusters: &[&str]) -> Value {
        json!({"name": name, "targetCluster": {"clusterNames": clusters}})
    }

    #[test]
    fn cluster_belongs_to_its_first_stage_or_to_the_last() {
        let spec = spec(&json!([stage("one", &["a"]), stage("two", &["a", "b"])])).with_others();
        let of = |name: &str| spec.stage_of(&Cluster { name: name.into(), ..Cluster::default() });
        assert_eq!(["a", "b", "c"].map(of), [Some(0), Some(1), Some(2)]);
    }

    #[track_caller]
    fn check(stages: &Value, want: &[&str]) {
        let fields: Vec<String> = spec(stages).faults("").into_iter().map(|it| it.field).collect();
        assert_eq!(fields, want);
    }

    #[test]
    fn ambiguous_stages_are_refused() {
        check(&json!([stage("one", &["a"]), stage("others", &[])]), &[]);
        check(&json!([stage("one", &["a"]), stage("one", &["b"])]), &["spec.stages[1].name"]);
        check(&json!([stage("others", &["a"])]), &["spec.stages[0].name"]);
        check(&json!([stage("all", &[]), stage("two", &["a"])]), &["spec.stages[0].targetCluster"]);
    }
}
