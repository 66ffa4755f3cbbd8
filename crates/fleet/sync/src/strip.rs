//! Removes fields from a template that belong to a single cluster: those that its API server and
//! its controllers set. Exported YAML contains them.

use kogge_model::{
    object::text,
    well_known::{
        ACCOUNT_TOKEN_TYPE, ACCOUNT_UID, ASSIGNED_NODE_PORTS, BIND_COMPLETED, DEPLOYMENT_REVISION,
        JOB_NAME_LABEL, JOB_UID_LABEL, LAST_APPLIED, SELECTED_NODE, STORAGE_PROVISIONER,
        WRITTEN_AS, WRITTEN_FOR,
    },
};
use serde_json::{Map, Value};

use crate::{node_ports, pod::is_pod};

/// The field manager of the hub's own controllers. Its updates do not express a user's intent. Its
/// applies, for example from Git, do.
pub const INTERNAL_MANAGER: &str = "kogge-hub";

/// The fields of metadata that are content.
const KEPT_METADATA: [&str; 4] = ["name", "namespace", "labels", "annotations"];

/// Annotations that clients and controllers write for a single cluster.
const OWN_ANNOTATIONS: [&str; 15] = [
    WRITTEN_FOR,
    ASSIGNED_NODE_PORTS,
    WRITTEN_AS,
    LAST_APPLIED,
    DEPLOYMENT_REVISION,
    "deployment.kubernetes.io/revision-history",
    "deprecated.daemonset.template.generation",
    ACCOUNT_UID,
    BIND_COMPLETED,
    "pv.kubernetes.io/bound-by-controller",
    "pv.kubernetes.io/provisioned-by",
    "volume.beta.kubernetes.io/storage-provisioner",
    SELECTED_NODE,
    STORAGE_PROVISIONER,
    "endpoints.kubernetes.io/last-change-trigger-time",
];

/// Labels that the Job controller adds to the pods of a Job.
const JOB_LABELS: [&str; 4] = ["controller-uid", "job-name", JOB_UID_LABEL, JOB_NAME_LABEL];

/// Returns the content of `object` that is the same on all clusters.
pub fn strip(mut object: Value) -> Value {
    // First, because it reads annotations that are removed below.
    strip_kind(&mut object);
    node_ports::remove_assigned(&mut object);
    let Some(fields) = object.as_object_mut() else { return object };
    fields.remove("status");
    if let Some(metadata) = fields.get_mut("metadata").and_then(Value::as_object_mut) {
        metadata.retain(|name, _| KEPT_METADATA.contains(&name.as_str()));
        if let Some(annotations) = metadata.get_mut("annotations").and_then(Value::as_object_mut) {
            annotations.retain(|name, _| !OWN_ANNOTATIONS.contains(&name.as_str()));
        }
        metadata.retain(|_, it| !it.as_object().is_some_and(Map::is_empty));
    }
    object
}

fn strip_kind(object: &mut Value) {
    match text(object, "/kind") {
        // The spec contains only finalizers, which the API server sets.
        "Namespace" => remove(object, "", &["spec"]),
        "Job" => job(object),
        "Pod" if is_pod(object) => remove(object, "/spec", &["nodeName", "ephemeralContainers"]),
        // The address may be taken or out of range on another cluster.
        "Service" if has_fixed_address(object) => {
            remove(object, "/spec", &["clusterIP", "clusterIPs"]);
        }
        "PersistentVolumeClaim" if is_bound(object) => remove(object, "/spec", &["volumeName"]),
        "PersistentVolume" => remove(object, "/spec/claimRef", &["uid", "resourceVersion"]),
        "ServiceAccount" => own_tokens(object),
        "Secret" if text(object, "/type") == ACCOUNT_TOKEN_TYPE => {
            remove(object, "", &["data"]);
        }
        _ => {}
    }
}

/// Whether an object is a Service with a `clusterIP` that its copies do not get.
pub fn has_fixed_address(object: &Value) -> bool {
    object["kind"] == "Service" && !matches!(text(object, "/spec/clusterIP"), "" | "None")
}

fn remove(object: &mut Value, at: &str, names: &[&str]) {
    if let Some(fields) = object.pointer_mut(at).and_then(Value::as_object_mut) {
        fields.retain(|name, _| !names.contains(&name.as_str()));
    }
}

fn job(object: &mut Value) {
    // If a cluster deleted a finished Job, the agent would create it again, and it would run again.
    remove(object, "/spec", &["ttlSecondsAfterFinished"]);
    if object.pointer("/spec/manualSelector") != Some(&Value::Bool(true)) {
        remove(object, "/spec", &["selector"]);
        remove(object, "/spec/template/metadata/labels", &JOB_LABELS);
    }
}

