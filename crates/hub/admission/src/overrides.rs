//! Checks override policies, and the rights of their authors.
//!
//! An override can give a selected object any content on clusters. So its author needs the rights
//! to write any such object on the hub.

use kogge_api::policy::ResourceSelector;
use kogge_apiserver::{AdmissionRequest, ApiServer, RequestInfo, status::Failure};
use kogge_engine::cache::Cache;
use kogge_model::{
    ObjectKey, object,
    well_known::{INACTIVE, RBAC_GROUP},
};
use kogge_state::{overrides, policies::Policies, templates};
use serde::Deserialize as _;

use super::{
    invalid,
    policy::{cause, read},
    template::ignored_marks,
};

/// The number of workloads that the warnings about a policy name.
const MAX_WORKLOADS: usize = 5;

/// `server` is `None` while the hub starts. Only the hub itself writes then.
pub(super) fn review(
    request: &AdmissionRequest,
    policies: &Policies,
    cache: &Cache,
    server: Option<&ApiServer>,
) -> Result<Vec<String>, Failure> {
    let mut warnings = ignored_marks(&request.object);
    if let Some(reason) = object::annotation(&request.object, INACTIVE) {
        warnings.push(format!(
            "this policy has no effect until you remove its annotation {INACTIVE} ({reason})"
        ));
        // An older release stored policies without any check.
        if request.object["spec"] == request.old["spec"] {
            if object::annotation(&request.old, INACTIVE).is_none() {
                check_turning_off(request, server)?;
            }
            return Ok(warnings);
        }
    } else if object::annotation(&request.old, INACTIVE).is_some() {
        warnings.push(format!("without {INACTIVE}, this policy now changes objects on clusters"));
    }
    let spec = read(request.object.get("spec")).map_err(|it| invalid(request, vec![it]))?;
    let policy = overrides::policy(&request.object, spec);
    let faults = policy.faults();
    if !faults.is_empty() {
        return Err(invalid(request, faults.into_iter().map(cause).collect()));
    }
    if let Some(server) = server.filter(|_| !request.user.is_master()) {
        let power = format!("{policy} can change every field");
        check_rights(request, &policy.spec.resource_selectors, &power, server)?;
    }
    warnings.extend(policy.warnings(&policies.all_clusters()));
    let is_visible = |it: &ObjectKey| server.is_some_and(|server| may_get(server, request, it));
    let workloads = cache.keys(|(group, kind)| {
        matches!((group.as_str(), kind.as_str()), ("", "Pod") | ("apps" | "batch", _))
    });
    let workloads = workloads.iter().filter(|it| overrides::may_affect(&policy, it));
    // Few objects have the field, and only they are parsed.
    let workloads = workloads.filter_map(|key| {
        cache.get(key).filter(|it| {
            it.mentions("initContainers") && templates::is_template(cache, key) && is_visible(key)
        })
    });
    let skipped = workloads.filter_map(|it| policy.skipped_init_containers(&it.value()));
    warnings.extend(skipped.take(MAX_WORKLOADS));
    if let Some(namespace) = policy.namespace.filter(|it| policies.is_reserved(it)) {
        warnings.push(format!(
            "namespace {namespace} is reserved, so this policy changes nothing; use a \
             ClusterOverridePolicy"
        ));
    }
    Ok(warnings)
}

/// Returns warnings about a written workload whose init containers keep their images.
pub(super) fn advise(request: &AdmissionRequest, policies: &Policies) -> Vec<String> {
    let overrides = policies.overrides();
    let workload = &request.object;
    let candidates = overrides.candidates(&ObjectKey::of(workload)).into_iter();
    candidates.filter_map(|it| it.skipped_init_containers(workload)).collect()
}

fn may_get(server: &ApiServer, request: &AdmissionRequest, key: &ObjectKey) -> bool {
    let registry = server.registry();
    registry.find_kind(&key.group, "v1", &key.kind).is_some_and(|kind| {
        let get = RequestInfo {
            is_resource: true,
            verb: "get".to_owned(),
            group: key.group.clone(),
            resource: kind.plural.clone(),
            namespace: Some(key.namespace.clone()),
            ..RequestInfo::default()
        };
        server.allows(&request.user, &get)
    })
}

/// Turning a policy off changes its objects, so it needs the same rights as writing it.
fn check_turning_off(
    request: &AdmissionRequest,
    server: Option<&ApiServer>,
) -> Result<(), Failure> {
    let Some(server) = server.filter(|_| !request.user.is_master()) else { return Ok(()) };
    let selectors = Vec::deserialize(&request.object["spec"]["resourceSelectors"]);
    let power = "turning this policy off changes fields";
    check_rights(request, &selectors.unwrap_or_default(), power, server)
}

/// Checks that the author may write every kind that the selectors name. `power` is the reason.
pub(super) fn check_rights(
    request: &AdmissionRequest,
    selectors: &[ResourceSelector],
    power: &str,
    server: &ApiServer,
) -> Result<(), Failure> {
    let namespace = Some(object::namespace(&request.object).to_owned()).filter(|it| !it.is_empty());
    let kinds = selectors.iter().map(|it| (it.api_version.as_str(), it.kind.as_str()));
    let kinds = kinds.chain(selectors.is_empty().then_some(("*", "*")));
    let needed = kinds.flat_map(|(api_version, kind)| needed_rights(server, api_version, kind));
    let mut needed = needed.map(|it| RequestInfo { namespace: namespace.clone(), ..it });
    let Some(missing) = needed.find(|it| !server.allows(&request.user, it)) else { return Ok(()) };
    let RequestInfo { verb, group, resource, .. } = missing;
    Err(Failure::forbidden(format!(
        "{power} of the objects that it selects, but {} may not {verb} \
         {resource:?} in API group {group:?}; list only kinds that you may write in \
         spec.resourceSelectors",
        request.user.name
    )))
}

/// The rights to write any object of a kind. An unknown kind counts as every kind of its group.
fn needed_rights(server: &ApiServer, api_version: &str, kind: &str) -> Vec<RequestInfo> {
    let without_group = (if api_version == "*" { "*" } else { "" }, api_version);
    let (group, version) = api_version.split_once('/').unwrap_or(without_group);
    let registry = server.registry();
    let resource = registry.find_kind(group, version, kind).map_or("*", |it| it.plural.as_str());
    let mut rights = vec![("create", group, resource), ("patch", group, resource)];
    if matches!(group, "*" | RBAC_GROUP) {
        for roles in ["roles", "clusterroles"] {
            rights.extend([("escalate", RBAC_GROUP, roles), ("bind", RBAC_GROUP, roles)]);
        }
    }
    let request = |(verb, group, resource): (&str, &str, &str)| RequestInfo {
        is_resource: true,
        verb: verb.to_owned(),
        group: group.to_owned(),
        resource: resource.to_owned(),
        ..RequestInfo::default()
    };
    rights.into_iter().map(request).collect()
}
