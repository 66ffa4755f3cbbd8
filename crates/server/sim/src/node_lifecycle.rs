//! Marks silent nodes as not ready, taints them, and deletes their pods when their tolerations end.
//!
//! This is the node lifecycle controller. Real clusters have it in their controller manager.

use std::{collections::BTreeMap, time::Duration};

use jiff::{SignedDuration, Timestamp};
use kogge_client::{Client, DeleteOptions, Error};
use kogge_model::{Resource, Taint, Toleration, object, well_known::KUBE_NODE_LEASE};
use serde_json::{Value, json};

use crate::{kinds, time::seconds};

/// A node with an older lease is silent. The default of `--node-monitor-grace-period` since
/// Kubernetes 1.32.
const LEASE_GRACE: SignedDuration = SignedDuration::from_secs(50);
/// Time that pods without a toleration for it stay on a silent node. Kubernetes' default.
const DEFAULT_TOLERATION: SignedDuration = SignedDuration::from_secs(300);
const CHECK_INTERVAL: Duration = Duration::from_secs(5);
const UNREACHABLE: &str = "node.kubernetes.io/unreachable";

/// A change to a node or to its pods.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Effect {
    MarkUnknown,
    /// The node renews its lease again.
    Untaint,
    /// Deletes pods whose toleration has ended. Contains the time since the node was tainted.
    EvictPods(SignedDuration),
}

fn decide(node: &Value, renewed: Option<Timestamp>, now: Timestamp) -> Vec<Effect> {
    let since = tainted_since(node);
    // A node without a lease has just been created.
    let silent = renewed.is_some_and(|it| now.duration_since(it) > LEASE_GRACE);
    match (silent, since) {
        (true, None) => vec![Effect::MarkUnknown],
        (true, Some(since)) => vec![Effect::EvictPods(now.duration_since(since))],
        (false, Some(_)) => vec![Effect::Untaint],
        _ => Vec::new(),
    }
}

fn tainted_since(node: &Value) -> Option<Timestamp> {
    let taints = node["spec"]["taints"].as_array()?;
    let taint = taints.iter().find(|it| it["key"] == UNREACHABLE && it["effect"] == "NoExecute")?;
    Some(taint["timeAdded"].as_str().and_then(|it| it.parse().ok()).unwrap_or(Timestamp::MIN))
}

/// Returns how long a pod may stay on a silent node. `None` means forever, as for DaemonSets.
fn tolerated_silence(pod: &Value) -> Option<SignedDuration> {
    let taint = Taint {
        key: UNREACHABLE.to_owned(),
        value: String::new(),
        effect: kogge_model::Effect::NoExecute,
    };
    let tolerations = pod["spec"]["tolerations"].as_array().into_iter().flatten();
    let tolerations = tolerations.filter_map(|it| Toleration::from_value(it).ok());
    let mut matching = tolerations.filter(|it| it.tolerates(&taint)).peekable();
    if matching.peek().is_none() {
        return Some(DEFAULT_TOLERATION);
    }
    matching.filter_map(|it| it.seconds).min().map(|it| SignedDuration::from_secs(it.max(0)))
}

/// Checks the leases of all nodes every five seconds. Does not return.
pub(crate) async fn run(client: Client, now: fn() -> Timestamp) {
    loop {
        tokio::time::sleep(CHECK_INTERVAL).await;
        if let Err(error) = reconcile(&client, now()).await {
            tracing::debug!(error = %error.chain(), "could not check the leases of nodes");
        }
    }
}

async fn reconcile(client: &Client, now: Timestamp) -> Result<(), Error> {
    let leases = client.list(&kinds::leases(), KUBE_NODE_LEASE, "").await?;
    let renewed: BTreeMap<&str, Timestamp> = leases
        .iter()
        .filter_map(|it| Some((object::name(it), it["spec"]["renewTime"].as_str()?.parse().ok()?)))
        .collect();
    for node in client.list(&Resource::nodes(), "", "").await? {
        let name = object::name(&node);
        for effect in decide(&node, renewed.get(name).copied(), now) {
            match effect {
                Effect::MarkUnknown => mark_unknown(client, &node, now).await?,
                Effect::Untaint => taint(client, &node, None).await?,
                Effect::EvictPods(silent) => evict(client, name, silent).await?,
            }
        }
    }
    Ok(())
}

/// Writes the conditions first, because a tainted node is not marked again.
async fn mark_unknown(client: &Client, node: &Value, now: Timestamp) -> Result<(), Error> {
    let mut conditions = node["status"]["conditions"].clone();
    for condition in conditions.as_array_mut().into_iter().flatten() {
        condition["status"] = "Unknown".into();
        condition["reason"] = "NodeStatusUnknown".into();
        condition["message"] = "Kubelet stopped posting node status.".into();
        condition["lastTransitionTime"] = seconds(now).into();
    }
    let patch = json!({"status": {"conditions": conditions}});
    client.merge(&Resource::nodes(), "", object::name(node), Some("status"), &patch).await?;
    for pod in client.pods_on(object::name(node)).await? {
        let patch = json!({"metadata": {"uid": object::uid(&pod)},
            "status": {"conditions": unready(&pod, now)}});
        let namespace = object::namespace(&pod);
        let name = object::name(&pod);
        let patched =
            client.merge(&Resource::pods(), namespace, name, Some("status"), &patch).await;
        patched.map(drop).or_else(ignore_not_found)?;
    }
    taint(client, node, Some(now)).await
}

