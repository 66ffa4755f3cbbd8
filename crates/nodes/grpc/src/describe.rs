//! Describes the server's answers as a group, and builds the requests for its details. Pure.

use jiff::Timestamp;
use kogge_api::{
    fleet::Taint,
    nodes::{InstanceState, NodeTemplate},
};
use kogge_model::well_known::HOSTNAME_LABEL;
use kogge_provider::{Error, Group, check_count};

use crate::{
    errors::{nonsense, shortage},
    wire::{self, Time},
};

/// The defaults that kogge offers for options. No person chooses these values, so an answer shows
/// each option that the server sets. They are alike, since cluster-autoscaler's adapter mixes them up.
const THRESHOLD: f64 = 0.500_001;
const SECONDS: Time = Time { count: 601 };
const NANOSECONDS: Time = Time { count: SECONDS.count * 1_000_000_000 };

pub(crate) fn group(
    bounds: &wire::Bounds,
    size: i32,
    instances: Vec<wire::Instance>,
) -> Result<Group, Error> {
    check_count(instances.len())?;
    let count = |method: &str, field: &str, number: i32| {
        u32::try_from(number).map_err(|_| nonsense(method, &format!("{field} is negative")))
    };
    let mut group = Group {
        id: bounds.id.clone(),
        min: count("NodeGroups", "minSize", bounds.min)?,
        max: count("NodeGroups", "maxSize", bounds.max)?,
        size: count("NodeGroupTargetSize", "targetSize", size)?,
        ..Group::default()
    };
    add_instances(&mut group, instances).map_err(|why| nonsense("NodeGroupNodes", &why))?;
    Ok(group)
}

fn add_instances(group: &mut Group, instances: Vec<wire::Instance>) -> Result<(), String> {
    let mut errors = Vec::new();
    for wire::Instance { id, status } in instances {
        let wire::InstanceStatus { state, error } = *status.unwrap_or_default();
        let state = match (state, error.filter(|it| !it.code.is_empty())) {
            (wire::CREATING, Some(mut error)) => {
                error.message = error.message.replace(&id, "...");
                errors.push(error);
                InstanceState::Requested
            }
            // A shortage cancels all requests, and must spare the machines that are starting.
            (wire::UNSPECIFIED | wire::RUNNING | wire::CREATING, _) => InstanceState::Running,
            (wire::DELETING, _) => InstanceState::Deleting,
            _ => return Err(format!("the instanceState {state} is unknown")),
        };
        if group.instances.insert(id.clone(), state).is_some() {
            return Err(format!("two instances have the id {id}"));
        }
    }
    group.shortage = errors.iter().min().map(shortage);
    Ok(())
}

/// Leaves out the host name, for which servers make up a new value in each answer.
pub(crate) fn template(node: wire::Node) -> NodeTemplate {
    let mut labels = node.metadata.unwrap_or_default().labels;
    labels.remove(HOSTNAME_LABEL);
    let taint = |wire::Taint { key, value, effect }| Taint { key, value, effect, time_added: None };
    let wire::NodeStatus { capacity, allocatable } = node.status.unwrap_or_default();
    let resources = capacity.into_iter().chain(allocatable);
    NodeTemplate {
        labels,
        taints: node.spec.unwrap_or_default().taints.into_iter().map(taint).collect(),
        capacity: resources.map(|(name, amount)| (name, amount.text)).collect(),
    }
}

/// The protocol prices a period. This is the hour from `now`.
pub(crate) fn price_request(template: &wire::Node, now: Timestamp) -> wire::PriceRequest {
    let wire::Metadata { name, labels, annotations } =
        template.metadata.clone().unwrap_or_default();
    let provider_id = template.spec.as_ref().map(|it| it.provider_id.clone()).unwrap_or_default();
    let node = Some(wire::NodeReference { provider_id, name, labels, annotations });
    let [start, end] = [0, 3600].map(|seconds| Some(Time { count: now.as_second() + seconds }));
    wire::PriceRequest { node, old_start: start, old_end: end, start, end }
}

/// Returns `None` for the price 0, which is also the answer of a server that has no prices.
pub(crate) fn price(price: f64) -> Result<Option<String>, Error> {
    if !(0.0..1e9).contains(&price) {
        return Err(nonsense("PricingNodePrice", "the price must be from 0 to 1000000000"));
    }
    let decimal = format!("{price:.6}");
    Ok((price > 0.0).then(|| decimal.trim_end_matches('0').trim_end_matches('.').to_owned()))
}

pub(crate) fn options_request(id: &str) -> wire::OptionsRequest {
    let defaults = wire::Options {
        utilization: THRESHOLD,
        gpu_utilization: THRESHOLD,
        old_unneeded: Some(NANOSECONDS),
        old_unready: Some(NANOSECONDS),
        old_provision: Some(NANOSECONDS),
        zero_or_max: false,
        ignores_daemon_sets: false,
        unneeded: Some(SECONDS),
        unready: Some(SECONDS),
        provision: Some(SECONDS),
    };
    wire::OptionsRequest { id: id.to_owned(), defaults: Some(defaults) }
}

/// Returns the warning about the options that the server sets for a group.
pub(crate) fn unsupported(options: &wire::Options) -> Option<String> {
    let is_threshold_set = |value: f64| (value - THRESHOLD).abs() > f64::EPSILON;
    let is_time_set = |old: Option<Time>, new: Option<Time>| {
        old.is_some_and(|it| it != NANOSECONDS) || new.is_some_and(|it| it != SECONDS)
    };
    let all = [
        ("scaleDownUtilizationThreshold", is_threshold_set(options.utilization)),
        ("scaleDownGpuUtilizationThreshold", is_threshold_set(options.gpu_utilization)),
        ("scaleDownUnneededTime", is_time_set(options.old_unneeded, options.unneeded)),
        ("scaleDownUnreadyTime", is_time_set(options.old_unready, options.unready)),
        ("maxNodeProvisionTime", is_time_set(options.old_provision, options.provision)),
        ("zeroOrMaxNodeScaling", options.zero_or_max),
        ("ignoreDaemonSetsUtilization", options.ignores_daemon_sets),
    ];
    let names: Vec<&str> =
        all.iter().filter(|(_, is_set)| *is_set).map(|(name, _)| *name).collect();
    let fix = "the settings of the ClusterAutoscaler apply instead";
    (!names.is_empty())
        .then(|| format!("the gRPC server sets unsupported options: {}; {fix}", names.join(", ")))
}
