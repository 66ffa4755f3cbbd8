//! Objects that policies place: protection from deletion, and warnings if a write reaches no
//! cluster.

use kogge_agent::link::Propagation;
use kogge_api::{
    flux::NOTIFICATION_GROUP,
    kind::{GIT_REPOSITORY, HELM_REPOSITORY, OCI_REPOSITORY},
    policy::{DELETION_PROTECTED, PROTECTED, unsupported_marks},
    work::ResourceBinding,
};
use kogge_apiserver::{
    AdmissionRequest, Operation,
    status::{Cause, Failure},
};
use kogge_controllers::deletions;
use kogge_engine::{HUB_USER, bindings, cache::Cache};
use kogge_model::{ObjectKey, object, rbac::binds_role_of_hub};
use kogge_state::{context::Context, policies::Policies, templates, works::desired::propagation};
use kogge_sync::steered;
use serde_json::Value;

/// Kinds that run on no cluster if a user writes them to the hub, and the kind to use instead.
const RUN_NOWHERE: [(&str, &str, &str); 2] =
    [("apps", "ReplicaSet", "a Deployment"), ("", "Endpoints", "an EndpointSlice")];

const FIXED_ADDRESS: &str = "spec.clusterIP has no effect, since each cluster assigns its own address to a template's \
    copy; to keep it, deliver the Service with instances";

/// Kinds that can be placed together with a workload.
const DEPENDENCIES: [&str; 4] = ["ConfigMap", "Secret", "ServiceAccount", "PersistentVolumeClaim"];

/// Refuses to delete a protected object, and a namespace that contains one. Its other objects would
/// be deleted before the protected one stopped the deletion.
pub(super) fn may_be_deleted(request: &AdmissionRequest, cache: &Cache) -> Result<(), Failure> {
    // Karmada's tools look for the first words.
    let refuse = |object: String| {
        Err(Failure::forbidden(format!(
            "This resource is protected from deletion; remove the label {DELETION_PROTECTED} from \
             {object} first"
        )))
    };
    if is_protected(&request.old) {
        return refuse(format!("{} {:?}", request.resource.kind, request.name));
    }
    if !request.resource.group.is_empty() || request.resource.kind != "Namespace" {
        return Ok(());
    }
    let inside = cache.keys(|_| true).into_iter().filter(|it| it.namespace == request.name);
    let mut protected = inside.filter(|it| is_protected_in(cache, it));
    protected.next().map_or(Ok(()), |key| refuse(format!("{key} in it")))
}

/// Keeps the garbage collector from ending an orphaning deletion before the hub has stored its
/// meaning. After a restart, an absent agent would delete the pods.
pub(super) fn await_stored_deletion(
    request: &AdmissionRequest,
    hub: &Context,
) -> Result<(), Failure> {
    let orphans = |it: &Value| propagation(it) == Propagation::Orphan;
    let is_collector = request.user.name.ends_with(":generic-garbage-collector");
    let is_ended = request.operation == Operation::Update && !orphans(&request.object);
    if !is_collector || !is_ended || !orphans(&request.old) {
        return Ok(());
    }
    let key = ObjectKey::of(&request.old);
    let is_stored = || {
        hub.cache.get(&key).is_some_and(|it| it.is_deleting()) && deletions::is_stored(hub, &key)
    };
    if templates::is_template(&hub.cache, &key) && !is_stored() {
        return Err(Failure::conflict(format!("the deletion of {key} is not stored yet")));
    }
    Ok(())
}

/// Returns the faults in the annotation that leaves fields to the clusters. A stored value stays
/// writable.
pub(super) fn ignored_field_faults(request: &AdmissionRequest) -> Vec<Cause> {
    let is_new = |it: &&str| !steered::annotated(&request.old).any(|old| old == *it);
    let faults =
        steered::annotated(&request.object).filter(|it| !it.starts_with('/')).filter(is_new);
    let field = format!("metadata.annotations[{}]", steered::ANNOTATION);
    faults
        .map(|fault| {
            super::import::invalid(
                &field,
                &fault.into(),
                "must be a JSON pointer, such as /spec/replicas",
            )
        })
        .collect()
}

/// A revision has the labels of its workload's pods, and they do not protect it.
fn is_protected(object: &Value) -> bool {
    let is_revision = (object["kind"] == "ReplicaSet" || object["kind"] == "ControllerRevision")
        && object.pointer("/metadata/ownerReferences/0").is_some();
    !is_revision && object::label(object, DELETION_PROTECTED) == Some(PROTECTED)
}

/// Parses only the few objects that contain the label's text.
fn is_protected_in(cache: &Cache, key: &ObjectKey) -> bool {
    let Some(object) = cache.get(key) else { return false };
    object.mentions(DELETION_PROTECTED) && is_protected(&object.value())
}

