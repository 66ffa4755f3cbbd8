//! Flux's notification kinds: webhooks that come in, and notifications that go out. The crate
//! `kogge_notify` holds their rules.
//!
//! Incoming: `receiver` gives each Receiver its path, and `webhooks` answers the requests to it.
//! Outgoing: `router` matches events with Alerts, `outbox` queues them for each Provider, and
//! `sender` makes the requests, some with `in_cluster`. `status` reports the faults of Alerts and
//! Providers.

mod in_cluster;
mod outbox;
mod receiver;
mod router;
mod sender;
mod status;
mod webhooks;

use std::time::Duration;

use jiff::Timestamp;
use kogge_api::{
    Condition, ObjectMeta, condition,
    flux::{Instance, ObjectSelector},
    reason, set_condition,
};
use kogge_engine::{cache::Changed, controllers::Starter};
use kogge_fetch::SecretData;
use kogge_flux_core::{
    context::{Context, Shared},
    destination::credentials::{self, Credentials},
};
use kogge_model::ObjectKey;
use kogge_notify::namespace_of;
use kogge_owners::tenancy;
use serde::de::DeserializeOwned;

use self::{outbox::Outbox, receiver::ReceiverController, status::NotificationStatusController};

pub(crate) use kogge_api::flux::NOTIFICATION_GROUP as GROUP;

pub use self::webhooks::Webhooks;

pub(crate) fn start(hub: &Shared, start: &mut Starter<'_>) -> Webhooks {
    let webhooks = Webhooks::new(hub.clone());
    let outbox = Outbox::default();
    start.add(ReceiverController(webhooks.clone()));
    let status =
        start.add(NotificationStatusController { hub: hub.clone(), outbox: outbox.clone() });
    start.tasks.spawn(router::route(hub.clone(), hub.events.for_alerts(), outbox, status));
    webhooks
}

/// Reads an object from the cache, unless its kind is left to Flux on the clusters.
fn read<T: DeserializeOwned>(hub: &Context, key: &ObjectKey) -> Option<T> {
    let object = hub.cache.get(key).filter(|_| !hub.is_left_to_clusters(key))?;
    serde_json::from_slice(&object.bytes).ok()
}

async fn credentials_of(hub: &Context, key: &ObjectKey) -> Result<Credentials, String> {
    Credentials::read(hub, &hub.cache.value(key).unwrap_or_default()).await.map_err(|it| it.message)
}

fn secret(credentials: &Credentials, name: &str) -> Result<SecretData, String> {
    credentials.secret(name).map_err(|_| credentials.missing(&format!("Secret {name}")))
}

/// The time until an object that lacks its credentials reads them again. `None` if a change on the
/// hub triggers that.
fn next_read(metadata: &ObjectMeta) -> Option<Duration> {
    Instance::of_metadata(metadata).map(|_| Duration::from_secs(15))
}

/// Returns a sentence for each entry of `field` with a namespace that `own` may not refer to.
fn denied<'a>(
    hub: &Context,
    own: &str,
    field: &str,
    selectors: impl Iterator<Item = &'a ObjectSelector>,
) -> Vec<String> {
    let namespaces = selectors.map(|it| namespace_of(it, own)).enumerate();
    namespaces
        .filter(|(_, to)| !hub.tenants.allows_reference(own, to))
        .map(|(index, to)| {
            format!("{field}[{index}].namespace: namespace {own} may not refer to namespace {to}")
        })
        .collect()
}

/// The objects of a kind that a change affects: the object itself, the readers of a Secret, those
/// beside a changed Provider, and all of them if the trust in namespaces changed.
fn affected(hub: &Context, kind: &str, change: &Changed) -> Vec<ObjectKey> {
    let key = &change.key;
    let all = || hub.cache.all(GROUP, kind).into_iter().map(|(key, _)| key);
    match (key.group.as_str(), key.kind.as_str(), kind) {
        (GROUP, changed, _) if changed == kind => vec![key.clone()],
        ("", "Secret", _) => credentials::readers(&hub.cache, GROUP, kind, key),
        (GROUP, "Provider", "Alert") => all().filter(|it| it.namespace == key.namespace).collect(),
        _ if tenancy::is_trust_list(key) => all().collect(),
        _ => Vec::new(),
    }
}

/// Sets the condition `Unsupported`, or removes it if there are no messages.
fn report_unsupported(
    all: &mut Vec<Condition>,
    messages: &[String],
    generation: i64,
    now: Timestamp,
) {
    if messages.is_empty() {
        all.retain(|it| it.kind != condition::UNSUPPORTED);
        return;
    }
    let it = Condition::new(
        condition::UNSUPPORTED,
        true,
        reason::FIELDS_NOT_SUPPORTED,
        messages.join("; "),
    );
    set_condition(all, it.observed(generation), now);
}
