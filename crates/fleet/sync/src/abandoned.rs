//! A Namespace or a definition that an instance has given up, and that stayed for its content.
//!
//! The hub removes the owner's labels, and stores this record in a Secret on the cluster. The agent
//! deletes the object once it is empty, unless another owner has taken it.

use kogge_model::{
    ObjectKey, object,
    well_known::{HELM_RELEASE_NAME, KUSTOMIZATION_NAME, SYSTEM_NAMESPACE},
};
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use crate::{applied::LABEL, canonical, ownership};

/// The start of the Secrets' names.
pub const PREFIX: &str = "abandoned-";
const RECORD: &str = "kogge.dev/abandoned";

/// Later releases must be able to read this form.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Abandoned {
    pub key: ObjectKey,
    pub uid: String,
    /// A new version of a definition shows that somebody maintains it.
    pub generation: i64,
    /// The user that the deletion impersonates. `None` stands for the agent's own rights.
    pub user: Option<String>,
}

impl Abandoned {
    pub fn new(live: &Value, user: Option<String>) -> Self {
        let generation = object::number(live, "/metadata/generation").unwrap_or(0);
        Self { key: ObjectKey::of(live), uid: object::uid(live).to_owned(), generation, user }
    }

    pub fn to_secret(&self) -> Value {
        let name = format!("{PREFIX}{}", &canonical::hash(self.key.to_string().as_bytes())[..16]);
        json!({"apiVersion": "v1", "kind": "Secret", "type": LABEL,
            "metadata": {"name": name, "namespace": SYSTEM_NAMESPACE,
                "labels": {LABEL: "true"}, "annotations": {RECORD: json!(self).to_string()}}})
    }

    /// `None` unless the record is about a Namespace or a definition.
    pub fn of_secret(secret: &Value) -> Option<Self> {
        let record: Self = serde_json::from_str(object::annotation(secret, RECORD)?).ok()?;
        (record.key.is_namespace() || record.key.is_definition()).then_some(record)
    }

    /// Whether a live object is still this one, and without an owner.
    pub fn is_for(&self, live: &Value) -> bool {
        let has_label = |name| object::label(live, name).is_some();
        let has_owner = has_label(KUSTOMIZATION_NAME)
            || has_label(HELM_RELEASE_NAME)
            || ownership::is_applied(live);
        *self == Self::new(live, self.user.clone()) && !has_owner && !object::is_deleting(live)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn record_ends_with_a_new_owner_or_a_new_object() {
        let live =
            json!({"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": "a", "uid": "1"}});
        let record = Abandoned::of_secret(&Abandoned::new(&live, None).to_secret()).unwrap();
        assert!(record.is_for(&live));
        for (field, value) in [
            ("uid", json!("2")),
            ("generation", json!(2)),
            ("labels", json!({HELM_RELEASE_NAME: "next"})),
            ("managedFields", json!([{"manager": "kogge", "operation": "Apply", "fieldsV1": {}}])),
        ] {
            let mut other = live.clone();
            other["metadata"][field] = value;
            assert!(!record.is_for(&other), "{field}");
        }
    }
}
