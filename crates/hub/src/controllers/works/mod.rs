//! Reads the input for the claims of a template, and stores the claims.

mod admitted;
mod deletions;
mod frozen;
mod links;

use std::{collections::BTreeSet, sync::Mutex, time::Duration};

use kogge_agent::link::Propagation;
use kogge_api::work::{BindingSpec, ResourceBinding};
use kogge_client::{ObjectKey, object};
use kogge_model::locks;
use serde_json::Value;

use self::{deletions::Deletions, frozen::Freezer, links::Links};
use crate::{
    engine::{
        context::Shared,
        runner::{Controller, Requeue},
    },
    reports::{Reports, is_silent},
    state::{
        bindings::{self, claim},
        cache::Changed,
        kinds::cluster_key,
        policies::Policies,
        reserved::allows_overwrite,
        services,
    },
    works::{
        TemplateClaims,
        claims::{Placed, claims, claims_of_deleted, is_data},
        overridden::{self, OverriddenWorks, OverrideInput},
        staged::{self, Content, Rendered, StagingInput},
    },
};

/// The time between two requests to a cluster that still runs an old copy.
const REMOVAL_INTERVAL: Duration = Duration::from_secs(1);

/// The time between two checks of a staged revision that does not fit into its quota.
const QUOTA_INTERVAL: Duration = Duration::from_secs(5);

pub(crate) struct WorksController {
    hub: Shared,
    policies: Policies,
    reports: Reports,
    /// The namespace and the dependencies of each template.
    needs: Mutex<Links>,
    /// The workload of each HorizontalPodAutoscaler.
    autoscalers: Mutex<Links>,
    deletions: Deletions,
    freezer: Freezer,
}

impl WorksController {
    pub fn new(hub: Shared, policies: Policies, reports: Reports) -> Self {
        let (needs, autoscalers) = (Mutex::default(), Mutex::default());
        Self {
            hub,
            policies,
            reports,
            needs,
            autoscalers,
            deletions: Deletions::default(),
            freezer: Freezer::default(),
        }
    }

    /// Records the namespace and the dependencies of a template. Call it before they are read, so
    /// that every later change triggers the next run.
    ///
    /// Returns the former dependencies that clusters keep while the hub has them. These are the
    /// volume claims, or all of them if the deleted template leaves its pods running
    /// (`leaves_pods`), since the pods still use them.
    fn record_dependencies(
        &self,
        key: &ObjectKey,
        dependencies: &[ObjectKey],
        leaves_pods: bool,
    ) -> BTreeSet<ObjectKey> {
        let mut needs = locks::lock(&self.needs);
        let is_kept = |it: &&ObjectKey| {
            (leaves_pods || is_data(it))
                && !dependencies.contains(it)
                && self.hub.cache.get(it).is_some()
        };
        let mut kept: BTreeSet<ObjectKey> =
            needs.targets(key).iter().filter(is_kept).cloned().collect();
        let is_there = |it: &ObjectKey| self.hub.cache.get(it).is_some();
        let has_more = !kept.is_empty() || is_there(key);
        // Orphaned pods need their namespace even if they use nothing else.
        let is_used = |it: &ObjectKey| has_more || (leaves_pods && is_there(it));
        let namespace = namespace_of(key).filter(is_used);
        if leaves_pods || !kept.is_empty() {
            kept.extend(namespace.clone());
        }
        let all = dependencies.iter().chain(&kept).cloned().chain(namespace);
        needs.set(key, all.collect());
        kept
    }

    /// Renders the hub's present objects.
    fn claims(
        &self,
        template: &Value,
        binding: &BindingSpec,
        dependencies: &[ObjectKey],
    ) -> Rendered {
        let found = dependencies.iter().filter_map(|it| self.hub.cache.value(it));
        let content = Content {
            template: self.hub.written.of(template),
            dependencies: found.map(|it| self.hub.written.of(&it)).collect(),
            overrides: &self.policies.overrides(),
        };
        self.render(&content, binding, self.takes_over(template))
    }

    /// Gives each cluster the revision of its stage, if the template is in a staged rollout.
    fn stage(
        &self,
        key: &ObjectKey,
        template: Option<&Value>,
        binding: &BindingSpec,
        rendered: &mut Rendered,
    ) {
        let rollout = self.hub.rollouts.of(key, template).filter(|it| it.status.revision != 0);
        let Some(rollout) = rollout else { return };
        let written = template.map(|it| self.hub.written.of(it));
        let takes_over = template.is_some_and(|it| self.takes_over(it));
        let room = self.policies.quotas().room(key);
        let input = StagingInput {
            key,
            template: written.as_ref(),
            binding,
            rollout: &rollout,
            clusters: &self.policies.clusters(),
            has_binding: &|it| self.hub.cache.get(&bindings::key_for(it)).is_some(),
            quota_refusal: &|it| admitted::refusal(room.as_ref()?, it, binding),
            render: &|content, spec| self.render(content, spec, takes_over),
        };
        staged::apply(&input, rendered);
    }

