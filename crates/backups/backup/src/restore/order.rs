//! The order of resources in a restore.

use std::collections::{BTreeMap, BTreeSet};

use crate::resources::{
    BINDINGS, CLAIMS, CLUSTER_OVERRIDES, CLUSTER_POLICIES, CLUSTER_ROLES, DEFINITIONS,
    LEARNT_DEFINITIONS, MUTATING_WEBHOOKS, NAMESPACES, OVERRIDES, PODS, POLICIES, PRIORITY_CLASSES,
    REPLICA_SETS, ROLE_BINDINGS, SERVICE_ACCOUNTS, VALIDATING_WEBHOOKS, VOLUMES,
};

/// Stands for all resources that [`WAVES`] does not name.
const OTHERS: &str = "*";

/// Velero's order. Neighbours that do not depend on each other share a wave.
const WAVES: &[&[&str]] = &[
    &[DEFINITIONS, LEARNT_DEFINITIONS],
    &[NAMESPACES],
    &["storageclasses.storage.k8s.io", "volumesnapshotclasses.snapshot.storage.k8s.io"],
    &[VOLUMES],
    &[OVERRIDES, CLUSTER_OVERRIDES],
    &[CLAIMS, CLUSTER_ROLES, "roles.rbac.authorization.k8s.io", SERVICE_ACCOUNTS],
    &[BINDINGS, ROLE_BINDINGS],
    &["secrets", "configmaps", "limitranges", PRIORITY_CLASSES, "runtimeclasses.node.k8s.io"],
    &[PODS],
    &[REPLICA_SETS, "controllerrevisions.apps", "clusterclasses.cluster.x-k8s.io", "endpoints"],
    &["services"],
    &[OTHERS],
    &[POLICIES],
    &[CLUSTER_POLICIES],
    &["clusterbootstraps.run.tanzu.vmware.com"],
    &["clusters.cluster.x-k8s.io"],
    &["clusterresourcesets.addons.cluster.x-k8s.io"],
    &["apps.kappctrl.k14s.io"],
    &["packageinstalls.packaging.carvel.dev"],
    // These resources would refuse objects while their servers are not running yet.
    &[
        "apiservices.apiregistration.k8s.io",
        "mutatingadmissionpolicies.admissionregistration.k8s.io",
        "validatingadmissionpolicies.admissionregistration.k8s.io",
    ],
    &[
        "mutatingadmissionpolicybindings.admissionregistration.k8s.io",
        "validatingadmissionpolicybindings.admissionregistration.k8s.io",
        MUTATING_WEBHOOKS,
        VALIDATING_WEBHOOKS,
    ],
];

/// The first waves of a restore into the hub, which places each object at once.
const FIRST_ON_HUB: [&str; 5] =
    [CLUSTER_OVERRIDES, CLUSTER_POLICIES, NAMESPACES, OVERRIDES, POLICIES];

/// Groups resource ids into waves. A wave begins when the one before has ended. None is empty.
pub fn waves(resources: impl IntoIterator<Item = String>, is_into_hub: bool) -> Vec<Vec<String>> {
    let wave = |id: &str| WAVES.iter().position(|it| it.contains(&id));
    let mut waves = BTreeMap::<_, BTreeSet<String>>::new();
    for id in resources {
        let first = FIRST_ON_HUB.iter().position(|it| is_into_hub && *it == id);
        let place = (first.unwrap_or(usize::MAX), wave(&id).or_else(|| wave(OTHERS)));
        waves.entry(place).or_default().insert(id);
    }
    waves.into_values().map(Vec::from_iter).collect()
}
