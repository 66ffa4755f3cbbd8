//! The spec of Karmada's propagation policies. Deserializes from `.spec` unchanged.

use kogge_model::json::is_set;
use serde::{Deserialize, Serialize, de::IgnoredAny};
use serde_json::Value;

use super::{LabelSelector, PolicySuspension, Requirement};

/// Also the type of `ClusterPropagationPolicy`. Neither kind has a status.
pub type PropagationPolicy = crate::Object<PolicySpec, IgnoredAny>;

#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct PolicySpec {
    pub resource_selectors: Vec<ResourceSelector>,
    /// See [`PolicySpec::brings_dependencies`].
    pub propagate_deps: Option<bool>,
    /// Deprecated. It has no effect in Karmada either.
    pub association: bool,
    pub placement: Placement,
    pub priority: i32,
    pub preemption: Preemption,
    pub conflict_resolution: ConflictResolution,
    pub scheduler_name: Option<String>,
    pub failover: Option<Failover>,
    pub suspension: Option<PolicySuspension>,
    pub preserve_resources_on_deletion: Option<bool>,
    pub activation_preference: Option<ActivationPreference>,
    /// Names of the override policies that have to exist before this policy applies.
    pub dependent_overrides: Vec<String>,
    /// The names in `dependent_overrides` without a policy in effect. Set by the hub.
    #[serde(skip)]
    pub missing_overrides: Vec<String>,
    /// Paths of the fields in use that have no effect. Set by the hub, which has the list of all
    /// fields.
    #[serde(skip)]
    pub ignored: Vec<String>,
    /// Whether the policy also gets templates that an earlier release left with a policy for `*`. Set
    /// by the hub, from an annotation.
    #[serde(skip)]
    pub takes_over: bool,
}

/// Whether the policy takes over templates that another policy has placed. It must select them by
/// name.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum Preemption {
    Always,
    #[default]
    Never,
}

/// When a change of the policy applies to the templates that it has placed. If unset, at once.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum ActivationPreference {
    /// At the next change of the template.
    Lazy,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum ConflictResolution {
    #[default]
    Abort,
    Overwrite,
}

/// The rules for a template that is unhealthy, and for one whose cluster fails.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct Failover {
    pub application: Option<ApplicationFailover>,
    pub cluster: Option<ClusterFailover>,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct ApplicationFailover {
    pub decision_conditions: DecisionConditions,
    #[serde(flatten)]
    pub behaviour: ClusterFailover,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct DecisionConditions {
    /// How long a template may be unhealthy on a cluster before it leaves.
    pub toleration_seconds: u32,
}

impl Default for DecisionConditions {
    fn default() -> Self {
        Self { toleration_seconds: 300 }
    }
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct ClusterFailover {
    /// `Gracefully` if unset.
    pub purge_mode: Option<PurgeMode>,
    /// How long the old copy is kept if the new one does not become healthy.
    pub grace_period_seconds: Option<u32>,
    pub state_preservation: Option<StatePreservation>,
}

/// When the old copy is deleted. The aliases are Karmada's older names.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum PurgeMode {
    /// At once.
    #[serde(alias = "Immediately")]
    Directly,
    /// When the new copy is healthy, or the grace period is over.
    #[default]
    #[serde(alias = "Graciously")]
    Gracefully,
    /// Not before the policy changes.
    Never,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct StatePreservation {
    pub rules: Vec<StateRule>,
}

/// Sets a label on the new copy, with the value at a path in the old copy's status.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct StateRule {
    pub alias_label_name: String,
    pub json_path: String,
}

/// Selects templates. `*` as apiVersion or kind matches all except the hub's own kinds.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct ResourceSelector {
    pub api_version: String,
    pub kind: String,
    pub namespace: String,
    /// If set, the label selector has no effect.
    pub name: String,
    pub label_selector: Option<LabelSelector>,
}

#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct Placement {
    pub cluster_affinity: Option<ClusterAffinity>,
    pub cluster_affinities: Vec<AffinityTerm>,
    pub cluster_tolerations: Vec<Toleration>,
    pub spread_constraints: Vec<SpreadConstraint>,
    pub replica_scheduling: Option<ReplicaScheduling>,
    // Untyped, since earlier releases stored any value, and a binding must keep it unchanged.
    // Readers parse it as `WorkloadAffinity`.
    pub workload_affinity: Option<Value>,
    /// Karmada has no such field.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub capacity: Option<CapacityRules>,
}

/// The moves of divided replicas between full clusters and others.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct CapacityRules {
    pub move_waiting_replicas: Option<bool>,
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub prefer_paid: bool,
}

/// `spec.placement.workloadAffinity`.
#[derive(Default, Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct WorkloadAffinity {
    pub affinity: Option<GroupTerm>,
    pub anti_affinity: Option<GroupTerm>,
}

