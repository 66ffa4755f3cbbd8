//! Pods and their templates.
//!
//! Reading order: this file, `containers`, `environment`, `volumes`, `scheduling`.

use std::collections::BTreeSet;

use kogge_model::object::{items, text};
use serde_json::Value;

use super::{
    causes::{Causes, has},
    containers, labels, metadata, scheduling, volumes,
};
use crate::{names::NameRule, schema::path::Path};

const DNS: [&str; 4] = ["ClusterFirstWithHostNet", "ClusterFirst", "Default", "None"];

/// The object that contains a pod spec.
#[derive(Clone, Debug, Default)]
pub struct PodContext<'a> {
    /// Whether the spec is that of a pod, and not of a template.
    pub is_pod: bool,
    /// Names of the volumes that a StatefulSet adds to each pod for its claims.
    pub claims: BTreeSet<&'a str>,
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
    let (spec, path) = (&pod_template["spec"], path.field("spec"));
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
    containers::ids(&spec["securityContext"], &path.field("securityContext"), causes);
    sysctls(&spec["securityContext"], &path.field("securityContext"), causes);
    dns(spec, path, causes);
    labels::labels(spec, "nodeSelector", &path.field("nodeSelector"), causes);
    scheduling::affinity(&spec["affinity"], &path.field("affinity"), causes);
    scheduling::spread(spec, path, causes);
    names(spec, path, causes);
    let deadline = &spec["activeDeadlineSeconds"];
    if deadline.as_i64().is_some_and(|it| !(1..=i64::from(i32::MAX)).contains(&it)) {
        let at = path.field("activeDeadlineSeconds");
        causes.invalid(&at, deadline, "must be between 1 and 2147483647, inclusive");
    }
    scheduling::tolerations(spec, path, causes);
    let aliases = path.field("hostAliases");
    for (index, alias) in items(spec, "hostAliases").iter().enumerate() {
        causes.address(text(alias, "ip"), &aliases.index(index).field("ip"));
    }
}

/// The DNS configuration of the pod.
fn sysctls(security: &Value, path: &Path, causes: &mut Causes) {
    let is_end = |it: char| it.is_ascii_lowercase() || it.is_ascii_digit();
    let is_segment = |segment: &str| {
        let is_inner = |it: char| is_end(it) || matches!(it, '-' | '_');
        segment.starts_with(is_end) && segment.ends_with(is_end) && segment.chars().all(is_inner)
    };
    let (path, mut names) = (path.field("sysctls"), BTreeSet::new());
    for (index, sysctl) in items(security, "sysctls").iter().enumerate() {
        let (name, item) = (text(sysctl, "name"), path.index(index));
        let path = item.field("name");
        if name.is_empty() {
            causes.required(&path, "");
        } else if 253 < name.len() || !name.split(['.', '/']).all(is_segment) {
            let why = "must have at most 253 characters, in lower-case segments between '.' or '/'";
            causes.invalid(&path, &sysctl["name"], why);
        } else if !names.insert(name) {
            causes.duplicate(&path, &sysctl["name"]);
        }
    }
}

fn dns(spec: &Value, path: &Path, causes: &mut Causes) {
    causes.one_of(spec, path, "dnsPolicy", &DNS);
    let at = path.field("dnsConfig");
    if text(spec, "dnsPolicy") != "None" {
        return;
    }
    if !has(spec, "dnsConfig") {
        causes.required(&at, "must provide `dnsConfig` when `dnsPolicy` is None");
    } else if items(&spec["dnsConfig"], "nameservers").is_empty() {
        let why = "must provide at least one DNS nameserver when `dnsPolicy` is None";
        causes.required(&at.field("nameservers"), why);
    }
}

/// Host names, and names of other objects.
fn names(spec: &Value, path: &Path, causes: &mut Causes) {
    for (field, rule) in [
        ("serviceAccountName", NameRule::Subdomain),
        ("nodeName", NameRule::Subdomain),
        ("hostname", NameRule::Label),
        ("subdomain", NameRule::Label),
        ("priorityClassName", NameRule::Subdomain),
        ("runtimeClassName", NameRule::Subdomain),
    ] {
        let name = text(spec, field);
        if !name.is_empty()
            && let Some(why) = rule.check(name)
        {
            causes.invalid(&path.field(field), &name.into(), why);
        }
    }
}

/// With `hostNetwork`, a container port is also the host port. Templates may omit the host port.
fn host_network(spec: &Value, is_pod: bool, path: &Path, causes: &mut Causes) {
    let containers = path.field("containers");
    for (index, container) in items(spec, "containers").iter().enumerate() {
        let container_path = containers.index(index);
        let ports = container_path.field("ports");
        for (index, port) in items(container, "ports").iter().enumerate() {
            let number = |field: &str| port[field].as_i64().unwrap_or(0);
            let (host, own) = (number("hostPort"), number("containerPort"));
            if (is_pod || host != 0) && host != own {
                let why = "must match `containerPort` when `hostNetwork` is true";
                causes.invalid(&ports.index(index).field("hostPort"), &host.into(), why);
            }
        }
    }
}
