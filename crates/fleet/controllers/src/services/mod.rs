//! Copies the EndpointSlices of exported Services to the clusters that import them.
//!
//! The key of a service is that of its ServiceImport, even if only the export exists. The works
//! controller places the derived Service. See docs/internals/works.md.
//!
//! Reading order: `decide`, `slices` and `status` (pure); this file; `watches` and the `index` of
//! each cluster. `definitions` is a controller of its own.

mod decide;
mod definitions;
mod index;
mod slices;
mod status;
mod watches;

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Mutex,
    time::Duration,
};

use kogge_api::{
    condition, find_condition, fleet::Cluster, reason, services::EXPORT, work::ResourceBinding,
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
    kinds::{cluster_key, is_cluster, is_withdrawn},
    reports::{ReportEvent, Reports},
    services::{exports_and_imports, import_key, is_export_or_import},
    signals::{Signal, Wakes},
};
use serde_json::{Value, json};

pub use self::definitions::DefinitionsController;
use self::{
    decide::{Exporter, Importer, Observed, decide},
    watches::Watches,
};

/// The time between two checks of a service while the hub connects to an exporter.
const CONNECTING_INTERVAL: Duration = Duration::from_secs(1);

pub struct ServicesController {
    hub: Shared,
    reports: Reports,
    watches: Watches,
    dead_clusters: Mutex<BTreeSet<String>>,
    drained_clusters: Mutex<BTreeSet<String>>,
}

impl ServicesController {
    pub fn new(hub: Shared, reports: Reports) -> Self {
        let watches = Watches::new(&hub, reports.clone());
        Self {
            hub,
            reports,
            watches,
            dead_clusters: Mutex::default(),
            drained_clusters: Mutex::default(),
        }
    }

    fn observe(&self, key: &ObjectKey) -> Observed {
        let export_key = ObjectKey { kind: EXPORT.to_owned(), ..key.clone() };
        Observed {
            export: self.hub.cache.value(&export_key),
            import: self.hub.cache.value(key),
            exporters: self.exporters(&export_key),
            drained: locks::lock(&self.drained_clusters).clone(),
            importers: self.importers(key),
            now: (self.hub.now)(),
        }
    }

    /// A cluster from which failover moves the export counts until its old copy ends.
    fn exporters(&self, export: &ObjectKey) -> BTreeMap<String, Exporter> {
        let Some(ResourceBinding { spec, .. }) = self.binding(export) else {
            return BTreeMap::new();
        };
        let leaving = spec.graceful_eviction_tasks.iter().filter(|it| it.keeps_place());
        let names =
            spec.clusters.iter().map(|it| &it.name).chain(leaving.map(|it| &it.from_cluster));
        let state = |name: &str| match self.watches.get(name) {
            _ if locks::lock(&self.dead_clusters).contains(name) => Exporter::Dead,
            Some(index) => index.exported(&import_key(export)),
            None => Exporter::Connecting,
        };
        let in_fleet = names.filter(|it| self.hub.cache.get(&cluster_key(it)).is_some());
        in_fleet.map(|it| (it.clone(), state(it))).collect()
    }

    fn importers(&self, import: &ObjectKey) -> BTreeMap<String, Importer> {
        let works = &self.hub.works;
        let suspension = self.binding(import).and_then(|it| it.spec.suspension);
        let all = works.importers(import).into_iter().map(|(name, mode)| {
            let importer = Importer {
                mode,
                accepts_slices: self.reports.accepts_slices(&name),
                is_suspended: suspension.as_ref().is_some_and(|it| it.holds(&name)),
                desired: works.imported(&name, import),
                is_complete: works.is_complete(&name),
                listed: self.watches.get(&name).and_then(|it| it.imported(import)),
            };
            (name, importer)
        });
        all.collect()
    }

    fn binding(&self, template: &ObjectKey) -> Option<ResourceBinding> {
        self.hub.cache.binding(template)
    }

    /// Whether another implementation writes a status on a cluster. The template then shows that.
    fn has_reported_status(&self, key: &ObjectKey) -> bool {
        let stored = self.binding(key).into_iter().flat_map(|it| it.status.aggregated_status);
        let reported = self.reports.object(key).into_values().map(|it| it.status);
        let is_set = |it: Value| it.as_object().is_some_and(|fields| !fields.is_empty());
        stored.map(|it| it.status).chain(reported).flatten().any(is_set)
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

/// A hub that is cut off takes every cluster for dead, although they may still reach each other.
fn is_dead(cluster: &Cluster) -> bool {
    let holds = |kind| find_condition(&cluster.status.conditions, kind).filter(|it| it.is_true());
    holds(condition::DEAD).is_some()
        && holds(condition::FAILOVER_HELD).is_none_or(|it| it.reason != reason::HUB_CUT_OFF)
}

impl Wakes for ServicesController {
    fn woken_by(&self, signal: Signal<'_>) -> Vec<ObjectKey> {
        match signal {
            Signal::Report(ReportEvent::Service(import)) => vec![import.clone()],
            Signal::Report(ReportEvent::Importers) | Signal::Rendered => {
                exports_and_imports(&self.hub.cache).iter().map(import_key).collect()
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
        let changes =
            [record(&self.dead_clusters, is_dead), record(&self.drained_clusters, is_withdrawn)];
        let has_changed =
            changes.contains(&true) || change.object.is_none() || change.previous.is_none();
        if !has_changed {
            return Vec::new();
        }
        exports_and_imports(&self.hub.cache).iter().map(import_key).collect()
    }

    fn affected_keys(&self, change: &Changed) -> Vec<ObjectKey> {
        let own = std::slice::from_ref(&change.key);
        let keys = if bindings::is_binding(&change.key) { change.templates() } else { own };
        keys.iter().filter(|it| is_export_or_import(it)).map(import_key).collect()
    }

    async fn reconcile(&self, key: &ObjectKey) -> Result<Requeue, Error> {
        let seen = self.observe(key);
        let plan = decide(&seen);
        self.watches.set(key, &plan.watched);
        self.hub.works.set_imported(key, plan.slices);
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
        Ok(None)
    }
}

#[cfg(test)]
mod tests;
