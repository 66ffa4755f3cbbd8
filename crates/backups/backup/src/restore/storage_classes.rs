//! Velero's ConfigMap `change-storage-class`, which maps old storage classes to new ones.

use std::collections::BTreeMap;

use kogge_model::{
    json::text,
    object::{name, namespace},
    well_known,
};
use serde_json::Value;

use crate::{
    FieldError,
    json::items_mut,
    resources::{CLAIMS, VOLUMES},
};

#[derive(Debug, Clone, Default)]
pub struct StorageClasses(BTreeMap<String, String>);

impl StorageClasses {
    /// The label selector of the ConfigMap.
    pub const SELECTOR: &str =
        "velero.io/plugin-config,velero.io/change-storage-class=RestoreItemAction";

    /// The target's namespaces in which the ConfigMap counts. Tenants can write to other ones.
    pub const NAMESPACES: [&str; 2] = ["velero", well_known::SYSTEM_NAMESPACE];

    /// Reads the ConfigMaps that match [`Self::SELECTOR`]. As in Velero, two are an error.
    pub fn from_config_maps(config_maps: &[Value]) -> Result<Self, FieldError> {
        if let [a, b, ..] = config_maps {
            let [a, b] = [a, b].map(|it| format!("{}/{}", namespace(it), name(it)));
            let reason = format!("the target has the ConfigMaps {a} and {b}; delete one of them");
            return Err(FieldError::new("velero.io/change-storage-class", reason));
        }
        let entries = config_maps.iter().filter_map(|it| it["data"].as_object()).flatten();
        Ok(Self(entries.map(|(old, new)| (old.clone(), text(new).to_owned())).collect()))
    }

    pub(super) fn apply(&self, resource: &str, object: &mut Value) {
        match resource {
            CLAIMS | VOLUMES => self.map(object),
            "statefulsets.apps" => {
                for claim in items_mut(object, "/spec/volumeClaimTemplates") {
                    self.map(claim);
                }
            }
            _ => {}
        }
    }

    fn map(&self, object: &mut Value) {
        if let Some(class) = object.pointer_mut("/spec/storageClassName")
            && let Some(new) = self.0.get(text(class))
        {
            *class = new.as_str().into();
        }
    }
}