#[derive(PartialEq, Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct GroupTerm {
    pub group_by_label_key: String,
}

/// Selects the clusters that match every part. Without any part, selects all.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct ClusterAffinity {
    pub cluster_names: Vec<String>,
    pub exclude: Vec<String>,
    pub label_selector: Option<LabelSelector>,
    pub field_selector: Option<FieldSelector>,
}

/// The keys are `provider`, `region` and `zone`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct FieldSelector {
    pub match_expressions: Vec<Requirement>,
}

#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct AffinityTerm {
    pub affinity_name: String,
    #[serde(flatten)]
    pub affinity: ClusterAffinity,
    pub overflow_affinities: Vec<OverflowAffinity>,
}

/// Further clusters, for the replicas that do not fit on the earlier ones.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct OverflowAffinity {
    #[serde(skip_serializing_if = "String::is_empty")]
    pub affinity_name: String,
    #[serde(flatten)]
    pub affinity: ClusterAffinity,
}

/// An empty `key` with `Exists` matches every taint. An empty `effect` matches every effect.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct Toleration {
    pub key: String,
    pub operator: String,
    pub value: String,
    pub effect: String,
    pub toleration_seconds: Option<i64>,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct SpreadConstraint {
    #[serde(skip_serializing_if = "String::is_empty")]
    pub spread_by_field: String,
    pub spread_by_label: String,
    pub min_groups: u32,
    /// 0 means no limit.
    pub max_groups: u32,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct ReplicaScheduling {
    pub replica_scheduling_type: SchedulingType,
    /// Applies to `Divided` only.
    pub replica_division_preference: DivisionPreference,
    pub weight_preference: Option<WeightPreference>,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum SchedulingType {
    #[default]
    Divided,
    Duplicated,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum DivisionPreference {
    #[default]
    Weighted,
    Aggregated,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct WeightPreference {
    pub static_weight_list: Vec<StaticWeight>,
    /// `AvailableReplicas`. Takes precedence over the list.
    pub dynamic_weight: Option<String>,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct StaticWeight {
    pub target_cluster: ClusterAffinity,
    pub weight: u32,
}

/// The way to divide replicas over clusters.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Strategy<'a> {
    /// All replicas on each cluster.
    Duplicated,
    /// By fixed weights. With an empty list all clusters count alike.
    Static(&'a [StaticWeight]),
    /// In proportion to free capacity.
    Dynamic,
    /// On as few clusters as possible.
    Aggregated,
}

impl Placement {
    /// Returns the strategy. Without `replicaScheduling` every cluster gets all replicas.
    pub fn strategy(&self) -> Strategy<'_> {
        let Some(scheduling) = &self.replica_scheduling else { return Strategy::Duplicated };
        let weights = scheduling.weight_preference.as_ref();
        match (scheduling.replica_scheduling_type, scheduling.replica_division_preference) {
            (SchedulingType::Duplicated, _) => Strategy::Duplicated,
            (_, DivisionPreference::Aggregated) => Strategy::Aggregated,
            _ if weights.is_some_and(|it| it.dynamic_weight.is_some()) => Strategy::Dynamic,
            _ => Strategy::Static(weights.map_or(&[], |it| &it.static_weight_list)),
        }
    }

    pub fn is_divided(&self) -> bool {
        self.strategy() != Strategy::Duplicated
    }

    pub fn is_divided_by_capacity(&self) -> bool {
        matches!(self.strategy(), Strategy::Dynamic | Strategy::Aggregated)
    }
}

impl SpreadConstraint {
    pub fn is_by_cluster(&self) -> bool {
        self.spread_by_label.is_empty() && matches!(&self.spread_by_field[..], "" | "cluster")
    }
}

impl PolicySpec {
    /// Whether the dependencies of a template, such as ConfigMaps and Secrets, go to its clusters.
    /// This is the default with application failover, since the new copy would not start without
    /// them.
    pub fn brings_dependencies(&self) -> bool {
        self.propagate_deps.unwrap_or_else(|| self.has_application_failover())
    }

    pub fn has_application_failover(&self) -> bool {
        self.failover.as_ref().is_some_and(|it| it.application.is_some())
    }

    /// Returns the unsupported fields in use that prevent placement. A policy with one of them
    /// places nothing.
    pub fn withholding(&self) -> Vec<&'static str> {
        let is_suspended = self.suspension.as_ref().is_some_and(|it| is_set(&it.scheduling));
        if is_suspended { vec!["suspension.scheduling"] } else { Vec::new() }
    }

    /// Returns the other unsupported fields in use: those in `ignored`, and supported fields with
    /// an unsupported value.
    pub fn unsupported(&self) -> Vec<String> {
        let withheld = self.withholding();
        let is_withheld = |field: &String| {
            withheld.iter().any(|it| format!("spec.{it}").starts_with(field.as_str()))
        };
        let other_scheduler = self.scheduler_name.iter().filter(|it| *it != "default-scheduler");
        let listed = self.ignored.iter().filter(|it| !is_withheld(it)).cloned();
        // The hub refuses a malformed affinity, but an earlier release may have stored one.
        let affinity = self.placement.workload_affinity.iter();
        let malformed = affinity.filter(|it| WorkloadAffinity::deserialize(*it).is_err());
        listed
            .chain(other_scheduler.map(|_| "spec.schedulerName".to_owned()))
            .chain(malformed.map(|_| "spec.placement.workloadAffinity".to_owned()))
            .collect()
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn karmadas_policies_are_read_unchanged() {
        let spec: PolicySpec = serde_json::from_value(json!({
            "resourceSelectors": [{"apiVersion": "apps/v1", "kind": "Deployment", "name": "nginx"}],
            "placement": {
                "clusterAffinity": {"clusterNames": ["member1", "member2"]},
                "clusterTolerations": [{"key": "k", "operator": "Exists", "effect": "NoSchedule"}],
                "replicaScheduling": {
                    "replicaDivisionPreference": "Weighted", "replicaSchedulingType": "Divided",
                    "weightPreference": {"staticWeightList": [
                        {"targetCluster": {"clusterNames": ["member1"]}, "weight": 2}]}}},
            "schedulerName": "default-scheduler", "unknownToUs": 1}))
        .unwrap();
        assert_eq!(spec.resource_selectors[0].name, "nginx");
        let Strategy::Static(weights) = spec.placement.strategy() else { panic!() };
        assert_eq!(weights[0].weight, 2);
        assert!(spec.unsupported().is_empty());
    }

    #[track_caller]
    fn check(scheduling: &Value, want: Strategy<'_>) {
        let placement: Placement =
            serde_json::from_value(json!({"replicaScheduling": scheduling})).unwrap();
        assert_eq!(placement.strategy(), want);
    }

    #[test]
    fn strategy_follows_from_replica_scheduling() {
        assert_eq!(Placement::default().strategy(), Strategy::Duplicated);
        check(&json!(null), Strategy::Duplicated);
        check(&json!({}), Strategy::Static(&[]));
        check(&json!({"replicaSchedulingType": "Duplicated"}), Strategy::Duplicated);
        check(&json!({"replicaDivisionPreference": "Aggregated"}), Strategy::Aggregated);
        check(
            &json!({"weightPreference": {"dynamicWeight": "AvailableReplicas"}}),
            Strategy::Dynamic,
        );
    }

    #[test]
    fn unsupported_fields_are_listed() {
        let mut spec: PolicySpec = serde_json::from_value(json!({"schedulerName": "mine",
            "placement": {"spreadConstraints": [{"spreadByField": "region"}]}}))
        .unwrap();
        spec.ignored = vec!["spec.schedulePriority".into()];
        let want = ["spec.schedulePriority", "spec.schedulerName"];
        assert_eq!(spec.unsupported(), want);
        assert!(spec.withholding().is_empty());
    }

    #[test]
    fn malformed_workload_affinity_is_unsupported() {
        let unsupported = |term: &str| {
            let spec = json!({"placement": {"workloadAffinity": {term: {"groupByLabelKey": "a"}}}});
            serde_json::from_value::<PolicySpec>(spec).unwrap().unsupported()
        };
        assert_eq!(unsupported("antiaffinity"), ["spec.placement.workloadAffinity"]);
        assert!(unsupported("antiAffinity").is_empty());
    }

    #[test]
    fn karmadas_failover_fields_are_read() {
        let read = |it: Value| serde_json::from_value::<Failover>(it).unwrap().application.unwrap();
        let given = read(json!({"application": {"decisionConditions": {"tolerationSeconds": 9},
            "purgeMode": "Directly", "gracePeriodSeconds": 7}}));
        assert_eq!(given.decision_conditions.toleration_seconds, 9);
        assert_eq!(given.behaviour.purge_mode, Some(PurgeMode::Directly));
        assert_eq!(given.behaviour.grace_period_seconds, Some(7));
        assert_eq!(read(json!({"application": {}})).decision_conditions.toleration_seconds, 300);
    }

    #[track_caller]
    fn check_withholding(spec: Value, want: &[&str]) {
        let spec: PolicySpec = serde_json::from_value(spec).unwrap();
        assert_eq!(spec.withholding(), want);
        assert!(spec.unsupported().is_empty());
    }

    #[test]
    fn suspended_scheduling_is_listed_as_withholding() {
        let scheduling = |it: bool| json!({"suspension": {"dispatching": true, "scheduling": it}});
        check_withholding(scheduling(true), &["suspension.scheduling"]);
        check_withholding(scheduling(false), &[]);
        check_withholding(json!({"preserveResourcesOnDeletion": true}), &[]);
    }
}
