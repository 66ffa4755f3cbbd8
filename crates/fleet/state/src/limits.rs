//! Finds the changes after which TenantPolicies decide otherwise.

use std::sync::Arc;

use kogge_api::tenant::{KIND, TenantPolicy};
use kogge_engine::cache::{Changed, Object};
use kogge_placement::{Cluster, tenants::Limits};

use crate::{context::Shared, kinds::is_cluster, policies};

/// Whether a change may give a namespace other policies, or a policy other clusters.
pub fn may_change_limits(change: &Changed) -> bool {
    (change.key.is_namespace() || is_cluster(&change.key)) && !change.is_status_only()
}

/// Whether the policies decide otherwise about any object after a change. `clusters` has the cluster
/// before and after it.
pub fn changes_limits(hub: &Shared, change: &Changed, clusters: [Option<&Cluster>; 2]) -> bool {
    if KIND.matches(&change.key) {
        return !change.is_status_only();
    }
    if !may_change_limits(change) {
        return false;
    }
    let differs = |policy: Arc<TenantPolicy>| match (clusters, &change.previous, &change.object) {
        ([Some(before), Some(now)], ..) => {
            let limits = Limits(vec![policy]);
            limits.forbidding(before) != limits.forbidding(now)
        }
        (_, Some(before), Some(now)) if change.key.is_namespace() => {
            let selects =
                |it: &Object| policy.spec.selects(&change.key.name, &policies::labels(&it.value()));
            selects(before) != selects(now)
        }
        _ => false,
    };
    hub.cache.shared_all(KIND).into_iter().any(differs)
}
