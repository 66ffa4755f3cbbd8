//! Checks staged rollouts, and the requests in their annotations.

use kogge_api::rollout::{FOR_WINDOWS, Phase, RolloutRequest, RolloutStatus};
use kogge_apiserver::{AdmissionRequest, ApiServer, Operation, status::Failure};
use kogge_engine::{HUB_USER, cache::Cache};
use kogge_model::{
    ObjectKey, duration,
    object::{self, group_of},
    well_known::OPEN_UNTIL,
};
use kogge_placement::{audit::Finding, stages::RolloutSpec};
use kogge_state::{policies::Policies, rollouts::may_be_staged};
use serde::Deserialize as _;
use serde_json::Value;

use super::{
    invalid,
    overrides::check_rights,
    policy::{cause, read},
    verification,
};

/// `server` is `None` while the hub starts. Only the hub itself writes then.
pub(super) fn review(
    request: &mut AdmissionRequest,
    policies: &Policies,
    cache: &Cache,
    server: Option<&ApiServer>,
) -> Result<Vec<String>, Failure> {
    if !request.subresource.is_empty() {
        let refusal = || Failure::forbidden("only the hub writes a rollout's status".to_owned());
        return (request.user.name == HUB_USER).then(Vec::new).ok_or_else(refusal);
    }
    let status = RolloutStatus::deserialize(&request.old["status"]).unwrap_or_default();
    match request.operation {
        Operation::Delete if status.phase == Phase::Complete => return Ok(Vec::new()),
        Operation::Delete
            if object::name(&request.old) == FOR_WINDOWS && request.user.name != HUB_USER =>
        {
            let why = "this rollout keeps changes off closed clusters; to let them in, run: kogge unfreeze CLUSTER --for 30m";
            return Err(Failure::forbidden(why.to_owned()));
        }
        Operation::Delete => {
            return Ok(vec!["all clusters now get the objects as they are on the hub".to_owned()]);
        }
        Operation::Create => remove_requests(&mut request.object),
        Operation::Update => {}
    }
    let spec: RolloutSpec =
        read(request.object.get("spec")).map_err(|it| invalid(request, vec![it]))?;
    let mut faults = spec.faults(object::namespace(&request.object));
    faults.extend(bad_durations(&spec).into_iter().chain(bad_override(request)));
    faults.extend(RolloutRequest::ALL.iter().filter_map(|it| bad_request(request, *it, &status)));
    if !faults.is_empty() {
        return Err(invalid(request, faults.into_iter().map(cause).collect()));
    }
    if request.object["spec"] == request.old["spec"] {
        return Ok(Vec::new());
    }
    if let Some(server) = server.filter(|_| !request.user.is_master()) {
        let power = "a staged rollout can hold back and undo changes";
        check_rights(request, &spec.resource_selectors, power, server)?;
        verification::check_rights(request, &spec, server)?;
    }
    Ok([warnings(&spec, policies), verification::review(request, &spec, policies, cache)?].concat())
}

/// A copy of a rollout counts its revisions from 1 again, so old requests would apply to new ones.
fn remove_requests(rollout: &mut Value) {
    if let Some(Value::Object(annotations)) = rollout.pointer_mut("/metadata/annotations") {
        for request in RolloutRequest::ALL {
            annotations.remove(request.annotation());
        }
    }
}

fn bad_request(
    write: &AdmissionRequest,
    request: RolloutRequest,
    status: &RolloutStatus,
) -> Option<Finding> {
    let [before, now] =
        [&write.old, &write.object].map(|it| object::annotation(it, request.annotation()));
    let value = now.filter(|_| now != before)?;
    let expected = request.value(status);
    let outdated = (value != expected).then(|| format!("the rollout is at {expected}"));
    let why = request.refusal(status).map(str::to_owned).or(outdated)?;
    Some(Finding::new(format!("metadata.annotations[{}]", request.annotation()), why))
}

/// Checks the annotation that overrides the windows of a rollout or of a Cluster.
pub(super) fn bad_override(write: &AdmissionRequest) -> Option<Finding> {
    let [before, now] = [&write.old, &write.object].map(|it| object::annotation(it, OPEN_UNTIL));
    now.filter(|_| now != before)?.parse::<jiff::Timestamp>().err()?;
    let why = "must be a time such as 2026-12-20T18:00:00Z";
    Some(Finding::new(format!("metadata.annotations[{OPEN_UNTIL}]"), why))
}

fn bad_durations(spec: &RolloutSpec) -> Vec<Finding> {
    let mut found = Vec::new();
    for (i, it) in spec.stages.iter().enumerate() {
        if duration::parse_go(&it.timeout).is_none_or(|it| it.is_zero()) {
            let why = "must be a time above zero, such as 10m";
            found.push(Finding::new(format!("spec.stages[{i}].timeout"), why));
        }
        if !it.soak.is_empty() && duration::parse_go(&it.soak).is_none() {
            found.push(Finding::new(format!("spec.stages[{i}].soak"), "is too long"));
        }
    }
    found
}

fn warnings(spec: &RolloutSpec, policies: &Policies) -> Vec<String> {
    let clusters = policies.clusters();
    let mut found = Vec::new();
    for (i, it) in spec.stages.iter().enumerate() {
        if !clusters.iter().any(|cluster| spec.stage_of(cluster) == Some(i)) {
            found.push(format!("stage {} has no cluster, so changes pass it untested", it.name));
        }
    }
    for (i, it) in spec.resource_selectors.iter().enumerate() {
        let group = group_of(&it.api_version);
        if !may_be_staged(&ObjectKey::new(group, &it.kind, "", "")) {
            found.push(format!("spec.resourceSelectors[{i}]: a {} is never staged", it.kind));
        }
    }
    found
}
