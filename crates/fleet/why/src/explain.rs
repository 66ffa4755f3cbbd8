//! Derives the explanation from the observed objects. Pure.

use jiff::Timestamp;
use kogge_api::{
    Condition, ConditionStatus, Details, condition, find_condition,
    flux::Kustomization,
    kind::CLUSTER,
    reason,
    work::{ResourceBinding, rating},
};
use kogge_model::{
    ObjectKey,
    object::{self, items, number, text},
    text::span,
};
use serde::Serialize;
use serde_json::{Value, json};

use crate::{
    cluster::{OnCluster, State},
    fleet_cluster,
    nodes::{WaitingPods, waiting_pods},
    observed::{Companion, Observed, Typed},
};

/// The largest number of events in an explanation.
const MAX_EVENTS: usize = 5;

/// The time, in seconds, after which a change that has not reached a cluster counts as not applied.
const APPLY_TIME: i64 = 10;

/// The result. `kogge why --help` documents the fields.
#[derive(Debug, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct Explanation {
    pub object: String,
    #[serde(skip_serializing_if = "String::is_empty")]
    pub namespace: String,
    pub state: State,
    /// Continues a sentence that starts with the object's name: `is healthy on 3 of 3 clusters`.
    pub summary: String,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub from: Option<String>,
    /// Empty for a Cluster.
    pub placed: String,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub failover: Option<String>,
    pub clusters: Vec<OnCluster>,
    /// The caller adds them, by [`crate::dns::names`].
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub dns: Vec<crate::dns::Name>,
    /// The clusters whose connection to the hub goes through a relay.
    #[serde(skip)]
    pub routes: Vec<String>,
    /// Commands that print the logs of failing pods. The caller adds them, by [`crate::logs`].
    #[serde(skip)]
    pub logs: Vec<String>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub waits_for: Vec<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub wait: Option<Wait>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub waiting_pods: Vec<WaitingPods>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub wrong: Vec<String>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub events: Vec<Event>,
}

/// The wait of a change at the gate of a cluster, for scripts. The text has its message in other lines.
#[derive(Debug, Serialize)]
pub struct Wait {
    pub reason: String,
    #[serde(flatten)]
    pub details: Details,
}

impl Wait {
    /// `None` for a condition that reports no such wait.
    pub(crate) fn of(condition: &Condition) -> Option<Self> {
        const ENDED_BY_A_PERSON: [&str; 4] = [
            condition::PRUNE_HELD,
            reason::QUOTA_EXCEEDED,
            reason::OUTSIDE_TENANT_POLICY,
            reason::POLICY_GONE,
        ];
        let reason = condition.reason.as_str();
        let is_wait = reason::is_at_gate(reason) || ENDED_BY_A_PERSON.contains(&reason);
        is_wait.then(|| Self {
            reason: condition.reason.clone(),
            details: Details { cause: condition.cause().to_owned(), ..condition.details().clone() },
        })
    }
}

#[derive(Debug, Serialize)]
pub struct Event {
    pub time: String,
    /// `Normal` or `Warning`.
    #[serde(rename = "type")]
    pub kind: String,
    pub reason: String,
    pub message: String,
}

