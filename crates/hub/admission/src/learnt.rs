//! Keeps a LearntDefinition while the hub has objects of its kind. Without it they would vanish from the
//! hub, and then from the clusters.

use kogge_api::learnt::KIND;
use kogge_apiserver::{AdmissionRequest, Operation, status::Failure};
use kogge_controllers::learnt::{is_in_use, is_replaced, is_same_kind};
use kogge_engine::{HUB_USER, cache::Cache};
use kogge_model::{object, well_known::DEFINITION_GROUP};

pub(super) fn review(request: &AdmissionRequest, cache: &Cache) -> Result<(), Failure> {
    let AdmissionRequest { resource, object: new, old, .. } = request;
    if resource.group == DEFINITION_GROUP && request.operation == Operation::Create {
        let name = object::name(new);
        let learnt = cache.value(&KIND.key("", name));
        if learnt.is_some_and(|it| is_in_use(cache, &it) && !is_same_kind(&it, new)) {
            let why =
                "the hub has objects of this name with another kind or scope; delete them first";
            return Err(resource.forbidden(name, why));
        }
    }
    if (resource.group.as_str(), resource.kind.as_str()) != (KIND.group, KIND.name) {
        return Ok(());
    }
    let name = object::name(old);
    // A restore creates it.
    let may_define = request.user.name == HUB_USER || request.operation == Operation::Create;
    let why = if request.operation == Operation::Delete {
        let is_needed = is_in_use(cache, old) && !is_replaced(cache, name);
        is_needed.then_some("the hub has objects of this kind; delete them first")
    } else {
        let why = "only the hub changes it; apply a CustomResourceDefinition instead";
        (!may_define && new["spec"] != old["spec"]).then_some(why)
    };
    why.map_or(Ok(()), |it| Err(resource.forbidden(name, it)))
}
