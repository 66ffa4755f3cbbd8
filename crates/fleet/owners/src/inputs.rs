//! The inputs of an instance. Only instances with the same ones stand in for each other.

use kogge_api::{
    argo::{Definition, Source},
    flux::{INSTANCE_OF, Instance},
    kind::{GIT_REPOSITORY, KUSTOMIZATION},
};
use kogge_engine::cache::Cache;
use kogge_model::{
    ObjectKey,
    object::{self, text},
};
use serde_json::{Value, json};

use crate::lineage;

/// The texts only serve comparisons. A URL in them may have a password.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct Inputs {
    /// The source and the path.
    pub origin: String,
    /// The source's branch or tag.
    pub reference: String,
}

impl Inputs {
    /// A Kustomization counts by its source and its path. A release counts by the Kustomization that
    /// has delivered it, or else by its parent.
    pub fn of(cache: &Cache, owner: &Value) -> Self {
        let Some(instance) = Instance::of(owner) else { return Self::default() };
        if owner["kind"] == KUSTOMIZATION.name {
            return Self::of_kustomization(cache, owner, instance.cluster);
        }
        let is_nested = object::annotation(owner, INSTANCE_OF).is_none();
        let writer = lineage::writer(owner).filter(|it| is_nested && KUSTOMIZATION.matches(it));
        let above = Self::of(cache, &writer.and_then(|it| cache.value(&it)).unwrap_or_default());
        let origin = json!([above.origin, object::namespace(owner), instance.name]).to_string();
        Self { origin, ..above }
    }

    fn of_kustomization(cache: &Cache, owner: &Value, cluster: &str) -> Self {
        let named = &owner["spec"]["sourceRef"];
        let namespace = named["namespace"].as_str().unwrap_or(object::namespace(owner));
        let name = text(named, "/name");
        let key = ObjectKey::new(GIT_REPOSITORY.group, text(named, "/kind"), namespace, name);
        let source = cache.value(&key).unwrap_or_default();
        let place = match source["spec"]["url"].as_str() {
            Some(url) => json!(url),
            None => json!([namespace, name.trim_end_matches(&Instance::name_on_hub("", cluster))]),
        };
        let path = text(owner, "/spec/path").split('/').filter(|it| !matches!(*it, "" | "."));
        let mut origin = vec![place, json!(path.collect::<Vec<_>>())];
        // An Application of Argo CD has its paths and values in its sources.
        if let Some(Definition { spec, .. }) = Definition::of(owner) {
            let sources = spec.all_sources().iter().cloned();
            origin.extend(sources.map(|it| json!(Source { target_revision: String::new(), ..it })));
        }
        Self { origin: json!(origin).to_string(), reference: source["spec"]["ref"].to_string() }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn applications_of_one_repository_differ_by_their_paths_and_values() {
        let origin = |source: Value| {
            let owner = json!({"spec": {"application": {"spec": {"source": source}}}});
            Inputs::of_kustomization(&Cache::default(), &owner, "eu").origin
        };
        let production = origin(json!({"path": "production"}));
        assert_eq!(production, origin(json!({"path": "production", "targetRevision": "v2"})));
        assert_ne!(production, origin(json!({"path": "staging"})));
        assert_ne!(production, origin(json!({"path": "production", "helm": {"values": "a: 1"}})));
    }
}
