//! Compares one object of an instance with its manifest, and applies that if they differ.

use kogge_client::{Apply, Client, Error};
use kogge_model::{ObjectKey, Resource, object, well_known::SYSTEM_NAMESPACE};
use kogge_sync::{applied::AppliedSet, couple::StrategySwitch};
use serde_json::{Value, json};

use crate::effects::present;

/// The content of one Secret.
pub(super) struct Stored {
    set: AppliedSet,
    name: String,
    uid: String,
}

/// `None` if the hub has withdrawn the Secret.
pub(super) async fn read(client: &Client, name: &str) -> Result<Option<Stored>, Error> {
    let secret = present(client.get(&Resource::secrets(), SYSTEM_NAMESPACE, name).await)?;
    Ok(secret.and_then(|secret| {
        let name = name.to_owned();
        let uid = object::uid(&secret).to_owned();
        Some(Stored { set: AppliedSet::of_secret(&secret)?, name, uid })
    }))
}

impl Stored {
    /// Returns the instance and the reverted change, if there was one.
    pub async fn restore(
        &self,
        agent: &Client,
        key: &ObjectKey,
    ) -> Result<Option<(ObjectKey, String)>, Error> {
        let set = &self.set;
        let applied = set.objects.iter().find(|it| ObjectKey::of(&it.manifest) == *key);
        let client = set.user.as_ref().map_or(Some(agent.clone()), |it| agent.impersonating(it));
        let Some((applied, client)) = applied.zip(client) else { return Ok(None) };
        let resource =
            agent.resource(object::text(&applied.manifest, "/apiVersion"), &key.kind).await?;
        let options = Apply { manager: &set.manager, force: true, dry_run: false };
        let live = present(client.get(&resource, &key.namespace, &key.name).await)?;
        let switch = live.as_ref().and_then(|it| StrategySwitch::of(&applied.manifest, it));
        let (mut payload, change) = match live {
            None => (set.creation(applied), "deleted".to_owned()),
            Some(live) => {
                let Some(payload) = set.payload(applied, &live) else { return Ok(None) };
                let trial =
                    switch.as_ref().map_or_else(|| payload.clone(), |it| it.trial(&payload));
                let mut after =
                    client.apply(&resource, &trial, Apply { dry_run: true, ..options }).await?;
                if let Some(switch) = &switch {
                    switch.complete(&mut after);
                }
                let Some(change) = set.drift(&live, &after) else { return Ok(None) };
                (payload, change)
            }
        };
        // The hub may have made the change, after it has withdrawn the Secret.
        let secret = agent.get_metadata(&Resource::secrets(), SYSTEM_NAMESPACE, &self.name).await;
        if present(secret)?.is_none_or(|it: Value| object::uid(&it) != self.uid) {
            return Ok(None);
        }
        if let Some(switch) = switch {
            client.overwrite(&resource, &switch.patch(&payload)).await?;
            payload["metadata"].as_object_mut().map(|it| it.remove("resourceVersion"));
        }
        match client.apply(&resource, &payload, options).await {
            Err(error)
                if error.is_not_found() && set.namespace.as_ref() == Some(&key.namespace) =>
            {
                let namespace = json!({"apiVersion": "v1", "kind": "Namespace",
                    "metadata": {"name": key.namespace, "labels": {"name": key.namespace}}});
                client.create(&Resource::namespaces(), &namespace).await?;
                client.apply(&resource, &payload, options).await?;
            }
            applied => drop(applied?),
        }
        Ok(Some((set.owner.clone(), change)))
    }
}
