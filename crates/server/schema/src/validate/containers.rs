//! Containers: their names, images, ports and probes.

use std::collections::BTreeSet;

use kogge_model::object::{items, text};
use serde_json::Value;

use super::{
    causes::{Causes, has},
    environment, mounts, resources, security, texts,
    volumes::Volumes,
};
use crate::path::Path;

pub const PROTOCOLS: [&str; 3] = ["SCTP", "TCP", "UDP"];
pub const LISTS: [&str; 3] = ["containers", "initContainers", "ephemeralContainers"];
pub const PULL: [&str; 3] = ["Always", "IfNotPresent", "Never"];
const HOOKS: [&str; 4] = ["exec", "httpGet", "tcpSocket", "sleep"];
const PROBES: [&str; 3] = ["livenessProbe", "readinessProbe", "startupProbe"];

/// A pod, with the names to which its containers may refer.
pub struct Pod<'a> {
    pub spec: &'a Value,
    pub volumes: &'a Volumes<'a>,
    pub empty_dirs: BTreeSet<&'a str>,
    pub devices: BTreeSet<&'a str>,
}

/// Validates all containers of the pod spec at `path`.
pub fn all(spec: &Value, volumes: &Volumes, is_pod: bool, path: &Path, causes: &mut Causes) {
    if items(spec, "containers").is_empty() {
        causes.required(&path.field("containers"), "");
    }
    let empty_dirs = items(spec, "volumes").iter().filter(|it| has(it, "emptyDir"));
    let pod = Pod {
        spec,
        volumes,
        empty_dirs: empty_dirs.map(|it| text(it, "name")).collect(),
        devices: items(spec, "resourceClaims").iter().map(|it| text(it, "name")).collect(),
    };
    let mut names = BTreeSet::new();
    let mut host_ports = BTreeSet::new();
    for kind in LISTS {
        let path = path.field(kind);
        for (index, container) in items(spec, kind).iter().enumerate() {
            let path = path.index(index);
            common(container, &pod, &path, causes);
            let name = text(container, "name");
            let image = text(container, "image");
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
            probes(container, spec, is_short, &path, causes);
            restarts(container, spec, is_short, &path, causes);
        }
    }
}

/// Validates a required name that is a DNS label. Returns it.
pub fn name<'a>(holder: &'a Value, path: &Path, causes: &mut Causes) -> &'a str {
    causes.required_text(holder, path, "name", texts::label)
}

fn common(container: &Value, pod: &Pod, path: &Path, causes: &mut Causes) {
    name(container, path, causes);
    if text(container, "image").is_empty() {
        causes.required(&path.field("image"), "");
    }
    causes.one_of(container, path, "terminationMessagePolicy", &["File", "FallbackToLogsOnError"]);
    ports(container, path, causes);
    environment::variables(container, pod, path, causes);
    environment::sources(container, path, causes);
    mounts::of_container(container, pod, path, causes);
    causes.one_of(container, path, "imagePullPolicy", &PULL);
    if let Some(given) = container.get("resources") {
        resources::of_container(given, &path.field("resources"), causes);
        resources::claims(given, pod, &path.field("resources"), causes);
    }
    security::of_container(container, pod.spec, path, causes);
}

/// The reactions to an exit, and to a change of the resources.
fn restarts(container: &Value, pod: &Value, is_short: bool, path: &Path, causes: &mut Causes) {
    causes.one_of(container, path, "restartPolicy", &["Always", "Never", "OnFailure"]);
    if has(container, "restartPolicyRules") {
        causes.present(container, path, &["restartPolicy"]);
    }
    causes.each(container, path, "restartPolicyRules", |rule, path, causes| {
        causes.required_one_of(rule, path, "action", &["Restart", "RestartAllContainers"]);
        causes.present(rule, path, &["exitCodes"]);
        if let Some(codes) = rule.get("exitCodes") {
            causes.required_one_of(codes, &path.field("exitCodes"), "operator", &["In", "NotIn"]);
        }
    });
    causes.unique(container, path, "resizePolicy", "resourceName");
    causes.each(container, path, "resizePolicy", |policy, path, causes| {
        causes.required_one_of(policy, path, "resourceName", &["cpu", "memory"]);
        causes.required_one_of(policy, path, "restartPolicy", &["NotRequired", "RestartContainer"]);
        let is_wrong = policy["restartPolicy"] == "RestartContainer"
            && (is_short || pod["restartPolicy"] == "Never");
        causes.refuse(
            is_wrong,
            policy,
            path,
            "restartPolicy",
            "must be 'NotRequired' for a container that is never restarted",
        );
    });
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
fn probes(container: &Value, pod: &Value, is_short: bool, path: &Path, causes: &mut Causes) {
    if is_short {
        let why = "may not be set for init containers without restartPolicy=Always";
        causes.absent(container, path, &["lifecycle", PROBES[0], PROBES[1], PROBES[2]], why);
        return;
    }
    let lifecycle = &container["lifecycle"];
    let at = path.field("lifecycle");
    for hook in ["postStart", "preStop"].into_iter().filter(|it| has(lifecycle, it)) {
        handler(&lifecycle[hook], &HOOKS, &at.field(hook), causes);
        let grace = pod["terminationGracePeriodSeconds"].as_i64().unwrap_or(30);
        let is_late = lifecycle[hook]["sleep"]["seconds"]
            .as_i64()
            .is_some_and(|it| !(0..=grace).contains(&it));
        let why =
            format!("must be non-negative and less than terminationGracePeriodSeconds ({grace})");
        causes.refuse(is_late, &lifecycle[hook], &at.field(hook), "sleep", &why);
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
            let path = path.field(handler);
            let handler = &asked[handler];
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
    let grace = "terminationGracePeriodSeconds";
    causes.within(probe, path, grace, 1, i64::MAX);
    let is_idle = kind == "readinessProbe" && has(probe, grace);
    causes.refuse(is_idle, probe, path, grace, "must not be set for readinessProbes");
    let needed = &probe["successThreshold"];
    if kind != "readinessProbe" && needed.as_i64().is_some_and(|it| it != 1) {
        causes.invalid(&path.field("successThreshold"), needed, "must be 1");
    }
}
