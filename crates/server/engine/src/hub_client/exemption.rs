//! The writes of the hub that the rules of admission do not check. Pure.

use kogge_api::{
    approval::ApprovalKind,
    dns,
    fleet::TOKEN_ENDPOINT,
    flux::HOOKS_RAN_ON,
    hub_annotations::{self, ADOPTED},
    kind::{BINDING, CLUSTER, CLUSTER_BINDING, CLUSTER_ROLLOUT, HELM_RELEASE, KUSTOMIZATION},
    learnt,
    rollout::FOR_WINDOWS,
    services, velero,
};
use kogge_model::{
    ObjectKey,
    json::entries,
    object,
    well_known::{DEPLOYMENT_REVISION, KUBE_SYSTEM, SYSTEM_NAMESPACE},
};
use serde_json::Value;

/// The start of Flux's requests for a run.
const REQUESTS: &str = "reconcile.fluxcd.io/";

/// Whether the hub may create or replace this object unchecked.
pub(super) fn covers_object(key: &ObjectKey, object: &Value) -> bool {
    // The cluster of a webhook may be among those that a restored hub has to adopt.
    is_record(key) || CLUSTER.matches(key) && object::annotation(object, ADOPTED).is_some()
}

/// Whether the hub may send this merge patch unchecked.
pub(super) fn covers_patch(key: &ObjectKey, subresource: Option<&str>, patch: &Value) -> bool {
    if let Some(subresource) = subresource {
        return subresource == "status";
    }
    let is_own = |(field, value): (&String, &Value)| match field.as_str() {
        "metadata" => has_only(value, is_own_metadata),
        "spec" => has_only(value, |name, _| own_fields(key).contains(&name)),
        // The hub renews the token of a cluster.
        "data" => {
            object::annotation(patch, TOKEN_ENDPOINT).is_some()
                && has_only(value, |name, _| name == "token")
        }
        _ => false,
    };
    is_record(key) || entries(patch).all(is_own)
}

/// Whether an object has the hub's own decisions or state.
fn is_record(key: &ObjectKey) -> bool {
    let is_at_home = key.namespace == SYSTEM_NAMESPACE;
    match (key.group.as_str(), key.kind.as_str()) {
        ("", "ConfigMap" | "Secret") => is_at_home || key.namespace == KUBE_SYSTEM,
        ("", "Namespace") => key.name == SYSTEM_NAMESPACE,
        // A revision copies the pods of a template that has passed the rules, and runs none.
        ("apps", "ReplicaSet" | "ControllerRevision") => true,
        (velero::GROUP, _) => is_at_home,
        _ if key.is_definition() => {
            key.name.split_once('.').is_some_and(|(_, group)| group == services::GROUP)
        }
        _ if dns::ENDPOINT.matches(key) => is_at_home,
        _ if CLUSTER_ROLLOUT.matches(key) => key.name == FOR_WINDOWS,
        _ => {
            [BINDING, CLUSTER_BINDING, dns::KIND, learnt::KIND].iter().any(|kind| kind.matches(key))
        }
    }
}

/// The fields of a user's spec whose values the hub decides.
fn own_fields(key: &ObjectKey) -> &'static [&'static str] {
    if CLUSTER.matches(key) {
        &["access", "id", "taints"]
    } else if KUSTOMIZATION.matches(key) || HELM_RELEASE.matches(key) {
        &["suspend"]
    } else {
        &[]
    }
}

fn is_own_metadata(field: &str, value: &Value) -> bool {
    match field {
        "name" | "namespace" | "uid" | "resourceVersion" | "finalizers" => true,
        "annotations" => has_only(value, |name, text| text.is_null() || is_own_annotation(name)),
        _ => false,
    }
}

/// The hub also writes some annotations that users may write, and passes their requests on to instances.
fn is_own_annotation(name: &str) -> bool {
    hub_annotations::ALL.contains(&name)
        || [DEPLOYMENT_REVISION, HOOKS_RAN_ON, TOKEN_ENDPOINT].contains(&name)
        || name.starts_with(REQUESTS)
        || ApprovalKind::of(name).is_some()
}

/// A patch that removes a whole map has no entries, and is not covered.
fn has_only(map: &Value, is_allowed: impl Fn(&str, &Value) -> bool) -> bool {
    map.as_object().is_some_and(|it| it.iter().all(|(name, value)| is_allowed(name, value)))
}

#[cfg(test)]
mod tests {
    use kogge_api::kind::{EXTERNAL_ARTIFACT, GIT_REPOSITORY, HELM_CHART};
    use serde_json::json;

    use super::*;

    #[test]
    fn objects_that_follow_from_a_users_spec_are_checked() {
        for kind in [CLUSTER, EXTERNAL_ARTIFACT, GIT_REPOSITORY, HELM_CHART, KUSTOMIZATION] {
            assert!(!covers_object(&kind.key(SYSTEM_NAMESPACE, "a"), &json!({})), "{}", kind.name);
        }
        assert!(!covers_object(&ObjectKey::new("", "Secret", "shop", "a"), &json!({})));
        assert!(covers_object(&ObjectKey::new("", "Secret", SYSTEM_NAMESPACE, "a"), &json!({})));
        assert!(covers_object(&BINDING.key("shop", "a"), &json!({})));
        let adopted = json!({"metadata": {"annotations": {ADOPTED: "now"}}});
        assert!(covers_object(&CLUSTER.key("", "a"), &adopted));
    }

    #[test]
    fn patch_is_exempt_only_if_all_of_its_fields_are_the_hubs() {
        let cluster = CLUSTER.key("", "a");
        for (patch, want) in [
            (json!({"metadata": {"resourceVersion": "1", "finalizers": null}}), true),
            (json!({"metadata": {"annotations": {ADOPTED: "now", "any": null}}}), true),
            (json!({"spec": {"taints": null}}), true),
            (json!({"spec": {"taints": null, "apiEndpoint": "a"}}), false),
            (json!({"spec": null}), false),
            (json!({"metadata": {"annotations": {"kogge.dev/tenant-exempt": "true"}}}), false),
            (json!({"metadata": {"labels": {"a": "b"}}}), false),
            (json!({"data": {"token": "a"}}), false),
        ] {
            assert_eq!(covers_patch(&cluster, None, &patch), want, "{patch}");
        }
        let web = ObjectKey::new("apps", "Deployment", "shop", "web");
        assert!(covers_patch(&web, Some("status"), &json!({"status": {}})));
        assert!(!covers_patch(&web, Some("scale"), &json!({"spec": {"replicas": 9}})));
    }
}
