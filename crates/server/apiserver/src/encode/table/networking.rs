//! Ingresses, policies and endpoint slices.

use kogge_model::object::{count, items, text};
use serde_json::Value;

use super::{
    AGE, Printer,
    age::age,
    cells::{NONE, UNSET, or, plain, selector, some},
    string,
};

pub fn printer(kind: &str) -> Option<&'static Printer> {
    Some(match kind {
        "Ingress" => &INGRESS,
        "IngressClass" => &INGRESS_CLASS,
        "NetworkPolicy" => &POLICY,
        "EndpointSlice" => &SLICE,
        "IPAddress" => &ADDRESS,
        "ServiceCIDR" => &CIDR,
        _ => return None,
    })
}

static INGRESS: Printer = Printer {
    columns: &[string("Class"), string("Hosts"), string("Address"), string("Ports"), AGE],
    cells: |object, now| {
        let spec = &object["spec"];
        let rules = items(spec, "rules");
        let hosts: Vec<String> = rules
            .iter()
            .map(|it| text(it, "host").to_owned())
            .filter(|it| !it.is_empty())
            .collect();
        let ports = if items(spec, "tls").is_empty() { "80" } else { "80, 443" };
        vec![
            or(text(spec, "ingressClassName"), NONE).into(),
            or(&some(&hosts, 3, ","), "*").into(),
            balancer(&object["status"]).into(),
            ports.into(),
            age(object, now),
        ]
    },
};

/// The addresses of a load balancer.
pub fn balancer(status: &Value) -> String {
    let points = items(&status["loadBalancer"], "ingress");
    let shown = points.iter().map(|it| or(text(it, "ip"), text(it, "hostname")));
    shown.filter(|it| !it.is_empty()).collect::<Vec<_>>().join(",")
}

static INGRESS_CLASS: Printer = Printer {
    columns: &[string("Controller"), string("Parameters"), AGE],
    cells: |object, now| {
        let spec = &object["spec"];
        let parameters = &object["spec"]["parameters"];
        let group = text(parameters, "apiGroup");
        let dot = if group.is_empty() { "" } else { "." };
        let shown = if parameters.is_object() {
            format!("{}{dot}{group}/{}", text(parameters, "kind"), text(parameters, "name"))
        } else {
            NONE.into()
        };
        vec![text(spec, "controller").into(), shown.into(), age(object, now)]
    },
};

static POLICY: Printer = Printer {
    columns: &[string("Pod-Selector"), AGE],
    cells: |object, now| vec![selector(&object["spec"]["podSelector"]).into(), age(object, now)],
};

static SLICE: Printer = Printer {
    columns: &[string("AddressType"), string("Ports"), string("Endpoints"), AGE],
    cells: |object, now| {
        let port = |entry: &Value| match entry["port"].as_i64() {
            Some(port) => port.to_string(),
            None => or(text(entry, "name"), "*").to_owned(),
        };
        let ports: Vec<String> = items(object, "ports").iter().map(port).collect();
        let points = items(object, "endpoints").iter().flat_map(|it| items(it, "addresses"));
        let points: Vec<String> = points.map(|it| plain(it, "")).collect();
        vec![
            text(object, "addressType").into(),
            or(&some(&ports, 3, ","), UNSET).into(),
            or(&some(&points, 3, ","), UNSET).into(),
            age(object, now),
        ]
    },
};

static ADDRESS: Printer = Printer {
    // As in Kubernetes, the rows have an age but no column for it.
    columns: &[string("ParentRef")],
    cells: |object, now| {
        let parent = &object["spec"]["parentRef"];
        let mut words =
            vec![text(parent, "resource"), text(parent, "namespace"), text(parent, "name")];
        let group = text(parent, "group");
        let first =
            if group.is_empty() { words[0].to_owned() } else { format!("{}.{group}", words[0]) };
        words[0] = &first;
        words.retain(|it| !it.is_empty());
        vec![words.join("/").into(), age(object, now)]
    },
};

static CIDR: Printer = Printer {
    columns: &[string("CIDRs"), AGE],
    cells: |object, now| {
        let ranges = items(&object["spec"], "cidrs").iter().map(|it| plain(it, ""));
        let ranges = ranges.collect::<Vec<_>>().join(",");
        vec![ranges.into(), age(object, now)]
    },
};

/// `80:30080/TCP,53/UDP`.
pub fn service_ports(spec: &Value) -> String {
    let port = |entry: &Value| {
        let number = count(entry, "port");
        let node = count(entry, "nodePort");
        let protocol = or(text(entry, "protocol"), "TCP");
        match node {
            0 => format!("{number}/{protocol}"),
            node => format!("{number}:{node}/{protocol}"),
        }
    };
    let ports: Vec<String> = items(spec, "ports").iter().map(port).collect();
    or(&ports.join(","), NONE).to_owned()
}
