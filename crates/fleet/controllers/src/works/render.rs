//! Renders a template for its clusters, from the hub's present objects or from the revisions of its
//! staged rollout.

use std::{cell::LazyCell, collections::BTreeMap, sync::Arc};

use kogge_agent::link::Marks;
use kogge_api::work::{BindingSpec, ResourceBinding, rating};
use kogge_engine::fleet_secrets::opens_cluster;
use kogge_interpreter::Operation;
use kogge_model::{ObjectKey, object};
use kogge_placement::{Cluster, reserved::allows_overwrite};
use kogge_state::{
    interpreters, marks, overrides,
    rollouts::{Rollout, revision::Version, storage},
    services, stateless,
    templates::{self, recorded_policy},
    works::{
        desired::{DesiredObjects, Placed, desired_objects},
        limited::{self, LimitInput},
        overridden::{self, Failure, OverrideInput},
        render::work,
        revised,
        staged::{self, Content, Rendered, StagingInput},
    },
};
use kogge_sync::{
    gate::{Change, Request, Wait},
    node_ports,
    ownership::is_custom,
    strip::strip,
};
use serde_json::Value;

use super::{WorksController, admitted, followers, grown::Grown, ignored, namespace_of};

const GET_DEPENDENCIES_FAILED: &str = "GetDependenciesFailed";
const SYNC_WORK_FAILED: &str = "SyncWorkFailed";

const UNDIVIDABLE: &str = "its replicas are divided, but its kind has lost its scale subresource or its \
                           ResourceInterpreterCustomization; restore that, or duplicate the replicas";

/// The facts that apply to each revision of a template.
#[derive(Clone, Default)]
pub(super) struct Terms {
    /// Whether copies may take over objects of other owners on a cluster.
    takes_over: bool,
    marks: Option<Arc<Marks>>,
    /// The gate's answer, if the clusters keep the version that they have.
    pub hold: Option<Wait>,
}

impl WorksController {
    pub(super) fn terms(&self, template: Option<&Value>, binding: &ResourceBinding) -> Terms {
        let takes_over = template.is_some_and(|template| {
            let policy = recorded_policy(binding, template);
            let namespace = ObjectKey::new("", "Namespace", "", object::namespace(template));
            policy.is_some_and(|it| it.namespace.is_none())
                || self.policies.all_overwrite()
                || allows_overwrite(self.hub.cache.unmanaged(&namespace).as_ref())
        });
        Terms { takes_over, marks: marks::of_copies(&binding.metadata), hold: None }
    }

    /// Returns a refusal if no version of a template has the size that its quota has admitted.
    pub(super) fn reduce_to_quota(
        &self,
        template: &mut Value,
        binding: &BindingSpec,
    ) -> Option<String> {
        let is_limited = self.policies.quotas().is_limited(object::namespace(template));
        let fits = !is_limited || admitted::reduce(&self.hub, template, binding);
        (!fits).then(|| "its quota has not admitted this version".to_owned())
    }

    /// Renders the hub's present objects.
    pub(super) fn desired_objects(
        &self,
        template: &Value,
        binding: &BindingSpec,
        terms: &Terms,
        needed: Result<Vec<ObjectKey>, String>,
    ) -> Rendered {
        let found = needed.iter().flatten().filter_map(|it| self.hub.cache.value(it));
        let found: Vec<_> = found.collect();
        let uid = |it: &Value| (ObjectKey::of(it), object::uid(it).to_owned());
        let content = Content {
            template: self.hub.written.of(template),
            dependencies: found.iter().map(|it| self.hub.written.of(it)).collect(),
            uids: found.iter().chain([template]).map(uid).collect(),
            unresolved: needed.err(),
            overrides: &self.policies.overrides(),
        };
        self.render(&content, binding, terms)
    }

