//! Evaluates ValidatingAdmissionPolicies with their bindings.

use kogge_cel::kubernetes::Scope;
use kogge_model::{
    Selector,
    json::{items, text},
    labels_of,
    object::{group_of, name},
};
use kogge_store::RangeQuery;
use serde_json::{Value, json};

use super::attempt::{Attempt, Matched, conditions_hold, holds};
use crate::{
    admission::configured::Configuration,
    registry::Resource,
    status::{Cause, Failure, known_reason},
};

const FAILURES: &str = "validation.policy.admission.k8s.io/validation_failure";

/// The longest annotation for the audit log, in characters.
const MAX_ANNOTATION: usize = 10 << 10;

/// A validation that a write has failed.
struct Violation {
    message: String,
    reason: &'static str,
    index: usize,
    /// It denies the write under any action of the binding.
    is_denial: bool,
}

impl Violation {
    fn error(message: String, index: usize) -> Self {
        Self { message, reason: "Invalid", index, is_denial: false }
    }
}

/// Fails with the first denial. All policies still add their warnings and annotations.
pub(crate) fn validate(attempt: &Attempt<'_>, object: &Value) -> Result<(), Failure> {
    let mut denial = None;
    let mut audited = Vec::new();
    for policy in attempt.configured.of_kind("ValidatingAdmissionPolicy") {
        let spec = &policy.object["spec"];
        let constraints = &spec["matchConstraints"];
        let resource = attempt
            .ruled(constraints, "resourceRules", object)
            .filter(|_| admits(attempt, constraints, object));
        let Some(matched) = resource.map(|it| attempt.matched(it, object)) else { continue };
        for Configuration { object: binding, .. } in
            attempt.configured.of_kind("ValidatingAdmissionPolicyBinding")
        {
            if binding["spec"]["policyName"] != name(&policy.object)
                || !admits(attempt, &binding["spec"]["matchResources"], object)
            {
                continue;
            }
            let subject = format!(
                "ValidatingAdmissionPolicy '{}' with binding '{}'",
                name(&policy.object),
                name(binding)
            );
            let mut deny = |violation: &Violation| {
                _ = denial.get_or_insert_with(|| {
                    (format!("{subject} denied request: {}", violation.message), violation.reason)
                });
            };
            let all = parameters(attempt, &spec["paramKind"], &binding["spec"]["paramRef"])
                .unwrap_or_else(|why| {
                    if spec["failurePolicy"] != "Ignore" {
                        deny(&Violation::error(format!("failed to configure binding: {why}"), 0));
                    }
                    Vec::new()
                });
            let actions = &binding["spec"]["validationActions"];
            for violation in all.iter().flat_map(|it| violations(attempt, policy, &matched, it)) {
                if violation.is_denial {
                    deny(&violation);
                    continue;
                }
                for action in items(actions) {
                    match text(action) {
                        "Deny" => deny(&violation),
                        "Warn" => attempt.warn(format!("Validation failed for {subject}: {}", violation.message)),
                        _ => audited.push(json!({"message": violation.message, "policy": name(&policy.object),
                            "binding": name(binding), "expressionIndex": violation.index, "validationActions": actions})),
                    }
                }
            }
        }
    }
    if !audited.is_empty() {
        attempt.annotate(FAILURES.to_owned(), Value::Array(audited).to_string());
    }
    denial.map_or(Ok(()), |(message, reason)| {
        Err(refusal(&attempt.call.resource, attempt.name(object), message, reason))
    })
}

fn refusal(resource: &Resource, name: &str, message: String, reason: &'static str) -> Failure {
    let codes = [("Forbidden", 403), ("Unauthorized", 401), ("RequestEntityTooLarge", 413)];
    let code = codes.into_iter().find(|(known, _)| *known == reason).map_or(422, |(_, code)| code);
    Failure { code, reason, ..resource.forbidden(name, &message) }
        .causes(vec![Cause::new("", "", message)])
}

/// Whether `matchConstraints` or `matchResources` include the write. Without rules they include every kind.
fn admits(attempt: &Attempt<'_>, matching: &Value, object: &Value) -> bool {
    let is_ruled = |field| attempt.ruled(matching, field, object).is_some();
    attempt.is_selected(matching, object)
        && !is_ruled("excludeResourceRules")
        && (items(&matching["resourceRules"]).is_empty() || is_ruled("resourceRules"))
}

