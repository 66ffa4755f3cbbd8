//! Ingresses and network policies.

use std::net::IpAddr;

use kogge_model::object::{items, text};
use serde_json::Value;

use super::{
    causes::{Causes, has},
    containers, labels, texts,
};
use crate::{names::NameRule, path::Path};

pub fn validate(kind: &str, object: &Value, causes: &mut Causes) {
    let spec = &object["spec"];
    let path = Path::Root.field("spec");
    match kind {
        "Ingress" => ingress(spec, &path, causes),
        "IngressClass" => class(spec, &path, causes),
        "NetworkPolicy" => policy(spec, &path, causes),
        _ => {}
    }
}

fn ingress(spec: &Value, path: &Path, causes: &mut Causes) {
    if items(spec, "rules").is_empty() && !has(spec, "defaultBackend") {
        let why = "either `defaultBackend` or `rules` must be specified";
        causes.invalid(path, &Value::Null, why);
    }
    if let Some(backend) = spec.get("defaultBackend") {
        self::backend(backend, &path.field("defaultBackend"), causes);
    }
    causes.text(spec, path, "ingressClassName", texts::subdomain);
    causes.each(spec, path, "tls", |tls, path, causes| {
        causes.text(tls, path, "hosts", host);
        causes.text(tls, path, "secretName", texts::subdomain);
    });
    let rules = path.field("rules");
    for (index, rule) in items(spec, "rules").iter().enumerate() {
        let path = rules.index(index);
        let name = text(rule, "host");
        if name.parse::<IpAddr>().is_ok() {
            let why = "must be a DNS name, not an IP address";
            causes.invalid(&path.field("host"), &name.into(), why);
        }
        causes.text(rule, &path, "host", host);
        let http = path.field("http");
        let paths = http.field("paths");
        if has(rule, "http") && items(&rule["http"], "paths").is_empty() {
            causes.required(&paths, "");
        }
        for (index, it) in items(&rule["http"], "paths").iter().enumerate() {
            self::path(it, &paths.index(index), causes);
        }
    }
}

/// A DNS name, optionally after `*.`.
fn host(name: &str) -> Option<&'static str> {
    texts::subdomain(name.strip_prefix("*.").unwrap_or(name))
}

fn class(spec: &Value, path: &Path, causes: &mut Causes) {
    causes.required_text(spec, path, "controller", texts::domain_path);
    causes.at_most(spec, path, "controller", 250);
    let (Some(parameters), path) = (spec.get("parameters"), path.field("parameters")) else {
        return;
    };
    reference(parameters, &path, causes);
    causes.one_of(parameters, &path, "scope", &["Cluster", "Namespace"]);
    if parameters["scope"] == "Namespace" {
        causes.required_text(parameters, &path, "namespace", texts::label);
    } else {
        causes.absent(parameters, &path, &["namespace"], "`parameters.scope` is set to 'Cluster'");
    }
}

fn reference(reference: &Value, path: &Path, causes: &mut Causes) {
    causes.text(reference, path, "apiGroup", texts::subdomain);
    for field in ["kind", "name"] {
        causes.required_text(reference, path, field, texts::segment);
    }
}

fn path(rule: &Value, at: &Path, causes: &mut Causes) {
    let given = text(rule, "path");
    match text(rule, "pathType") {
        "" if !has(rule, "pathType") => {
            return causes.required(&at.field("pathType"), "pathType must be specified");
        }
        "Exact" | "Prefix" if !given.starts_with('/') => {
            causes.invalid(&at.field("path"), &given.into(), "must be an absolute path");
        }
        "Exact" | "Prefix" => {
            for part in ["//", "/./", "/../", "%2f", "%2F"].iter().filter(|it| given.contains(**it))
            {
                let why = format!("must not contain '{part}'");
                causes.invalid(&at.field("path"), &given.into(), why);
            }
            let is_open = given.ends_with("/..") || given.ends_with("/.");
            causes.refuse(is_open, rule, at, "path", "cannot end with '/..' or '/.'");
        }
        "ImplementationSpecific" if !given.is_empty() && !given.starts_with('/') => {
            causes.invalid(&at.field("path"), &given.into(), "must be an absolute path");
        }
        _ => causes.one_of(rule, at, "pathType", &["Exact", "ImplementationSpecific", "Prefix"]),
    }
    backend(&rule["backend"], &at.field("backend"), causes);
}

fn backend(backend: &Value, path: &Path, causes: &mut Causes) {
    match (has(backend, "service"), has(backend, "resource")) {
        (false, false) => {
            causes.invalid(path, &"".into(), "resource or service backend is required");
        }
        (true, true) => {
            let why = "cannot set both resource and service backends";
            causes.invalid(path, &"".into(), why);
        }
        (true, false) => service(&backend["service"], path, causes),
        (false, true) => reference(&backend["resource"], &path.field("resource"), causes),
    }
}

