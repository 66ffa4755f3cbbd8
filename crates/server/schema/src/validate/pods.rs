//! Pods and their templates.
//!
//! Reading order: this file, `containers`, `environment`, `volumes`, `mounts`, `security`, `scheduling`.

use std::collections::BTreeSet;

use kogge_model::object::{items, text};
use serde_json::Value;

use super::{
    causes::{Causes, has},
    containers, labels, metadata, resources, scheduling, security, texts, volumes,
};
use crate::path::Path;

const DNS: [&str; 4] = ["ClusterFirstWithHostNet", "ClusterFirst", "Default", "None"];

/// The object that contains a pod spec.
#[derive(Clone, Debug, Default)]
pub struct PodContext<'a> {
    /// Whether the spec is that of a pod, and not of a template.
    pub is_pod: bool,
    /// Names of the volumes that a StatefulSet adds to each pod for its claims.
    pub claims: BTreeSet<&'a str>,
    /// Whether the owner replaces the host name and the subdomain, as a StatefulSet does.
    pub names_hosts: bool,
}

/// Validates any pod template. In these paths, Kubernetes omits `metadata`.
pub fn template(template: &Value, context: &PodContext, path: &Path, causes: &mut Causes) {
    let meta = &template["metadata"];
    labels::labels(meta, "labels", &path.field("labels"), causes);
    metadata::annotations(meta, &path.field("annotations"), causes);
    spec(&template["spec"], context, &path.field("spec"), causes);
    if !items(&template["spec"], "ephemeralContainers").is_empty() {
        let at = path.field("spec");
        let why = "ephemeral containers not allowed in pod template";
        causes.forbidden(&at.field("ephemeralContainers"), why);
    }
}

/// Validates the template of a workload that keeps its pods running.
pub fn kept_running(
    kind: &str,
    pod_template: &Value,
    context: &PodContext,
    path: &Path,
    causes: &mut Causes,
) {
    template(pod_template, context, path, causes);
    let spec = &pod_template["spec"];
    let path = path.field("spec");
    causes.one_of(spec, &path, "restartPolicy", &["Always"]);
    if has(spec, "activeDeadlineSeconds") {
        let why = format!("activeDeadlineSeconds in {kind} is not Supported");
        causes.forbidden(&path.field("activeDeadlineSeconds"), &why);
    }
}

/// Validates any pod spec. Callers validate the restart policy.
pub fn spec(spec: &Value, context: &PodContext, path: &Path, causes: &mut Causes) {
    let volumes = volumes::of_pod(spec, &context.claims, path, causes);
    containers::all(spec, &volumes, context.is_pod, path, causes);
    if spec["hostNetwork"] == true {
        host_network(spec, context.is_pod, path, causes);
    }
    security::of_pod(spec, path, causes);
    resources::of_pod(spec, path, causes);
    dns(spec, path, causes);
    labels::labels(spec, "nodeSelector", &path.field("nodeSelector"), causes);
    scheduling::of_pod(spec, path, causes);
    names(spec, context, path, causes);
    let deadline = &spec["activeDeadlineSeconds"];
    if deadline.as_i64().is_some_and(|it| !(1..=i64::from(i32::MAX)).contains(&it)) {
        let at = path.field("activeDeadlineSeconds");
        causes.invalid(&at, deadline, "must be between 1 and 2147483647, inclusive");
    }
}

fn dns(spec: &Value, path: &Path, causes: &mut Causes) {
    causes.one_of(spec, path, "dnsPolicy", &DNS);
    let config = &spec["dnsConfig"];
    let at = path.field("dnsConfig");
    for (field, most) in [("nameservers", 3), ("searches", 32)] {
        let why = format!("must not have more than {most} items");
        causes.refuse(items(config, field).len() > most, config, &at, field, &why);
    }
    causes.text(config, &at, "nameservers", texts::address);
    causes.text(config, &at, "searches", |domain| {
        let name = domain.strip_suffix('.').unwrap_or(domain).replace('_', "a");
        texts::subdomain(&name).filter(|_| domain != ".")
    });
    causes.each(config, &at, "options", |option, path, causes| {
        if text(option, "name").is_empty() {
            causes.required(path, "must not be empty");
        }
    });
    if text(spec, "dnsPolicy") != "None" {
        return;
    }
    if config.is_null() {
        causes.required(&at, "must provide `dnsConfig` when `dnsPolicy` is None");
    } else if items(config, "nameservers").is_empty() {
        let why = "must provide at least one DNS nameserver when `dnsPolicy` is None";
        causes.required(&at.field("nameservers"), why);
    }
}

/// Host names, and names of other objects.
fn names(spec: &Value, context: &PodContext, path: &Path, causes: &mut Causes) {
    for field in [
        "serviceAccountName",
        "nodeName",
        "priorityClassName",
        "runtimeClassName",
        "hostnameOverride",
    ] {
        causes.text(spec, path, field, texts::subdomain);
    }
    for field in ["hostname", "subdomain"].into_iter().filter(|_| !context.names_hosts) {
        causes.text(spec, path, field, texts::label);
    }
    causes.at_most(spec, path, "hostnameOverride", 64);
    for other in ["hostNetwork", "setHostnameAsFQDN"].into_iter().filter(|it| spec[it] == true) {
        let why = format!("may not be specified when {other} is true");
        causes.absent(spec, path, &["hostnameOverride"], &why);
    }
    causes.each(spec, path, "hostAliases", |alias, path, causes| {
        causes.address(text(alias, "ip"), &path.field("ip"));
        causes.text(alias, path, "hostnames", texts::subdomain);
    });
    causes.each(spec, path, "readinessGates", |gate, path, causes| {
        causes.check(text(gate, "conditionType"), &path.field("conditionType"), texts::label_key);
    });
}

/// With `hostNetwork`, a container port is also the host port. Templates may omit the host port.
fn host_network(spec: &Value, is_pod: bool, path: &Path, causes: &mut Causes) {
    let containers = path.field("containers");
    for (index, container) in items(spec, "containers").iter().enumerate() {
        let container_path = containers.index(index);
        let ports = container_path.field("ports");
        for (index, port) in items(container, "ports").iter().enumerate() {
            let number = |field: &str| port[field].as_i64().unwrap_or(0);
            let host = number("hostPort");
            let own = number("containerPort");
            if (is_pod || host != 0) && host != own {
                let why = "must match `containerPort` when `hostNetwork` is true";
                causes.invalid(&ports.index(index).field("hostPort"), &host.into(), why);
            }
        }
    }
}
