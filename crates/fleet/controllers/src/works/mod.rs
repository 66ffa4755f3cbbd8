//! Computes the desired objects of each template from its binding, and passes them to `works`.

mod admitted;
mod cron;
mod followers;
mod grown;
mod ignored;
mod lost_overrides;
mod render;

use std::{collections::BTreeSet, sync::Mutex, time::Duration};

use kogge_agent::link::Propagation;
use kogge_api::{
    Condition, condition, find_condition,
    fleet::Cluster,
    flux::SwitchPhase,
    work::{BindingSpec, ResourceBinding},
};
use kogge_engine::{
    bindings,
    cache::{Changed, Object},
    links::Links,
    runner::{Controller, Requeue},
};
use kogge_model::{ObjectKey, locks};
use kogge_owners::switch;
use kogge_state::{
    HubState,
    context::Shared,
    interpreters,
    kinds::{cluster_key, is_cluster},
    policies::Policies,
    reports::{Reports, is_silent},
    rollouts::is_rollout,
    services,
    signals::{Signal, Wakes},
    stateless,
    templates::{self, namespace_of},
    wide::WideTurn,
    works::{DesiredObjects, desired::desired_after_deletion, staged::Rendered},
};
use kogge_sync::{
    cluster_fields::scale_target,
    gate::{self, Request},
};
use serde_json::Value;

use self::{
    followers::HeadStarts,
    lost_overrides::{Copies, LostOverrides},
};

/// The time between two requests to a cluster that still runs an old copy.
const REMOVAL_INTERVAL: Duration = Duration::from_secs(1);

/// The time between two checks of a staged revision that waits for its quota or for a window.
const STAGED_INTERVAL: Duration = Duration::from_secs(5);

pub struct WorksController {
    hub: Shared,
    policies: Policies,
    reports: Reports,
    /// The namespace and the dependencies of each template.
    needs: Mutex<Links>,
    /// The workload of each HorizontalPodAutoscaler.
    autoscalers: Mutex<Links>,
    lost_overrides: LostOverrides,
    turn: WideTurn,
    /// `None` in the copy for a plan, which shows only the final state.
    head_starts: Option<HeadStarts>,
}

impl WorksController {
    pub fn new(hub: Shared, policies: Policies, reports: Reports) -> Self {
        let needs = Mutex::default();
        let autoscalers = Mutex::default();
        Self {
            hub,
            policies,
            reports,
            needs,
            autoscalers,
            lost_overrides: LostOverrides::default(),
            turn: WideTurn::default(),
            head_starts: Some(HeadStarts::default()),
        }
    }

