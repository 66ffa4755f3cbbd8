//! The core group, except pods and events.

use kogge_model::object::{items, text};
use serde_json::Value;

use super::{
    AGE, Printer,
    age::age,
    apps::REPLICA_SET,
    cells::{NONE, UNSET, access_modes, condition, containers, labels, or, plain, some},
    networking::{balancer, service_ports},
    string, wide,
};

pub fn printer(kind: &str) -> Option<&'static Printer> {
    Some(match kind {
        "Service" => &SERVICE,
        "Endpoints" => &ENDPOINTS,
        "ConfigMap" => &CONFIG_MAP,
        "Secret" => &SECRET,
        "Namespace" => &NAMESPACE,
        "Node" => &NODE,
        "ServiceAccount" => &SERVICE_ACCOUNT,
        "PersistentVolume" => &VOLUME,
        "PersistentVolumeClaim" => &CLAIM,
        "ResourceQuota" => &QUOTA,
        "PodTemplate" => &POD_TEMPLATE,
        "ReplicationController" => &REPLICA_SET,
        _ => return None,
    })
}

static SERVICE: Printer = Printer {
    columns: &[
        string("Type"),
        string("Cluster-IP"),
        string("External-IP"),
        string("Port(s)"),
        AGE,
        wide("Selector"),
    ],
    cells: |object, now| {
        let spec = &object["spec"];
        let address = or(text(&spec["clusterIPs"], ""), text(spec, "clusterIP"));
        vec![
            text(spec, "type").into(),
            or(address, NONE).into(),
            external(object).into(),
            service_ports(spec).into(),
            age(object, now),
            labels(&spec["selector"]).into(),
        ]
    },
};

fn external(service: &Value) -> String {
    let spec = &service["spec"];
    let listed: Vec<String> = items(spec, "externalIPs").iter().map(|it| plain(it, "")).collect();
    match text(spec, "type") {
        "ExternalName" => text(spec, "externalName").to_owned(),
        "LoadBalancer" => {
            let mut all = vec![balancer(&service["status"])];
            all.retain(|it| !it.is_empty());
            all.extend(listed);
            or(&all.join(","), "<pending>").to_owned()
        }
        _ => or(&listed.join(","), NONE).to_owned(),
    }
}

static ENDPOINTS: Printer = Printer {
    columns: &[string("Endpoints"), AGE],
    cells: |object, now| vec![endpoints(object).into(), age(object, now)],
};

fn endpoints(object: &Value) -> String {
    let mut all = Vec::new();
    for subset in items(object, "subsets") {
        let ports = items(subset, "ports");
        let addresses = items(subset, "addresses");
        if ports.is_empty() {
            all.extend(addresses.iter().map(|it| text(it, "ip").to_owned()));
        }
        for port in ports {
            all.extend(addresses.iter().map(|it| format!("{}:{}", text(it, "ip"), port["port"])));
        }
    }
    or(&some(&all, 3, ","), NONE).to_owned()
}

fn count(object: &Value, fields: &[&str]) -> Value {
    let sizes = fields.iter().map(|it| object[*it].as_object().map_or(0, serde_json::Map::len));
    sizes.sum::<usize>().into()
}

static CONFIG_MAP: Printer = Printer {
    columns: &[string("Data"), AGE],
    cells: |object, now| vec![count(object, &["data", "binaryData"]), age(object, now)],
};

static SECRET: Printer = Printer {
    columns: &[string("Type"), string("Data"), AGE],
    cells: |object, now| {
        vec![text(object, "type").into(), count(object, &["data"]), age(object, now)]
    },
};

static NAMESPACE: Printer = Printer {
    columns: &[string("Status"), AGE],
    cells: |object, now| vec![text(&object["status"], "phase").into(), age(object, now)],
};

static SERVICE_ACCOUNT: Printer =
    Printer { columns: &[AGE], cells: |object, now| vec![age(object, now)] };

static NODE: Printer = Printer {
    columns: &[
        string("Status"),
        string("Roles"),
        AGE,
        string("Version"),
        wide("Internal-IP"),
        wide("External-IP"),
        wide("OS-Image"),
        wide("Kernel-Version"),
        wide("Container-Runtime"),
    ],
    cells: |object, now| {
        let info = &object["status"]["nodeInfo"];
        let unknown = |field: &str| or(text(info, field), "<unknown>").to_owned();
        let kernel = match text(info, "architecture") {
            "" => unknown("kernelVersion"),
            architecture => format!("{} ({architecture})", unknown("kernelVersion")),
        };
        vec![
            node_status(object).into(),
            roles(object).into(),
            age(object, now),
            text(info, "kubeletVersion").into(),
            address(object, "InternalIP").into(),
            address(object, "ExternalIP").into(),
            unknown("osImage").into(),
            kernel.into(),
            unknown("containerRuntimeVersion").into(),
        ]
    },
};

