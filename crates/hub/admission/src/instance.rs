//! Keeps users from making or changing instances of Flux's kinds.
//!
//! The marks of an instance choose its cluster, and the namespace whose Secrets it reads. Its spec
//! comes from its parent or from Git. An administrator may change one that has neither.

use kogge_api::{
    flux::{INSTANCE_HOME, INSTANCE_OF, Instance},
    kind::{HELM_RELEASE, KUSTOMIZATION},
};
use kogge_apiserver::{AdmissionRequest, Operation, status::Failure};
use kogge_engine::HUB_USER;
use kogge_flux::stages::REQUESTS;
use kogge_model::{
    object,
    well_known::{APPROVE_DELETIONS, CLUSTER_LABEL, LAST_APPLIED},
};
use kogge_owners::kinds;
use kogge_state::context::Context;
use serde_json::{Map, Value};

use super::handover::has_every_right;

pub(super) fn review(request: &AdmissionRequest, hub: &Context) -> Result<(), Failure> {
    let old = &*request.old;
    let new = &request.object;
    let is_marked = |it: &Value| object::annotation(it, INSTANCE_HOME).is_some();
    let kind = kogge_model::ObjectKey::new(&request.resource.group, &request.resource.kind, "", "");
    if !(kinds::is_served(&kind.group, &kind.kind) || kinds::runs_argo(&hub.cache, &kind))
        || !(is_marked(old) || is_marked(new))
        || request.user.name == HUB_USER
    {
        return Ok(());
    }
    let refusal = match request.operation {
        Operation::Delete => None,
        // An administrator may restore a backup.
        Operation::Create if has_every_right(&request.user, hub) => None,
        Operation::Update if marks(old) == marks(new) => {
            let is_free = || !Instance::has_writer(old) && has_every_right(&request.user, hub);
            Instance::of(old)
                .filter(|_| fixed_spec(old) != fixed_spec(new) && !is_free())
                .map(fixed)
                .or_else(|| changed_mark(old, new).filter(|_| !has_every_right(&request.user, hub)))
        }
        _ => Some(format!(
            "only the hub sets {INSTANCE_HOME}, {INSTANCE_OF} and {CLUSTER_LABEL} of an instance; \
             to get instances, select a Kustomization or a HelmRelease in a policy"
        )),
    };
    refusal.map_or(Ok(()), |it| Err(Failure::forbidden(it)))
}

/// Keeps the user behind a new spec, for the audit events of its instances.
pub(super) fn record_author(request: &AdmissionRequest, hub: &Context) {
    let owner = &request.object;
    let key = kogge_model::ObjectKey::of(&request.object);
    let is_owner = KUSTOMIZATION.matches(&key) || HELM_RELEASE.matches(&key);
    let is_new = owner["spec"] != request.old["spec"] && !request.dry_run;
    if is_owner && is_new && Instance::of(owner).is_none() {
        hub.tenants.authors.record(owner, &request.user.name);
    }
}

fn marks(object: &Value) -> [Option<&str>; 3] {
    let annotation = |name| object::annotation(object, name);
    [annotation(INSTANCE_HOME), annotation(INSTANCE_OF), object::label(object, CLUSTER_LABEL)]
}

/// The message about a label or an annotation that users may not change. One of them could lift a
/// stage, or name another writer.
fn changed_mark(old: &Value, new: &Value) -> Option<String> {
    let others = [APPROVE_DELETIONS, kogge_api::approval::APPROVE_SYNC, LAST_APPLIED];
    let is_free = |name: &str| REQUESTS.contains(&name) || others.contains(&name);
    ["labels", "annotations"].into_iter().find_map(|field| {
        let [old, new] = [old, new].map(|it| &it["metadata"][field]);
        let mut names = [old, new].into_iter().filter_map(Value::as_object).flat_map(Map::keys);
        let name =
            names.find(|it| old[it] != new[it] && !(field == "annotations" && is_free(it)))?;
        Some(format!(
            "metadata.{field}: {name} of an instance cannot be changed; users can only suspend an \
             instance, request a run, and approve its deletions"
        ))
    })
}

fn fixed_spec(object: &Value) -> Value {
    let mut spec = object["spec"].clone();
    spec.as_object_mut().map(|it| it.remove("suspend"));
    spec
}

fn fixed(instance: Instance<'_>) -> String {
    format!(
        "this is the instance of {0} for cluster {1}, so only its spec.suspend can be changed; \
         change {0} itself, or write an override policy for {1}",
        instance.name, instance.cluster
    )
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn users_change_only_requests_and_approvals() {
        let stage = "kogge.dev/instance-stage";
        let old = json!({"metadata": {"annotations": {stage: "{}"}}});
        let is_refused =
            |metadata: Value| changed_mark(&old, &json!({"metadata": metadata})).is_some();
        assert!(!is_refused(json!({"annotations": {stage: "{}", REQUESTS[0]: "now"}})));
        assert!(!is_refused(json!({"annotations": {stage: "{}", APPROVE_DELETIONS: "true"}})));
        assert!(is_refused(json!({})));
        assert!(is_refused(json!({"annotations": {stage: r#"{"undo":true}"#}})));
        assert!(is_refused(
            json!({"annotations": {stage: "{}"}, "labels": {APPROVE_DELETIONS: "a"}})
        ));
    }
}
