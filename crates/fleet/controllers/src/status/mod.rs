//! Writes the reports of clusters into the statuses of templates and bindings.
//!
//! Reading order: `observe` collects the input, and [`decide`] computes the two statuses, with
//! `report` for the part of each cluster, and `interpreted` for custom workloads. `pace` and `restless` limit how often they are written, and `arrival`
//! tracks changes that are still on their way to clusters. This file runs them.
//!
//! Reports come in bursts. Each template is written at most once a second, less often while many
//! change, and not at all when nothing has changed.

mod arrival;
mod decide;
mod interpreted;
mod observe;
mod pace;
mod report;
mod restless;
mod services;
mod target;

use std::{
    collections::BTreeSet,
    sync::{Mutex, OnceLock},
    time::Duration,
};

use kogge_api::{
    ConditionStatus, condition, find_condition,
    fleet::{Cluster, Taint},
    kind::BINDING,
};
use kogge_client::{Error, Fault};
use kogge_engine::{
    bindings,
    cache::{Changed, Object},
    events::Event,
    runner::{Controller, Requeue},
};
use kogge_model::{ObjectKey, locks, object};
use kogge_state::{
    context::Shared,
    interpreters,
    kinds::is_cluster,
    policies::Policies,
    quotas::is_quota,
    reports::{
        ReportEvent, Reports, failover_status::FailoverStatuses,
        placement_status::PlacementStatuses,
    },
    signals::{Signal, Wakes},
    templates,
    wide::WideTurn,
    writes::ignore_not_found,
};
use kogge_sync::status::is_aggregated;
use serde_json::{Value, json};
use tokio::time::Instant;

use self::{
    arrival::Arrivals,
    decide::{Observed, Plan, decide},
    pace::Pace,
    target::{Contact, Target, UNRENDERED},
};
use crate::autoscaled;

/// A hub that has just started waits this long for the first reports of its clusters.
const FIRST_REPORTS: Duration = Duration::from_secs(5);
/// The further wait for each cluster.
const FIRST_REPORTS_EACH: Duration = Duration::from_millis(20);

/// The time between two looks at a template whose change is not rendered yet.
const RENDER_WAIT: Duration = Duration::from_secs(2);

pub struct StatusController {
    hub: Shared,
    policies: Policies,
    reports: Reports,
    placement_statuses: PlacementStatuses,
    failover_statuses: FailoverStatuses,
    pace: Mutex<Pace>,
    arrivals: Mutex<Arrivals>,
    turn: WideTurn,
    /// The time since which agents can report.
    started: OnceLock<Instant>,
    /// The templates and bindings whose status this controller is writing.
    writing: Mutex<BTreeSet<ObjectKey>>,
}

impl StatusController {
    pub fn new(
        hub: Shared,
        policies: Policies,
        reports: Reports,
        placement_statuses: PlacementStatuses,
        failover_statuses: FailoverStatuses,
    ) -> Self {
        let pace = Mutex::default();
        let arrivals = Mutex::default();
        let started = OnceLock::new();
        Self {
            hub,
            policies,
            reports,
            placement_statuses,
            failover_statuses,
            pace,
            arrivals,
            started,
            turn: WideTurn::default(),
            writing: Mutex::default(),
        }
    }

    async fn write(&self, key: &ObjectKey, template: &Value, plan: Plan) -> Result<(), Error> {
        for refusal in plan.refusals {
            let event = Event::about(template, true, refusal.reason, refusal.message);
            self.hub.events.record(event);
        }
        // An older release may have placed a kind that now has a controller on the hub.
        if let Some(status) = plan.template.filter(|_| templates::is_template(&self.hub.cache, key))
        {
            let api_version = object::text(template, "/apiVersion");
            match self.replace(api_version, key, &status).await {
                // The hub may have another schema of a custom resource than the cluster.
                Err(error) if matches!(error.fault, Fault::Invalid(_)) => {
                    tracing::warn!(target: "kogge_hub::controllers::status", object = %key, %key, error = error.chain(), "could not write the status of a \
                                                                 template");
                    // The status from before may be greener.
                    if kogge_health::is_custom(key) {
                        self.hub.patch_status(api_version, key, &Value::Null).await.ok();
                    }
                }
                written => written?,
            }
        }
        if let Some(status) = plan.binding {
            let binding = self.hub.cache.binding_key(key);
            self.replace(&BINDING.api_version(), &binding, &json!(status)).await?;
        }
        Ok(())
    }

    /// Writes the replicas that autoscalers on the clusters have set into a divided template.
    async fn follow_autoscalers(&self, key: &ObjectKey, seen: &Observed) -> Result<(), Error> {
        let is_current = |it: &Target| it.contact == Contact::Ready && report::is_applied(it);
        let binding = seen.binding.as_ref().filter(|_| seen.targets.iter().all(is_current));
        let Some(binding) = binding else { return Ok(()) };
        let Some(running) = autoscaled::running(&self.hub, &self.reports, binding) else {
            return Ok(());
        };
        let sum = running.into_values().fold(0, u32::saturating_add);
        // The write of the status has changed its resourceVersion.
        let Some(template) = self.hub.cache.value(key) else { return Ok(()) };
        let is_placed = templates::replicas(&template) == binding.spec.replicas
            && template["metadata"]["generation"] == seen.template["metadata"]["generation"];
        if !is_placed || binding.spec.replicas == Some(sum) {
            return Ok(());
        }
        let resource = self.hub.resource(&binding.spec.resource.api_version, &key.kind).await?;
        let client = self.hub.client.named(autoscaled::MANAGER);
        ignore_not_found(client.record_replicas(&resource, &template, sum).await)
    }

