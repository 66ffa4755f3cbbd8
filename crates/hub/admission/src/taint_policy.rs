//! Checks ClusterTaintPolicies.

use std::collections::BTreeSet;

use kogge_api::policy::ClusterTaintPolicySpec;
use kogge_apiserver::{AdmissionRequest, Operation, status::Failure};
use kogge_model::{names, object::annotation};
use serde::Deserialize as _;

use super::{invalid, invalid_value};
use kogge_model::well_known::INACTIVE;

pub(super) fn review(request: &AdmissionRequest) -> Result<Vec<String>, Failure> {
    if request.operation == Operation::Delete {
        let warning = "clusters keep the taints of this policy; to remove one, run: kubectl edit cluster NAME";
        return Ok(vec![warning.to_owned()]);
    }
    // The schema is checked next, and names each field of a wrong type.
    let spec = ClusterTaintPolicySpec::deserialize(&request.object["spec"]).unwrap_or_default();
    let mut causes = Vec::new();
    let mut listed = BTreeSet::new();
    for (index, taint) in spec.taints.iter().enumerate() {
        let key = &taint.key;
        let is_new = listed.insert((key, &taint.effect));
        let twice = (!is_new).then(|| "is listed twice with the same effect".to_owned());
        let why = names::qualified_name(key).err().or(twice);
        causes.extend(why.map(|it| invalid_value(format!("spec.taints[{index}].key"), key, &it)));
    }
    // An older release stored policies without these checks.
    if !causes.is_empty() && request.object["spec"] != request.old["spec"] {
        return Err(invalid(request, causes));
    }
    let inactive = annotation(&request.object, INACTIVE);
    let warning =
        |_| format!("this policy has no effect until you remove its annotation {INACTIVE}");
    Ok(inactive.map(warning).into_iter().collect())
}
