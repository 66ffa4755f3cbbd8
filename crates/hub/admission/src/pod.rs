//! Checks Pods that users write to the hub, and the names of Pods and Nodes.
//!
//! A Pod on the hub is a template. The hub refuses changes that every cluster would refuse.

use kogge_apiserver::{
    AdmissionRequest, Operation, RequestInfo,
    status::{Cause, Failure},
};
use kogge_engine::cache::Cache;
use kogge_model::{
    object::{self, items},
    well_known::CLUSTER_LABEL,
};
use kogge_state::{kinds::cluster_key, unplaced};
use serde_json::Value;

/// Refuses the Pods of `kubectl debug`. They are meant for one cluster, and may be privileged.
pub(super) fn authorize(request: &RequestInfo) -> Result<(), Failure> {
    let is_pod =
        request.group.is_empty() && request.resource == "pods" && request.subresource.is_empty();
    if is_pod && request.verb == "create" && request.command == "kubectl debug" {
        let message = "a Pod on the hub starts on all clusters of its policy; use the cluster's \
                       context (kogge kubeconfig), and the name without .CLUSTER: kubectl \
                       --context CLUSTER debug ...";
        return Err(Failure::forbidden(message.to_owned()));
    }
    Ok(())
}

/// Returns the warning about a new Pod that will not run as on a single cluster.
pub(super) fn advise(request: &AdmissionRequest) -> Option<String> {
    let pod = &request.object;
    if request.operation != Operation::Create || !kogge_sync::pod::is_pod(pod) {
        return None;
    }
    let waits = items(&pod["spec"], "containers").iter().any(|it| it["stdinOnce"] == true);
    let warning = "with stdinOnce, only one copy of this Pod gets your input; copies on other \
                   clusters keep waiting, and so may kubectl; to use one cluster, run: kubectl \
                   --context CLUSTER run ...";
    unplaced::explain(pod).or_else(|| waits.then(|| warning.to_owned()))
}

/// Returns the faults of a Pod or a Node that is created or updated. Other kinds have none.
pub(super) fn faults(request: &AdmissionRequest, cache: &Cache) -> Vec<Cause> {
    let resource = &request.resource;
    let is_new = request.operation == Operation::Create;
    let is = |kind: &str| resource.group.is_empty() && resource.kind == kind;
    let is_pod = is("Pod");
    let mut causes = Vec::new();
    if is_new && (is_pod || is("Node")) {
        causes.extend(reserved_name(object::name(&request.object), cache));
    }
    if !is_pod {
        return causes;
    }
    let spec = &request.object["spec"];
    let old = &request.old["spec"];
    if is_new && object::label(&request.object, CLUSTER_LABEL).is_some() {
        causes.push(Cause {
            reason: "FieldValueForbidden",
            message: "Forbidden: the fleet marks the pods of clusters with this label; remove it, \
                      or create the Pod in the cluster's context (kogge kubeconfig)"
                .to_owned(),
            field: format!("metadata.labels[{CLUSTER_LABEL}]"),
        });
    }
    if !is_new {
        let why = "clusters cannot make this change to an existing pod; delete the Pod and create \
                   it again";
        causes.extend(impossible_changes(spec, old).iter().map(|it| forbidden(it, why)));
    }
    causes
}

/// The fleet shows the objects of clusters as `NAME.CLUSTER`.
fn reserved_name(name: &str, cache: &Cache) -> Option<Cause> {
    let (_, cluster) = name.rsplit_once('.')?;
    cache.get(&cluster_key(cluster))?;
    Some(Cause {
        reason: "FieldValueInvalid",
        message: format!(
            "Invalid value: {name:?}: may not end in \".{cluster}\", since the fleet shows the \
             objects of cluster {cluster} under such names"
        ),
        field: "metadata.name".to_owned(),
    })
}

/// Returns the fields of a spec with a change that clusters refuse. The API server checks all other
/// fields itself.
fn impossible_changes(spec: &Value, old: &Value) -> Vec<String> {
    let mut fixed = vec!["ephemeralContainers", "terminationGracePeriodSeconds"];
    if items(old, "schedulingGates").is_empty() {
        fixed.extend(["affinity", "nodeSelector", "schedulingGates"]);
    }
    fixed.retain(|it| spec[it] != old[it]);
    let is_kept = |it: &Value| kogge_sync::pod::has_toleration(items(spec, "tolerations"), it);
    if !items(old, "tolerations").iter().all(is_kept) {
        fixed.push("tolerations");
    }
    let deadline = |it: &Value| it["activeDeadlineSeconds"].as_i64().unwrap_or(i64::MAX);
    if deadline(old) < deadline(spec) {
        fixed.push("activeDeadlineSeconds");
    }
    let mut fields: Vec<String> = fixed.into_iter().map(str::to_owned).collect();
    for list in ["initContainers", "containers"] {
        let pairs = items(spec, list).iter().zip(items(old, list)).enumerate();
        let resized = pairs.filter(|(_, (now, before))| now["resources"] != before["resources"]);
        fields.extend(resized.map(|(index, _)| format!("{list}[{index}].resources")));
    }
    fields
}

fn forbidden(field: &str, why: &str) -> Cause {
    let message = format!("Forbidden: {why}");
    let field = format!("spec.{field}");
    Cause { reason: "FieldValueForbidden", message, field }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[track_caller]
    fn check(old: &Value, spec: &Value, want: &[&str]) {
        assert_eq!(impossible_changes(spec, old), want);
    }

    #[test]
    fn changes_that_clusters_refuse_are_named() {
        let none = json!({});
        let added = json!({"tolerations": [{"key": "a"}], "activeDeadlineSeconds": 5});
        check(&none, &added, &[]);
        check(&added, &none, &["tolerations", "activeDeadlineSeconds"]);
        let selector = json!({"nodeSelector": {"a": "b"}});
        check(&none, &selector, &["nodeSelector"]);
        check(&json!({"schedulingGates": [{"name": "a"}]}), &selector, &[]);
        let cpu = |it: &str| json!({"containers": [{"resources": {"limits": {"cpu": it}}}]});
        check(&cpu("1"), &cpu("2"), &["containers[0].resources"]);
    }
}