    /// Writes a status. That change causes no further run.
    async fn replace(
        &self,
        api_version: &str,
        key: &ObjectKey,
        status: &Value,
    ) -> Result<(), Error> {
        locks::lock(&self.writing).insert(key.clone());
        let written = self.hub.replace_status(api_version, key, status).await;
        if let Ok(Some(it)) = &written {
            self.hub.revisions.reached(it).await;
        }
        locks::lock(&self.writing).remove(key);
        written.map(drop)
    }
}

/// Whether a Cluster's readiness or taints changed, on which statuses depend. A new Cluster has no
/// workloads yet.
fn affects_statuses(change: &Changed) -> bool {
    let Some(before) = &change.previous else { return false };
    change.object.as_ref().map(readiness_and_taints) != Some(readiness_and_taints(before))
}

fn readiness_and_taints(cluster: &Object) -> (Option<ConditionStatus>, Vec<Taint>) {
    let Cluster { spec, status, .. } = &*cluster.shared().unwrap_or_default();
    (find_condition(&status.conditions, condition::READY).map(|it| it.status), spec.taints.clone())
}

impl Wakes for StatusController {
    fn woken_by(&self, signal: Signal<'_>) -> Vec<ObjectKey> {
        match signal {
            Signal::Report(ReportEvent::Placement(template)) => vec![template.clone()],
            Signal::Report(event) => {
                self.hub.reported_templates(event).into_iter().filter(|it| !is_quota(it)).collect()
            }
            _ => Vec::new(),
        }
    }
}

impl Controller for StatusController {
    const NAME: &'static str = "status";
    const PAUSED_IN_RECOVERY: bool = true;
    // Reports of several clusters about one template arrive almost together.
    const DEBOUNCE: Duration = Duration::from_millis(100);

    /// Records when a template changed, since clusters need some time to report that.
    fn index(&self, change: &Changed) -> Vec<ObjectKey> {
        let key = &change.key;
        let is_template = templates::is_template(&self.hub.cache, key) && change.object.is_some();
        if is_template && !change.is_status_only() {
            locks::lock(&self.arrivals).begin(key, Instant::now());
        }
        Vec::new()
    }

    fn affected_keys(&self, change: &Changed) -> Vec<ObjectKey> {
        let key = &change.key;
        if locks::lock(&self.writing).remove(key) && change.is_status_only() {
            return Vec::new();
        }
        if bindings::is_binding(key) {
            return change.templates().to_vec();
        }
        if *key == kogge_health::config_map() {
            return templates::all(&self.hub.cache)
                .into_iter()
                .filter(kogge_health::is_custom)
                .collect();
        }
        if is_cluster(key) {
            return if affects_statuses(change) {
                self.hub.cache.templates_on(&key.name)
            } else {
                Vec::new()
            };
        }
        if change.object.is_none() || !templates::is_template(&self.hub.cache, key) {
            return interpreters::affected_keys(&self.hub.cache, change);
        }
        // A status that another client wrote is corrected.
        let is_affected = !change.is_status_only() || is_aggregated(&key.group, &key.kind);
        if is_affected { vec![key.clone()] } else { Vec::new() }
    }

    async fn reconcile(&self, key: &ObjectKey) -> Result<Requeue, Error> {
        self.hub.works.await_first_delivery().await;
        let started = *self.started.get_or_init(Instant::now);
        if let Some(wait) = locks::lock(&self.pace).wait(key, Instant::now()) {
            return Ok(Some(wait));
        }
        let turn = self.turn.take(&self.hub.cache, key).await;
        let Some(seen) = self.observe(key) else {
            locks::lock(&self.pace).forget(key);
            locks::lock(&self.arrivals).forget(key);
            return Ok(None);
        };
        // Clusters repeat all reports when they reach the hub again. Until then a missing one means
        // nothing.
        let fleet = u32::try_from(self.policies.clusters().len()).unwrap_or_default();
        let awaited = (started + FIRST_REPORTS + FIRST_REPORTS_EACH * fleet)
            .saturating_duration_since(Instant::now());
        if !awaited.is_zero() && seen.targets.iter().any(|it| it.is_stored) {
            return Ok(Some(awaited));
        }
        let arriving = locks::lock(&self.arrivals).remaining(key, Instant::now());
        if arriving.is_some() && is_early(key, &seen) {
            return Ok(arriving);
        }
        let mut plan = decide(&seen);
        let postpone = || locks::lock(&self.pace).postpone(key, seen.targets.len(), Instant::now());
        let postponed = restless::has_only_new_times(key, &seen, &plan).then(postpone).flatten();
        if postponed.is_some() {
            plan = Plan::default();
        } else if plan.template.is_some() || plan.binding.is_some() || turn.is_some() {
            locks::lock(&self.pace).record_write(key, seen.targets.len(), Instant::now());
        }
        let retry =
            (seen.scripts.is_some() && !plan.refusals.is_empty()).then_some(interpreters::RETRY);
        self.write(key, &seen.template, plan).await?;
        self.follow_autoscalers(key, &seen).await?;
        // Works that stay the same cause no report.
        let is_outdated = seen.targets.iter().any(|it| it.wanted.as_deref() == Some(UNRENDERED));
        let again = arriving.or(is_outdated.then_some(RENDER_WAIT)).or(retry);
        Ok(again.into_iter().chain(postponed).min())
    }
}

/// Whether the statuses are about to change again. The policy of a new template may come with the
/// same `kubectl apply`, and for most kinds the only report is that they exist.
fn is_early(key: &ObjectKey, seen: &Observed) -> bool {
    let is_on_its_way =
        || seen.targets.iter().any(|it| it.wanted.as_ref() != Some(&it.report.hash));
    seen.binding.is_none() || (!is_aggregated(&key.group, &key.kind) && is_on_its_way())
}
