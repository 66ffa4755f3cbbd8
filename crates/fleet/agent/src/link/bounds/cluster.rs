//! The limits of a cluster's state. It carries the cluster's readiness, so it must always arrive.

use std::{collections::BTreeSet, mem};

use kogge_api::{fleet::AgentSummary, nodes::MAX_WORKLOADS};
use kogge_model::{
    ResourceName,
    budget::{ALL_SHARES, Limit, Within},
    terminal::printable,
};
use serde::{Deserialize, Serialize};

use super::{LARGEST_REPORT, fits, line, message, short_name};
use crate::link::{ClusterState, WorkloadFault};

const FAULTS: Limit = Limit { entries: 500, bytes: 512 << 10 };
const QUOTAS: Limit = Limit { entries: 2_000, bytes: 512 << 10 };
const WORKLOADS: Limit = Limit { entries: MAX_WORKLOADS, bytes: 256 << 10 };

const MAX_OTHER_AUTOSCALERS: usize = 4;

/// The characters of a host with its port, and of the certificates of an authority.
const LONGEST_ADDRESS: usize = 255;
const LONGEST_AUTHORITY: usize = 16 << 10;

/// An agent cannot delay the failover of its cluster for longer than a hub without observers does.
const MAX_TAKEOVER_SECONDS: u32 = 300;

/// The namespaces for which each list of a [`ClusterState`] is incomplete.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct Cuts {
    pub faults: BTreeSet<String>,
    pub quotas: BTreeSet<String>,
    pub workloads: BTreeSet<String>,
    /// The state was still too large, so it lacks its capacity, and perhaps its usage and its kinds.
    pub lacks_capacity: bool,
    /// The cluster does not let the agent list its nodes.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub forbids_nodes: bool,
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub forbids_pods: bool,
}

impl Cuts {
    pub fn is_empty(&self) -> bool {
        *self == Self::default()
    }
}

pub(super) fn bound(mut state: ClusterState) -> ClusterState {
    // A new field is named here, so that its author decides on its limit.
    let ClusterState {
        ready,
        kubernetes_version,
        uid,
        workloads,
        quotas,
        faults,
        cuts,
        other_autoscalers,
        agent,
        allocatable,
        allocated,
        api_enablements: _,
        free_capacity: _,
        exported: _,
        paused: _,
        nodes_total: _,
        nodes_ready: _,
        owned: _,
        accepts_slices: _,
        watches_instances: _,
        shares_services: _,
        holds_namespaces: _,
        is_read_only: _,
        term: _,
    } = &mut state;
    *kubernetes_version = short_name(mem::take(kubernetes_version));
    *uid = short_name(mem::take(uid));
    if let Some(Err(unready)) = ready {
        unready.reason = short_name(mem::take(&mut unready.reason).into_owned()).into();
        unready.message = message(mem::take(&mut unready.message));
    }
    agent.iter_mut().for_each(bound_agent);
    // A pod may request any name. Only the resources of nodes mean something to the hub.
    let is_standard = |name: &str| !matches!(ResourceName::of(name), ResourceName::Other(_));
    allocated.retain(|name, _| allocatable.contains_key(name) || is_standard(name));
    other_autoscalers.truncate(MAX_OTHER_AUTOSCALERS);
    for name in other_autoscalers {
        *name = short_name(printable(name));
    }
    if let Some(workloads) = workloads {
        for workload in workloads.iter_mut() {
            workload.cause = line(&workload.cause);
        }
        share(workloads, &mut cuts.workloads, WORKLOADS, |it| &it.key.namespace);
    }
    for WorkloadFault { fault, .. } in faults.iter_mut() {
        fault.reason = short_name(printable(&fault.reason));
        fault.message = line(&fault.message);
    }
    share(faults, &mut cuts.faults, FAULTS, |it| &it.key.namespace);
    share(quotas, &mut cuts.quotas, QUOTAS, |it| &it.namespace);
    shed(state, LARGEST_REPORT)
}

fn share<T: Serialize>(
    list: &mut Vec<T>,
    cut: &mut BTreeSet<String>,
    limit: Limit,
    namespace_of: fn(&T) -> &str,
) {
    let kept = Within::of(limit, mem::take(list), namespace_of).with_cut(&*cut);
    cut.clone_from(kept.cut());
    *list = kept.into_entries();
}

/// The state with its readiness and little else, for a link that does not deliver the whole.
pub(crate) fn essentials(state: &ClusterState, limit: usize) -> ClusterState {
    let all: BTreeSet<String> = [ALL_SHARES.to_owned()].into();
    let cuts = Cuts { faults: all.clone(), quotas: all.clone(), workloads: all, ..state.cuts };
    let lists = ClusterState {
        faults: Vec::new(),
        quotas: Vec::new(),
        workloads: None,
        cuts,
        ..state.clone()
    };
    shed(lists, limit)
}

/// Leaves out the lists that no namespace fills, until the state fits. The most important go last.
fn shed(mut state: ClusterState, limit: usize) -> ClusterState {
    if !fits(&state, limit) {
        state.cuts.lacks_capacity = true;
        state.free_capacity = None;
    }
    if state.cuts.lacks_capacity && !fits(&state, limit) {
        state.allocatable.clear();
        state.allocated.clear();
        state.exported.services.clear();
    }
    if state.cuts.lacks_capacity && !fits(&state, limit) {
        state.api_enablements = kogge_model::Interned::default();
    }
    state
}

fn bound_agent(agent: &mut AgentSummary) {
    agent.api_servers.retain(|it| is_host(&it.address) && is_host(&it.server_name));
    agent.api_servers.truncate(AgentSummary::MAX_ADDRESSES);
    if agent.certificate_authority.len() > LONGEST_AUTHORITY {
        agent.certificate_authority.clear();
    }
    agent.takeover_seconds = agent.takeover_seconds.min(MAX_TAKEOVER_SECONDS);
}

/// Whether a text is a host with an optional port. It becomes part of a URL, and must add no path.
fn is_host(text: &str) -> bool {
    let is_allowed = |it: u8| it.is_ascii_alphanumeric() || b".-_:[]".contains(&it);
    (1..=LONGEST_ADDRESS).contains(&text.len()) && text.bytes().all(is_allowed)
}
