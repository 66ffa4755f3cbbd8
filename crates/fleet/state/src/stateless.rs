//! Custom resources that hold no data. Their copies get an annotation, by which agents know them.

use std::borrow::Cow;

use kogge_engine::{
    Engine,
    cache::{Cache, Changed},
};
use kogge_model::{
    ObjectKey, object,
    well_known::{DEFINITION_GROUP, STATELESS},
};
use kogge_sync::ownership::is_custom;
use serde_json::Value;

use super::templates;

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

/// Adds the annotation if the template's kind holds no data. The template's own annotation wins, and
/// then that of its definition.
pub fn marked<'a>(hub: &Engine, template: &'a Value) -> Cow<'a, Value> {
    let group = object::group(template);
    let kind = object::text(template, "/kind");
    if !is_custom(group) || object::annotation(template, STATELESS).is_some() {
        return Cow::Borrowed(template);
    }
    let is_known = KINDS.contains(&kind) || KINDS_OF_GROUPS.contains(&(group, kind));
    if !by_definition(hub, group, kind).unwrap_or(is_known) {
        return Cow::Borrowed(template);
    }
    let mut marked = template.clone();
    marked["metadata"]["annotations"][STATELESS] = "true".into();
    Cow::Owned(marked)
}

fn by_definition(hub: &Engine, group: &str, kind: &str) -> Option<bool> {
    let registry = hub.server.registry();
    let plural = &registry.iter().find(|it| it.group == group && it.kind == kind)?.plural;
    let name = format!("{plural}.{group}");
    let key = ObjectKey::new(DEFINITION_GROUP, "CustomResourceDefinition", "", &name);
    let definition = hub.cache.get(&key).filter(|it| it.mentions(STATELESS))?.value();
    object::annotation(&definition, STATELESS).map(|it| it == "true")
}

/// The templates of a definition that has the annotation, or has lost it.
pub fn affected_keys(cache: &Cache, change: &Changed) -> Vec<ObjectKey> {
    let mut versions = change.object.iter().chain(&change.previous);
    let found = change.key.is_definition().then(|| versions.find(|it| it.mentions(STATELESS)));
    let Some(definition) = found.flatten().map(kogge_engine::cache::Object::value) else {
        return Vec::new();
    };
    let [group, kind] = ["/spec/group", "/spec/names/kind"].map(|it| object::text(&definition, it));
    let keys = cache.all(group, kind).into_iter().map(|(key, _)| key);
    keys.filter(|it| templates::is_template(cache, it)).collect()
}
