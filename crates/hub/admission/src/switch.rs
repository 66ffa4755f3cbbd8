//! Guards a switch from templates to instances: its request, and its owner meanwhile.

use kogge_api::{
    flux::SwitchPhase::Marking,
    kind::{CLUSTER_ROLLOUT, ROLLOUT},
};
use kogge_apiserver::{AdmissionRequest, Operation, RequestInfo, status::Failure};
use kogge_model::{ObjectKey, object, well_known::SWITCH_TO_INSTANCES};
use kogge_owners::{owner::is_owner, switch};
use kogge_state::{context::Context, rollouts::APPROVING_VERBS};
use serde_json::Value;

pub(super) fn review(request: &AdmissionRequest, hub: &Context) -> Result<(), Failure> {
    match request.operation {
        Operation::Delete => review_deletion(&request.old, hub),
        _ => review_request(request, hub),
    }
}

/// Once the templates have begun to let their copies go, only the coming instances can delete these.
fn review_deletion(owner: &Value, hub: &Context) -> Result<(), Failure> {
    let key = ObjectKey::of(owner);
    let is_halfway = switch::running(&hub.cache, &key).is_some_and(|it| it.phase != Marking);
    // The end of a namespace cannot be refused any more.
    let namespace = || hub.cache.get(&ObjectKey::new("", "Namespace", "", &key.namespace));
    if !is_halfway || namespace().is_none_or(|it| it.is_deleting()) {
        return Ok(());
    }
    Err(Failure::forbidden(format!(
        "{key} is in the middle of its switch to instances, so a deletion would leave its objects on the clusters; \
         delete it when its condition Instances is true"
    )))
}

/// A switch may change the clusters of all stages at once, so it needs the right to approve them.
fn review_request(request: &AdmissionRequest, hub: &Context) -> Result<(), Failure> {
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
