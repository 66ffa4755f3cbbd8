//! CustomResourceDefinitions, APIServices, Leases, PriorityClasses and similar kinds.

use kogge_model::{
    object::{count, items, text},
    text::human_duration,
};
use serde_json::Value;

use super::{
    AGE, Printer,
    age::age,
    cells::{NONE, condition},
    integer, string, wide,
};

pub fn printer(kind: &str) -> Option<&'static Printer> {
    Some(match kind {
        "CustomResourceDefinition" => &DEFINITION,
        "APIService" => &API_SERVICE,
        "Lease" => &LEASE,
        "RuntimeClass" => &RUNTIME_CLASS,
        "PriorityClass" => &PRIORITY_CLASS,
        "CertificateSigningRequest" => &SIGNING,
        _ => return None,
    })
}

static DEFINITION: Printer = Printer {
    columns: &[
        string("Scope"),
        string("Versions"),
        ("Created At", "date", 0),
        wide("Group"),
        wide("Kind"),
        wide("ShortNames"),
        ("Established", "boolean", 1),
    ],
    cells: |object, _| {
        let spec = &object["spec"];
        let version = |entry: &Value| {
            let mut marks = Vec::new();
            if entry["storage"] == true {
                marks.push("storage");
            }
            if entry["served"] == false {
                marks.push("unserved");
            }
            if entry["deprecated"] == true {
                marks.push("deprecated");
            }
            let name = text(entry, "name");
            if marks.is_empty() { name.to_owned() } else { format!("{name}({})", marks.join(",")) }
        };
        let versions: Vec<String> = items(spec, "versions").iter().map(version).collect();
        let shorts: Vec<&str> =
            items(&spec["names"], "shortNames").iter().filter_map(Value::as_str).collect();
        vec![
            text(spec, "scope").into(),
            versions.join(",").into(),
            object["metadata"]["creationTimestamp"].clone(),
            text(spec, "group").into(),
            text(&spec["names"], "kind").into(),
            shorts.join(",").into(),
            (condition(object, "Established") == "True").into(),
        ]
    },
};

static API_SERVICE: Printer = Printer {
    columns: &[string("Service"), string("Available"), AGE],
    cells: |object, now| {
        let service = &object["spec"]["service"];
        let place = if service.is_object() {
            format!("{}/{}", text(service, "namespace"), text(service, "name"))
        } else {
            "Local".into()
        };
        let conditions = items(&object["status"], "conditions");
        let available = conditions.iter().find(|it| it["type"] == "Available");
        let available = match available.map(|it| (text(it, "status"), text(it, "reason"))) {
            None => "Unknown".into(),
            Some(("True", _)) => "True".to_owned(),
            Some((status, reason)) => format!("{status} ({reason})"),
        };
        vec![place.into(), available.into(), age(object, now)]
    },
};

static LEASE: Printer = Printer {
    columns: &[string("Holder"), AGE],
    cells: |object, now| vec![text(&object["spec"], "holderIdentity").into(), age(object, now)],
};

static RUNTIME_CLASS: Printer = Printer {
    columns: &[string("Handler"), AGE],
    cells: |object, now| vec![text(object, "handler").into(), age(object, now)],
};

static PRIORITY_CLASS: Printer = Printer {
    columns: &[integer("Value"), ("Global-Default", "boolean", 0), AGE, string("PreemptionPolicy")],
    cells: |object, now| {
        vec![
            count(object, "value").into(),
            (object["globalDefault"] == true).into(),
            age(object, now),
            text(object, "preemptionPolicy").into(),
        ]
    },
};

static SIGNING: Printer = Printer {
    columns: &[
        AGE,
        string("SignerName"),
        string("Requestor"),
        string("RequestedDuration"),
        string("Condition"),
    ],
    cells: |object, now| {
        let spec = &object["spec"];
        let status = &object["status"];
        let duration = spec["expirationSeconds"].as_i64().map(jiff::SignedDuration::from_secs);
        let mut said: Vec<&str> = ["Approved", "Denied", "Failed"]
            .into_iter()
            .filter(|kind| items(status, "conditions").iter().any(|it| it["type"] == *kind))
            .collect();
        if said.is_empty() {
            said.push("Pending");
        }
        if !text(status, "certificate").is_empty() {
            said.push("Issued");
        }
        vec![
            age(object, now),
            text(spec, "signerName").into(),
            text(spec, "username").into(),
            duration.map_or_else(|| NONE.to_owned(), human_duration).into(),
            said.join(",").into(),
        ]
    },
};
