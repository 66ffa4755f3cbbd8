//! Creates a Cluster for every member of a Federation, and removes members that are no longer
//! listed.
//!
//! Reading order: [`decide`] holds the rules of membership, [`status`] builds the status, and
//! `member` counts the objects of a leaving cluster. This file reads and writes around them. A
//! Cluster gets a label, but neither an owner nor a finalizer: once deleted, it loses its agent at
//! once.

mod decide;
mod member;
mod status;
#[cfg(test)]
mod tests;

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Mutex,
    time::Duration,
};

use jiff::Timestamp;
use kogge_api::{
    Condition, condition, find_condition,
    fleet::{Cluster, Federation, SyncMode},
    kind::{BINDING, CLUSTER, CLUSTER_BINDING, FEDERATION},
    reason,
    work::ResourceBinding,
};
use kogge_client::{Client, DeleteOptions, Error, Fault};
use kogge_engine::{
    cache::{Changed, Object},
    events::Event,
    runner::{Controller, Requeue},
};
use kogge_model::{ObjectKey, Resource, locks, object, well_known::SYSTEM_NAMESPACE};
use kogge_state::{
    context::Shared,
    kinds::{cluster_key, is_cluster},
    reports::{Reports, is_silent, peer_health::FleetHealth},
    writes::ignore_not_found,
};
use serde_json::json;

pub use self::member::clean as clean_member;
use self::{
    decide::{APPROVE_REMOVAL, About, Effect, LABEL, Observed, Remaining, Sighting, decide},
    status::{Refused, SEEN_INTERVAL, conclude},
};
use super::cluster;

/// The number of members that `seenBy` names beside the hub.
const MAX_SEEN_BY: usize = 5;

/// The time between two checks of a leaving cluster.
const DRAIN_INTERVAL: Duration = Duration::from_secs(2);

/// A report of an agent that dials counts only from this long after the last template was taken off
/// its cluster. By then the agent has received that change.
const REPORT_DELAY: Duration = Duration::from_secs(5);

pub struct FederationController {
    hub: Shared,
    reports: Reports,
    fleet_health: FleetHealth,
    /// The time when the last template was taken off each leaving cluster.
    emptied: Mutex<BTreeMap<String, Timestamp>>,
}

impl FederationController {
    pub fn new(hub: Shared, fleet_health: FleetHealth) -> Self {
        let reports = fleet_health.reports().clone();
        Self { hub, reports, fleet_health, emptied: Mutex::default() }
    }

    /// Returns the hub and the members that reach a cluster now, or else its agent's last contact.
    fn sighting(&self, cluster: &Cluster, now: Timestamp) -> Option<Sighting> {
        let name = &cluster.metadata.name;
        let mut by = self.fleet_health.seen_by(name);
        by.truncate(MAX_SEEN_BY);
        let ready = find_condition(&cluster.status.conditions, condition::READY);
        let last_contact = self.reports.last_contact(name);
        if ready.is_some_and(Condition::is_true) {
            by.insert(0, "hub".to_owned());
        }
        if !by.is_empty() {
            return Some(Sighting { at: now, by });
        }
        last_contact.map(|at| Sighting { at, by: vec!["hub".to_owned()] })
    }

    async fn observe(&self, key: &ObjectKey) -> Observed {
        let all = self.hub.cache.read_all::<Federation>(FEDERATION).into_iter();
        let stays = all.filter(|it| it.metadata.deletion_timestamp.is_none());
        let (mut own, others): (Vec<_>, Vec<_>) =
            stays.partition(|it| it.metadata.name == key.name);
        let clusters = self
            .hub
            .cache
            .shared_all::<Cluster>(CLUSTER)
            .into_iter()
            .map(std::sync::Arc::unwrap_or_clone);
        let mut seen = Observed {
            now: (self.hub.now)(),
            name: key.name.clone(),
            federation: own.pop(),
            others,
            clusters: clusters.map(|it| (it.metadata.name.clone(), it)).collect(),
            remaining: BTreeMap::new(),
            held: BTreeSet::new(),
            sightings: BTreeMap::new(),
        };
        let sightings = seen
            .clusters
            .values()
            .filter_map(|it| Some((it.metadata.name.clone(), self.sighting(it, seen.now)?)));
        seen.sightings = sightings.collect();
        for name in seen.draining() {
            if self.reports.held_deletions(&name).is_some() {
                seen.held.insert(name.clone());
            }
            let remaining = self.remaining(&seen.clusters[&name]).await;
            seen.remaining.insert(name, remaining);
        }
        seen
    }

