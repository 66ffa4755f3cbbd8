//! Finds mistakes in a policy before it is stored: contradictions, fields without effect, and
//! unknown clusters. A policy that Karmada refuses as ambiguous has a contradiction.

use std::collections::BTreeSet;

use kogge_api::policy::{
    ClusterAffinity, DivisionPreference, Placement, PolicySpec, Preemption, PurgeMode,
    SchedulingType, SpreadConstraint, Strategy, WorkloadAffinity,
};
use kogge_model::names::qualified_name;
use serde::Deserialize as _;
use serde_json::Value;

use crate::cluster::Cluster;
use crate::filter::matches;

/// A mistake in a policy, with the path of the field.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Finding {
    pub field: String,
    pub message: String,
}

impl Finding {
    pub fn new(field: impl Into<String>, message: impl Into<String>) -> Self {
        Self { field: field.into(), message: message.into() }
    }
}

/// Returns the fields that contradict others.
pub fn contradictions(spec: &PolicySpec) -> Vec<Finding> {
    let placement = &spec.placement;
    let mut found = Vec::new();
    if placement.cluster_affinity.is_some() && !placement.cluster_affinities.is_empty() {
        let message = "Forbidden: may not be set together with spec.placement.clusterAffinity";
        found.push(Finding::new("spec.placement.clusterAffinities", message));
    }
    let mut names = BTreeSet::new();
    for (i, it) in placement.cluster_affinities.iter().enumerate() {
        if !names.insert(&it.affinity_name) {
            let field = format!("spec.placement.clusterAffinities[{i}].affinityName");
            found.push(Finding::new(field, format!("Duplicate value: {:?}", it.affinity_name)));
        }
        let mut tiers = BTreeSet::from([&it.affinity_name]);
        for (j, name) in it.overflow_affinities.iter().map(|it| &it.affinity_name).enumerate() {
            if !name.is_empty() && !tiers.insert(name) {
                let group = format!("spec.placement.clusterAffinities[{i}]");
                let field = format!("{group}.overflowAffinities[{j}].affinityName");
                found.push(Finding::new(field, format!("Duplicate value: {name:?}")));
            }
        }
    }
    found.extend(ambiguous_spread(&placement.spread_constraints));
    found.extend(placement.workload_affinity.as_ref().and_then(invalid_workload_affinity));
    if spec.propagate_deps == Some(false) && spec.has_application_failover() {
        let message = "Invalid value: false: must be true while spec.failover.application is set; \
                       otherwise workloads move without their ConfigMaps and Secrets";
        found.push(Finding::new("spec.propagateDeps", message));
    }
    found
}

fn invalid_workload_affinity(value: &Value) -> Option<Finding> {
    let field = "spec.placement.workloadAffinity";
    let terms = match WorkloadAffinity::deserialize(value) {
        Ok(terms) => terms,
        Err(error) => return Some(Finding::new(field, error.to_string())),
    };
    if terms.affinity.is_some() && terms.affinity == terms.anti_affinity {
        return Some(Finding::new(field, "Forbidden: both terms have one groupByLabelKey"));
    }
    let named = [("affinity", terms.affinity), ("antiAffinity", terms.anti_affinity)];
    named.into_iter().find_map(|(name, term)| {
        let key = term?.group_by_label_key;
        let message = format!("Invalid value: {key:?}: {}", qualified_name(&key).err()?);
        Some(Finding::new(format!("{field}.{name}.groupByLabelKey"), message))
    })
}

fn ambiguous_spread(constraints: &[SpreadConstraint]) -> Vec<Finding> {
    let mut found = Vec::new();
    let mut seen = BTreeSet::new();
    for (i, it) in constraints.iter().enumerate() {
        let (name, value) = match it.spread_by_label.as_str() {
            "" if it.is_by_cluster() => ("spreadByField", "cluster"),
            "" => ("spreadByField", it.spread_by_field.as_str()),
            label => ("spreadByLabel", label),
        };
        let field = format!("spec.placement.spreadConstraints[{i}].{name}");
        if !it.spread_by_label.is_empty() && !it.spread_by_field.is_empty() {
            found
                .push(Finding::new(field, "Forbidden: may not be set together with spreadByField"));
        } else if !seen.insert((name, value)) {
            found.push(Finding::new(field, format!("Duplicate value: {value:?}")));
        }
    }
    found
}