    fn render(&self, content: &Content<'_>, binding: &BindingSpec, takes_over: bool) -> Rendered {
        let key = ObjectKey::of(&content.template);
        let namespace = namespace_of(&key);
        let on_hub = namespace.as_ref().and_then(|it| self.hub.cache.value(it));
        let on_hub = on_hub.map(|it| self.hub.written.of(&it));
        // A ServiceImport has no other dependency.
        let derived = services::derived_service(&content.template);
        let placed = Placed {
            template: &content.template,
            binding,
            namespace: namespace.as_ref().map(|it| (it.name.as_str(), on_hub.as_ref())),
            dependencies: if derived.is_some() {
                derived.as_slice()
            } else {
                &content.dependencies
            },
            autoscaled: &self.autoscaled(&key),
            awaits_old_copy: self.awaits_old_copy(&key, binding),
            takes_over,
        };
        let input = OverrideInput {
            placed: &placed,
            overrides: content.overrides,
            clusters: &self.policies.clusters(),
            with_defaults: &|it| self.hub.written.with_defaults(it),
        };
        let mut wanted = claims(&placed);
        for cluster in services::without_copy(&content.template, input.clusters) {
            wanted
                .claims
                .entry(cluster.to_owned())
                .and_modify(|all| all.retain(|it| it.key != key));
        }
        let overridden = overridden::apply(&input, &mut wanted);
        (wanted, overridden)
    }

    /// Sets the objects that a template has needed so far, in the copy of the hub for a plan.
    pub fn restore_needs(&self, key: &ObjectKey, needs: Vec<ObjectKey>) {
        locks::lock(&self.needs).set(key, needs);
    }

    /// Whether copies may take over objects of other owners on a cluster.
    fn takes_over(&self, template: &Value) -> bool {
        let key = ObjectKey::of(template);
        let binding = self.hub.cache.value(&bindings::key_for(&key)).unwrap_or_default();
        let is_by_cluster_policy =
            claim(&binding, template).is_some_and(|it| it.namespace.is_none());
        let namespace = ObjectKey::new("", "Namespace", "", &key.namespace);
        let is_allowed = || allows_overwrite(self.hub.cache.value(&namespace).as_ref());
        is_by_cluster_policy || self.policies.all_overwrite() || is_allowed()
    }

    /// The clusters that have a HorizontalPodAutoscaler for the template.
    fn autoscaled(&self, key: &ObjectKey) -> BTreeSet<String> {
        let autoscalers: Vec<ObjectKey> =
            locks::lock(&self.autoscalers).referrers(key).cloned().collect();
        let bindings = autoscalers.iter().filter_map(|it| self.binding(it));
        bindings.flat_map(|it| it.spec.clusters).map(|it| it.name).collect()
    }

    fn binding(&self, template: &ObjectKey) -> Option<ResourceBinding> {
        let found = self.hub.cache.value(&bindings::key_for(template))?;
        serde_json::from_value(found).ok()
    }

    /// Whether a copy with `purgeMode: Directly` still runs on a cluster that answers. It has to
    /// end before the next one starts.
    fn awaits_old_copy(&self, key: &ObjectKey, binding: &BindingSpec) -> bool {
        let is_placed = |cluster: &str| binding.clusters.iter().any(|it| it.name == cluster);
        let tasks = binding.graceful_eviction_tasks.iter();
        let departed =
            tasks.filter(|it| it.purge_mode == "Directly" && !is_placed(&it.from_cluster));
        let departed: Vec<&str> = departed.map(|it| it.from_cluster.as_str()).collect();
        let awaited = self.reports.await_removal(key, &departed);
        let runs: Vec<String> =
            awaited.into_iter().filter(|it| !is_placed(it) && self.answers(it)).collect();
        let preserved = binding.preserve_resources_on_deletion == Some(true);
        for cluster in &runs {
            self.hub.works.repeat_removal(cluster, key, preserved);
        }
        !runs.is_empty()
    }

    fn answers(&self, name: &str) -> bool {
        let now = (self.hub.now)();
        if self.reports.last_contact(name).is_some_and(|it| is_silent(it, now)) {
            return false;
        }
        self.reports.ready(name).map_or_else(|| self.was_ready(name), |it| it.is_ok())
    }

    /// Reads the stored condition, for a cluster that has not reported since the hub started.
    fn was_ready(&self, name: &str) -> bool {
        let key = cluster_key(name);
        let found = self.hub.cache.value(&key).unwrap_or_default();
        let conditions = found.pointer("/status/conditions").and_then(Value::as_array);
        let is_ready = |it: &Value| it["type"] == "Ready" && it["status"] == "True";
        conditions.is_some_and(|all| all.iter().any(is_ready))
    }

    /// Records the workload of an autoscaler. Returns the workloads before and after the change.
    fn record_autoscaler(&self, change: &Changed) -> Vec<ObjectKey> {
        let target = change.object.as_ref().and_then(|it| scale_target(&it.value()));
        let mut autoscalers = locks::lock(&self.autoscalers);
        let mut targets = autoscalers.targets(&change.key).to_vec();
        targets.extend(target.clone());
        autoscalers.set(&change.key, target.into_iter().collect());
        targets
    }
}

