//! Checks FederatedResourceQuotas.

use std::collections::BTreeSet;

use kogge_api::policy::{QuotaSpec, ResourceList};
use kogge_apiserver::{
    AdmissionRequest,
    schema::validate,
    status::{Cause, Failure},
};
use kogge_model::{Quantity, names};
use kogge_state::{policies::Policies, quotas::usage};
use serde::Deserialize as _;
use serde_json::json;

use super::{invalid, invalid_value};

pub(super) fn review(
    request: &AdmissionRequest,
    policies: &Policies,
) -> Result<Vec<String>, Failure> {
    // The schema is checked next, and names each field of a wrong type.
    let Ok(spec) = &QuotaSpec::deserialize(&request.object["spec"]) else { return Ok(Vec::new()) };
    let causes = faults(spec);
    // A quota may have been stored as a custom resource, without these checks.
    if !causes.is_empty() && request.object["spec"] != request.old["spec"] {
        return Err(invalid(request, causes));
    }
    let clusters = policies.all_clusters();
    let named = spec.static_assignments.iter().map(|it| it.cluster_name.as_str());
    let unknown = named.filter(|name| !clusters.iter().any(|it| it.name == *name));
    let unknown =
        unknown.map(|it| format!("spec.staticAssignments: the fleet has no cluster {it}"));
    Ok(unknown.chain(usage::unenforced(spec)).collect())
}

fn faults(spec: &QuotaSpec) -> Vec<Cause> {
    let mut causes = list_faults(&spec.overall, "spec.overall");
    let mut named = BTreeSet::new();
    for (index, it) in spec.static_assignments.iter().enumerate() {
        let at = format!("spec.staticAssignments[{index}]");
        let cluster = &it.cluster_name;
        let twice = (!named.insert(cluster)).then(|| "has an assignment already".to_owned());
        let why = names::cluster_name(cluster).err().or(twice);
        causes.extend(why.map(|why| invalid_value(format!("{at}.clusterName"), cluster, &why)));
        causes.extend(list_faults(&it.hard, &format!("{at}.hard")));
        for name in usage::amounts(&it.hard).keys().filter(|it| !spec.overall.contains_key(*it)) {
            causes.push(invalid_value(
                format!("{at}.hard[{name}]"),
                name,
                "must also be in spec.overall",
            ));
        }
    }
    let assigned = usage::assigned(spec);
    for (name, limit) in usage::amounts(&spec.overall) {
        if let Some(sum) = assigned.get(&name).filter(|it| **it > limit) {
            let why =
                format!("may not be less than the sum of spec.staticAssignments, which is {sum}");
            causes.push(invalid_value(format!("spec.overall[{name}]"), &limit.to_string(), &why));
        }
    }
    causes
}

fn list_faults(list: &ResourceList, field: &str) -> Vec<Cause> {
    let mut causes = validate::quota_limits(&json!(list), field);
    for (name, amount) in list {
        if let Err(why) = amount.parse::<Quantity>() {
            causes.push(invalid_value(format!("{field}[{name}]"), amount, &why.to_string()));
        }
    }
    causes
}

#[cfg(test)]
mod tests {
    use serde_json::Value;

    use super::*;

    #[track_caller]
    fn check(overall: &Value, clusters: &[&str], want: Option<&str>) {
        let share = |it| json!({"clusterName": it, "hard": {"cpu": "600m"}});
        let assignments: Value = clusters.iter().map(share).collect();
        let spec = json!({"overall": overall, "staticAssignments": assignments});
        let causes = faults(&QuotaSpec::deserialize(spec).unwrap());
        assert_eq!(causes.first().map(|it| it.field.as_str()), want);
    }

    #[test]
    fn invalid_quota_is_refused_with_its_field() {
        check(&json!({"cpu": "1.2", "count/jobs.batch": 3}), &["eu", "us"], None);
        check(&json!({"cpu": 1}), &["eu", "us"], Some("spec.overall[cpu]"));
        check(&json!({"cpu": -1}), &[], Some("spec.overall[cpu]"));
        check(&json!({"cpu": "much"}), &[], Some("spec.overall[cpu]"));
        check(&json!({"cpus": 1}), &[], Some("spec.overall[cpus]"));
        check(&json!({"pods": "1.5"}), &[], Some("spec.overall[pods]"));
        check(&json!({"pods": 1}), &["eu"], Some("spec.staticAssignments[0].hard[cpu]"));
        check(&json!({"cpu": 2}), &["EU"], Some("spec.staticAssignments[0].clusterName"));
        check(&json!({"cpu": 2}), &["eu", "eu"], Some("spec.staticAssignments[1].clusterName"));
    }
}
