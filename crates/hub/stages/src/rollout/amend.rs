//! Writes the changes that are no revision into the stored revisions.
//!
//! A parent moves on to a commit that renders the same objects, so that its status and its dependents
//! follow Git. An unstaged Secret or ConfigMap changes in all revisions, so that no stage and no undo has
//! its old value. Afterwards the hub's objects differ from the newest revision only by real changes.

use std::collections::BTreeMap;

use kogge_api::{
    condition::READY,
    flux::{Artifact, InstanceStage},
    reason,
    rollout::{API_VERSION, Phase},
};
use kogge_client::Error;
use kogge_flux::{
    preview::commit_effect::{self, Comparison, Effect, Pins},
    stages,
};
use kogge_model::{ObjectKey, Resource, locks, object};
use kogge_state::{
    ahead::Ahead,
    rollouts::{
        Rollout,
        revision::{Revision, Version},
        storage,
    },
};
use serde_json::{Value, json};

use super::RolloutController;

/// The last comparison for each revision of a rollout's parents, with the digests that it was about.
pub(super) type Comparisons = BTreeMap<Compared, (Vec<String>, Comparison)>;

#[derive(PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Compared {
    pub rollout: ObjectKey,
    pub revision: u32,
    parent: ObjectKey,
}

/// The new versions of objects, by revision.
#[derive(Default)]
pub(super) struct Amendments {
    versions: BTreeMap<u32, BTreeMap<ObjectKey, Version>>,
    /// Clusters still run the undone revision, so it cannot get the next version of its chart yet.
    pub is_early: bool,
}

impl Amendments {
    pub fn is_empty(&self) -> bool {
        self.versions.is_empty()
    }
}

impl RolloutController {
    /// Also records the unstaged objects of the parents in `present`.
    pub(super) async fn amendments(&self, rollout: &Rollout, present: &mut Revision) -> Amendments {
        let mut found = Amendments::default();
        for (&number, revision) in &rollout.revisions {
            for (key, stored) in &revision.objects {
                let Some(now) = present.objects.get(key) else { continue };
                let next = if now.is_unstaged {
                    stored.differs_from(now).then(|| in_place_of(stored, now))
                } else if stored.kept_release.is_some() {
                    self.is_as_kept(key, [revision, present]).then(|| in_place_of(stored, now))
                } else {
                    let compared = Compared {
                        rollout: rollout.key.clone(),
                        revision: number,
                        parent: key.clone(),
                    };
                    self.with_later_sources(rollout, compared, present, &mut found).await
                };
                if let Some(next) = next {
                    found.versions.entry(number).or_default().insert(key.clone(), next);
                }
            }
        }
        found
    }

    /// Whether the present spec and chart of a HelmRelease give the release that a revision keeps.
    fn is_as_kept(&self, key: &ObjectKey, [revision, present]: [&Revision; 2]) -> bool {
        let [stored, now] = [revision, present].map(|it| &it.objects[key]);
        now.kept_release.is_none()
            && now.has_content_of(stored)
            && revision.overrides.candidates(key) == present.overrides.candidates(key)
            && stored
                .kept_release
                .as_ref()
                .is_some_and(|it| self.has_kept_chart(key, it) == Some(true))
    }

    /// The next version of a parent in a stored revision, if it has to change.
    async fn with_later_sources(
        &self,
        rollout: &Rollout,
        compared: Compared,
        present: &mut Revision,
        found: &mut Amendments,
    ) -> Option<Version> {
        let number = compared.revision;
        let key = compared.parent.clone();
        let revision = rollout.revision(number)?;
        let stored = &revision.objects[&key];
        let has_same_overrides =
            revision.overrides.candidates(&key) == present.overrides.candidates(&key);
        let now = present.objects.get_mut(&key)?;
        let later = later_pins(&stored.sources, &now.sources);
        if later == stored.sources {
            now.unstaged_objects.clone_from(&stored.unstaged_objects);
            return None;
        }
        // A cluster that is ahead of a restored hub waits for a new revision.
        let clusters = self.policies.clusters();
        let mut marks = clusters.iter().filter_map(|it| Ahead::stored(&self.hub, &it.name));
        if marks.any(|it| it.waits_for(&rollout.key)) {
            return None;
        }
        let comparison = self.compare(compared, [&stored.sources, &later]).await?;
        let effect = comparison.effect;
        now.unstaged_objects.clone_from(&comparison.unstaged);
        let status = &rollout.status;
        let is_undone = status.phase == Phase::Undone && number == status.revision;
        let renders_same = has_same_overrides
            && now.has_content_of(stored)
            && (effect == Effect::Nothing || effect == Effect::ChartVersion && is_undone);
        let mut next = stored.clone();
        next.unstaged_objects.clone_from(&comparison.unstaged);
        if renders_same && effect == Effect::ChartVersion && status.running().any(|it| it == number)
        {
            found.is_early = true;
            return None;
        } else if renders_same {
            next.sources = later;
            next.unstaged_sources.clear();
        } else if self.needs_later_unstaged(&key, number, stored, &later, &comparison).await {
            next.unstaged_sources = later;
        } else {
            return None;
        }
        Some(next)
    }