fn node_status(node: &Value) -> String {
    let ready = match condition(node, "Ready") {
        "True" => "Ready",
        "" => "Unknown",
        _ => "NotReady",
    };
    let closed = node["spec"]["unschedulable"] == true;
    format!("{ready}{}", if closed { ",SchedulingDisabled" } else { "" })
}

fn roles(node: &Value) -> String {
    let labels = node["metadata"]["labels"].as_object().into_iter().flatten();
    let mut roles: Vec<&str> = labels
        .filter_map(|(key, value)| match key.strip_prefix("node-role.kubernetes.io/") {
            Some(role) => Some(role),
            None if key == "kubernetes.io/role" => value.as_str(),
            None => None,
        })
        .filter(|it| !it.is_empty())
        .collect();
    roles.sort_unstable();
    roles.dedup();
    or(&roles.join(","), NONE).to_owned()
}

fn address<'a>(node: &'a Value, kind: &str) -> &'a str {
    let all = items(&node["status"], "addresses");
    all.iter().find(|it| it["type"] == kind).map_or(NONE, |it| text(it, "address"))
}

/// The phase, or `Terminating`.
fn phase(object: &Value) -> Value {
    if text(&object["metadata"], "deletionTimestamp").is_empty() {
        text(&object["status"], "phase").into()
    } else {
        "Terminating".into()
    }
}

static VOLUME: Printer = Printer {
    columns: &[
        string("Capacity"),
        string("Access Modes"),
        string("Reclaim Policy"),
        string("Status"),
        string("Claim"),
        string("StorageClass"),
        string("VolumeAttributesClass"),
        string("Reason"),
        AGE,
        wide("VolumeMode"),
    ],
    cells: |object, now| {
        let spec = &object["spec"];
        let claim = &spec["claimRef"];
        let claimed = if claim.is_object() {
            format!("{}/{}", text(claim, "namespace"), text(claim, "name"))
        } else {
            String::new()
        };
        vec![
            plain(&spec["capacity"]["storage"], "").into(),
            access_modes(items(spec, "accessModes")).into(),
            text(spec, "persistentVolumeReclaimPolicy").into(),
            phase(object),
            claimed.into(),
            text(spec, "storageClassName").into(),
            or(text(spec, "volumeAttributesClassName"), UNSET).into(),
            text(&object["status"], "reason").into(),
            age(object, now),
            or(text(spec, "volumeMode"), UNSET).into(),
        ]
    },
};

static CLAIM: Printer = Printer {
    columns: &[
        string("Status"),
        string("Volume"),
        string("Capacity"),
        string("Access Modes"),
        string("StorageClass"),
        string("VolumeAttributesClass"),
        AGE,
        wide("VolumeMode"),
    ],
    cells: |object, now| {
        let spec = &object["spec"];
        let status = &object["status"];
        // A template that is bound on several clusters names no volume.
        let bound = !text(spec, "volumeName").is_empty() || status["phase"] == "Bound";
        let capacity =
            if bound { plain(&status["capacity"]["storage"], "") } else { String::new() };
        let modes = if bound { access_modes(items(status, "accessModes")) } else { String::new() };
        vec![
            phase(object),
            text(spec, "volumeName").into(),
            capacity.into(),
            modes.into(),
            text(spec, "storageClassName").into(),
            or(text(spec, "volumeAttributesClassName"), UNSET).into(),
            age(object, now),
            or(text(spec, "volumeMode"), UNSET).into(),
        ]
    },
};

static QUOTA: Printer = Printer {
    columns: &[string("Request"), string("Limit"), AGE],
    cells: |object, now| {
        let used = &object["status"]["used"];
        let mut requests = Vec::new();
        let mut limits = Vec::new();
        for (resource, hard) in object["status"]["hard"].as_object().into_iter().flatten() {
            let shown = format!("{resource}: {}/{}", plain(&used[resource], "0"), plain(hard, ""));
            let list = if resource.starts_with("limits") { &mut limits } else { &mut requests };
            list.push(shown);
        }
        vec![requests.join(", ").into(), limits.join(", ").into(), age(object, now)]
    },
};

static POD_TEMPLATE: Printer = Printer {
    columns: &[string("Containers"), string("Images"), string("Pod Labels")],
    cells: |object, _| {
        let template = &object["template"];
        let [names, images] = containers(&template["spec"]);
        vec![names, images, labels(&template["metadata"]["labels"]).into()]
    },
};
