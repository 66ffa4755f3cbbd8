//! Refuses a ResourceInterpreterCustomization whose scripts the hub cannot run.

use jiff::Timestamp;
use kogge_api::interpreter::{Customization, CustomizationSpec, KIND};
use kogge_apiserver::{
    AdmissionRequest,
    status::{Cause, Failure},
};
use kogge_controllers::interpreters::unsupported;
use kogge_engine::cache::Cache;
use kogge_interpreter::Operation;
use kogge_model::{object, well_known::INACTIVE};

use super::{invalid, policy::read};

pub(super) fn review(
    request: &AdmissionRequest,
    cache: &Cache,
    now: Timestamp,
) -> Result<Vec<String>, Failure> {
    let spec: CustomizationSpec =
        read(request.object.get("spec")).map_err(|it| invalid(request, vec![it]))?;
    let mut rivals = cache.shared_all::<Customization>(KIND);
    rivals.retain(|rival| {
        rival.spec.target == spec.target
            && rival.metadata.name != object::name(&request.object)
            && !rival.metadata.annotations.contains_key(INACTIVE)
    });
    let fault = |operation: Operation| {
        let checked = operation.check(operation.script(&spec.customizations)?, now);
        let rival = rivals.iter().find(|it| operation.script(&it.spec.customizations).is_some());
        let rival = rival.filter(|_| operation != Operation::Dependencies);
        let taken = rival
            .map(|it| format!("customization {} has this script for the kind", it.metadata.name));
        Some(Cause {
            reason: "FieldValueInvalid",
            message: checked.err().or(taken)?,
            field: format!("spec.customizations.{}.luaScript", operation.names().0),
        })
    };
    let is_changed = request.object["spec"] != request.old["spec"];
    let causes: Vec<Cause> =
        Operation::ALL.into_iter().filter(|_| is_changed).filter_map(fault).collect();
    if causes.is_empty() {
        Ok(Vec::from_iter(unsupported(&spec)))
    } else {
        Err(invalid(request, causes))
    }
}