    async fn remaining(&self, cluster: &Cluster) -> Remaining {
        let name = &cluster.metadata.name;
        let placed = self.placed_on(name);
        if !placed.is_empty() {
            locks::lock(&self.emptied).remove(name);
            return Remaining::Placed(placed);
        }
        let now = (self.hub.now)();
        let emptied = *locks::lock(&self.emptied).entry(name.clone()).or_insert(now);
        // The labels on a read-only cluster may be those of another hub.
        if has_no_managed_objects(cluster) || cluster.spec.is_read_only() {
            return Remaining::Nothing;
        }
        if cluster.spec.sync_mode == SyncMode::Pull {
            let last_contact = self.reports.last_contact(name);
            let silent = last_contact.is_none_or(|it| is_silent(it, now));
            // An earlier report may not include works that were still on the way.
            let report = self.reports.cluster(name);
            let report =
                report.filter(|_| last_contact.is_some_and(|it| emptied + REPORT_DELAY <= it));
            return member::from_report(report.as_ref(), silent);
        }
        let counted = match self.client(cluster).await {
            Ok(client) => member::objects(&client).await.map_err(|it| it.chain()),
            Err(why) => Err(why),
        };
        // The agent does not count data that it has left, nor objects with a copy of its label.
        let owned = self.reports.cluster(name).and_then(|it| it.owned);
        match counted {
            Ok(0) => Remaining::Nothing,
            Ok(_) if owned == Some(0) && emptied + REPORT_DELAY <= now => Remaining::Nothing,
            Ok(count) => Remaining::Objects(count),
            Err(why) => Remaining::Unknown(why),
        }
    }

    /// The templates whose binding names the cluster.
    fn placed_on(&self, cluster: &str) -> Vec<String> {
        let all =
            [BINDING, CLUSTER_BINDING].map(|it| self.hub.cache.read_all::<ResourceBinding>(it));
        let is_placed =
            |binding: &&ResourceBinding| binding.spec.clusters.iter().any(|it| it.name == cluster);
        all.iter()
            .flatten()
            .filter(is_placed)
            .map(|it| it.spec.resource.key().to_string())
            .collect()
    }

    async fn client(&self, cluster: &Cluster) -> Result<Client, String> {
        let access = cluster::access(cluster, |it| self.hub.cache.value(it));
        let access = access.map_err(|it| it.message)?;
        let dial = self.hub.connectors.dial(&cluster.metadata.name);
        access.connect(dial).await.map_err(|it| it.to_string())
    }

    async fn apply(&self, key: &ObjectKey, seen: &Observed, effect: Effect) -> Result<(), Error> {
        let clusters = CLUSTER.resource();
        match effect {
            Effect::Create(object) => {
                self.hub.client.create(&clusters, &object).await?;
            }
            Effect::Patch { cluster, patch } => {
                self.hub.client.merge(&clusters, "", &cluster, None, &patch).await?;
            }
            Effect::ApproveDeletions(cluster) => {
                self.hub.works.approve_deletions(&cluster);
                self.reports.release_deletions(&cluster);
            }
            Effect::Unjoin(name) => self.unjoin(key, &seen.clusters[&name]).await?,
            Effect::RemoveApproval => {
                let resource = FEDERATION.resource();
                let gone = json!({"metadata": {"annotations": {APPROVE_REMOVAL: null}}});
                self.hub.client.merge(&resource, "", &key.name, None, &gone).await?;
            }
            Effect::RecordEvent { about, warning, reason, message } => {
                let about = match about {
                    About::Federation => key.clone(),
                    About::Cluster(name) => cluster_key(&name),
                };
                if let Some(object) = self.hub.cache.value(&about) {
                    self.hub.events.record(Event::about(&object, warning, reason, message));
                }
            }
        }
        Ok(())
    }

    /// Deletes the Cluster, then the objects that `kogge join` created for it on the hub and on the
    /// cluster.
    async fn unjoin(&self, federation: &ObjectKey, cluster: &Cluster) -> Result<(), Error> {
        let name = &cluster.metadata.name;
        let client = self.client(cluster).await;
        let options =
            DeleteOptions { uid: Some(cluster.metadata.uid.clone()), ..DeleteOptions::default() };
        ignore_not_found(self.hub.client.delete(&CLUSTER.resource(), "", name, &options).await)?;
        // The hub notifies an agent that dials that its cluster has left, and the agent cleans up.
        if has_no_managed_objects(cluster) || cluster.spec.sync_mode == SyncMode::Pull {
            return Ok(());
        }
        let secret = cluster.spec.secret_ref.as_ref().map(cluster::secret_key);
        let secret = secret.filter(|it| it.name == format!("cluster-{name}"));
        if let Some(it) = secret.filter(|it| it.namespace == SYSTEM_NAMESPACE) {
            self.hub.delete(&Resource::secrets(), &it.namespace, &it.name).await?;
        }
        if cluster.spec.is_read_only() {
            let message = member::account_stays(cluster, self.hub.works.store_id());
            if let Some(object) = self.hub.cache.value(federation) {
                self.hub.events.record(Event::about(&object, true, "AccountStays", message));
            }
            return Ok(());
        }
        let cleaned = match client {
            Ok(client) => member::clean(&client).await.map_err(|it| it.chain()),
            Err(why) => Err(why),
        };
        if let Err(error) = cleaned {
            tracing::warn!(
                target: "kogge_hub::controllers::federation", cluster = name,
                error,
                "could not clean up a cluster that left the fleet"
            );
        }
        Ok(())
    }

