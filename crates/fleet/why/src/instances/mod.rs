//! Explains a parent, an instance, or an object that instances have applied on their clusters.
//!
//! All states come from the status of the instances. `kogge why` and the console's page of add-ons
//! share them.

#[cfg(test)]
mod tests;

use kogge_api::{
    Condition, ConditionStatus, condition,
    flux::{INSTANCE_OF, Instance},
    kind::{HELM_RELEASE, KUSTOMIZATION},
    reason,
};
use kogge_model::{
    ObjectKey,
    object::{self, items, text},
    text::{count, list},
    well_known::{KUSTOMIZATION_NAME, KUSTOMIZATION_NAMESPACE},
};
use serde::Deserialize as _;
use serde_json::Value;

use crate::{Explanation, OnCluster, State, explain::events};

/// The message of a suspended instance.
pub const SUSPENDED: &str = "its instance is suspended";

const MOST_NAMED: usize = 3;

#[derive(Debug)]
pub enum Subject {
    Parent(Value),
    /// One instance, or all instances of a name that Git has defined.
    Instances,
    /// An object in the inventories of the instances.
    Applied,
}

#[derive(Debug)]
pub struct Observed {
    pub key: ObjectKey,
    pub subject: Subject,
    pub instances: Vec<Value>,
    /// The names of the clusters that are not ready.
    pub unready: Vec<String>,
    /// The newest event is the first.
    pub events: Vec<Value>,
}

pub fn is_parent(object: &Value) -> bool {
    object::is_true(object, condition::INSTANCES)
}

pub fn explain(observed: &Observed) -> Explanation {
    let mut clusters: Vec<OnCluster> = observed.instances.iter().filter_map(on_cluster).collect();
    clusters.sort_by(|a, b| a.name.cmp(&b.name));
    let parent = match &observed.subject {
        Subject::Parent(it) => Some(it),
        Subject::Instances | Subject::Applied => None,
    };
    let ready = parent.and_then(ready);
    let fault = own_fault(ready.as_ref(), &clusters);
    for it in &mut clusters {
        if observed.unready.contains(&it.name) {
            *it = on_unready_cluster(it);
        } else if matches!(observed.subject, Subject::Applied) && it.state == State::Healthy {
            // An instance that is ready has not checked the object since its last run.
            it.state = State::Applied;
        }
    }
    let (state, mut summary) = summary(fault, &clusters);
    if matches!(observed.subject, Subject::Applied) && state != State::Applied {
        summary = format!("belongs to an instance that {summary}");
    }
    let line = |status| {
        let found = fault.filter(|it| it.status == status);
        found.map(|it| format!("{} ({})", it.message, it.reason)).into_iter().collect()
    };
    Explanation {
        object: ObjectKey { namespace: String::new(), ..observed.key.clone() }.to_string(),
        namespace: observed.key.namespace.clone(),
        state,
        summary,
        from: origin(observed),
        placed: placement(observed),
        failover: None,
        routes: Vec::new(),
        waits_for: line(ConditionStatus::Unknown),
        waiting_pods: Vec::new(),
        wrong: line(ConditionStatus::False),
        events: events(&observed.events),
        clusters,
    }
}

/// Returns the condition `Ready`. It is unknown if it describes an earlier spec.
pub fn ready(object: &Value) -> Option<Condition> {
    let ready = Condition::deserialize(object::condition(object, condition::READY)?).ok()?;
    let is_current = object["metadata"]["generation"] == object["status"]["observedGeneration"];
    if is_current || ready.status == ConditionStatus::Unknown {
        return Some(ready);
    }
    let message = if ready.is_true() { "the newest change is not applied" } else { &ready.message };
    Some(Condition::new(condition::READY, ConditionStatus::Unknown, reason::PROGRESSING, message))
}

/// Returns the state of an instance, and `None` for any other object.
pub fn on_cluster(instance: &Value) -> Option<OnCluster> {
    let (cluster, key) = (Instance::of(instance)?.cluster, ObjectKey::of(instance));
    let (state, message) = match ready(instance) {
        _ if object::is_deleting(instance) => {
            (State::Deleting, "its instance is being deleted".to_owned())
        }
        _ if instance["spec"]["suspend"] == true => (State::Pending, SUSPENDED.to_owned()),
        Some(it) if it.is_true() => (State::Healthy, String::new()),
        Some(it) => (unready_state(&it), it.message),
        None if HELM_RELEASE.matches(&key) || KUSTOMIZATION.matches(&key) => {
            (State::Pending, "its instance has not reported yet".to_owned())
        }
        None => (State::Applied, String::new()),
    };
    let (applied, revision) = (state <= State::Applied, revision(instance).to_owned());
    Some(OnCluster { state, applied, message, revision, ..OnCluster::unreported(cluster) })
}