pub fn explain(observed: &Observed, now: Timestamp) -> Explanation {
    let typed = Typed::of(observed);
    let mut clusters = clusters(&observed.key.kind, &typed.binding);
    let unapplied = failed(&typed.binding.status.conditions, condition::FULLY_APPLIED);
    // A dependency has the state of its workloads, unless it waits for a stage.
    let waits = |cluster: &OnCluster| unapplied.is_some() && cluster.state == State::NotApplied;
    clusters.retain(|it| typed.companion.is_none() || waits(it));
    let (state, summary) = summary(observed, &typed, &clusters, now);
    // The conditions of a template are false while a cluster waits for it, which is no fault.
    let is_intended_wait = unapplied.is_some_and(|it| reason::is_at_gate(&it.reason))
        && clusters.iter().all(|it| it.state <= State::NotApplied && !it.is_refused);
    let moves = find_condition(&typed.binding.status.conditions, condition::FAILOVER);
    let relays = typed.clusters.iter().filter_map(|it| fleet_cluster::relay(&it.status.conditions));
    let unnamespaced = ObjectKey { namespace: String::new(), ..observed.key.clone() };
    Explanation {
        object: unnamespaced.to_string(),
        namespace: observed.key.namespace.clone(),
        from: typed.source.as_ref().map(title),
        placed: placement(observed, &typed),
        failover: moves.map(|it| it.message.clone()),
        dns: Vec::new(),
        logs: Vec::new(),
        routes: relays.map(|it| it.message.clone()).collect(),
        waits_for: typed
            .volume_claims
            .iter()
            .filter_map(|(name, binding)| unbound(name, binding))
            .collect(),
        wait: unapplied.and_then(Wait::of),
        waiting_pods: waiting_pods(&observed.key, &observed.decisions),
        wrong: problems(observed, &typed, if is_intended_wait { State::Pending } else { state }),
        events: events(&observed.events),
        state,
        summary,
        clusters,
    }
}

fn title(source: &Kustomization) -> String {
    format!("Kustomization {}/{}", source.metadata.namespace, source.metadata.name)
}

/// Returns a condition if its status is `False`.
fn failed<'a>(conditions: &'a [Condition], kind: &str) -> Option<&'a Condition> {
    find_condition(conditions, kind).filter(|it| it.status == ConditionStatus::False)
}

/// Returns the state on each cluster. Clusters that were chosen a moment ago have not reported yet.
pub(crate) fn clusters(kind: &str, binding: &ResourceBinding) -> Vec<OnCluster> {
    let reports = &binding.status.aggregated_status;
    if reports.is_empty() {
        return binding.spec.clusters.iter().map(|it| OnCluster::unreported(&it.name)).collect();
    }
    reports.iter().map(|it| OnCluster::of(kind, it)).collect()
}

/// Returns the state in the fleet, and the text of the first line.
fn summary(
    observed: &Observed,
    typed: &Typed,
    clusters: &[OnCluster],
    now: Timestamp,
) -> (State, String) {
    if typed.is_unknown {
        return (State::Unknown, "is in an unknown state".to_owned());
    }
    if let Some(cluster) = typed.clusters.first().filter(|_| CLUSTER.matches(&observed.key)) {
        let (state, text) = fleet_cluster::summary(&cluster.status.conditions);
        let taints =
            cluster.spec.taints.iter().filter(|it| it.key != kogge_model::well_known::CORDON_TAINT);
        return (
            state,
            taints
                .fold(text, |all, it| format!("{all}; it has the taint {}:{}", it.key, it.effect)),
        );
    }
    if !observed.may_run {
        return (State::HubOnly, "configures the hub".to_owned());
    }
    if typed.companion.is_some() && !clusters.is_empty() {
        let waiting = kogge_model::text::count(clusters.len(), "cluster");
        let text =
            format!("is placed with the workloads that need it, and waits with them on {waiting}");
        return (State::NotApplied, text);
    }
    if let Some(companion) = &typed.companion {
        let text = match companion {
            Companion::NeededBy(_) => "is placed with the workloads that need it".to_owned(),
            Companion::LeftOn(clusters) => {
                format!("stays on {clusters}, although no workload needs it")
            }
        };
        return (State::Applied, text);
    }
    if clusters.is_empty() {
        return (State::Nowhere, "runs nowhere".to_owned());
    }
    let all = clusters.len();
    let all_clusters = kogge_model::text::count(all, "cluster");
    let count = |state: State| clusters.iter().filter(|it| it.state == state).count();
    let missing = count(State::NotApplied);
    let (is_late, elapsed) = lateness(&typed.binding, now);
    if missing > 0 && (is_late || clusters.iter().any(|it| it.is_refused)) {
        let text = format!("is not applied on {missing} of {all_clusters} for {elapsed}");
        return (State::NotApplied, text);
    }
    let worst = clusters.iter().map(|it| it.state).max().unwrap_or(State::Unknown);
    let is_updating = matches!(worst, State::RollingOut | State::NotApplied);
    if is_updating && let Some((done, replicas)) = progress(observed) {
        return (State::RollingOut, format!("is rolling out, {done} of {replicas}"));
    }
    let done = clusters.iter().filter(|it| it.state <= State::Complete).count();
    let failed = clusters.iter().filter(|it| it.has_failed).count();
    let (text, on) = match worst {
        State::Unhealthy if failed > 0 => ("has failed", failed),
        State::Unhealthy => ("is unhealthy", count(worst)),
        State::Applied => ("is applied", done),
        State::Complete => ("is complete", done),
        State::Running => ("is running", count(worst)),
        State::Pending => ("is pending", count(worst)),
        State::Deleting => ("is being deleted", count(worst)),
        State::NotApplied => ("is being applied", missing),
        _ => ("is healthy", done),
    };
    (worst, format!("{text} on {on} of {all_clusters}"))
}