async fn taint(client: &Client, node: &Value, since: Option<Timestamp>) -> Result<(), Error> {
    let others = node["spec"]["taints"].as_array().cloned().unwrap_or_default();
    let mut taints: Vec<Value> = others.into_iter().filter(|it| it["key"] != UNREACHABLE).collect();
    if let Some(since) = since {
        for effect in ["NoSchedule", "NoExecute"] {
            taints.push(json!({"key": UNREACHABLE, "effect": effect, "timeAdded": seconds(since)}));
        }
    }
    let patch = json!({"spec": {"taints": taints}});
    client.merge(&Resource::nodes(), "", object::name(node), None, &patch).await.map(drop)
}

/// Returns the pod's conditions with `Ready` set to `False`.
fn unready(pod: &Value, now: Timestamp) -> Value {
    let mut conditions = pod["status"]["conditions"].clone();
    for condition in conditions.as_array_mut().into_iter().flatten() {
        if condition["type"] == "Ready" && condition["status"] == "True" {
            condition["status"] = "False".into();
            condition["lastTransitionTime"] = seconds(now).into();
        }
    }
    conditions
}

/// Deletes pods without a grace period, since no kubelet could stop them.
async fn evict(client: &Client, node: &str, silent: SignedDuration) -> Result<(), Error> {
    let options = DeleteOptions { grace_period_seconds: Some(0), ..DeleteOptions::default() };
    for pod in client.pods_on(node).await? {
        if tolerated_silence(&pod).is_some_and(|it| it <= silent) {
            let namespace = object::namespace(&pod);
            let name = object::name(&pod);
            let deleted = client.delete(&Resource::pods(), namespace, name, &options).await;
            deleted.or_else(ignore_not_found)?;
        }
    }
    Ok(())
}

fn ignore_not_found(error: Error) -> Result<(), Error> {
    if error.is_not_found() { Ok(()) } else { Err(error) }
}

#[cfg(test)]
mod tests {
    use super::*;

    const NOON: Timestamp = Timestamp::constant(1_750_000_000, 0);

    #[test]
    fn a_silent_node_is_marked_then_emptied_and_untainted_when_back() {
        let ago = |seconds: i64| Some(NOON - SignedDuration::from_secs(seconds));
        let node = json!({});
        let tainted = |seconds: i64| {
            json!({"spec": {"taints": [{"key": UNREACHABLE, "effect": "NoExecute",
                "timeAdded": crate::time::seconds(NOON - SignedDuration::from_secs(seconds))}]}})
        };
        assert_eq!(decide(&node, ago(50), NOON), []);
        assert_eq!(decide(&node, None, NOON), []);
        assert_eq!(decide(&node, ago(51), NOON), [Effect::MarkUnknown]);
        let silent = |seconds: i64| [Effect::EvictPods(SignedDuration::from_secs(seconds))];
        assert_eq!(decide(&tainted(10), ago(60), NOON), silent(10));
        assert_eq!(decide(&tainted(300), ago(400), NOON), silent(300));
        assert_eq!(decide(&tainted(10), ago(1), NOON), [Effect::Untaint]);
    }

    #[test]
    fn pods_stay_on_a_silent_node_as_long_as_they_tolerate_it() {
        let pod = |tolerations: Value| json!({"spec": {"tolerations": tolerations}});
        let some = |seconds: i64| Some(SignedDuration::from_secs(seconds));
        assert_eq!(tolerated_silence(&pod(json!([]))), some(300));
        let short = json!([{"key": UNREACHABLE, "operator": "Exists", "effect": "NoExecute",
            "tolerationSeconds": 5}]);
        assert_eq!(tolerated_silence(&pod(short)), some(5));
        let daemon = json!([{"key": UNREACHABLE, "operator": "Exists", "effect": "NoExecute"}]);
        assert_eq!(tolerated_silence(&pod(daemon)), None);
        assert_eq!(tolerated_silence(&pod(json!([{"operator": "Exists"}]))), None);
    }

    #[test]
    fn pods_of_a_silent_node_are_not_ready() {
        let pod = |ready: &str| {
            json!({"status": {"conditions": [{"type": "PodScheduled", "status": "True"},
                {"type": "Ready", "status": ready, "lastTransitionTime": "then"}]}})
        };
        let found = unready(&pod("True"), NOON);
        assert_eq!((&found[0]["status"], &found[1]["status"]), (&json!("True"), &json!("False")));
        assert_eq!(found[1]["lastTransitionTime"], seconds(NOON));
        assert_eq!(unready(&pod("False"), NOON), pod("False")["status"]["conditions"]);
    }
}
