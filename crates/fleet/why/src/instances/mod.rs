//! Explains a parent, an instance, or an object that instances have applied on their clusters.
//!
//! All states come from the status of the instances. `kogge why` and the console's applications
//! share them.

mod objects;
#[cfg(test)]
mod tests;

use kogge_api::{
    Awaited, Condition, ConditionStatus, condition,
    flux::{INSTANCE_OF, Instance, LIVE_OWNER, LiveHealth, running_revision, with_cause},
    kind::{HELM_RELEASE, KUSTOMIZATION},
    reason,
};
use kogge_model::{
    ObjectKey,
    object::{self, text},
    text::{count, first_lines, list},
    well_known::{KUSTOMIZATION_NAME, KUSTOMIZATION_NAMESPACE},
};
use serde::Deserialize as _;
use serde_json::Value;

pub use self::objects::{health_of, object_on, of_viewed};
use crate::{Explanation, OnCluster, State, Wait, explain::events};

/// The message of a suspended instance.
pub const SUSPENDED: &str = "its instance is suspended";

const MOST_NAMED: usize = 3;

#[derive(Debug)]
pub enum Subject {
    Parent(Value),
    /// One instance, or all instances of a name that Git has defined.
    Instances,
    /// The object with this id in the inventories of the instances.
    Applied(String),
    /// Such an object on each of its clusters, for a user who may not read the instances.
    Viewed(Vec<Value>),
}

#[derive(Debug)]
pub struct Observed {
    pub key: ObjectKey,
    pub subject: Subject,
    pub instances: Vec<Value>,
    /// For an applied object, the parents above its instances. Only they have the waits of stages.
    pub parents: Vec<Value>,
    /// The names of the clusters that are not ready.
    pub unready: Vec<String>,
    /// The newest event is the first.
    pub events: Vec<Value>,
}

pub fn is_parent(object: &Value) -> bool {
    object::is_true(object, condition::INSTANCES)
}

pub fn explain(observed: &Observed) -> Explanation {
    let instances = observed.instances.iter();
    let mut clusters: Vec<OnCluster> = match &observed.subject {
        Subject::Applied(id) => {
            instances.filter_map(|it| objects::of_instance(it, &observed.key.kind, id)).collect()
        }
        Subject::Viewed(all) => all.iter().filter_map(of_viewed).collect(),
        Subject::Parent(_) | Subject::Instances => instances.filter_map(on_cluster).collect(),
    };
    clusters.sort_by(|a, b| a.name.cmp(&b.name));
    let ready = if let Subject::Parent(it) = &observed.subject { ready(it) } else { None };
    let fault = own_fault(ready.as_ref(), &clusters);
    for it in clusters.iter_mut().filter(|it| observed.unready.contains(&it.name)) {
        *it = on_unready_cluster(it);
    }
    let (state, summary) = summary(fault, &clusters);
    let [waits, failures] = of_owners(observed);
    // The message of a wait may end with a command, which users paste.
    let own_wait = fault.filter(|it| it.status == ConditionStatus::Unknown);
    let own_wait = own_wait.map(|it| it.message.clone());
    let own_failure = fault.filter(|it| it.status == ConditionStatus::False);
    let own_failure = own_failure.map(|it| format!("{} ({})", it.message, it.reason));
    Explanation {
        object: ObjectKey { namespace: String::new(), ..observed.key.clone() }.to_string(),
        namespace: observed.key.namespace.clone(),
        state,
        summary,
        from: origin(observed),
        placed: placement(observed),
        failover: None,
        dns: Vec::new(),
        routes: Vec::new(),
        logs: Vec::new(),
        waits_for: own_wait.into_iter().chain(waits).collect(),
        wait: first_wait(observed),
        waiting_pods: Vec::new(),
        wrong: own_failure.into_iter().chain(failures).collect(),
        events: events(&observed.events),
        clusters,
    }
}

/// The wait of the first owner that has one. Only a parent has the wait of a stage.
fn first_wait(observed: &Observed) -> Option<Wait> {
    let parent = if let Subject::Parent(parent) = &observed.subject { Some(parent) } else { None };
    let mut owners = parent.into_iter().chain(&observed.instances).chain(&observed.parents);
    owners.find_map(|owner| {
        let pruned = object::condition(owner, condition::PRUNED);
        let pruned = pruned.and_then(|found| Condition::deserialize(found).ok());
        ready(owner).iter().chain(&pruned).find_map(Wait::of)
    })
}

