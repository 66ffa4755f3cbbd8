//! The readiness of a template's copy on one cluster. Every kind of move asks here.

use kogge_agent::link::Outcome;
use kogge_api::work::{AggregatedStatusItem, ResourceBinding, rating};
use kogge_model::{ObjectKey, command, object, shell::Command, well_known::STOP_FIRST};
use kogge_placement::failover::drain::CopyState;
use kogge_state::{
    context::Context,
    policies::is_parent_kind,
    reports::{ObjectReport, Reports},
    services::is_export_or_import,
    templates,
};
use kogge_sync::{health::State, status::is_reported};
use serde_json::Value;

/// Counts the available pods, since a report may be that of an earlier share.
pub(super) fn state(
    hub: &Context,
    reports: &Reports,
    binding: &ResourceBinding,
    cluster: &str,
) -> CopyState {
    let report = reports.object_on(&binding.spec.resource.key(), cluster);
    state_by(hub, reports, binding, cluster, report.as_ref())
}

/// Like [`state`], for a caller that has read the cluster's report already.
pub(super) fn state_by(
    hub: &Context,
    reports: &Reports,
    binding: &ResourceBinding,
    cluster: &str,
    report: Option<&ObjectReport>,
) -> CopyState {
    let key = &binding.spec.resource.key();
    let judged = binding.status.aggregated_status.iter().find(|it| it.cluster_name == cluster);
    let is_placed = binding.spec.is_placed_on(cluster);
    let ready_if = |is_ready: bool| if is_ready { CopyState::Ready } else { CopyState::Starting };
    // The hub itself acts on these kinds, so a cluster may get no copy of them.
    if is_export_or_import(key) {
        return CopyState::Ready;
    } else if is_parent_kind(&key.group, &key.kind) && hub.works.get(cluster, key).is_none() {
        return ready_if(!is_placed || judged.is_some_and(|it| it.health == rating::HEALTHY));
    }
    let is_old = binding.spec.old_copies().any(|it| it == cluster);
    if is_old && is_unreported(hub, reports, key, cluster) {
        return if is_cron_job(key) { CopyState::Busy } else { CopyState::Starting };
    }
    let Some(report) = report else { return CopyState::Absent };
    let Some(work) = hub.works.get(cluster, key) else { return CopyState::Starting };
    let is_applied = report.hash == work.hash && report.outcome == Some(Outcome::Applied);
    if is_cron_job(key) && report.status.as_ref().is_some_and(has_running_jobs) && !is_placed {
        return CopyState::Busy;
    }
    let is_scaled = report.scaled || hub.works.is_autoscaled(cluster, key);
    let is_plain =
        templates::is_divided(&binding.spec) && hub.works.overridden(cluster, key).is_empty();
    let share =
        binding.spec.clusters.iter().find(|it| it.name == cluster).and_then(|it| it.replicas);
    let share = share.filter(|_| is_plain && !is_scaled);
    if kogge_health::is_custom(key) && is_placed {
        let is_healthy = judged.is_some_and(is_healthy_or_unjudged);
        return ready_if(is_applied && is_healthy && !lacks_pods(reports, binding, report, share));
    }
    if key.group != "apps" || binding.spec.replicas.is_none() {
        return ready_if(is_applied);
    }
    let Some(status) = &report.status else { return CopyState::Starting };
    let wanted = if is_scaled {
        // A new Deployment counts its pods as unavailable before they exist.
        object::count(status, "/replicas").max(object::count(status, "/unavailableReplicas"))
    } else if let Some(share) = share {
        share.into()
    } else {
        let sent: Value = serde_json::from_slice(&work.manifest).unwrap_or_default();
        object::number(&sent, "/spec/replicas").unwrap_or(1)
    };
    match object::count(status, "/availableReplicas") {
        available if is_applied && wanted <= available => CopyState::Ready,
        0 => CopyState::Down,
        _ => CopyState::Starting,
    }
}

