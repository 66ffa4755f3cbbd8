//! Reads the node groups from the status of cluster-autoscaler, which is YAML since version 1.30,
//! and a text for people before.

use std::{collections::BTreeMap, sync::Arc};

use jiff::{SignedDuration, Timestamp};
use kogge_model::{
    Node, object,
    well_known::{HELM_RELEASE_NAME, KUBE_SYSTEM, KUSTOMIZATION_NAME, MANAGED_LABEL},
    yaml::{self, Reading},
};
use serde_json::Value;

/// The name of the ConfigMap in the namespace of cluster-autoscaler.
pub const STATUS_CONFIG_MAP: &str = "cluster-autoscaler-status";

const UPDATED_ANNOTATION: &str = "cluster-autoscaler.kubernetes.io/last-updated";

/// cluster-autoscaler writes its status every ten seconds, and leaves it behind if it is killed.
const FRESH_TIME: SignedDuration = SignedDuration::from_mins(10);

/// Labels with the name of a node's pool, which is a part of the name of its group.
const POOL_LABELS: [&str; 4] = [
    "eks.amazonaws.com/nodegroup",
    "alpha.eksctl.io/nodegroup-name",
    "kops.k8s.io/instancegroup",
    "hcloud/node-group",
];

/// The size of the largest cluster that Kubernetes supports.
const LARGEST: i64 = 5000;

pub(super) struct ScaledGroup {
    pub id: String,
    ready: u32,
    pub coming: u32,
    pub growth: u32,
}

/// Returns the id of each group in a fresh status, with the namespace of that status.
pub fn scaled_groups(statuses: &[Value], now: Timestamp) -> BTreeMap<String, String> {
    let mut scaled = BTreeMap::new();
    for status in statuses {
        let namespace = object::namespace(status);
        scaled.extend(groups(status, now).into_iter().map(|it| (it.id, namespace.to_owned())));
    }
    scaled
}

/// Whether a running program writes the status. A tenant can deliver a ConfigMap of any name.
fn is_live(status: &Value, now: Timestamp) -> bool {
    let age = updated(status).map(|time| now.duration_since(time));
    if object::namespace(status) == KUBE_SYSTEM {
        return age.is_none_or(|age| age <= FRESH_TIME);
    }
    let owners = [MANAGED_LABEL, KUSTOMIZATION_NAME, HELM_RELEASE_NAME];
    let is_delivered = owners.iter().any(|label| object::label(status, label).is_some());
    !is_delivered && age.is_some_and(|age| age.abs() <= FRESH_TIME)
}

pub(super) fn groups(status: &Value, now: Timestamp) -> Vec<ScaledGroup> {
    if !is_live(status, now) {
        return Vec::new();
    }
    let text = object::text(status, "/data/status");
    if let Some((_, groups)) = text.split_once("NodeGroups:") {
        return groups.split(" Name:").skip(1).map(of_text).collect();
    }
    let documents = yaml::documents(text, Reading::Kustomize).unwrap_or_default();
    documents.iter().flat_map(|it| object::items(&it.value, "/nodeGroups")).map(of_yaml).collect()
}

fn of_yaml(group: &Value) -> ScaledGroup {
    let number = |field: &str| object::count(group, &format!("/health/{field}"));
    let is_able =
        group["health"]["status"] != "Unhealthy" && group["scaleUp"]["status"] != "Backoff";
    let sizes = ["nodeCounts/registered/ready", "cloudProviderTarget", "maxSize"].map(number);
    ScaledGroup::new(kogge_model::json::unquoted(&group["name"]), sizes, is_able)
}

/// Reads the lines after `Name:`, such as `Health: Healthy (ready=1 cloudProviderTarget=1 ...)`.
fn of_text(group: &str) -> ScaledGroup {
    let (id, rest) = group.split_once('\n').unwrap_or((group, ""));
    let words = || rest.split(|it: char| it.is_whitespace() || "(),".contains(it));
    let number = |key: &str| words().find_map(|it| it.strip_prefix(key)?.parse().ok()).unwrap_or(0);
    let is_able = !words().any(|it| it == "Unhealthy" || it == "Backoff");
    let sizes = ["ready=", "cloudProviderTarget=", "maxSize="].map(number);
    ScaledGroup::new(id.trim().to_owned(), sizes, is_able)
}

/// Reads a time as Go prints it: `2026-03-01 10:00:00.5 +0000 UTC`.
fn updated(status: &Value) -> Option<Timestamp> {
    let mut words = object::annotation(status, UPDATED_ANNOTATION)?.split(' ');
    let day = words.next()?;
    let time = words.next()?;
    let offset = words.next()?;
    format!("{day}T{time}{offset}").parse().ok()
}

impl ScaledGroup {
    fn new(id: String, [ready, target, max]: [i64; 3], is_able: bool) -> Self {
        let count = |number: i64| u32::try_from(number.min(LARGEST)).unwrap_or(0);
        let more = |from: i64, to: i64| if is_able { count(to.saturating_sub(from)) } else { 0 };
        Self { id, ready: count(ready), coming: more(ready, target), growth: more(target, max) }
    }

    /// Returns a node like the next one of this group. The status names no nodes, so they are found
    /// by their names and labels. If that fails for a group with nodes, the smallest worker counts.
    pub fn sample(&self, nodes: &[Arc<Node>]) -> Option<Arc<Node>> {
        let name = self.id.rsplit('/').next().unwrap_or_default();
        let name = name.strip_suffix("-grp").unwrap_or(name);
        // The longest name wins, since that of one pool may be a part of another's.
        let likeness = |node: &Node| {
            let pools = POOL_LABELS.iter().filter_map(|key| node.labels.get(*key));
            let in_name = pools.filter(|pool| name.contains(pool.as_str())).map(String::len).max();
            in_name.or_else(|| node.name.starts_with(name).then_some(name.len()))
        };
        let workers = nodes.iter().filter(|it| it.ready && !it.control_plane);
        let passing_taints = |node: &Node| (node.unschedulable, node.taints.len());
        let best = workers.filter(|_| self.ready > 0).min_by_key(|node| {
            (std::cmp::Reverse(likeness(node)), passing_taints(node), &node.allocatable)
        });
        best.cloned()
    }
}
