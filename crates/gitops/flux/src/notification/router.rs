//! Matches events with Alerts, and queues them for the Alerts' Providers. It never waits for a
//! Provider.

use std::{collections::BTreeMap, sync::Arc};

use jiff::Timestamp;
use kogge_engine::{events::Event, runner::Handle};
use kogge_flux_core::context::{Context, Shared};
use kogge_model::{ObjectKey, well_known::SYSTEM_NAMESPACE};
use kogge_notify::{Duplicates, Filter};
use tokio::{sync::mpsc, task::JoinSet};

use super::{
    GROUP, Outbox,
    outbox::Delivery,
    read,
    sender::{Sender, service},
};

/// The number of events that are matched with one reading of the Alerts.
const BATCH: usize = 256;

/// The compiled Alerts, each with the revision of its object.
type Filters = BTreeMap<ObjectKey, (u64, Arc<Filter>)>;

/// Routes events until the hub stops. `status` is the queue of the Providers' controller.
pub(crate) async fn route(
    hub: Shared,
    mut events: mpsc::Receiver<Event>,
    outbox: Outbox,
    status: Handle,
) {
    let sender = Sender { hub: hub.clone(), outbox: outbox.clone(), status };
    let mut filters = Filters::new();
    let mut duplicates = Duplicates::default();
    let mut batch = Vec::new();
    let mut senders = JoinSet::new();
    while events.recv_many(&mut batch, BATCH).await > 0 {
        while senders.try_join_next().is_some() {}
        filters = refresh(&hub, filters);
        for event in batch.drain(..) {
            let event = Arc::new(convert(event, (hub.now)()));
            for (_, filter) in filters.values() {
                if let Some(provider) = provider_for(&hub, filter, &event)
                    && is_due(&hub, &provider, filter, &event, &mut duplicates)
                    && outbox
                        .push(&provider, Delivery { filter: filter.clone(), event: event.clone() })
                {
                    senders.spawn(sender.clone().drain(provider));
                }
            }
        }
    }
}

/// Compiles the Alerts that have changed.
fn refresh(hub: &Context, mut known: Filters) -> Filters {
    let all = hub.cache.all(GROUP, "Alert").into_iter();
    all.filter(|(key, _)| !hub.is_left_to_clusters(key))
        .filter_map(|(key, object)| {
            let filter = match known.remove(&key) {
                Some((revision, filter)) if revision == object.revision => filter,
                _ => Arc::new(Filter::compile(read(hub, &key)?)),
            };
            Some((key, (object.revision, filter)))
        })
        .collect()
}

/// The Provider of an Alert, if the Alert selects the event and may read it.
fn provider_for(hub: &Context, filter: &Filter, event: &kogge_notify::Event) -> Option<ObjectKey> {
    let namespace = &filter.alert.metadata.namespace;
    let provider = &filter.alert.spec.provider_ref;
    let sends = filter.selects(event) && hub.tenants.allows_reference(namespace, &event.namespace);
    sends.then(|| ObjectKey::new(GROUP, "Provider", namespace, &provider.name))
}

/// Whether the Provider receives this sort of event, and has not had the same one just now.
fn is_due(
    hub: &Context,
    provider: &ObjectKey,
    filter: &Filter,
    event: &kogge_notify::Event,
    duplicates: &mut Duplicates,
) -> bool {
    service(hub, provider).is_some_and(|service| {
        // A commit that fails again after a success must not stay green.
        service.accepts(event)
            && (service.sets_status() || duplicates.is_new(&filter.alert.metadata.uid, event))
    })
}

fn convert(event: Event, time: Timestamp) -> kogge_notify::Event {
    let details = event.for_alerts.unwrap_or_default();
    // Alerts select by namespace, so a ClusterStagedRollout counts as an object of the hub's own.
    let namespace = Some(event.about.namespace).filter(|it| !it.is_empty());
    kogge_notify::Event {
        api_version: event.api_version,
        kind: event.about.kind,
        namespace: namespace.unwrap_or_else(|| SYSTEM_NAMESPACE.to_owned()),
        name: event.about.name,
        uid: event.uid,
        resource_version: details.resource_version,
        labels: details.labels,
        annotations: details.annotations,
        metadata: details.metadata,
        is_error: event.warning,
        is_commit_status: details.is_commit_status,
        reason: event.reason.into_owned(),
        message: event.message,
        time,
    }
}
