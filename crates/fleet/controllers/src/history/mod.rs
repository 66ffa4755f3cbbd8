//! Stores the revisions of Deployments, StatefulSets and DaemonSets, for `kubectl rollout history`
//! and `kubectl rollout undo`.
//!
//! Revisions stay on the hub, and the garbage collector deletes them with their workload. Reading
//! order: `revision` has their form, [`decide`] holds the rules, this file reads and writes around
//! them.

mod decide;
mod revision;
#[cfg(test)]
mod tests;

use kogge_client::{DeleteOptions, Error};
use kogge_engine::{
    cache::{Cache, Changed, Object},
    runner::{Controller, Requeue},
};
use kogge_model::{ObjectKey, well_known::DEPLOYMENT_REVISION};
use kogge_state::{context::Shared, policies::Policies, quotas::usage};
use kogge_sync::strip::INTERNAL_MANAGER;
use serde_json::{Value, json};

use self::decide::{Effect, Observed, decide};

pub struct HistoryController {
    hub: Shared,
    policies: Policies,
}

impl HistoryController {
    pub fn new(hub: Shared, policies: Policies) -> Self {
        Self { hub, policies }
    }

    /// `None` if the workload is gone, or its namespace accepts no new objects.
    fn observe(&self, key: &ObjectKey) -> Option<Observed> {
        let cache = &self.hub.cache;
        let namespace = cache.get(&ObjectKey::new("", "Namespace", "", &key.namespace))?;
        let candidates = candidates(cache, key);
        // The workload is read last. So revisions that its deletion has orphaned are never seen
        // together with a workload that could adopt them again.
        let workload = cache.value(key).filter(|_| !namespace.is_deleting())?;
        let is_limited = self.policies.quotas().is_limited(&key.namespace);
        let binding = if is_limited { cache.binding(key) } else { None };
        let admitted = binding.map(|it| usage::of_pod(&it.spec));
        Some(Observed { workload, candidates, admitted })
    }

    /// Returns after the cache has received a written object, so that the next run finds it.
    async fn apply(&self, key: &ObjectKey, effect: Effect) -> Result<(), Error> {
        let client = self.hub.client.with_receipts();
        let revisions = self.hub.resource("apps/v1", revision::kind(&key.kind)).await?;
        let written = match effect {
            Effect::Create(revision) => client.create(&revisions, &revision).await?,
            Effect::Update(revision) => client.update(&revisions, &revision).await?,
            Effect::Delete { name } => {
                let options = DeleteOptions::default();
                return client.delete(&revisions, &key.namespace, &name, &options).await;
            }
            Effect::Annotate { number } => {
                let workloads = self.hub.resource("apps/v1", &key.kind).await?;
                let patch = json!({"metadata": {"name": key.name, "namespace": key.namespace,
                    "annotations": {DEPLOYMENT_REVISION: number.to_string()}}});
                client.merge_as(&workloads, &patch, INTERNAL_MANAGER).await?
            }
        };
        self.hub.revisions.reached(&written).await;
        Ok(())
    }
}

impl Controller for HistoryController {
    const NAME: &'static str = "history";

    fn affected_keys(&self, change: &Changed) -> Vec<ObjectKey> {
        let key = &change.key;
        if revision::has_history(key) {
            let is_affected = !change.is_status_only() || lacks_number(change);
            return if is_affected { vec![key.clone()] } else { Vec::new() };
        }
        if key.group != "apps" {
            return Vec::new();
        }
        // A new revision affects nothing, since this controller has created it.
        change.previous.iter().filter_map(|it| revision::workload_of(&it.value())).collect()
    }

    async fn reconcile(&self, key: &ObjectKey) -> Result<Requeue, Error> {
        self.hub.works.await_first_delivery().await;
        let Some(seen) = self.observe(key) else { return Ok(None) };
        for effect in decide(&seen) {
            match self.apply(key, effect).await {
                // The object was deleted meanwhile, which causes another run.
                Err(error) if error.is_not_found() => break,
                applied => applied?,
            }
        }
        Ok(None)
    }
}

/// The revisions with a name that fits a workload.
fn candidates(cache: &Cache, key: &ObjectKey) -> Vec<Value> {
    let prefix = revision::prefix(&key.name);
    let length = prefix.len() + revision::HASH_LENGTH;
    let first = ObjectKey::new("apps", revision::kind(&key.kind), &key.namespace, &prefix);
    cache.with_prefix(&first, |name| name.len() == length).iter().map(Object::value).collect()
}

/// The stored pod templates of a workload, oldest first.
pub(crate) fn pod_templates(cache: &Cache, workload: &Value) -> Vec<Value> {
    let mut all = candidates(cache, &ObjectKey::of(workload));
    all.retain(|it| revision::belongs_to(it, workload));
    all.sort_by_key(revision::number);
    all.iter().map(revision::template).collect()
}

/// Whether a Deployment has no revision annotation, as after `kubectl replace`. Searching the bytes
/// avoids parsing it at each change of its status.
fn lacks_number(change: &Changed) -> bool {
    let text = || str::from_utf8(&change.object.as_ref()?.bytes).ok();
    change.key.kind == "Deployment" && text().is_some_and(|it| !it.contains(DEPLOYMENT_REVISION))
}
