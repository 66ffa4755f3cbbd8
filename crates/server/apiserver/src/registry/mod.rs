//! The table of kinds: built-in ones, those of the embedder, and custom ones.
//!
//! Each request uses one [`Registry`] snapshot.

mod builtin;
mod kind;
mod row;

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::{Arc, RwLock},
};

use kogge_model::locks;

pub(crate) use self::kind::storage_prefix;
pub use self::{
    kind::{Resource, Verbs},
    row::{Column, KindRow, OnDefinition, ScalePaths, Scope, VersionRow},
};

/// An immutable snapshot of the table.
#[derive(Debug, Default)]
pub struct Registry {
    /// By group, version, plural.
    resources: BTreeMap<(String, String, String), Arc<Resource>>,
    /// The storage version of each kind, by storage prefix `/group/plural/`.
    by_prefix: BTreeMap<String, Arc<Resource>>,
}

impl Registry {
    pub(crate) fn new(resources: impl IntoIterator<Item = Arc<Resource>>) -> Self {
        let mut registry = Self::default();
        for resource in resources {
            if resource.is_storage_version {
                registry.by_prefix.insert(resource.prefix.clone(), resource.clone());
            }
            if !resource.is_served {
                continue;
            }
            let key = (resource.group.clone(), resource.version.clone(), resource.plural.clone());
            registry.resources.insert(key, resource);
        }
        registry
    }

    pub fn find(&self, group: &str, version: &str, plural: &str) -> Option<&Arc<Resource>> {
        self.resources.get(&(group.to_owned(), version.to_owned(), plural.to_owned()))
    }

    pub fn find_kind(&self, group: &str, version: &str, kind: &str) -> Option<&Arc<Resource>> {
        self.iter().find(|it| it.group == group && it.version == version && it.kind == kind)
    }

    /// All rows, sorted by group, version and plural.
    pub fn iter(&self) -> impl Iterator<Item = &Arc<Resource>> {
        self.resources.values()
    }

    /// The storage version of each stored kind.
    pub fn stored(&self) -> impl Iterator<Item = &Arc<Resource>> {
        self.by_prefix.values()
    }

    /// Splits a storage key into row, namespace and name.
    pub fn locate<'k>(&self, key: &'k str) -> Option<(&Arc<Resource>, Option<&'k str>, &'k str)> {
        let resource = self.by_prefix.get(prefix_of(key)?)?;
        resource.locate(key).map(|(namespace, name)| (resource, namespace, name))
    }

    /// The served versions of a group, the preferred one first.
    pub fn versions<'a>(&'a self, group: &'a str) -> Vec<&'a str> {
        let mut versions: Vec<&str> =
            self.iter().filter(|it| it.group == group).map(|it| it.version.as_str()).collect();
        versions.dedup();
        versions.sort_by_key(|it| std::cmp::Reverse(version_rank(it)));
        versions.dedup();
        versions
    }

    /// The named groups, sorted. kubectl takes the first group with a plural, so those with
    /// [`OnDefinition::Share`] come late, and hide no custom kind. Groups of fallbacks hide none at all.
    pub fn groups(&self) -> Vec<&str> {
        let mut groups: Vec<&str> = self.iter().map(|it| it.group.as_str()).collect();
        groups.dedup();
        groups.retain(|it| !it.is_empty());
        let shared = self.iter().filter(|it| it.on_definition.own_namespace().is_some());
        let shared: Vec<&str> = shared.map(|it| it.group.as_str()).collect();
        let defined: BTreeSet<&str> =
            self.iter().filter(|it| !it.is_fallback).map(|it| it.group.as_str()).collect();
        groups.sort_by_key(|it| (!defined.contains(it), shared.contains(it)));
        groups
    }
}

/// The start `/group/plural/` of a storage key.
pub(crate) fn prefix_of(key: &str) -> Option<&str> {
    key.match_indices('/').nth(2).map(|(at, _)| &key[..=at])
}

/// The built-in kinds and the ones of the embedder.
pub(crate) fn fixed(kinds: &[KindRow]) -> Vec<Arc<Resource>> {
    builtin::resources().chain(kinds.iter().flat_map(|it| Resource::of(it, true))).collect()
}

/// The current snapshot of the table.
#[derive(Debug, Default)]
pub(crate) struct Current(RwLock<Arc<Registry>>);

impl Current {
    pub fn get(&self) -> Arc<Registry> {
        locks::read(&self.0).clone()
    }

    pub fn set(&self, registry: Registry) {
        *locks::write(&self.0) = Arc::new(registry);
    }
}

/// Kubernetes' order of versions: `v2`, `v1`, `v1beta2`, `v1beta1`, `v1alpha1`, others.
pub(crate) fn version_rank(version: &str) -> (u8, u32, u32) {
    let parse = || {
        let rest = version.strip_prefix('v')?;
        let digits = rest.find(|it: char| !it.is_ascii_digit()).unwrap_or(rest.len());
        let major = rest[..digits].parse().ok()?;
        let (level, minor) = match &rest[digits..] {
            "" => (3, "0"),
            rest => rest
                .strip_prefix("beta")
                .map(|it| (2, it))
                .or_else(|| rest.strip_prefix("alpha").map(|it| (1, it)))?,
        };
        Some((level, major, minor.parse().ok()?))
    };
    parse().unwrap_or((0, 0, 0))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn versions_rank_as_in_kubernetes() {
        let mut versions = ["v1alpha1", "foo", "v1beta1", "v2", "v1", "v1beta2", "v11"];
        versions.sort_by_key(|it| std::cmp::Reverse(version_rank(it)));
        assert_eq!(versions, ["v11", "v2", "v1", "v1beta2", "v1beta1", "v1alpha1", "foo"]);
    }
}
