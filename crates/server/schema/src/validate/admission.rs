//! Validates configurations of webhooks, and ValidatingAdmissionPolicies with their bindings.

use std::collections::BTreeSet;

use kogge_cel::kubernetes::{Fault, Programs};
use kogge_model::json::{items, text};
use serde_json::Value;

use super::{
    causes::{Causes, has},
    texts,
};
use crate::{names::NameRule, path::Path};

const OF_WEBHOOKS: [&str; 4] = ["object", "oldObject", "request", "authorizer"];
const OF_POLICIES: [&str; 7] =
    ["object", "oldObject", "request", "authorizer", "namespaceObject", "variables", "params"];

pub fn validate(kind: &str, object: &Value, causes: &mut Causes) {
    let path = Path::Root.field("spec");
    match kind {
        "ValidatingAdmissionPolicy" => policy(&object["spec"], &path, causes),
        "ValidatingAdmissionPolicyBinding" => binding(&object["spec"], &path, causes),
        _ => {
            let mut names = BTreeSet::new();
            causes.each(object, &Path::Root, "webhooks", |it, path, causes| {
                webhook(it, path, causes);
                if !names.insert(text(&it["name"]).to_owned()) {
                    causes.duplicate(&path.field("name"), &it["name"]);
                }
            });
        }
    }
}

fn webhook(hook: &Value, path: &Path, causes: &mut Causes) {
    match text(&hook["name"]) {
        "" => causes.required(&path.field("name"), ""),
        name if NameRule::Subdomain.check(name).is_none() && name.matches('.').count() >= 2 => {}
        _ => causes.invalid(
            &path.field("name"),
            &hook["name"],
            "should be a domain with at least three segments separated by dots",
        ),
    }
    causes.each(hook, path, "rules", rule);
    causes.present(hook, path, &["sideEffects", "admissionReviewVersions"]);
    causes.one_of(hook, path, "sideEffects", &["None", "NoneOnDryRun"]);
    causes.one_of(hook, path, "failurePolicy", &["Fail", "Ignore"]);
    causes.one_of(hook, path, "reinvocationPolicy", &["IfNeeded", "Never"]);
    if hook["timeoutSeconds"].as_i64().is_some_and(|it| !(1..=30).contains(&it)) {
        causes.invalid(
            &path.field("timeoutSeconds"),
            &hook["timeoutSeconds"],
            "the timeout value must be between 1 and 30 seconds",
        );
    }
    let versions = &hook["admissionReviewVersions"];
    if !versions.is_null() && !items(versions).iter().any(|it| it == "v1" || it == "v1beta1") {
        causes.invalid(
            &path.field("admissionReviewVersions"),
            versions,
            "must include at least one of v1, v1beta1",
        );
    }
    selectors(hook, path, causes);
    client(&hook["clientConfig"], &path.field("clientConfig"), causes);
    conditions(hook, &OF_WEBHOOKS, path, causes);
}

fn client(client: &Value, path: &Path, causes: &mut Causes) {
    if has(client, "url") == has(client, "service") {
        return causes.required(path, "exactly one of url or service is required");
    }
    if let Some(url) = client["url"].as_str() {
        let host =
            url.strip_prefix("https://").and_then(|it| it.split('/').next()).unwrap_or_default();
        if host.is_empty() || host.contains('@') || url.contains(['?', '#']) {
            let why =
                "must have the form https://host[/path], without a user, a query or a fragment";
            causes.invalid(&path.field("url"), &"".into(), why);
        }
        return;
    }
    let service = &client["service"];
    let path = path.field("service");
    causes.present(service, &path, &["name", "namespace"]);
    if service["port"].as_i64().is_some_and(|it| !(1..=65535).contains(&it)) {
        causes.invalid(
            &path.field("port"),
            &service["port"],
            "port is not valid: must be between 1 and 65535, inclusive",
        );
    }
    let given = text(&service["path"]).trim_end_matches('/');
    let is_path = given
        .strip_prefix('/')
        .is_some_and(|it| it.split('/').all(|part| NameRule::Subdomain.check(part).is_none()));
    if !given.is_empty() && !is_path {
        causes.invalid(
            &path.field("path"),
            &service["path"],
            "must start with a '/', and each segment must be a lowercase RFC 1123 subdomain",
        );
    }
}

fn rule(rule: &Value, path: &Path, causes: &mut Causes) {
    const OPERATIONS: [&str; 5] = ["*", "CONNECT", "CREATE", "DELETE", "UPDATE"];
    causes.present(rule, path, &["operations", "apiGroups", "apiVersions", "resources"]);
    for field in ["operations", "apiGroups", "apiVersions"] {
        if items(&rule[field]).len() > 1 && items(&rule[field]).iter().any(|it| it == "*") {
            causes.invalid(
                &path.field(field),
                &rule[field],
                "if '*' is present, must not specify other values",
            );
        }
    }
    for field in ["apiVersions", "resources"] {
        causes.each(rule, path, field, |it, path, causes| {
            if it == "" {
                causes.required(path, "");
            }
        });
    }
    causes.each(rule, path, "operations", |it, path, causes| {
        if !OPERATIONS.contains(&text(it)) {
            causes.unsupported(path, it, &OPERATIONS);
        }
    });
    causes.text(rule, path, "resourceNames", texts::segment);
    causes.distinct(rule, path, "resourceNames");
    causes.one_of(rule, path, "scope", &["*", "Cluster", "Namespaced"]);
}