/// The waits and the failures of the instances that the lines of the clusters lack. An object may be
/// healthy in an old version, since its instance cannot apply the new one.
fn of_owners(observed: &Observed) -> [Vec<String>; 2] {
    let [mut waits, mut failures] = [Vec::new(), Vec::new()];
    for instance in &observed.instances {
        let about = |message: &str| format!("{}: {message}", title(&ObjectKey::of(instance)));
        waits.extend(
            object::condition(instance, condition::PRUNED).map(|it| about(text(it, "/message"))),
        );
        let is_applied = matches!(observed.subject, Subject::Applied(_));
        let caveats = condition::CAVEATS.iter().filter_map(|it| object::condition(instance, it));
        let caveats = caveats.filter(|it| it["status"] == "False");
        failures.extend(caveats.map(|it| about(text(it, "/message"))));
        match ready(instance).filter(|it| is_applied && it.status == ConditionStatus::False) {
            Some(it) if reason::is_wait(&it.reason) => waits.push(about(&it.message)),
            Some(it) if it.reason != reason::HEALTH_CHECK_FAILED => {
                failures.push(about(&it.message));
            }
            _ => {}
        }
    }
    for parent in &observed.parents {
        let wait = ready(parent).filter(|it| waits.is_empty() && reason::is_at_gate(&it.reason));
        waits.extend(wait.map(|it| format!("{}: {}", title(&ObjectKey::of(parent)), it.message)));
    }
    [waits, failures].map(|it| first_lines(it, MOST_NAMED))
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
    let cluster = Instance::of(instance)?.cluster;
    let key = ObjectKey::of(instance);
    let live = LiveHealth::of(instance);
    let has_objects = HELM_RELEASE.matches(&key) || KUSTOMIZATION.matches(&key);
    let fault = live.filter(|(health, _)| health.is_fault());
    let ready = ready(instance);
    let (state, message) = match (&ready, fault) {
        _ if object::is_deleting(instance) => {
            (State::Deleting, "its instance is being deleted".to_owned())
        }
        (_, None) if instance["spec"]["suspend"] == true => (State::Pending, SUSPENDED.to_owned()),
        (Some(it), _) if it.is_true() && has_objects => live_state(live),
        (Some(it), _) if it.is_true() => (State::Healthy, String::new()),
        (Some(it), Some(_)) => (State::Unhealthy, with_cause(instance, it, live)),
        (Some(it), None) => (unready_state(it), with_cause(instance, it, live)),
        (None, _) if has_objects => {
            (State::Pending, "its instance has not reported yet".to_owned())
        }
        (None, _) => (State::Applied, String::new()),
    };
    let is_ready =
        ready.is_some_and(|it| it.is_true()) && !matches!(state, State::Deleting | State::Pending);
    let applied = is_ready || state <= State::Applied;
    let revision = running_revision(instance).to_owned();
    Some(OnCluster { state, applied, message, revision, ..OnCluster::unreported(cluster) })
}

/// The state of an instance whose last run has succeeded. An older hub has no live health.
fn live_state(live: Option<(LiveHealth, &str)>) -> (State, String) {
    match live {
        None => (State::Applied, String::new()),
        Some((LiveHealth::Healthy | LiveHealth::Pending, _)) => (State::Healthy, String::new()),
        Some((health, message)) => (objects::state_of("Deployment", health), message.to_owned()),
    }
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

/// Returns a parent's condition `Ready` if it reports a fault that its instances do not report.
pub fn own_fault<'a>(
    ready: Option<&'a Condition>,
    clusters: &[OnCluster],
) -> Option<&'a Condition> {
    ready.filter(|ready| {
        let is_quoted = |it: &OnCluster| ready.message.contains(&format!("; {}: ", it.name));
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
            (State::Unhealthy, on(State::Unhealthy))
        }
        Some(ConditionStatus::False) => (worst.max(State::NotApplied), "is not ready".to_owned()),
        Some(_)
            if worst <= State::Applied
                && fault.is_some_and(|it| reason::is_at_gate(&it.reason)) =>
        {
            // Only a new change ends the wait for a stage after an undo.
            let is_undone = fault.is_some_and(|it| it.details().awaits == Some(Awaited::Request));
            let change = if is_undone { "the newest change was undone" } else { "a change waits" };
            (State::Pending, format!("{}, and {change}", on(worst)))
        }
        Some(_) if worst <= State::Applied => (State::Pending, "is being applied".to_owned()),
        _ if clusters.iter().filter(|it| it.state == worst).all(|it| it.message == SUSPENDED) => {
            (worst, on(worst).replacen(worst.text(), "suspended", 1))
        }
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
        Subject::Applied(_) => instances.map(ObjectKey::of).collect(),
        Subject::Viewed(all) => {
            return Some(list(
                all.iter().filter_map(|it| object::annotation(it, LIVE_OWNER)),
                MOST_NAMED,
            ));
        }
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
        Subject::Applied(_) | Subject::Viewed(_) => {
            "by instances, so the hub has no template of it".to_owned()
        }
    }
}
