//! Builds the pods of a StatefulSet and their claims.

use std::collections::BTreeSet;

use kogge_model::object;
use serde_json::{Value, json};

use crate::controllers::{
    Effect,
    cache::Cache,
    kind::{Key, Kind},
    pods::{controller_ref, from_template, replicas},
    revision,
};

/// Returns the ordinal in a pod's name, or `None` if the name does not belong to this set.
pub(super) fn ordinal_of(set: &Value, pod: &str) -> Option<i64> {
    let ordinal = pod.strip_prefix(object::name(set))?.strip_prefix('-')?;
    let is_number = !ordinal.is_empty() && ordinal.bytes().all(|it| it.is_ascii_digit());
    is_number.then(|| ordinal.parse().ok()).flatten()
}

fn name_of(set: &Value, ordinal: i64) -> String {
    format!("{}-{ordinal}", object::name(set))
}

fn templates(set: &Value) -> impl Iterator<Item = &Value> {
    set["spec"]["volumeClaimTemplates"].as_array().into_iter().flatten()
}

/// Returns the name `TEMPLATE-POD`.
fn claim_name(template: &Value, pod: &str) -> String {
    format!("{}-{pod}", object::name(template))
}

/// Returns the pod with this ordinal. Its claims replace the template's volumes of the same names.
pub(super) fn pod(set: &Value, template: &Value, ordinal: i64, revision: &str) -> Value {
    let name = name_of(set, ordinal);
    let mut pod = from_template(set, template, Some(&name));
    let labels = &mut pod["metadata"]["labels"];
    labels[revision::LABEL] = revision.into();
    labels["statefulset.kubernetes.io/pod-name"] = name.clone().into();
    labels["apps.kubernetes.io/pod-index"] = ordinal.to_string().into();
    pod["spec"]["hostname"] = name.clone().into();
    if let Some(service) = set["spec"]["serviceName"].as_str().filter(|it| !it.is_empty()) {
        pod["spec"]["subdomain"] = service.into();
    }
    let claimed: BTreeSet<&str> = templates(set).map(object::name).collect();
    let mut volumes = pod["spec"]["volumes"].as_array().cloned().unwrap_or_default();
    volumes.retain(|it| !claimed.contains(object::text(it, "/name")));
    volumes.extend(templates(set).map(|claim_template| {
        json!({"name": object::name(claim_template),
            "persistentVolumeClaim": {"claimName": claim_name(claim_template, &name)}})
    }));
    if !volumes.is_empty() {
        pod["spec"]["volumes"] = volumes.into();
    }
    pod
}

/// Creates the missing claims of a pod. They outlive the set unless its retention policy is
/// `whenDeleted: Delete`.
pub(super) fn missing_claims(cache: &Cache, set: &Value, ordinal: i64) -> Vec<Effect> {
    let pod = name_of(set, ordinal);
    let namespace = object::namespace(set);
    let missing = templates(set).filter_map(|template| {
        let name = claim_name(template, &pod);
        let key = Key::new(Kind::PersistentVolumeClaim, namespace, &name);
        if cache.get(&key).is_some() {
            return None;
        }
        let mut labels = template["metadata"]["labels"].as_object().cloned().unwrap_or_default();
        let selected = set["spec"]["selector"]["matchLabels"].as_object().cloned();
        labels.extend(selected.unwrap_or_default());
        let mut claim = json!({
            "apiVersion": "v1", "kind": "PersistentVolumeClaim",
            "metadata": {"name": name, "namespace": namespace, "labels": labels,
                "annotations": template["metadata"]["annotations"]},
            "spec": template["spec"],
        });
        if retention(set, "whenDeleted") == "Delete" {
            claim["metadata"]["ownerReferences"] = json!([controller_ref(set)]);
        }
        Some(Effect::Create { kind: Kind::PersistentVolumeClaim, object: claim })
    });
    missing.collect()
}

fn retention<'a>(set: &'a Value, when: &str) -> &'a str {
    set["spec"]["persistentVolumeClaimRetentionPolicy"][when].as_str().unwrap_or("Retain")
}

/// Deletes the claims of a pod that ends, if a smaller set has lost it and the retention policy is
/// `whenScaled: Delete`. As in Kubernetes, claims without a pod stay.
pub(super) fn surplus_claims(cache: &Cache, set: &Value, pod: &str) -> Vec<Effect> {
    let start = object::count(set, "/spec/ordinals/start");
    let is_lost =
        ordinal_of(set, pod).is_some_and(|it| !(start..start + replicas(set)).contains(&it));
    templates(set)
        .filter(|_| is_lost && retention(set, "whenScaled") == "Delete")
        .map(|it| {
            Key::new(Kind::PersistentVolumeClaim, object::namespace(set), &claim_name(it, pod))
        })
        .filter(|it| cache.get(it).is_some_and(|claim| !object::is_deleting(claim)))
        .map(Effect::Delete)
        .collect()
}