/// Returns the values of `params`, each for one evaluation.
fn parameters(
    attempt: &Attempt<'_>,
    kind: &Value,
    reference: &Value,
) -> Result<Vec<Value>, String> {
    if kind.is_null() || reference.is_null() {
        return Ok(vec![Value::Null]);
    }
    let state = &attempt.call.state;
    let api_version = text(&kind["apiVersion"]);
    let kind = text(&kind["kind"]);
    let registry = state.registry();
    let version = api_version.rsplit('/').next().unwrap_or_default();
    let resource = registry.find_kind(group_of(api_version), version, kind);
    let resource =
        resource.ok_or_else(|| format!("paramKind {kind} of {api_version} is not served"))?;
    let namespace = match (resource.is_namespaced(), reference["namespace"].as_str()) {
        (false, Some(_)) => {
            return Err("paramRef.namespace must not be provided for a cluster-scoped `paramKind`"
                .to_owned());
        }
        (false, None) => None,
        (true, given) => {
            let why = "cannot use namespaced paramRef in policy binding that matches cluster-scoped resources";
            Some(given.or(attempt.call.namespace()).ok_or(why)?)
        }
    };
    let entries = if let Some(name) = reference["name"].as_str() {
        Vec::from_iter(state.store.get(&resource.key(namespace, name)))
    } else {
        let all = RangeQuery { prefix: resource.range(namespace), ..RangeQuery::default() };
        state.store.range(&all).map_err(|it| it.to_string())?.entries
    };
    let selector = reference
        .get("selector")
        .map(Selector::from_value)
        .transpose()
        .map_err(|it| it.to_string())?;
    let is_selected = |object: &Value| {
        selector
            .as_ref()
            .is_none_or(|selector| selector.matches(&labels_of(&object["metadata"]["labels"])))
    };
    let found: Vec<_> = entries
        .iter()
        .map(|it| resource.read(&it.value, it.modified))
        .filter(is_selected)
        .collect();
    if found.is_empty() && reference["parameterNotFoundAction"] == "Deny" {
        return Err(
            "no params found for policy binding with `Deny` parameterNotFoundAction".to_owned()
        );
    }
    Ok(found)
}

fn violations(
    attempt: &Attempt<'_>,
    policy: &Configuration,
    matched: &Matched,
    params: &Value,
) -> Vec<Violation> {
    let spec = &policy.object["spec"];
    let programs = &policy.programs;
    let error =
        |why, index| (spec["failurePolicy"] != "Ignore").then(|| Violation::error(why, index));
    if let Some(why) = attempt.unconvertible(&matched.resource) {
        return Vec::from_iter(error(why, 0));
    }
    // As in Kubernetes, `matchConditions` cannot read the Namespace.
    match conditions_hold(
        spec,
        programs,
        &mut scope_of(attempt, policy, matched, params, &Value::Null),
    ) {
        Ok(true) => {}
        Ok(false) => return Vec::new(),
        Err(why) => return Vec::from_iter(error(why, 0)),
    }
    let mut scope = scope_of(attempt, policy, matched, params, &attempt.namespace);
    let mut found = Vec::new();
    for (index, validation) in items(&spec["validations"]).iter().enumerate() {
        found.extend(match holds(validation, programs, &mut scope) {
            Ok(true) => None,
            Ok(false) => {
                let reason = validation["reason"].as_str().map_or("Invalid", known_reason);
                let message = message(validation, policy, &mut scope);
                Some(Violation { reason, ..Violation::error(message, index) })
            }
            Err(why) => error(why, index),
        });
    }
    for annotation in items(&spec["auditAnnotations"]) {
        let key = text(&annotation["key"]);
        let source = text(&annotation["valueExpression"]);
        match programs
            .get(source)
            .and_then(|it| scope.text(&it))
            .map(|it| it.filter(|value| !value.is_empty()))
        {
            Ok(None) => {}
            Ok(Some(value)) => attempt.annotate(
                format!("{}/{key}", name(&policy.object)),
                value.chars().take(MAX_ANNOTATION).collect(),
            ),
            Err(fault) => {
                let failed = error(format!("expression '{source}' resulted in error: {fault}"), 0);
                found.extend(failed.map(|it| Violation { is_denial: true, ..it }));
            }
        }
    }
    found
}

fn scope_of<'v>(
    attempt: &Attempt<'_>,
    policy: &'v Configuration,
    matched: &'v Matched,
    params: &'v Value,
    namespace: &'v Value,
) -> Scope<'v> {
    let mut scope = attempt.scope(matched);
    scope.bind("params", params);
    scope.bind("namespaceObject", namespace);
    for variable in items(&policy.object["spec"]["variables"]) {
        scope.define(text(&variable["name"]), policy.programs.get(text(&variable["expression"])));
    }
    scope
}

fn message(validation: &Value, policy: &Configuration, scope: &mut Scope<'_>) -> String {
    let computed = scope.message(&policy.programs, text(&validation["messageExpression"]));
    let fixed = validation["message"].as_str().map(|it| it.trim().to_owned());
    computed
        .or(fixed)
        .unwrap_or_else(|| format!("failed expression: {}", text(&validation["expression"]).trim()))
}