/// Returns the fields that have no effect because of another field.
pub fn without_effect(spec: &PolicySpec) -> Vec<Finding> {
    [
        unused_selectors(spec),
        unused_division(&spec.placement),
        unused_overflow(&spec.placement),
        unused_failover(spec),
    ]
    .concat()
}

fn unused_selectors(spec: &PolicySpec) -> Vec<Finding> {
    let mut found = Vec::new();
    if spec.association {
        let message = "has no effect, as in Karmada: use spec.propagateDeps";
        found.push(Finding::new("spec.association", message));
    }
    for (i, it) in spec.resource_selectors.iter().enumerate() {
        let field = format!("spec.resourceSelectors[{i}]");
        if !it.name.is_empty() && it.label_selector.is_some() {
            let message = "has no effect: the selector has a name";
            found.push(Finding::new(format!("{field}.labelSelector"), message));
        }
        if it.name.is_empty() && spec.preemption == Preemption::Always {
            let message = "has no name, so spec.preemption does not apply to it";
            found.push(Finding::new(field, message));
        }
    }
    found
}

fn unused_division(placement: &Placement) -> Vec<Finding> {
    let mut found = Vec::new();
    if matches!(placement.strategy(), Strategy::Static(_))
        && !placement.spread_constraints.is_empty()
    {
        let message = if placement.spread_constraints.iter().all(SpreadConstraint::is_by_cluster) {
            "has no effect: static weights use every cluster that fits"
        } else {
            "has no effect on the number of groups: static weights use every cluster that fits"
        };
        found.push(Finding::new("spec.placement.spreadConstraints", message));
    }
    if placement.capacity.is_some() && !placement.is_divided() {
        let message = "has no effect unless replicaSchedulingType is Divided";
        found.push(Finding::new("spec.placement.capacity", message));
    }
    let Some(scheduling) = &placement.replica_scheduling else { return found };
    let Some(weights) = &scheduling.weight_preference else { return found };
    let field = "spec.placement.replicaScheduling.weightPreference";
    if scheduling.replica_scheduling_type == SchedulingType::Duplicated {
        found.push(Finding::new(field, "has no effect while replicaSchedulingType is Duplicated"));
    } else if scheduling.replica_division_preference == DivisionPreference::Aggregated {
        found.push(Finding::new(
            field,
            "has no effect while replicaDivisionPreference is Aggregated",
        ));
    } else if weights.dynamic_weight.is_some() && !weights.static_weight_list.is_empty() {
        let field = format!("{field}.staticWeightList");
        found.push(Finding::new(field, "has no effect beside dynamicWeight"));
    }
    found
}

fn unused_overflow(placement: &Placement) -> Vec<Finding> {
    let groups = placement.cluster_affinities.iter().enumerate();
    let mut found = Vec::new();
    for (i, it) in groups.filter(|(_, it)| !it.overflow_affinities.is_empty()) {
        let field = format!("spec.placement.clusterAffinities[{i}].overflowAffinities");
        if !placement.is_divided_by_capacity() {
            let message = "has no effect unless replicas are Aggregated or have a dynamicWeight";
            found.push(Finding::new(field, message));
        } else if it.affinity == ClusterAffinity::default() {
            found.push(Finding::new(field, "has no effect: its group selects every cluster"));
        }
    }
    found
}

fn unused_failover(spec: &PolicySpec) -> Vec<Finding> {
    let Some(failover) = &spec.failover else { return Vec::new() };
    let both = [
        ("application", failover.application.as_ref().map(|it| &it.behaviour)),
        ("cluster", failover.cluster.as_ref()),
    ];
    let has_no_grace = |mode: Option<PurgeMode>| mode.is_some_and(|it| it != PurgeMode::Gracefully);
    let unused = both
        .into_iter()
        .filter_map(|(name, it)| Some((name, it?)))
        .filter(|(_, it)| it.grace_period_seconds.is_some() && has_no_grace(it.purge_mode));
    unused
        .map(|(name, _)| {
            let field = format!("spec.failover.{name}.gracePeriodSeconds");
            Finding::new(field, "has no effect unless purgeMode is Gracefully")
        })
        .collect()
}

/// Returns the cluster names in a placement that the fleet does not have.
pub fn unknown_clusters(placement: &Placement, clusters: &[Cluster]) -> Vec<Finding> {
    let known: BTreeSet<&str> = clusters.iter().map(|it| it.name.as_str()).collect();
    let mut found = Vec::new();
    for (path, affinity) in affinities(placement) {
        for (field, names) in
            [("clusterNames", &affinity.cluster_names), ("exclude", &affinity.exclude)]
        {
            let unknown = names.iter().enumerate().filter(|(_, it)| !known.contains(it.as_str()));
            found.extend(unknown.map(|(i, unknown_name)| {
                let field = format!("spec.placement.{path}.{field}[{i}]");
                Finding::new(field, format!("the fleet has no cluster {unknown_name:?}"))
            }));
        }
    }
    found
}

