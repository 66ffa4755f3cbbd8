//! The series of the hub's own objects: Federations, rollouts, quotas, autoscalers, and Flux's
//! kinds. Pure.

use kogge_api::{
    Condition, ConditionStatus, condition, find_condition,
    fleet::FederationStatus,
    flux::NOTIFICATION_GROUP,
    kind::AUTOSCALER,
    policy::QuotaStatus,
    rollout::{self, RolloutStatus},
};
use kogge_model::{ObjectKey, object};
use kogge_owners::kinds::is_flux;
use kogge_state::{policies, quotas::is_quota, rollouts::is_rollout};
use serde::Deserialize as _;
use serde_json::Value;

use super::{
    flux,
    series::{Family, Limited, Series, amount, status},
};

/// The kinds by group.
pub(super) const KINDS: [(&str, &[&str]); 11] = [
    (AUTOSCALER.group, &[AUTOSCALER.name]),
    (kogge_api::scaling::GROUP, &["FederatedHPA"]),
    ("federation.k8s.io", &["Federation"]),
    ("helm.toolkit.fluxcd.io", &["HelmRelease"]),
    (rollout::GROUP, &[rollout::CLUSTER_KIND, rollout::KIND]),
    ("kustomize.toolkit.fluxcd.io", &["Kustomization"]),
    (kogge_api::services::GROUP, &["ServiceImport"]),
    (NOTIFICATION_GROUP, &["Alert", "Provider", "Receiver"]),
    (policies::GROUP, &["FederatedResourceQuota"]),
    ("source.extensions.fluxcd.io", &["ArtifactGenerator"]),
    (
        "source.toolkit.fluxcd.io",
        &["ExternalArtifact", "GitRepository", "HelmChart", "HelmRepository", "OCIRepository"],
    ),
];

pub(super) const UNSUPPORTED: Family =
    ("kogge_unsupported_objects", "Objects that set a field without effect.");
const OBJECTS: Family = ("kogge_objects", "The hub's own objects, by their condition Ready.");
const MEMBERS: Family = ("kogge_federation_members", "The members of a Federation, by state.");
const CONDITION: Family =
    ("kogge_object_condition", "The present status and reason of each condition of an object.");
const PHASE: Family = ("kogge_rollout_phase", "The present phase of a staged rollout.");
const HARD: Family = ("kogge_quota_hard", "The limits of a FederatedResourceQuota.");
const USED: Family = ("kogge_quota_used", "The usage of a FederatedResourceQuota.");

pub(super) struct ObjectSummary {
    is_healthy: bool,
    /// The object's part of the sums, which no limit cuts.
    pub sums: Series,
    own: Series,
}

impl ObjectSummary {
    pub fn of(key: &ObjectKey, object: &Value) -> Self {
        let conditions = object::items(object, "/status/conditions").iter();
        let conditions: Vec<_> =
            conditions.filter_map(|it| Condition::deserialize(it).ok()).collect();
        let cluster = ("cluster", if is_flux(&key.group) { flux::cluster(object) } else { "" });
        let labels =
            [("kind", &*key.kind), ("namespace", &key.namespace), ("name", &key.name), cluster];
        let mut own = Series::default();
        for condition in &conditions {
            own.add_condition(CONDITION, &labels, condition);
        }
        if is_flux(&key.group) {
            flux::add(&mut own, &labels, object);
        } else if is_quota(key) {
            add_quota(&mut own, key, object);
        } else if is_rollout(&key.group, &key.kind)
            && let Ok(status) = RolloutStatus::deserialize(&object["status"])
        {
            own.add(
                PHASE,
                &[&labels[..], &[("phase", &format!("{:?}", status.phase))]].concat(),
                1,
            );
        }
        let is_healthy = !conditions.iter().any(is_fault);
        Self { is_healthy, sums: sums(key, object, &conditions), own }
    }
}

impl Limited for &ObjectSummary {
    fn is_healthy(&self) -> bool {
        self.is_healthy
    }

    fn count(&self) -> usize {
        self.own.len()
    }

    fn add_to(&self, series: &mut Series) {
        series.merge(&self.own);
    }
}

fn is_fault(condition: &Condition) -> bool {
    match condition.kind.as_str() {
        condition::READY => !condition.is_true(),
        "Applied"
        | condition::DELIVERED
        | condition::WORKLOADS_HEALTHY
        | "Valid"
        | condition::ABLE_TO_SCALE
        | condition::SCALING_ACTIVE => condition.status == ConditionStatus::False,
        condition::STALLED | condition::UNSUPPORTED => condition.is_true(),
        _ => false,
    }
}

fn sums(key: &ObjectKey, object: &Value, conditions: &[Condition]) -> Series {
    let kind = ("kind", key.kind.as_str());
    let ready = find_condition(conditions, condition::READY).map_or("none", status);
    let mut sums = Series::default();
    sums.add(OBJECTS, &[kind, ("ready", ready), ("suspended", flux::suspended(object))], 1);
    if find_condition(conditions, condition::UNSUPPORTED).is_some_and(Condition::is_true) {
        sums.add(UNSUPPORTED, &[kind], 1);
    }
    if key.kind == "Federation" {
        for member in FederationStatus::deserialize(&object["status"]).unwrap_or_default().members {
            let state = &format!("{:?}", member.state);
            let reason = &member.reason;
            sums.add(
                MEMBERS,
                &[("federation", &key.name), ("state", state), ("reason", reason)],
                1,
            );
        }
    }
    sums
}

fn add_quota(series: &mut Series, key: &ObjectKey, quota: &Value) {
    let status = QuotaStatus::deserialize(&quota["status"]).unwrap_or_default();
    for (family, list) in [(HARD, status.overall), (USED, status.overall_used)] {
        for (resource, quantity) in &list {
            let Some(value) = amount(quantity) else { continue };
            let labels =
                [("namespace", &*key.namespace), ("name", &key.name), ("resource", resource)];
            series.add(family, &labels, value);
        }
    }
}
