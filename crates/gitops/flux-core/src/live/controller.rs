//! Sends the watchlists of instances to their agents, and writes the health that these report.

use std::time::Duration;

use kogge_api::{
    Condition, condition, find_condition,
    fleet::Cluster,
    flux::{INSTANCE_HOME, Instance, LiveHealth},
    kind::{CLUSTER, HELM_RELEASE, KUSTOMIZATION},
};
use kogge_client::Error;
use kogge_engine::{
    cache::{Changed, Object},
    runner::{Controller, Requeue},
};
use kogge_model::{ObjectKey, locks, object};
use kogge_owners::{lineage, owner::Owner};
use kogge_sync::live::Sight;
use serde_json::json;

use super::{AFTER_START, summary::as_result, watchlist, with_health};
use crate::context::Shared;

/// The time until the hub looks again at an instance without a report. Its agent may be an old one.
const WHILE_PENDING: Duration = Duration::from_secs(10);

/// The hub enqueues an instance for each report about it.
pub struct LiveController(pub Shared);

impl LiveController {
    fn instances(&self, suffix: &str) -> Vec<ObjectKey> {
        let is_instance = |_: &str, name: &str| name.ends_with(suffix) && name.contains('.');
        let all = [KUSTOMIZATION, HELM_RELEASE]
            .map(|kind| self.0.cache.select(kind.group, kind.name, is_instance));
        all.into_iter().flatten().map(|(key, _)| key).collect()
    }
}

impl Controller for LiveController {
    const NAME: &'static str = "instance-health";
    const DEBOUNCE: Duration = Duration::from_millis(200);
    const PAUSED_IN_RECOVERY: bool = true;

    fn affected_keys(&self, change: &Changed) -> Vec<ObjectKey> {
        let Changed { key, object, previous, .. } = change;
        if CLUSTER.matches(key) && is_ready(object.as_ref()) != is_ready(previous.as_ref()) {
            return self.instances(&Instance::name_on_hub("", &key.name));
        }
        if *key == kogge_health::config_map() {
            return self.instances("");
        }
        let is_owner = KUSTOMIZATION.matches(key) || HELM_RELEASE.matches(key);
        let last = object.as_ref().or(previous.as_ref());
        let instance = last.filter(|it| is_owner && it.mentions(INSTANCE_HOME));
        let Some(now) = instance.and_then(|_| change.last_value()) else { return Vec::new() };
        let before = change.previous_value().filter(|_| object.is_some());
        let has_new_health = before.is_none_or(|it| {
            LiveHealth::of(it) != LiveHealth::of(now) || as_result(it) != as_result(now)
        });
        let above = lineage::parent_of(now).or_else(|| lineage::writers(&self.0.cache, now).next());
        above.filter(|_| has_new_health).into_iter().chain([key.clone()]).collect()
    }

    async fn reconcile(&self, key: &ObjectKey) -> Result<Requeue, Error> {
        let hub = &self.0;
        let owner = Owner::find(&hub.cache, key).filter(|_| !hub.is_left_to_clusters(key));
        let instance = owner.as_ref().filter(|owner| owner.instance().is_some());
        if let Some((_, cluster)) = key.name.rsplit_once('.') {
            hub.fleet.watch(cluster, key, instance.map(|it| watchlist::of(&hub.cache, it)));
        }
        // The first status comes from the owner's own controller.
        let Some(Owner { stored, .. }) = owner.filter(|owner| !owner.status.conditions.is_empty())
        else {
            locks::lock(&hub.announced).remove(key);
            return Ok(None);
        };
        let status = with_health(hub, &stored, stored["status"].clone());
        if status != stored["status"] {
            // A run's own status must not be overwritten. Its write enqueues the owner again.
            let patch = json!({"metadata": {"resourceVersion": object::resource_version(&stored)},
                "status": {"conditions": status["conditions"], "workloads": status["workloads"]}});
            let resource = hub.resource(object::text(&stored, "/apiVersion"), &key.kind).await?;
            match hub
                .client
                .with_receipts()
                .merge(&resource, &key.namespace, &key.name, Some("status"), &patch)
                .await
            {
                Ok(written) => hub.revisions.reached(&written).await,
                Err(error) if error.is_conflict() => return Ok(Some(Self::DEBOUNCE)),
                Err(error) if error.is_not_found() => return Ok(None),
                Err(error) => return Err(error),
            }
        }
        let has_just_started = hub.clients.started.elapsed() < AFTER_START;
        let is_waiting = Instance::of(&stored).is_some_and(|instance| {
            has_just_started || matches!(hub.fleet.sight(instance.cluster, key), Sight::NoReport)
        });
        Ok(is_waiting.then_some(WHILE_PENDING))
    }
}

fn is_ready(cluster: Option<&Object>) -> Option<bool> {
    let cluster = cluster?.shared::<Cluster>()?;
    Some(
        find_condition(&cluster.status.conditions, condition::READY)
            .is_some_and(Condition::is_true),
    )
}
