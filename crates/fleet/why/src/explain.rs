//! Derives the explanation from the observed objects. Pure.

use jiff::Timestamp;
use kogge_api::{condition, reason};
use kogge_model::{
    ObjectKey,
    object::{self, condition, items, number, text},
    text::span,
};
use serde::Serialize;
use serde_json::Value;

use crate::{
    cluster::{OnCluster, State},
    fleet_cluster,
};

/// The largest number of events in an explanation.
const MAX_EVENTS: usize = 5;

/// The time, in seconds, after which a change that has not reached a cluster counts as not applied.
const APPLY_TIME: i64 = 10;

/// The objects on the hub that an explanation depends on, read at one time.
#[derive(Debug)]
pub struct Observed {
    pub key: ObjectKey,
    /// False for objects that configure the hub.
    pub may_run: bool,
    pub object: Value,
    /// The Kustomization that created the object, or null.
    pub source: Value,
    /// Null if no policy selects the object.
    pub binding: Value,
    /// The workloads that need the object, with their clusters: `deployment.apps/web on eu, us`.
    pub needed_by: Vec<String>,
    /// The Clusters where the object runs. For a Cluster, the object itself.
    pub clusters: Vec<Value>,
    /// The volume claims that the object's pods mount.
    pub volume_claims: Vec<VolumeClaim>,
    /// The newest event is the first.
    pub events: Vec<Value>,
}

#[derive(Debug)]
pub struct VolumeClaim {
    pub name: String,
    /// Null if the volume claim is on no cluster.
    pub binding: Value,
}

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
    /// The clusters whose connection to the hub goes through a relay.
    #[serde(skip)]
    pub routes: Vec<String>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub waits_for: Vec<String>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub wrong: Vec<String>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub events: Vec<Event>,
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

/// Returns the names of the volume claims that a workload's pods mount.
pub fn volume_claims(workload: &Value) -> Vec<String> {
    let pod = if workload["kind"] == "Pod" { workload } else { &workload["spec"]["template"] };
    let volumes = items(pod, "/spec/volumes").iter();
    let name = |it: &Value| Some(it.pointer("/persistentVolumeClaim/claimName")?.as_str()?.into());
    volumes.filter_map(name).collect()
}

pub fn explain(observed: &Observed, now: Timestamp) -> Explanation {
    let clusters = clusters(observed);
    let (state, summary) = summary(observed, &clusters, now);
    let moves =
        condition(&observed.binding, condition::FAILOVER).map(|it| text(it, "/message").to_owned());
    let source = observed.source.pointer("/metadata/name").and_then(Value::as_str);
    let namespace = object::namespace(&observed.source);
    let unnamespaced = ObjectKey { namespace: String::new(), ..observed.key.clone() };
    Explanation {
        object: unnamespaced.to_string(),
        namespace: observed.key.namespace.clone(),
        from: source.map(|name| format!("Kustomization {namespace}/{name}")),
        placed: placement(observed),
        failover: moves,
        routes: routes(&observed.clusters),
        waits_for: observed.volume_claims.iter().filter_map(unbound).collect(),
        wrong: problems(observed, state),
        events: events(observed),
        state,
        summary,
        clusters,
    }
}

/// Returns the state on each cluster. Clusters that were chosen a moment ago have not reported yet.
fn clusters(observed: &Observed) -> Vec<OnCluster> {
    let reports = items(&observed.binding, "/status/aggregatedStatus");
    if reports.is_empty() {
        let chosen = items(&observed.binding, "/spec/clusters").iter();
        return chosen.map(|it| OnCluster::unreported(text(it, "/name"))).collect();
    }
    reports.iter().map(|it| OnCluster::of(&observed.key.kind, it)).collect()
}

