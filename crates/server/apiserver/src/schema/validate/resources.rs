//! Requests, limits and quotas.

use kogge_model::{Quantity, object::text};
use serde_json::Value;

use super::causes::{Causes, entries, has};
use crate::schema::path::Path;

fn quantity(value: &Value) -> Quantity {
    value.as_str().and_then(|it| it.parse().ok()).unwrap_or_default()
}

/// Whether a resource cannot be overcommitted: devices, huge pages and the like.
fn is_not_overcommittable(name: &str) -> bool {
    name.starts_with("hugepages-") || (name.contains('/') && !name.contains("kubernetes.io/"))
}

/// Limits and requests of a container.
pub fn of_container(resources: &Value, path: &Path, causes: &mut Causes) {
    let (limits, requests) = (path.field("limits"), path.field("requests"));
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

fn name(name: &str, path: &Path, causes: &mut Causes) {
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

/// The limits of a ResourceQuota.
pub fn quota(limits: &Value, path: &Path, causes: &mut Causes) {
    for (name, value) in limits.as_object().into_iter().flatten() {
        let name = name.as_str();
        let at = path.key(name);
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
        if OBJECT_COUNTS.contains(&name) && quantity(value).milli() % 1000 != 0 {
            causes.invalid(&at, value, "must be an integer");
        }
    }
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
                let (least, most) =
                    (least.as_str().unwrap_or_default(), most.as_str().unwrap_or_default());
                let field = if low == "min" && high != "max" { high } else { low };
                let why =
                    format!("{low_name} value {least} is greater than {high_name} value {most}");
                causes.invalid(&path.field(field).key(name), &limit[field][name], why);
            }
        }
    }
}
