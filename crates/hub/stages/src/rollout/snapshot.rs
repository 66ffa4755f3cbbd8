//! Builds a revision from the hub's present objects.

use std::collections::{BTreeMap, BTreeSet};

use kogge_api::work::{AggregatedStatusItem, ResourceBinding};
use kogge_engine::cache::Object;
use kogge_flux::stages;
use kogge_model::{ObjectKey, locks, object, text::first_lines, well_known::UNSTAGED_HOOKS};
use kogge_owners::switch;
use kogge_placement::overrides::OverridePolicy;
use kogge_state::{
    interpreters, overrides, policies,
    rollouts::{
        Rollout, may_be_in_stages,
        revision::{Revision, Version, owner_of},
        storage,
    },
    templates,
};
use kogge_sync::pod::runs_once;
use serde_json::{Value, json};

use super::{
    RolloutController,
    observed::{MAX_LISTED_CHANGES, Presence},
};

impl RolloutController {
    pub(super) fn snapshot(&self, rollout: &Rollout) -> Revision {
        let cache = &self.hub.cache;
        let (templates, dependencies) = self.members(rollout);
        let newest = rollout.revision(rollout.status.revision);
        let mut objects = BTreeMap::new();
        let mut policies = BTreeSet::new();
        for (key, parent) in self.parents(rollout) {
            let known = newest.and_then(|it| it.objects.get(&key));
            let Some(version) = self.version_of_parent(&parent, known) else { continue };
            objects.insert(key, version);
            policies.extend(self.overrides_of(&parent));
        }
        for key in templates.union(&dependencies) {
            let Some(stored) = cache.value(key) else { continue };
            let binding = cache.stored_binding(key);
            let mut version = Version::of(self.hub.written.of(&stored));
            object::uid(&stored).clone_into(&mut version.uid);
            let has_returned = self.hub.works.has_returned(key, &version.uid);
            let mut earlier = rollout.revisions.values().rev().filter_map(|it| it.objects.get(key));
            if let Some(earlier) = earlier.find(|it| has_returned || it.uid == version.uid) {
                version.continue_from(earlier);
            }
            version.is_dependency = dependencies.contains(key);
            version.has_binding = binding.is_some();
            version.expires =
                runs_once(key) && !stored["spec"]["ttlSecondsAfterFinished"].is_null();
            version.is_new = match newest.and_then(|it| it.objects.get(key)) {
                Some(known) => known.is_new,
                None => binding.is_some_and(|it| !self.has_copies(key, &it)),
            };
            version.is_underway = match newest.and_then(|it| it.objects.get(key)) {
                Some(known) => known.is_underway,
                None => !version.is_new && self.is_job_underway(rollout, &stored),
            };
            objects.insert(key.clone(), version);
            policies.extend(self.overrides_of(&stored));
        }
        let namespaces: BTreeSet<&String> = objects.keys().map(|it| &it.namespace).collect();
        for name in namespaces {
            let namespace = cache.value(&ObjectKey::new("", "Namespace", "", name));
            policies.extend(namespace.iter().flat_map(|it| self.overrides_of(it)));
        }
        let policies = policies.into_iter().filter_map(|key| {
            let metadata = json!({"namespace": key.namespace, "name": key.name});
            let policy = json!({"metadata": metadata, "spec": cache.value(&key)?["spec"]});
            Some((key, Version::of(policy)))
        });
        let checks = rollout.check_definitions().filter_map(|key| {
            let written = self.hub.written.of(&cache.value(&key)?);
            Some((key, Version::of(written)))
        });
        Revision::new(objects, policies.collect()).with_checks(checks.collect())
    }

    /// Takes the parents without instances out of a first revision, which reaches all stages at once. The next
    /// revision then has them. Returns whether there were any.
    pub(super) fn withhold_new_parents(&self, rollout: &Rollout, first: &mut Revision) -> bool {
        if locks::lock(&self.recovered).contains(&rollout.key) {
            return false;
        }
        let is_new_parent = |key: &ObjectKey, version: &mut Version| {
            version.is_new
                && !version.has_binding
                && policies::is_parent_kind(&key.group, &key.kind)
        };
        first.objects.extract_if(.., is_new_parent).count() > 0
    }

    /// `known` is its version in the newest revision.
    fn version_of_parent(&self, parent: &Value, known: Option<&Version>) -> Option<Version> {
        if !stages::is_staged_parent(parent) {
            return self.version_in_switch(parent, known);
        }
        let cache = &self.hub.cache;
        let key = ObjectKey::of(parent);
        let mut version = Version::of(stages::content(parent));
        if let Some(known) = known.filter(|it| it.has_content_of(&version))
            && known.kept_release.as_ref().is_some_and(|it| self.has_kept_chart(&key, it).is_none())
        {
            return Some(known.clone());
        }
        version.sources = stages::sources(cache, parent);
        version.is_new =
            known.map_or_else(|| stages::instances(cache, &key).is_empty(), |it| it.is_new);
        Some(version)
    }

    /// Names the parts of a revision that wait for no stage.
    pub(super) fn unstaged(&self, revision: Option<&Revision>) -> Vec<String> {
        let Some(revision) = revision else { return Vec::new() };
        let own = revision.objects.iter().filter(|(_, it)| it.is_unstaged).map(|(key, _)| key);
        let rendered = revision.objects.values().flat_map(|it| &it.unstaged_objects);
        let objects: BTreeSet<&ObjectKey> = own.chain(rendered).collect();
        let accepts_hooks = |owner: &&ObjectKey| {
            let stored = self.hub.cache.get(owner).filter(|it| it.mentions(UNSTAGED_HOOKS));
            stored.is_some_and(|it| object::annotation(&it.value(), UNSTAGED_HOOKS) == Some("true"))
        };
        let releases: BTreeSet<&ObjectKey> = revision.owners().filter(accepts_hooks).collect();
        let hooks = releases.into_iter().map(|release| format!("the hooks of {release}"));
        first_lines(hooks.chain(objects.into_iter().map(ToString::to_string)), MAX_LISTED_CHANGES)
    }

