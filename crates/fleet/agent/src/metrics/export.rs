//! The names and labels of the agents' metrics. docs/reference/metrics.md lists them.
//!
//! Names of kube-state-metrics stand for the sum of its series over a whole cluster.

mod families;

use std::{collections::BTreeMap, fmt};

use kogge_api::condition;
use kogge_gossip::State;
use kogge_metrics::DescriptorEncoder;

use self::families::{Families, Series, by, float, one, seconds};
use super::{
    gossip::STATES,
    pods::{PHASES, WAITING},
    sample::{Autoscaler, Results, Sample},
};

/// Writes samples with the names of their clusters. The hub's own sample has no cluster.
pub fn encode(out: &mut DescriptorEncoder, samples: &[(Option<&str>, &Sample)]) -> fmt::Result {
    let mut families = Families { out, samples };
    nodes(&mut families)?;
    pods(&mut families)?;
    readiness(&mut families)?;
    objects(&mut families)?;
    operations(&mut families)?;
    autoscalers(&mut families)?;
    scaling(&mut families)?;
    connection(&mut families)?;
    gossip(&mut families)
}

fn nodes(out: &mut Families) -> fmt::Result {
    let mut out = out.of(|it| it.cluster.as_ref());
    out.gauge("kube_node_status_condition", "Nodes by their condition Ready.", |sums| {
        let statuses = ["true", "false", "unknown"].into_iter().zip(sums.nodes);
        statuses
            .map(|(is, n)| (vec![("condition", condition::READY), ("status", is)], float(n)))
            .collect()
    })?;
    out.gauge("kube_node_spec_unschedulable", "Cordoned nodes.", |it| one(it.cordoned))?;
    out.gauge("kube_node_status_allocatable", "Allocatable resources of all nodes.", |it| {
        resources(&it.allocatable)
    })
}

fn pods(out: &mut Families) -> fmt::Result {
    let mut out = out.of(|it| it.cluster.as_ref());
    let help = "Requests of the unfinished pods that have a node.";
    out.gauge("kube_pod_container_resource_requests", help, |it| resources(&it.requested))?;
    out.gauge("kube_pod_status_phase", "Pods by phase.", |it| by("phase", PHASES, it.phases))?;
    out.gauge("kube_pod_status_unschedulable", "Pods that fit on no node.", |it| {
        one(it.unschedulable)
    })?;
    out.gauge("kube_pod_container_status_waiting_reason", "Waiting containers.", |it| {
        by("reason", WAITING, it.waiting)
    })?;
    out.counter("kube_pod_container_status_restarts", "Restarts of containers.", |it| {
        one(it.restarts)
    })
}

fn resources(amounts: &BTreeMap<String, u64>) -> Series<'_> {
    let series = amounts.iter().map(|(name, amount)| {
        let (unit, value) = match name.as_str() {
            "cpu" => ("core", float(*amount) / 1000.0),
            "memory" | "ephemeral_storage" => ("byte", float(*amount)),
            name if name.starts_with("hugepages_") => ("byte", float(*amount)),
            _ => ("integer", float(*amount)),
        };
        (vec![("resource", name.as_str()), ("unit", unit)], value)
    });
    series.collect()
}

fn readiness(out: &mut Families) -> fmt::Result {
    let help = "Whether the agent can manage its cluster.";
    out.of(|it| it.ready.as_ref()).gauge(
        "kogge_agent_cluster_ready",
        help,
        |it| one(it.is_ok()),
    )?;
    let mut out = out.of(|it| it.ready.as_ref()?.as_ref().err());
    let help = "The reason why the agent cannot manage its cluster.";
    out.gauge("kogge_agent_cluster_unready", help, |it| by("reason", [it.as_str()], [1]))
}

fn objects(out: &mut Families) -> fmt::Result {
    let mut out = out.of(|it| it.objects.as_ref());
    out.gauge("kogge_sync_objects", "Objects that kogge manages on the cluster.", |sums| {
        let states = ["applied", "pending", "failed", "conflict", "suspended", "deleting"];
        let counts =
            [sums.applied, sums.pending, sums.failed, sums.conflict, sums.suspended, sums.deleting];
        by("state", states, counts)
    })?;
    out.gauge("kogge_sync_queue_depth", "Objects that wait for their turn.", |it| one(it.queued))?;
    out.gauge("kogge_sync_held_deletions", "Deletions that wait for approval.", |it| {
        one(it.held_deletions)
    })?;
    out.gauge("kogge_drift_objects", "Objects with drift that repairs do not end.", |it| {
        by("state", ["remains", "repeated"], [it.overruled, it.contested])
    })
}