    /// Renders the final state of each move.
    #[must_use]
    pub fn for_plan(self) -> Self {
        Self { head_starts: None, ..self }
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
        let is_kept = |needed: &&ObjectKey| {
            (leaves_pods || needed.is_claim())
                && !dependencies.contains(needed)
                && self.hub.cache.get(needed).is_some()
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

    /// Sets the objects that a template has needed so far, in the copy of the hub for a plan.
    pub fn restore_needs(&self, key: &ObjectKey, needs: Vec<ObjectKey>) {
        locks::lock(&self.needs).set(key, needs);
    }

    /// The clusters that have a HorizontalPodAutoscaler for the template.
    fn autoscaled(&self, key: &ObjectKey) -> BTreeSet<String> {
        let autoscalers: Vec<ObjectKey> =
            locks::lock(&self.autoscalers).referrers(key).cloned().collect();
        let bindings = autoscalers.iter().filter_map(|it| self.hub.cache.binding(it));
        bindings.flat_map(|it| it.spec.clusters).map(|it| it.name).collect()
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
        let cluster = self.hub.cache.shared::<Cluster>(&cluster_key(name)).unwrap_or_default();
        find_condition(&cluster.status.conditions, condition::READY).is_some_and(Condition::is_true)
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

/// Gives each cluster that keeps old replicas their number as its share.
fn add_surplus(binding: &mut BindingSpec) {
    for kept in &binding.surplus {
        binding.clusters.retain(|it| it.name != kept.name);
        binding.clusters.push(kept.clone());
    }
}

fn is_default(key: &ObjectKey) -> bool {
    key.is_namespace() && key.name == "default"
}

fn is_autoscaler(key: &ObjectKey) -> bool {
    key.group == "autoscaling" && key.kind == "HorizontalPodAutoscaler"
}

impl Wakes for WorksController {
    fn woken_by(&self, signal: Signal<'_>) -> Vec<ObjectKey> {
        match signal {
            // The cluster may have received or lost the definition of the kind, or its cluster set.
            Signal::Selection { cause, .. } if is_cluster(cause) => {
                services::exports_and_imports(&self.hub.cache)
            }
            Signal::Content(templates) => templates.to_vec(),
            Signal::Limits => templates::all(&self.hub.cache),
            _ => Vec::new(),
        }
    }
}

impl Controller for WorksController {
    const NAME: &'static str = "works";
    const PAUSED_IN_RECOVERY: bool = true;
    const FOLLOWS_REQUESTS: bool = true;

    /// Updates the workloads of autoscalers.
    fn index(&self, change: &Changed) -> Vec<ObjectKey> {
        let key = &change.key;
        if change.is_status_only() {
            return Vec::new();
        }
        if !is_autoscaler(key) || !bindings::may_be_placed(key) {
            return stateless::affected_keys(&self.hub.cache, change);
        }
        self.record_autoscaler(change)
    }

    fn affected_keys(&self, change: &Changed) -> Vec<ObjectKey> {
        if is_rollout(&change.key.group, &change.key.kind) {
            return vec![change.key.clone()];
        }
        let switched = switch::affected_keys(change);
        if change.is_status_only() || !switched.is_empty() {
            return switched;
        }
        if bindings::is_binding(&change.key) {
            let templates = change.templates();
            let autoscalers = locks::lock(&self.autoscalers);
            // Without its autoscaler, a workload on a cluster gets its replicas from the hub again.
            let scaled_workloads = templates.iter().flat_map(|it| autoscalers.targets(it));
            let mut versions = change.object.iter().chain(&change.previous);
            let moves = versions.any(|it| it.mentions(followers::HAS_TASKS));
            let staged =
                templates.iter().filter(|it| moves && self.hub.works.staging(it).is_some());
            let following = staged.flat_map(|it| self.policies.units.followers(&self.hub, it));
            return templates.iter().chain(scaled_workloads).cloned().chain(following).collect();
        }
        if is_cluster(&change.key)
            && change.object.as_ref().is_some_and(|it| it.mentions(r#""changes":"#))
        {
            // The message of a wait has the cluster's times.
            let placed = self.hub.cache.templates_on(&change.key.name).into_iter();
            return placed.filter(|it| self.hub.works.staging(it).is_some()).collect();
        }
        if ignored::have_changed(change) {
            return templates::all(&self.hub.cache);
        }
        if !bindings::may_be_placed(&change.key) {
            return interpreters::affected_keys(&self.hub.cache, change);
        }
        let needs = locks::lock(&self.needs);
        let like = interpreters::any_like(&change.key);
        let mut keys: Vec<ObjectKey> =
            needs.referrers(&change.key).chain(needs.referrers(&like)).cloned().collect();
        drop(needs);
        if is_default(&change.key) {
            // The namespace `default` exists on every cluster, so templates are not linked to it.
            keys.extend(
                templates::all(&self.hub.cache).into_iter().filter(|it| it.namespace == "default"),
            );
        }
        keys.push(change.key.clone());
        keys
    }

    async fn reconcile(&self, key: &ObjectKey) -> Result<Requeue, kogge_client::Error> {
        if is_rollout(&key.group, &key.kind) {
            let state = HubState {
                hub: self.hub.clone(),
                policies: self.policies.clone(),
                reports: self.reports.clone(),
            };
            state.desire_checks(key);
            return Ok(None);
        }
        let _turn = self.turn.take(&self.hub.cache, key).await;
        let mut template = self.hub.cache.value(key);
        // A namespace deletes its policies and bindings in any order. That must move nothing.
        let namespace = namespace_of(key).and_then(|it| self.hub.cache.get(&it));
        let is_doomed = template.is_some() && namespace.is_some_and(|it| it.is_deleting());
        if is_doomed && self.hub.works.has_desired_objects(key) {
            return Ok(None);
        }
        let switch = template.as_ref().and_then(|it| switch::phase(&self.hub.cache, it));
        if switch == Some(SwitchPhase::Releasing) {
            let nothing = DesiredObjects { preserved: true, ..DesiredObjects::default() };
            self.hub.works.set(key, nothing, None);
            return Ok(None);
        }
        let unparsed = self.hub.cache.stored_binding(key);
        let stored = unparsed.as_ref().and_then(Object::read::<ResourceBinding>);
        // Without a binding the clusters would lose the template. Placement writes this one again.
        if template.is_some() && unparsed.is_some() && stored.is_none() {
            let why = "its binding cannot be read; a policy that selects it repairs that";
            let fault = kogge_client::Fault::Invalid(why.to_owned());
            return Err(kogge_client::Error { verb: "render", target: key.to_string(), fault });
        }
        let mut terms =
            stored.as_ref().map(|it| self.terms(template.as_ref(), it)).unwrap_or_default();
        let (mut binding, status) = stored.map(|it| (it.spec, it.status)).unzip();
        let placed = template.as_ref().filter(|_| binding.is_some());
        let lost_policies =
            match self.lost_overrides.check(&self.hub, &self.policies, key, placed).await? {
                Copies::Undecided(wait) => return Ok(Some(wait)),
                copies => matches!(copies, Copies::Stay),
            };
        let placed = template.as_mut().zip(binding.as_ref());
        let over_limit =
            placed.and_then(|(template, binding)| self.reduce_to_quota(template, binding));
        terms.hold = gate::obstacle(Request { lost_policies, over_limit, ..Request::default() });
        if let Some(binding) = &mut binding {
            if self.awaits_followers(key, binding) {
                return Ok(Some(followers::CHECK));
            }
            add_surplus(binding);
            if switch.is_some() {
                binding.preserve_resources_on_deletion = Some(true);
            }
        }
        let places_dependencies = binding.as_ref().is_some_and(|it| it.propagate_deps);
        let needy = template.as_ref().filter(|_| places_dependencies);
        let needed = needy.map_or(Ok(Vec::new()), |it| interpreters::dependencies(&self.hub, it));
        let leaves_pods = self.hub.works.leaves_pods(key, template.as_ref());
        let kept =
            self.record_dependencies(key, needed.as_deref().unwrap_or_default(), leaves_pods);
        let mut rendered = match (&template, &binding) {
            (Some(template), Some(binding)) => {
                self.desired_objects(template, binding, &terms, needed)
            }
            (None, Some(binding)) => {
                Rendered { wanted: desired_after_deletion(key, binding), ..Rendered::default() }
            }
            (_, None) => Rendered::default(),
        };
        rendered.wanted.kept = kept;
        if let Some(binding) = &binding {
            self.stage(key, template.as_ref(), binding, &terms, &mut rendered);
        }
        self.limit(key, template.as_ref(), &mut rendered);
        let Rendered { wanted, overridden } = rendered;
        let is_restaged = wanted.staging != self.hub.works.staging(key);
        let again = wanted.awaits_old_copy.then_some(REMOVAL_INTERVAL);
        let is_held_back = wanted.awaits_quota() || wanted.awaits_window;
        let again = again.or(is_held_back.then_some(STAGED_INTERVAL));
        let has_scripts = |it: &Value| interpreters::scripts(&self.hub, it).is_some();
        let is_held = !wanted.outdated.is_empty() && template.as_ref().is_some_and(has_scripts);
        let again = again.or(is_held.then_some(interpreters::RETRY));
        // A template that is being deleted waits for its finalizers on the hub only.
        let propagation = if leaves_pods { Propagation::Orphan } else { Propagation::Background };
        let deleted = template.is_none().then_some(propagation);
        self.hub.works.restore_kept(key, &status.unwrap_or_default().kept_objects, &wanted);
        self.hub.works.set(key, wanted, deleted);
        if self.hub.works.set_overridden(key, overridden) || is_restaged {
            self.reports.notify_placement(key);
        }
        self.hub.rendered.record(key, template.as_ref());
        if services::is_import(key) {
            self.reports.notify_service(key);
        }
        Ok(again)
    }
}