    /// Whether the instances of a revision have to take their unstaged objects from the `later` artifacts.
    /// They then build these too, so a commit that nobody has approved can make their build fail.
    async fn needs_later_unstaged(
        &self,
        parent: &ObjectKey,
        revision: u32,
        stored: &Version,
        later: &Pins,
        since_revision: &Comparison,
    ) -> bool {
        let Comparison { unstaged, unstaged_hashes: [old, new], has_failure, .. } = since_revision;
        if *has_failure || unstaged.is_empty() || *later == stored.unstaged_sources {
            return false;
        }
        if stored.unstaged_sources.is_empty() {
            return old != new;
        }
        // An object that has lost its mark would return to the content of the revision.
        if !unstaged.is_superset(&stored.unstaged_objects) {
            return false;
        }
        let fails = |instance: &Value| {
            InstanceStage::of(instance).is_some_and(|it| it.revision == revision)
                && object::condition(instance, READY)
                    .is_some_and(|it| it["reason"] == reason::BUILD_FAILED)
        };
        let clusters = self.policies.clusters();
        let mut instances =
            clusters.iter().flat_map(|it| stages::instances_on(&self.hub.cache, parent, &it.name));
        if instances.any(|it| fails(&it)) {
            return true;
        }
        let since_last = self.compare_again(parent, [&stored.unstaged_sources, later]).await;
        since_last.is_some_and(|it| it.unstaged_hashes[0] != it.unstaged_hashes[1])
    }

    async fn compare_again(&self, parent: &ObjectKey, pins: [&Pins; 2]) -> Option<Comparison> {
        let sources = self.sources.as_ref()?;
        let parent = self.hub.cache.value(parent)?;
        Some(Box::pin(commit_effect::compare(&sources.flux, &sources.git, &parent, pins)).await)
    }

    async fn compare(&self, compared: Compared, pins: [&Pins; 2]) -> Option<Comparison> {
        let digests: Vec<String> =
            pins.iter().flat_map(|it| it.values()).map(|it| it.digest.clone()).collect();
        // Only a change lasts. Without one, the next call may have further instances to compare.
        if let Some((known, comparison)) = locks::lock(&self.comparisons).get(&compared)
            && *known == digests
            && comparison.effect == Effect::Change
            && !comparison.has_failure
        {
            return Some(comparison.clone());
        }
        let comparison = self.compare_again(&compared.parent, pins).await?;
        locks::lock(&self.comparisons).insert(compared, (digests, comparison.clone()));
        Some(comparison)
    }

    /// Stores the revisions before the status, whose change lets the hub read them again.
    pub(super) async fn amend(&self, rollout: &Rollout, found: Amendments) -> Result<(), Error> {
        let Rollout { key, status, .. } = rollout;
        for (number, versions) in found.versions {
            let amended = rollout.revisions[&number].amended(versions);
            for secret in storage::next_edition(&self.hub.cache, key, number, &amended) {
                let written = self.hub.client.create(&Resource::secrets(), &secret).await?;
                self.hub.revisions.reached(&written).await;
            }
        }
        let patch = json!({"amendments": status.amendments.wrapping_add(1)});
        if let Some(written) = self.hub.patch_status(API_VERSION, key, &patch).await? {
            self.hub.revisions.reached(&written).await;
        }
        Ok(())
    }
}

/// The present version of an object, with the role that it has in a stored revision.
fn in_place_of(stored: &Version, present: &Version) -> Version {
    let mut next = present.clone();
    next.is_new = stored.is_new;
    next.is_dependency = stored.is_dependency;
    next
}

/// The present artifacts of the sources that a revision has.
fn later_pins(stored: &Pins, present: &Pins) -> Pins {
    let later = |(id, artifact): (&String, &Artifact)| {
        let is_other =
            |it: &&Artifact| it.revision != artifact.revision || it.digest != artifact.digest;
        (id.clone(), present.get(id).filter(is_other).unwrap_or(artifact).clone())
    };
    stored.iter().map(later).collect()
}