/// Returns whether the last change is overdue on a cluster, and for how long it has been missing
/// there.
fn lateness(binding: &ResourceBinding, now: Timestamp) -> (bool, String) {
    let applied = failed(&binding.status.conditions, condition::FULLY_APPLIED);
    let since = applied.and_then(|it| it.last_transition_time);
    let seconds = since.map_or(0, |it| now.duration_since(it).as_secs().max(0));
    (seconds >= APPLY_TIME, span(seconds))
}

/// Returns the available pods of the newest version, and the wanted replicas, as `kubectl rollout
/// status` counts them.
fn progress(observed: &Observed) -> Option<(i64, i64)> {
    let count = |field: &str| number(&observed.object, &format!("/status/{field}")).unwrap_or(0);
    let (replicas, updated, available) = match observed.key.kind.as_str() {
        "Deployment" | "StatefulSet" => {
            let replicas = number(&observed.object, "/spec/replicas").unwrap_or(1);
            (replicas, count("updatedReplicas"), count("availableReplicas"))
        }
        "DaemonSet" => (
            count("desiredNumberScheduled"),
            count("updatedNumberScheduled"),
            count("numberAvailable"),
        ),
        _ => return None,
    };
    let generation = number(&observed.object, "/metadata/generation").unwrap_or(0);
    let is_observed = generation <= count("observedGeneration");
    Some((if is_observed { updated.min(available).min(replicas) } else { 0 }, replicas))
}

/// Returns the message of the binding's condition about the placement.
fn placement(observed: &Observed, typed: &Typed) -> String {
    if CLUSTER.matches(&observed.key) {
        return String::new();
    }
    if typed.is_unknown {
        return "unknown, since its binding cannot be read".to_owned();
    }
    if !observed.may_run {
        return "on no cluster, regardless of policies".to_owned();
    }
    match &typed.companion {
        Some(Companion::NeededBy(all)) => return format!("with {}", all.join("\nwith ")),
        Some(Companion::LeftOn(_)) => {
            return "with a workload that no longer needs it; kogge keeps data until you delete it"
                .to_owned();
        }
        None => {}
    }
    if observed.binding.is_null() {
        let hint = "no PropagationPolicy or ClusterPropagationPolicy selects it";
        return format!("nowhere: {hint}");
    }
    let runs = !typed.binding.spec.clusters.is_empty();
    match find_condition(&typed.binding.status.conditions, condition::SCHEDULED) {
        Some(it) if it.is_true() => it.message.clone(),
        Some(it) if runs => format!("as before ({}): {}", it.reason, it.message),
        Some(it) => format!("nowhere ({}): {}", it.reason, it.message),
        None => "not decided yet".to_owned(),
    }
}