    /// Gives each cluster the revision of its stage, if the template is in a staged rollout.
    pub(super) fn stage(
        &self,
        key: &ObjectKey,
        template: Option<&Value>,
        binding: &BindingSpec,
        terms: &Terms,
        rendered: &mut Rendered,
    ) {
        let rollouts = &self.hub.rollouts;
        let rollout = rollouts.of(key, template).filter(|it| it.status.revision != 0);
        let Some(rollout) = rollout.or_else(|| rollouts.for_windows(key, template)) else { return };
        if rollout.is_for_windows() && staged::clusters(binding).all(|it| rollout.passes(it)) {
            return;
        }
        let written = template.map(|it| self.hub.written.of(it));
        let capacity = self.policies.quotas().capacity(&self.hub.cache, key);
        let stored = self.hub.cache.binding(key).unwrap_or_default();
        let dependent_overrides = template.map(|it| self.dependent_overrides(it, &stored));
        let moving = LazyCell::new(|| self.moving(key));
        let input = StagingInput {
            key,
            template: written.as_ref(),
            binding,
            rollout: &rollout,
            clusters: &self.policies.clusters(),
            has_binding: &|it| self.hub.cache.stored_binding(it).is_some(),
            dependencies: &|it| self.dependencies_of_written(it),
            dependent_overrides: &dependent_overrides.unwrap_or_default(),
            arrivals: &|cluster| followers::arrivals(&moving, cluster),
            created_at: &|number| storage::created_at(&self.hub.cache, &rollout.key, number),
            has_copy: &|cluster| has_copy(&stored, cluster),
            sent_hash: &|cluster, key| self.hub.works.hash(cluster, key),
            is_closed: &|cluster| self.is_closed(&rollout, cluster),
            is_older_than_freeze: &|cluster| {
                let created = template.map(|it| object::text(it, "/metadata/creationTimestamp"));
                created.and_then(|it| it.parse().ok()) < self.hub.standing(cluster).closed_since
            },
            quota_refusal: &|it| admitted::refusal(capacity.as_ref()?, it, binding),
            reads_waiting_object: &|cluster| {
                let needed = template.and_then(|it| interpreters::dependencies(&self.hub, it).ok());
                needed.iter().flatten().any(|it| self.waits_on(cluster, it))
            },
            wait: &|cluster, over_limit| {
                let change = if template.is_some() { Change::Version } else { Change::Removal };
                let stage = rollout.stage(cluster, (self.hub.now)());
                self.hub.wait_of(
                    &cluster.name,
                    Request { change, over_limit, stage, ..Request::default() },
                )
            },
            render: &|content, hold| {
                self.render(
                    content,
                    binding,
                    &Terms { hold: hold.or(terms.hold.clone()), ..terms.clone() },
                )
            },
        };
        staged::apply(&input, rendered);
    }

    fn is_closed(&self, rollout: &Rollout, cluster: &Cluster) -> bool {
        let stage = rollout.stage(cluster, (self.hub.now)());
        let times = self.hub.standing(&cluster.name).times;
        times.into_iter().chain(stage.map(|it| it.times)).any(|it| it.is_closed)
    }

    /// Holds the works that a TenantPolicy does not allow, and the credentials of clusters.
    pub(super) fn limit(&self, key: &ObjectKey, template: Option<&Value>, rendered: &mut Rendered) {
        limited::hold_credentials(&|it| opens_cluster(&self.hub.cache, it), rendered);
        let (Some(template), tenants) = (template, &self.hub.tenants) else { return };
        let without_exemption = &tenants.limits_without_exemption(template);
        if !without_exemption.is_empty() {
            let limits = &tenants.limits_of(template);
            let clusters = &self.policies.clusters();
            limited::apply(
                &LimitInput { template: key, limits, without_exemption, clusters },
                rendered,
            );
        }
    }

    /// Whether a cluster's revision has another version of an object than the hub, or none yet.
    fn waits_on(&self, cluster: &Cluster, key: &ObjectKey) -> bool {
        let Some(present) = self.hub.cache.value(key) else { return false };
        let Some(rollout) = self.hub.rollouts.of(key, Some(&present)) else { return false };
        let revision = rollout.revision_on(cluster).and_then(|it| rollout.revision(it));
        match revision.and_then(|it| it.objects.get(key)) {
            Some(version) => version.differs_from(&Version::of(self.hub.written.of(&present))),
            None => self.policies.select(&present).is_some(),
        }
    }

    fn dependent_overrides(&self, template: &Value, binding: &ResourceBinding) -> Vec<ObjectKey> {
        let (Some(policy), _) = self.policies.follow(template, recorded_policy(binding, template))
        else {
            return Vec::new();
        };
        let names = policy.spec.dependent_overrides.iter();
        names.map(|it| overrides::key(policy.namespace.as_deref(), it)).collect()
    }

    fn render(&self, content: &Content<'_>, binding: &BindingSpec, terms: &Terms) -> Rendered {
        let key = ObjectKey::of(&content.template);
        let namespace = namespace_of(&key);
        let on_hub = namespace.as_ref().and_then(|it| self.hub.cache.get(it));
        let on_hub =
            on_hub.and_then(|stored| stored.derive(|it| Some(self.hub.written.of(&it.value()))));
        // A ServiceImport has no other dependency.
        let derived = services::derived_service(&content.template);
        let autoscaled = self.autoscaled(&key);
        let running = |cluster: &str| {
            match self.reports.object_on(&key, cluster) {
                Some(report) => report.status?["readyReplicas"].as_u64(),
                // A new leader has no report of a cluster that died before it led.
                None if !self.answers(cluster) => {
                    let mut tasks = binding.graceful_eviction_tasks.iter();
                    tasks.find(|it| it.from_cluster == cluster)?.ready_replicas
                }
                None => None,
            }
        };
        let grown = Grown::of(&content.template, binding, &autoscaled, &running);
        let template = grown.template.as_ref().unwrap_or(&content.template);
        let placed = Placed {
            template: &stateless::marked(&self.hub, template),
            binding: grown.binding.as_ref().unwrap_or(binding),
            namespace: namespace.as_ref().map(|it| (it.name.as_str(), on_hub.as_deref())),
            dependencies: if derived.is_some() {
                derived.as_slice()
            } else {
                &content.dependencies
            },
            autoscaled: &autoscaled,
            awaits_old_copy: self.awaits_old_copy(&key, binding),
            takes_over: terms.takes_over,
            hold: terms.hold.as_ref(),
        };
        let input = OverrideInput {
            placed: &placed,
            least_replicas: grown.replicas,
            overrides: content.overrides,
            clusters: &self.policies.clusters(),
            with_defaults: &|it| self.hub.written.with_defaults(it),
        };
        let mut wanted = desired_objects(&placed);
        self.suspend_moving_cron_job(&key, binding, &mut wanted);
        for cluster in services::without_copy(&content.template, input.clusters) {
            wanted
                .by_cluster
                .entry(cluster.to_owned())
                .and_modify(|all| all.retain(|it| it.key != key));
        }
        leave_addresses_to_clusters(&content.template, input.clusters, &mut wanted);
        let interpreted = match content.unresolved.clone() {
            Some(message) => Err(Failure { reason: GET_DEPENDENCIES_FAILED, message }),
            None => self.divide(&placed, &mut wanted),
        };
        let overridden = match interpreted {
            Ok(()) => overridden::apply(&input, &mut wanted),
            Err(failure) => revised::hold(&key, &failure, &mut wanted),
        };
        self.complete_handling(content, terms, &mut wanted);
        Rendered { wanted, overridden }
    }

