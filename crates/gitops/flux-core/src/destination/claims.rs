//! Deletes the finished hooks that would keep a deleted PVC from ending.

use kogge_client::{DeleteOptions, Error};
use kogge_engine::cache::Object;
use kogge_model::{ObjectKey, Resource, object, well_known::HELM_HOOK};
use serde_json::Value;

use super::Admitted;

impl Admitted {
    /// See [`kogge_content::free_claim`]. On the hub it deletes the hooks that are Pods, which the agent would
    /// create again.
    pub async fn free_claim(
        &self,
        claim: &ObjectKey,
        is_own: &(dyn Fn(&Value) -> bool + Sync),
    ) -> Result<Vec<ObjectKey>, Error> {
        let client = self.client_to_remove(claim);
        if self.to.is_remote() || !claim.is_claim() {
            return kogge_content::free_claim(client, claim, is_own).await;
        }
        let like = ObjectKey::new("", "Pod", &claim.namespace, "");
        let mut deleted = Vec::new();
        for pod in self.to.hub.cache.with_prefix(&like, |_| true).iter().map(Object::value) {
            let is_hook = object::annotation(&pod, HELM_HOOK).is_some();
            if is_hook && is_own(&pod) && kogge_content::holds(&pod, claim) {
                let options = DeleteOptions::default();
                client
                    .delete(&Resource::pods(), &claim.namespace, object::name(&pod), &options)
                    .await?;
                deleted.push(ObjectKey::of(&pod));
            }
        }
        Ok(deleted)
    }
}
