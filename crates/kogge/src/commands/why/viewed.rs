//! Reads an object of instances through the hub, for a user who may not read the instances.

use futures::{StreamExt as _, stream};
use kogge_api::flux::{Instance, LIVE_HEALTH, LIVE_MESSAGE, LIVE_OWNER, LiveHealth};
use kogge_client::{Client, Error};
use kogge_model::{Resource, object, well_known::CLUSTER_LABEL};
use serde_json::{Value, json};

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
    let get = async |listed: &Value| match or_null(
        client.get(resource, wanted.namespace, object::name(listed)).await,
    ) {
        Ok(live) => object::annotation(&live, LIVE_OWNER).is_some().then_some(live),
        Err(error) => Some(unknown(listed, &error)),
    };
    let requests: Vec<_> = listed.iter().filter(is_wanted).map(get).collect();
    let all: Vec<_> = stream::iter(requests).buffered(AT_ONCE).collect().await;
    Ok(all.into_iter().flatten().collect())
}

/// The last known copy on a cluster that does not answer.
fn unknown(listed: &Value, error: &Error) -> Value {
    let mut copy = listed.clone();
    copy["metadata"]["annotations"] = json!({
        LIVE_HEALTH: LiveHealth::ClusterNotReady.name(), LIVE_MESSAGE: error.fault.to_string()});
    copy
}
