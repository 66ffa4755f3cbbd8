//! The events that controllers record about their effects, with Kubernetes' messages. Pure.

use kogge_model::object;
use serde_json::Value;

use super::{
    Effect,
    cache::Cache,
    kind::{Key, Kind},
    pods::replicas,
};

/// A Kubernetes event of type `Normal`. The name of the created or deleted object stands in the
/// middle of its message.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct EventTemplate {
    pub reason: &'static str,
    before: String,
    /// Empty if the API server generates the name.
    name: String,
    after: String,
}

impl EventTemplate {
    /// Returns the message. `created` is the name of the created object.
    pub fn message(&self, created: &str) -> String {
        let name = if self.name.is_empty() { created } else { &self.name };
        format!("{}{name}{}", self.before, self.after)
    }
}

/// Returns the event about an effect that is about to be applied. Most effects have none.
pub(super) fn of(cache: &Cache, key: &Key, effect: &Effect) -> Option<EventTemplate> {
    let event = |reason, before: &str, name: &str, after: &str| {
        let before = before.to_owned();
        let name = name.to_owned();
        let after = after.to_owned();
        Some(EventTemplate { reason, before, name, after })
    };
    let in_set = format!(" in StatefulSet {} successful", key.name);
    match (key.kind, effect) {
        (Kind::Deployment, Effect::Create { kind: Kind::ReplicaSet, object: set }) => {
            scaled(object::name(set), 0, replicas(set))
        }
        (Kind::Deployment, Effect::Patch { key: set, patch, .. })
            if set.kind == Kind::ReplicaSet =>
        {
            let from = cache.get(set).map_or(0, replicas);
            scaled(&set.name, from, patch["spec"]["replicas"].as_i64()?)
        }
        (Kind::StatefulSet, Effect::Create { kind: Kind::Pod, .. }) => {
            event("SuccessfulCreate", "create Pod ", "", &in_set)
        }
        (Kind::StatefulSet, Effect::Delete(pod)) if pod.kind == Kind::Pod => {
            event("SuccessfulDelete", "delete Pod ", &pod.name, &in_set)
        }
        (_, Effect::Create { kind: Kind::Pod, .. }) => {
            event("SuccessfulCreate", "Created pod: ", "", "")
        }
        (
            Kind::ReplicaSet | Kind::ReplicationController | Kind::DaemonSet | Kind::Job,
            Effect::Delete(pod),
        ) if pod.kind == Kind::Pod => event("SuccessfulDelete", "Deleted pod: ", &pod.name, ""),
        (Kind::CronJob, Effect::Create { kind: Kind::Job, .. }) => {
            event("SuccessfulCreate", "Created job ", "", "")
        }
        (Kind::Job, Effect::Patch { subresource: Some(_), patch, .. }) => completed(patch),
        _ => None,
    }
}

fn scaled(set: &str, from: i64, to: i64) -> Option<EventTemplate> {
    let direction = if from < to { "up" } else { "down" };
    (from != to).then(|| EventTemplate {
        reason: "ScalingReplicaSet",
        before: format!("Scaled {direction} replica set "),
        name: set.to_owned(),
        after: format!(" from {from} to {to}"),
    })
}

/// Returns the event for the patch that completes a Job. No other patch contains the condition,
/// since a finished Job is not reconciled again.
fn completed(patch: &Value) -> Option<EventTemplate> {
    let conditions = patch["status"]["conditions"].as_array()?;
    let is_complete = conditions.iter().any(|it| it["type"] == "Complete");
    is_complete.then(|| EventTemplate {
        reason: "Completed",
        before: "Job completed".to_owned(),
        name: String::new(),
        after: String::new(),
    })
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[track_caller]
    fn check(kind: Kind, effect: &Effect, want: Option<(&str, &str)>) {
        let mut cache = Cache::default();
        let set =
            json!({"metadata": {"name": "web-1", "namespace": "shop"}, "spec": {"replicas": 3}});
        cache.upsert(Kind::ReplicaSet, set);
        let event = of(&cache, &Key::new(kind, "shop", "it"), effect);
        let found = event.as_ref().map(|it| (it.reason, it.message("it-7")));
        assert_eq!(found.as_ref().map(|(reason, it)| (*reason, it.as_str())), want);
    }

    #[test]
    fn events_have_the_reasons_and_messages_of_kubernetes() {
        let key = |kind| Key::new(kind, "shop", "web-1");
        let create = |kind| Effect::Create { kind, object: json!({}) };
        let resize = |to: i64| Effect::Patch {
            key: key(Kind::ReplicaSet),
            subresource: None,
            patch: json!({"spec": {"replicas": to}}),
        };
        let scaled = |it| Some(("ScalingReplicaSet", it));
        let up = "Scaled up replica set web-1 from 3 to 4";
        let down = "Scaled down replica set web-1 from 3 to 0";
        check(Kind::Deployment, &resize(4), scaled(up));
        check(Kind::Deployment, &resize(0), scaled(down));
        check(Kind::Deployment, &resize(3), None);
        let created = |it| Some(("SuccessfulCreate", it));
        check(Kind::ReplicaSet, &create(Kind::Pod), created("Created pod: it-7"));
        check(Kind::CronJob, &create(Kind::Job), created("Created job it-7"));
        let pod = "create Pod it-7 in StatefulSet it successful";
        check(Kind::StatefulSet, &create(Kind::Pod), created(pod));
        check(Kind::StatefulSet, &create(Kind::PersistentVolumeClaim), None);
        let delete = Effect::Delete(key(Kind::Pod));
        check(Kind::DaemonSet, &delete, Some(("SuccessfulDelete", "Deleted pod: web-1")));
    }
}
