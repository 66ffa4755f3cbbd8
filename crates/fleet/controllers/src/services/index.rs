//! The EndpointSlices of one cluster by service, in memory. A feed fills the index, and the index
//! enqueues the subscribed services that a change affects.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::{Arc, Mutex},
    time::Duration,
};

use kogge_apiserver::Resource;
use kogge_model::{ObjectKey, budget::Usage, locks, object};
use kogge_state::{reports::Reports, services::slice_key, works::endpoints::Sources};
use kogge_view::view::{Progress, Sink};
use serde_json::Value;
use tokio::time::Instant;

use super::{decide::Exporter, slices::Slice};

/// A shorter interruption changes no status. Agents need up to 10 s to open their tunnel again.
const PATIENCE: Duration = Duration::from_secs(15);

#[derive(Clone)]
pub(super) struct SliceIndex(Arc<Mutex<Inner>>);

struct Inner {
    reports: Reports,
    subscribed: BTreeSet<ObjectKey>,
    by_service: BTreeMap<ObjectKey, BTreeMap<ObjectKey, Slice>>,
    /// The service of each slice.
    services: BTreeMap<ObjectKey, ObjectKey>,
    stale: BTreeSet<ObjectKey>,
    usage: Usage,
    limit: usize,
    /// Whether a slice was left out since the last list began.
    has_omitted: bool,
    /// Set while the slices may be outdated or incomplete.
    interrupted: Option<Instant>,
    failure: Option<String>,
}

impl SliceIndex {
    /// `limit` is that of the cluster's slices in bytes, which its namespaces share.
    pub fn new(reports: Reports, limit: usize) -> Self {
        Self(Arc::new(Mutex::new(Inner {
            reports,
            subscribed: BTreeSet::new(),
            by_service: BTreeMap::new(),
            services: BTreeMap::new(),
            stale: BTreeSet::new(),
            usage: Usage::default(),
            limit,
            has_omitted: false,
            interrupted: Some(Instant::now()),
            failure: None,
        })))
    }

    /// A new subscriber is enqueued once, since it may have missed a change.
    pub fn subscribe(&self, service: &ObjectKey) {
        let mut inner = locks::lock(&self.0);
        if inner.subscribed.insert(service.clone()) {
            inner.notify(service);
        }
    }

    /// Returns whether other subscribers remain.
    pub fn unsubscribe(&self, service: &ObjectKey) -> bool {
        let mut inner = locks::lock(&self.0);
        inner.subscribed.remove(service);
        !inner.subscribed.is_empty()
    }

    pub fn exported(&self, service: &ObjectKey) -> Exporter {
        let inner = locks::lock(&self.0);
        let local = inner.slices(service).filter_map(|(_, slice)| match slice {
            Slice::Local(json) => Some(json.as_str()),
            Slice::Imported(_) | Slice::Omitted => None,
        });
        match inner.interrupted {
            None if inner.slices(service).any(|(_, it)| *it == Slice::Omitted) => {
                Exporter::Oversized(
                    "more EndpointSlices than the share of its namespace".to_owned(),
                )
            }
            None => Exporter::of(&local.collect::<Vec<_>>()),
            Some(since) if since.elapsed() < PATIENCE => Exporter::Connecting,
            Some(_) => Exporter::Silent(inner.failure.as_deref().unwrap_or("no answer").into()),
        }
    }

    /// The copies that the cluster has. `None` while they are not known.
    pub fn imported(&self, service: &ObjectKey) -> Option<Sources> {
        let inner = locks::lock(&self.0);
        let copies = inner.slices(service).filter_map(|(key, slice)| match slice {
            Slice::Local(_) | Slice::Omitted => None,
            Slice::Imported(source) => Some((key.clone(), source.clone())),
        });
        inner.interrupted.is_none().then(|| copies.collect())
    }
}

impl Inner {
    fn slices(&self, service: &ObjectKey) -> impl Iterator<Item = (&ObjectKey, &Slice)> {
        self.by_service.get(service).into_iter().flatten()
    }

