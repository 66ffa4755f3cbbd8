//! The TenantPolicies of one object. It must obey each of them, and each refusal names its policy.

use std::sync::Arc;

use kogge_api::tenant::TenantPolicy;
use kogge_model::{ObjectKey, glob, sources::AllowedSources, well_known::HELM_REVISION_PREFIX};

use crate::{Cluster, filter::matches, trust::Exclusion};

/// The default limits nothing.
#[derive(Clone, Debug, Default)]
pub struct Limits(pub Vec<Arc<TenantPolicy>>);

impl Limits {
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// The name of a policy that does not allow the cluster.
    pub fn forbidding(&self, cluster: &Cluster) -> Option<&str> {
        let forbids = |policy: &&Arc<TenantPolicy>| {
            policy.spec.clusters.as_ref().is_some_and(|it| !matches(it, cluster))
        };
        self.0.iter().find(forbids).map(|it| it.metadata.name.as_str())
    }

    pub fn cluster_refusal(&self, cluster: &Cluster) -> Option<String> {
        let policy = self.forbidding(cluster)?;
        Some(Exclusion::Forbidden(policy.to_owned()).describe(&cluster.name))
    }

    /// The hub cannot know which cluster a kubeconfig reaches.
    pub fn kubeconfig_refusal(&self) -> Option<String> {
        let policy = &self.0.iter().find(|it| it.spec.clusters.is_some())?.metadata.name;
        Some(format!(
            "TenantPolicy {policy} limits the clusters, so it does not allow spec.kubeConfig"
        ))
    }

    /// Sets [`Cluster::forbidden_by`], for a decision about the object.
    pub fn mark(&self, clusters: Arc<Vec<Cluster>>) -> Arc<Vec<Cluster>> {
        if clusters.iter().all(|it| self.forbidding(it).is_none()) {
            return clusters;
        }
        let marked = |cluster: &Cluster| Cluster {
            forbidden_by: self.forbidding(cluster).map(str::to_owned),
            ..cluster.clone()
        };
        Arc::new(clusters.iter().map(marked).collect())
    }

    pub fn kind_refusal(&self, key: &ObjectKey) -> Option<String> {
        // The hub repairs the objects that such a Secret lists, whatever their kinds are.
        let is_release = key.kind == "Secret" && key.name.starts_with(HELM_REVISION_PREFIX);
        let forbids = |policy: &&Arc<TenantPolicy>| {
            !policy.spec.allows_kind(&key.group, &key.kind)
                || is_release && policy.spec.limits_kinds()
        };
        let policy = &self.0.iter().find(forbids)?.metadata.name;
        let kind = match key.group.as_str() {
            _ if is_release => "Secrets of Helm".to_owned(),
            "" => format!("kind {}", key.kind),
            group => format!("kind {}.{group}", key.kind),
        };
        Some(format!("TenantPolicy {policy} does not allow the {kind}"))
    }

    /// `name` is a name in DNS, in lower case and without a final dot.
    pub fn name_refusal(&self, name: &str) -> Option<String> {
        let fits =
            |pattern: &String| glob::matches(pattern.to_lowercase().trim_end_matches('.'), name);
        let forbids = |policy: &&Arc<TenantPolicy>| {
            policy.spec.dns_names.as_ref().is_some_and(|all| !all.iter().any(fits))
        };
        let policy = &self.0.iter().find(forbids)?.metadata.name;
        Some(format!("TenantPolicy {policy} does not allow the name {name}"))
    }

    pub fn sources(&self) -> AllowedSources {
        let lists = self
            .0
            .iter()
            .filter_map(|it| Some((it.metadata.name.clone(), it.spec.sources.clone()?)));
        AllowedSources(lists.collect())
    }
}
