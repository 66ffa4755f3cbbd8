//! The name and the namespaces of a release, and the labels of its objects.

use std::collections::BTreeMap;

use kogge_api::flux::{HelmRelease, Instance};
use kogge_model::well_known::{HELM_RELEASE_NAME, HELM_RELEASE_NAMESPACE, HELM_REVISION_PREFIX};

pub const GROUP: &str = "helm.toolkit.fluxcd.io";

/// Helm's limit for the name of a release.
const LONGEST_NAME: usize = 53;
/// The digits of the hash that ends a shortened name, as in Flux.
const HASH_DIGITS: usize = 12;

/// Identifies a release.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Target {
    pub name: String,
    /// The namespace of the chart's objects.
    pub namespace: String,
    /// The namespace of Helm's Secrets.
    pub storage: String,
}

impl Target {
    /// The release that the spec names.
    pub fn wanted(release: &HelmRelease) -> Self {
        Self {
            name: shorten(release.release_name()),
            namespace: release.target_namespace().to_owned(),
            storage: release.storage_namespace().to_owned(),
        }
    }

    /// The name of each of the release's Secrets, up to the number of the revision.
    pub fn revision_prefix(&self) -> String {
        format!("{HELM_REVISION_PREFIX}{}.v", self.name)
    }

    /// The release that the status names, or else the wanted one.
    pub fn present(release: &HelmRelease) -> Self {
        let storage = release.status.storage_namespace.clone();
        let latest = release.status.history.first().filter(|_| !storage.is_empty());
        latest.map_or_else(
            || Self::wanted(release),
            |it| Self { name: it.name.clone(), namespace: it.namespace.clone(), storage },
        )
    }

    /// The label selector of the release's Secrets.
    pub fn selector(&self) -> String {
        format!("owner=helm,name={}", self.name)
    }
}

fn shorten(name: String) -> String {
    if name.len() <= LONGEST_NAME {
        return name;
    }
    let start: String = name.chars().take(LONGEST_NAME - HASH_DIGITS - 1).collect();
    let hash = kogge_fetch::digest(name.as_bytes());
    format!("{start}-{}", &hash["sha256:".len()..][..HASH_DIGITS])
}

pub fn origin_labels(release: &HelmRelease) -> BTreeMap<String, String> {
    let meta = &release.metadata;
    let labels = [
        (HELM_RELEASE_NAME, Instance::plain_name(meta)),
        (HELM_RELEASE_NAMESPACE, &meta.namespace),
    ];
    labels.into_iter().map(|(key, value)| (key.to_owned(), value.to_owned())).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn long_name_is_shortened_as_in_flux() {
        let name = "release-name-with-very-long-name-which-is-longer-than-53-characters";
        assert_eq!(shorten(name.into()), "release-name-with-very-long-name-which-i-788ca0d0d7b0");
        assert_eq!(shorten("a".repeat(53)), "a".repeat(53));
    }
}