fn selectors(holder: &Value, path: &Path, causes: &mut Causes) {
    causes.one_of(holder, path, "matchPolicy", &["Equivalent", "Exact"]);
    for field in ["namespaceSelector", "objectSelector"] {
        super::labels::selector(&holder[field], &path.field(field), causes);
    }
}

fn conditions(holder: &Value, variables: &[&str], path: &Path, causes: &mut Causes) {
    causes.each(holder, path, "matchConditions", |it, path, causes| {
        causes.required_text(it, path, "name", texts::label_key);
        causes.present(it, path, &["expression"]);
        expression(it, "expression", variables, path, causes);
    });
    causes.unique(holder, path, "matchConditions", "name");
}

/// An expression beyond the limits of this server may still be right for a cluster.
fn expression(holder: &Value, field: &str, variables: &[&str], path: &Path, causes: &mut Causes) {
    let Some(source) = holder[field].as_str().filter(|it| !it.is_empty()) else { return };
    if let Err(Fault::Wrong(why)) =
        Programs::default().get(source).and_then(|it| it.check_variables(variables))
    {
        causes.invalid(&path.field(field), &holder[field], format!("compilation failed: {why}"));
    }
}

fn matching(matching: &Value, path: &Path, causes: &mut Causes) {
    selectors(matching, path, causes);
    causes.each(matching, path, "resourceRules", rule);
    causes.each(matching, path, "excludeResourceRules", rule);
}

fn policy(spec: &Value, path: &Path, causes: &mut Causes) {
    let variables = &OF_POLICIES[..OF_POLICIES.len() - usize::from(!has(spec, "paramKind"))];
    causes.one_of(spec, path, "failurePolicy", &["Fail", "Ignore"]);
    causes.present(spec, path, &["matchConstraints"]);
    if let Some(constraints) = spec.get("matchConstraints") {
        causes.present(constraints, &path.field("matchConstraints"), &["resourceRules"]);
        matching(constraints, &path.field("matchConstraints"), causes);
    }
    if let Some(kind) = spec.get("paramKind") {
        causes.present(kind, &path.field("paramKind"), &["apiVersion", "kind"]);
        causes.text(kind, &path.field("paramKind"), "apiVersion", |whole| {
            let (group, version) = whole.split_once('/').unwrap_or(("a", whole));
            texts::subdomain(group).or(texts::letter_label(version)).filter(|_| !whole.is_empty())
        });
        causes.text(kind, &path.field("paramKind"), "kind", |it| {
            texts::letter_label(&it.to_lowercase()).filter(|_| !it.is_empty())
        });
    }
    if !has(spec, "validations") && !has(spec, "auditAnnotations") {
        causes.present(spec, path, &["validations", "auditAnnotations"]);
    }
    conditions(spec, variables, path, causes);
    causes.each(spec, path, "variables", |variable, path, causes| {
        let name = text(&variable["name"]);
        let is_odd = name.starts_with(|it: char| it.is_ascii_digit())
            || name.contains(|it: char| !it.is_ascii_alphanumeric() && it != '_');
        causes.refuse(is_odd, variable, path, "name", "must be a valid CEL identifier");
    });
    causes.unique(spec, path, "auditAnnotations", "key");
    causes.each(spec, path, "auditAnnotations", |annotation, path, causes| {
        causes.text(annotation, path, "key", |it| {
            texts::label_key(&format!("a/{it}")).filter(|_| !it.is_empty())
        });
    });
    let lists = [
        ("variables", &["name", "expression"][..]),
        ("validations", &["expression"]),
        ("auditAnnotations", &["key", "valueExpression"]),
    ];
    for (list, required) in lists {
        causes.each(spec, path, list, |it, path, causes| {
            causes.present(it, path, required);
            causes.one_of(it, path, "reason", &["Forbidden", "Invalid", "RequestEntityTooLarge"]);
            for field in ["expression", "messageExpression", "valueExpression"] {
                expression(it, field, variables, path, causes);
            }
        });
    }
}

fn binding(spec: &Value, path: &Path, causes: &mut Causes) {
    const ACTIONS: [&str; 3] = ["Audit", "Deny", "Warn"];
    causes.present(spec, path, &["policyName", "validationActions"]);
    causes.each(spec, path, "validationActions", |it, path, causes| {
        if !ACTIONS.contains(&text(it)) {
            causes.unsupported(path, it, &ACTIONS);
        }
    });
    let actions = &spec["validationActions"];
    if ["Deny", "Warn"].iter().all(|action| items(actions).iter().any(|it| it == action)) {
        causes.invalid(
            &path.field("validationActions"),
            actions,
            "must not contain both Deny and Warn",
        );
    }
    matching(&spec["matchResources"], &path.field("matchResources"), causes);
    let (Some(reference), path) = (spec.get("paramRef"), path.field("paramRef")) else { return };
    match (has(reference, "name"), has(reference, "selector")) {
        (false, false) => causes.required(&path, "one of name or selector must be specified"),
        (true, true) => {
            for field in ["name", "selector"] {
                causes.forbidden(&path.field(field), "name and selector are mutually exclusive");
            }
        }
        _ => {}
    }
    causes.present(reference, &path, &["parameterNotFoundAction"]);
    causes.one_of(reference, &path, "parameterNotFoundAction", &["Allow", "Deny"]);
}
