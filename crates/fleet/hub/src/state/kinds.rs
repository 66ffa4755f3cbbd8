//! Groups, keys and fields of stored kinds that several modules read.

pub(crate) use kogge_model::object::secret_data;

use kogge_model::ObjectKey;
use serde_json::Value;

pub(crate) const CLUSTER_GROUP: &str = "cluster.karmada.io";
pub(crate) const CLUSTER_API_VERSION: &str = "cluster.karmada.io/v1alpha1";

pub(crate) const AUTOSCALER_GROUP: &str = "autoscaling";
pub(crate) const AUTOSCALER_KIND: &str = "ClusterAutoscaler";

/// The taint of a cluster that is leaving the fleet. Workloads that can run elsewhere move away.
pub(crate) const LEAVING: &str = "kogge.dev/leaving";

pub(crate) fn cluster_key(name: &str) -> ObjectKey {
    ObjectKey::new(CLUSTER_GROUP, "Cluster", "", name)
}

pub(crate) fn is_cluster(key: &ObjectKey) -> bool {
    key.group == CLUSTER_GROUP && key.kind == "Cluster"
}

/// Decodes all values of a Secret.
pub(crate) fn secret_fields(secret: &Value) -> kogge_fetch::SecretData {
    let names = secret["data"].as_object().into_iter().flat_map(|it| it.keys());
    names.filter_map(|name| Some((name.clone(), secret_data(secret, name)?))).collect()
}