    /// Sets the shares by the script of a template's kind, or else by its scale subresource.
    fn divide(&self, placed: &Placed<'_>, wanted: &mut DesiredObjects) -> Result<(), Failure> {
        let Placed { template, binding, .. } = *placed;
        let scripts = interpreters::scripts(&self.hub, template);
        let has = |operation| scripts.as_ref().is_some_and(|it| it.has(operation));
        let is_built_in = !is_custom(object::group(template));
        if is_built_in && !has(Operation::Revise) || !templates::is_divided(binding) {
            return Ok(());
        }
        let scale = interpreters::scale(&self.hub, template);
        let revise = |mut copy: Value, share| {
            if let Some(revised) = scripts.as_ref().and_then(|it| it.revise(&copy, share)) {
                return revised.map(strip);
            }
            match &scale {
                Some(scale) => interpreters::set_number(&mut copy, &scale.spec_replicas, share),
                // As in Karmada, each cluster then gets the whole object.
                None if has(Operation::Replicas) => {}
                None => return Err(UNDIVIDABLE.to_owned()),
            }
            Ok(copy)
        };
        let revised = revised::apply(placed, &revise, wanted);
        revised.map_err(|message| Failure { reason: SYNC_WORK_FAILED, message })
    }

    /// Scripts expect an object with its defaults.
    fn dependencies_of_written(&self, template: &Value) -> Result<Vec<ObjectKey>, String> {
        let has_scripts = interpreters::scripts(&self.hub, template).is_some();
        let whole = has_scripts.then(|| self.hub.written.with_defaults(template).ok()).flatten();
        interpreters::dependencies(&self.hub, whole.as_ref().unwrap_or(template))
    }

    fn complete_handling(&self, content: &Content<'_>, terms: &Terms, wanted: &mut DesiredObjects) {
        let own = ObjectKey::of(&content.template);
        let service = (own.kind == "Service").then(|| self.hub.cache.value(&own)).flatten();
        let ports = service.as_ref().map(node_ports::assigned).unwrap_or_default();
        let objects = content.dependencies.iter().chain([&content.template]);
        let ignored: BTreeMap<_, _> =
            objects.map(|it| (ObjectKey::of(it), ignored::paths(&self.hub.cache, it))).collect();
        wanted.update_handling(|key, handling| {
            handling.uid = content.uids.get(key).cloned().unwrap_or_default();
            handling.ignored = ignored.get(key).cloned().unwrap_or_default();
            if *key == own {
                handling.marks.clone_from(&terms.marks);
                handling.node_ports.clone_from(&ports);
            }
        });
    }
}

/// In a cluster set, the agent writes `spec.ips` of a ServiceImport.
fn leave_addresses_to_clusters(
    template: &Value,
    clusters: &[Cluster],
    wanted: &mut DesiredObjects,
) {
    if template.pointer("/spec/ips").is_none() {
        return;
    }
    for cluster in clusters.iter().filter(|it| services::cluster_set(it).is_some()) {
        let works = wanted.by_cluster.get_mut(&cluster.name).into_iter().flatten();
        for copy in works.filter(|it| services::is_import(&it.key)) {
            let mut import: Value = serde_json::from_slice(&copy.manifest).unwrap_or_default();
            if import["spec"].as_object_mut().and_then(|it| it.remove("ips")).is_some() {
                *copy = work(&import, copy.mode, copy.handling.clone());
            }
        }
    }
}

/// Reads the binding's status, which also has the reports from before the hub's start.
fn has_copy(binding: &ResourceBinding, cluster: &str) -> bool {
    let mut own = binding.status.aggregated_status.iter().filter(|it| it.cluster_name == cluster);
    own.any(|it| it.health == rating::HEALTHY || it.status.is_some())
}
