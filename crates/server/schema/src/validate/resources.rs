//! Requests, limits and quotas.

use std::collections::BTreeSet;

use kogge_model::{
    Quantity,
    object::{items, text},
};
use serde_json::{Value, json};

use super::{
    causes::{Causes, entries, has},
    containers::{self, Pod},
    texts,
};
use crate::path::Path;

fn quantity(value: &Value) -> Quantity {
    value.as_str().and_then(|it| it.parse().ok()).unwrap_or_default()
}

/// Whether a resource cannot be overcommitted: devices, huge pages and the like.
fn is_not_overcommittable(name: &str) -> bool {
    name.starts_with("hugepages-") || (name.contains('/') && !name.contains("kubernetes.io/"))
}

/// Limits and requests of a container.
pub fn of_container(resources: &Value, path: &Path, causes: &mut Causes) {
    let limits = path.field("limits");
    let requests = path.field("requests");
    for (field, path) in [("limits", &limits), ("requests", &requests)] {
        for (name, value) in entries(resources, field) {
            self::name(name, &path.key(name), causes);
            amount(value, &path.key(name), causes);
            if name.contains('/')
                && is_not_overcommittable(name)
                && quantity(value).milli() % 1000 != 0
            {
                causes.invalid(&path.key(name), value, "must be an integer");
            }
        }
    }
    for (name, request) in entries(resources, "requests") {
        let limit = text(&resources["limits"], name);
        if !has(&resources["limits"], name) {
            if is_not_overcommittable(name) {
                causes.required(&limits, "Limit must be set for non overcommitable resources");
            }
            continue;
        }
        let most = limit.parse::<Quantity>().unwrap_or_default();
        if is_not_overcommittable(name) && quantity(request) != most {
            causes.invalid(&requests, request, format!("must be equal to {name} limit of {limit}"));
        } else if quantity(request) > most {
            let why = format!("must be less than or equal to {name} limit of {limit}");
            causes.invalid(&requests, request, why);
        }
    }
}

/// The devices of the pod that a container uses.
pub fn claims(resources: &Value, pod: &Pod, path: &Path, causes: &mut Causes) {
    let mut seen = BTreeSet::new();
    causes.each(resources, path, "claims", |claim, path, causes| {
        causes.text(claim, path, "request", texts::label);
        if !seen.insert((text(claim, "name"), text(claim, "request"))) {
            causes.duplicate(path, &claim["name"]);
        }
        if !pod.devices.contains(text(claim, "name")) {
            causes.not_found(path, &claim["name"]);
        }
    });
}

/// The resources and the devices of a pod as a whole.
pub fn of_pod(spec: &Value, path: &Path, causes: &mut Causes) {
    overhead(&spec["overhead"], &path.field("overhead"), causes);
    causes.unique(spec, path, "resourceClaims", "name");
    causes.each(spec, path, "resourceClaims", |claim, path, causes| {
        let sources = ["resourceClaimName", "resourceClaimTemplateName"];
        containers::name(claim, path, causes);
        if has(claim, sources[0]) == has(claim, sources[1]) {
            let why = "must specify one of: `resourceClaimName`, `resourceClaimTemplateName`";
            causes.invalid(path, claim, why);
        }
        for field in sources {
            causes.text(claim, path, field, texts::subdomain);
        }
    });
    let (Some(own), at) = (spec.get("resources"), path.field("resources")) else { return };
    causes.absent(own, &at, &["claims"], "claims may not be set for Resources at pod-level");
    of_container(own, &at, causes);
    for field in ["limits", "requests"] {
        for (name, amount) in entries(own, field) {
            let list = at.field(field);
            if !matches!(name, "cpu" | "memory") {
                if !name.starts_with("hugepages-") {
                    causes.unsupported(
                        &list.key(name),
                        &name.into(),
                        &["cpu", "hugepages-", "memory"],
                    );
                }
                continue;
            }
            let all =
                items(spec, "containers").iter().map(|it| quantity(&it["resources"][field][name]));
            let needed = if field == "limits" { all.max() } else { all.reduce(Quantity::plus) };
            if needed.is_some_and(|it| quantity(amount) < it && !it.is_zero()) {
                causes.invalid(
                    &list.key(name),
                    amount,
                    "must not be less than that of the containers",
                );
            }
        }
    }
}

pub fn overhead(amounts: &Value, path: &Path, causes: &mut Causes) {
    if !amounts.is_null() {
        of_container(&json!({"limits": amounts}), path, causes);
    }
}

/// The name of a resource of containers.
pub fn name(name: &str, path: &Path, causes: &mut Causes) {
    causes.check(name, path, texts::label_key);
    let is_standard = matches!(name, "cpu" | "memory" | "ephemeral-storage");
    if is_standard || name.contains('/') || name.starts_with("hugepages-") {
        return;
    }
    if !matches!(name, "pods" | "storage") {
        let why = "must be a standard resource type or fully qualified";
        causes.invalid(path, &name.into(), why);
    }
    causes.invalid(path, &name.into(), "must be a standard resource for containers");
}

pub fn amounts(holder: &Value, field: &str, path: &Path, causes: &mut Causes) {
    let path = path.field(field);
    for (name, value) in entries(holder, field) {
        amount(value, &path.key(name), causes);
    }
}

