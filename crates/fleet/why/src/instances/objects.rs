//! The state of one object that an instance has applied to its cluster.

use kogge_api::flux::{
    Instance, LIVE_HEALTH, LIVE_MESSAGE, LIVE_REVISION, LiveHealth, LiveObject, running_revision,
};
use kogge_model::{object, well_known::CLUSTER_LABEL};
use serde_json::Value;

use crate::{OnCluster, State};

/// The live health of the object with an id of the inventory. `None` for an object without pods of
/// which the hub knows no fault.
pub fn health_of(instance: &Value, id: &str) -> Option<LiveObject> {
    LiveObject::all(instance).find(|it| it.id == id).or_else(|| {
        let (health, message) = LiveHealth::of(instance)?;
        let is_unknown = [LiveHealth::NotReported, LiveHealth::ClusterNotReady].contains(&health);
        // The condition's message may name another object.
        let message = if message.contains(": ") { "the agent cannot report it" } else { message };
        is_unknown.then(|| LiveObject {
            health,
            message: message.to_owned(),
            ..LiveObject::default()
        })
    })
}

/// The state of an object of this kind, with the words that a template has.
pub fn state_of(kind: &str, health: LiveHealth) -> State {
    let has_pods = ["Deployment", "StatefulSet", "DaemonSet", "ReplicaSet"].contains(&kind);
    match health {
        LiveHealth::Healthy if kind == "Job" => State::Complete,
        LiveHealth::Healthy => State::Healthy,
        LiveHealth::Unjudged => State::Applied,
        LiveHealth::NotReported | LiveHealth::ClusterNotReady => State::Unknown,
        LiveHealth::Progressing if kind == "Job" => State::Running,
        LiveHealth::ReportPending | LiveHealth::Progressing | LiveHealth::NotReady if has_pods => {
            State::RollingOut
        }
        _ if health.is_fault() => State::Unhealthy,
        _ => State::Pending,
    }
}

/// The line of a cluster for an object of this kind.
pub fn object_on(
    cluster: &str,
    kind: &str,
    found: Option<LiveObject>,
    revision: &str,
) -> OnCluster {
    let state = found.as_ref().map_or(State::Applied, |it| state_of(kind, it.health));
    let LiveObject { message, ready, replicas, .. } = found.unwrap_or_default();
    OnCluster {
        state,
        applied: true,
        ready: ready.map(i64::from),
        replicas: replicas.map(i64::from),
        message,
        revision: revision.to_owned(),
        ..OnCluster::unreported(cluster)
    }
}

pub(super) fn of_instance(instance: &Value, kind: &str, id: &str) -> Option<OnCluster> {
    let cluster = Instance::of(instance)?.cluster;
    Some(object_on(cluster, kind, health_of(instance, id), running_revision(instance)))
}

/// Reads the annotations that the hub adds to an object with the name `NAME.CLUSTER`.
pub fn of_viewed(live: &Value) -> Option<OnCluster> {
    let mark = |name| object::annotation(live, name).unwrap_or_default();
    let count = |paths: [&str; 2]| {
        let found = paths.iter().find_map(|it| object::number(live, it));
        found.and_then(|it| it.try_into().ok())
    };
    let replicas = count(["/spec/replicas", "/status/desiredNumberScheduled"]);
    let ready = count(["/status/readyReplicas", "/status/numberReady"]).or(replicas.map(|_| 0));
    let found = LiveHealth::parse(mark(LIVE_HEALTH)).map(|health| LiveObject {
        health,
        message: mark(LIVE_MESSAGE).to_owned(),
        ready,
        replicas,
        ..LiveObject::default()
    });
    let cluster = object::label(live, CLUSTER_LABEL)?;
    let kind = object::text(live, "/kind");
    Some(object_on(cluster, kind, found, mark(LIVE_REVISION)))
}
