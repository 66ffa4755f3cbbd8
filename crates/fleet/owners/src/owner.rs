//! The part that Kustomizations and HelmReleases have in common, as a type.

use std::collections::BTreeSet;

use jiff::Timestamp;
use kogge_api::{
    Condition, ConditionStatus, ObjectMeta, condition, find_condition,
    flux::{
        Applied, ClusterLabels, HealthCheckExpr, Instance, Inventory, InventoryEntry, OpenRequest,
        StageRun, Switch,
    },
    kind::{GIT_REPOSITORY, HELM_RELEASE, KUSTOMIZATION},
};
use kogge_engine::cache::Cache;
use kogge_model::{
    ObjectKey,
    well_known::{APPROVE_DELETIONS, REQUESTED_AT},
};
use kogge_sync::inventory;
use serde::Deserialize;
use serde_json::Value;

use crate::{lineage, place::Place};

#[derive(Clone, Debug)]
pub struct Owner {
    pub key: ObjectKey,
    pub place: Place,
    pub metadata: ObjectMeta,
    pub spec: OwnerSpec,
    pub status: OwnerStatus,
    /// The whole object, for policies, events and the fields of one kind.
    pub stored: Value,
}

#[derive(Clone, Debug, Default, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct OwnerSpec {
    pub suspend: bool,
    pub interval: String,
    target_namespace: String,
    depends_on: Vec<Reference>,
    #[serde(alias = "chartRef")]
    source_ref: Option<Reference>,
    chart: ChartTemplate,
}

#[derive(Clone, Debug, Default, Deserialize)]
#[serde(default)]
struct ChartTemplate {
    spec: ChartSpec,
}

#[derive(Clone, Debug, Default, Deserialize)]
#[serde(rename_all = "camelCase", default)]
struct ChartSpec {
    source_ref: Option<Reference>,
}

#[derive(Clone, Debug, Default, Deserialize)]
#[serde(default)]
struct Reference {
    kind: String,
    name: String,
    namespace: String,
}

#[derive(Clone, Debug, Default, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct OwnerStatus {
    pub observed_generation: i64,
    pub conditions: Vec<Condition>,
    pub last_applied_revision: String,
    pub last_attempted_revision: String,
    pub inventory: Option<Inventory>,
    pub leftovers: Option<Inventory>,
    pub cluster_labels: Option<ClusterLabels>,
    pub applied: Option<Applied>,
    pub open_request: Option<OpenRequest>,
    pub last_handled_reconcile_at: String,
    pub stage: Option<StageRun>,
    pub switch: Option<Switch>,
    pub sync: Option<Box<kogge_api::flux::SyncStatus>>,
    /// The newest is the first.
    pub history: Vec<ReleaseVersion>,
}

/// An entry in the history of a HelmRelease. The entries of a Kustomization have neither field.
#[derive(Clone, Debug, Default, Deserialize)]
#[serde(default)]
pub struct ReleaseVersion {
    pub version: i64,
    /// Helm's word, such as `deployed` or `failed`.
    pub status: String,
}

impl ReleaseVersion {
    pub fn is_deployed(&self) -> bool {
        self.status == "deployed"
    }
}

/// Whether an object is a Kustomization or a HelmRelease.
pub fn is_owner(key: &ObjectKey) -> bool {
    KUSTOMIZATION.matches(key) || HELM_RELEASE.matches(key)
}

impl Owner {
    /// The API server has checked the types of these fields. If one is unreadable all the same, the owner
    /// counts as one that has never run, which makes others leave their data. It keeps its inventory, or its
    /// deletion would seem to cost nothing.
    pub fn of(stored: Value) -> Self {
        let only_inventory = |_| OwnerStatus {
            inventory: Inventory::deserialize(&stored["status"]["inventory"]).ok(),
            ..OwnerStatus::default()
        };
        Self {
            key: ObjectKey::of(&stored),
            place: Place::of(&stored),
            metadata: ObjectMeta::deserialize(&stored["metadata"]).unwrap_or_default(),
            spec: OwnerSpec::deserialize(&stored["spec"]).unwrap_or_default(),
            status: OwnerStatus::deserialize(&stored["status"]).unwrap_or_else(only_inventory),
            stored,
        }
    }

    pub fn find(cache: &Cache, key: &ObjectKey) -> Option<Self> {
        cache.unmanaged(key).map(Self::of)
    }

    /// The parent of an instance that a policy has made.
    pub fn parent(&self, cache: &Cache) -> Option<Self> {
        Self::find(cache, &lineage::parent_of(&self.stored)?)
    }

