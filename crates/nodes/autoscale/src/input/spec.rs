//! The spec of a ClusterAutoscaler, with its defaults.

use jiff::SignedDuration;
use kogge_api::nodes::{ClusterAutoscalerSpec, Expander, Grant, Mode};
use kogge_model::{Labels, Node, ResourceName, Resources, duration};
use serde_json::{Value, json};

/// The default of cluster-autoscaler.
pub(crate) const PROVISION_TIME: SignedDuration = SignedDuration::from_mins(15);

/// Longer times count as this one, so that no sum with a timestamp overflows.
const LONGEST: SignedDuration = SignedDuration::from_hours(24 * 365);

/// The fields of `ClusterAutoscalerSpec` that apply to one cluster.
#[derive(Debug, Clone)]
pub struct Spec {
    pub(crate) node_selector: Labels,
    pub(crate) min_available: usize,
    pub max_available: Option<usize>,
    pub(crate) min_pods: usize,
    pub(crate) max_pods: Option<usize>,
    pub(crate) scale_down: bool,
    /// The gate's message while the cluster is frozen. Only empty nodes go then.
    pub evictions_wait: Option<String>,
    pub(crate) unneeded_time: SignedDuration,
    pub(crate) provision_time: SignedDuration,
    pub only_reports: bool,
    pub(crate) expander: Expander,
    pub(crate) prefers_spot: bool,
    pub(crate) replaces: bool,
    pub(crate) keeps_local_storage: bool,
    pub(crate) keeps_system_pods: bool,
    pub protects_lone_pods: bool,
    /// A successor may start for a pod whose budget allows no eviction yet. Version 0.4 never moved such a pod,
    /// so a user has to ask for that.
    pub satisfies_budgets: bool,
    pub(crate) startup_taints: Vec<String>,
    /// The cluster's part of the fleet's budget. It allows nothing until the hub has divided that.
    pub(crate) grant: Option<Grant>,
    /// The number of further pods that must fit for the fleet, and the requests of each.
    pub(crate) headroom: (usize, Resources),
}

impl Spec {
    /// Reads a spec that the hub has sent. The error names the field.
    pub fn read(message: &Value) -> Result<Self, String> {
        let (spec, share) =
            ClusterAutoscalerSpec::from_message(message).map_err(|it| it.to_string())?;
        let time = |field: &str, text: &str| {
            let read = duration::parse_go(text).and_then(|it| SignedDuration::try_from(it).ok());
            read.map(|it| it.min(LONGEST))
                .ok_or_else(|| format!("spec.{field}: {text:?} is not a duration such as 10m"))
        };
        let provision_time = match &spec.max_node_provision_time {
            Some(text) => time("maxNodeProvisionTime", text)?,
            None => PROVISION_TIME,
        };
        if provision_time.is_zero() {
            return Err("spec.maxNodeProvisionTime: must be longer than 0s".to_owned());
        }
        let headroom = share.headroom.filter(|_| spec.fleet_headroom.is_some()).unwrap_or_default();
        let mut requests = Resources::from_value(&json!(headroom.requests))
            .map_err(|error| format!("status.shares.headroom.requests.{error}"))?;
        requests.set(&ResourceName::Pods, 1);
        Ok(Self {
            grant: spec.fleet_budget.map(|_| share.budget.unwrap_or_default()),
            headroom: (headroom.pods as usize, requests),
            unneeded_time: time("scaleDownUnneededTime", &spec.scale_down_unneeded_time)?,
            provision_time,
            node_selector: spec.node_selector,
            min_available: spec.min_available as usize,
            max_available: spec.max_available.map(|it| it as usize),
            min_pods: spec.min_pods as usize,
            max_pods: spec.max_pods.map(|it| it as usize),
            scale_down: spec.scale_down_unneeded_workloads,
            evictions_wait: None,
            only_reports: spec.mode == Some(Mode::Report),
            expander: spec.expander.unwrap_or_default(),
            prefers_spot: spec.prefer_spot.unwrap_or(false),
            replaces: spec.replace_underused_nodes.unwrap_or(false),
            keeps_local_storage: spec.skip_nodes_with_local_storage.unwrap_or(true),
            keeps_system_pods: spec.skip_nodes_with_system_pods.unwrap_or(true),
            protects_lone_pods: spec.protect_lone_pods.unwrap_or(true),
            satisfies_budgets: spec.protect_lone_pods == Some(true),
            startup_taints: spec.startup_taints,
        })
    }

    /// Whether a node counts. A node has well-known labels under their old and new names.
    pub(crate) fn selects(&self, node: &Node) -> bool {
        !node.control_plane
            && self.node_selector.iter().all(|(key, value)| node.labels.get(key) == Some(value))
    }
}
