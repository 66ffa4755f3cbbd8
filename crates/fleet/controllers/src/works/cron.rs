//! A CronJob that moves is active on one cluster at a time.
//!
//! Its old copies are suspended. The new ones are suspended until no old one can have a Job. They
//! exist meanwhile, so that they make up for the last run that they have missed.

use kogge_api::work::BindingSpec;
use kogge_model::ObjectKey;
use kogge_state::works::{desired::DesiredObjects, render};
use serde_json::Value;

use super::WorksController;
use crate::copies::{has_arrived, is_at_rest, is_cron_job};

impl WorksController {
    /// The clusters of `binding` include its surplus.
    pub(super) fn suspend_moving_cron_job(
        &self,
        key: &ObjectKey,
        binding: &BindingSpec,
        wanted: &mut DesiredObjects,
    ) {
        if !is_cron_job(key) {
            return;
        }
        let surplus = binding.surplus.iter().map(|it| &it.name);
        let old: Vec<&String> = binding.old_copies().chain(surplus).collect();
        let waits =
            old.iter().any(|it| self.answers(it) && !is_at_rest(&self.hub, &self.reports, key, it));
        wanted.awaits_old_copy |= waits || !binding.surplus.is_empty();
        // The old copies stay active while a freeze or a stage keeps a new one away.
        let lacks_it =
            |name: &String| !old.contains(&name) && !has_arrived(&self.reports, key, name);
        let is_withheld = self.hub.works.staging(key).is_some_and(|staging| {
            staging.copies.iter().any(|(name, copy)| {
                copy.waits.is_some() && binding.is_placed_on(name) && lacks_it(name)
            })
        });
        let had_it = |name: &String| {
            binding
                .graceful_eviction_tasks
                .iter()
                .any(|it| it.clusters_before_failover.contains(name))
        };
        for (cluster, works) in &mut wanted.by_cluster {
            let is_suspended = if is_withheld {
                waits && lacks_it(cluster)
            } else {
                old.contains(&cluster) || waits && !had_it(cluster)
            };
            for work in works.iter_mut().filter(|it| is_suspended && it.key == *key) {
                let mut copy: Value = serde_json::from_slice(&work.manifest).unwrap_or_default();
                copy["spec"]["suspend"] = true.into();
                *work = render::work(&copy, work.mode, work.handling.clone());
            }
        }
    }
}
