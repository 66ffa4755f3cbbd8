//! The one definition of *data*: an object whose deletion may destroy something that no apply brings
//! back. `kogge.dev/stateless` changes it in both directions, for every kind.
//!
//! A custom resource can also be stateless by its kind or by its CRD. [`marked`] adds that to the
//! object, so that [`is_data`] needs nothing else, and an agent needs no CRD.

use std::borrow::Cow;

use kogge_model::{
    ObjectKey,
    object::{annotation, group, text},
    well_known::STATELESS,
};
use serde_json::Value;

use crate::{
    fields::{Entry, entries},
    ownership::is_custom,
};

/// These names mean the same in every group.
const KINDS: [&str; 14] = [
    "BackendTLSPolicy",
    "DestinationRule",
    "ExternalSecret",
    "GRPCRoute",
    "HTTPRoute",
    "IngressRoute",
    "PodMonitor",
    "PrometheusRule",
    "ReferenceGrant",
    "ServiceMonitor",
    "TCPRoute",
    "TLSRoute",
    "UDPRoute",
    "VirtualService",
];

/// In other groups, these names stand for resources of a cloud.
const KINDS_OF_GROUPS: [(&str, &str); 5] = [
    ("cert-manager.io", "Certificate"),
    ("cert-manager.io", "Issuer"),
    ("external-secrets.io", "SecretStore"),
    ("route.openshift.io", "Route"),
    ("traefik.io", "Middleware"),
];

/// Whether an object is a volume, a volume claim, a StatefulSet with claims or a custom resource, unless
/// its annotation says otherwise. `object` is a manifest, or live metadata.
pub fn is_data(object: &Value) -> bool {
    if let Some(is_stateless) = says_stateless(object) {
        return !is_stateless;
    }
    let key = ObjectKey::new(group(object), text(object, "/kind"), "", "");
    let sets_claims = |it: Entry<'_>| it.fields["f:spec"].get("f:volumeClaimTemplates").is_some();
    let has_claims = || {
        object.pointer("/spec/volumeClaimTemplates/0").is_some() || entries(object).any(sets_claims)
    };
    may_be_data(&key) && (key.group != "apps" || has_claims())
}

/// Whether objects of this kind are data without an annotation, for a caller that lacks the object.
pub fn may_be_data(key: &ObjectKey) -> bool {
    match key.group.as_str() {
        "" => key.kind == "PersistentVolumeClaim" || key.kind == "PersistentVolume",
        "apps" => key.kind == "StatefulSet",
        group => is_custom(group),
    }
}

/// The value of an object's or a CRD's annotation. A typo counts as data.
pub fn says_stateless(object: &Value) -> Option<bool> {
    annotation(object, STATELESS).map(|it| it == "true")
}

/// Adds the annotation to a custom resource whose kind holds no data. The object's own annotation
/// wins, and then the one that `by_definition` returns from its CRD.
pub fn marked(object: &Value, by_definition: impl FnOnce() -> Option<bool>) -> Cow<'_, Value> {
    let group = group(object);
    let kind = text(object, "/kind");
    let is_known = || KINDS.contains(&kind) || KINDS_OF_GROUPS.contains(&(group, kind));
    if !is_custom(group)
        || says_stateless(object).is_some()
        || !by_definition().unwrap_or_else(is_known)
    {
        return Cow::Borrowed(object);
    }
    let mut marked = object.clone();
    marked["metadata"]["annotations"][STATELESS] = "true".into();
    Cow::Owned(marked)
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn kind_decides_unless_the_annotation_does() {
        let claims = json!({"volumeClaimTemplates": [{}]});
        for (version, kind, spec, want) in [
            ("v1", "PersistentVolumeClaim", &Value::Null, true),
            ("v1", "PersistentVolume", &Value::Null, true),
            ("v1", "Secret", &Value::Null, false),
            ("apps/v1", "StatefulSet", &claims, true),
            ("apps/v1", "StatefulSet", &Value::Null, false),
            ("postgresql.cnpg.io/v1", "Cluster", &Value::Null, true),
            ("snapshot.storage.k8s.io/v1", "VolumeSnapshot", &Value::Null, true),
            ("networking.k8s.io/v1", "Ingress", &Value::Null, false),
        ] {
            let mut object = json!({"apiVersion": version, "kind": kind, "spec": spec});
            assert_eq!(is_data(&object), want, "{object}");
            for (value, want) in [("true", false), ("false", true)] {
                object["metadata"] = json!({"annotations": {STATELESS: value}});
                assert_eq!(is_data(&object), want, "{object}");
            }
        }
    }

    #[test]
    fn definition_wins_over_the_list_of_kinds() {
        let is_data_with = |kind: &str, by_definition| {
            is_data(&marked(&json!({"apiVersion": "example.com/v1", "kind": kind}), || {
                by_definition
            }))
        };
        assert!(!is_data_with("ServiceMonitor", None));
        assert!(is_data_with("ServiceMonitor", Some(false)));
        assert!(is_data_with("Database", None));
        assert!(!is_data_with("Database", Some(true)));
    }
}