    /// All owners that write to a place.
    pub fn all_at(cache: &Cache, place: &Place) -> Vec<Self> {
        let all = [KUSTOMIZATION, HELM_RELEASE].map(|it| place.owners(cache, it)).concat();
        all.iter().map(|(_, stored)| Self::of(stored.unmanaged())).collect()
    }

    pub fn is_release(&self) -> bool {
        HELM_RELEASE.matches(&self.key)
    }

    pub fn is_deleting(&self) -> bool {
        self.metadata.deletion_timestamp.is_some()
    }

    pub fn instance(&self) -> Option<Instance<'_>> {
        Instance::of_metadata(&self.metadata)
    }

    /// The namespace of the object that a user has written.
    pub fn home(&self) -> &str {
        self.instance().map_or(&self.metadata.namespace, |it| it.home)
    }

    /// Whether a user has approved all its deletions.
    pub fn is_approved(&self) -> bool {
        self.annotation(APPROVE_DELETIONS) == Some("true")
    }

    pub fn annotation(&self, name: &str) -> Option<&str> {
        self.metadata.annotations.get(name).map(String::as_str)
    }

    /// The user's request for a run, if that is still open.
    pub fn new_run_request(&self) -> Option<&str> {
        let handled = &self.status.last_handled_reconcile_at;
        self.annotation(REQUESTED_AT).filter(|request| request != handled)
    }

    pub fn condition(&self, kind: &str) -> Option<&Condition> {
        find_condition(&self.status.conditions, kind)
    }

    /// Empty before the first report.
    pub fn ready_reason(&self) -> &str {
        self.condition(condition::READY).map_or("", |it| &it.reason)
    }

    /// The time since which `Ready` is false.
    pub fn unready_since(&self) -> Option<Timestamp> {
        let ready = self.condition(condition::READY)?;
        ready.last_transition_time.filter(|_| ready.status == ConditionStatus::False)
    }

    pub fn entries(&self) -> &[InventoryEntry] {
        self.status.inventory.as_ref().map_or(&[], |it| &it.entries)
    }

    /// The objects in its inventory.
    pub fn objects(&self) -> impl Iterator<Item = ObjectKey> + '_ {
        self.entries().iter().filter_map(inventory::key)
    }

    /// The namespace of the objects that name none. `None` for a Kustomization without `targetNamespace`,
    /// whose objects may be anywhere.
    pub fn target_namespace(&self) -> Option<&str> {
        let named = Some(self.spec.target_namespace.as_str()).filter(|name| !name.is_empty());
        named.or_else(|| self.is_release().then(|| self.home()))
    }

    /// `spec.healthCheckExprs`. It is read apart, so that a wrong rule cannot hide a suspension.
    pub fn health_rules(&self) -> Vec<HealthCheckExpr> {
        Vec::deserialize(&self.stored["spec"]["healthCheckExprs"]).unwrap_or_default()
    }

    /// The source of its directory or its chart.
    pub fn source(&self) -> Option<ObjectKey> {
        let Reference { kind, name, namespace } =
            self.spec.source_ref.as_ref().or(self.spec.chart.spec.source_ref.as_ref())?;
        let namespace = if namespace.is_empty() { &self.key.namespace } else { namespace };
        Some(ObjectKey::new(GIT_REPOSITORY.group, kind, namespace, name))
    }

    /// The owners that `spec.dependsOn` names.
    pub fn dependencies(&self) -> BTreeSet<ObjectKey> {
        let key = |Reference { name, namespace, .. }: &Reference| {
            let namespace = if namespace.is_empty() { &self.key.namespace } else { namespace };
            ObjectKey::new(&self.key.group, &self.key.kind, namespace, name)
        };
        self.spec.depends_on.iter().map(key).collect()
    }

    /// Whether its spec has changed since it has last written all its objects.
    pub fn has_new_spec(&self) -> bool {
        let applied = self.status.applied.as_ref();
        applied.map_or(self.status.observed_generation, |last| last.generation)
            != self.metadata.generation
    }

    /// Whether it has written all its objects once. They need not be healthy.
    pub fn has_run(&self) -> bool {
        self.status.applied.is_some() || self.has_run_without_record()
    }

    /// Whether Flux or an earlier version of kogge has run it, which kept no `status.applied`.
    pub fn has_run_without_record(&self) -> bool {
        let has_run = if self.is_release() {
            self.status.history.iter().any(|old| old.is_deployed() || old.status == "superseded")
        } else {
            !self.status.last_applied_revision.is_empty() || self.condition("Healthy").is_some()
        };
        has_run && self.status.applied.is_none()
    }
}
