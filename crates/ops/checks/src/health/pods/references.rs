//! ConfigMaps, Secrets and volume claims that pods need. The finding is on the missing object.

use std::collections::BTreeMap;

use kogge_api::Kind;
use kogge_model::ObjectKey;
use kogge_sync::fault::references::required;

use super::fault;
use crate::health::status::{BASE, SETTLE, create_for, is_settled};
use crate::kinds::{CONFIG_MAP, POD, SECRET, VOLUME_CLAIM};
use crate::{Cluster, Command, Finding, Fix, Object, Rule, Severity, Snapshot};

pub const CONFIG_MAP_MISSING: Rule = Rule {
    id: "configmap-missing",
    title: "Pods need a ConfigMap that does not exist",
    needs: &[POD, CONFIG_MAP],
    check: |snapshot, cluster| missing_objects(snapshot, cluster, CONFIG_MAP),
    ..BASE
};

pub const SECRET_MISSING: Rule = Rule {
    id: "secret-missing",
    title: "Pods need a Secret that does not exist",
    needs: &[POD, SECRET],
    check: |snapshot, cluster| missing_objects(snapshot, cluster, SECRET),
    ..BASE
};

pub const CLAIM_MISSING: Rule = Rule {
    id: "volume-claim-missing",
    title: "Pods need a PVC that does not exist",
    needs: &[POD, VOLUME_CLAIM],
    check: |snapshot, cluster| missing_objects(snapshot, cluster, VOLUME_CLAIM),
    ..BASE
};

fn missing<'a>(
    cluster: &'a Cluster,
    pod: &'a Object,
    kind: Kind,
) -> impl Iterator<Item = ObjectKey> + 'a {
    let is_missing = move |it: &&str| {
        cluster.is_readable(kind) && cluster.get(kind, pod.namespace(), it).is_none()
    };
    required(pod, kind.name).filter(is_missing).map(move |it| kind.key(pod.namespace(), it))
}

/// Returns a ConfigMap or Secret that a pod lacks.
pub fn first_missing(cluster: &Cluster, pod: &Object) -> Option<ObjectKey> {
    missing(cluster, pod, CONFIG_MAP).chain(missing(cluster, pod, SECRET)).next()
}

/// Returns a volume claim of a pod that is missing or not bound.
pub fn unbound_claim(cluster: &Cluster, pod: &Object) -> Option<ObjectKey> {
    let mut claims =
        required(pod, VOLUME_CLAIM.name).map(|it| VOLUME_CLAIM.key(pod.namespace(), it));
    claims.find(|key| cluster.find(key).is_none_or(|it| it["status"]["phase"] != "Bound"))
}

fn creation(cluster: &Cluster, pod: &Object, key: &ObjectKey, kind: Kind) -> (&'static str, Fix) {
    let verb: &[&str] = match kind {
        CONFIG_MAP => &["configmap"],
        SECRET => &["secret", "generic"],
        _ => return ("Create it, or correct its name.", Fix::Advice),
    };
    let user = fault::workload(pod).map_or(Some(pod), |it| cluster.find(&it));
    let source = format!("--from-file={}/", key.name);
    let arguments = [verb, &[key.name.as_str(), "-n", &key.namespace, &source]].concat();
    (
        "Create it from a directory with a file for each key, or correct its name.",
        create_for(cluster, user, &arguments),
    )
}

const PROPAGATE: &str = " If the hub has it, set propagateDeps in the policy.";

fn missing_objects(snapshot: &Snapshot, cluster: &Cluster, kind: Kind) -> Vec<Finding> {
    let is_live = |it: &&Object| !fault::has_ended(it) && is_settled(it, SETTLE, snapshot.now);
    let mut users = BTreeMap::new();
    let lacking = cluster.replicas().filter(|it| missing(cluster, &it[0], kind).next().is_some());
    for pod in lacking.flatten().filter(is_live) {
        for key in missing(cluster, pod, kind) {
            let user = users.entry(key).or_insert(pod);
            if fault::is_ready(user) {
                *user = pod;
            }
        }
    }
    let finding = |(key, pod): (ObjectKey, &Object)| {
        let (severity, message) = if fault::is_ready(pod) {
            (Severity::Warning, "It does not exist. Its pods still run, but cannot start again.")
        } else {
            (Severity::Error, "It does not exist, and pods cannot start without it.")
        };
        let (advice, fix) = creation(cluster, pod, &key, kind);
        let on_hub = snapshot.hub.as_ref().map_or("", |_| PROPAGATE);
        Finding::about(key, message)
            .severity(severity)
            .cause("")
            .advice(format!("{advice}{on_hub}"))
            .show(Command::on("describe", &pod.key(), &[]))
            .fix(fix)
    };
    users.into_iter().map(finding).collect()
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use super::*;
    use crate::health::fixture::*;

    const BLOCKS: &str = "It does not exist, and pods cannot start without it.";

    #[test]
    fn each_kind_of_reference_counts() {
        let name = json!({"name": "a"});
        let init = |container: Value| json!({"initContainers": [container]});
        for (rule, spec) in [
            (CONFIG_MAP_MISSING, json!({"volumes": [{"configMap": name}]})),
            (CONFIG_MAP_MISSING, init(json!({"envFrom": [{"configMapRef": name}]}))),
            (SECRET_MISSING, json!({"volumes": [{"secret": {"secretName": "a"}}]})),
            (SECRET_MISSING, json!({"volumes": [{"projected": {"sources": [{"secret": name}]}}]})),
            (SECRET_MISSING, init(json!({"env": [{"valueFrom": {"secretKeyRef": name}}]}))),
            (CLAIM_MISSING, json!({"volumes": [{"persistentVolumeClaim": {"claimName": "a"}}]})),
        ] {
            let pod = with(waiting("ContainerCreating", ""), json!({"spec": spec}));
            check(&rule, &[pod.clone(), object(rule.needs[1], "a", json!({}))], "");
            check(&rule, &[young(pod.clone())], "");
            check(&rule, &[with(pod.clone(), json!({"status": {"phase": "Succeeded"}}))], "");
            check(&rule, &[pod.clone(), pod], BLOCKS);
        }
    }

    #[test]
    fn running_pod_gets_a_warning_unless_the_reference_is_optional() {
        let pod = |optional| {
            with(
                pod(),
                json!({"spec": {"volumes": [{"configMap": {"name": "a", "optional": optional}}]}}),
            )
        };
        check(&CONFIG_MAP_MISSING, &[pod(true)], "");
        assert_eq!(
            findings(&CONFIG_MAP_MISSING, &[pod(false)])[0].severity,
            Some(Severity::Warning)
        );
    }

    #[test]
    fn object_is_created_where_its_workload_is_managed() {
        let pod = with(pod(), json!({"spec": {"volumes": [{"secret": {"secretName": "a"}}]}}));
        let want = "create secret generic a -n shop --from-file=a/";
        assert_eq!(fix(&SECRET_MISSING, &[pod.clone(), deployment(1)]), want);
        let managed =
            with(deployment(1), json!({"metadata": {"labels": {"kogge.dev/managed": "true"}}}));
        assert_eq!(fix(&SECRET_MISSING, &[pod, managed]), format!("kubectl {want}"));
    }
}
