//! The desired and ready replicas of a workload on one cluster, in kube-state-metrics' names. Pure.

use kogge_model::ObjectKey;
use serde_json::Value;

use super::series::{Family, Limited, Series};

const DESIRED: &str = "The desired pods of a workload on a cluster.";
const CURRENT: &str = "The pods of a workload on a cluster.";
const READY: &str = "The ready pods of a workload on a cluster.";
const AVAILABLE: &str = "The available pods of a workload on a cluster.";
const UPDATED: &str = "The pods of a workload on a cluster that have its newest template.";

/// The series of one kind, in the order desired, current, ready, available, updated.
pub(super) struct WorkloadKind {
    kind: &'static str,
    label: &'static str,
    families: [Family; 5],
    /// The fields of the status. Only that of a DaemonSet has the desired number.
    fields: [&'static str; 5],
}

const REPLICA_FIELDS: [&str; 5] =
    ["replicas", "replicas", "readyReplicas", "availableReplicas", "updatedReplicas"];

static KINDS: [WorkloadKind; 3] = [
    WorkloadKind {
        kind: "Deployment",
        label: "deployment",
        families: [
            ("kube_deployment_spec_replicas", DESIRED),
            ("kube_deployment_status_replicas", CURRENT),
            ("kube_deployment_status_replicas_ready", READY),
            ("kube_deployment_status_replicas_available", AVAILABLE),
            ("kube_deployment_status_replicas_updated", UPDATED),
        ],
        fields: REPLICA_FIELDS,
    },
    WorkloadKind {
        kind: "StatefulSet",
        label: "statefulset",
        families: [
            ("kube_statefulset_replicas", DESIRED),
            ("kube_statefulset_status_replicas", CURRENT),
            ("kube_statefulset_status_replicas_ready", READY),
            ("kube_statefulset_status_replicas_available", AVAILABLE),
            ("kube_statefulset_status_replicas_updated", UPDATED),
        ],
        fields: REPLICA_FIELDS,
    },
    WorkloadKind {
        kind: "DaemonSet",
        label: "daemonset",
        families: [
            ("kube_daemonset_status_desired_number_scheduled", DESIRED),
            ("kube_daemonset_status_current_number_scheduled", CURRENT),
            ("kube_daemonset_status_number_ready", READY),
            ("kube_daemonset_status_number_available", AVAILABLE),
            ("kube_daemonset_status_updated_number_scheduled", UPDATED),
        ],
        fields: [
            "desiredNumberScheduled",
            "currentNumberScheduled",
            "numberReady",
            "numberAvailable",
            "updatedNumberScheduled",
        ],
    },
];

impl WorkloadKind {
    pub fn of(template: &ObjectKey) -> Option<&'static Self> {
        KINDS.iter().find(|it| template.group == "apps" && it.kind == template.kind)
    }

    /// Reads a cluster's status. Without `desired`, the cluster's own number counts.
    pub fn replicas(&self, status: Option<&Value>, desired: Option<u32>) -> Replicas {
        let number = |field| u32::try_from(status?.get(field)?.as_u64()?).ok();
        let [own, current, ready, available, updated] =
            self.fields.map(|field| number(field).unwrap_or(0));
        Replicas { desired: desired.unwrap_or(own), current, ready, available, updated }
    }
}

#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Replicas {
    pub desired: u32,
    pub current: u32,
    pub ready: u32,
    pub available: u32,
    pub updated: u32,
}

impl Replicas {
    /// The pods of a dead cluster serve nobody, whatever it has reported last.
    pub fn on_dead_cluster(self) -> Self {
        Self { ready: 0, available: 0, ..self }
    }
}

/// A workload on one cluster.
pub(super) struct Workload<'a> {
    pub kind: &'static WorkloadKind,
    pub template: &'a ObjectKey,
    pub cluster: &'a str,
    pub replicas: Replicas,
}

impl Limited for Workload<'_> {
    fn is_healthy(&self) -> bool {
        let Replicas { desired, ready, available, updated, .. } = self.replicas;
        desired <= ready.min(available).min(updated)
    }

    fn count(&self) -> usize {
        self.kind.families.len()
    }

    fn add_to(&self, series: &mut Series) {
        let labels = [
            ("cluster", self.cluster),
            ("namespace", &self.template.namespace),
            (self.kind.label, &self.template.name),
        ];
        let Replicas { desired, current, ready, available, updated } = self.replicas;
        let values = [desired, current, ready, available, updated];
        for (family, value) in self.kind.families.into_iter().zip(values) {
            series.add(family, &labels, value);
        }
    }
}
