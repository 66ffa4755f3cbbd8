//! Keeps each ApplicationSet of Argo CD and its Kustomization in step, as `mod` does for Applications.
//!
//! A set that a user has written owns its Kustomization. So the garbage collector deletes that with the
//! set, and `kubectl delete --cascade=orphan` leaves the Applications, as in Argo CD.

use kogge_api::{
    argo::{APPLICATION_SET, runs_set},
    flux::{Instance, Kustomization},
    hub_annotations::DERIVED_FROM,
    kind::KUSTOMIZATION,
};
use kogge_argo::{
    convert::drop_writer,
    set::{
        convert::{self, kustomization_name, set_name},
        status,
    },
};
use kogge_client::Error;
use kogge_engine::{
    cache::Changed,
    runner::{Controller, Requeue},
};
use kogge_flux_core::context::Shared;
use kogge_model::{ObjectKey, object};
use kogge_owners::kinds;
use serde::Deserialize as _;
use serde_json::{Value, json};

use super::{
    ARRIVAL, RETRY, is_derived_from, is_younger, orphan, remove, show_failed_source,
    shown_with_source, write,
};

pub struct SetController(pub Shared);

/// The Kustomization of an ApplicationSet that a user has written.
pub(crate) fn kustomization_for_set(set: &Value) -> Result<Value, String> {
    if Instance::of(set).is_some() {
        return Err(
            "the instance of a HelmRelease cannot bring ApplicationSets; deploy its chart with \
                    an Application"
                .to_owned(),
        );
    }
    let mut kustomization = convert::to_kustomization(set, "")?;
    drop_writer(&mut kustomization);
    let metadata = &mut kustomization["metadata"];
    metadata["annotations"][DERIVED_FROM] = APPLICATION_SET.name.into();
    metadata["ownerReferences"] = json!([{"apiVersion": APPLICATION_SET.api_version(),
        "kind": APPLICATION_SET.name, "name": object::name(set), "uid": object::uid(set)}]);
    Ok(kustomization)
}

impl SetController {
    /// Runs a set that a user has written. `stored` is the Kustomization of its name.
    async fn run(&self, set: &Value, stored: Option<Value>) -> Result<Requeue, Error> {
        if object::is_deleting(set) || stored.as_ref().is_some_and(object::is_deleting) {
            return Ok(None);
        }
        let written = match (kustomization_for_set(set), stored) {
            (_, Some(other)) if !is_derived_from(&other, APPLICATION_SET) => Err(format!(
                "Git or a user has written {}, so this ApplicationSet has no effect; delete one of them",
                ObjectKey::of(&other)
            )),
            (Ok(wanted), _) => write(&self.0, wanted).await?,
            (Err(why), _) => Err(why),
        };
        let key = ObjectKey::of(set);
        match written {
            Ok(kustomization) => self.report(&key, &kustomization).await,
            Err(why) => self.store(&key, &status::stopped(&why)).await.map(|()| Some(RETRY)),
        }
    }

    /// Writes the set that shows a Kustomization from Git.
    async fn mirror(&self, key: &ObjectKey, kustomization: &Value) -> Result<Requeue, Error> {
        let is_served = self.0.cache.get(&kinds::set_definition()).is_some();
        let Some(mut wanted) = convert::to_set(kustomization).filter(|_| is_served) else {
            return Ok(None);
        };
        wanted["metadata"]["annotations"][DERIVED_FROM] = KUSTOMIZATION.name.into();
        if let Err(error) = write(&self.0, wanted).await? {
            tracing::warn!(object = %key, error, "could not write the ApplicationSet");
            return Ok(Some(RETRY));
        }
        self.report(key, kustomization).await
    }

    async fn report(&self, key: &ObjectKey, stored: &Value) -> Result<Requeue, Error> {
        let mut kustomization = Kustomization::deserialize(stored).unwrap_or_default();
        show_failed_source(&self.0.cache, stored, &mut kustomization);
        if let Some(status) = status::of(&kustomization) {
            self.store(key, &status).await?;
        }
        Ok(None)
    }

    async fn store(&self, key: &ObjectKey, status: &Value) -> Result<(), Error> {
        self.0.replace_status(&APPLICATION_SET.api_version(), key, status).await.map(drop)
    }
}

impl Controller for SetController {
    const NAME: &'static str = "application-set";
    const PAUSED_IN_RECOVERY: bool = true;

    fn affected_keys(&self, change: &Changed) -> Vec<ObjectKey> {
        let set_of = |key: &ObjectKey| {
            let name = set_name(&key.name).filter(|_| KUSTOMIZATION.matches(key));
            let own = APPLICATION_SET.matches(key).then(|| key.clone());
            own.or(name.map(|name| APPLICATION_SET.key(&key.namespace, name)))
        };
        let key = &change.key;
        if key.is_definition()
            && [kinds::application_definition(), kinds::set_definition()].contains(key)
        {
            let cache = &self.0.cache;
            let all = [APPLICATION_SET, KUSTOMIZATION].map(|it| cache.all(it.group, it.name));
            return all.iter().flatten().filter_map(|(key, _)| set_of(key)).collect();
        }
        set_of(key)
            .into_iter()
            .chain(shown_with_source(&self.0.cache, change, APPLICATION_SET))
            .collect()
    }

    async fn reconcile(&self, key: &ObjectKey) -> Result<Requeue, Error> {
        let hub = &self.0;
        if !kinds::runs_applications(&hub.cache) {
            return Ok(None);
        }
        let stored =
            hub.cache.unmanaged(&KUSTOMIZATION.key(&key.namespace, &kustomization_name(&key.name)));
        let mirror = match hub.cache.value(key) {
            Some(own) if !is_derived_from(&own, KUSTOMIZATION) => {
                return self.run(&own, stored).await;
            }
            other => other,
        };
        let is_owned = |it: &Value| !object::items(it, "/metadata/ownerReferences").is_empty();
        match (stored.filter(runs_set), mirror) {
            (Some(stored), _) if !is_derived_from(&stored, APPLICATION_SET) => {
                self.mirror(key, &stored).await
            }
            (Some(stored), _) if is_owned(&stored) || object::is_deleting(&stored) => Ok(None),
            (Some(stored), _) if is_younger(hub, &stored, ARRIVAL) => Ok(Some(ARRIVAL)),
            (Some(stored), _) => {
                orphan(hub, &stored).await?;
                remove(hub, &stored).await.map(|()| None)
            }
            (None, Some(mirror)) => remove(hub, &mirror).await.map(|()| None),
            (None, None) => Ok(None),
        }
    }
}
