//! The apps group.

use jiff::Timestamp;
use kogge_model::object::{count, group_of, items, text};
use serde_json::Value;

use super::{
    AGE, Printer,
    age::age,
    cells::{containers, labels, selector},
    integer, string, wide,
};

pub fn printer(kind: &str) -> Option<&'static Printer> {
    Some(match kind {
        "Deployment" => &DEPLOYMENT,
        "ReplicaSet" => &REPLICA_SET,
        "StatefulSet" => &STATEFUL_SET,
        "DaemonSet" => &DAEMON_SET,
        "ControllerRevision" => &CONTROLLER_REVISION,
        _ => return None,
    })
}

static DEPLOYMENT: Printer = Printer {
    columns: &[
        string("Ready"),
        string("Up-to-date"),
        string("Available"),
        AGE,
        wide("Containers"),
        wide("Images"),
        wide("Selector"),
    ],
    cells: |object, now| {
        let spec = &object["spec"];
        let status = &object["status"];
        let ready = format!("{}/{}", count(status, "readyReplicas"), count(spec, "replicas"));
        let [names, images] = containers(&spec["template"]["spec"]);
        vec![
            ready.into(),
            count(status, "updatedReplicas").into(),
            count(status, "availableReplicas").into(),
            age(object, now),
            names,
            images,
            selector(&spec["selector"]).into(),
        ]
    },
};

pub(super) static REPLICA_SET: Printer = Printer {
    columns: &[
        integer("Desired"),
        integer("Current"),
        integer("Ready"),
        AGE,
        wide("Containers"),
        wide("Images"),
        wide("Selector"),
    ],
    cells: replica_set,
};

fn replica_set(object: &Value, now: Timestamp) -> Vec<Value> {
    let spec = &object["spec"];
    let status = &object["status"];
    let [names, images] = containers(&spec["template"]["spec"]);
    let shown = match object["kind"].as_str() {
        Some("ReplicationController") => labels(&spec["selector"]),
        _ => selector(&spec["selector"]),
    };
    vec![
        count(spec, "replicas").into(),
        count(status, "replicas").into(),
        count(status, "readyReplicas").into(),
        age(object, now),
        names,
        images,
        shown.into(),
    ]
}

static STATEFUL_SET: Printer = Printer {
    columns: &[string("Ready"), AGE, wide("Containers"), wide("Images")],
    cells: |object, now| {
        let spec = &object["spec"];
        let status = &object["status"];
        let ready = format!("{}/{}", count(status, "readyReplicas"), count(spec, "replicas"));
        let [names, images] = containers(&spec["template"]["spec"]);
        vec![ready.into(), age(object, now), names, images]
    },
};

static DAEMON_SET: Printer = Printer {
    columns: &[
        integer("Desired"),
        integer("Current"),
        integer("Ready"),
        integer("Up-to-date"),
        integer("Available"),
        string("Node Selector"),
        AGE,
        wide("Containers"),
        wide("Images"),
        wide("Selector"),
    ],
    cells: |object, now| {
        let spec = &object["spec"];
        let status = &object["status"];
        let [names, images] = containers(&spec["template"]["spec"]);
        vec![
            count(status, "desiredNumberScheduled").into(),
            count(status, "currentNumberScheduled").into(),
            count(status, "numberReady").into(),
            count(status, "updatedNumberScheduled").into(),
            count(status, "numberAvailable").into(),
            labels(&spec["template"]["spec"]["nodeSelector"]).into(),
            age(object, now),
            names,
            images,
            selector(&spec["selector"]).into(),
        ]
    },
};

static CONTROLLER_REVISION: Printer = Printer {
    columns: &[string("Controller"), string("Revision"), AGE],
    cells: |object, now| {
        let owners = items(&object["metadata"], "ownerReferences");
        let owner = owners.iter().find(|it| it["controller"] == true);
        let controller = owner.map_or_else(
            || "<none>".to_owned(),
            |reference| {
                let kind = text(reference, "kind").to_lowercase();
                let group = group_of(text(reference, "apiVersion"));
                let dot = if group.is_empty() { "" } else { "." };
                format!("{kind}{dot}{group}/{}", text(reference, "name"))
            },
        );
        vec![controller.into(), object["revision"].clone(), age(object, now)]
    },
};