/// Without a rule for its kind, the hub has no verdict on the copy of a custom resource.
fn is_healthy_or_unjudged(copy: &AggregatedStatusItem) -> bool {
    let lacks_rule = copy.state == State::Unknown.as_str();
    copy.applied
        && copy.health != rating::UNHEALTHY
        && (lacks_rule || copy.state == State::Current.as_str())
}

/// Whether the copy of a custom resource has fewer pods than its share.
fn lacks_pods(
    reports: &Reports,
    binding: &ResourceBinding,
    report: &ObjectReport,
    share: Option<u32>,
) -> bool {
    let key = &binding.spec.resource.key();
    let count = |report: &ObjectReport| available(key, report.status.as_ref()?);
    // A cluster with a surplus may still be in the goal, and is then no old copy.
    let givers = binding.spec.old_copies().chain(binding.spec.surplus.iter().map(|it| &it.name));
    // Operators leave a zero out, so a cluster that gives pods away shows whether this kind counts them.
    let is_counted =
        givers.filter_map(|it| reports.object_on(key, it)).any(|it| count(&it) > Some(0));
    let pods = count(report).or(is_counted.then_some(0));
    pods.is_some_and(|it| it < share.unwrap_or(is_counted.into()))
}

/// Whether a copy may run without the hub's knowledge. After a start of the hub, a cluster is ready
/// before all its objects are reported, so a missing report does not show that a copy is gone.
pub(super) fn is_unreported(
    hub: &Context,
    reports: &Reports,
    key: &ObjectKey,
    cluster: &str,
) -> bool {
    let may_exist = match hub.works.get(cluster, key) {
        Some(work) => !work.handling.suspended,
        None => !hub.works.has_desired_objects(key),
    };
    may_exist && is_reported(&key.group, &key.kind) && reports.awaits_status(key, cluster)
}

/// The pods that serve, if a status counts them. Custom kinds use either of two names.
pub(super) fn available(key: &ObjectKey, status: &Value) -> Option<u32> {
    let ready = || status["readyReplicas"].as_u64().filter(|_| key.group != "apps");
    status["availableReplicas"].as_u64().or_else(ready)?.try_into().ok()
}

pub(super) fn is_cron_job(key: &ObjectKey) -> bool {
    key.group == "batch" && key.kind == "CronJob"
}

/// Reads the status of a CronJob.
fn has_running_jobs(status: &Value) -> bool {
    !object::items(status, "/active").is_empty()
}

/// Whether a cluster has confirmed that its copy of a CronJob is suspended, and has no Job.
pub(super) fn is_at_rest(hub: &Context, reports: &Reports, key: &ObjectKey, cluster: &str) -> bool {
    if is_unreported(hub, reports, key, cluster) {
        return false;
    }
    let Some(report) = reports.object_on(key, cluster) else {
        return reports.ready(cluster).is_some();
    };
    let is_suspended = hub.works.get(cluster, key).is_some_and(|work| {
        let sent: Value = serde_json::from_slice(&work.manifest).unwrap_or_default();
        // A held work changes nothing, so the cluster would never confirm it.
        work.handling.suspended || work.hash == report.hash && sent["spec"]["suspend"] == true
    });
    is_suspended && !report.status.as_ref().is_some_and(has_running_jobs)
}

pub(super) fn has_arrived(reports: &Reports, key: &ObjectKey, cluster: &str) -> bool {
    reports.object_on(key, cluster).is_some_and(|it| it.outcome == Some(Outcome::Applied))
}

/// Whether a template's old copies may stop before the new ones are ready.
pub(super) fn stops_first(template: &Value) -> bool {
    object::annotation(template, STOP_FIRST) == Some("true")
}

/// The command that ends the wait for a template's new copies.
pub(super) fn stop_first_command(template: &ObjectKey) -> Command {
    command!("kubectl annotate {} kogge.dev/stop-first=true", template)
}

/// Whether the template may have data that stays on its cluster, or its pods mount some.
pub(super) fn keeps_data(template: &Value) -> bool {
    kogge_sync::data::is_data(template)
        || templates::dependencies(template).iter().any(|it| it.kind == "PersistentVolumeClaim")
}
