//! Containers whose requests or limits are too low for their load.

use kogge_model::json::{items, text};
use serde_json::{Value, json};

use super::{BASE, Resource, percent_if_full};
use crate::kinds::{POD, POD_METRICS};
use crate::{Cluster, Command, Finding, Fix, Object, Rule, Severity, Snapshot};

pub const AT_LIMIT: Rule = Rule {
    id: "cpu-throttled",
    title: "A container runs at its CPU limit",
    needs: &[POD, POD_METRICS],
    check: at_limit,
    ..BASE
};

pub const ABOVE_REQUEST: Rule = Rule {
    id: "request-too-low",
    title: "A container uses far more than it requests",
    severity: Severity::Info,
    needs: &[POD, POD_METRICS],
    check: above_request,
    ..BASE
};

pub const NO_REQUEST: Rule = Rule {
    id: "cpu-request-missing",
    title: "A container requests no CPU",
    severity: Severity::Info,
    needs: &[POD],
    uses: &[POD_METRICS],
    check: without_request,
    ..BASE
};

/// An excess below 100 millicores or 100 MiB does not matter to a node.
const LEAST_EXCESS: i64 = 100;

/// A proposed request lies this far above the use, as in the VerticalPodAutoscaler.
const MARGIN_PERCENT: i64 = 15;
const LEAST_REQUEST: i64 = 10;

struct Container<'a> {
    pod: &'a Object,
    /// The resources that the pod's containers share.
    shared: &'a Value,
    /// `containers`, or `initContainers` for a sidecar.
    list: &'static str,
    spec: &'a Value,
    /// The container's use of resources. It is null without a sample.
    usage: &'a Value,
}

impl Container<'_> {
    fn name(&self) -> &str {
        text(&self.spec["name"])
    }

    fn setting(&self, field: &str, resource: Resource) -> Option<i64> {
        resource.amount(&self.spec["resources"][field])
    }

    /// Whether the pod has a request that its containers share.
    fn shares_request(&self, resource: Resource) -> bool {
        resource.amount(&self.shared["requests"]).is_some()
    }

    fn finding(&self, resource: Resource, message: String) -> Finding {
        let scope = ["-n", self.pod.namespace(), "--containers"];
        Finding::new(self.pod, message)
            .cause(format!("{} {}", self.name(), resource.field()))
            .show(Command::kubectl(["top", "pod", self.pod.name()].iter().chain(&scope)))
    }

    fn set(&self, field: &str, resource: Resource, amount: i64) -> Fix {
        let resources = json!({field: {resource.field(): resource.quantity(amount)}});
        Fix::PodSpec(json!({self.list: [{"name": self.name(), "resources": resources}]}))
    }

    /// The API server refuses a request above the limit.
    fn request_for(&self, resource: Resource, used: i64) -> Fix {
        let wanted = (used.saturating_mul(100 + MARGIN_PERCENT) / 100).max(LEAST_REQUEST);
        let limit = self.setting("limits", resource).unwrap_or(i64::MAX);
        self.set("requests", resource, wanted.min(limit))
    }
}

/// Returns the containers and sidecars of running pods.
fn containers(cluster: &Cluster) -> impl Iterator<Item = Container<'_>> {
    let running = cluster.replicas().filter(|it| it[0]["status"]["phase"] == "Running");
    let pods = running.flat_map(|all| all.iter().map(|pod| (pod, &all[0]["spec"])));
    pods.flat_map(move |(pod, pod_spec)| {
        let shared = &pod_spec["resources"];
        let metrics = cluster.get(POD_METRICS, pod.namespace(), pod.name());
        let samples = metrics.map_or(&[][..], |it| items(&it["containers"]));
        let listed = move |list| {
            items(&pod_spec[list]).iter().map(move |spec| {
                let sample = samples.iter().find(|it| it["name"] == spec["name"]);
                let usage = sample.map_or(&Value::Null, |it| &it["usage"]);
                Container { pod, shared, list, spec, usage }
            })
        };
        let sidecars = listed("initContainers").filter(|it| it.spec["restartPolicy"] == "Always");
        listed("containers").chain(sidecars)
    })
}

fn at_limit(_: &Snapshot, cluster: &Cluster) -> Vec<Finding> {
    let cpu = Resource::Cpu;
    let finding = |container: Container| {
        let limit = container.setting("limits", cpu)?;
        let percent = percent_if_full(cpu.amount(container.usage)?, limit)?;
        let message =
            format!("Container {} uses {percent}% of its CPU limit of {limit}m.", container.name());
        let advice = "The kernel pauses it at the limit. Raise the limit, or add replicas.";
        // The API server refuses a limit above that of the pod.
        let has_pod_limit = cpu.amount(&container.shared["limits"]).is_some();
        let fix = if has_pod_limit {
            Fix::Edit
        } else {
            container.set("limits", cpu, limit.saturating_mul(2))
        };
        Some(container.finding(cpu, message).advice(advice).fix(fix))
    };
    containers(cluster).filter_map(finding).collect()
}

fn above_request(_: &Snapshot, cluster: &Cluster) -> Vec<Finding> {
    let finding = |container: &Container, resource: Resource| {
        let used = resource.amount(container.usage)?;
        let request = container.setting("requests", resource)?;
        if used - request < request.max(LEAST_EXCESS) || container.shares_request(resource) {
            return None;
        }
        let [shown, requested] = [used, request].map(|it| resource.quantity(it));
        let name = container.name();
        let noun = resource.noun();
        let message = format!("Container {name} uses {shown} of {noun}, and requests {requested}.");
        let advice = match resource {
            Resource::Cpu => "On a busy node it gets only its request. Raise the request.",
            Resource::Memory => "A node that lacks memory evicts it early. Raise the request.",
        };
        Some(
            container
                .finding(resource, message)
                .advice(advice)
                .fix(container.request_for(resource, used)),
        )
    };
    let of_container = |it| Resource::ALL.map(|resource| finding(&it, resource));
    containers(cluster).flat_map(of_container).flatten().collect()
}

fn without_request(_: &Snapshot, cluster: &Cluster) -> Vec<Finding> {
    let cpu = Resource::Cpu;
    let finding = |container: Container| {
        let message = format!("Container {} requests no CPU.", container.name());
        let finding = Finding { show: None, ..container.finding(cpu, message) }
            .advice("On a busy node it gets almost none. Set a request.");
        finding.fix(
            cpu.amount(container.usage).map_or(Fix::Edit, |used| container.request_for(cpu, used)),
        )
    };
    let lacks = |it: &Container| it.setting("requests", cpu).is_none() && !it.shares_request(cpu);
    containers(cluster).filter(lacks).map(finding).collect()
}
