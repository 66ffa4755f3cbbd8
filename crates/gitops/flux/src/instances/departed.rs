//! Deletes the instances of a cluster that has left the fleet. Their objects keep running there.

use kogge_api::{
    flux::{INSTANCE_HOME, Instance},
    kind::{CLUSTER, HELM_RELEASE, KUSTOMIZATION},
};
use kogge_client::{DeleteOptions, Error};
use kogge_engine::{
    cache::Changed,
    runner::{Controller, Requeue},
};
use kogge_model::{ObjectKey, object};
use serde_json::json;

use crate::{
    context::{Context, Shared},
    kinds,
};

pub(crate) struct DepartedController(pub Shared);

impl Controller for DepartedController {
    const NAME: &'static str = "instances";
    const PAUSED_IN_RECOVERY: bool = true;

    fn affected_keys(&self, change: &Changed) -> Vec<ObjectKey> {
        let Changed { key, object, previous, .. } = change;
        let cluster = match object {
            None => CLUSTER.matches(key).then(|| key.clone()),
            Some(it) if previous.is_none() && kinds::is_served(&key.group, &key.kind) => {
                Instance::of(&it.value()).map(|it| CLUSTER.key("", it.cluster))
            }
            Some(_) => None,
        };
        cluster.into_iter().filter(|it| self.0.cache.get(it).is_none()).collect()
    }

    async fn reconcile(&self, cluster: &ObjectKey) -> Result<Requeue, Error> {
        let cache = &self.0.cache;
        let mut keys = cache.keys(|it| kinds::is_served(&it.0, &it.1));
        keys.retain(|it| it.name.ends_with(&cluster.name));
        for key in keys {
            let stored =
                cache.get(&key).filter(|it| it.mentions(INSTANCE_HOME)).map(|it| it.value());
            let is_own =
                stored.as_ref().and_then(Instance::of).is_some_and(|it| it.cluster == cluster.name);
            if is_own && cache.get(cluster).is_none() {
                delete(&self.0, &key, true).await?;
            }
        }
        Ok(None)
    }
}

/// Deletes an instance. With `keeps_objects` it is suspended first, so it removes nothing.
pub(super) async fn delete(
    hub: &Context,
    key: &ObjectKey,
    keeps_objects: bool,
) -> Result<(), Error> {
    let Some(stored) = hub.cache.value(key) else { return Ok(()) };
    let resource = hub.resource(object::text(&stored, "/apiVersion"), &key.kind).await?;
    let steps = async {
        if keeps_objects && (KUSTOMIZATION.matches(key) || HELM_RELEASE.matches(key)) {
            let patch = json!({"spec": {"suspend": true}});
            hub.client.merge(&resource, &key.namespace, &key.name, None, &patch).await?;
        }
        let options = DeleteOptions {
            uid: Some(object::uid(&stored).to_owned()),
            ..DeleteOptions::default()
        };
        hub.client.delete(&resource, &key.namespace, &key.name, &options).await
    };
    match steps.await {
        Err(error) if error.is_not_found() => Ok(()),
        done => done,
    }
}