/// The namespace that is placed with a template. `default` exists everywhere.
fn namespace_of(key: &ObjectKey) -> Option<ObjectKey> {
    let name = key.namespace.as_str();
    (!name.is_empty() && name != "default").then(|| ObjectKey::new("", "Namespace", "", name))
}

fn is_default(key: &ObjectKey) -> bool {
    key.group.is_empty() && key.kind == "Namespace" && key.name == "default"
}

/// The workload whose replicas a HorizontalPodAutoscaler sets.
fn scale_target(autoscaler: &Value) -> Option<ObjectKey> {
    let target = autoscaler.pointer("/spec/scaleTargetRef")?;
    let text = |name: &str| target.get(name).and_then(Value::as_str).unwrap_or("");
    let group = text("apiVersion").split_once('/').map_or("", |(group, _)| group);
    Some(ObjectKey::new(group, text("kind"), object::namespace(autoscaler), text("name")))
}

fn is_autoscaler(key: &ObjectKey) -> bool {
    key.group == "autoscaling" && key.kind == "HorizontalPodAutoscaler"
}

impl Controller for WorksController {
    const NAME: &'static str = "works";
    const PAUSED_IN_RECOVERY: bool = true;

    /// Updates the workloads of autoscalers, and the deleted templates.
    fn index(&self, change: &Changed) -> Vec<ObjectKey> {
        let key = &change.key;
        if change.is_status_only() || !bindings::may_be_template(key) {
            return Vec::new();
        }
        if let Some(latest) = change.object.as_ref().or(change.previous.as_ref()) {
            self.deletions.record(key, &latest.value());
        }
        if is_autoscaler(key) { self.record_autoscaler(change) } else { Vec::new() }
    }

    fn affected_keys(&self, change: &Changed) -> Vec<ObjectKey> {
        if change.is_status_only() {
            return Vec::new();
        }
        if bindings::is_binding(&change.key) {
            let templates = change.templates();
            let autoscalers = locks::lock(&self.autoscalers);
            // Without its autoscaler, a workload on a cluster gets its replicas from the hub again.
            let scaled_workloads = templates.iter().flat_map(|it| autoscalers.targets(it));
            return templates.iter().chain(scaled_workloads).cloned().collect();
        }
        if !bindings::may_be_template(&change.key) {
            return Vec::new();
        }
        let mut keys: Vec<ObjectKey> =
            locks::lock(&self.needs).referrers(&change.key).cloned().collect();
        if is_default(&change.key) {
            // It exists on every cluster, so templates are not linked to it.
            keys.extend(
                self.hub.cache.templates().into_iter().filter(|it| it.namespace == "default"),
            );
        }
        keys.push(change.key.clone());
        keys
    }

    async fn reconcile(&self, key: &ObjectKey) -> Result<Requeue, kogge_client::Error> {
        let mut template = self.hub.cache.value(key);
        let (mut binding, status) = self.binding(key).map(|it| (it.spec, it.status)).unzip();
        let placed = template.as_ref().zip(binding.as_mut());
        if let Some(wait) = self.freezer.check((&self.hub, &self.policies), key, placed).await? {
            return Ok(Some(wait));
        }
        if let (Some(template), Some(binding)) = (&mut template, &mut binding)
            && self.policies.quotas().is_limited(&key.namespace)
        {
            admitted::reduce(&self.hub.cache, template, binding);
        }
        let places_dependencies = binding.as_ref().is_some_and(|it| it.propagate_deps);
        let dependencies =
            template.as_ref().filter(|_| places_dependencies).map(bindings::dependencies);
        let dependencies = dependencies.unwrap_or_default();
        let propagation = self.deletions.propagation(key, template.as_ref(), binding.is_some());
        let leaves_pods = propagation == Propagation::Orphan;
        let kept = self.record_dependencies(key, &dependencies, leaves_pods);
        let mut rendered = match (&template, &binding) {
            (Some(template), Some(binding)) => self.claims(template, binding, &dependencies),
            (None, Some(binding)) => (claims_of_deleted(key, binding), OverriddenWorks::new()),
            (_, None) => (TemplateClaims::default(), OverriddenWorks::new()),
        };
        rendered.0.kept = kept;
        if let Some(binding) = &binding {
            self.stage(key, template.as_ref(), binding, &mut rendered);
        }
        let (wanted, overridden) = rendered;
        let is_restaged = wanted.staging != self.hub.works.staging(key);
        let again = wanted.awaits_old_copy.then_some(REMOVAL_INTERVAL);
        let again = again.or(wanted.awaits_quota().then_some(QUOTA_INTERVAL));
        // A template that is being deleted waits for its finalizers on the hub only.
        let deleted = template.is_none().then_some(propagation);
        self.hub.works.restore_kept(key, &status.unwrap_or_default().kept_objects, &wanted);
        self.hub.works.set(key, wanted, deleted);
        if self.hub.works.set_overridden(key, overridden) || is_restaged {
            self.reports.notify_placement(key);
        }
        if services::is_import(key) {
            self.reports.notify_service(key);
        }
        Ok(again)
    }
}
