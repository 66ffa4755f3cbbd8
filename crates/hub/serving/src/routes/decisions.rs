//! `GET /kogge/v1/decisions`: the reasons of the node autoscalers, for `kogge why` and the console.
//!
//! With `namespace=NAME` the response has only the waiting pods of that namespace. `cluster=a,b`
//! and `node=a,b.eu` select clusters and nodes, and `omit=nodes` drops the present nodes.

use std::{collections::BTreeSet, sync::Arc};

use http::Response;
use kogge_api::{
    kind::AUTOSCALER,
    nodes::{ClusterAutoscaler, ClusterNodeCounts, Decisions, Mode, NodeChange, NodeDecision},
    reason,
};
use kogge_apiserver::{Body, User};
use kogge_controllers::autoscaler::Coverage;
use kogge_model::{ObjectKey, names::dns_label};
use kogge_why::nodes::ClusterDecisions;
use serde::Deserialize as _;
use serde_json::Value;

use super::{
    Routes, listed,
    response::{Refusal, json_answer},
};

/// The part of the decisions that a request asks for, and that its user may read.
pub(super) struct Selection {
    namespace: Option<String>,
    clusters: BTreeSet<String>,
    nodes: BTreeSet<String>,
    omits_nodes: bool,
    sees_all_pods: bool,
}

impl Routes {
    /// The pods of a namespace need the right to list them. All other queries need the rights to
    /// list autoscalers and nodes.
    pub(super) fn decision_query(&self, user: &User, query: &str) -> Result<Selection, Refusal> {
        let may_list_pods = |namespace: &str| {
            self.require(user, "list", "pods", &ObjectKey::new("", "Pod", namespace, ""))
        };
        let namespace = listed(query, "namespace").pop_first();
        if let Some(namespace) = &namespace {
            may_list_pods(namespace)?;
        } else {
            self.require(user, "list", "clusterautoscalers", &AUTOSCALER.key("", ""))?;
            self.require(user, "list", "nodes", &ObjectKey::new("", "Node", "", ""))?;
        }
        Ok(Selection {
            namespace,
            clusters: listed(query, "cluster"),
            nodes: listed(query, "node"),
            omits_nodes: listed(query, "omit").contains("nodes"),
            sees_all_pods: may_list_pods("").is_ok(),
        })
    }

    pub(super) fn decisions(&self, user: &User, query: &str) -> Result<Response<Body>, Refusal> {
        let selection = self.decision_query(user, query)?;
        let autoscalers: Vec<ClusterAutoscaler> = self.hub.cache.read_all(AUTOSCALER);
        let mut all: Vec<ClusterDecisions> =
            autoscalers.iter().flat_map(|it| self.decisions_of(it, &selection)).collect();
        if let Some(namespace) = &selection.namespace {
            // As in the fleet view, a role in a reserved namespace shows no pods of a cluster.
            let is_open = |cluster: &str| {
                selection.sees_all_pods || !self.hub.apis.withholds(cluster, namespace)
            };
            all.retain(|it| !it.decisions.pods.is_empty() && is_open(&it.cluster));
            for entry in &mut all {
                let key = AUTOSCALER.key("", &entry.autoscaler);
                if self.require(user, "get", "clusterautoscalers", &key).is_err() {
                    entry.autoscaler.clear();
                }
            }
        }
        Ok(json_answer(&all))
    }

    fn decisions_of(
        &self,
        autoscaler: &ClusterAutoscaler,
        selection: &Selection,
    ) -> Vec<ClusterDecisions> {
        let Ok(coverage) = Coverage::of(&autoscaler.spec) else { return Vec::new() };
        let name = &autoscaler.metadata.name;
        let statuses = self.reports.autoscaler(name);
        let decisions = self.reports.decisions(name);
        let entry = |cluster: &String| {
            let found = decisions.get(cluster).map(Arc::as_ref);
            ClusterDecisions {
                autoscaler: name.clone(),
                cluster: cluster.clone(),
                only_reports: autoscaler.spec.mode == Some(Mode::Report),
                missing: missing(statuses.get(cluster), found),
                decisions: found.map(|it| selection.select(cluster, it)).unwrap_or_default().into(),
            }
        };
        let is_wanted =
            |name: &&String| selection.clusters.is_empty() || selection.clusters.contains(*name);
        let clusters = self.policies.all_clusters();
        let covered = clusters.iter().filter(|it| coverage.has(it)).map(|it| &it.name);
        covered.filter(is_wanted).map(entry).collect()
    }
}