    fn set(&mut self, key: &ObjectKey, mut now: Option<(ObjectKey, Slice)>) {
        self.stale.remove(key);
        let before = self.take(key);
        if let Some((_, slice @ Slice::Local(_))) = &mut now
            && !self.usage.admits(&key.namespace, self.limit)
        {
            *slice = Slice::Omitted;
            self.has_omitted = true;
        }
        if before != now && self.interrupted.is_none() {
            before.iter().chain(&now).for_each(|(service, _)| self.notify(service));
        }
        if let Some((service, slice)) = now {
            self.usage.add(&key.namespace, key.name.len() + slice.bytes());
            self.services.insert(key.clone(), service.clone());
            self.by_service.entry(service).or_default().insert(key.clone(), slice);
        }
    }

    fn take(&mut self, key: &ObjectKey) -> Option<(ObjectKey, Slice)> {
        let service = self.services.remove(key)?;
        let slices = self.by_service.get_mut(&service)?;
        let slice = slices.remove(key)?;
        if slices.is_empty() {
            self.by_service.remove(&service);
        }
        self.usage.subtract(&key.namespace, key.name.len() + slice.bytes());
        Some((service, slice))
    }

    fn set_live(&mut self, is_live: bool) {
        if self.interrupted.is_none() != is_live {
            self.interrupted = (!is_live).then(Instant::now);
            self.failure = None;
            for service in &self.subscribed {
                self.notify(service);
            }
        }
    }

    fn notify(&self, service: &ObjectKey) {
        if self.subscribed.contains(service) {
            self.reports.notify_service(service);
        }
    }
}

/// The items of a list have no kind.
fn key_of(slice: &Value) -> ObjectKey {
    slice_key(object::namespace(slice), object::name(slice))
}

impl Sink for SliceIndex {
    fn convert(object: Value, _: &Resource, _: &str) -> Option<Value> {
        kogge_model::names::dns_subdomain(object::name(&object)).is_ok().then_some(object)
    }

    fn upsert(&self, object: &Value) -> usize {
        let mut inner = locks::lock(&self.0);
        inner.set(&key_of(object), Slice::read(object));
        inner.usage.total()
    }

    fn remove(&self, object: &Value) {
        locks::lock(&self.0).set(&key_of(object), None);
    }

    fn mark_stale(&self) {
        let mut inner = locks::lock(&self.0);
        inner.set_live(false);
        inner.has_omitted = false;
        inner.stale = inner.services.keys().cloned().collect();
    }

    fn remove_stale(&self) {
        let mut inner = locks::lock(&self.0);
        while let Some(key) = inner.stale.pop_first() {
            inner.take(&key);
        }
    }

    fn needs_list(&self) -> bool {
        let inner = locks::lock(&self.0);
        inner.has_omitted && inner.usage.has_space(inner.limit)
    }

    fn report(&self, progress: Progress) {
        let mut inner = locks::lock(&self.0);
        inner.set_live(matches!(progress, Progress::Live));
        if let Progress::Outdated(why) | Progress::Missing(why) = progress {
            inner.failure = Some(why);
        }
    }
}

#[cfg(test)]
mod tests {
    use kogge_api::services::{GROUP, IMPORT};
    use kogge_model::well_known::SERVICE_NAME_LABEL;
    use serde_json::json;

    use super::*;

    #[test]
    fn namespace_with_too_many_slices_leaves_space_for_the_others() {
        const LIMIT: usize = 64 << 10;
        let index = SliceIndex::new(Reports::new().0, LIMIT);
        let add = |namespace: &str, number: usize| {
            let labels = json!({SERVICE_NAME_LABEL: "web"});
            let ports = vec![json!({"name": "http", "port": 80}); 100];
            index.upsert(&json!({"addressType": "IPv4", "ports": ports,
                "metadata": {"name": format!("s{number}"), "namespace": namespace, "labels": labels}}))
        };
        for number in 0..100 {
            add("ads", number);
        }
        assert!(add("shop", 0) <= LIMIT);
        index.report(Progress::Live);
        let exported = |namespace| index.exported(&ObjectKey::new(GROUP, IMPORT, namespace, "web"));
        assert!(matches!(exported("ads"), Exporter::Oversized(_)));
        assert_eq!(exported("shop").slices().len(), 1);

        assert!(!index.needs_list());
        for number in 0..99 {
            index.remove(&json!({"metadata": {"name": format!("s{number}"), "namespace": "ads"}}));
        }
        assert!(index.needs_list());
        index.mark_stale();
        add("ads", 99);
        index.report(Progress::Live);
        assert!(!index.needs_list() && exported("ads").slices().len() == 1);
    }
}
