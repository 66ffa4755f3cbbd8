//! Gives the agent of a cluster the objects of an instance, and takes them back before a change.
//! See [`kogge_sync::applied`].

use kogge_client::{DeleteOptions, Error};
use kogge_model::{ObjectKey, Resource, object, well_known::SYSTEM_NAMESPACE};
use kogge_sync::applied::{AppliedSet, DIGEST, secret_name};

use super::{Admitted, Destination, Place};

impl Destination {
    /// An empty set. `None` unless the owner is an instance.
    pub fn applied_set(
        &self,
        owner: &ObjectKey,
        manager: &str,
        exemptions: Vec<(String, String)>,
    ) -> Option<AppliedSet> {
        matches!(self.place, Place::Cluster(_)).then(|| AppliedSet {
            owner: owner.clone(),
            manager: manager.to_owned(),
            user: self.identity.user(),
            exemptions,
            spares_programs: false,
            objects: Vec::new(),
            namespace: None,
        })
    }

    /// Whether the agent repairs exactly these objects.
    pub async fn has_published(&self, set: &AppliedSet) -> bool {
        self.published(&set.owner).await.is_ok_and(|it| it == Some(set.digest()))
    }

    /// The digest of the set that the agent has for an owner.
    pub(super) async fn published(&self, owner: &ObjectKey) -> Result<Option<String>, Error> {
        let name = secret_name(owner);
        match self.own.get_metadata(&Resource::secrets(), SYSTEM_NAMESPACE, &name).await {
            Ok(it) => Ok(Some(object::annotation(&it, DIGEST).unwrap_or_default().to_owned())),
            Err(error) if is_absent(&error) => Ok(None),
            Err(error) => Err(error),
        }
    }
}

impl Admitted {
    /// Ends the repair of an owner's objects.
    pub async fn withdraw(&self, owner: &ObjectKey) -> Result<(), Error> {
        if !matches!(self.to.place, Place::Cluster(_)) {
            return Ok(());
        }
        let name = secret_name(owner);
        let options = DeleteOptions::default();
        match self.own().delete(&Resource::secrets(), SYSTEM_NAMESPACE, &name, &options).await {
            Err(error) if is_absent(&error) => Ok(()),
            done => done,
        }
    }

    /// Withdraws the owner's set unless it equals `next`. Returns whether the agent has `next`.
    pub async fn keep_only(&self, next: &AppliedSet) -> Result<bool, Error> {
        match self.to.published(&next.owner).await? {
            Some(digest) if digest == next.digest() => Ok(true),
            Some(_) => self.withdraw(&next.owner).await.map(|()| false),
            None => Ok(false),
        }
    }

    /// Starts the repair of these objects. After a failure, the owner's next run tries again.
    pub async fn publish(&self, set: &AppliedSet) {
        let failure = match set.to_secret() {
            _ if set.objects.is_empty() => return,
            None => "they do not fit into a Secret".to_owned(),
            Some(secret) => match self.create(&set.owner, &secret).await {
                Ok(()) => return,
                Err(error) => error.chain(),
            },
        };
        tracing::warn!(target: "kogge_hub::controllers::instances", object = %set.owner, error = failure, "the agent cannot repair the objects of an instance");
    }

    async fn create(&self, owner: &ObjectKey, secret: &serde_json::Value) -> Result<(), Error> {
        self.own().create(&Resource::secrets(), secret).await?;
        // The sweep after a suspension or a deletion may have come before the Secret.
        let is_active =
            self.to.hub.cache.value(owner).is_some_and(|it| it["spec"]["suspend"] != true);
        if is_active { Ok(()) } else { self.withdraw(owner).await }
    }
}

/// An agent without the right to the Secrets has none.
fn is_absent(error: &Error) -> bool {
    error.is_not_found() || error.is_forbidden()
}
