//! Writes an Event on each waiting pod: the node that it gets, or why it gets none.
//!
//! The writes run beside the rounds, at a limited rate, and follow the newest plan.

use std::{
    collections::HashSet,
    hash::{DefaultHasher, Hash as _, Hasher as _},
    sync::Arc,
    time::Duration,
};

use jiff::Timestamp;
use kogge_api::reason;
use kogge_autoscale::{Observed, Plan, Target};
use kogge_client::Client;
use kogge_model::{Pod, Resource};
use serde_json::{Value, json};
use tokio::sync::watch::Receiver;

/// The pause after each write.
const PAUSE: Duration = Duration::from_millis(20);

/// The pause after a failed write.
const RETRY: Duration = Duration::from_secs(15);

/// An Event is written again after this number of seconds, since Kubernetes keeps it for an hour.
const REPEAT_SECONDS: i64 = 30 * 60;

/// The longest name of an object, less the suffix.
const LONGEST_NAME: usize = 253 - 17;

/// The Events that the waiting pods should have.
#[derive(Default)]
pub(super) struct Wanted(Vec<PodEvent>);

struct PodEvent {
    /// The same for each repetition, also after a restart.
    id: u64,
    pod: Arc<Pod>,
    reason: &'static str,
    message: Arc<str>,
}

impl Wanted {
    pub fn of(observed: &Observed, plan: &Plan) -> Self {
        let mut events = Vec::new();
        for verdict in &plan.verdicts {
            let Some((reason, message)) = &verdict.event else { continue };
            for pod in verdict.pods.iter().map(|it| &observed.pods[*it]) {
                let mut hasher = DefaultHasher::new();
                // Equal pods swap their coming nodes from round to round, so only another group is news.
                let is_served = *reason == reason::TRIGGERED_SCALE_UP;
                let names_group = matches!(verdict.target, Some(Target::New { .. }));
                let news = (!is_served || names_group).then_some(message);
                let period = observed.now.duration_since(pod.created).as_secs() / REPEAT_SECONDS;
                (&pod.uid, reason, news, period).hash(&mut hasher);
                events.push(PodEvent {
                    id: hasher.finish(),
                    pod: pod.clone(),
                    reason,
                    message: message.clone(),
                });
            }
        }
        Self(events)
    }
}

/// Never returns.
pub(super) async fn write(
    client: Client,
    now: fn() -> Timestamp,
    mut wanted: Receiver<Arc<Wanted>>,
) {
    let mut written: HashSet<u64> = HashSet::new();
    while wanted.changed().await.is_ok() {
        let events = wanted.borrow_and_update().clone();
        written = events.0.iter().map(|it| it.id).filter(|id| written.contains(id)).collect();
        for event in &events.0 {
            if written.contains(&event.id) {
                continue;
            }
            match client.create(&Resource::events(), &event.to_value(now())).await {
                // An earlier run has written it, or its namespace is gone or terminates.
                Err(error)
                    if !(error.is_conflict() || error.is_not_found() || error.is_forbidden()) =>
                {
                    tracing::debug!(
                        error = error.chain(),
                        "could not record an Event on a waiting pod"
                    );
                    tokio::time::sleep(RETRY).await;
                }
                _ => _ = written.insert(event.id),
            }
            tokio::time::sleep(PAUSE).await;
            if wanted.has_changed().unwrap_or(true) {
                break;
            }
        }
    }
    std::future::pending::<()>().await;
}

impl PodEvent {
    fn to_value(&self, now: Timestamp) -> Value {
        let Pod { name, namespace, uid, .. } = &*self.pod;
        let short = name.get(..LONGEST_NAME).unwrap_or(name).trim_end_matches(['.', '-']);
        let time = format!("{now:.0}");
        json!({
            "apiVersion": "v1", "kind": "Event",
            "metadata": {"name": format!("{short}.{:016x}", self.id), "namespace": namespace},
            "involvedObject":
                {"apiVersion": "v1", "kind": "Pod", "name": name, "namespace": namespace, "uid": uid},
            "type": "Normal", "reason": self.reason, "message": &*self.message,
            "source": {"component": "kogge-autoscaler"},
            "firstTimestamp": time, "lastTimestamp": time, "count": 1,
        })
    }
}

#[cfg(test)]
mod tests {
    use kogge_autoscale::Verdict;

    use super::*;

    #[test]
    fn fallback_to_another_group_is_a_new_event() {
        let observed = Observed { pods: vec![Arc::default()], ..Observed::default() };
        let id = |group: &str, number: usize| {
            let target = Some(Target::New { group: group.into(), number });
            let event = Some((reason::TRIGGERED_SCALE_UP, group.into()));
            let verdicts = vec![Verdict { pods: vec![0], target, event }];
            Wanted::of(&observed, &Plan { verdicts, ..Plan::default() }).0[0].id
        };
        assert_eq!(id("cheap", 1), id("cheap", 2));
        assert_ne!(id("cheap", 1), id("dear", 1));
    }
}
