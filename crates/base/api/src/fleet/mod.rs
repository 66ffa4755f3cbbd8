//! The kinds that describe the fleet: a Federation lists its clusters, and each has a Cluster.

mod agent;
mod changes;
mod cluster;
mod federation;
mod read_only;
mod selection;

pub use agent::{AgentSummary, ApiServerAddress};
pub use changes::{AgentTimes, ChangeState, ChangeTimes, Freeze, Window, paused_namespaces};
pub use cluster::{
    ApiEnablement, ApiResource, Cluster, ClusterAccess, ClusterAffinity, ClusterSpec,
    ClusterStatus, DeleteOn, FieldSelector, NodeSummary, ObjectNotice, ResourceModel,
    ResourceModelRange, ResourceSummary, SyncMode, Taint,
};
pub use federation::{Federation, FederationMember, FederationStatus, MemberState, MemberStatus};
pub use selection::{has_property, property, select_clusters};

pub(crate) use changes::changes_schema;
pub(crate) use cluster::{affinity_schema, toleration_schema};
pub use read_only::{
    HUB_DECIDES, OUTSIDE_ROLE, awaits_acceptance, is_read_only_token, read_only,
    read_only_condition,
};

use crate::Row;

pub(crate) fn rows() -> Vec<Row> {
    vec![federation::row(), cluster::row()]
}

/// The annotation of a cluster's Secret with the server for which its token is meant.
pub const TOKEN_ENDPOINT: &str = "kogge.dev/endpoint";
/// The entry of a cluster's Secret, or of a join token, that limits what the token is for.
pub const TOKEN_ACCESS: &str = "access";
/// The value of [`TOKEN_ACCESS`] for a token that may not write.
pub const TOKEN_READ_ONLY: &str = "ReadOnly";
