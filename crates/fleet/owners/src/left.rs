//! The records of data that a Kustomization or a HelmRelease has left without an owner. Each is a
//! ConfigMap on the hub, since the owner whose status could have it may be gone.

use kogge_engine::cache::Cache;
use kogge_model::{ObjectKey, object, well_known::KUBE_SYSTEM};
use kogge_sync::canonical;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

const PREFIX: &str = "kogge-left-";

/// Later releases must be able to read this form.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Left {
    /// `None` for a template.
    pub cluster: Option<String>,
    pub key: ObjectKey,
    pub uid: String,
    pub last_owner: ObjectKey,
    /// Names the last owner, and the reason why it has not deleted the object.
    pub message: String,
}

impl Left {
    pub fn record_key(cluster: Option<&str>, key: &ObjectKey) -> ObjectKey {
        let hash = canonical::hash(format!("{} {key}", cluster.unwrap_or_default()).as_bytes());
        ObjectKey::new("", "ConfigMap", KUBE_SYSTEM, &format!("{PREFIX}{}", &hash[..32]))
    }

    pub fn to_record(&self) -> Value {
        let name = Self::record_key(self.cluster.as_deref(), &self.key).name;
        json!({"apiVersion": "v1", "kind": "ConfigMap",
            "metadata": {"name": name, "namespace": KUBE_SYSTEM},
            "data": {"left": json!(self).to_string()}})
    }

    pub fn of_record(record: &Value) -> Option<Self> {
        serde_json::from_str(object::text(record, "/data/left")).ok()
    }

    pub fn is_record(key: &ObjectKey) -> bool {
        key.name.starts_with(PREFIX) && key.namespace == KUBE_SYSTEM && key.kind == "ConfigMap"
    }

    pub fn all(cache: &Cache) -> Vec<Self> {
        let records =
            cache.with_prefix(&ObjectKey::new("", "ConfigMap", KUBE_SYSTEM, PREFIX), |_| true);
        records.iter().filter_map(|it| Self::of_record(&it.unmanaged())).collect()
    }

    /// The clusters that have the object.
    pub fn clusters(&self, cache: &Cache) -> Vec<String> {
        if let Some(cluster) = &self.cluster {
            return vec![cluster.clone()];
        }
        let binding = cache.binding(&self.key).unwrap_or_default();
        binding.spec.clusters.into_iter().map(|it| it.name).collect()
    }
}
