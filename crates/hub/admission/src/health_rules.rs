//! Refuses health rules for the fleet that the hub cannot compile.

use kogge_apiserver::{
    AdmissionRequest, Operation,
    status::{Cause, Failure},
};
use kogge_health::{FleetRules, config_map};
use kogge_model::object;

use super::invalid;

pub(super) fn review(request: &AdmissionRequest) -> Result<(), Failure> {
    let resource = &request.resource;
    let key = config_map();
    let is_rules = (&resource.group, &resource.kind) == (&key.group, &key.kind)
        && object::namespace(&request.object) == key.namespace
        && object::name(&request.object) == key.name;
    let is_changed = ["data", "binaryData"].iter().any(|it| request.object[it] != request.old[it]);
    if !is_rules || request.operation == Operation::Delete || !is_changed {
        return Ok(());
    }
    FleetRules::compile(&request.object).map(drop).map_err(|error| {
        let (field, why) = error.split_once(' ').unwrap_or(("data", &error));
        let field = field.trim_end_matches(':').to_owned();
        let message = why.to_owned();
        invalid(request, vec![Cause { reason: "FieldValueInvalid", message, field }])
    })
}
