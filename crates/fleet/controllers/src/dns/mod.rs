//! Keeps a DNSEndpoint for each name that an object asks for, and a DNSName with the reasons.
//!
//! The rules are in `kogge_dns`. A key is one name with all its claims. `observe` reads them, and
//! `needs` the templates behind them. `waits` serves the controllers that stop pods.

mod needs;
mod observe;
pub(crate) mod waits;

use std::{collections::BTreeSet, sync::Mutex, time::Duration};

use kogge_api::{
    dns::{DnsName, ENDPOINT, KIND},
    tenant,
};
use kogge_client::{Error, encode};
use kogge_dns::{
    decide::{Effect, decide},
    delivery::is_refused,
    settings::{NAMES, published_by},
};
use kogge_engine::{
    bindings,
    cache::Changed,
    events::Event,
    links::Links,
    runner::{Controller, Requeue},
};
use kogge_model::{
    ObjectKey, Resource, locks, object,
    well_known::{CLUSTER_LABEL, SYSTEM_NAMESPACE},
};
use kogge_state::{
    context::Shared,
    kinds::{is_cluster, is_usage_only},
    policies::Policies,
    reports::{ReportEvent, Reports},
    signals::{Signal, Wakes},
};
use serde_json::{Value, json};

use self::observe::Reading;

const TARGETS_CHANGED: &str = "TargetsChanged";

/// The time between two checks while a name waits for something that sends no event.
const CHECK: Duration = Duration::from_secs(1);
/// Finds the changes of works, sources and pods' labels, and the Events of external-dns.
const RESYNC: Duration = Duration::from_secs(30);

pub struct DnsController {
    hub: Shared,
    policies: Policies,
    reports: Reports,
    /// The names in each template, DNSName and DNSEndpoint.
    mentions: Mutex<Links>,
    /// The objects that each name's last decision has read.
    inputs: Mutex<Links>,
}

fn key(name: &str) -> ObjectKey {
    KIND.key("", name)
}

/// Stands for the clusters, the TenantPolicies and the CRD, which all names read.
fn fleet() -> ObjectKey {
    ObjectKey::default()
}

impl DnsController {
    pub fn new(hub: Shared, policies: Policies, reports: Reports) -> Self {
        Self { hub, policies, reports, mentions: Mutex::default(), inputs: Mutex::default() }
    }

    async fn apply(&self, effect: Effect) -> Result<(), Error> {
        match effect {
            Effect::DeleteName(key) => {
                self.hub.delete(&KIND.resource(), &key.namespace, &key.name).await
            }
            Effect::WriteName(name) => self.write_name(&name).await,
            Effect::WriteEndpoint(endpoint) => {
                self.hub.ensure_system_namespace().await?;
                self.write(&ENDPOINT.resource(), &endpoint).await.map(drop)
            }
            Effect::DeleteEndpoint(key) => {
                self.hub.delete(&ENDPOINT.resource(), &key.namespace, &key.name).await
            }
        }
    }

    async fn write_name(&self, name: &DnsName) -> Result<(), Error> {
        let key = KIND.key(&name.metadata.namespace, &name.metadata.name);
        let before = self.hub.cache.shared::<DnsName>(&key).unwrap_or_default();
        let written = self.write(&KIND.resource(), &json!(name)).await?;
        if before.status.points_to != name.status.points_to {
            let message = format!("{} points to {}", name.spec.name, name.status.points_to);
            self.hub.events.record(Event::about(&written, false, TARGETS_CHANGED, message));
        }
        Ok(())
    }

    /// Returns when the cache has the write, since the next decision starts from it.
    async fn write(&self, resource: &Resource, wanted: &Value) -> Result<Value, Error> {
        let written = match object::resource_version(wanted) {
            "" => self.hub.client.create(resource, wanted).await?,
            _ => self.hub.client.update(resource, wanted).await?,
        };
        self.hub.revisions.reached(&written).await;
        Ok(written)
    }