/// Returns warnings about a written object that will not run on clusters, or not as written.
pub(super) fn advise(
    request: &AdmissionRequest,
    policies: &Policies,
    cache: &Cache,
) -> Vec<String> {
    if request.user.name == HUB_USER {
        return Vec::new();
    }
    let object = &request.object;
    let namespace = request.namespace.as_deref().unwrap_or_default();
    let resource = &request.resource;
    let key = ObjectKey::new(&resource.group, &resource.kind, namespace, object::name(object));
    let mut warnings = ignored_marks(object);
    let is_new = request.operation == Operation::Create;
    warnings.extend(runs_nowhere(&key).filter(|_| is_new));
    if kogge_sync::strip::has_fixed_address(object) && policies.select(object).is_some() {
        warnings.push(FIXED_ADDRESS.to_owned());
    }
    if templates::is_template(cache, &key)
        && key.kind != "Namespace"
        && !super::consent::is_given(object)
        && !binds_role_of_hub(object)
        && policies.select(object).is_none()
        && !is_login_of_hub(cache, &key)
    {
        let binding = cache.binding(&key).filter(|_| !is_new);
        let is_system = binding.is_none() && !bindings::may_be_template(&key);
        warnings.push(if is_system { unnamed(&key) } else { unselected(&key.kind, binding) });
    }
    warnings
}

/// Whether a source or a Provider beside it names this Secret. The hub reads it, so no cluster needs it.
fn is_login_of_hub(cache: &Cache, key: &ObjectKey) -> bool {
    if !key.group.is_empty() || key.kind != "Secret" {
        return false;
    }
    let sources =
        [GIT_REPOSITORY, OCI_REPOSITORY, HELM_REPOSITORY].map(|it| it.key(&key.namespace, ""));
    let providers = ObjectKey::new(NOTIFICATION_GROUP, "Provider", &key.namespace, "");
    let readers = sources.iter().chain([&providers]).flat_map(|it| cache.with_prefix(it, |_| true));
    readers.map(|it| it.value()).any(|it| object::text(&it, "/spec/secretRef/name") == key.name)
}

/// Returns warnings about Karmada's labels and annotations that have no effect.
pub(super) fn ignored_marks(object: &Value) -> Vec<String> {
    let marks = unsupported_marks(object).into_iter();
    marks.map(|it| format!("{it} is stored, but has no effect yet")).collect()
}

fn runs_nowhere(key: &ObjectKey) -> Option<String> {
    let (_, kind, instead) = RUN_NOWHERE
        .iter()
        .find(|(group, kind, _)| (*group, *kind) == (key.group.as_str(), key.kind.as_str()))?;
    // A kind may have become a template since this was written.
    (!bindings::may_be_template(key)).then(|| {
        format!(
            "no cluster runs this {kind}, since the hub only stores it; create {instead} \
             instead, or use a cluster's context (kogge kubeconfig)"
        )
    })
}

fn unnamed(key: &ObjectKey) -> String {
    let field = if key.namespace.starts_with("kube-") { "namespace" } else { "name" };
    let is_tenants = !key.namespace.is_empty() && field == "name";
    let policy = if is_tenants { "policy" } else { "ClusterPropagationPolicy" };
    format!(
        "no policy selects this {}; as a system object, it needs a {policy} with \
         its apiVersion, kind and {field} in one selector",
        key.kind
    )
}

fn unselected(kind: &str, binding: Option<ResourceBinding>) -> String {
    let names: Vec<String> = templates::clusters(binding.unwrap_or_default().spec).collect();
    if !names.is_empty() {
        let clusters = names.join(", ");
        return format!(
            "no PropagationPolicy selects this {kind} any more; it keeps running on {clusters}, \
             and receives changes there"
        );
    }
    let exception = if DEPENDENCIES.contains(&kind) {
        ", unless a workload that names it is placed with its dependencies (propagateDeps)"
    } else if kind == "Pod" {
        "; select it with a policy, or run it on one cluster: kubectl --context CLUSTER run ... \
         (kogge kubeconfig writes the contexts)"
    } else {
        ""
    };
    format!(
        "no PropagationPolicy selects this {kind}, so it stays on the hub and runs \
         nowhere{exception}"
    )
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn warning_without_a_policy_names_the_clusters() {
        let nowhere = "so it stays on the hub and runs nowhere";
        assert!(unselected("Deployment", None).ends_with(nowhere));
        assert!(unselected("Secret", None).contains("unless a workload that names it"));
        let none = json!({"spec": {"clusters": []}});
        assert!(unselected("Deployment", kogge_api::read(&none).ok()).ends_with(nowhere));
        let two = json!({"spec": {"clusters": [{"name": "eu"}, {"name": "us"}]}});
        assert!(
            unselected("Deployment", kogge_api::read(&two).ok())
                .contains("keeps running on eu, us")
        );
    }

    #[test]
    fn kinds_that_no_cluster_runs_are_named_with_an_alternative() {
        let warning =
            |group: &str, kind: &str| runs_nowhere(&ObjectKey::new(group, kind, "shop", "x"));
        assert_eq!(warning("", "Pod"), None);
        assert!(warning("apps", "ReplicaSet").is_some_and(|it| it.contains("a Deployment")));
        assert_eq!(warning("apps", "Deployment"), None);
    }
}