    pub(super) fn presence(&self, key: &ObjectKey) -> Presence {
        let cache = &self.hub.cache;
        let is_parent = policies::is_parent_kind(&key.group, &key.kind);
        let is_gone = match cache.get(key) {
            Some(stored) if is_parent && stored.is_deleting() => false,
            Some(_) => return Presence::Exists,
            // A parent that returns to Git leaves its instances to the next one.
            None if is_parent => stages::instances(cache, key).iter().all(object::is_deleting),
            None => templates::namespace_of(key).is_some_and(|it| cache.get(&it).is_none()),
        };
        if is_gone { Presence::Gone } else { Presence::Removed }
    }

    /// The Kustomizations and HelmReleases of a rollout that have instances, or switch to them.
    fn parents(&self, rollout: &Rollout) -> Vec<(ObjectKey, Value)> {
        let cache = &self.hub.cache;
        let keys =
            cache.keys_named(policies::is_parent_kind, &rollout.key.namespace, "").into_iter();
        let stored = keys.filter(|it| rollout.covers(it)).filter_map(|it| cache.value(&it));
        let is_own = |(key, parent): &(ObjectKey, Value)| {
            self.hub.rollouts.of(key, Some(parent)).is_some_and(|it| it.key == rollout.key)
        };
        stored
            .filter(|it| stages::is_staged_parent(it) || !it["status"]["switch"].is_null())
            .map(|it| (ObjectKey::of(&it), it))
            .filter(is_own)
            .collect()
    }

    /// The placed templates of a rollout, and their placed dependencies.
    fn members(&self, rollout: &Rollout) -> (BTreeSet<ObjectKey>, BTreeSet<ObjectKey>) {
        let cache = &self.hub.cache;
        let binding = |key: &ObjectKey| cache.stored_binding(key);
        let mut templates = BTreeSet::new();
        let mut dependencies = BTreeSet::new();
        let mut owners = BTreeSet::new();
        let mut covered = templates::in_namespace(cache, &rollout.key.namespace);
        covered.retain(|it| rollout.covers(it));
        // A Job may belong to the rollout by the owner of an earlier template.
        covered.sort_by_key(runs_once);
        for key in covered {
            let Some((own_binding, template)) = binding(&key).zip(cache.value(&key)) else {
                continue;
            };
            if switch::is_released(cache, &template) {
                continue;
            }
            let found = || self.hub.rollouts.of(&key, Some(&template));
            let place = owner_of(&template).map(|owner| (owner, key.namespace.clone()));
            let is_first_job = || {
                runs_once(&key)
                    && may_be_in_stages(&template)
                    && place.as_ref().is_some_and(|it| owners.contains(it))
                    && found().is_none_or(|it| it.is_for_windows())
            };
            if rollout.selects(&template) && found().is_some_and(|it| it.key == rollout.key)
                || is_first_job()
            {
                owners.extend(place.filter(|_| !runs_once(&key)));
                let places_all =
                    own_binding.read().is_some_and(|it: ResourceBinding| it.spec.propagate_deps);
                let needed = interpreters::dependencies(&self.hub, &template)
                    .unwrap_or_default()
                    .into_iter();
                dependencies.extend(needed.filter(|it| places_all || binding(it).is_some()));
                templates.insert(key);
            }
        }
        (templates, dependencies)
    }

    /// Whether a cluster may have the template. The binding has the reports from before the hub's
    /// start.
    fn has_copies(&self, key: &ObjectKey, binding: &Object) -> bool {
        let is_reported = |it: &AggregatedStatusItem| it.applied || it.status.is_some();
        let any_reported =
            |it: ResourceBinding| it.status.aggregated_status.iter().any(is_reported);
        !self.reports.object(key).is_empty() || binding.read().is_none_or(any_reported)
    }

    /// Whether a Job is younger than the stable revision, and has yet to start on one of its clusters.
    fn is_job_underway(&self, rollout: &Rollout, template: &Value) -> bool {
        let cache = &self.hub.cache;
        let key = ObjectKey::of(template);
        let created = object::text(template, "/metadata/creationTimestamp").parse().ok();
        let began = storage::created_at(cache, &rollout.key, rollout.status.stable_revision);
        let has_started = |cluster: &str| {
            self.reports.object_on(&key, cluster).is_some_and(|it| it.status.is_some())
        };
        runs_once(&key)
            && began.is_some_and(|it| Some(it) < created)
            && cache
                .binding(&key)
                .is_some_and(|it| it.spec.clusters.iter().any(|on| !has_started(&on.name)))
    }

    /// The override policies that may change an object.
    fn overrides_of(&self, object: &Value) -> Vec<ObjectKey> {
        let all = self.policies.overrides();
        let labels = policies::labels(object);
        let selects = |it: &OverridePolicy| it.selects(&policies::template(object, &labels));
        let mut found = all.candidates(&ObjectKey::of(object));
        // A ClusterOverridePolicy may add the label by which an OverridePolicy selects.
        let may_get_labels = found.iter().any(|it| it.namespace.is_none() && selects(it));
        found.retain(|it| selects(it) || (may_get_labels && it.namespace.is_some()));
        found.into_iter().map(|it| overrides::key(it.namespace.as_deref(), &it.name)).collect()
    }
}
