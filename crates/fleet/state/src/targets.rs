//! A stored Cluster as placement reads it.

use std::sync::Arc;

use kogge_api::{ConditionStatus, condition, find_condition, fleet};
use kogge_model::well_known::LAST_APPLIED;
use kogge_placement::{Cluster, cluster::Taint, trust::Trust};

use super::kinds::LEAVING;

pub fn cluster(mut stored: fleet::Cluster) -> Cluster {
    stored.metadata.annotations.remove(LAST_APPLIED);
    let ready = find_condition(&stored.status.conditions, condition::READY);
    let apis = stored.status.api_enablements.iter().map(|group| {
        let kinds = group.resources.iter().map(|it| it.kind.clone());
        (group.group_version.clone(), kinds.collect())
    });
    let taint = |taint: &fleet::Taint| Taint {
        key: taint.key.clone(),
        value: taint.value.clone(),
        effect: taint.effect.clone(),
    };
    Cluster {
        apis: Some(Arc::new(apis.collect())).filter(|_| !stored.status.api_enablements.is_empty()),
        ready: ready.is_some_and(|it| it.status == ConditionStatus::True),
        deleting: stored.metadata.deletion_timestamp.is_some()
            || stored.spec.taints.iter().any(|it| it.key == LEAVING),
        trust: Trust::of(&stored),
        forbidden_by: None,
        zones: stored.spec.all_zones(),
        taints: stored.spec.taints.iter().map(taint).collect(),
        name: stored.metadata.name,
        labels: stored.metadata.labels,
        annotations: stored.metadata.annotations,
        endpoint: stored.spec.api_endpoint,
        provider: stored.spec.provider,
        region: stored.spec.region,
    }
}
