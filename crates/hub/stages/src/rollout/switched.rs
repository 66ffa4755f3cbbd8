//! Gives a parent that comes from templates its first version in the rollout: the one that its clusters run.
//!
//! So each cluster gets its instance at once, and any newer change is an ordinary revision. A Kustomization's version
//! has the commit of its templates. A HelmRelease's spec and chart may have moved on, so its version names Helm's
//! revision until the instances are known to have the same chart.

use kogge_api::flux::KeptRelease;
use kogge_flux::{is_as_requested, stages};
use kogge_model::ObjectKey;
use kogge_owners::switch;
use kogge_state::rollouts::revision::Version;
use serde_json::Value;

use super::RolloutController;
use crate::fleet::FluxFleet;

impl RolloutController {
    /// The version of an owner in its switch, which no change reaches. `known` is that of the newest revision.
    pub(super) fn version_in_switch(
        &self,
        owner: &Value,
        known: Option<&Version>,
    ) -> Option<Version> {
        let cache = &self.hub.cache;
        let switch = switch::running(cache, &ObjectKey::of(owner))?;
        known.cloned().or_else(|| {
            let mut version = Version::of(stages::content(owner));
            if switch.release.is_none() {
                version.sources = stages::sources(cache, owner);
            }
            version.kept_release = switch.release;
            is_as_requested(&FluxFleet::of(&self.state()), cache, owner).then_some(version)
        })
    }

    /// Whether the instances have the chart of a kept release. `None` until each has built its own.
    pub(super) fn has_kept_chart(&self, parent: &ObjectKey, kept: &KeptRelease) -> Option<bool> {
        if kept.chart_digest.is_empty() {
            return Some(false);
        }
        let cache = &self.hub.cache;
        let instances = stages::instances(cache, parent);
        let digests: Option<Vec<_>> =
            instances.iter().map(|it| stages::source_digest(cache, it)).collect();
        Some(digests.filter(|it| !it.is_empty())?.iter().all(|it| *it == kept.chart_digest))
    }
}
