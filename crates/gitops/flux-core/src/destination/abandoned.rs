//! Passes a Namespace or a definition that had to stay to the cluster's agent. See
//! [`kogge_sync::abandoned`].

use kogge_client::{Apply, Error};
use kogge_model::{
    ObjectKey, Resource,
    well_known::{
        HELM_RELEASE_NAME, HELM_RELEASE_NAMESPACE, KUSTOMIZATION_NAME, KUSTOMIZATION_NAMESPACE,
    },
};
use kogge_sync::{abandoned::Abandoned, ownership::KUSTOMIZATION_MANAGER};
use serde_json::json;

use super::{Admitted, Place};

impl Admitted {
    /// After a failure the object only stays, so that holds no removal.
    pub async fn abandon(&self, key: &ObjectKey) {
        if matches!(self.to.place, Place::Cluster(_))
            && let Err(error) = self.try_abandon(key).await
        {
            tracing::warn!(target: "kogge_hub::controllers::instances", object = %key, error = error.chain(), "could not pass a kept object to the agent");
        }
    }

    async fn try_abandon(&self, key: &ObjectKey) -> Result<(), Error> {
        let Some(resource) = self.to.resource_of(key).await? else { return Ok(()) };
        let patch = json!({"metadata": {"labels": {
            KUSTOMIZATION_NAME: null, KUSTOMIZATION_NAMESPACE: null,
            HELM_RELEASE_NAME: null, HELM_RELEASE_NAMESPACE: null}}});
        let live = self.client().merge(&resource, "", &key.name, None, &patch).await?;
        let secret = Abandoned::new(&live, self.to.identity.user()).to_secret();
        let options = Apply { manager: KUSTOMIZATION_MANAGER, force: true, dry_run: false };
        self.own().apply(&Resource::secrets(), &secret, options).await.map(drop)
    }
}
