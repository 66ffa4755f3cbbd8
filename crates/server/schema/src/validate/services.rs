//! Services.

use std::collections::BTreeSet;

use kogge_model::object::{items, text};
use serde_json::{Value, json};

use super::{
    causes::{Causes, has},
    containers, labels, texts,
};
use crate::{names::NameRule, path::Path};

const TYPES: [&str; 4] = ["ClusterIP", "ExternalName", "LoadBalancer", "NodePort"];

pub fn validate(spec: &Value, path: &Path, causes: &mut Causes) {
    let kind = text(spec, "type");
    let headless = text(spec, "clusterIP") == "None";
    if items(spec, "ports").is_empty() && !headless && kind != "ExternalName" {
        causes.required(&path.field("ports"), "");
    }
    if headless && matches!(kind, "LoadBalancer" | "NodePort") {
        let why = format!("may not be set to 'None' for {kind} services");
        causes.invalid(&path.field("clusterIPs").index(0), &"None".into(), why);
    }
    if kind == "ExternalName" {
        external_name(spec, path, causes);
    }
    ports(spec, path, causes);
    labels::labels(spec, "selector", &path.field("selector"), causes);
    causes.one_of(spec, path, "sessionAffinity", &["ClientIP", "None"]);
    let affinity = &spec["sessionAffinityConfig"]["clientIP"];
    let at = path.field("sessionAffinityConfig");
    causes.within(affinity, &at.field("clientIP"), "timeoutSeconds", 1, 86_400);
    addresses(spec, path, causes);
    if !TYPES.contains(&kind) {
        causes.unsupported(&path.field("type"), &kind.into(), &TYPES);
    }
    duplicate_ports(spec, path, kind, causes);
    only_for_some_types(spec, path, kind, causes);
}

fn external_name(spec: &Value, path: &Path, causes: &mut Causes) {
    if has(spec, "clusterIP") {
        causes.forbidden(&path.field("clusterIPs"), "may not be set for ExternalName services");
    }
    causes.absent(
        spec,
        path,
        &["ipFamilies", "ipFamilyPolicy"],
        "may not be set for ExternalName services",
    );
    let at = path.field("externalName");
    let name = text(spec, "externalName").trim_end_matches('.');
    if name.is_empty() {
        causes.required(&at, "");
    } else if let Some(why) = NameRule::Subdomain.check(name) {
        causes.invalid(&at, &name.into(), why);
    }
}

fn ports(spec: &Value, path: &Path, causes: &mut Causes) {
    let path = path.field("ports");
    let all = items(spec, "ports");
    let mut names = BTreeSet::new();
    for (index, port) in all.iter().enumerate() {
        let path = path.index(index);
        let name = text(port, "name");
        let at = path.field("name");
        if name.is_empty() && all.len() > 1 {
            causes.required(&at, "");
        } else if !name.is_empty() {
            if let Some(why) = NameRule::Label.check(name) {
                causes.invalid(&at, &name.into(), why);
            }
            if !names.insert(name) {
                causes.duplicate(&at, &name.into());
            }
        }
        containers::port_number(&port["port"], &path.field("port"), causes);
        causes.one_of(port, &path, "protocol", &["SCTP", "TCP", "UDP"]);
        if has(port, "targetPort") {
            containers::port(&port["targetPort"], &path.field("targetPort"), causes);
        }
        causes.text(port, &path, "appProtocol", texts::label_key);
    }
}

/// Duplicate node ports and duplicate service ports.
fn duplicate_ports(spec: &Value, path: &Path, kind: &str, causes: &mut Causes) {
    let path = path.field("ports");
    let mut on_nodes = BTreeSet::new();
    let mut numbers = BTreeSet::new();
    for (index, port) in items(spec, "ports").iter().enumerate() {
        let path = path.index(index);
        let protocol = text(port, "protocol");
        let on_node = port["nodePort"].as_i64().unwrap_or(0);
        if on_node != 0 && kind == "ClusterIP" {
            let why = "may not be used when `type` is 'ClusterIP'";
            causes.forbidden(&path.field("nodePort"), why);
        }
        if on_node != 0 && !on_nodes.insert((on_node, protocol)) {
            let why = "provided port is already allocated";
            causes.invalid(&path.field("nodePort"), &on_node.into(), why);
        }
        if !numbers.insert((port["port"].as_i64(), protocol)) {
            causes.duplicate(&path, &json!({"port": port["port"], "protocol": port["protocol"]}));
        }
    }
}

fn addresses(spec: &Value, path: &Path, causes: &mut Causes) {
    let address = text(spec, "clusterIP");
    if !matches!(address, "" | "None") {
        causes.address(address, &path.field("clusterIPs").index(0));
    }
    let others = path.field("externalIPs");
    for (index, address) in items(spec, "externalIPs").iter().enumerate() {
        causes.non_loopback_address(address.as_str().unwrap_or_default(), &others.index(index));
    }
    let families = path.field("ipFamilies");
    for (index, it) in items(spec, "ipFamilies").iter().enumerate() {
        if *it != "IPv4" && *it != "IPv6" {
            causes.unsupported(&families.index(index), it, &["IPv4", "IPv6"]);
        }
    }
    causes.distinct(spec, path, "ipFamilies");
    let policies = ["PreferDualStack", "RequireDualStack", "SingleStack"];
    causes.one_of(spec, path, "ipFamilyPolicy", &policies);
}

fn only_for_some_types(spec: &Value, path: &Path, kind: &str, causes: &mut Causes) {
    let is_balancer = kind == "LoadBalancer";
    if !is_balancer {
        let why = "may only be used when `type` is 'LoadBalancer'";
        if !items(spec, "loadBalancerSourceRanges").is_empty() {
            causes.forbidden(&path.field("LoadBalancerSourceRanges"), why);
        }
        for field in ["allocateLoadBalancerNodePorts", "loadBalancerClass"] {
            if has(spec, field) {
                causes.forbidden(&path.field(field), why);
            }
        }
    }
    causes.text(spec, path, "loadBalancerSourceRanges", |it| texts::cidr(it.trim()));
    causes.text(spec, path, "loadBalancerClass", texts::label_key);
    let is_idle = has(spec, "healthCheckNodePort")
        && !(is_balancer && spec["externalTrafficPolicy"] == "Local");
    let why =
        "may only be set when `type` is 'LoadBalancer' and `externalTrafficPolicy` is 'Local'";
    causes.refuse(is_idle, spec, path, "healthCheckNodePort", why);
    let is_reached_from_outside =
        is_balancer || kind == "NodePort" || !items(spec, "externalIPs").is_empty();
    if is_reached_from_outside {
        causes.one_of(spec, path, "externalTrafficPolicy", &["Cluster", "Local"]);
    } else if has(spec, "externalTrafficPolicy") {
        let why = "may only be set for externally-accessible services";
        let given = &spec["externalTrafficPolicy"];
        causes.invalid(&path.field("externalTrafficPolicy"), given, why);
    }
    causes.one_of(spec, path, "internalTrafficPolicy", &["Cluster", "Local"]);
    let near = ["PreferClose", "PreferSameZone", "PreferSameNode"];
    causes.one_of(spec, path, "trafficDistribution", &near);
}
