//! Bindings that the hub does not store: those of dependencies, and second names of stored ones.

use std::collections::{BTreeMap, BTreeSet};

use kogge_agent::link::{NoticeKind, Outcome};
use kogge_api::{
    condition::FULLY_APPLIED,
    kind::BINDING,
    work::{
        AggregatedStatusItem, BindingSpec, Dependent, ObjectReference, ResourceBinding,
        TargetCluster,
    },
};
use kogge_engine::bindings;
use kogge_model::{ObjectKey, object};
use kogge_state::{interpreters, templates};
use kogge_sync::gate::Wait;
use serde_json::{Value, json};

use super::Records;

pub(super) struct Computed {
    pub object: Value,
    pub template: ObjectKey,
    /// The settings in which the policies of its dependents differ.
    pub conflicts: Vec<&'static str>,
}

impl Records {
    /// `None` if the binding is stored, or if no cluster has its template.
    pub(super) fn unstored_binding(&self, key: &ObjectKey) -> Option<Computed> {
        if self.cache.get(key).is_some() {
            return None;
        }
        let template = self.template_of(key)?;
        let (mut object, conflicts) = match self.cache.stored_binding(&template) {
            // Karmada's name lacks the group.
            Some(stored) => (stored.value(), Vec::new()),
            None => self.of_dependency(&template)?,
        };
        object["metadata"]["name"] = key.name.as_str().into();
        Some(Computed { object, template, conflicts })
    }

    /// Finds the template of `NAME-KIND` or `NAME-KIND.GROUP`, if only one has that name.
    fn template_of(&self, binding: &ObjectKey) -> Option<ObjectKey> {
        let named = self.cache.kinds().into_iter().filter_map(|(group, kind)| {
            let name = binding.name.strip_suffix(&format!(".{group}")).unwrap_or(&binding.name);
            let name = name.strip_suffix(&format!("-{}", kind.to_lowercase()))?;
            Some(ObjectKey::new(&group, &kind, &binding.namespace, name))
        });
        let is_there = |it: &ObjectKey| {
            self.cache.get(it).is_some() && templates::is_template(&self.cache, it)
        };
        let mut found: Vec<ObjectKey> = named.filter(is_there).collect();
        found.pop().filter(|it| found.is_empty() && !it.is_namespace())
    }

    /// A volume claim that no workload uses any more has clusters, and no `requiredBy`.
    fn of_dependency(&self, key: &ObjectKey) -> Option<(Value, Vec<&'static str>)> {
        let hub = self.hub.upgrade()?;
        let stored = self.cache.value(key)?;
        let mut by_template = BTreeMap::<_, Vec<_>>::new();
        let mut clusters = BTreeSet::new();
        for cluster in self.works.clusters() {
            for template in self.works.templates(&cluster, key) {
                let target = TargetCluster { name: cluster.clone(), replicas: None };
                by_template.entry(template).or_default().push(target);
                clusters.insert(cluster.clone());
            }
        }
        let waits = self.waits_of(key, by_template.keys());
        clusters.extend(waits.keys().cloned());
        let left = self
            .reports
            .notices_about(key)
            .into_iter()
            .filter(|(_, notice)| notice.kind == NoticeKind::Left);
        clusters.extend(left.map(|(cluster, _)| cluster));
        let needs =
            |it: Value| interpreters::dependencies(&hub, &it).map_or(true, |all| all.contains(key));
        let dependents = by_template
            .into_iter()
            .filter(|(template, _)| self.cache.value(template).is_some_and(needs));
        let dependents: Vec<_> = dependents
            .filter_map(|(key, clusters)| Some((self.cache.binding(&key)?, clusters)))
            .collect();
        let share = |has: fn(&BindingSpec) -> bool| {
            let all = || dependents.iter().map(|(binding, _)| has(&binding.spec));
            (all().any(|it| it), all().any(|it| it) && !all().all(|it| it))
        };
        let (overwrites, is_overwrite_disputed) = share(|it| it.conflict_resolution == "Overwrite");
        let (preserves, is_preserve_disputed) =
            share(|it| it.preserve_resources_on_deletion == Some(true));
        let required_by = |(binding, clusters): &(ResourceBinding, Vec<TargetCluster>)| Dependent {
            namespace: binding.metadata.namespace.clone(),
            name: binding.metadata.name.clone(),
            clusters: clusters.clone(),
            resource: Some(binding.spec.resource.clone()),
        };
        let ObjectKey { kind, namespace, name, .. } = key.clone();
        let api_version = object::text(&stored, "/apiVersion").to_owned();
        let spec = BindingSpec {
            resource: ObjectReference {
                api_version,
                kind,
                namespace,
                name,
                ..ObjectReference::default()
            },
            clusters: clusters
                .iter()
                .map(|it| TargetCluster { name: it.clone(), replicas: None })
                .collect(),
            required_by: dependents.iter().map(required_by).collect(),
            conflict_resolution: if overwrites { "Overwrite" } else { "Abort" }.to_owned(),
            preserve_resources_on_deletion: Some(preserves),
            ..BindingSpec::default()
        };
        let items: Vec<_> = clusters.iter().map(|it| self.item(it, key, waits.get(it))).collect();
        let mut object = json!({"apiVersion": BINDING.api_version(), "kind": bindings::key_for(key).kind,
            "metadata": {"creationTimestamp": stored["metadata"]["creationTimestamp"]},
            "spec": spec, "status": {"aggregatedStatus": items}});
        if let Some(wait) = waits.values().next() {
            object["status"]["conditions"] = json!([wait.condition(FULLY_APPLIED, false)]);
        }
        if !key.namespace.is_empty() {
            object["metadata"]["namespace"] = key.namespace.as_str().into();
        }
        let conflicts = [
            is_overwrite_disputed.then_some("ConflictResolution conflicted (Overwrite vs Abort)"),
            is_preserve_disputed
                .then_some("PreserveResourcesOnDeletion conflicted (true vs false)"),
        ];
        (!clusters.is_empty()).then(|| (object, conflicts.into_iter().flatten().collect()))
    }

    /// By cluster: the reason why the revision of a dependent lacks the present version of its dependency.
    fn waits_of<'a>(
        &self,
        key: &ObjectKey,
        dependents: impl Iterator<Item = &'a ObjectKey>,
    ) -> BTreeMap<String, Wait> {
        let mut waits = BTreeMap::new();
        for staging in dependents.filter_map(|it| self.works.staging(it)) {
            let behind = staging.copies.iter().filter(|(_, copy)| copy.behind.contains(key));
            waits.extend(
                behind.filter_map(|(name, copy)| Some((name.clone(), copy.waits.clone()?))),
            );
        }
        waits
    }

    fn item(&self, cluster: &str, key: &ObjectKey, wait: Option<&Wait>) -> AggregatedStatusItem {
        if let Some(wait) = wait {
            let cluster_name = cluster.to_owned();
            let applied_message = wait.message().text;
            return AggregatedStatusItem { cluster_name, applied_message, ..Default::default() };
        }
        let report = self.reports.object_on(key, cluster).unwrap_or_default();
        let is_newest = self.works.hash(cluster, key) == Some(report.hash);
        AggregatedStatusItem {
            cluster_name: cluster.to_owned(),
            applied: is_newest && report.outcome == Some(Outcome::Applied),
            applied_message: match report.outcome {
                Some(Outcome::Conflict(message) | Outcome::Failed(message)) => message,
                _ => String::new(),
            },
            ..AggregatedStatusItem::default()
        }
    }
}