    /// The hub's own Events about a DNSEndpoint. The cache has no Events.
    async fn events_of(&self, endpoint: &Value) -> Result<Value, Error> {
        let path = Resource::events().path(SYSTEM_NAMESPACE, None);
        let labels = encode(&format!("!{CLUSTER_LABEL}"));
        let fields = encode(&format!("involvedObject.uid={}", object::uid(endpoint)));
        let path = format!("{path}?labelSelector={labels}&fieldSelector={fields}");
        Ok(serde_json::from_str(&self.hub.client.raw(&path).await?).unwrap_or_default())
    }

    /// Returns whether any input is new. Its change may have come just before this call.
    fn record_inputs(&self, key: &ObjectKey, mut read: BTreeSet<ObjectKey>) -> bool {
        if !read.is_empty() {
            read.insert(fleet());
        }
        let read = Vec::from_iter(read);
        let mut inputs = locks::lock(&self.inputs);
        let has_changed = inputs.targets(key) != read;
        inputs.set(key, read);
        has_changed
    }
}

impl Wakes for DnsController {
    fn woken_by(&self, signal: Signal<'_>) -> Vec<ObjectKey> {
        match signal {
            Signal::Report(ReportEvent::DnsName(name)) => vec![key(name)],
            _ => Vec::new(),
        }
    }
}

impl Controller for DnsController {
    const NAME: &'static str = "dns";
    const PAUSED_IN_RECOVERY: bool = true;
    const DEBOUNCE: Duration = Duration::from_millis(100);

    fn index(&self, change: &Changed) -> Vec<ObjectKey> {
        let is_record = KIND.matches(&change.key) || ENDPOINT.matches(&change.key);
        if !is_record && !kogge_dns::settings::may_have_names(&change.key.group, &change.key.kind) {
            return Vec::new();
        }
        let stored = change.object.as_ref().filter(|it| is_record || it.mentions(NAMES));
        let names: Vec<ObjectKey> = match stored.and_then(|_| change.value()) {
            Some(name) if KIND.matches(&change.key) => vec![key(object::text(name, "/spec/name"))],
            other => other.into_iter().flat_map(published_by).map(|it| key(&it)).collect(),
        };
        let mut mentions = locks::lock(&self.mentions);
        let affected = [mentions.targets(&change.key), &names].concat();
        mentions.set(&change.key, names);
        affected
    }

    fn affected_keys(&self, change: &Changed) -> Vec<ObjectKey> {
        let inputs = locks::lock(&self.inputs);
        let all = fleet();
        let key = &change.key;
        if inputs.referrers(&all).next().is_none() {
            return Vec::new();
        }
        let concerns_all = is_cluster(key) && !is_usage_only(change)
            || tenant::KIND.matches(key)
            || key.name == ENDPOINT.qualified_plural();
        let changed = if bindings::is_binding(key) && !change.is_status_only() {
            change.templates()
        } else {
            std::slice::from_ref(if concerns_all { &all } else { key })
        };
        changed.iter().flat_map(|it| inputs.referrers(it)).cloned().collect()
    }

    async fn reconcile(&self, key: &ObjectKey) -> Result<Requeue, Error> {
        // A template's clusters are those with its work. By then all stored objects are indexed too.
        if !self.hub.works.is_all_rendered() {
            return Ok(Some(CHECK));
        }
        let mentions: Vec<_> = locks::lock(&self.mentions).referrers(key).cloned().collect();
        let mut reading = Reading::new(&self.hub, &self.reports, &key.name);
        let mut seen = reading.observe(&mentions, &self.policies.clusters());
        let is_in_use = !reading.inputs.is_empty();
        let is_unsettled = self.record_inputs(key, reading.inputs) || reading.is_waiting;
        if let Some(endpoint) = &seen.endpoint {
            let events = self.events_of(endpoint).await?;
            seen.is_refused = is_refused(object::items(&events, "/items"), seen.now);
        }
        let plan = decide(&seen);
        for effect in plan.effects {
            self.apply(effect).await?;
        }
        let longest = if is_unsettled { CHECK } else { RESYNC };
        let next = plan.next_check.map_or(longest, |it| it.duration_since(seen.now).unsigned_abs());
        Ok(is_in_use.then_some(next.min(longest)))
    }
}
