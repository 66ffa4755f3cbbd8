//! ReplicaSet and ReplicationController: keeps the desired number of pods.

use jiff::Timestamp;
use kogge_model::object::{self, is_ready};
use serde_json::{Value, json};

use super::{
    Effect, Plan,
    cache::Cache,
    claim::claim,
    kind::{Key, Kind},
    pods::{
        count, from_template, is_active, is_available, next_available, replicas, status_patch,
        to_delete,
    },
};

pub(super) fn decide(cache: &Cache, key: &Key, now: Timestamp) -> Plan {
    let Some(set) = cache.get(key) else { return Plan::default() };
    let claimed = claim(cache, Kind::Pod, set, is_active);
    let active: Vec<&Value> = claimed.objects.into_iter().filter(|it| is_active(it)).collect();
    let mut plan = Plan::from(claimed.effects);
    if !plan.effects.is_empty() {
        // The next run counts adopted and released pods.
        return plan;
    }
    plan.recheck(next_available(active.iter().copied(), set, now));
    let current = active.len();
    let desired = usize::try_from(replicas(set)).unwrap_or(0);
    let ready = count(active.iter().copied().filter(|it| is_ready(it)));
    let available = count(active.iter().copied().filter(|it| is_available(it, set, now)));
    let template_labels = &set["spec"]["template"]["metadata"]["labels"];
    let is_labelled = |pod: &&Value| {
        let labels = &pod["metadata"]["labels"];
        template_labels.as_object().into_iter().flatten().all(|(key, value)| labels[key] == *value)
    };
    let status = json!({
        "replicas": current,
        "fullyLabeledReplicas": count(active.iter().copied().filter(is_labelled)),
        "readyReplicas": ready, "availableReplicas": available,
        "observedGeneration": set["metadata"]["generation"],
    });
    if !object::is_deleting(set) {
        let template = &set["spec"]["template"];
        let pod =
            |_| Effect::Create { kind: Kind::Pod, object: from_template(set, template, None) };
        plan.effects.extend((current..desired).map(pod));
        plan.effects.extend(to_delete(active, current.saturating_sub(desired)));
    }
    plan.effects.extend(status_patch(key, set, &status));
    plan
}
