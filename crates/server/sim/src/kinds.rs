//! The resources, labels and annotations that the simulator reads and writes.

use kogge_model::Resource;

pub(crate) fn claims() -> Resource {
    Resource::new("", "v1", "PersistentVolumeClaim", "persistentvolumeclaims", true)
}

pub(crate) fn volumes() -> Resource {
    Resource::new("", "v1", "PersistentVolume", "persistentvolumes", false)
}

pub(crate) fn storage_classes() -> Resource {
    Resource::new("storage.k8s.io", "v1", "StorageClass", "storageclasses", false)
}

pub(crate) fn leases() -> Resource {
    Resource::new("coordination.k8s.io", "v1", "Lease", "leases", true)
}

pub(crate) fn node_groups() -> Resource {
    kogge_api::kind::NODE_GROUP.resource()
}

/// Label of a simulated node on a real cluster: `true`. Simulated volumes select it.
pub(crate) const SIMULATED_LABEL: &str = "kogge.dev/simulated";
