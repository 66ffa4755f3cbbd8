//! Reads an object of instances through the hub, for a user who may not read the instances.

use futures::{StreamExt as _, TryStreamExt as _, stream};
use kogge_api::flux::{Instance, LIVE_OWNER};
use kogge_client::{Client, Error};
use kogge_model::{Resource, object, well_known::CLUSTER_LABEL};
use serde_json::Value;

use super::{
    instances::{Wanted, visible},
    read::or_null,
};

const AT_ONCE: usize = 8;

/// Returns the object on each of its clusters. Only a request by name gets its health.
pub(super) async fn read(
    client: &Client,
    resource: &Resource,
    wanted: Wanted<'_>,
) -> Result<Vec<Value>, Error> {
    let listed = visible(client, resource, wanted.namespace, CLUSTER_LABEL).await?;
    let is_wanted = |live: &&Value| {
        let cluster = object::label(live, CLUSTER_LABEL).unwrap_or_default();
        [wanted.name, &Instance::name_on_hub(wanted.name, cluster)].contains(&object::name(live))
    };
    let get =
        async |it: &Value| or_null(client.get(resource, wanted.namespace, object::name(it)).await);
    let requests: Vec<_> = listed.iter().filter(is_wanted).map(get).collect();
    let mut all: Vec<Value> = stream::iter(requests).buffered(AT_ONCE).try_collect().await?;
    all.retain(|it| object::annotation(it, LIVE_OWNER).is_some());
    Ok(all)
}
