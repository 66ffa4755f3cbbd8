//! The health gate: rates the newest revision on the clusters of each stage.

use std::collections::BTreeMap;

use kogge_api::{condition, reason, work::APPLICATION_FAILURE};
use kogge_flux::stages::{self, Health};
use kogge_model::{ObjectKey, object};
use kogge_placement::{Cluster, instances};
use kogge_state::{
    ahead::Ahead,
    policies::is_parent_kind,
    rollouts::{Rollout, revision::Revision},
};
use kogge_sync::pod::runs_once;
use serde_json::Value;

use super::RolloutController;
use crate::{
    fleet::FluxFleet,
    rating::{Gate, Rating, rate},
};

/// The gates of the first stages, as far as they have the newest revision. `stages` has their clusters.
pub(super) fn of_stages(
    rollout: &Rollout,
    stages: &[Vec<&Cluster>],
    rated: &BTreeMap<String, Gate>,
) -> Vec<Gate> {
    let status = &rollout.status;
    let reached =
        rollout.spec.stages.iter().take_while(|it| status.revision_of(&it.name) == status.revision);
    let worst = |clusters: &Vec<&Cluster>| {
        clusters.iter().filter_map(|it| rated.get(&it.name)).max().cloned().unwrap_or_default()
    };
    stages.iter().take(reached.count()).map(worst).collect()
}

impl RolloutController {
    /// Rates each cluster that has the newest revision.
    pub(super) fn rate_clusters(&self, rollout: &Rollout) -> BTreeMap<String, Gate> {
        let status = &rollout.status;
        let Some(newest) = rollout.revision(status.revision) else { return BTreeMap::new() };
        let is_placed = |it: &&ObjectKey| self.hub.cache.stored_binding(it).is_some();
        let stable = rollout.revision(status.stable_revision).into_iter();
        let deleted =
            stable.flat_map(|it| it.objects.keys()).filter(|it| self.hub.cache.get(it).is_none());
        let mut templates: Vec<_> =
            newest.objects.keys().chain(deleted).filter(is_placed).collect();
        // The result of a Job says nothing about the revisions after its own.
        templates.retain(|key| !runs_once(key) || starts_job(rollout, newest, key));
        let parents = self.parents_in(newest);
        let stable = rollout.revision(status.stable_revision);
        let mut removed = stable.map(|it| self.parents_in(it)).unwrap_or_default();
        removed.retain(|it| {
            object::is_deleting(it) && !newest.objects.contains_key(&ObjectKey::of(it))
        });
        let fleet = FluxFleet::of(&self.state());
        let of_cluster = |cluster: &Cluster| {
            let instances = parents.iter().map(|parent| {
                let key = ObjectKey::of(parent);
                let health =
                    stages::health(&fleet, &self.hub.cache, &key, &cluster.name, status.revision);
                self.rate_parent(parent, cluster, health)
            });
            let copies = templates
                .iter()
                .map(|it| self.rate_template(rollout, it, cluster, status.revision));
            let removals = removed.iter().map(|it| self.rate_removal(it, cluster));
            let all = copies.chain(instances).chain(removals);
            (cluster.name.clone(), all.max().unwrap_or_default())
        };
        let clusters = self.policies.clusters();
        clusters
            .iter()
            .filter(|it| rollout.revision_on(it) == Some(status.revision))
            .map(of_cluster)
            .collect()
    }

    /// The hub's present version of the parents in a revision.
    pub(super) fn parents_in(&self, revision: &Revision) -> Vec<Value> {
        let keys = revision.objects.keys().filter(|it| is_parent_kind(&it.group, &it.kind));
        keys.filter_map(|it| self.hub.cache.value(it)).filter(stages::may_run).collect()
    }

    /// Rates a cluster that has to lose a parent. The absence has to soak as well.
    fn rate_removal(&self, parent: &Value, cluster: &Cluster) -> Gate {
        let key = ObjectKey::of(parent);
        let health = match stages::removal(&self.hub.cache, &key, &cluster.name) {
            Some(why) => Some(Health::Waiting(why)),
            None if self.selects(parent, cluster) => Some(Health::Ready),
            None => None,
        };
        self.rate_parent(parent, cluster, health)
    }

    fn selects(&self, parent: &Value, cluster: &Cluster) -> bool {
        let policy = self.policies.select_for_instances(parent);
        policy.is_some_and(|it| instances::selects(&it, cluster, false))
    }

