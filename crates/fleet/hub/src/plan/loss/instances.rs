//! The instances of Kustomizations and HelmReleases that run workloads. Nothing moves them.

use std::collections::{BTreeMap, BTreeSet};

use kogge_api::{
    flux::Instance,
    kind::{HELM_RELEASE, KUSTOMIZATION},
};
use kogge_engine::cache::Cache;
use kogge_model::{ObjectKey, object};
use kogge_plan::{Impact, Loss, Stranded};
use kogge_sync::inventory::Id;

use super::workloads::MAY_FAIL;
use crate::plan::reader::Reader;

/// By the key with the plain name: the clusters, and whether a loss is accepted.
pub(super) struct Instances(BTreeMap<ObjectKey, (BTreeSet<String>, bool)>);

impl Instances {
    pub fn read(cache: &Cache) -> Self {
        let mut all = BTreeMap::<_, (BTreeSet<String>, bool)>::new();
        for (key, stored) in
            [HELM_RELEASE, KUSTOMIZATION].iter().flat_map(|it| cache.all(it.group, it.name))
        {
            let value = stored.value();
            let mut ids = object::items(&value, "/status/inventory/entries")
                .iter()
                .filter_map(|it| Id::parse(object::text(it, "/id")));
            let has_pods = ids.any(|id| {
                id.kind != "DaemonSet"
                    && id.kind != "Job"
                    && object::pod_template_path(&id.group, &id.kind).is_some()
            });
            if let Some(instance) = Instance::of(&value).filter(|_| has_pods) {
                let entry =
                    all.entry(ObjectKey { name: instance.name.to_owned(), ..key }).or_default();
                entry.0.insert(instance.cluster.to_owned());
                entry.1 |= object::annotation(&value, MAY_FAIL) == Some("true");
            }
        }
        Self(all)
    }

    /// Adds those on the `lost` clusters. Returns whether the caller may not see one of them.
    pub fn describe(&self, reader: &Reader, lost: &BTreeSet<String>, loss: &mut Loss) -> bool {
        let mut hides_any = false;
        for (key, (clusters, may_fail)) in &self.0 {
            let Some(cluster) = clusters.intersection(lost).next() else { continue };
            let object = ObjectKey { name: format!("{}.{cluster}", key.name), ..key.clone() };
            let (impact, reason) = match (clusters.is_subset(lost), may_fail) {
                (false, _) => (Impact::Covered, "an instance never moves"),
                (true, accepted) => (
                    if *accepted { Impact::Accepted } else { Impact::Down },
                    "an instance never moves, and no other cluster has one",
                ),
            };
            if reader.may("get", &object) {
                loss.stranded.push(Stranded { object, impact, reason: reason.to_owned() });
            } else {
                hides_any = true;
            }
        }
        hides_any
    }
}
