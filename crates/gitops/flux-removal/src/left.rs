//! Records the data that an owner leaves behind, and ends a record when its object is gone or has an
//! owner again. The rule `data-left` of `kogge check` lists the records.

use std::time::Duration;

use jiff::{SignedDuration, Timestamp};
use kogge_api::{condition::DATA_LEFT, kind::CLUSTER};
use kogge_client::{Apply, DeleteOptions, Error, Fault};
use kogge_engine::{
    cache::Changed,
    events::Event,
    runner::{Controller, Requeue},
};
use kogge_flux_core::{context::Shared, destination::Destination, rules::ownership::named};
use kogge_model::{ObjectKey, Resource, object};
use kogge_owners::{
    left::Left,
    owner::{Owner, is_owner},
    place::Place,
    tenancy::Identity,
};
use kogge_sync::{
    ownership::{KUSTOMIZATION_MANAGER, is_applied},
    removal::Doubt,
};
use serde_json::Value;

/// The time between two looks at a left object. No watch shows its deletion on a cluster.
const RECHECK: Duration = Duration::from_secs(30);
/// An owner stores its inventory only after it has left an object, and lists that object until then.
const INVENTORY_LAG: SignedDuration = SignedDuration::from_mins(1);

/// Reports that the destination's owner gives up a live object without deleting it.
pub async fn leave(
    to: &Destination,
    owner: &Value,
    live: &Value,
    doubt: &Doubt,
) -> Result<(), Error> {
    let hub = &to.hub;
    let key = ObjectKey::of(live);
    let message =
        format!("{} no longer has it, and has left it because {doubt}", named(to.owner()));
    hub.events.record(Event::about(
        owner,
        false,
        DATA_LEFT,
        format!("{key} is left because {doubt}"),
    ));
    // The fleet has no Cluster on which to report the cluster of a kubeconfig.
    if matches!(to.place, Place::KubeConfig { .. }) {
        return Ok(());
    }
    let left = Left {
        cluster: to.cluster().map(str::to_owned),
        key,
        uid: object::uid(live).to_owned(),
        last_owner: to.owner().clone(),
        message,
    };
    let options = Apply { manager: KUSTOMIZATION_MANAGER, force: true, dry_run: false };
    let written = hub.client.apply(&Resource::config_maps(), &left.to_record(), options).await?;
    hub.revisions.reached(&written).await;
    Ok(())
}

pub struct LeftController(pub Shared);

impl LeftController {
    fn has_owner(&self, left: &Left, recorded: Timestamp) -> bool {
        let hub = &self.0;
        let place = left.cluster.clone().map_or(Place::Hub, Place::Cluster);
        let is_current = |owner: &Owner| {
            owner.key != left.last_owner
                || recorded + INVENTORY_LAG < (hub.now)() && owner.status.open_request.is_none()
        };
        Owner::all_at(&hub.cache, &place).iter().any(|owner| {
            !owner.is_deleting() && is_current(owner) && owner.objects().any(|key| key == left.key)
        })
    }

    /// An object that cannot be read counts as still there.
    async fn is_there(&self, left: &Left) -> bool {
        let hub = &self.0;
        let Left { key, uid, .. } = left;
        let is_same = |live: &Value| object::uid(live) == uid && !object::is_deleting(live);
        let Some(cluster) = &left.cluster else {
            // A restore of the hub gives a template another uid.
            return hub.cache.get(key).is_some_and(|it| !it.is_deleting());
        };
        if hub.cache.get(&CLUSTER.key("", cluster)).is_none() {
            return false;
        }
        if hub.fleet.outage(cluster).await.is_some() {
            return true;
        }
        let client = hub.clients.of_cluster(hub, cluster, &Identity::Hub);
        let read = async {
            let resource = client.resource_of_kind(&key.group, &key.kind).await?;
            client.get_metadata(&resource, &key.namespace, &key.name).await
        };
        match read.await {
            // A template may have taken it over.
            Ok(live) => is_same(&live) && !is_applied(&live),
            Err(error) => !matches!(error.fault, Fault::NotFound(_) | Fault::NoSuchKind { .. }),
        }
    }
}

impl Controller for LeftController {
    const NAME: &'static str = "left-data";
    const PAUSED_IN_RECOVERY: bool = true;

    fn affected_keys(&self, change: &Changed) -> Vec<ObjectKey> {
        let cache = &self.0.cache;
        let key = &change.key;
        if Left::is_record(key) {
            return vec![key.clone()];
        }
        if !is_owner(key) && change.object.is_some() {
            return Vec::new();
        }
        // The deletion of a template, or an owner that may have taken an object.
        let cluster = |left: &Left| left.cluster.clone().unwrap_or_default();
        let mut all = Left::all(cache);
        all.retain(|left| left.key == *key || is_owner(key) && key.name.ends_with(&cluster(left)));
        all.iter().map(|left| Left::record_key(left.cluster.as_deref(), &left.key)).collect()
    }

    async fn reconcile(&self, key: &ObjectKey) -> Result<Requeue, Error> {
        let hub = &self.0;
        let Some(record) = hub.cache.unmanaged(key) else { return Ok(None) };
        let Some(left) = Left::of_record(&record) else { return Ok(None) };
        let recorded =
            object::text(&record, "/metadata/creationTimestamp").parse().unwrap_or_default();
        if !self.has_owner(&left, recorded) && self.is_there(&left).await {
            return Ok(Some(RECHECK));
        }
        // An owner may have left the object again since the record was read.
        let resource_version = Some(object::resource_version(&record).to_owned());
        let options = DeleteOptions { resource_version, ..DeleteOptions::default() };
        match hub.client.delete(&Resource::config_maps(), &key.namespace, &key.name, &options).await
        {
            Err(error) if !error.is_not_found() => Err(error),
            _ => Ok(None),
        }
    }
}
