//! Finds the pods that are copies of each other, so that a rule assesses only the first.
//!
//! Two calm pods are *alike* if they have the same owners, labels, annotations and spec. Only
//! their node, the name of their token's volume, and the annotations of the network plugin may
//! differ. A pod that a webhook or `kubectl debug` has changed is therefore assessed by itself.

use kogge_model::json::{entries, text};
use serde_json::Value;

/// Kubernetes adds a random suffix to this name of a volume.
const TOKEN_VOLUME: &str = "kube-api-access-";

/// Calico, Multus and OVN write a pod's addresses into these annotations.
const NETWORK_ANNOTATIONS: [&str; 3] =
    ["cni.projectcalico.org/", "k8s.v1.cni.cncf.io/", "k8s.ovn.org/"];

/// Whether two calm pods are alike.
pub(crate) fn are_alike(a: &Value, b: &Value) -> bool {
    let is_network = |key: &str| NETWORK_ANNOTATIONS.iter().any(|it| key.starts_with(it));
    let left = &a["metadata"];
    let right = &b["metadata"];
    ["namespace", "ownerReferences", "labels"].iter().all(|it| left[it] == right[it])
        && have_same_fields(&left["annotations"], &right["annotations"], is_network)
        && have_same_fields(&a["spec"], &b["spec"], |key| key == "nodeName")
}

fn have_same_fields(a: &Value, b: &Value, skips: impl Fn(&str) -> bool) -> bool {
    let fields = |map| entries(map).filter(|(key, _)| !skips(key));
    fields(a).count() == fields(b).count()
        && fields(a)
            .zip(fields(b))
            .all(|((field, a), (other, b))| field == other && is_same(field, a, b))
}

fn is_same(field: &str, a: &Value, b: &Value) -> bool {
    match (a, b) {
        (Value::Object(_), Value::Object(_)) => {
            let is_token = |it: &Value| text(&it["name"]).starts_with(TOKEN_VOLUME);
            let are_tokens =
                matches!(field, "volumes" | "volumeMounts") && is_token(a) && is_token(b);
            have_same_fields(a, b, |key| are_tokens && key == "name")
        }
        (Value::Array(a), Value::Array(b)) => {
            a.len() == b.len() && a.iter().zip(b).all(|(a, b)| is_same(field, a, b))
        }
        _ => a == b,
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;
    use crate::health::fixture::{crashing, deployment, object, pod, service, with};
    use crate::kinds::{DEPLOYMENT, NAMESPACE, POD, POD_METRICS, SERVICE};
    use crate::{Exceptions, Object, Packed, Snapshot, fixture, output, report, rules};

    fn replica(index: usize, base: Value, spec: &Value) -> Value {
        let volumes = json!([{"name": format!("{TOKEN_VOLUME}{index}"), "emptyDir": {}}]);
        let own = json!({"metadata": {"name": format!("web-7d4-{index:02}")},
            "spec": {"nodeName": format!("node-{index}"), "volumes": volumes}});
        with(with(base, own), json!({"spec": spec}))
    }

    fn fleet(pods: &[Value], ready: i64, is_packed: bool) -> Snapshot {
        let mut snapshot = fixture::cluster("");
        let usage = json!({"containers": [{"name": "app", "usage": {"cpu": "9"}}]});
        let others = [
            (DEPLOYMENT, deployment(ready)),
            (SERVICE, service()),
            (NAMESPACE, object(NAMESPACE, "shop", json!({}))),
            (POD_METRICS, object(POD_METRICS, "web-7d4-01", usage)),
            (crate::kinds::REPLICA_SET, with(deployment(1), replica_set())),
        ];
        let lists = others.iter().map(|(kind, it)| (*kind, std::slice::from_ref(it)));
        for (kind, objects) in lists.chain([(POD, pods)]) {
            if is_packed {
                snapshot.clusters[0].set_pages(kind, vec![Packed::of(objects)]);
            } else {
                snapshot.clusters[0].extend(objects.iter().cloned().map(Object::from));
            }
        }
        snapshot
    }

    fn replica_set() -> Value {
        let owner = json!({"apiVersion": "apps/v1", "kind": "Deployment", "name": "web",
            "controller": true});
        json!({"kind": "ReplicaSet", "metadata": {"name": "web-7d4", "ownerReferences": [owner]}})
    }

    #[test]
    fn replicas_get_the_findings_of_separate_pods() {
        let missing = json!({"volumes": [{"name": "a", "configMap": {"name": "gone"}}]});
        let specs = [json!({}), json!({"hostPID": true}), missing, json!({})];
        let mut pods: Vec<_> = (0..12).map(|it| replica(it, pod(), &specs[it / 3])).collect();
        let killed = crashing("OOMKilled", 137)["status"]["containerStatuses"].take();
        pods[10]["status"]["containerStatuses"][0]["lastState"] = killed[0]["lastState"].clone();
        pods.push(replica(12, crashing("Error", 1), &specs[0]));
        let rules: Vec<_> = rules().collect();
        let [packed, separate] = [true, false]
            .map(|it| output::json(&report(&fleet(&pods, 1, it), &rules, &Exceptions::default())));
        assert_eq!(packed, separate);
        for name in ["web-7d4-01", "web-7d4-05", "gone", "web-7d4-10", "web-7d4-12"] {
            assert!(packed.contains(name), "{name} has no finding");
        }
    }

    #[test]
    fn the_rules_parse_one_of_any_number_of_replicas() {
        for (count, ready) in [(3, 1), (60, 1), (60, 0)] {
            let pods: Vec<_> = (2..count).map(|it| replica(it, pod(), &json!({}))).collect();
            let snapshot = fleet(&pods, ready, true);
            for rule in rules() {
                fixture::findings(rule, &snapshot);
            }
            let parsed = snapshot.clusters[0].all(POD).iter().filter(|it| it.is_parsed());
            assert_eq!(parsed.count(), 1);
        }
    }
}
