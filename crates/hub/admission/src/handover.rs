//! The exception to read-only bindings: `kogge adopt` hands over earlier decisions.
//!
//! A binding keeps a template on clusters that its policy could not choose, for example because of
//! a taint. So only a user with every right in the whole fleet may write one.

use kogge_apiserver::{AdmissionRequest, Operation, RequestInfo, User, status::Failure};
use kogge_controllers::placement::handover::is_handed_over;
use kogge_state::context::Context;

/// Reviews a user's write to a read-only kind.
pub(super) fn review(
    request: &AdmissionRequest,
    hub: Option<&Context>,
) -> Result<Vec<String>, Failure> {
    if hub.is_some_and(|it| allows(request, it)) {
        return Ok(Vec::new());
    }
    let kind = &request.resource.kind;
    Err(Failure::forbidden(format!(
        "{kind} is read-only, since the hub computes it; change the policy instead"
    )))
}

fn allows(request: &AdmissionRequest, hub: &Context) -> bool {
    let binding = match request.operation {
        Operation::Create => &request.object,
        Operation::Delete => &*request.old,
        Operation::Update => return false,
    };
    request.resource.kind.ends_with("ResourceBinding")
        && is_handed_over(binding)
        && has_every_right(&request.user, hub)
}

pub(super) fn has_every_right(user: &User, hub: &Context) -> bool {
    let everything = RequestInfo {
        is_resource: true,
        verb: "*".to_owned(),
        group: "*".to_owned(),
        resource: "*".to_owned(),
        ..RequestInfo::default()
    };
    hub.server.allows(user, &everything)
}
