//! The resources of a backup, by one of Velero's two sets of filters.

use super::NameFilter;
use crate::{ApiResource, BackupSpec, resources::NAMESPACES};

#[derive(Debug, Clone)]
pub(super) enum Scope {
    /// `includedResources`, `excludedResources` and `includeClusterResources`.
    Unscoped { resources: NameFilter, cluster_resources: Option<bool> },
    /// The four scoped lists, which also apply if no filter is set.
    Scoped { cluster: NameFilter, namespaced: NameFilter },
}

impl Scope {
    pub fn new(spec: &BackupSpec, known: &[ApiResource]) -> Self {
        if spec.has_unscoped_filters() {
            let resources =
                NameFilter::of_resources(&spec.included_resources, &spec.excluded_resources, known);
            return Self::Unscoped { resources, cluster_resources: spec.include_cluster_resources };
        }
        let filter = |(included, excluded), namespaced| {
            let of_scope = known.iter().filter(|it| it.namespaced == namespaced);
            NameFilter::of_resources(included, excluded, of_scope)
        };
        let [cluster, namespaced] = spec.scoped_lists();
        Self::Scoped { cluster: filter(cluster, false), namespaced: filter(namespaced, true) }
    }

    /// Whether the backup lists a resource. By default, a backup of some namespaces lists no
    /// resource of the cluster's scope but the Namespaces.
    pub fn lists(&self, resource: &ApiResource, has_all_namespaces: bool) -> bool {
        let id = resource.id();
        match self {
            Self::Unscoped { resources, cluster_resources } => {
                let default = has_all_namespaces || id == NAMESPACES;
                resources.selects(&id)
                    && (resource.namespaced || cluster_resources.unwrap_or(default))
            }
            Self::Scoped { namespaced, .. } if resource.namespaced => namespaced.selects(&id),
            Self::Scoped { cluster, namespaced } => {
                let is_whole = has_all_namespaces && cluster.is_empty() && namespaced.selects_all();
                !cluster.excludes(&id) && (is_whole || cluster.includes(&id) || id == NAMESPACES)
            }
        }
    }

    /// Whether the backup takes an object of a resource because a saved object needs it.
    pub fn admits(&self, resource: &ApiResource) -> bool {
        if resource.namespaced {
            return self.lists(resource, false);
        }
        let id = resource.id();
        match self {
            Self::Unscoped { resources, cluster_resources: None } => resources.selects(&id),
            Self::Unscoped { resources, cluster_resources: Some(wanted) } => {
                *wanted && !resources.excludes(&id)
            }
            Self::Scoped { cluster, .. } => !cluster.excludes(&id),
        }
    }

    /// Returns a warning for each name that means no resource.
    pub fn warnings(&self) -> Vec<String> {
        let filters = match self {
            Self::Unscoped { resources, .. } => vec![(resources, "")],
            Self::Scoped { cluster, namespaced } => {
                vec![(cluster, "cluster-scoped "), (namespaced, "namespaced ")]
            }
        };
        let mut warnings = Vec::new();
        for (filter, scope) in filters {
            let warning = |name| format!("the source has no {scope}resource {name:?}");
            warnings.extend(filter.unresolved().iter().map(warning));
        }
        warnings
    }
}
