//! The clusters of a template, and its state on each.

use std::{collections::BTreeMap, sync::Arc};

use kogge_api::condition;
use kogge_model::{
    ObjectKey,
    object::{self, condition, items, text},
};
use kogge_why::{OnCluster, State};
use serde_json::Value;

use super::{Status, Tone};
use crate::{
    data::{Query, Row, Visit},
    kinds::{self, POLICY_GROUP},
    problem::Result,
    text::natural,
};

#[derive(Debug, PartialEq)]
pub struct Binding {
    pub key: ObjectKey,
    pub template: ObjectKey,
    pub policy: Option<ObjectKey>,
    /// False if the policy cannot be fulfilled. The template then stays where it is.
    pub is_scheduled: bool,
    /// The policy's rule for replicas, in words. Empty for kinds without replicas.
    pub division: &'static str,
    /// In the natural order of the clusters' names.
    pub shares: Vec<Share>,
}

/// A template on one cluster.
#[derive(Debug, PartialEq)]
pub struct Share {
    pub report: OnCluster,
    /// `None` for kinds without replicas.
    pub desired: Option<i64>,
    /// The hub has no current report, for example because the cluster is unreachable.
    pub is_unknown: bool,
    pub is_suspended: bool,
}

impl Share {
    pub fn cluster(&self) -> &str {
        &self.report.name
    }

    pub fn tone(&self) -> Tone {
        match self.report.state {
            _ if self.report.is_refused => Tone::Bad,
            _ if self.is_unknown => Tone::Warn,
            State::Unhealthy => Tone::Bad,
            _ if self.is_suspended => Tone::Idle,
            // Every change passes through this state.
            State::NotApplied => Tone::Busy,
            state => state.into(),
        }
    }

    pub fn state(&self) -> &'static str {
        match self.tone() {
            _ if self.is_unknown => State::Unknown.text(),
            Tone::Idle => "suspended",
            _ => self.report.state.text(),
        }
    }

    /// Returns `2/3`, or the state for kinds without replicas.
    pub fn counts(&self) -> String {
        match self.desired {
            Some(desired) if self.is_unknown => format!("?/{desired}"),
            Some(desired) => format!("{}/{desired}", self.report.ready.unwrap_or(0)),
            None => self.state().to_owned(),
        }
    }
}

impl Binding {
    /// Returns the binding of a template. Fails if the user may not list bindings.
    pub async fn find(visit: &Visit, template: &ObjectKey) -> Result<Option<Arc<Self>>> {
        let query = Query::all(kinds::bindings(!template.namespace.is_empty()));
        // The overview pages have already listed the bindings of the whole fleet.
        let sees_all = visit.rights("").await?.allow("list", &kinds::bindings(true), "");
        let query = if sees_all { query } else { query.namespace(&template.namespace) };
        Ok(visit.list::<Self>(query).await?.into_iter().find(|it| it.template == *template))
    }

    pub fn on(&self, cluster: &str) -> Option<&Share> {
        let found = self.shares.binary_search_by_key(&natural(cluster), |it| natural(it.cluster()));
        found.ok().map(|it| &self.shares[it])
    }

    /// The shares with a problem come first.
    pub fn ranked(&self) -> Vec<&Share> {
        let mut shares: Vec<&Share> = self.shares.iter().collect();
        shares.sort_by_key(|it| it.tone().rank());
        shares
    }

    pub fn status(&self) -> Status {
        match self.shares.iter().max_by_key(|it| (it.tone(), it.report.state)) {
            None => State::Nowhere.into(),
            Some(it) if !self.is_scheduled && !it.tone().is_problem() => {
                Status::new(Tone::Warn, "not scheduled")
            }
            Some(it) => Status::new(it.tone(), it.state()),
        }
    }
}

impl Row for Binding {
    fn of(binding: &Value) -> Self {
        let template = reference(&binding["spec"]["resource"]);
        Self {
            key: ObjectKey::of(binding),
            policy: policy(binding),
            is_scheduled: condition(binding, condition::SCHEDULED)
                .is_none_or(|it| it["status"] == "True"),
            division: division(&binding["spec"]),
            shares: shares(&template.kind, binding),
            template,
        }
    }
}

