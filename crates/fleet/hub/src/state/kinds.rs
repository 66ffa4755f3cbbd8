//! Groups, keys and fields of stored kinds that several modules read.

use kogge_api::kind::CLUSTER;
use kogge_model::ObjectKey;

pub(crate) const CLUSTER_API_VERSION: &str = "cluster.karmada.io/v1alpha1";

/// The taint of a cluster that is leaving the fleet. Workloads that can run elsewhere move away.
pub(crate) const LEAVING: &str = "kogge.dev/leaving";

pub(crate) fn cluster_key(name: &str) -> ObjectKey {
    CLUSTER.key("", name)
}

pub(crate) fn is_cluster(key: &ObjectKey) -> bool {
    CLUSTER.matches(key)
}
