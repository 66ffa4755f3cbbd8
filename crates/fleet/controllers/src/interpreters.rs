//! Writes the condition `Unsupported` of a ResourceInterpreterCustomization.

use kogge_api::{
    Condition, condition,
    interpreter::{Customization, CustomizationSpec, KIND},
    reason, set_condition,
};
use kogge_client::Error;
use kogge_engine::{
    cache::Changed,
    runner::{Controller, Requeue},
};
use kogge_model::ObjectKey;
use kogge_state::context::Shared;
use serde_json::json;

pub struct InterpretersController(pub Shared);

pub fn unsupported(spec: &CustomizationSpec) -> Option<String> {
    spec.customizations.retention.is_some().then(|| {
        format!(
            "without effect: spec.customizations.retention; fields that only a cluster sets stay \
             anyway, and the annotation {} of a template leaves others to it",
            kogge_sync::steered::ANNOTATION
        )
    })
}

impl Controller for InterpretersController {
    const NAME: &'static str = "interpreters";

    fn affected_keys(&self, change: &Changed) -> Vec<ObjectKey> {
        Vec::from_iter(KIND.matches(&change.key).then(|| change.key.clone()))
    }

    async fn reconcile(&self, key: &ObjectKey) -> Result<Requeue, Error> {
        let Some(Customization { spec, status, .. }) = self.0.cache.read(key) else {
            return Ok(None);
        };
        let mut conditions = status.conditions.clone();
        match unsupported(&spec) {
            Some(message) => {
                let wanted =
                    Condition::new(condition::UNSUPPORTED, true, reason::NOT_ACTED_ON, message);
                set_condition(&mut conditions, wanted, (self.0.now)());
            }
            None => conditions.clear(),
        }
        if conditions != status.conditions {
            self.0
                .patch_status(&KIND.api_version(), key, &json!({"conditions": conditions}))
                .await?;
        }
        Ok(None)
    }
}
