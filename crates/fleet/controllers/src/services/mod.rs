//! Copies the EndpointSlices of exported Services to the clusters that import them.
//!
//! The key of a service is that of its ServiceImport, even if only an export exists. The works
//! controller places the derived Service of a hand-written import. In a cluster set, this controller
//! desires the import and its Service too. See docs/internals/services.md.
//!
//! Reading order: `sets`, `decide`, `slices` and `status` (pure); this file and `observe`;
//! `membership`, for the key of a Cluster; `watches` and the `index` of each cluster. `definitions`
//! is a controller of its own.

mod decide;
mod definitions;
mod index;
mod membership;
mod observe;
mod sets;
mod slices;
mod status;
mod watches;

use std::{collections::BTreeSet, sync::Mutex, time::Duration};

use kogge_api::{
    Condition, condition, find_condition,
    fleet::Cluster,
    services::{CLUSTER_SET, IMPORT},
    work::ResourceBinding,
};
use kogge_client::Error;
use kogge_engine::{
    bindings,
    cache::{Changed, Object},
    runner::{Controller, Requeue},
};
use kogge_model::{ObjectKey, locks, object};
use kogge_state::{
    context::Shared,
    kinds::{cluster_key, is_cluster, is_usage_only, is_withdrawn},
    policies::Policies,
    reports::{ReportEvent, Reports},
    services::{
        cluster_set, exports_and_imports, import_key, is_export_or_import, with_partial_status,
    },
    signals::{Signal, Wakes},
};
use serde_json::{Value, json};

pub use self::definitions::DefinitionsController;
use self::{
    decide::{Exporter, Observed, decide},
    watches::Watches,
};

/// The time between two checks of a service while the hub connects to an exporter.
const CONNECTING_INTERVAL: Duration = Duration::from_secs(1);

/// The time between two checks of a change that waits, and of a cluster that fails.
const WAITING_INTERVAL: Duration = Duration::from_secs(5);

const IMPORTED_KINDS: [&str; 3] = [IMPORT, "Service", "EndpointSlice"];

pub struct ServicesController {
    hub: Shared,
    policies: Policies,
    /// The services with an exporter or an importer. The hub may have no object for them.
    known: Mutex<BTreeSet<ObjectKey>>,
    /// The run for a Cluster plans services too, and an older plan must not replace a newer one.
    turn: Mutex<()>,
    reports: Reports,
    watches: Watches,
    dead_clusters: Mutex<BTreeSet<String>>,
    drained_clusters: Mutex<BTreeSet<String>>,
}

impl ServicesController {
    pub fn new(hub: Shared, policies: Policies, reports: Reports) -> Self {
        let watches = Watches::new(&hub, reports.clone());
        Self {
            hub,
            policies,
            known: Mutex::default(),
            turn: Mutex::default(),
            reports,
            watches,
            dead_clusters: Mutex::default(),
            drained_clusters: Mutex::default(),
        }
    }

    /// Replaces the works of a service on all clusters.
    fn desire(&self, key: &ObjectKey) -> Observed {
        let _turn = locks::lock(&self.turn);
        // A change during the observation must already find the key.
        locks::lock(&self.known).insert(key.clone());
        let (seen, members) = self.observe(key);
        let plan = decide(&seen);
        if plan.slices.is_empty() && plan.watched.is_empty() && !self.is_reported(key) {
            locks::lock(&self.known).remove(key);
        }
        let verdicts = members.iter().filter_map(|(name, member)| {
            Some((name.clone(), status::verdict(&seen, name, member)?))
        });
        self.watches.set(key, &plan.watched);
        self.hub.works.set_imported(key, plan.slices);
        self.hub.works.set_verdicts(key, verdicts.collect());
        seen
    }

    fn is_reported(&self, key: &ObjectKey) -> bool {
        let clusters = self.policies.clusters();
        clusters
            .iter()
            .filter_map(|it| self.reports.services(it.accepted()?))
            .any(|it| it.get(key).is_some())
    }

    /// All services, and the clusters in cluster sets.
    fn all_keys(&self) -> Vec<ObjectKey> {
        let mut keys = locks::lock(&self.known).clone();
        keys.extend(exports_and_imports(&self.hub.cache).iter().map(import_key));
        let clusters = self.policies.clusters();
        let members = clusters.iter().filter(|it| cluster_set(it).is_some());
        keys.into_iter().chain(members.map(|it| cluster_key(&it.name))).collect()
    }

    fn binding(&self, template: &ObjectKey) -> Option<ResourceBinding> {
        self.hub.cache.binding(template)
    }

    /// Whether an agent or another implementation writes a status on a cluster. The template then
    /// shows that.
    fn has_reported_status(&self, key: &ObjectKey) -> bool {
        let ResourceBinding { spec, status, .. } = self.binding(key).unwrap_or_default();
        let placed: Vec<&str> = spec.clusters.iter().map(|it| it.name.as_str()).collect();
        let clusters = self.policies.clusters();
        let partial = with_partial_status(&placed, &clusters, |it| self.reports.cannot_share(it));
        let mut reported = self.reports.object(key);
        reported.retain(|cluster, _| !partial.contains(&cluster.as_str()));
        let stored = status.aggregated_status.into_iter().map(|it| it.status);
        let is_set = |it: Value| it.as_object().is_some_and(|fields| !fields.is_empty());
        stored.chain(reported.into_values().map(|it| it.status)).flatten().any(is_set)
    }

