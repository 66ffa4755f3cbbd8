//! Requests that are far above the measured use.
//!
//! A change at the hub reaches all clusters of a workload. So the highest use of any of its pods
//! counts, and one pod without a measurement prevents the advice. If a cluster was not read, the
//! advice for such a workload has no command.

use std::collections::BTreeMap;

use kogge_model::{command, names::context_of, shell::Command};

use kogge_model::Quantity;

use crate::{
    allocate::Allocation,
    inventory::{Cluster, Container, Pod},
    money::{Rate, fraction},
    usage::Samples,
    workload::{Controller, Workload},
};

const MIB: u64 = 1 << 20;
const NAMES: [&str; 2] = ["cpu", "memory"];
/// No advice is lower than this.
const FLOORS: [u64; 2] = [50, 64 * MIB];
/// Advice is rounded up to a multiple of this.
const STEPS: [u64; 2] = [10, 16 * MIB];

const UNMEASURED: &str =
    "Measure all clusters before you change it. It may be busier on another one.";

/// Lower requests for one container of a workload.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Advice {
    pub workload: Workload,
    pub container: String,
    pub changes: Vec<Change>,
    /// The saving on each cluster.
    pub rates: BTreeMap<String, Rate>,
    pub instruction: String,
    pub command: Option<String>,
}

/// The amounts of one resource, as Kubernetes' quantities.
#[derive(Clone, Debug, PartialEq, Eq, serde::Serialize)]
pub struct Change {
    pub resource: &'static str,
    pub request: String,
    pub peak: String,
    pub suggested: String,
}

/// One container of one pod.
struct Instance<'a> {
    cluster: &'a str,
    inventory: &'a Cluster,
    controller: &'a Controller,
    pod: &'a Pod,
    container: &'a Container,
    samples: Option<&'a Samples>,
    rates: &'a [(Rate, u128); 3],
}

/// With `is_partial`, a workload of the hub may also run on other clusters.
pub(crate) fn advise(clusters: &[(&str, &Cluster, &Allocation)], is_partial: bool) -> Vec<Advice> {
    let mut groups: BTreeMap<_, Vec<Instance>> = BTreeMap::new();
    for &(name, cluster, allocation) in clusters {
        for (key, pod) in &cluster.pods {
            let found = cluster.controllers.get(&pod.workload);
            let Some((controller, rates)) = found.zip(allocation.node_rates.get(&pod.node)) else {
                continue;
            };
            let scope = (!controller.is_managed).then_some(name);
            for container in &pod.containers {
                if controller.requests.contains_key(&container.name) {
                    let samples = cluster.usage.of(key, &container.name);
                    let it = Instance {
                        cluster: name,
                        inventory: cluster,
                        controller,
                        pod,
                        container,
                        samples,
                        rates,
                    };
                    groups.entry((&pod.workload, &container.name, scope)).or_default().push(it);
                }
            }
        }
    }
    groups.values().filter_map(|it| advice(it, is_partial)).collect()
}

fn advice(instances: &[Instance], is_partial: bool) -> Option<Advice> {
    let first = instances.first()?;
    let mut changes = Vec::new();
    let mut rates = BTreeMap::new();
    for (resource, name) in NAMES.into_iter().enumerate() {
        let Some([request, peak, suggested]) = lower(instances, resource) else { continue };
        for it in instances {
            let (cost, amount) = it.rates[resource];
            let freed = (request - suggested)
                .min(it.pod.requests[resource].saturating_sub(it.pod.init_requests[resource]));
            let (saved, _) = fraction(cost, freed.into(), amount);
            *rates.entry(it.cluster.to_owned()).or_default() += saved;
        }
        let peak = if resource == 0 { peak } else { peak.next_multiple_of(MIB) };
        let [request, peak, suggested] = [request, peak, suggested].map(|it| shown(resource, it));
        changes.push(Change { resource: name, request, peak, suggested });
    }
    if changes.is_empty() {
        return None;
    }
    let (instruction, command) = instruction(first, &changes, is_partial);
    Some(Advice {
        workload: first.pod.workload.clone(),
        container: first.container.name.clone(),
        changes,
        rates,
        instruction,
        command,
    })
}

/// Returns the request, the peak and the suggestion, if the request is at least twice the peak. The
/// suggestion is half as much again as the peak, since the sample is short.
fn lower(instances: &[Instance], resource: usize) -> Option<[u64; 3]> {
    let request = instances.first()?.container.requests[resource];
    let mut peak = peak_of_departed_pods(instances, resource);
    let mut frees_capacity = false;
    for it in instances {
        // Requests differ during a rollout, with an override, and under a vertical autoscaler. A
        // template without a request gets one from its limit or from a LimitRange.
        let declared = it.controller.requests[&it.container.name][resource];
        let differs =
            it.container.requests[resource] != request || ![0, request].contains(&declared);
        if differs || !it.pod.is_measurable || (resource == 1 && it.container.ran_out_of_memory) {
            return None;
        }
        peak = it.samples?.peak[resource].max(peak);
        frees_capacity |= it.pod.requests[resource] > it.pod.init_requests[resource];
    }
    let suggested =
        (peak + peak.div_ceil(2)).max(FLOORS[resource]).next_multiple_of(STEPS[resource]);
    (frees_capacity && peak <= request / 2 && suggested < request)
        .then_some([request, peak, suggested])
}

/// Returns the peak of the pods that ended during the measurement. Only their names are left, so a
/// pod of a workload with a longer name may count too. That can only raise a suggestion.
fn peak_of_departed_pods(instances: &[Instance], resource: usize) -> u64 {
    let clusters = instances.chunk_by(|a, b| a.cluster == b.cluster).map(|it| &it[0]);
    let samples = clusters.flat_map(|instance| {
        let all =
            instance.inventory.usage.named_after(&instance.pod.workload, &instance.container.name);
        all.filter(|(pod, _)| !instance.inventory.pods.contains_key(pod))
    });
    samples.map(|(_, usage)| usage.peak[resource]).max().unwrap_or(0)
}

fn shown(resource: usize, amount: u64) -> String {
    let amount = i64::try_from(amount).unwrap_or(i64::MAX);
    match resource {
        0 => Quantity::from_milli(amount),
        _ if amount % 1024 == 0 && amount % 1_000_000 != 0 => Quantity::from_bytes(amount),
        _ => Quantity::from_units(amount),
    }
    .to_string()
}

fn instruction(
    instance: &Instance,
    changes: &[Change],
    is_partial: bool,
) -> (String, Option<String>) {
    let own_context = instance.inventory.own_context.as_ref();
    // Plain contexts may be only some of the clusters on which kogge runs the workload.
    if (is_partial || own_context.is_some()) && instance.controller.is_managed {
        return (UNMEASURED.to_owned(), None);
    }
    let requests: Vec<_> =
        changes.iter().map(|it| format!("{}={}", it.resource, it.suggested)).collect();
    let requests = requests.join(",");
    if let Some(source) = &instance.controller.source {
        return (format!("Set the requests {requests} in {source}."), None);
    }
    let (sentence, context) = if instance.controller.is_managed {
        ("Change it at the hub, for all its clusters:", Command::default())
    } else {
        let through_hub = || command!(" --context {}", context_of(instance.cluster));
        ("Change it on the cluster:", own_context.cloned().unwrap_or_else(through_hub))
    };
    let workload = &instance.pod.workload;
    let command = command!(
        "kubectl{} -n {} set resources {} -c {} --requests={}",
        context,
        workload.namespace,
        workload.to_string(),
        instance.container.name,
        requests
    );
    (sentence.to_owned(), Some(command.into()))
}
