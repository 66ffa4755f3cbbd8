//! Checks a ClusterAutoscaler.

use kogge_apiserver::{
    AdmissionRequest,
    status::{Cause, Failure},
};
use serde_json::Value;

use super::{crossed, invalid};

pub(super) fn review(request: &AdmissionRequest) -> Result<Vec<String>, Failure> {
    let spec = &request.object["spec"];
    let mut causes = crossed_bounds(spec);
    causes.extend(zero_provision_time(spec));
    causes.extend(invalid_startup_taints(spec));
    if causes.is_empty() { Ok(Vec::new()) } else { Err(invalid(request, causes)) }
}

/// Checks that an autoscaler's lower bounds are not above the upper ones.
fn crossed_bounds(spec: &Value) -> Vec<Cause> {
    let pairs = [("minAvailable", "maxAvailable"), ("minPods", "maxPods")];
    pairs.into_iter().filter_map(|(low, high)| crossed(spec, "spec", low, high)).collect()
}

/// Without any time, the autoscaler would give up each node as soon as it has requested it.
fn zero_provision_time(spec: &Value) -> Option<Cause> {
    let time = spec["maxNodeProvisionTime"].as_str()?;
    kogge_model::duration::parse_go(time)?.is_zero().then(|| Cause {
        reason: "FieldValueInvalid",
        message: format!("Invalid value: {time:?}: must be more than 0, such as 15m"),
        field: "spec.maxNodeProvisionTime".to_owned(),
    })
}

/// A whole taint in the syntax of kubectl would never match.
fn invalid_startup_taints(spec: &Value) -> Vec<Cause> {
    let keys = kogge_model::json::strings(&spec["startupTaints"]).into_iter().enumerate();
    let cause = |(index, key): (usize, String)| Cause {
        reason: "FieldValueInvalid",
        message: format!(
            "Invalid value: {key:?}: must be the key of a taint, without its value and effect"
        ),
        field: format!("spec.startupTaints[{index}]"),
    };
    keys.filter(|(_, key)| kogge_model::names::qualified_name(key).is_err()).map(cause).collect()
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;
    use crate::policy;

    #[track_caller]
    fn check(spec: &Value, want: &[&str]) {
        let policy = serde_json::from_value(spec.clone()).unwrap();
        let causes = [crossed_bounds(spec), policy::crossed_groups(&policy)].concat();
        let faults: Vec<String> =
            causes.iter().map(|it| format!("{}: {}", it.field, it.message)).collect();
        assert_eq!(faults, want);
    }

    #[test]
    fn provision_time_must_be_positive() {
        let is_refused = |it| zero_provision_time(&json!({"maxNodeProvisionTime": it})).is_some();
        assert_eq!(["0s", "0m0s", "1s"].map(is_refused), [true, true, false]);
    }

    #[test]
    fn startup_taints_must_be_keys() {
        let causes =
            invalid_startup_taints(&json!({"startupTaints": ["a.io/b", "a=b:NoSchedule"]}));
        assert_eq!(
            causes.iter().map(|it| &it.field).collect::<Vec<_>>(),
            ["spec.startupTaints[1]"]
        );
    }

    #[test]
    fn crossed_bounds_are_refused_with_both_fields() {
        check(&json!({"minAvailable": 3, "maxAvailable": 3, "minPods": 9}), &[]);
        check(
            &json!({"minAvailable": 3, "maxAvailable": 2, "minPods": 9, "maxPods": 8}),
            &[
                "spec.minAvailable: Invalid value: 3: may not be more than spec.maxAvailable, \
                 which is 2",
                "spec.minPods: Invalid value: 9: may not be more than spec.maxPods, which is 8",
            ],
        );
        let groups = |least: u32, most: u32| json!({"minGroups": least, "maxGroups": most});
        let spread = [groups(2, 2), groups(3, 0), json!({"minGroups": 4}), groups(3, 2)];
        check(
            &json!({"placement": {"spreadConstraints": spread}}),
            &["spec.placement.spreadConstraints[3].minGroups: Invalid value: 3: may not be more \
               than spec.placement.spreadConstraints[3].maxGroups, which is 2"],
        );
    }
}
