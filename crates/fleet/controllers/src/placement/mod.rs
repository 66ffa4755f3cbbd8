//! Decides which clusters run each template, and stores the decision as its binding.
//!
//! Reading order: `place` calls the planner (`kogge-placement`), and [`decide`] turns its answer
//! into writes. `unselected` does so for templates that no policy selects any more. `binding`
//! builds the record, and `explain` its messages. `apply` writes, and this file runs the steps.
//! `rebalance` handles requests to place a template again. `preview` and `replay` decide without
//! writing. `quota` holds back growth beyond a FederatedResourceQuota, and `spill` has the rules
//! for full clusters. `size` has the replicas and requests, and `observe` reads the input.
//! `follow`, `surplus`, `dns`, `running_job`, `unproven` and `crowded` have the rules that all moves share.

mod apply;
mod binding;
mod closed;
mod crowded;
mod decide;
mod dns;
mod explain;
mod follow;
pub mod handover;
pub mod karmada;
mod labels;
mod lazy;
mod log;
mod observe;
mod observed;
pub mod parted;
mod place;
mod plan;
mod preview;
mod quota;
mod rebalance;
pub mod replay;
mod requirements;
mod running_job;
mod size;
mod spec;
mod spill;
mod surplus;
mod suspended;
#[cfg(test)]
mod tests;
mod unproven;
mod unselected;
pub mod upgrade;

use std::{
    sync::{Arc, Mutex},
    time::Duration,
};

use jiff::Timestamp;
use kogge_api::work::ResourceBinding;
use kogge_client::Error;
use kogge_engine::{
    bindings,
    cache::{Changed, Object},
    runner::{Controller, Requeue},
};
use kogge_model::{ObjectKey, locks, object, quota::Demand};
use kogge_placement::Reason;
use kogge_state::{
    context::Shared,
    interpreters,
    policies::{self, Policies},
    quotas::{QUOTA_EXCEEDED, Reservation, usage},
    reports::{ReportEvent, Reports, placement_status::PlacementStatuses},
    signals::{Signal, Wakes},
    stateless, templates, units,
    wide::WideTurn,
};
use kogge_sync::{data::is_data, fields::entries, ownership::is_custom};

use self::{
    apply::apply,
    decide::decide,
    plan::{Effect, Plan},
};
pub use self::{
    explain::{how_to_take_over, name_of},
    observe::{count_capacity_in, observe, observe_selected, observe_with},
    place::{RUNS_EVERYWHERE, could_leave, fingerprint, follow_to, leave},
    preview::preview,
    size::requests,
    spill::LAST_MOVE,
};
pub use self::{
    observed::Observed,
    requirements::{Size, as_quantities, requirements},
};

/// The time between two checks of a policy that suspends the deletion of a template.
const SUSPENSION_CHECK: Duration = Duration::from_secs(1);

/// The time until a template is checked again if its quota's usage changed during the decision.
const QUOTA_CHECK: Duration = Duration::from_millis(200);

/// The time until a template that fits nowhere is checked again, while others claim capacity.
const CLAIM_CHECK: Duration = Duration::from_secs(5);

/// The time after its creation in which a template waits for a policy further down in its file.
const POLICY_GRACE: Duration = Duration::from_secs(2);

pub struct PlacementController {
    hub: Shared,
    policies: Policies,
    reports: Reports,
    placement_statuses: PlacementStatuses,
    /// Workloads with a `workloadAffinity` are placed one at a time, so each one finds its peers.
    peer_turn: tokio::sync::Mutex<()>,
    /// Decisions that count free capacity are made one at a time, so each one finds the claims of
    /// the others.
    capacity_turn: Mutex<()>,
    wide_turn: WideTurn,
    /// False in the copy for a plan, where no pod becomes ready.
    awaits_pods: bool,
}

impl PlacementController {
    pub fn new(
        hub: Shared,
        policies: Policies,
        reports: Reports,
        placement_statuses: PlacementStatuses,
    ) -> Self {
        Self {
            hub,
            policies,
            reports,
            placement_statuses,
            peer_turn: tokio::sync::Mutex::default(),
            capacity_turn: Mutex::default(),
            wide_turn: WideTurn::default(),
            awaits_pods: true,
        }
    }

    /// Makes each decision the final state of its move.
    #[must_use]
    pub fn for_plan(self) -> Self {
        Self { awaits_pods: false, ..self }
    }

    /// Observes a template, and records the policy by which a cluster's labels affect it.
    fn observe(&self, key: &ObjectKey) -> Observed {
        // A label may change after the clusters were read and before the policy is recorded.
        self.policies.followers.set(key, None);
        let mut seen = observe_selected(&self.hub, &self.policies, &self.reports, key);
        if self.awaits_pods {
            seen.moving.running = surplus::observe(&self.hub, &self.reports, &seen);
            seen.moving.dns_waits = dns::observe(&self.hub, &seen);
        }
        if seen.policy.is_none() && seen.binding.is_none() {
            self.policies.followers.remove(key, seen.template.is_some());
        } else {
            let policy = place::sole_policy(
                seen.policy.as_ref(),
                seen.binding.as_ref(),
                seen.quota.is_some(),
            );
            self.policies.followers.set(key, policy);
        }
        seen
    }