/// `path` is the path of the backend. Kubernetes reports a missing port there.
fn service(service: &Value, path: &Path, causes: &mut Causes) {
    let at = path.field("service");
    let name = text(service, "name");
    if name.is_empty() {
        causes.required(&at.field("name"), "");
    } else if let Some(why) = NameRule::Label.check(name) {
        causes.invalid(&at.field("name"), &name.into(), why);
    }
    let port = &service["port"];
    let at = at.field("port");
    match (text(port, "name"), port["number"].as_i64().unwrap_or(0)) {
        ("", 0) => causes.required(path, "port name or number is required"),
        ("", _) => containers::port_number(&port["number"], &at.field("number"), causes),
        (name, 0) => {
            for why in containers::port_name(name) {
                causes.invalid(&at.field("name"), &name.into(), why);
            }
        }
        _ => causes.invalid(path, &"".into(), "cannot set both port name & port number"),
    }
}

fn policy(spec: &Value, path: &Path, causes: &mut Causes) {
    labels::selector(&spec["podSelector"], &path.field("podSelector"), causes);
    for (direction, others) in [("ingress", "from"), ("egress", "to")] {
        let rules = path.field(direction);
        for (index, rule) in items(spec, direction).iter().enumerate() {
            let path = rules.index(index);
            let ports = path.field("ports");
            let peers = path.field(others);
            for (index, it) in items(rule, "ports").iter().enumerate() {
                policy_port(it, &ports.index(index), causes);
            }
            for (index, it) in items(rule, others).iter().enumerate() {
                peer(it, &peers.index(index), causes);
            }
        }
    }
    let types = path.field("policyTypes");
    if items(spec, "policyTypes").len() > 2 {
        return causes.invalid(
            &types,
            &spec["policyTypes"],
            "may not specify more than two policyTypes",
        );
    }
    for (index, it) in items(spec, "policyTypes").iter().enumerate() {
        if *it != "Ingress" && *it != "Egress" {
            causes.unsupported(&types.index(index), it, &["Ingress", "Egress"]);
        }
    }
}

fn policy_port(entry: &Value, path: &Path, causes: &mut Causes) {
    causes.one_of(entry, path, "protocol", &["TCP", "UDP", "SCTP"]);
    let port = &entry["port"];
    let last = &entry["endPort"];
    if !port.is_null() {
        containers::port(port, &path.field("port"), causes);
    }
    let why = match (port.as_i64(), last.as_i64()) {
        (_, None) => return,
        (None, Some(_)) if port.is_null() => "may not be specified when `port` is not specified",
        (None, Some(_)) => "may not be specified when `port` is non-numeric",
        (Some(first), Some(last)) if last < first => "must be greater than or equal to `port`",
        (Some(_), Some(_)) => return containers::port_number(last, &path.field("endPort"), causes),
    };
    causes.invalid(&path.field("endPort"), last, why);
}

fn peer(peer: &Value, path: &Path, causes: &mut Causes) {
    let selectors = ["podSelector", "namespaceSelector"];
    for selector in selectors {
        labels::selector(&peer[selector], &path.field(selector), causes);
    }
    let selects = selectors.iter().any(|it| has(peer, it));
    match (has(peer, "ipBlock"), selects) {
        (false, false) => causes.required(path, "must specify a peer"),
        (true, true) => causes.forbidden(path, "may not specify both ipBlock and another peer"),
        (true, false) => {
            let block = &peer["ipBlock"];
            let at = path.field("ipBlock");
            causes.check(text(block, "cidr"), &at.field("cidr"), texts::cidr);
            causes.each(block, &at, "except", |it, path, causes| {
                let except = kogge_model::json::text(it);
                causes.check(except, path, texts::cidr);
                if is_outside(except, text(block, "cidr")) == Some(true) {
                    causes.invalid(path, it, "must be a strict subset of `cidr`");
                }
            });
        }
        (false, true) => {}
    }
}

/// `None` if one of the ranges is invalid.
fn is_outside(inner: &str, outer: &str) -> Option<bool> {
    let read = |range: &str| {
        let (address, bits) = range.split_once('/')?;
        let (number, is_old) = match address.parse().ok()? {
            IpAddr::V4(it) => (u128::from(it.to_bits()) << 96, true),
            IpAddr::V6(it) => (it.to_bits(), false),
        };
        Some((number, bits.parse::<u32>().ok()?, is_old))
    };
    let (inner_address, inner_bits, inner_is_v4) = read(inner)?;
    let (outer_address, outer_bits, outer_is_v4) = read(outer)?;
    Some(
        inner_is_v4 != outer_is_v4
            || inner_bits <= outer_bits
            || (inner_address ^ outer_address).leading_zeros() < outer_bits,
    )
}
