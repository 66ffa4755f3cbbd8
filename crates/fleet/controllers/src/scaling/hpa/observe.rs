//! Finds the clusters of a FederatedHPA's target, and reads them all at the same time.

use futures::future::join_all;
use kogge_api::{Condition, condition, scaling::FederatedHpa, work::BindingSpec};
use kogge_model::{ObjectKey, command, object};
use kogge_state::{context::Context, quotas::HELD, templates};
use serde_json::Value;

use super::{
    proposal::{Share, Workload},
    read::Query,
};
use crate::scaling::target;

const INVALID_SELECTOR: &str = "InvalidSelector";

/// The condition that prevents any scaling.
pub(super) fn obstacle(kind: &str, reason: &str, message: impl Into<String>) -> Condition {
    Condition::new(kind, false, reason, message.into())
}

/// The replicas of a Scale or a manifest.
pub(super) fn replicas(object: &Value) -> Option<u32> {
    object::number(object, "/spec/replicas")?.try_into().ok()
}

pub(super) async fn workload(
    hub: &Context,
    hpa: &FederatedHpa,
    template: &ObjectKey,
    scale: &Value,
) -> Result<Workload, Condition> {
    let current = replicas(scale).unwrap_or(0);
    if current == 0 {
        return Ok(Workload { replicas: 0, placed: 0, shares: Vec::new() });
    }
    let (binding, is_held) = binding(hub, template)?;
    let selector = object::text(scale, "/status/selector");
    if selector.is_empty() {
        let message = "the scale subresource of the target has no selector";
        return Err(obstacle(condition::SCALING_ACTIVE, INVALID_SELECTOR, message));
    }
    let resource = &|version: &str, kind: &str| target::resource(hub, version, kind);
    let query =
        Query { namespace: &template.namespace, selector, metrics: &hpa.spec.metrics, resource };
    let is_divided = templates::is_divided(&binding);
    let mut shares = Vec::new();
    let mut placed = 0_u32;
    for cluster in &binding.clusters {
        let assigned = if is_divided || is_held { cluster.replicas.unwrap_or(0) } else { current };
        placed = if is_divided { placed.saturating_add(assigned) } else { placed.max(assigned) };
        shares.push(share(hub, &query, template, &cluster.name, assigned));
    }
    let shares = join_all(shares).await.into_iter().flatten().collect();
    Ok(Workload { replicas: current, placed, shares })
}

/// Returns the spec, and whether a quota holds the template at its placed size.
#[expect(clippy::result_large_err, reason = "its caller returns the same error")]
fn binding(hub: &Context, template: &ObjectKey) -> Result<(BindingSpec, bool), Condition> {
    let stored = hub.cache.binding(template);
    let is_held = stored.as_ref().is_some_and(|it| it.metadata.annotations.contains_key(HELD));
    let reason = match stored {
        Some(binding) if !binding.spec.clusters.is_empty() => return Ok((binding.spec, is_held)),
        Some(_) => "FailedGetTargetClusters",
        None => "FailedGetBinding",
    };
    Err(obstacle(
        condition::ABLE_TO_SCALE,
        reason,
        format!("the target runs nowhere; run: {run}", run = command!("kogge why {}", template)),
    ))
}

/// `None` if the cluster should run no pods.
async fn share(
    hub: &Context,
    query: &Query<'_>,
    template: &ObjectKey,
    cluster: &str,
    assigned: u32,
) -> Option<Share> {
    let overridden = hub.works.overridden(cluster, template);
    let own = overridden.iter().find(|it| it.work.key == *template);
    let own = own.and_then(|it| replicas(&serde_json::from_slice(&it.work.manifest).ok()?));
    let replicas = own.unwrap_or(assigned);
    let reading = match hub.apis.get(cluster) {
        _ if replicas == 0 => return None,
        _ if hub.works.is_autoscaled(cluster, template) => Err(format!(
            "cluster {cluster} sets the replicas itself; remove the target's \
             HorizontalPodAutoscaler or its label retain-replicas"
        )),
        Some(api) => query.read(&api).await,
        None => Err(format!("cluster {cluster} is not connected")),
    };
    Some(Share { replicas, reading })
}