    /// A template that was deleted keeps its binding while its policy suspends one of its clusters.
    /// A binding that was handed over waits for its template.
    fn holds_deletion(&self, binding: Option<&ResourceBinding>) -> bool {
        let Some(binding) = binding else { return false };
        let policy =
            kogge_api::work::policy_key(&binding.metadata).and_then(|it| self.hub.cache.value(&it));
        policy.is_some_and(|it| suspended::holds_deletion(binding, &it))
            || handover::awaits_template(binding, (self.hub.now)())
    }

    /// Decides again if another template has taken the capacity in the quota meanwhile.
    fn decide_and_reserve(
        &self,
        key: &ObjectKey,
        mut seen: Observed,
    ) -> (Observed, Plan, Option<Reservation>) {
        loop {
            let plan = decide(&seen);
            let Some((before, after)) = quota::usage_change(&seen, &plan) else {
                return (seen, plan, None);
            };
            if let Some(reservation) =
                self.policies.quotas().reserve(&self.hub.cache, key, &before, after)
            {
                return (seen, plan, Some(reservation));
            }
            seen = self.observe(key);
        }
    }

    /// Decides, and claims the capacity of further replicas before the next decision counts it.
    fn decide_and_claim(
        &self,
        key: &ObjectKey,
        mut seen: Observed,
    ) -> (Observed, Plan, Option<Reservation>) {
        let counts_capacity = !seen.available_replicas.is_empty();
        let turn = counts_capacity.then(|| locks::lock(&self.capacity_turn));
        if turn.is_some() && seen.replicas.claims != self.reports.claims_made() {
            observe::count_capacity(&self.reports, &mut seen);
        }
        let (seen, plan, reservation) = self.decide_and_reserve(key, seen);
        self.claim(key, &seen, &plan, false);
        (seen, plan, reservation)
    }

    /// Claims the capacity for the write of a plan, or gives it back.
    fn claim(&self, key: &ObjectKey, seen: &Observed, plan: &Plan, is_undone: bool) {
        let Some((spec, template)) = plan.spec().zip(seen.template.as_ref()) else { return };
        let has_quotas = !seen.replicas.admitted.is_empty();
        let has_components = !spec.components.is_empty();
        let requirements = spec.replica_requirements.as_ref();
        let has_requests = requirements.is_some_and(|it| !it.resource_request.is_empty());
        if !has_components && !has_requests && !has_quotas {
            return;
        }
        let mut shares =
            [binding::previous(seen.binding.as_ref()), binding::shares(&spec.clusters)];
        for sets in shares.iter_mut().flat_map(|it| it.values_mut()).filter(|_| has_components) {
            *sets = 1;
        }
        if is_undone {
            shares.reverse();
        }
        // Only quotas read more than the requests.
        let one = if has_quotas {
            size::demand(seen, template)
        } else {
            Demand::of_requests(requests(seen))
        };
        self.reports.claim(&Arc::new((key.clone(), one)), shares.each_ref(), (self.hub.now)());
    }

    /// The templates that may fit into their quota after this change of a binding.
    fn waiting_for_quota(&self, change: &Changed) -> Vec<ObjectKey> {
        let namespace = &change.key.namespace;
        let used =
            |binding: Option<&Object>| binding.and_then(usage::of_stored).unwrap_or_default();
        let freed = || used(change.object.as_ref()).lacking(&used(change.previous.as_ref()));
        if !self.policies.quotas().is_limited(namespace) || freed().is_empty() {
            return Vec::new();
        }
        let unscheduled = self.placement_statuses.unscheduled().into_iter();
        unscheduled.filter(|it| it.namespace == *namespace).collect()
    }
}

/// The time before a policy for `*` places a new template. kubectl writes in the order of its
/// files, and an object with data would stay on each cluster that it has reached.
fn wait_for_policy(seen: &Observed, now: Timestamp) -> Option<Duration> {
    let (template, policy) = seen.template.as_ref().zip(seen.policy.as_ref())?;
    let waits = seen.binding.is_none()
        && is_data(template)
        && entries(template).any(|it| it.manager.starts_with("kubectl"))
        && !policies::names_kind_of(policy, template);
    let created = waits.then(|| object::text(template, "/metadata/creationTimestamp"))?;
    let age = now.duration_since(created.parse().ok()?);
    POLICY_GRACE.checked_sub(age.try_into().ok()?)
}

