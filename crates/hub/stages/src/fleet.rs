//! Answers the questions that the controllers of Flux have about the fleet.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

use futures::future::BoxFuture;
use kogge_agent::link::{Outcome, Report};
use kogge_api::{
    flux::{Artifact, InstanceStage},
    policy::Placement,
    rollout::Phase,
};
use kogge_client::Client;
use kogge_flux::{Copies, Delivery, Fleet, InRollout, LaterStage, Placed, Staged, StagedObjects};
use kogge_health::FleetRules;
use kogge_model::{ObjectKey, object};
use kogge_placement::{Cluster, Policy, overrides::OverridePolicy};
use kogge_state::{
    HubState,
    context::{Context, Shared},
    policies::{self, Policies},
    reports::{ObjectReport, Reports, copy::on_cluster},
};
use kogge_sync::{
    gate::{Request, Standing},
    health::State,
    live::{Sight, Watchlist},
    status::is_aggregated,
};
use serde_json::Value;

/// The state of the hub or of its copy, as Flux's controllers see it.
#[derive(Clone)]
pub struct FluxFleet {
    hub: Shared,
    policies: Policies,
    reports: Reports,
}

impl FluxFleet {
    pub fn of(state: &HubState) -> Self {
        let HubState { hub, policies, reports } = state.clone();
        Self { hub, policies, reports }
    }
}

/// A new context for Flux's controllers.
pub fn flux_context(state: &HubState) -> Arc<kogge_flux::Context> {
    let hub = &state.hub;
    kogge_flux::Context::new(
        hub.engine.clone(),
        hub.tenants.clone(),
        Box::new(FluxFleet::of(state)),
    )
}

impl Fleet for FluxFleet {
    fn clusters(&self) -> Arc<Vec<Cluster>> {
        self.policies.clusters()
    }

    fn all_clusters(&self) -> Arc<Vec<Cluster>> {
        self.policies.all_clusters()
    }

    fn standing(&self, cluster: &str) -> Standing {
        self.hub.standing(cluster)
    }

    fn placement(&self, object: &Value) -> Option<Placement> {
        self.policies.select(object).map(|it| it.spec.placement)
    }

    fn instance_policy(&self, object: &Value) -> Option<Policy> {
        self.policies.select_for_instances(object)
    }

    fn overrides(&self, key: &ObjectKey) -> Vec<OverridePolicy> {
        self.policies.overrides().candidates(key).into_iter().cloned().collect()
    }

    fn staged(&self, parent: &Value, cluster: &Cluster) -> Option<Staged> {
        let key = ObjectKey::of(parent);
        let rollout =
            self.hub.rollouts.of(&key, Some(parent)).filter(|it| !it.passes(&cluster.name))?;
        let number = rollout.revision_on(cluster)?;
        let wait = || {
            let stage = rollout.stage(cluster, (self.hub.now)());
            self.hub.wait_of(&cluster.name, Request { stage, ..Request::default() })
        };
        let revision = rollout.revision(number);
        let Some((revision, version)) = revision.and_then(|it| Some((it, it.objects.get(&key)?)))
        else {
            let is_absent = revision.is_some();
            return Some(Staged { is_absent, wait: Some(wait()), ..Staged::default() });
        };
        let newest = rollout.revision(rollout.status.revision);
        let content = version.object();
        // A frozen cluster's revision stays the newest one.
        let has_new_inputs = || {
            kogge_flux::stages::has_newer_artifact(&self.hub.cache, &version.sources)
                || revision.overrides.candidates(&key) != self.policies.overrides().candidates(&key)
        };
        let is_behind = newest.is_none_or(|it| !it.has_same(revision, &key))
            || content != kogge_flux::stages::content(parent)
            || rollout.is_for_windows() && has_new_inputs();
        let status = &rollout.status;
        let awaits_undo = status
            .undo
            .as_ref()
            .is_some_and(|undo| undo.revision == number && undo.clusters.contains(&cluster.name));
        let is_undo =
            awaits_undo || status.phase == Phase::Undone && number <= status.stable_revision;
        Some(Staged {
            parent: Some(content),
            is_absent: false,
            stage: InstanceStage {
                revision: number,
                sources: version.sources.clone(),
                unstaged: version.unstaged_sources.clone(),
                is_undo,
                keeps_objects: rollout.keeps_objects(number),
                has_gone_back: status.undone_on.contains(&cluster.name),
                kept_release: version.kept_release.clone().map(|mut kept| {
                    kept.overridden_on.retain(|it| *it == cluster.name);
                    kept
                }),
            },
            overrides: revision.overrides.candidates(&key).into_iter().cloned().collect(),
            wait: is_behind.then(wait),
        })
    }

