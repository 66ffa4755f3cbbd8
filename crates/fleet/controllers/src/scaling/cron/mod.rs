//! Runs the rules of CronFederatedHPAs. [`decide`] holds the rules of time.
//!
//! The next time of each rule is in the status, so a restart of the hub loses no execution.

mod decide;
#[cfg(test)]
mod tests;

use kogge_api::scaling::{CRON_KIND, CronFederatedHpa};
use kogge_client::Error;
use kogge_engine::{
    cache::Changed,
    events::Event,
    runner::{Controller, Requeue},
};
use kogge_model::ObjectKey;
use kogge_state::context::Shared;
use serde_json::{Value, json};

use self::decide::{Plan, decide};
use super::{active, changed_key, target::Target, write_status};

const SCALE_FAILED: &str = "ScaleFailed";

pub struct CronController {
    hub: Shared,
}

impl CronController {
    pub fn new(hub: Shared) -> Self {
        Self { hub }
    }

    /// Changes the target. Returns the reason if that is not possible.
    async fn apply(&self, stored: &Value, plan: &Plan<'_>) -> Result<Option<String>, Error> {
        let Some(change) = plan.change() else { return Ok(None) };
        let CronFederatedHpa { metadata, spec, .. } = plan.cron;
        let target = match Target::find(&self.hub, &metadata.namespace, &spec.scale_target_ref) {
            Ok(target) => target,
            Err(why) => return Ok(Some(why)),
        };
        // A rule fires once, so a fault that may pass is retried, and is no failed execution.
        let result = target.patch(&json!({"spec": change.spec})).await;
        let result = result.inspect_err(|error| target.record_retry(stored, error))?;
        Ok(result.map(|()| target.record_rescale(stored, change.message)).err())
    }
}

impl Controller for CronController {
    const NAME: &'static str = "cron-hpa";
    const PAUSED_IN_RECOVERY: bool = true;

    fn affected_keys(&self, change: &Changed) -> Vec<ObjectKey> {
        changed_key(change, CRON_KIND)
    }

    async fn reconcile(&self, key: &ObjectKey) -> Result<Requeue, Error> {
        let Some(stored) = self.hub.cache.value(key) else { return Ok(None) };
        let Some(cron) = active::<CronFederatedHpa>(&self.hub, &stored) else { return Ok(None) };
        let plan = decide(&cron, (self.hub.now)());
        let failure = self.apply(&stored, &plan).await?;
        write_status(&self.hub, key, &json!(plan.status(failure.as_deref()))).await?;
        if let Some(why) = failure {
            self.hub.events.record(Event::about(&stored, true, SCALE_FAILED, why));
        }
        Ok(plan.requeue())
    }
}
