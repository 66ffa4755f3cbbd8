//! Schema of `PropagationPolicy` and `ClusterPropagationPolicy`.

use super::resource_selectors;
use crate::fleet::{affinity_schema, toleration_schema};
use crate::schema::{
    Schema, any_value, anything, boolean, count, integer, list, object, one_of, text,
};

pub(super) fn schema() -> Schema {
    let spec = object(
        "Objects to place, and their clusters.",
        [
            ("resourceSelectors", resource_selectors("Objects to place.").at_least_one()),
            ("association", boolean("Deprecated and without effect. Use propagateDeps.")),
            (
                "propagateDeps",
                boolean(
                    "Also place ConfigMaps, Secrets and other objects that the selected objects \
                     use.",
                ),
            ),
            ("placement", placement()),
            (
                "priority",
                integer("If several policies select an object, the highest priority wins.")
                    .default(0),
            ),
            (
                "preemption",
                one_of(
                    "Always: takes over objects from policies with a lower priority, if it selects \
                     them by name.",
                    &["Always", "Never"],
                )
                .default("Never"),
            ),
            ("dependentOverrides", list("Override policies to wait for.", text("Name."))),
            ("schedulerName", text("Scheduler to use.").default("default-scheduler")),
            ("failover", failover()),
            (
                "conflictResolution",
                one_of(
                    "If an object exists on a cluster and is not managed by kogge, Abort reports a \
                     conflict and Overwrite takes it over.",
                    &["Abort", "Overwrite"],
                )
                .default("Abort"),
            ),
            (
                "activationPreference",
                one_of(
                    "Lazy: a change of this policy applies to an object at the object's next \
                     change. The default is at once.",
                    &["Lazy"],
                ),
            ),
            ("suspension", suspension()),
            (
                "preserveResourcesOnDeletion",
                boolean(
                    "Keep objects on a cluster that they leave. kogge no longer manages them there.",
                ),
            ),
            ("schedulePriority", anything("Not supported yet. Priority in the scheduling queue.")),
        ],
    )
    .required(&["resourceSelectors"]);
    super::with_spec("Selects objects and the clusters that run them.", spec)
}

/// The schema of `placement`: clusters, and the division of replicas.
pub(crate) fn placement() -> Schema {
    let named = |about: &str| {
        affinity_schema(about).fields([("affinityName", text("Name of the group.").not_empty())])
    };
    let group = named("A group of clusters.").fields([(
        "overflowAffinities",
        list("Groups to use when this one is full.", named("A group of clusters.")),
    )]);
    object(
        "Clusters, and the division of replicas.",
        [
            ("clusterAffinity", affinity_schema("Clusters to use. The default is all.")),
            (
                "clusterAffinities",
                list(
                    "Groups of clusters. The first that fits is used.",
                    group.required(&["affinityName"]),
                ),
            ),
            ("clusterTolerations", toleration_schema()),
            ("spreadConstraints", spread_constraints()),
            ("replicaScheduling", replica_scheduling()),
            (
                "workloadAffinity",
                anything(
                    "Keeps workloads with one value of a label together (affinity.groupByLabelKey) \
                     or apart (antiAffinity.groupByLabelKey).",
                ),
            ),
            ("capacity", capacity()),
        ],
    )
}

fn capacity() -> Schema {
    let waiting = "Replicas that get no node go to another cluster, and return later. If unset, \
                   they go only with Aggregated or a dynamicWeight, and stay there.";
    let paid = "New replicas use present nodes of other clusters before a node is bought, and \
                return later.";
    object(
        "Moves of a Deployment's divided replicas while a cluster is full. Karmada has no such field.",
        [("moveWaitingReplicas", boolean(waiting)), ("preferPaid", boolean(paid))],
    )
}

fn spread_constraints() -> Schema {
    list(
        "Bounds for the number of clusters, regions, zones, providers or values of a label.",
        object(
            "A constraint.",
            [
                (
                    "spreadByField",
                    one_of("Field that forms groups.", &["cluster", "region", "zone", "provider"]),
                ),
                ("spreadByLabel", text("Label that forms groups.")),
                ("minGroups", count("Smallest number of groups.")),
                (
                    "maxGroups",
                    count(
                        "Largest number of groups. 0 means no limit, or, for clusters that \
                         are also spread by region, as few as possible.",
                    ),
                ),
            ],
        ),
    )
}

fn replica_scheduling() -> Schema {
    let target = [
        ("targetCluster", affinity_schema("Clusters with this weight.")),
        ("weight", integer("Weight.").range(1, i64::from(i32::MAX))),
    ];
    object(
        "Division of replicas. Without it, each cluster runs all replicas.",
        [
            (
                "replicaSchedulingType",
                one_of(
                    "Duplicated: each cluster runs all replicas. Divided: the clusters share them.",
                    &["Duplicated", "Divided"],
                )
                .default("Divided"),
            ),
            (
                "replicaDivisionPreference",
                one_of(
                    "Aggregated: on as few clusters as possible. Weighted: by weight.",
                    &["Aggregated", "Weighted"],
                ),
            ),
            (
                "weightPreference",
                object(
                    "Weights for Weighted. By default all clusters have the same.",
                    [
                        (
                            "staticWeightList",
                            list(
                                "Fixed weights.",
                                object("A weight.", target).required(&["targetCluster", "weight"]),
                            ),
                        ),
                        (
                            "dynamicWeight",
                            one_of(
                                "AvailableReplicas: weight by free capacity.",
                                &["AvailableReplicas"],
                            ),
                        ),
                    ],
                ),
            ),
        ],
    )
}

fn failover() -> Schema {
    let purge = || {
        one_of(
            "When the old copy is deleted. Directly: at once. Gracefully: when the new copy is \
             healthy. Never: not at all. Immediately and Graciously are older names.",
            &["Directly", "Gracefully", "Never", "Immediately", "Graciously"],
        )
    };
    let rules = [
        ("aliasLabelName", text("Label for the value.")),
        ("jsonPath", text("Path of the value in the old copy's status.")),
    ];
    let state = object(
        "State that the new copy gets as labels.",
        [("rules", list("A rule for each label.", object("A rule.", rules)))],
    );
    let decision =
        [("tolerationSeconds", count("How long the workload may be unhealthy.").default(300))];
    let grace = || {
        count(
            "With Gracefully, delete the old copy after this time even if the new one is unhealthy.",
        )
    };
    object(
        "Rules for failed workloads and clusters.",
        [
            (
                "application",
                object(
                    "Moves an unhealthy workload off a healthy cluster.",
                    [
                        ("decisionConditions", object("Conditions for a move.", decision)),
                        ("purgeMode", purge()),
                        ("gracePeriodSeconds", grace()),
                        ("statePreservation", state.clone()),
                    ],
                ),
            ),
            (
                "cluster",
                object(
                    "Rules for moves off a failed cluster.",
                    [
                        ("purgeMode", purge()),
                        ("gracePeriodSeconds", grace()),
                        ("statePreservation", state),
                    ],
                ),
            ),
        ],
    )
}

fn suspension() -> Schema {
    let clusters = [("clusterNames", list("Clusters.", text("Name of a cluster.")))];
    object(
        "Clusters that keep their present objects. Changes and deletions wait.",
        [
            ("dispatching", boolean("All clusters.")),
            ("dispatchingOnClusters", object("These clusters.", clusters)),
            (
                "scheduling",
                any_value("Not supported yet. While it is true, the policy places nothing."),
            ),
        ],
    )
}