/// Whether the claim is bound. Then its original cluster may have chosen the `volumeName`.
fn is_bound(claim: &Value) -> bool {
    let annotations = claim.pointer("/metadata/annotations");
    annotations.is_some_and(|it| it.get(BIND_COMPLETED).is_some())
}

/// Removes the token Secrets that older clusters created for each ServiceAccount.
fn own_tokens(account: &mut Value) {
    let prefix = format!("{}-token-", text(account, "/metadata/name"));
    let Some(secrets) = account.get_mut("secrets").and_then(Value::as_array_mut) else { return };
    secrets.retain(|it| !text(it, "/name").starts_with(&prefix));
    if secrets.is_empty() {
        remove(account, "", &["secrets"]);
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;
    use serde_json::json;

    use super::*;

    #[track_caller]
    fn check(object: Value, want: &Value) {
        assert_eq!(strip(object), *want);
    }

    #[test]
    fn fields_that_a_cluster_sets_are_stripped() {
        let template = json!({
            "apiVersion": "apps/v1", "kind": "Deployment",
            "metadata": {"name": "web", "namespace": "shop", "uid": "u", "resourceVersion": "5",
                "generation": 3, "creationTimestamp": "t", "selfLink": "x", "finalizers": ["f"],
                "ownerReferences": [{}], "labels": {"a": "b"}, "deletionTimestamp": "t",
                "annotations": {"deployment.kubernetes.io/revision": "4"}},
            "spec": {"replicas": 2}, "status": {"replicas": 2}});
        let want = json!({
            "apiVersion": "apps/v1", "kind": "Deployment",
            "metadata": {"name": "web", "namespace": "shop", "labels": {"a": "b"}},
            "spec": {"replicas": 2}});
        check(template, &want);
    }

    #[test]
    fn the_ttl_of_a_job_is_stripped_so_that_it_does_not_run_again() {
        let job = json!({"kind": "Job", "spec": {"ttlSecondsAfterFinished": 60, "completions": 1}});
        check(job, &json!({"kind": "Job", "spec": {"completions": 1}}));
    }

    #[test]
    fn exported_objects_lose_the_values_that_their_cluster_chose() {
        let service = |spec: Value| json!({"kind": "Service", "spec": spec});
        let ip = json!({"clusterIP": "10.0.0.9", "clusterIPs": ["10.0.0.9"], "type": "ClusterIP"});
        check(service(ip), &service(json!({"type": "ClusterIP"})));
        let headless = service(json!({"clusterIP": "None"}));
        check(headless.clone(), &headless);
        let claim = |annotations: Value| {
            json!({"kind": "PersistentVolumeClaim", "metadata": {"name": "data", "annotations": annotations},
                "spec": {"volumeName": "pv-1"}})
        };
        let bound = claim(json!({"pv.kubernetes.io/bind-completed": "yes"}));
        check(
            bound,
            &json!({"kind": "PersistentVolumeClaim", "metadata": {"name": "data"}, "spec": {}}),
        );
        // The user chose this volume.
        let chosen = claim(json!({"a": "b"}));
        check(chosen.clone(), &chosen);
        let job = json!({"kind": "Job", "spec": {"selector": {"matchLabels": {"controller-uid": "u"}},
            "template": {"metadata": {"labels": {"controller-uid": "u", "app": "x"}}}}});
        check(
            job,
            &json!({"kind": "Job", "spec": {"template": {"metadata": {"labels": {"app": "x"}}}}}),
        );
        let account = json!({"kind": "ServiceAccount", "metadata": {"name": "ci"},
            "secrets": [{"name": "ci-token-x2b"}]});
        check(account, &json!({"kind": "ServiceAccount", "metadata": {"name": "ci"}}));
    }

    fn json_value() -> impl Strategy<Value = Value> {
        let leaf = prop_oneof![any::<bool>().prop_map(Value::from), (0..9).prop_map(Value::from)];
        leaf.prop_recursive(3, 20, 4, |inner| {
            prop::collection::btree_map("[a-d]", inner, 0..4)
                .prop_map(|it| it.into_iter().collect())
        })
    }

    proptest! {
        #[test]
        fn stripping_is_idempotent(spec in json_value()) {
            let object = json!({"kind": "X", "metadata": {"name": "a", "uid": "u"}, "spec": spec});
            let once = strip(object);
            prop_assert_eq!(strip(once.clone()), once.clone());
        }
    }
}
