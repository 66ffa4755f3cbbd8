//! Containers: their names, images, ports and probes.

use std::collections::BTreeSet;

use kogge_model::object::{items, text};
use serde_json::Value;

use super::{
    causes::{Causes, has},
    environment, resources,
    volumes::{self, Volumes},
};
use crate::{names::NameRule, schema::path::Path};

pub const PROTOCOLS: [&str; 3] = ["SCTP", "TCP", "UDP"];
const PULL: [&str; 3] = ["Always", "IfNotPresent", "Never"];
const HOOKS: [&str; 4] = ["exec", "httpGet", "tcpSocket", "sleep"];
const PROBES: [&str; 3] = ["livenessProbe", "readinessProbe", "startupProbe"];

/// Validates all containers of the pod spec at `path`.
pub fn all(spec: &Value, volumes: &Volumes, is_pod: bool, path: &Path, causes: &mut Causes) {
    if items(spec, "containers").is_empty() {
        causes.required(&path.field("containers"), "");
    }
    let mut names = BTreeSet::new();
    let mut host_ports = BTreeSet::new();
    for kind in ["containers", "initContainers", "ephemeralContainers"] {
        let path = path.field(kind);
        for (index, container) in items(spec, kind).iter().enumerate() {
            let path = path.index(index);
            common(container, volumes, &path, causes);
            let (name, image) = (text(container, "name"), text(container, "image"));
            if !name.is_empty() && !names.insert(name) {
                causes.duplicate(&path.field("name"), &name.into());
            }
            if is_pod && image.trim() != image {
                let why = "must not have leading or trailing whitespace";
                causes.invalid(&path.field("image"), &image.into(), why);
            }
            if kind != "containers" {
                // Init containers run one after the other, so they may use the same port.
                host_ports.clear();
            }
            self::host_ports(container, &mut host_ports, &path, causes);
            let is_short = kind == "initContainers" && container["restartPolicy"] != "Always";
            probes(container, is_short, &path, causes);
        }
    }
}

/// Validates a required name that is a DNS label. Returns it.
pub fn name<'a>(holder: &'a Value, path: &Path, causes: &mut Causes) -> &'a str {
    let name = text(holder, "name");
    if name.is_empty() {
        causes.required(&path.field("name"), "");
    } else if let Some(why) = NameRule::Label.check(name) {
        causes.invalid(&path.field("name"), &name.into(), why);
    }
    name
}

fn common(container: &Value, volumes: &Volumes, path: &Path, causes: &mut Causes) {
    name(container, path, causes);
    if text(container, "image").is_empty() {
        causes.required(&path.field("image"), "");
    }
    causes.one_of(container, path, "terminationMessagePolicy", &["File", "FallbackToLogsOnError"]);
    ports(container, path, causes);
    environment::variables(container, path, causes);
    environment::sources(container, path, causes);
    volumes::mounts(container, volumes, path, causes);
    causes.one_of(container, path, "imagePullPolicy", &PULL);
    if let Some(given) = container.get("resources") {
        resources::of_container(given, &path.field("resources"), causes);
    }
    let security = &container["securityContext"];
    ids(security, &path.field("securityContext"), causes);
    if security["privileged"] == true && security["allowPrivilegeEscalation"] == false {
        let why = "cannot set `allowPrivilegeEscalation` to false and `privileged` to true";
        causes.invalid(&path.field("securityContext"), security, why);
    }
}

/// User and group ids have 31 bits.
pub fn ids(security: &Value, path: &Path, causes: &mut Causes) {
    for field in ["runAsUser", "runAsGroup", "fsGroup"] {
        let id = &security[field];
        if id.as_i64().is_some_and(|it| !(0..=i64::from(i32::MAX)).contains(&it)) {
            causes.invalid(&path.field(field), id, "must be between 0 and 2147483647, inclusive");
        }
    }
}

fn ports(container: &Value, path: &Path, causes: &mut Causes) {
    let path = path.field("ports");
    let mut names = BTreeSet::new();
    for (index, port) in items(container, "ports").iter().enumerate() {
        let path = path.index(index);
        let name = text(port, "name");
        if !name.is_empty() {
            let here = path.field("name");
            for why in port_name(name) {
                causes.invalid(&here, &name.into(), why);
            }
            if !names.insert(name) {
                causes.duplicate(&here, &name.into());
            }
        }
        let number = &port["containerPort"];
        if number.is_null() || *number == 0 {
            causes.required(&path.field("containerPort"), "");
        } else {
            port_number(number, &path.field("containerPort"), causes);
        }
        if has(port, "hostPort") && port["hostPort"] != 0 {
            port_number(&port["hostPort"], &path.field("hostPort"), causes);
        }
        causes.one_of(port, &path, "protocol", &PROTOCOLS);
    }
}