fn shares(kind: &str, binding: &Value) -> Vec<Share> {
    let suspension = &binding["spec"]["suspension"];
    let suspended = items(suspension, "/dispatchingOnClusters/clusterNames");
    let new = |report: OnCluster, is_unknown| {
        let is_suspended =
            suspension["dispatching"] == true || suspended.iter().any(|it| *it == report.name);
        Share { desired: report.replicas, report, is_unknown, is_suspended }
    };
    let mut shares = BTreeMap::new();
    for it in items(binding, "/status/aggregatedStatus") {
        let share = new(OnCluster::of(kind, it), it["state"] == "Unknown");
        shares.insert(natural(text(it, "/clusterName")), share);
    }
    // The replicas of a Job or a Pod only reserve room.
    let has_replicas = !matches!(kind, "Job" | "CronJob" | "Pod");
    for it in items(binding, "/spec/clusters") {
        let name = text(it, "/name");
        let unreported = || new(OnCluster::unreported(name), false);
        let share = shares.entry(natural(name)).or_insert_with(unreported);
        // A healthy copy has the replicas that it should have, also if an autoscaler has set them.
        if has_replicas && (share.desired.is_none() || share.report.state != State::Healthy) {
            share.desired = it["replicas"].as_i64().or(share.desired);
        }
    }
    shares.into_values().collect()
}

fn division(spec: &Value) -> &'static str {
    let rule = &spec["placement"]["replicaScheduling"];
    if !spec["clusters"][0]["replicas"].is_number() {
        ""
    } else if rule.is_null() || rule["replicaSchedulingType"] == "Duplicated" {
        "each runs all replicas"
    } else {
        "they share the replicas"
    }
}

/// Reads a line of the condition `Scheduled` about a cluster that was not chosen. Returns the
/// cluster and the reason.
pub fn omission(line: &str) -> Option<(&str, &str)> {
    line.strip_prefix("not on ")?.split_once(": ")
}

/// Reads an ObjectReference.
pub fn reference(it: &Value) -> ObjectKey {
    let group = text(it, "/apiVersion").split_once('/').map_or("", |it| it.0);
    ObjectKey::new(group, text(it, "/kind"), text(it, "/namespace"), text(it, "/name"))
}

fn policy(binding: &Value) -> Option<ObjectKey> {
    let recorded = |kind: &str, namespace| {
        let name =
            object::annotation(binding, &format!("{}.karmada.io/name", kind.to_lowercase()))?;
        Some(ObjectKey::new(POLICY_GROUP, kind, namespace, name))
    };
    recorded("PropagationPolicy", object::namespace(binding))
        .or_else(|| recorded("ClusterPropagationPolicy", ""))
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[track_caller]
    fn check(mut report: Value, tone: Tone, counts: &str) {
        report["clusterName"] = "c2".into();
        let binding = Binding::of(&json!({"status": {"aggregatedStatus": [report]},
            "spec": {"resource": {"kind": "Deployment"},
                "clusters": [{"name": "c10", "replicas": 1}, {"name": "c2", "replicas": 3}]}}));
        let share = binding.on("c2").unwrap();
        assert_eq!((share.tone(), share.counts().as_str()), (tone, counts));
        assert_eq!(binding.shares[1].counts(), "0/1", "c10 has not reported");
    }

    #[test]
    fn share_has_ready_and_desired_replicas() {
        let report = |state, ready| {
            json!({"applied": true, "state": state,
            "status": {"replicas": 5, "readyReplicas": ready}})
        };
        check(report("InProgress", 2), Tone::Busy, "2/3");
        check(report("Unknown", 5), Tone::Warn, "?/3");
        check(report("Current", 5), Tone::Good, "5/5");
        check(json!({"applied": false, "health": "Unhealthy"}), Tone::Bad, "0/3");
    }
}