/// Resources that count objects, so their amounts are integers.
const OBJECT_COUNTS: [&str; 9] = [
    "configmaps",
    "persistentvolumeclaims",
    "pods",
    "replicationcontrollers",
    "resourcequotas",
    "secrets",
    "services",
    "services.loadbalancers",
    "services.nodeports",
];

const OF_PODS: &[&str] = &["pods", "cpu", "memory"];

/// The scopes of quotas, each with the standard resources that it may limit.
const SCOPES: [(&str, &[&str]); 7] = [
    ("BestEffort", &["pods"]),
    ("CrossNamespacePodAffinity", OF_PODS),
    ("NotBestEffort", OF_PODS),
    ("NotTerminating", OF_PODS),
    ("PriorityClass", OF_PODS),
    ("Terminating", OF_PODS),
    ("VolumeAttributesClass", &["persistentvolumeclaims", "storage"]),
];

/// The limits of a ResourceQuota.
pub fn quota(limits: &Value, path: &Path, causes: &mut Causes) {
    for (name, value) in limits.as_object().into_iter().flatten() {
        let name = name.as_str();
        let at = path.key(name);
        causes.check(name, &at, texts::label_key);
        let plain = ["requests.", "limits."].iter().find_map(|it| name.strip_prefix(it));
        let plain = plain.unwrap_or(name);
        let is_amount = matches!(plain, "cpu" | "memory" | "ephemeral-storage" | "storage");
        let known = is_amount || OBJECT_COUNTS.contains(&name) || plain.starts_with("hugepages-");
        if !known && !name.contains('/') {
            for why in [
                "must be a standard resource type or fully qualified",
                "must be a standard resource for quota",
            ] {
                causes.invalid(&at, &name.into(), why);
            }
        }
        amount(value, &at, causes);
        let is_device =
            name.contains('/') && is_not_overcommittable(name) && !name.starts_with("requests.");
        if (OBJECT_COUNTS.contains(&name) || is_device) && quantity(value).milli() % 1000 != 0 {
            causes.invalid(&at, value, "must be an integer");
        }
    }
}

/// The scopes of a ResourceQuota.
pub fn scopes(spec: &Value, path: &Path, causes: &mut Causes) {
    let selector = &spec["scopeSelector"];
    let at = path.field("scopeSelector");
    let mut all: Vec<&str> = Vec::new();
    let mut check = |scope: &Value, path: &Path, causes: &mut Causes| {
        let Some((name, counts)) = SCOPES.into_iter().find(|(name, _)| scope == *name) else {
            return causes.invalid(path, scope, "unsupported scope");
        };
        if all.contains(&name) {
            return;
        }
        let is_counted = |resource: &str| {
            let plain = resource.trim_start_matches("requests.").trim_start_matches("limits.");
            resource.contains('/') || counts.contains(&plain)
        };
        if !entries(spec, "hard").all(|(resource, _)| is_counted(resource)) {
            causes.invalid(path, scope, "unsupported scope applied to resource");
        }
        if all.iter().any(|it| it.trim_start_matches("Not") == name.trim_start_matches("Not")) {
            causes.invalid(path, scope, "conflicting scopes");
        }
        all.push(name);
    };
    causes.each(spec, path, "scopes", &mut check);
    causes.each(selector, &at, "matchExpressions", |term, path, causes| {
        check(&term["scopeName"], &path.field("scopeName"), causes);
        let has_values =
            matches!(text(term, "scopeName"), "PriorityClass" | "VolumeAttributesClass");
        let operators = ["Exists", "DoesNotExist", "In", "NotIn"];
        causes.required_one_of(
            term,
            path,
            "operator",
            &operators[..if has_values { 4 } else { 1 }],
        );
        let is_wrong = text(term, "operator").ends_with("In") != has(term, "values");
        causes.refuse(
            is_wrong,
            term,
            path,
            "values",
            "must be set if, and only if, `operator` is 'In' or 'NotIn'",
        );
    });
}

fn amount(value: &Value, path: &Path, causes: &mut Causes) {
    if quantity(value).is_negative() {
        causes.invalid(path, value, "must be greater than or equal to 0");
    }
}

/// Checks that min, defaultRequest, default and max are in ascending order.
pub fn ordered(limit: &Value, path: &Path, causes: &mut Causes) {
    const ORDER: [(&str, &str); 4] = [
        ("min", "min"),
        ("defaultRequest", "default request"),
        ("default", "default"),
        ("max", "max"),
    ];
    for (at, (low, low_name)) in ORDER.into_iter().enumerate() {
        for (high, high_name) in ORDER.into_iter().skip(at + 1) {
            for (name, least) in entries(limit, low) {
                let Some(most) = limit[high].get(name).filter(|it| quantity(least) > quantity(it))
                else {
                    continue;
                };
                let least = least.as_str().unwrap_or_default();
                let most = most.as_str().unwrap_or_default();
                let field = if low == "min" && high != "max" { high } else { low };
                let why =
                    format!("{low_name} value {least} is greater than {high_name} value {most}");
                causes.invalid(&path.field(field).key(name), &limit[field][name], why);
            }
        }
    }
}