/// `taken` has the host ports of other containers that run at the same time.
fn host_ports(container: &Value, taken: &mut BTreeSet<String>, path: &Path, causes: &mut Causes) {
    let path = path.field("ports");
    for (index, port) in items(container, "ports").iter().enumerate() {
        let number = port["hostPort"].as_i64().unwrap_or(0);
        let address = format!("{}/{}/{number}", text(port, "protocol"), text(port, "hostIP"));
        if number != 0 && !taken.insert(address.clone()) {
            causes.duplicate(&path.index(index).field("hostPort"), &address.into());
        }
    }
}

pub fn port_number(number: &Value, path: &Path, causes: &mut Causes) {
    if !number.as_i64().is_some_and(|it| (1..=65_535).contains(&it)) {
        causes.invalid(path, number, "must be between 1 and 65535, inclusive");
    }
}

/// The reasons why a port name is invalid.
pub fn port_name(name: &str) -> Vec<&'static str> {
    let mut wrong = Vec::new();
    if name.len() > 15 {
        wrong.push("must be no more than 15 bytes");
    }
    if !name.bytes().all(|it| it.is_ascii_lowercase() || it.is_ascii_digit() || it == b'-') {
        wrong.push("must contain only alpha-numeric characters (a-z, 0-9), and hyphens (-)");
    }
    if !name.bytes().any(|it| it.is_ascii_lowercase()) {
        wrong.push("must contain at least one letter (a-z)");
    }
    if name.contains("--") {
        wrong.push("must not contain consecutive hyphens");
    }
    if name.starts_with('-') || name.ends_with('-') {
        wrong.push("must not begin or end with a hyphen");
    }
    wrong
}

/// A number, or the name of a port.
pub fn port(value: &Value, path: &Path, causes: &mut Causes) {
    match value {
        Value::String(name) => {
            for why in port_name(name) {
                causes.invalid(path, value, why);
            }
        }
        number => port_number(number, path, causes),
    }
}

/// `is_short` is true for an init container that ends before the next one starts. It cannot have
/// probes.
fn probes(container: &Value, is_short: bool, path: &Path, causes: &mut Causes) {
    if is_short {
        for field in ["lifecycle", PROBES[0], PROBES[1], PROBES[2]] {
            if has(container, field) {
                let why = "may not be set for init containers without restartPolicy=Always";
                causes.forbidden(&path.field(field), why);
            }
        }
        return;
    }
    for hook in ["postStart", "preStop"] {
        let lifecycle = &container["lifecycle"];
        if has(lifecycle, hook) {
            let at = path.field("lifecycle");
            handler(&lifecycle[hook], &HOOKS, &at.field(hook), causes);
        }
    }
    for kind in PROBES {
        if let Some(probe) = container.get(kind) {
            self::probe(kind, probe, &path.field(kind), causes);
        }
    }
}

/// A probe or hook, which must have exactly one of the handlers in `known`.
fn handler(asked: &Value, known: &[&str], path: &Path, causes: &mut Causes) {
    let mut found = known.iter().copied().filter(|it| has(asked, it));
    match found.next() {
        None => causes.required(path, "must specify a handler type"),
        Some("exec") if items(&asked["exec"], "command").is_empty() => {
            causes.required(&path.field("exec").field("command"), "");
        }
        Some(handler @ ("httpGet" | "tcpSocket" | "grpc")) => {
            let (handler, path) = (&asked[handler], path.field(handler));
            port(&handler["port"], &path.field("port"), causes);
            causes.one_of(handler, &path, "scheme", &["HTTP", "HTTPS"]);
            for name in items(handler, "httpHeaders").iter().map(|it| text(it, "name")) {
                if name.is_empty()
                    || !name.bytes().all(|it| it.is_ascii_alphanumeric() || it == b'-')
                {
                    let why = "a valid HTTP header must consist of alphanumeric characters or '-'";
                    causes.invalid(&path.field("httpHeaders"), &name.into(), why);
                }
            }
        }
        Some(_) => {}
    }
    if let Some(second) = found.next() {
        causes.forbidden(&path.field(second), "may not specify more than 1 handler type");
    }
}

fn probe(kind: &str, probe: &Value, path: &Path, causes: &mut Causes) {
    handler(probe, &["exec", "httpGet", "tcpSocket", "grpc"], path, causes);
    for field in [
        "initialDelaySeconds",
        "timeoutSeconds",
        "periodSeconds",
        "successThreshold",
        "failureThreshold",
    ] {
        causes.not_negative(probe, path, field);
    }
    let needed = &probe["successThreshold"];
    if kind != "readinessProbe" && needed.as_i64().is_some_and(|it| it != 1) {
        causes.invalid(&path.field("successThreshold"), needed, "must be 1");
    }
}
