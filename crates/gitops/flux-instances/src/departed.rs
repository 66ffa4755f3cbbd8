//! Deletes the instances of a cluster that has left the fleet. Their objects keep running there.
//! An instance that the hub could not write again stays for the cluster's return.
//! On the other clusters it ends the repair for instances that are gone or suspended.

use std::time::Duration;

use kogge_api::{
    flux::{INSTANCE_HOME, Instance},
    kind::{CLUSTER, HELM_RELEASE, KUSTOMIZATION},
};
use kogge_client::{DeleteOptions, Error};
use kogge_engine::{
    cache::{Changed, Object},
    runner::{Controller, Requeue},
};
use kogge_flux_core::context::{Context, Shared};
use kogge_model::{ObjectKey, Resource, object, well_known::SYSTEM_NAMESPACE};
use kogge_owners::{
    kinds,
    tenancy::{Cause, Identity},
};
use kogge_sync::{
    abandoned, applied,
    gate::{self, Change},
};
use serde_json::{Value, json};

/// The time until the next sweep of a cluster that does not answer.
const NEXT_SWEEP: Duration = Duration::from_secs(10);

pub struct DepartedController(pub Shared);

impl DepartedController {
    async fn sweep(&self, cluster: &str) -> Result<Requeue, Error> {
        let hub = &self.0;
        let secrets = Resource::secrets();
        let Ok(pass) = gate::decide(&hub.fleet.standing(cluster).about_all(), Change::Repair)
        else {
            return Ok(Some(NEXT_SWEEP));
        };
        if hub.fleet.outage(cluster).await.is_some() {
            return Ok(Some(NEXT_SWEEP));
        }
        let reader = hub.clients.of_cluster(hub, cluster, &Identity::Hub);
        let client = reader.writing(&pass);
        let stored = match client.list(&secrets, SYSTEM_NAMESPACE, applied::LABEL).await {
            Err(error) if error.is_forbidden() => return Ok(None),
            listed => listed?,
        };
        let mut owners = hub.cache.keys(|(group, kind)| kinds::is_served(group, kind));
        owners.retain(|it| it.name.ends_with(cluster));
        owners.retain(|key| hub.cache.value(key).is_some_and(|it| it["spec"]["suspend"] != true));
        let active: Vec<String> = owners.iter().map(applied::secret_name).collect();
        let sets = stored.iter().map(object::name).filter(|it| !it.starts_with(abandoned::PREFIX));
        for name in sets.filter(|name| active.iter().all(|it| it != name)) {
            match client.delete(&secrets, SYSTEM_NAMESPACE, name, &DeleteOptions::default()).await {
                Err(error) if !error.is_not_found() => return Err(error),
                _ => {}
            }
        }
        Ok(None)
    }
}

impl Controller for DepartedController {
    const NAME: &'static str = "instances";
    const PAUSED_IN_RECOVERY: bool = true;

    fn affected_keys(&self, change: &Changed) -> Vec<ObjectKey> {
        let Changed { key, object, previous, .. } = change;
        let is_idle = object.as_ref().is_none_or(|it| it.mentions(r#""suspend":true"#));
        if is_idle && (KUSTOMIZATION.matches(key) || HELM_RELEASE.matches(key)) {
            let last = object.as_ref().or(previous.as_ref()).map(Object::value).unwrap_or_default();
            return Instance::of(&last).map(|it| CLUSTER.key("", it.cluster)).into_iter().collect();
        }
        let cluster = match object {
            None => CLUSTER.matches(key).then(|| key.clone()),
            Some(_) if previous.is_none() && kinds::is_served(&key.group, &key.kind) => {
                change.value().and_then(Instance::of).map(|it| CLUSTER.key("", it.cluster))
            }
            Some(_) => None,
        };
        cluster.into_iter().filter(|it| self.0.cache.get(it).is_none()).collect()
    }

    async fn reconcile(&self, cluster: &ObjectKey) -> Result<Requeue, Error> {
        let cache = &self.0.cache;
        if cache.get(cluster).is_some() {
            return self.sweep(&cluster.name).await;
        }
        let mut keys = cache.keys(|(group, kind)| kinds::is_served(group, kind));
        keys.retain(|it| it.name.ends_with(&cluster.name));
        for key in keys {
            let stored =
                cache.get(&key).filter(|it| it.mentions(INSTANCE_HOME)).map(|it| it.value());
            let is_own =
                stored.as_ref().and_then(Instance::of).is_some_and(|it| it.cluster == cluster.name);
            // A deleted instance has to finish, and then removes nothing.
            let goes = |it: &Value| Instance::is_derived(it) || object::is_deleting(it);
            if is_own && stored.as_ref().is_some_and(goes) && cache.get(cluster).is_none() {
                delete(&self.0, &key, true).await?;
            }
        }
        Ok(None)
    }
}

/// Deletes an instance. With `keeps_objects` it is suspended first, so it removes nothing.
pub async fn delete(hub: &Context, key: &ObjectKey, keeps_objects: bool) -> Result<(), Error> {
    let Some(stored) = hub.cache.value(key) else { return Ok(()) };
    let resource = hub.resource(object::text(&stored, "/apiVersion"), &key.kind).await?;
    let writer = kogge_owners::lineage::parent_of(&stored)
        .or_else(|| kogge_owners::lineage::writer(&stored));
    let client = writer.map(|it| hub.tenants.client_for(Cause::new(it)));
    let ObjectKey { namespace, name, .. } = key;
    let steps = async {
        if keeps_objects && (KUSTOMIZATION.matches(key) || HELM_RELEASE.matches(key)) {
            let patch = json!({"spec": {"suspend": true}});
            match &client {
                Some(client) => client.merge(&resource, namespace, name, None, &patch).await?,
                None => hub.client.merge(&resource, namespace, name, None, &patch).await?,
            };
        }
        let options = DeleteOptions {
            uid: Some(object::uid(&stored).to_owned()),
            ..DeleteOptions::default()
        };
        match &client {
            Some(client) => client.delete(&resource, namespace, name, &options).await,
            None => hub.client.delete(&resource, namespace, name, &options).await,
        }
    };
    match steps.await {
        Err(error) if error.is_not_found() => Ok(()),
        done => done,
    }
}