    async fn write_status(&self, object: &Value, mut status: Value) -> Result<(), Error> {
        let key = ObjectKey::of(object);
        let api_version = object::text(object, "/apiVersion");
        if object["status"] == status || self.has_reported_status(&key) {
            return Ok(());
        }
        // A user's own definition may lack the conditions, as Karmada's ServiceImport does.
        let probe = json!({"apiVersion": api_version, "kind": key.kind, "status": status});
        if self.hub.written.with_defaults(&probe).is_err() {
            status["conditions"] = Value::Null;
        }
        self.hub.replace_status(api_version, &key, &status).await.map(drop)
    }
}

fn is_declared_dead(cluster: &Cluster) -> bool {
    find_condition(&cluster.status.conditions, condition::DEAD).is_some_and(Condition::is_true)
}

impl Wakes for ServicesController {
    fn woken_by(&self, signal: Signal<'_>) -> Vec<ObjectKey> {
        match signal {
            Signal::Report(ReportEvent::Service(key)) if key.is_namespace() => {
                let known = locks::lock(&self.known);
                known.iter().filter(|it| it.namespace == key.name).cloned().collect()
            }
            Signal::Report(ReportEvent::Service(key)) => vec![key.clone()],
            Signal::Report(ReportEvent::Object { cluster, key })
                if IMPORTED_KINDS.contains(&key.kind.as_str())
                    && self.failure(cluster, key).is_some() =>
            {
                vec![cluster_key(cluster)]
            }
            Signal::Selection { cause, .. } if is_cluster(cause) => {
                [self.all_keys(), vec![cause.clone()]].concat()
            }
            Signal::Report(ReportEvent::Importers) | Signal::Rendered | Signal::Limits => {
                self.all_keys()
            }
            _ => Vec::new(),
        }
    }
}

impl Controller for ServicesController {
    const NAME: &'static str = "services";
    const PAUSED_IN_RECOVERY: bool = true;
    // A rollout changes a slice many times in a row.
    const DEBOUNCE: Duration = Duration::from_millis(50);

    /// Records the dead and the drained clusters.
    fn index(&self, change: &Changed) -> Vec<ObjectKey> {
        if !is_cluster(&change.key) {
            return Vec::new();
        }
        let cluster = change.object.as_ref().and_then(Object::shared);
        let name = &change.key.name;
        let record = |all: &Mutex<BTreeSet<String>>, holds: fn(&Cluster) -> bool| {
            let mut all = locks::lock(all);
            if cluster.as_deref().is_some_and(holds) {
                all.insert(name.clone())
            } else {
                all.remove(name)
            }
        };
        let changes = [
            record(&self.dead_clusters, is_declared_dead),
            record(&self.drained_clusters, is_withdrawn),
        ];
        let has_changed =
            changes.contains(&true) || change.object.is_none() || change.previous.is_none();
        if !has_changed {
            return Vec::new();
        }
        [self.all_keys(), vec![change.key.clone()]].concat()
    }

    fn affected_keys(&self, change: &Changed) -> Vec<ObjectKey> {
        // A freeze or an acceptance may have begun or ended.
        if is_cluster(&change.key)
            && change.object.as_ref().is_some_and(|it| it.mentions(CLUSTER_SET))
            && !is_usage_only(change)
        {
            return if change.is_status_only() {
                vec![change.key.clone()]
            } else {
                self.all_keys()
            };
        }
        let own = std::slice::from_ref(&change.key);
        let keys = if bindings::is_binding(&change.key) { change.templates() } else { own };
        keys.iter().filter(|it| is_export_or_import(it)).map(import_key).collect()
    }

    async fn reconcile(&self, key: &ObjectKey) -> Result<Requeue, Error> {
        if is_cluster(key) {
            return self.reconcile_cluster(&key.name).await;
        }
        let seen = self.desire(key);
        // The statuses stay as they are during a restart of the hub or of an agent.
        let is_connecting = seen.exporters.values().any(|it| *it == Exporter::Connecting);
        if is_connecting || !self.hub.works.is_all_rendered() {
            return Ok(Some(CONNECTING_INTERVAL));
        }
        if let Some(export) = &seen.export {
            self.write_status(export, status::of_export(&seen, export)).await?;
        }
        if let Some(import) = &seen.import {
            self.write_status(import, status::of_import(&seen, import)).await?;
        }
        // The doubt about a death ends without an event.
        let mut living = seen.exporters.iter().filter(|(_, it)| **it != Exporter::Dead);
        let is_doubted = living.any(|(name, _)| self.is_declared_dead(name));
        Ok((is_doubted || seen.shares.values().any(|it| it.is_held)).then_some(WAITING_INTERVAL))
    }
}

#[cfg(test)]
mod tests;
