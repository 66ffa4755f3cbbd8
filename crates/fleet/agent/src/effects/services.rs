//! Gives a Service the node ports that the hub has chosen.

use kogge_client::{Client, Error, Fault};
use kogge_model::Resource;
use kogge_sync::node_ports;
use serde_json::Value;

use super::{present, write};
use crate::link::Work;

/// Applies a Service with the hub's node ports. Returns `None` if it has none, or if the cluster
/// refuses them: they may be in use there, or outside its range.
pub(super) async fn with_node_ports(
    client: &Client,
    resource: &Resource,
    object: &Value,
    work: &Work,
    before: Option<&Value>,
) -> Result<Option<Value>, Error> {
    if work.handling.node_ports.is_empty() {
        return Ok(None);
    }
    let live = present(client.get(resource, &work.key.namespace, &work.key.name).await)?;
    let mut wished = object.clone();
    node_ports::add(&mut wished, &work.handling.node_ports, &live.unwrap_or_default());
    match write(client, resource, &wished, before, false).await {
        Err(error) if matches!(error.fault, Fault::Invalid(_)) => Ok(None),
        written => written,
    }
}