impl Wakes for PlacementController {
    fn woken_by(&self, signal: Signal<'_>) -> Vec<ObjectKey> {
        match signal {
            Signal::Selection { templates, .. } => templates.to_vec(),
            Signal::Limits => templates::all(&self.hub.cache),
            Signal::Report(ReportEvent::Waiting(template)) => vec![template.clone()],
            Signal::Capacity => self.placement_statuses.unscheduled(),
            _ => Vec::new(),
        }
    }
}

impl Controller for PlacementController {
    const NAME: &'static str = "placement";
    const PAUSED_IN_RECOVERY: bool = true;
    const FOLLOWS_REQUESTS: bool = true;
    const CONCURRENCY: usize = 64;

    fn index(&self, change: &Changed) -> Vec<ObjectKey> {
        let mut affected = stateless::affected_keys(&self.hub.cache, change);
        let mut members = affected.clone();
        if bindings::is_binding(&change.key) {
            affected.extend(self.policies.peers.refresh(&change.key, change.object.as_ref()));
            members.extend(change.templates().iter().filter(|_| !change.is_status_only()).cloned());
        } else if units::has_changing_role(&change.key)
            && (!change.is_status_only() || !is_custom(&change.key.group))
            && self.hub.cache.stored_binding(&change.key).is_some()
        {
            members.push(change.key.clone());
        }
        affected.extend(members.iter().flat_map(|it| self.policies.units.refresh(&self.hub, it)));
        affected
    }

    fn affected_keys(&self, change: &Changed) -> Vec<ObjectKey> {
        if change.is_status_only() {
            // Old replicas stop as new ones become ready.
            let has_surplus = bindings::is_binding(&change.key)
                && change.object.as_ref().is_some_and(|it| it.mentions(r#""surplus":"#));
            return if has_surplus { change.templates().to_vec() } else { Vec::new() };
        }
        if bindings::is_binding(&change.key) {
            return [change.templates(), &self.waiting_for_quota(change)].concat();
        }
        // An earlier release placed more kinds. Their bindings are deleted with them.
        let key = &change.key;
        let is_placed = || self.hub.cache.stored_binding(key).is_some();
        if templates::is_template(&self.hub.cache, key) || is_placed() {
            vec![key.clone()]
        } else {
            interpreters::affected_keys(&self.hub.cache, change)
        }
    }

    async fn reconcile(&self, key: &ObjectKey) -> Result<Requeue, Error> {
        let _wide_turn = self.wide_turn.take(&self.hub.cache, key).await;
        let mut seen = self.observe(key);
        if let Some(wait) = wait_for_policy(&seen, (self.hub.now)()) {
            // With a requeue, a cluster's set would count as complete without the template.
            tokio::time::sleep(wait).await;
            seen = self.observe(key);
        }
        let (_peer_turn, seen) = match seen {
            seen if !seen.has_workload_affinity() => (None, seen),
            _ => (Some(self.peer_turn.lock().await), self.observe(key)),
        };
        let (seen, mut plan, _reservation) = self.decide_and_claim(key, seen);
        explain::shorten(&mut plan, &seen, self.policies.all_clusters().len());
        let is_staged = || seen.binding.is_some() && self.hub.rollouts.of(key, None).is_some();
        if seen.template.is_none() && (self.holds_deletion(seen.binding.as_ref()) || is_staged()) {
            return Ok(Some(SUSPENSION_CHECK));
        }
        let has_changed = self.placement_statuses.set(key, plan.decision.as_ref());
        for effect in plan.effects.iter().cloned() {
            // An unchanged decision causes no new event.
            if has_changed || !matches!(effect, Effect::RecordEvent { .. }) {
                let applied = apply(&self.hub, key, &seen, effect).await;
                applied.inspect_err(|_| self.claim(key, &seen, &plan, true))?;
            }
        }
        if has_changed {
            self.reports.notify_placement(key);
        }
        // Capacity may have appeared before the template was recorded as waiting.
        let reason = plan.decision.as_ref().map(|it| it.reason.as_str());
        if reason == Some(QUOTA_EXCEEDED)
            && self.policies.quotas().capacity(&self.hub.cache, key) != seen.quota
        {
            return Ok(Some(QUOTA_CHECK));
        }
        if reason == Some(Reason::Unschedulable.as_str()) && self.reports.has_claims() {
            return Ok(Some(CLAIM_CHECK));
        }
        if seen.replicas.custom.fault().is_some() {
            return Ok(Some(interpreters::RETRY));
        }
        if !seen.closed.is_empty() {
            return Ok(Some(closed::CHECK));
        }
        let spec = plan.spec().or(seen.binding.as_ref().map(|it| &it.spec));
        if spec.is_some_and(|it| !it.surplus.is_empty()) {
            return Ok(Some(surplus::CHECK));
        }
        if reason == Some(Reason::Unschedulable.as_str()) && !seen.moving.unproven.is_empty() {
            return Ok(Some(unproven::CHECK));
        }
        Ok(spec.filter(|_| seen.policy.is_some()).and_then(|it| spill::next_check(&seen, it)))
    }
}