/// Returns every affinity in a placement, with its path.
pub(crate) fn affinities(placement: &Placement) -> Vec<(String, &ClusterAffinity)> {
    let one = placement.cluster_affinity.iter().map(|it| ("clusterAffinity".to_owned(), it));
    let groups = placement.cluster_affinities.iter().enumerate();
    let overflow = groups.clone().flat_map(|(i, group)| {
        let tiers = group.overflow_affinities.iter().enumerate();
        tiers.map(move |(j, it)| {
            (format!("clusterAffinities[{i}].overflowAffinities[{j}]"), &it.affinity)
        })
    });
    let groups = groups.map(|(i, it)| (format!("clusterAffinities[{i}]"), &it.affinity));
    let weights = match placement.strategy() {
        Strategy::Static(weights) => weights,
        _ => &[],
    };
    let list = "replicaScheduling.weightPreference.staticWeightList";
    let weights = weights.iter().enumerate();
    let weights = weights.map(|(i, it)| (format!("{list}[{i}].targetCluster"), &it.target_cluster));
    one.chain(groups).chain(overflow).chain(weights).collect()
}

/// Whether the placement selects any cluster of the fleet, ready or not.
pub fn fits_any(placement: &Placement, clusters: &[Cluster]) -> bool {
    let is_selected = |cluster: &&Cluster| {
        let groups = &placement.cluster_affinities;
        let mut overflow = groups.iter().flat_map(|it| &it.overflow_affinities);
        if placement.is_divided_by_capacity() && overflow.any(|it| matches(&it.affinity, cluster)) {
            return true;
        }
        match &placement.cluster_affinity {
            _ if !groups.is_empty() => groups.iter().any(|it| matches(&it.affinity, cluster)),
            Some(affinity) => matches(affinity, cluster),
            None => true,
        }
    };
    clusters.iter().filter(|it| !it.deleting).any(|it| is_selected(&it))
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[track_caller]
    fn check(find: impl Fn(&PolicySpec) -> Vec<Finding>, spec: &Value, want: &[&str]) {
        let spec: PolicySpec = serde_json::from_value(spec.clone()).unwrap();
        let found = find(&spec);
        let fields: Vec<&str> = found.iter().map(|it| it.field.as_str()).collect();
        assert_eq!(fields, want, "{found:?}");
    }

    fn placement(it: &Value) -> Value {
        json!({ "placement": it })
    }

    #[test]
    fn contradictions_are_found() {
        let group = |name: &str| json!({"affinityName": name, "clusterNames": ["eu"]});
        let both = json!({"clusterAffinity": {}, "clusterAffinities": [group("a")]});
        check(contradictions, &placement(&both), &["spec.placement.clusterAffinities"]);
        let twice = json!({"clusterAffinities": [group("a"), group("b"), group("a")]});
        let name = "spec.placement.clusterAffinities[2].affinityName";
        check(contradictions, &placement(&twice), &[name]);
        let spread = json!({"spreadConstraints": [{"spreadByField": "cluster", "maxGroups": 1},
            {"spreadByField": "region"}, {"maxGroups": 2}]});
        let field = "spec.placement.spreadConstraints[2].spreadByField";
        check(contradictions, &placement(&spread), &[field]);
        let failover =
            |deps: &Value| json!({"propagateDeps": deps, "failover": {"application": {}}});
        check(contradictions, &failover(&json!(false)), &["spec.propagateDeps"]);
        check(contradictions, &failover(&json!(true)), &[]);
        check(contradictions, &failover(&Value::Null), &[]);
    }

    #[test]
    fn mistakes_in_workload_affinity_are_found() {
        let by = |key: &str| json!({ "groupByLabelKey": key });
        for (terms, field) in [
            (json!({"affinity": by("a"), "antiAffinity": by("a")}), ""),
            (json!({"antiaffinity": by("a")}), ""),
            (json!({"affinity": by("a b")}), ".affinity.groupByLabelKey"),
        ] {
            let spec = placement(&json!({ "workloadAffinity": terms }));
            check(contradictions, &spec, &[&format!("spec.placement.workloadAffinity{field}")]);
        }
    }

    #[test]
    fn ambiguous_spread_by_label_is_found() {
        let rack = json!({"spreadByLabel": "rack"});
        for second in [&rack, &json!({"spreadByLabel": "row", "spreadByField": "zone"})] {
            let spec = placement(&json!({"spreadConstraints": [rack, second]}));
            check(contradictions, &spec, &["spec.placement.spreadConstraints[1].spreadByLabel"]);
        }
    }

    #[test]
    fn mistakes_in_overflow_affinities_are_found() {
        let spec = placement(&json!({"clusterAffinities": [{"affinityName": "a",
            "overflowAffinities": [{"affinityName": "a", "exclude": ["xx"]}]}]}));
        let field = "spec.placement.clusterAffinities[0].overflowAffinities";
        check(contradictions, &spec, &[&format!("{field}[0].affinityName")]);
        check(without_effect, &spec, &[field]);
        check(
            |it| unknown_clusters(&it.placement, &[]),
            &spec,
            &[&format!("{field}[0].exclude[0]")],
        );
    }

    #[test]
    fn fields_without_effect_are_found() {
        let selectors = json!({"preemption": "Always", "resourceSelectors": [
            {"name": "web", "labelSelector": {"matchLabels": {"a": "b"}}}, {"kind": "ConfigMap"}]});
        let want = ["spec.resourceSelectors[0].labelSelector", "spec.resourceSelectors[1]"];
        check(without_effect, &selectors, &want);
        let spread = json!([{"spreadByField": "cluster", "maxGroups": 1}]);
        let even = json!({"spreadConstraints": spread, "replicaScheduling": {}});
        check(without_effect, &placement(&even), &["spec.placement.spreadConstraints"]);
        check(without_effect, &placement(&json!({ "spreadConstraints": spread })), &[]);
        let weights = json!({"dynamicWeight": "AvailableReplicas",
            "staticWeightList": [{"targetCluster": {}, "weight": 1}]});
        let field = "spec.placement.replicaScheduling.weightPreference";
        let scheduling = |mut it: Value| {
            it["weightPreference"] = weights.clone();
            placement(&json!({ "replicaScheduling": it }))
        };
        check(without_effect, &scheduling(json!({})), &[&format!("{field}.staticWeightList")]);
        check(
            without_effect,
            &scheduling(json!({"replicaSchedulingType": "Duplicated"})),
            &[field],
        );
        check(
            without_effect,
            &scheduling(json!({"replicaDivisionPreference": "Aggregated"})),
            &[field],
        );
        let failover = json!({"failover": {"cluster": {"purgeMode": "Never", "gracePeriodSeconds": 9},
            "application": {"purgeMode": "Graciously", "gracePeriodSeconds": 9}}});
        check(without_effect, &failover, &["spec.failover.cluster.gracePeriodSeconds"]);
    }

    #[test]
    fn unknown_clusters_are_found_in_every_affinity() {
        let fleet = [Cluster { name: "eu".into(), ..Cluster::default() }];
        let unknown = |spec: &PolicySpec| unknown_clusters(&spec.placement, &fleet);
        let typo = json!({"clusterNames": ["eu", "ue"], "exclude": ["xx"]});
        let prefix = "spec.placement.clusterAffinity";
        let want = [&*format!("{prefix}.clusterNames[1]"), &format!("{prefix}.exclude[0]")];
        check(unknown, &placement(&json!({ "clusterAffinity": typo })), &want);
        let weight = json!([{"targetCluster": {"clusterNames": ["ue"]}, "weight": 1}]);
        let weights =
            json!({"replicaScheduling": {"weightPreference": {"staticWeightList": weight}}});
        let list = "spec.placement.replicaScheduling.weightPreference.staticWeightList";
        check(
            unknown,
            &placement(&weights),
            &[&format!("{list}[0].targetCluster.clusterNames[0]")],
        );

        let fits = |it: Value| fits_any(&serde_json::from_value::<Placement>(it).unwrap(), &fleet);
        assert!(
            fits(json!({})) && fits(json!({ "clusterAffinity": {"clusterNames": ["eu", "ue"]} }))
        );
        assert!(!fits(json!({"clusterAffinity": {"clusterNames": ["ue"]}})));
        let groups = json!([{"affinityName": "a", "clusterNames": ["ue"]}, {"affinityName": "b"}]);
        assert!(fits(json!({ "clusterAffinities": groups })));
    }
}
