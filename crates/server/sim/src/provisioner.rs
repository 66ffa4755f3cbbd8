//! Creates and deletes simulated volumes on a real control plane, as an external provisioner.
//!
//! Kubernetes' own controllers select the claims and bind them. Only simulated nodes can mount
//! these volumes.

use std::time::Duration;

use futures::{StreamExt as _, stream};
use kogge_client::{
    Client, DeleteOptions, Error,
    watch::{Scope, WatchEvent, watch},
};
use kogge_model::{
    Resource, object,
    well_known::{SELECTED_NODE, STORAGE_PROVISIONER},
};
use serde_json::{Value, json};

use crate::{
    kinds::{self, SIMULATED_LABEL},
    storage::{self, PROVISIONED_BY, PROVISIONER},
};

const RETRY: Duration = Duration::from_secs(2);

/// Runs until the future is dropped. After an error it lists claims and volumes again.
pub(crate) async fn run(client: Client) {
    let mut logged = String::new();
    loop {
        if let Some(error) = until_error(&client).await.map(|it| it.chain())
            && error != logged
        {
            tracing::warn!(error, "could not provision a volume");
            logged = error;
        }
        tokio::time::sleep(RETRY).await;
    }
}

async fn until_error(client: &Client) -> Option<Error> {
    let watch = |kind| watch(client.clone(), kind, Scope::default()).boxed();
    let mut events = stream::select(watch(kinds::claims()), watch(kinds::volumes()));
    let mut failure = None;
    let mut lists = 0;
    // Both lists are handled in full, so that one bad object does not block the others.
    while failure.is_none() || lists < 2 {
        let objects = match events.next().await? {
            WatchEvent::Reset { items, .. } => {
                lists += 1;
                items
            }
            WatchEvent::Applied(object) => vec![object],
            WatchEvent::Deleted(_) | WatchEvent::Broken(_) => continue,
        };
        for object in objects.iter().filter(|it| !object::is_deleting(it)) {
            failure =
                reconcile(client, object).await.err().filter(|it| !it.is_conflict()).or(failure);
        }
    }
    failure
}

async fn reconcile(client: &Client, item: &Value) -> Result<(), Error> {
    if is_waiting_claim(item) {
        let class = object::text(item, "/spec/storageClassName");
        let class = client.get(&kinds::storage_classes(), "", class).await?;
        let zone = zone(client, &class, item).await?;
        let mut volume = storage::new_volume(&class, item, zone.as_deref());
        storage::require(&mut volume, json!({"key": SIMULATED_LABEL, "operator": "Exists"}));
        client.create(&kinds::volumes(), &volume).await?;
    } else if is_released_volume(item) {
        let uid = Some(object::uid(item).to_owned());
        let options = DeleteOptions { uid, ..DeleteOptions::default() };
        client.delete(&kinds::volumes(), "", object::name(item), &options).await?;
    }
    Ok(())
}

/// Returns the zone of the node that the scheduler has selected, or else of any simulated node.
async fn zone(client: &Client, class: &Value, claim: &Value) -> Result<Option<String>, Error> {
    if let Some(name) = object::annotation(claim, SELECTED_NODE) {
        match client.get(&Resource::nodes(), "", name).await {
            Err(error) if error.is_not_found() => {}
            node => return Ok(storage::zone_of(&node?).map(str::to_owned)),
        }
    }
    let nodes = client.list(&Resource::nodes(), "", SIMULATED_LABEL).await?;
    Ok(storage::any_zone(class, claim, nodes.iter()).map(str::to_owned))
}

fn is_waiting_claim(item: &Value) -> bool {
    object::annotation(item, STORAGE_PROVISIONER) == Some(PROVISIONER)
        && object::text(item, "/spec/volumeName").is_empty()
}

fn is_released_volume(item: &Value) -> bool {
    object::annotation(item, PROVISIONED_BY) == Some(PROVISIONER)
        && item["status"]["phase"] == "Released"
        && item["spec"]["persistentVolumeReclaimPolicy"] == "Delete"
}
