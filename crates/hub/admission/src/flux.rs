//! Keeps objects of Flux's kinds from changing their meaning by accident. See [`flux`].

use kogge_api::{flux::INSTANCES, policy::PolicySpec};
use kogge_apiserver::{AdmissionRequest, Operation, status::Failure};
use kogge_engine::{HUB_USER, cache::Cache};
use kogge_flux::SOURCE_GROUP;
use kogge_model::{ObjectKey, object, well_known::APPROVE_DELETIONS};
use kogge_owners::kinds::{self, ON_CLUSTERS};
use kogge_state::policies;
use serde_json::Value;

use super::{invalid, invalid_value};

/// An approval from before a deletion was meant for a prune or an upgrade. It must not end the wait of
/// the removal for the next owner.
pub(super) fn drop_approval(deleted: &mut Value) {
    let key = ObjectKey::of(deleted);
    let annotations = deleted.pointer_mut("/metadata/annotations").and_then(Value::as_object_mut);
    if let Some(all) = annotations.filter(|_| policies::is_parent_kind(&key.group, &key.kind)) {
        all.remove(APPROVE_DELETIONS);
    }
}

/// Checks the annotation of a definition. An update without the annotation keeps it.
pub(super) fn review_definition(
    request: &mut AdmissionRequest,
    cache: &Cache,
) -> Result<(), Failure> {
    let resource = &request.resource;
    let name = object::name(&request.object);
    let key = ObjectKey::new(&resource.group, &resource.kind, "", name);
    let Some((group, kind)) = kinds::defined_by(&key) else { return Ok(()) };
    let before = kinds::is_on_clusters(&request.old);
    if before && object::annotation(&request.object, ON_CLUSTERS).is_none() {
        kinds::leave_to_clusters(&mut request.object);
    }
    let objects = cache.keys(|(own_group, own_kind)| *own_group == group && *own_kind == kind);
    let value = object::annotation(&request.object, ON_CLUSTERS).unwrap_or("false");
    let fault = match value {
        "true" if !before && request.user.name != HUB_USER => {
            objects.first().map(|it| format!("the hub runs {it}; delete each {kind} first"))
        }
        "false" if before => objects.iter().find_map(|it| why_not_run(it, cache)),
        "true" | "false" => None,
        _ => Some("must be true or false".to_owned()),
    };
    let cause =
        |why: String| invalid_value(format!("metadata.annotations[{ON_CLUSTERS}]"), value, &why);
    fault.map_or(Ok(()), |why| Err(invalid(request, vec![cause(why)])))
}

/// The reason why the hub must not begin to run a stored object.
fn why_not_run(key: &ObjectKey, cache: &Cache) -> Option<String> {
    if cache.stored_binding(key).is_some() {
        return Some(format!(
            "{key} is placed on clusters, and the hub would run it too; delete it first"
        ));
    }
    let (field, successor) = removed_field(&cache.value(key)?["spec"])?;
    Some(format!("{key} has {field}, which the hub would ignore; replace it with {successor}"))
}

/// A field that only the beta versions of HelmChart and HelmRelease have, and its successor.
fn removed_field(spec: &Value) -> Option<(&'static str, &'static str)> {
    if [spec, &spec["chart"]["spec"]].iter().any(|it| !it["valuesFile"].is_null()) {
        return Some(("valuesFile", "valuesFiles"));
    }
    let renderers = object::items(spec, "/postRenderers");
    let is_set = |field: &&str| renderers.iter().any(|it| !it["kustomize"][*field].is_null());
    ["patchesStrategicMerge", "patchesJson6902"].into_iter().find(is_set).map(|it| (it, "patches"))
}

/// Warns about a new source of a kind that is left to clusters, since no policy places sources.
pub(super) fn advise_source(request: &AdmissionRequest) -> Option<String> {
    let group = &request.resource.group;
    let kind = &request.resource.kind;
    let definition = kinds::definition_of(group, kind)?;
    (request.operation == Operation::Create && group == SOURCE_GROUP).then(|| {
        format!("the hub neither fetches nor places this {kind}; {}", kinds::how_to_run(definition))
    })
}

/// Warns about a policy for Kustomizations or HelmReleases that makes no instances.
pub(super) fn advise_policy(policy: &Value, spec: &PolicySpec) -> Option<String> {
    let unsupported = kogge_placement::instances::unsupported(spec).join(", ");
    let cause = if !policies::names_parents(spec) {
        return None;
    } else if object::annotation(policy, INSTANCES) == Some("false") {
        format!("its annotation {INSTANCES} is false")
    } else if object::namespace(policy).starts_with("kube-") {
        "it is in a namespace of Kubernetes; use a ClusterPropagationPolicy".to_owned()
    } else if unsupported.is_empty() {
        return None;
    } else {
        format!("they do not support {unsupported}")
    };
    Some(format!("this policy makes no instances of Kustomizations and HelmReleases: {cause}"))
}

/// A policy that names Kustomizations or HelmReleases starts and ends them on clusters. So its author
/// needs the right to change them, also to change or delete that policy.
pub(super) fn check_parent_rights(
    request: &AdmissionRequest,
    server: &kogge_apiserver::ApiServer,
) -> Result<(), Failure> {
    let versions = [&*request.old, &request.object];
    let selectors: Vec<_> =
        versions.iter().flat_map(|it| object::items(it, "/spec/resourceSelectors")).collect();
    let is_named = |kind: &kogge_api::Kind| {
        selectors.iter().any(|it| object::group(it) == kind.group && it["kind"] == kind.name)
    };
    let is_refused = |kind: &kogge_api::Kind| {
        let patch = kogge_apiserver::RequestInfo {
            is_resource: true,
            verb: "patch".to_owned(),
            group: kind.group.to_owned(),
            resource: kind.plural.to_owned(),
            namespace: request.namespace.clone().filter(|it| !it.is_empty()),
            ..Default::default()
        };
        !server.allows(&request.user, &patch)
    };
    let kinds = [kogge_api::kind::KUSTOMIZATION, kogge_api::kind::HELM_RELEASE];
    let Some(kind) = kinds.into_iter().filter(is_named).find(is_refused) else { return Ok(()) };
    Err(Failure::forbidden(format!(
        "spec.resourceSelectors: this policy chooses the clusters of a {}, but {} may not patch {}",
        kind.name,
        request.user.name,
        kind.qualified_plural()
    )))
}