    pub(super) fn rate_parent(
        &self,
        parent: &Value,
        cluster: &Cluster,
        health: Option<Health>,
    ) -> Gate {
        let key = ObjectKey::of(parent);
        let name = &cluster.name;
        let is_forbidden = self.hub.tenants.limits_of(parent).forbidding(cluster).is_some();
        if is_forbidden || health.is_none() && !self.selects(parent, cluster) {
            return Gate::default();
        }
        match health {
            _ if cluster.is_dead() => {
                Gate::new(Rating::Skipped, &format!("cluster {name} is dead"))
            }
            _ if !cluster.ready => {
                Gate::new(Rating::Silent, &format!("cluster {name} is not ready"))
            }
            Some(Health::Suspended) => {
                Gate::new(Rating::Skipped, "it is suspended").about(&key, name)
            }
            Some(Health::Ready) => Gate::new(Rating::Healthy, ""),
            Some(Health::Unjudged(why)) => Gate::new(Rating::Unjudged, &why),
            // A restore stops workloads, which is no fault of the revision.
            _ if let Some(why) = self.hub.pause_of(name, |_| true) => {
                Gate::new(Rating::Silent, &why)
            }
            Some(Health::Unreported(why)) => Gate::new(Rating::Unknown, &why),
            Some(Health::Unready(why)) => Gate::new(Rating::Unhealthy, &why),
            Some(Health::WithoutArtifact(why)) => {
                Gate { is_external: true, ..Gate::new(Rating::Unhealthy, &why) }
            }
            Some(Health::Busy(why)) => Gate::new(Rating::Busy, &why),
            Some(Health::Stalled(why)) => Gate::new(Rating::Failed, &why),
            // Only the parent has the reason why an instance cannot be written.
            waiting => match (object::condition(parent, condition::READY), waiting) {
                (Some(ready), _) if ready["reason"] == reason::INSTANCE_NOT_WRITTEN => Gate::new(
                    Rating::Changing,
                    &format!("{key}: {}", object::text(ready, "/message")),
                ),
                (_, Some(Health::Waiting(why))) => Gate::new(Rating::Changing, &why),
                _ => Gate::new(Rating::Changing, "it has no instance yet").about(&key, name),
            },
        }
    }

    pub(super) fn rate_template(
        &self,
        rollout: &Rollout,
        key: &ObjectKey,
        cluster: &Cluster,
        revision: u32,
    ) -> Gate {
        let works = &self.hub.works;
        let name = &cluster.name;
        let rated = |rating, reason: &str| Gate::new(rating, reason).about(key, name);
        let Some(staging) = works.staging(key) else { return Gate::unreported().about(key, name) };
        let Some(copy) = staging.copies.get(name).filter(|_| staging.rollout == rollout.key) else {
            return Gate::default();
        };
        if cluster.is_dead() {
            return Gate::new(Rating::Skipped, &format!("cluster {name} is dead"));
        }
        // A move says nothing about the earlier revision to which an undo returns.
        let is_newest = revision == rollout.status.revision;
        if let Some(task) =
            staging.evictions.iter().find(|it| is_newest && it.from_cluster == *name)
        {
            let has_failed = task.reason == APPLICATION_FAILURE;
            let rating = if has_failed { Rating::Failed } else { Rating::Skipped };
            return rated(rating, &format!("moved away {}", task.message));
        }
        if !cluster.ready {
            return Gate::new(Rating::Silent, &format!("cluster {name} is not ready"));
        }
        let hold = || Ahead::stored(&self.hub, name).filter(|it| it.holds(key));
        let hold = || hold().map(|it| it.message(name).text);
        if let Some(why) = self.hub.pause_of(name, |it| it == key.namespace).or_else(hold) {
            return Gate::new(Rating::Silent, &why);
        }
        if copy.revision != revision {
            return Gate::unreported().about(key, name);
        }
        if let Some(failure) = works.overridden(name, key).iter().find_map(|it| it.failure.as_ref())
        {
            let is_forbidden = failure.reason == reason::OUTSIDE_TENANT_POLICY;
            return rated(
                if is_forbidden { Rating::Skipped } else { Rating::Failed },
                &failure.message,
            );
        }
        if let Some(why) = copy.quota_refusal() {
            return rated(Rating::Unknown, why);
        }
        if let Some(hold) = &copy.hold {
            return rated(Rating::Skipped, &hold.message());
        }
        let rules = self.hub.health_rules.get(&self.hub.cache);
        let rate_object = |key: &ObjectKey| {
            let report = self.reports.object_on(key, name).unwrap_or_default();
            Some(rate(&*works.get(name, key)?, &report, &rules, (self.hub.now)()).about(key, name))
        };
        // A deleted template has no work. Its absence has to soak as well.
        let own = rate_object(key).unwrap_or_else(|| Gate::new(Rating::Healthy, ""));
        if own.rating == Rating::Skipped {
            return own;
        }
        let dependencies = copy.objects.iter().filter(|it| *it != key && it.kind != "Namespace");
        dependencies.filter_map(rate_object).fold(own, Gate::max)
    }
}

fn starts_job(rollout: &Rollout, newest: &Revision, key: &ObjectKey) -> bool {
    let stable = rollout.revision(rollout.status.stable_revision);
    newest.objects.get(key).is_some_and(|job| match stable.and_then(|it| it.objects.get(key)) {
        Some(earlier) => earlier.differs_from(job),
        None => job.needs_stages(),
    })
}