    fn listing(&self, member: &str) -> Vec<ObjectKey> {
        let lists = |stored: &Object| {
            let members = stored.read::<Federation>().unwrap_or_default().members;
            members.iter().any(|listed| listed.name == member)
        };
        let all = self.hub.cache.all(FEDERATION.group, FEDERATION.name).into_iter();
        all.filter(|(_, it)| lists(it)).map(|(key, _)| key).collect()
    }
}

/// Whether the cluster never answered, or is a duplicate, whose objects belong to the original.
fn has_no_managed_objects(cluster: &Cluster) -> bool {
    let ready = find_condition(&cluster.status.conditions, condition::READY);
    cluster.status.kubernetes_version.is_empty()
        || ready.is_some_and(|it| it.reason == reason::DUPLICATE)
}

/// The parts of a Cluster that matter here. Free capacity and nodes change every second.
fn relevant_parts(cluster: &Object) -> Option<(Cluster, bool)> {
    let mut it = Cluster::clone(&*cluster.shared()?);
    let answered = !it.status.kubernetes_version.is_empty();
    let ready = find_condition(&it.status.conditions, condition::READY).cloned();
    it.status = kogge_api::fleet::ClusterStatus {
        conditions: ready.into_iter().collect(),
        ..Default::default()
    };
    it.metadata.resource_version.clear();
    Some((it, answered))
}

fn key(name: &str) -> ObjectKey {
    FEDERATION.key("", name)
}

impl Controller for FederationController {
    const NAME: &'static str = "federation";
    const PAUSED_IN_RECOVERY: bool = true;
    /// Two Federations may list one member.
    const CONCURRENCY: usize = 1;

    fn affected_keys(&self, change: &Changed) -> Vec<ObjectKey> {
        let id = &change.key;
        if FEDERATION.matches(id) {
            if !change.changes_more_than_status() {
                return Vec::new();
            }
            // A member belongs to one Federation only, so a change may affect all.
            let mut all = self
                .hub
                .cache
                .keys(|(group, kind)| group == FEDERATION.group && kind == FEDERATION.name);
            all.push(id.clone());
            return all;
        }
        if !is_cluster(id) {
            return Vec::new();
        }
        let now = &change.object;
        let before = &change.previous;
        if now.is_some()
            && before.is_some()
            && now.as_ref().map(relevant_parts) == before.as_ref().map(relevant_parts)
        {
            return Vec::new();
        }
        let label = |it: &Object| Some(key(it.shared::<Cluster>()?.metadata.labels.get(LABEL)?));
        let named = [now, before].into_iter().flatten().filter_map(label);
        named.chain(self.listing(&id.name)).collect()
    }

    async fn reconcile(&self, key: &ObjectKey) -> Result<Requeue, Error> {
        let seen = self.observe(key).await;
        let mut refused = Refused::new();
        for effect in decide(&seen) {
            let member = match &effect {
                Effect::Create(object) => Some(object::name(object).to_owned()),
                Effect::Patch { cluster, .. } => Some(cluster.clone()),
                _ => None,
            };
            match (member, self.apply(key, &seen, effect).await) {
                (
                    Some(member),
                    Err(Error { fault: Fault::Invalid(why) | Fault::Forbidden(why), .. }),
                ) => {
                    refused.insert(member, why);
                }
                (_, done) => done?,
            }
        }
        let (status, report) = conclude(&seen, &refused);
        if let Some(status) = status {
            self.hub.replace_status(&FEDERATION.api_version(), key, &json!(status)).await?;
        }
        for effect in report {
            self.apply(key, &seen, effect).await?;
        }
        let wait =
            if seen.draining().is_empty() { SEEN_INTERVAL.unsigned_abs() } else { DRAIN_INTERVAL };
        Ok(Some(wait))
    }
}

#[cfg(test)]
mod duplicates {
    use super::*;

    #[test]
    fn objects_on_a_duplicate_belong_to_the_original() {
        let mut cluster = Cluster::default();
        assert!(has_no_managed_objects(&cluster));
        cluster.status.kubernetes_version = "v1.37.0".into();
        assert!(!has_no_managed_objects(&cluster));
        let ready = Condition::new(condition::READY, false, reason::DUPLICATE, "");
        cluster.status.conditions.push(ready);
        assert!(has_no_managed_objects(&cluster));
    }
}