fn unready_state(ready: &Condition) -> State {
    match ready.reason.as_str() {
        why if reason::is_wait(why) => State::Pending,
        reason::SOURCE_NOT_READY => State::Pending,
        reason::PROGRESSING => State::RollingOut,
        _ if ready.status == ConditionStatus::False => State::Unhealthy,
        _ => State::RollingOut,
    }
}

/// An instance keeps its last status while its cluster is away.
pub fn on_unready_cluster(last: &OnCluster) -> OnCluster {
    let message = "the cluster is not ready".to_owned();
    OnCluster { state: State::Unknown, message, ..last.clone() }
}

/// The version of the deployed chart, or the revision that was applied or fetched last.
fn revision(instance: &Value) -> &str {
    let deployed = items(instance, "/status/history").iter().find(|it| it["status"] == "deployed");
    let all = [
        deployed.map_or("", |it| text(it, "/chartVersion")),
        text(instance, "/status/lastAppliedRevision"),
        text(instance, "/status/artifact/revision"),
    ];
    all.into_iter().find(|it| !it.is_empty()).unwrap_or_default()
}

/// Returns a parent's condition `Ready` if it reports a fault that its instances do not report.
pub fn own_fault<'a>(
    ready: Option<&'a Condition>,
    clusters: &[OnCluster],
) -> Option<&'a Condition> {
    ready.filter(|ready| {
        let is_quoted =
            |it: &OnCluster| ready.message.contains(&format!("; {}: {}", it.name, it.message));
        let is_repeated = match ready.reason.as_str() {
            reason::INSTANCE_FAILED => clusters.iter().any(|it| it.state == State::Unhealthy),
            reason::PROGRESSING => clusters.iter().any(|it| !it.applied && is_quoted(it)),
            _ => false,
        };
        !ready.is_true() && !is_repeated
    })
}

/// Returns the state in the fleet, and a text such as `is healthy on 3 of 3 clusters`. `fault` is
/// the result of [`own_fault`].
pub fn summary(fault: Option<&Condition>, clusters: &[OnCluster]) -> (State, String) {
    let Some(worst) = clusters.iter().map(|it| it.state).max() else {
        return (State::Nowhere, "runs nowhere".to_owned());
    };
    let on = |state: State| {
        let number = clusters.iter().filter(|it| it.state == state).count();
        format!("is {} on {number} of {}", state.text(), count(clusters.len(), "cluster"))
    };
    match fault.map(|it| it.status) {
        _ if clusters.iter().any(|it| it.state == State::Unhealthy) => {
            (worst, on(State::Unhealthy))
        }
        Some(ConditionStatus::False) => (worst.max(State::NotApplied), "is not ready".to_owned()),
        Some(_) if worst <= State::Applied => (State::Pending, "is being applied".to_owned()),
        _ => (worst, on(worst)),
    }
}

fn title(key: &ObjectKey) -> String {
    format!("{} {}/{}", key.kind, key.namespace, key.name)
}

/// The objects that have written the subject.
fn origin(observed: &Observed) -> Option<String> {
    let instances = observed.instances.iter();
    let keys: Vec<ObjectKey> = match &observed.subject {
        Subject::Parent(it) => writer(it).into_iter().collect(),
        Subject::Instances => instances.filter_map(writer).collect(),
        Subject::Applied => instances.map(ObjectKey::of).collect(),
    };
    (!keys.is_empty()).then(|| list(keys.iter().map(title), MOST_NAMED))
}

/// The parent of an instance, or the Kustomization that has applied an object to the hub.
fn writer(object: &Value) -> Option<ObjectKey> {
    if let Some(parent) = object::annotation(object, INSTANCE_OF) {
        return Some(ObjectKey { name: parent.to_owned(), ..ObjectKey::of(object) });
    }
    let plain = object::label(object, KUSTOMIZATION_NAME)?;
    let name = Instance::of(object)
        .map_or_else(|| plain.to_owned(), |it| Instance::name_on_hub(plain, it.cluster));
    Some(KUSTOMIZATION.key(object::label(object, KUSTOMIZATION_NAMESPACE)?, &name))
}

fn placement(observed: &Observed) -> String {
    match &observed.subject {
        Subject::Parent(parent) => {
            let found = object::condition(parent, condition::INSTANCES);
            format!("as instances: {}", found.map_or("", |it| text(it, "/message")))
        }
        Subject::Instances => "as an instance, which acts only on its own cluster".to_owned(),
        Subject::Applied => "by instances, so the hub has no template of it".to_owned(),
    }
}
