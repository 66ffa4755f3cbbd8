//! The names of the hub's kinds as constants, and the reader of their objects.

use kogge_model::{ObjectKey, Resource};
use serde::de::DeserializeOwned;
use serde_json::Value;

/// A kind, with the version in which it is read. Unlike a [`Resource`], it can be a constant.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct Kind {
    pub group: &'static str,
    pub version: &'static str,
    pub name: &'static str,
    pub plural: &'static str,
    pub namespaced: bool,
}

impl Kind {
    /// Returns a kind whose objects are in namespaces.
    pub const fn namespaced(
        group: &'static str,
        version: &'static str,
        name: &'static str,
        plural: &'static str,
    ) -> Self {
        Self { group, version, name, plural, namespaced: true }
    }

    /// Returns a kind whose objects have no namespace.
    pub const fn global(
        group: &'static str,
        version: &'static str,
        name: &'static str,
        plural: &'static str,
    ) -> Self {
        Self { group, version, name, plural, namespaced: false }
    }

    /// Returns `apps/v1`, or `v1` for the core group.
    pub fn api_version(&self) -> String {
        self.resource().api_version()
    }

    /// Returns the name for kubectl and RBAC: `deployments.apps`.
    pub fn qualified_plural(&self) -> String {
        format!("{}.{}", self.plural, self.group).trim_end_matches('.').to_owned()
    }

    pub fn resource(&self) -> Resource {
        Resource::new(self.group, self.version, self.name, self.plural, self.namespaced)
    }

    pub fn key(&self, namespace: &str, name: &str) -> ObjectKey {
        ObjectKey::new(self.group, self.name, namespace, name)
    }

    /// Whether an object is of this kind.
    pub fn matches(&self, key: &ObjectKey) -> bool {
        key.group == self.group && key.kind == self.name
    }
}

const KOGGE: &str = "kogge.dev";
pub(crate) const POLICIES: &str = "policy.karmada.io";
pub(crate) const SOURCES: &str = "source.toolkit.fluxcd.io";
const WORKS: &str = "work.karmada.io";

pub const CLUSTER: Kind = Kind::global("cluster.karmada.io", "v1alpha1", "Cluster", "clusters");
pub const FEDERATION: Kind =
    Kind::global("federation.k8s.io", "v1beta1", "Federation", "federations");
pub const AUTOSCALER: Kind =
    Kind::global("autoscaling", "v1beta2", "ClusterAutoscaler", "clusterautoscalers");
pub const NODE_GROUP: Kind = Kind::global(KOGGE, "v1alpha1", "NodeGroup", "nodegroups");

pub const POLICY: Kind =
    Kind::namespaced(POLICIES, "v1alpha1", "PropagationPolicy", "propagationpolicies");
pub const CLUSTER_POLICY: Kind =
    Kind::global(POLICIES, "v1alpha1", "ClusterPropagationPolicy", "clusterpropagationpolicies");
pub const BINDING: Kind =
    Kind::namespaced(WORKS, "v1alpha2", "ResourceBinding", "resourcebindings");
pub const CLUSTER_BINDING: Kind =
    Kind::global(WORKS, "v1alpha2", "ClusterResourceBinding", "clusterresourcebindings");
pub const WORK: Kind = Kind::namespaced(WORKS, "v1alpha1", "Work", "works");
pub const ROLLOUT: Kind = Kind::namespaced(KOGGE, "v1alpha1", "StagedRollout", "stagedrollouts");
pub const CLUSTER_ROLLOUT: Kind =
    Kind::global(KOGGE, "v1alpha1", "ClusterStagedRollout", "clusterstagedrollouts");

pub const GIT_REPOSITORY: Kind =
    Kind::namespaced(SOURCES, "v1", "GitRepository", "gitrepositories");
pub const OCI_REPOSITORY: Kind =
    Kind::namespaced(SOURCES, "v1", "OCIRepository", "ocirepositories");
pub const HELM_REPOSITORY: Kind =
    Kind::namespaced(SOURCES, "v1", "HelmRepository", "helmrepositories");
pub const HELM_CHART: Kind = Kind::namespaced(SOURCES, "v1", "HelmChart", "helmcharts");
pub const EXTERNAL_ARTIFACT: Kind =
    Kind::namespaced(SOURCES, "v1", "ExternalArtifact", "externalartifacts");
pub const ARTIFACT_GENERATOR: Kind = Kind::namespaced(
    "source.extensions.fluxcd.io",
    "v1beta1",
    "ArtifactGenerator",
    "artifactgenerators",
);
pub const KUSTOMIZATION: Kind =
    Kind::namespaced("kustomize.toolkit.fluxcd.io", "v1", "Kustomization", "kustomizations");
pub const HELM_RELEASE: Kind =
    Kind::namespaced("helm.toolkit.fluxcd.io", "v2", "HelmRelease", "helmreleases");

pub const BACKUP: Kind = Kind::namespaced("velero.io", "v1", "Backup", "backups");
pub const BACKUP_LOCATION: Kind =
    Kind::namespaced("velero.io", "v1", "BackupStorageLocation", "backupstoragelocations");

/// An object that does not fit the type of its kind.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("could not read {key}: {cause}")]
pub struct Unreadable {
    pub key: ObjectKey,
    pub cause: String,
}

/// Reads an object through its type.
pub fn read<T: DeserializeOwned>(object: &Value) -> Result<T, Unreadable> {
    T::deserialize(object)
        .map_err(|error| Unreadable { key: ObjectKey::of(object), cause: error.to_string() })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_constant_names_a_served_kind() {
        let rows = crate::rows();
        let served = |row: &crate::Row| Kind {
            namespaced: row.namespaced,
            ..Kind::global(row.group, row.version, row.kind, row.plural)
        };
        let fleet = [CLUSTER, FEDERATION, AUTOSCALER, NODE_GROUP, ROLLOUT, CLUSTER_ROLLOUT, BACKUP];
        let placement = [POLICY, CLUSTER_POLICY, BINDING, CLUSTER_BINDING, WORK];
        let flux = [GIT_REPOSITORY, OCI_REPOSITORY, HELM_REPOSITORY, KUSTOMIZATION, HELM_RELEASE];
        let artifacts = [HELM_CHART, EXTERNAL_ARTIFACT, ARTIFACT_GENERATOR];
        for kind in fleet.into_iter().chain(placement).chain(flux).chain(artifacts) {
            assert!(rows.iter().any(|row| served(row) == kind), "{kind:?}");
        }
    }
}
