//! A switch to instances may change the clusters of all stages at once, so it needs the right to approve them.

use kogge_api::kind::{CLUSTER_ROLLOUT, ROLLOUT};
use kogge_apiserver::{AdmissionRequest, RequestInfo, status::Failure};
use kogge_model::{ObjectKey, object, well_known::SWITCH_TO_INSTANCES};
use kogge_owners::owner::is_owner;
use kogge_state::{context::Context, rollouts::APPROVING_VERBS};
use serde_json::Value;

pub(super) fn review(request: &AdmissionRequest, hub: &Context) -> Result<(), Failure> {
    let asks = |owner: &Value| object::annotation(owner, SWITCH_TO_INSTANCES) == Some("true");
    if !asks(&request.object) || asks(&request.old) {
        return Ok(());
    }
    let key = ObjectKey::of(&request.object);
    let rollout = hub.rollouts.of(&key, Some(&request.object));
    let Some(rollout) = rollout.filter(|it| is_owner(&key) && it.has_approval()) else {
        return Ok(());
    };
    let kind = if rollout.key.namespace.is_empty() { CLUSTER_ROLLOUT } else { ROLLOUT };
    let may = |verb: &&str| {
        hub.server.allows(&request.user, &RequestInfo::of_object(verb, kind.plural, &rollout.key))
    };
    if APPROVING_VERBS.iter().any(may) {
        return Ok(());
    }
    Err(Failure::forbidden(format!(
        "metadata.annotations[{SWITCH_TO_INSTANCES}]: a switch reaches all stages, and {} may not approve {}",
        request.user.name, rollout.key
    )))
}