fn operations(out: &mut Families) -> fmt::Result {
    fn results(operation: &'static str, results: &Results) -> Series<'static> {
        let all = [
            ("success", results.success),
            ("conflict", results.conflict),
            ("error", results.error),
        ];
        all.map(|(result, n)| (vec![("operation", operation), ("result", result)], float(n))).into()
    }
    // The hub's own sample has no readiness.
    let mut agents = out.of(|it| it.ready.is_some().then_some(it));
    agents.counter("kogge_sync_operations", "Applies and deletions of objects.", |it| {
        [results("apply", &it.applies), results("delete", &it.deletions)].concat()
    })?;
    let help = "Changes and deletions by others that the agent has reverted.";
    agents.counter("kogge_drift_healed", help, |it| one(it.healed))?;
    let help = "The time of an apply or a deletion.";
    agents.histogram("kogge_sync_operation_duration_seconds", help, |it| &it.durations)
}

fn autoscalers(out: &mut Families) -> fmt::Result {
    let mut out = out.of(|sums| Some(&sums.autoscalers).filter(|it| !it.is_empty()));
    out.gauge("kogge_autoscaler_nodes", "Nodes, as in the autoscaler's status.", |all| {
        each(all, |autoscaler| {
            let counts =
                [autoscaler.current, autoscaler.adding, autoscaler.removing].map(u64::from);
            by("state", ["current", "adding", "removing"], counts)
        })
    })?;
    out.gauge("cluster_autoscaler_max_nodes_count", "The autoscaler's maxAvailable.", |all| {
        each(all, |it| it.max.map(one).unwrap_or_default())
    })?;
    let help = "Nodes that the autoscaler will remove if they stay unneeded.";
    out.gauge("cluster_autoscaler_unneeded_nodes_count", help, |all| {
        each(all, |it| one(it.unneeded))
    })?;
    out.gauge(
        "kogge_autoscaler_at_limit",
        "Whether the nodes have reached maxAvailable.",
        |all| {
            each(all, |it| {
                one(it.max.is_some_and(|max| it.current.saturating_add(it.adding) >= max))
            })
        },
    )?;
    out.gauge("kogge_autoscaler_problem", "The warnings of the autoscaler's last round.", |all| {
        each(all, |autoscaler| {
            autoscaler.problems.iter().map(|it| (vec![("reason", it.as_str())], 1.0)).collect()
        })
    })
}

/// Returns the series of all autoscalers, with the label `autoscaler`.
fn each<'a>(
    all: &'a BTreeMap<String, Autoscaler>,
    series: impl Fn(&'a Autoscaler) -> Series<'a>,
) -> Series<'a> {
    let mut labelled = Series::new();
    for (name, autoscaler) in all {
        for (mut labels, value) in series(autoscaler) {
            labels.insert(0, ("autoscaler", name.as_str()));
            labelled.push((labels, value));
        }
    }
    labelled
}

fn scaling(out: &mut Families) -> fmt::Result {
    let mut out = out.of(|it| (!it.autoscalers.is_empty()).then_some(&it.scaling));
    out.counter("cluster_autoscaler_scaled_up_nodes", "Requested nodes.", |it| one(it.added))?;
    out.counter("cluster_autoscaler_scaled_down_nodes", "Removed nodes.", |it| one(it.removed))?;
    out.counter("cluster_autoscaler_failed_scale_ups", "Failed requests for nodes.", |it| {
        by("reason", ["apiCallError", "timeout"], [it.refused, it.timed_out])
    })
}

fn connection(out: &mut Families) -> fmt::Result {
    let mut out = out.of(|it| it.connection.as_ref());
    out.gauge("kogge_agent_hub_connected", "Whether the agent is connected to its hub.", |it| {
        one(it.is_connected)
    })?;
    out.gauge("kogge_agent_hub_relayed", "Whether a member relays that connection.", |it| {
        one(it.is_relayed)
    })?;
    let name = "kogge_agent_certificate_expiration_timestamp_seconds";
    out.gauge(name, "The end of the agent's certificate.", |it| one(it.certificate_expires))?;
    let help = "Failed writes of the desired state to the agent's disk.";
    out.counter("kogge_agent_state_write_failures", help, |it| one(it.write_failures))
}

fn gossip(out: &mut Families) -> fmt::Result {
    let mut out = out.of(|it| it.gossip.as_ref());
    out.gauge("kogge_gossip_members", "Members by the state that this member sees.", |it| {
        by("state", STATES.map(State::name), it.members)
    })?;
    out.gauge("kogge_gossip_dialable_members", "Live clusters that others can dial.", |it| {
        one(it.dialable)
    })?;
    out.gauge("kogge_gossip_undialable_members", "Live clusters that others cannot dial.", |it| {
        one(it.undialable)
    })?;
    let help = "The health of this member's own network, from 0 (good) to 3 (bad).";
    out.gauge("kogge_gossip_local_health", help, |it| one(it.local_health))?;
    out.counter("kogge_gossip_probes", "Probes of other members.", |it| one(it.probes))?;
    out.counter("kogge_gossip_indirect_probes", "Probes that needed other members.", |it| {
        one(it.indirect_probes)
    })?;
    let help = "The longest round trip to a live member that this member probes.";
    out.gauge("kogge_gossip_round_trip_seconds", help, |gossip| {
        gossip.round_trip_micros.map(|it| (Vec::new(), seconds(it))).into_iter().collect()
    })
}