/// Describes a volume claim that is not bound on all its clusters, since pods wait for it there.
fn unbound(name: &str, binding: &ResourceBinding) -> Option<String> {
    let reports = binding.status.aggregated_status.iter();
    let unbound: Vec<_> = reports.filter(|it| it.health != rating::HEALTHY).collect();
    let reason = &unbound.first()?.applied_message;
    let clusters: Vec<&str> = unbound.iter().map(|it| it.cluster_name.as_str()).collect();
    Some(format!("persistentvolumeclaim/{name}: {reason} on {}", clusters.join(", ")))
}

/// Returns the conditions that report a problem. During a rollout some are normal, so they are
/// omitted then. Conditions of the binding are omitted, since they repeat the lines of the
/// clusters.
fn problems(observed: &Observed, typed: &Typed, state: State) -> Vec<String> {
    let mut problems: Vec<String> = typed.unreadable.iter().map(ToString::to_string).collect();
    if let Some(source) = &typed.source
        && let Some(ready) = failed(&source.status.conditions, condition::READY)
    {
        problems.push(format!("{}: {}", title(source), describe(&json!(ready))));
    }
    if object::is_deleting(&observed.object) {
        let finalizers = items(&observed.object, "/metadata/finalizers").iter();
        let names: Vec<&str> = finalizers.filter_map(Value::as_str).collect();
        problems.push(format!("it is being deleted, and held by finalizers: {}", names.join(", ")));
    }
    if CLUSTER.matches(&observed.key) {
        let conditions = typed.clusters.iter().flat_map(|it| &it.status.conditions);
        let reported = conditions.filter(|it| fleet_cluster::is_problem(it));
        problems.extend(reported.map(|it| describe(&json!(it))));
        return problems;
    }
    let fails = [State::Unhealthy, State::Unknown, State::NotApplied, State::HubOnly];
    // An export or import can be applied everywhere and still lack its endpoints.
    if !fails.contains(&state) && observed.key.group != kogge_api::services::GROUP {
        return problems;
    }
    let is_problem = |found: &&Value| {
        let kind = text(found, "/type");
        let is_failure = kind.ends_with("Failure")
            || matches!(kind, "Failed" | "Conflict" | condition::SCALING_LIMITED);
        // The lines of the clusters have the faults of pods.
        let is_repeated = kind == condition::POD_FAILURE && state == State::Unhealthy;
        !is_repeated && found["status"] == if is_failure { "True" } else { "False" }
    };
    let conditions = items(&observed.object, "/status/conditions").iter();
    problems.extend(conditions.filter(is_problem).map(describe));
    problems
}

/// Returns `Available is False: available on 1 of 2 clusters (MinimumReplicasUnavailable)`.
fn describe(condition: &Value) -> String {
    let text = |pointer| text(condition, pointer);
    format!("{} is {}: {} ({})", text("/type"), text("/status"), text("/message"), text("/reason"))
}

/// Returns the newest events. Events about placement and refusals are omitted, since other lines
/// show the present ones.
pub(crate) fn events(all: &[Value]) -> Vec<Event> {
    const REPEATED: [&str; 5] = [
        reason::SCHEDULE_BINDING_SUCCEED,
        reason::SCHEDULE_BINDING_FAILED,
        reason::POLICY_GONE,
        reason::SYNC_FAILED,
        "Conflict",
    ];
    let is_new = |it: &&Value| !REPEATED.contains(&text(it, "/reason"));
    let event = |found: &Value| Event {
        time: text(found, "/lastTimestamp").to_owned(),
        kind: text(found, "/type").to_owned(),
        reason: text(found, "/reason").to_owned(),
        message: text(found, "/message").replace('\n', "; "),
    };
    all.iter().filter(is_new).take(MAX_EVENTS).map(event).collect()
}