    fn staged_template(&self, key: &ObjectKey, cluster: &str) -> Option<Value> {
        let cache = &self.hub.cache;
        let rollouts = &self.hub.rollouts;
        let rollout =
            rollouts.of(key, cache.value(key).as_ref()).filter(|it| !it.passes(cluster))?;
        let clusters = self.policies.clusters();
        let number = rollout.revision_on(clusters.iter().find(|it| it.name == cluster)?)?;
        let version = rollout.revision(number)?.objects.get(key)?;
        let is_placed = version.is_dependency
            || cache.binding(key)?.spec.clusters.iter().any(|it| it.name == cluster);
        is_placed.then(|| version.object())
    }

    fn is_in_stages(&self, key: &ObjectKey) -> bool {
        let mut all = self.hub.rollouts.all().into_iter().filter(|it| !it.is_for_windows());
        all.any(|rollout| rollout.in_use().any(|it| it.objects.contains_key(key)))
    }

    fn staged_objects(&self) -> Vec<StagedObjects> {
        let all = self.hub.rollouts.all().into_iter().filter(|it| !it.is_for_windows());
        all.map(|rollout| {
            let versions = rollout.in_use().flat_map(|it| &it.objects);
            let lasting = versions.filter(|(_, version)| !version.expires);
            StagedObjects {
                rollout: rollout.key.clone(),
                objects: lasting.map(|(key, _)| key.clone()).collect(),
                checks: rollout.check_definitions().collect(),
            }
        })
        .collect()
    }

    fn later_stages(&self, templates: &[Value]) -> Vec<LaterStage> {
        let placed = templates.iter().filter(|it| self.policies.select(it).is_some());
        let found = placed.filter_map(|it| self.hub.rollouts.of(&ObjectKey::of(it), Some(it)));
        let rollouts: BTreeMap<_, _> =
            found.filter(|it| !it.is_for_windows()).map(|it| (it.key.clone(), it)).collect();
        let clusters = self.policies.clusters();
        let mut later = Vec::new();
        for (key, rollout) in rollouts {
            let spec = &rollout.spec;
            let staged = || clusters.iter().filter_map(|it| Some((it, spec.stage_of(it)?)));
            let first = staged().map(|(_, at)| at).min();
            for (cluster, at) in staged() {
                if Some(at) != first || spec.stages[..=at].iter().any(|it| it.approval) {
                    let stage = spec.stages[at].name.clone();
                    later.push(LaterStage {
                        cluster: cluster.name.clone(),
                        stage,
                        rollout: key.clone(),
                    });
                }
            }
        }
        later
    }

    fn delivery(&self, template: &Value) -> Delivery {
        let Self { hub, policies, reports } = self.clone();
        crate::delivery::delivery(&HubState { hub, policies, reports }, template)
    }

    fn staged_artifacts(&self, source: &ObjectKey) -> Vec<Artifact> {
        let rollouts = self.hub.rollouts.all();
        let versions = rollouts.iter().flat_map(|it| it.versions());
        let pinned = versions.flat_map(|it| it.sources.iter().chain(&it.unstaged_sources));
        kogge_flux::stages::artifacts_of(source, pinned)
    }

    fn announce_removal(&self, key: &ObjectKey, uid: &str) {
        self.hub.works.announce_removal(key, uid);
    }

    fn client(&self, cluster: &str, user: Option<String>) -> Client {
        self.hub.apis.client(cluster, user)
    }

    fn outage<'a>(&'a self, cluster: &'a str) -> BoxFuture<'a, Option<String>> {
        Box::pin(self.hub.outage(cluster))
    }

    fn with_policies(&self, objects: &[&Value]) -> Box<dyn Fleet> {
        let is_policy = |object: &&Value| {
            object::group(object) == policies::GROUP
                && object::text(object, "kind").ends_with("PropagationPolicy")
        };
        let new = objects.iter().copied().filter(is_policy).filter_map(policies::policy);
        let policies = new.fold(self.policies.clone(), |all, it| all.with(&it));
        Box::new(Self { policies, ..self.clone() })
    }

    fn health_rules(&self) -> FleetRules {
        self.hub.health_rules.get(&self.hub.cache)
    }

