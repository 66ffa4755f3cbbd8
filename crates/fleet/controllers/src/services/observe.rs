//! Gathers the exporters and importers of one service.

use std::collections::{BTreeMap, BTreeSet};

use kogge_agent::link::Mode;
use kogge_api::{fleet::SyncMode, kind::CLUSTER, work::ResourceBinding};
use kogge_dns::contact::{self, Contact};
use kogge_model::{ObjectKey, locks};
use kogge_placement::{Cluster, trust::Requester};
use kogge_state::{
    kinds::{cluster_key, stored_cluster},
    services::{cluster_set, export_key},
};
use kogge_sync::gate::{self, Change};

use super::{
    ServicesController,
    decide::{Exporter, Importer, Observed},
    sets::{self, Member, Members, Reporting, Selection},
};

impl ServicesController {
    pub(super) fn observe(&self, key: &ObjectKey) -> (Observed, Members) {
        let export = export_key(key);
        let placed = self.placed_exporters(&export);
        let written = self.hub.works.importers(key).into_iter();
        let binding = self.binding(key);
        let suspension = binding.as_ref().and_then(|it| it.spec.suspension.as_ref());
        let importers = written.map(|(name, mode)| {
            let is_suspended = suspension.is_some_and(|it| it.holds(&name));
            let importer = Importer { is_suspended, ..self.importer(key, &name, mode) };
            (name, importer)
        });
        let mut seen = Observed {
            key: key.clone(),
            export: self.hub.cache.value(&export),
            import: self.hub.cache.value(key),
            exporters: placed.iter().map(|it| (it.clone(), self.exporter(key, it))).collect(),
            placed,
            shares: BTreeMap::new(),
            drained: locks::lock(&self.drained_clusters).clone(),
            importers: importers.collect(),
            now: (self.hub.now)(),
        };
        let members = self.members(&seen, binding.as_ref());
        seen.shares = sets::decide(&members);
        for (name, share) in &seen.shares {
            for source in share.sources.keys() {
                seen.exporters.entry(source.clone()).or_insert_with(|| self.exporter(key, source));
            }
            if share.import.is_some() && !seen.importers.contains_key(name) {
                let importer = self.importer(key, name, Mode::Abort);
                seen.importers.insert(name.clone(), Importer { is_automatic: true, ..importer });
            }
        }
        (seen, members)
    }

    /// A cluster from which failover moves the export counts until its old copy ends.
    fn placed_exporters(&self, export: &ObjectKey) -> BTreeSet<String> {
        let Some(ResourceBinding { spec, .. }) = self.binding(export) else {
            return BTreeSet::new();
        };
        let leaving = spec.graceful_eviction_tasks.iter().filter(|it| it.keeps_place());
        let names =
            spec.clusters.iter().map(|it| &it.name).chain(leaving.map(|it| &it.from_cluster));
        names.filter(|it| self.hub.cache.get(&cluster_key(it)).is_some()).cloned().collect()
    }

    /// By the rule for names in DNS. A hub that is or was just cut off takes clusters for dead that may
    /// still reach each other.
    fn is_dead(&self, name: &str) -> bool {
        let cache = &self.hub.cache;
        self.is_declared_dead(name)
            && stored_cluster(cache, name).is_some_and(|it| {
                contact::of(&it, &cache.shared_all(CLUSTER), (self.hub.now)()) == Contact::Dead
            })
    }

    pub(super) fn is_declared_dead(&self, name: &str) -> bool {
        locks::lock(&self.dead_clusters).contains(name)
    }

    fn exporter(&self, import: &ObjectKey, name: &str) -> Exporter {
        match self.watches.get(name) {
            _ if self.is_dead(name) => Exporter::Dead,
            Some(index) => index.exported(import),
            None => Exporter::Connecting,
        }
    }

    fn importer(&self, import: &ObjectKey, name: &str, mode: Mode) -> Importer {
        Importer {
            mode,
            accepts_slices: self.reports.accepts_slices(name),
            desired: self.hub.works.imported(name, import),
            is_complete: self.hub.works.is_complete(name),
            listed: self.watches.get(name).and_then(|it| it.imported(import)),
            ..Importer::default()
        }
    }

    /// `binding` is that of the hand-written import.
    fn members(&self, seen: &Observed, binding: Option<&ResourceBinding>) -> Members {
        let ObjectKey { namespace, name: service, .. } = &seen.key;
        let mut limits = self.hub.tenants.limits_in(namespace);
        for stored in seen.export.iter().chain(&seen.import) {
            limits.0.extend(self.hub.tenants.limits_without_exemption(stored).0);
        }
        // Only a cluster-wide policy places an export in a reserved namespace.
        let is_placed = !seen.placed.is_empty();
        let requester = if is_placed { Requester::Placed } else { Requester::Cluster }(namespace);
        let member = |cluster: &Cluster| {
            let set = cluster_set(cluster)?.to_owned();
            let name = &cluster.name;
            let standing = self.hub.standing(name).about([&seen.key]);
            let (mut reporting, report) = self.report(cluster);
            if reporting == Reporting::Current && report.may_omit(&seen.key) {
                reporting = Reporting::Failing;
            }
            let exclusion = |requester| self.policies.exclusion(cluster, requester, &limits);
            let exporter = seen.exporters.get(name);
            let lacks_agent = stored_cluster(&self.hub.cache, name)
                .is_some_and(|it| it.spec.sync_mode == SyncMode::Pull && it.spec.id.is_empty());
            let member = Member {
                set,
                reporting,
                found: report
                    .namespaces
                    .get(namespace)
                    .map(|it| it.get(service).cloned().unwrap_or_default()),
                last: self.hub.works.shared_import(name, &seen.key),
                refusal: exclusion(requester).map(|it| it.describe(name)),
                keeps_importers: exclusion(Requester::Placed(namespace)).is_none(),
                selection: self.selection(seen, binding, cluster),
                is_placed: exporter
                    .is_some_and(|it| *it == Exporter::Connecting || !it.slices().is_empty()),
                is_dead: lacks_agent || self.is_dead(name),
                is_closed: gate::decide(&standing, Change::Version).is_err(),
            };
            Some((name.clone(), member))
        };
        self.policies.clusters().iter().filter_map(member).collect()
    }

    /// A hand-written import has an effect only on the sets in which a policy places it.
    fn selection(
        &self,
        seen: &Observed,
        binding: Option<&ResourceBinding>,
        cluster: &Cluster,
    ) -> Selection {
        let name = &cluster.name;
        let is_peer = |other: &str| {
            self.policies.cluster(other).is_some_and(|it| cluster_set(&it) == cluster_set(cluster))
        };
        let spec = binding.map(|it| &it.spec);
        match spec.filter(|spec| spec.clusters.iter().any(|it| is_peer(&it.name))) {
            _ if seen.import.is_none() || seen.importers.contains_key(name) => Selection::Open,
            Some(spec) if !spec.is_placed_on(name) => Selection::Excluded,
            None if self.hub.works.is_all_rendered() => Selection::Open,
            _ => Selection::Pending,
        }
    }
}
