//! Pod Security on the hub. Its pods are templates, so the level `enforce` refuses workloads too.

use kogge_apiserver::{AdmissionRequest, ApiServer, Operation, Scrutiny, status::Failure};
use kogge_checks::{
    Object,
    security::{
        Level, Policy, Template, Version,
        pod_security::{describe, evaluate},
    },
};
use kogge_model::{object, well_known::KUBE_SYSTEM};
use serde_json::Value;

use super::{consent::ENFORCE, invalid, invalid_value};

const PREFIX: &str = "pod-security.kubernetes.io/";

/// Returns warnings. Without the consent, a breach of `enforce` is one of them.
pub(super) fn review(
    request: &mut AdmissionRequest,
    server: &ApiServer,
) -> Result<Vec<String>, Failure> {
    let new = &request.object;
    let old = &*request.old;
    if request.scrutiny == Scrutiny::Own || request.operation == Operation::Delete {
        return Ok(Vec::new());
    } else if request.resource.group.is_empty() && request.resource.kind == "Namespace" {
        return if is_enforced(new, server) { check_labels(request) } else { Ok(Vec::new()) };
    }
    let is_workload =
        object::pod_template_path(&request.resource.group, &request.resource.kind).is_some();
    if !is_workload || !old.is_null() && inputs(new) == inputs(old) {
        return Ok(Vec::new());
    }
    let namespace = namespace(server, request.namespace.as_deref().unwrap_or_default());
    let breach = |mode| {
        let policy = Policy::of_labels(&namespace, mode, Version::LATEST)?;
        let found = evaluate(Template::of(&Object::from(new.clone()))?, policy);
        let version =
            object::label(&namespace, &format!("{PREFIX}{mode}-version")).unwrap_or("latest");
        (!found.is_empty()).then(|| {
            format!(
                "PodSecurity \"{}:{version}\": {}",
                policy.level,
                describe(found.iter().map(|(_, breach)| breach))
            )
        })
    };
    let [enforced, warned, audited] = ["enforce", "warn", "audit"].map(breach);
    // The default is that of this hub, and a backup may come from one without it.
    let refuses = || match request.scrutiny {
        Scrutiny::Restoring => super::consent::is_given(&namespace),
        _ => is_enforced(&namespace, server),
    };
    let refusal = enforced.as_ref().filter(|_| refuses());
    let refusal =
        refusal.map(|it| request.resource.forbidden(object::name(new), &format!("violates {it}")));
    request.annotations.extend(
        audited.map(|it| (format!("{PREFIX}audit-violations"), format!("would violate {it}"))),
    );
    refusal.map_or_else(
        || Ok(Vec::from_iter(warned.or(enforced).map(|it| format!("would violate {it}")))),
        Err,
    )
}

/// The parts of a workload that the standards read. Other changes pass, so that it can be scaled and restarted.
fn inputs(workload: &Value) -> (&Value, Vec<(&String, &Value)>) {
    let pod = object::pod_template(workload);
    let annotations = kogge_model::json::entries(&pod["metadata"]["annotations"]);
    (&pod["spec"], annotations.filter(|(name, _)| name.contains(".security.")).collect())
}

/// Reads the store, since the cache may lack a namespace that the same `kubectl apply` has labelled.
fn namespace(server: &ApiServer, name: &str) -> Value {
    let stored = server.store().get(&format!("/core/namespaces/{name}"));
    stored.and_then(|it| serde_json::from_slice(&it.value).ok()).unwrap_or_default()
}

/// The annotation of `kube-system` is the default of all namespaces.
fn is_enforced(own: &Value, server: &ApiServer) -> bool {
    object::annotation(own, ENFORCE).map_or_else(
        || super::consent::is_given(&namespace(server, KUBE_SYSTEM)),
        |it| it == "true",
    )
}

fn check_labels(request: &AdmissionRequest) -> Result<Vec<String>, Failure> {
    let labels = kogge_model::json::entries(&request.object["metadata"]["labels"]);
    let faults = labels
        .filter(|(name, value)| request.old["metadata"]["labels"][*name] != **value)
        .filter_map(|(key, value)| {
            let value = kogge_model::json::text(value);
            let why = match key.strip_prefix(PREFIX)? {
                "enforce" | "warn" | "audit" => value.parse::<Level>().err()?,
                "enforce-version" | "warn-version" | "audit-version" => {
                    value.parse::<Version>().err()?
                }
                _ => return None,
            };
            Some(invalid_value(format!("metadata.labels[{key}]"), value, why))
        });
    let faults: Vec<_> = faults.collect();
    if faults.is_empty() { Ok(Vec::new()) } else { Err(invalid(request, faults)) }
}
