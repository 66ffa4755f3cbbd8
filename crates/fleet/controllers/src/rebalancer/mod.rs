//! Passes the request of a WorkloadRebalancer on to the bindings of its workloads.
//!
//! The placement controller then places them again. [`decide`] holds the rules, and this file reads
//! and writes around them.

mod decide;

use kogge_api::{
    rebalancer::{API_VERSION, GROUP, KIND, WorkloadRebalancer},
    work::ObjectReference,
};
use kogge_client::{DeleteOptions, Error};
use kogge_engine::{
    cache::Changed,
    runner::{Controller, Requeue},
};
use kogge_model::{ObjectKey, object::group_of};
use kogge_state::{context::Shared, writes::ignore_not_found};
use serde_json::json;

use self::decide::{Effect, Observed, decide};

pub struct RebalancerController {
    hub: Shared,
}

impl RebalancerController {
    pub fn new(hub: Shared) -> Self {
        Self { hub }
    }

    fn observe(&self, key: &ObjectKey) -> Option<Observed> {
        let cache = &self.hub.cache;
        let rebalancer: WorkloadRebalancer = cache.read(key)?;
        let triggered = |workload: &ObjectReference| {
            let binding = cache.binding(&template_key(workload))?;
            Some((workload.clone(), binding.spec.reschedule_triggered_at))
        };
        let triggered = rebalancer.spec.workloads.iter().filter_map(triggered).collect();
        Some(Observed { rebalancer, triggered, now: (self.hub.now)() })
    }

    /// Returns after the cache has received a written object, so that the next run finds it.
    async fn apply(&self, seen: &Observed, effect: Effect) -> Result<(), Error> {
        let client = &self.hub.client;
        let metadata = &seen.rebalancer.metadata;
        let rebalancers = self.hub.resource(API_VERSION, KIND).await?;
        let written = match effect {
            Effect::Trigger { workload, at } => {
                let key = self.hub.cache.binding_key(&template_key(&workload));
                let resource = self.hub.resource("work.karmada.io/v1alpha2", &key.kind).await?;
                let patch = json!({"spec": {"rescheduleTriggeredAt": at}});
                client.merge(&resource, &key.namespace, &key.name, None, &patch).await?
            }
            Effect::WriteStatus(status) => {
                // A new rebalancer of the same name must not get these results.
                let version = json!({"resourceVersion": metadata.resource_version});
                let patch = json!({"metadata": version, "status": status});
                client.merge(&rebalancers, "", &metadata.name, Some("status"), &patch).await?
            }
            Effect::Delete => {
                let options =
                    DeleteOptions { uid: Some(metadata.uid.clone()), ..DeleteOptions::default() };
                return ignore_not_found(
                    client.delete(&rebalancers, "", &metadata.name, &options).await,
                );
            }
        };
        self.hub.revisions.reached(&written).await;
        Ok(())
    }
}

impl Controller for RebalancerController {
    const NAME: &'static str = "rebalancer";
    const PAUSED_IN_RECOVERY: bool = true;
    /// Two rebalancers may name the same workload, and the later time must win.
    const CONCURRENCY: usize = 1;

    fn affected_keys(&self, change: &Changed) -> Vec<ObjectKey> {
        let key = &change.key;
        if key.group == GROUP && key.kind == KIND { vec![key.clone()] } else { Vec::new() }
    }

    async fn reconcile(&self, key: &ObjectKey) -> Result<Requeue, Error> {
        let Some(seen) = self.observe(key) else { return Ok(None) };
        let plan = decide(&seen);
        for effect in plan.effects {
            self.apply(&seen, effect).await?;
        }
        Ok(plan.requeue)
    }
}

fn template_key(workload: &ObjectReference) -> ObjectKey {
    let group = group_of(&workload.api_version);
    ObjectKey::new(group, &workload.kind, &workload.namespace, &workload.name)
}