impl Selection {
    fn select(&self, cluster: &str, all: &Decisions) -> Decisions {
        if let Some(namespace) = &self.namespace {
            let pods = all.pods.iter().filter(|it| it.namespace == *namespace).cloned().collect();
            return Decisions { pods, ..Decisions::default() };
        }
        let suffix = format!(".{cluster}");
        let plain =
            self.nodes.iter().flat_map(|it| [Some(it.as_str()), it.strip_suffix(suffix.as_str())]);
        let plain: BTreeSet<&str> = plain.flatten().collect();
        let is_wanted = |node: &str| plain.is_empty() || plain.contains(node);
        let shown =
            |text: &str| if self.sees_all_pods { text.to_owned() } else { without_pods(text) };
        let decision = |entry: &NodeDecision| {
            let nodes: Vec<String> =
                entry.nodes.iter().filter(|it| is_wanted(it)).cloned().collect();
            let is_kept = !nodes.is_empty();
            is_kept.then(|| NodeDecision {
                reason: entry.reason.clone(),
                message: shown(&entry.message),
                nodes,
            })
        };
        let changes = all.changes.iter().filter(|it| is_wanted(&it.node));
        let has_pods = self.sees_all_pods && plain.is_empty();
        Decisions {
            nodes: all.nodes.iter().filter(|_| !self.omits_nodes).filter_map(decision).collect(),
            changes: changes
                .map(|it| NodeChange { message: shown(&it.message), ..it.clone() })
                .collect(),
            pods: if has_pods { all.pods.clone() } else { Vec::new() },
        }
    }
}

/// Returns the cause if an agent has sent no decisions about its nodes.
fn missing(status: Option<&Value>, decisions: Option<&Decisions>) -> Option<String> {
    let counts = status.and_then(|it| ClusterNodeCounts::deserialize(it).ok());
    let (Some(counts), Some(decisions)) = (counts, decisions) else {
        return Some("the cluster has not reported yet".to_owned());
    };
    if *decisions != Decisions::default() {
        return None;
    }
    if [reason::INVALID_SPEC, reason::NODE_GROUPS_REFUSED].contains(&counts.reason.as_str()) {
        return Some(counts.message);
    }
    let cause = "the agent has sent none, and one before kogge 0.3 never does";
    (counts.current_node_count > 0).then(|| cause.to_owned())
}

/// Ends a message before its first `NAMESPACE/NAME`. The key of an annotation has dots, and stays.
fn without_pods(message: &str) -> String {
    let is_object =
        |word: &str| word.split_once('/').is_some_and(|(kind, _)| dns_label(kind).is_ok());
    let open: Vec<&str> = message.split(' ').take_while(|it| !is_object(it)).collect();
    let open = open.join(" ");
    if open == message { open } else { format!("{open} (hidden: you may not list all pods)") }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn messages_end_before_the_name_of_a_pod() {
        let hidden = without_pods("stays: pod shop/web-1 has the disruption budget web");
        assert_eq!(hidden, "stays: pod (hidden: you may not list all pods)");
        let open = "stays: it has the annotation karpenter.sh/do-not-disrupt";
        assert_eq!(without_pods(open), open);
    }

    #[test]
    fn missing_decisions_have_a_cause() {
        let cause = |status: Value| missing(Some(&status), Some(&Decisions::default()));
        assert!(missing(None, None).unwrap().contains("not reported"));
        assert!(cause(json!({"currentNodeCount": 2})).unwrap().contains("before kogge 0.3"));
        assert_eq!(cause(json!({"reason": "InvalidSpec", "message": "no"})).unwrap(), "no");
        assert_eq!(cause(json!({"currentNodeCount": 0})), None, "it selects no node");
    }
}
