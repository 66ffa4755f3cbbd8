//! Applies the effects of a plan: writes the binding, and records events.

use kogge_api::{kind::BINDING, work::ResourceBinding};
use kogge_client::Error;
use kogge_engine::events::Event;
use kogge_model::ObjectKey;
use kogge_state::{context::Context, kinds::cluster_key, writes::ignore_not_found};
use serde_json::json;

use super::{labels, log, observed::Observed, plan::Effect};

const FAILED_OVER: &str = "FailedOver";
const MOVED_FOR_DRAIN: &str = "MovedForDrain";

/// Returns after the hub's caches have received the write, so that the next step finds it.
pub(super) async fn apply(
    hub: &Context,
    key: &ObjectKey,
    seen: &Observed,
    effect: Effect,
) -> Result<(), Error> {
    let binding_key = hub.cache.binding_key(key);
    let resource = hub.resource(&BINDING.api_version(), &binding_key.kind).await?;
    let log = log::PlacementLog::of(key, seen.binding.as_ref(), &effect);
    let client = hub.client.for_request(Some(&log.request)).with_receipts();
    match effect {
        Effect::CreateBinding { annotations, spec }
        | Effect::UpdateBinding { annotations, spec } => {
            let stored = seen.binding.as_ref();
            let mut binding = ResourceBinding { spec, ..stored.cloned().unwrap_or_default() };
            binding.metadata.annotations =
                annotations.into_iter().map(|(key, it)| (key.to_owned(), it)).collect();
            binding.metadata.labels = labels::of(&binding, stored);
            let written = if stored.is_some() {
                client.update(&resource, &json!(binding)).await?
            } else {
                let ResourceBinding { mut metadata, spec, .. } = binding;
                metadata.namespace = binding_key.namespace;
                metadata.name = binding_key.name;
                let object = json!({"apiVersion": BINDING.api_version(), "kind": binding_key.kind,
                    "metadata": metadata, "spec": spec});
                client.create(&resource, &object).await?
            };
            log.write(key);
            hub.revisions.reached(&written).await;
        }
        Effect::DeleteBinding => {
            let namespace = &binding_key.namespace;
            let name = &binding_key.name;
            let options = kogge_client::DeleteOptions::default();
            ignore_not_found(client.delete(&resource, namespace, name, &options).await)?;
            log.write(key);
        }
        Effect::RecordEvent { warning, reason, message } => {
            if let Some(template) = &seen.template {
                hub.events.record(Event::about(template, warning, reason, message));
            }
        }
        Effect::RecordMove { from, message, is_drain } => {
            let reason = if is_drain { MOVED_FOR_DRAIN } else { FAILED_OVER };
            if let Some(template) = &seen.template {
                let event = Event::about(template, !is_drain, reason, message);
                hub.events.record_reliably(event).await;
            }
            // All moves have the same text, so the cluster has one Event that counts them.
            if let Some(cluster) = hub.cache.value(&cluster_key(&from)) {
                let message = "a workload has moved away; `kogge failover status` lists all".into();
                hub.events
                    .record_reliably(Event::about(&cluster, !is_drain, reason, message))
                    .await;
            }
        }
    }
    Ok(())
}