    fn copies(&self, key: &ObjectKey, template: &Value) -> Copies {
        let Self { hub, reports, .. } = self;
        let is_outdated = hub.rendered.is_outdated(key, template);
        let staging = hub.works.staging(key);
        // The status of a built-in kind, such as a Deployment, covers all its clusters.
        let binding = hub.cache.binding(key).filter(|_| !is_aggregated(&key.group, &key.kind));
        let copy = |cluster: &str| {
            let mut items = binding.iter().flat_map(|it| &it.status.aggregated_status);
            let item = items.find(|it| it.cluster_name == cluster).ok_or("no report yet")?;
            if !item.applied || item.state == State::Unknown.as_str() {
                return Err(item.applied_message.clone());
            }
            let report = reports.object_on(key, cluster).ok_or("no report yet")?;
            // The binding may be older than the template.
            if is_outdated || hub.works.hash(cluster, key).is_some_and(|it| it != report.hash) {
                return Err("an older version runs there".to_owned());
            }
            if let Some(why) = staging.as_ref().and_then(|it| it.copies.get(cluster)?.waits.clone())
            {
                return Err(why.message().text);
            }
            let mut sent = template.clone();
            if let Some(spec) = overridden_spec(hub, key, cluster) {
                sent["spec"] = spec;
            }
            Ok(on_cluster(sent, &report, false))
        };
        let clusters = binding.iter().flat_map(|it| &it.spec.clusters);
        clusters.map(|it| (it.name.clone(), copy(&it.name))).collect()
    }

    fn watch(&self, cluster: &str, instance: &ObjectKey, list: Option<Watchlist>) {
        if list.is_none() {
            self.reports
                .record(cluster, Report::Instance { owner: instance.clone(), report: None });
        }
        self.hub.works.set_watchlist(cluster, instance, list);
    }

    fn sight(&self, cluster: &str, instance: &ObjectKey) -> Sight {
        let clusters = self.policies.clusters();
        let at = clusters.binary_search_by_key(&cluster, |it| &it.name);
        if !at.is_ok_and(|it| clusters[it].ready) {
            return Sight::ClusterNotReady;
        }
        self.reports.sight(cluster, instance)
    }

    fn placed_on(&self, key: &ObjectKey, cluster: &str) -> Option<Placed> {
        let works = &self.hub.works;
        let work = works.get(cluster, key)?;
        let report = self.reports.object_on(key, cluster).filter(|it| it.hash == work.hash);
        let outcome = report.and_then(|it| it.outcome);
        Some(Placed {
            is_applied: !work.handling.suspended && outcome == Some(Outcome::Applied),
            is_overridden: works.overridden(cluster, key).iter().any(|it| it.work.key == *key),
            needed_by: works.templates(cluster, key),
        })
    }

    fn is_arriving(&self, key: &ObjectKey, cluster: &str) -> bool {
        let works = &self.hub.works;
        let clusters = self.policies.clusters();
        let ready = clusters.iter().find(|it| it.name == cluster && it.ready);
        let Some((work, ready)) = works.get(cluster, key).zip(ready) else { return false };
        let report = self.reports.object_on(key, cluster).filter(|it| it.hash == work.hash);
        let is_unanswered =
            report.is_none_or(|it| it.outcome.is_none()) && !work.handling.suspended;
        let is_arriving = |template: &ObjectKey| {
            let staging = works.staging(template)?;
            let rollout =
                self.hub.rollouts.get(&staging.rollout).filter(|it| !it.is_for_windows())?;
            let is_rendered =
                staging.copies.get(cluster)?.revision == rollout.revision_on(ready)?;
            Some(!is_rendered || is_unanswered)
        };
        works.templates(cluster, key).iter().any(|it| is_arriving(it) == Some(true))
    }

    fn placed_for(&self, template: &ObjectKey) -> BTreeSet<ObjectKey> {
        self.hub.works.objects_of(template)
    }

    fn rollout_of(&self, object: &Value) -> Option<InRollout> {
        let found = self.hub.rollouts.of(&ObjectKey::of(object), Some(object));
        let rollout = found.filter(|it| !it.is_for_windows())?;
        let status = &rollout.status;
        let is_complete =
            status.phase == Phase::Complete && status.stages.iter().all(|it| it.waiting.is_empty());
        Some(InRollout {
            rollout: rollout.key.clone(),
            is_complete,
            has_approval: rollout.has_approval(),
        })
    }

    fn running_on(&self, key: &ObjectKey) -> Vec<String> {
        let runs = |it: &ObjectReport| it.status.is_some() || it.outcome == Some(Outcome::Applied);
        let clusters = self
            .reports
            .object(key)
            .into_iter()
            .filter(|(_, report)| runs(report))
            .map(|(cluster, _)| cluster);
        clusters.filter(|it| self.reports.ready(it).is_some_and(|ready| ready.is_ok())).collect()
    }
}

fn overridden_spec(hub: &Context, key: &ObjectKey, cluster: &str) -> Option<Value> {
    let overridden = hub.works.overridden(cluster, key);
    let own = overridden.iter().find(|it| it.work.key == *key)?;
    serde_json::from_slice::<Value>(&own.work.manifest).ok()?.get_mut("spec").map(Value::take)
}