/// Returns the state in the fleet, and the text of the first line.
fn summary(observed: &Observed, clusters: &[OnCluster], now: Timestamp) -> (State, String) {
    if fleet_cluster::is_cluster(&observed.key) {
        let conditions = items(&observed.object, "/status/conditions");
        let (state, text) = fleet_cluster::summary(conditions);
        return (state, text.to_owned());
    }
    if !observed.may_run {
        return (State::HubOnly, "is the hub's own".to_owned());
    }
    if clusters.is_empty() && !observed.needed_by.is_empty() {
        return (State::Applied, "is placed with the workloads that need it".to_owned());
    }
    if clusters.is_empty() {
        return (State::Nowhere, "runs nowhere".to_owned());
    }
    let all = clusters.len();
    let all_clusters = kogge_model::text::count(all, "cluster");
    let count = |state: State| clusters.iter().filter(|it| it.state == state).count();
    let missing = count(State::NotApplied);
    let (is_late, elapsed) = lateness(observed, now);
    if 0 < missing && (is_late || clusters.iter().any(|it| it.is_refused)) {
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
        State::Unhealthy if 0 < failed => ("has failed", failed),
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
fn lateness(observed: &Observed, now: Timestamp) -> (bool, String) {
    let applied =
        condition(&observed.binding, condition::FULLY_APPLIED).filter(|it| it["status"] == "False");
    let since = applied.and_then(|it| text(it, "/lastTransitionTime").parse::<Timestamp>().ok());
    let seconds = since.map_or(0, |it| now.duration_since(it).as_secs().max(0));
    (APPLY_TIME <= seconds, span(seconds))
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
fn placement(observed: &Observed) -> String {
    if fleet_cluster::is_cluster(&observed.key) {
        return String::new();
    }
    if !observed.may_run {
        return "on no cluster, whatever a policy says".to_owned();
    }
    if !observed.needed_by.is_empty() {
        return format!("with {}", observed.needed_by.join("\nwith "));
    }
    if observed.binding.is_null() {
        let hint = "no PropagationPolicy or ClusterPropagationPolicy selects it";
        return format!("nowhere: {hint}");
    }
    match condition(&observed.binding, condition::SCHEDULED) {
        Some(it) if it["status"] == "True" => text(it, "/message").to_owned(),
        Some(it) if items(&observed.binding, "/spec/clusters").is_empty() => {
            format!("nowhere ({}): {}", text(it, "/reason"), text(it, "/message"))
        }
        Some(it) => format!("as before ({}): {}", text(it, "/reason"), text(it, "/message")),
        None => "not decided yet".to_owned(),
    }
}

fn routes(clusters: &[Value]) -> Vec<String> {
    let connected = clusters.iter().filter_map(|it| condition(it, condition::CONNECTED));
    let relayed = connected.filter(|it| it["reason"] == reason::THROUGH_MEMBER);
    relayed.map(|it| text(it, "/message").to_owned()).collect()
}

/// Describes a volume claim that is not bound on all its clusters, since pods wait for it there.
fn unbound(claim: &VolumeClaim) -> Option<String> {
    let reports = items(&claim.binding, "/status/aggregatedStatus").iter();
    let unbound: Vec<&Value> = reports.filter(|it| it["health"] != "Healthy").collect();
    let reason = text(unbound.first()?, "/appliedMessage");
    let clusters: Vec<&str> = unbound.iter().map(|it| text(it, "/clusterName")).collect();
    Some(format!("persistentvolumeclaim/{}: {reason} on {}", claim.name, clusters.join(", ")))
}

/// Returns the conditions that report a problem. During a rollout some are normal, so they are
/// omitted then. Conditions of the binding are omitted, since they repeat the lines of the
/// clusters.
fn problems(observed: &Observed, state: State) -> Vec<String> {
    let mut problems = Vec::new();
    if let Some(it) =
        condition(&observed.source, condition::READY).filter(|it| it["status"] == "False")
    {
        let (name, namespace) =
            (object::name(&observed.source), object::namespace(&observed.source));
        problems.push(format!("Kustomization {namespace}/{name}: {}", describe(it)));
    }
    if object::is_deleting(&observed.object) {
        let finalizers = items(&observed.object, "/metadata/finalizers").iter();
        let names: Vec<&str> = finalizers.filter_map(Value::as_str).collect();
        problems.push(format!("it is being deleted, and held by finalizers: {}", names.join(", ")));
    }
    let conditions = items(&observed.object, "/status/conditions").iter();
    if fleet_cluster::is_cluster(&observed.key) {
        let reported = conditions.filter(|it| fleet_cluster::is_problem(it));
        problems.extend(reported.map(describe));
        return problems;
    }
    let fails = [State::Unhealthy, State::Unknown, State::NotApplied, State::HubOnly];
    // An export or import can be applied everywhere and still lack its endpoints.
    if !fails.contains(&state) && observed.key.group != "multicluster.x-k8s.io" {
        return problems;
    }
    let is_problem = |it: &&Value| {
        let kind = text(it, "/type");
        let is_failure =
            kind.ends_with("Failure") || matches!(kind, "Failed" | condition::SCALING_LIMITED);
        // The lines of the clusters have the faults of pods.
        let is_repeated = kind == condition::POD_FAILURE && state == State::Unhealthy;
        !is_repeated && it["status"] == if is_failure { "True" } else { "False" }
    };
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
fn events(observed: &Observed) -> Vec<Event> {
    const REPEATED: [&str; 5] = [
        reason::SCHEDULE_BINDING_SUCCEED,
        reason::SCHEDULE_BINDING_FAILED,
        reason::POLICY_GONE,
        reason::SYNC_FAILED,
        "Conflict",
    ];
    let is_new = |it: &&Value| !REPEATED.contains(&text(it, "/reason"));
    let event = |it: &Value| Event {
        time: text(it, "/lastTimestamp").to_owned(),
        kind: text(it, "/type").to_owned(),
        reason: text(it, "/reason").to_owned(),
        message: text(it, "/message").replace('\n', "; "),
    };
    observed.events.iter().filter(is_new).take(MAX_EVENTS).map(event).collect()
}
