//! Plans the step of a cluster from read-only to managed.
//!
//! The copy treats the cluster as an empty one. But other tools run objects there, so each new object
//! is looked up, and may turn out to be a takeover or a conflict.

use std::{
    collections::{BTreeMap, BTreeSet},
    io, mem,
    time::Duration,
};

use futures::{StreamExt as _, stream};
use kogge_agent::link::Mode;
use kogge_api::{
    condition,
    fleet::{Cluster, ClusterAccess, read_only_condition},
    kind::{AUTOSCALER, CLUSTER},
    nodes::{self, ClusterAutoscaler},
};
use kogge_client::{Client, Fault};
use kogge_controllers::autoscaler::Coverage;
use kogge_flux::preview::{Origin, Preview, installed};
use kogge_model::ObjectKey;
use kogge_owners::{kinds::is_served, lineage::key_on};
use kogge_plan::{Action, Change, Field, Plan, Remark, list};
use kogge_state::kinds::cluster_key;
use kogge_sync::{marks::is_protected, ownership::is_applied};
use kogge_view::CLUSTER_API_VERSION;
use serde_json::{Value, json};
use tokio::{
    runtime::Handle,
    time::{Instant, timeout_at},
};

use super::{PlanError, charts, live, reader::Reader};
use crate::sandbox::Sandbox;

const CONCURRENCY: usize = 32;
const SEARCH_TIME: Duration = Duration::from_secs(20);

const TAKEOVER: &str = "stop the tool that deploys the objects to take over, or both will write \
    them; the list lacks the fields that only that tool has set, which go, and all fields of \
    instances";

const OTHER_HUB: &str = "another hub manages it, so these changes need kogge join --take-over";

/// An object on the cluster, or the reason why it is unknown whether there is one.
type Found = Result<Option<Value>, String>;

pub(super) struct Acceptance {
    cluster: String,
}

impl Acceptance {
    /// Accepts the cluster in the copy. That also works before the cluster has given the rights.
    pub async fn make(
        reader: &Reader,
        sandbox: &mut Sandbox,
        name: String,
    ) -> Result<Self, PlanError> {
        let key = cluster_key(&name);
        // The plan reads the cluster with the agent's rights.
        if !reader.may("patch", &key) {
            return Err(PlanError::Forbidden(format!("you may not patch {key}")));
        }
        let hub = &reader.copy.hub;
        let cluster = hub.cache.read::<Cluster>(&key).filter(|it| it.spec.is_read_only());
        let cluster =
            cluster.ok_or_else(|| PlanError::Invalid(format!("{key} is not read-only")))?;
        let mut conditions = cluster.status.conditions.clone();
        conditions.retain(|it| it.kind != condition::READ_ONLY);
        conditions.extend(read_only_condition(&cluster, true));
        let status = json!({"conditions": conditions});
        sandbox.run(hub.patch_status(CLUSTER_API_VERSION, &key, &status)).await?;
        let patch = json!({"spec": {"access": ClusterAccess::Managed}});
        sandbox.run(hub.client.merge(&CLUSTER.resource(), "", &name, None, &patch)).await?;
        Ok(Self { cluster: name })
    }

    /// Returns the instances that parents would create for the cluster.
    pub fn instances(&self, reader: &Reader, preview: &Preview) -> Vec<Change> {
        let rendered = preview.differences.iter().map(|it| &it.origin);
        let all = rendered.chain(preview.obstacles.iter().map(|(origin, _)| origin));
        let own = all.filter(|it| it.cluster == self.cluster && reader.may("get", &it.root));
        let keys: BTreeSet<ObjectKey> = own.map(|it| key_on(&self.cluster, &it.root)).collect();
        keys.into_iter().map(|it| Change::new(Action::Create, it)).collect()
    }

    /// Corrects the cluster's changes by its objects. `runtime` is that of the hub, and `releases` are
    /// the [new ones](Preview::new_releases).
    pub async fn compare(
        &self,
        reader: &Reader,
        runtime: &Handle,
        releases: Vec<(Origin, Value)>,
        plan: &mut Plan,
    ) -> Result<(), PlanError> {
        let name = &self.cluster;
        let planned = self.take_changes(plan);
        let new =
            planned.iter().filter(|it| it.action == Action::Create).map(|it| it.object.clone());
        let keys = new.filter(|it| !is_served(&it.group, &it.kind)).collect();
        let client = reader.live.hub.apis.client(name, None);
        let search = runtime.spawn(look_up(client.clone(), keys));
        let owner = runtime.spawn(timeout_at(Instant::now() + SEARCH_TIME, async move {
            kogge_agent::owner(&client).await
        }));
        // The cluster may still have objects from an earlier time in this fleet.
        let works = reader.copy.hub.works.of_cluster(name);
        let removals = live::removals(reader, runtime, name, works).await;
        let mut found = search.await.map_err(io::Error::from)?;
        let mut changes = self.dropped_by_helm(reader, runtime, releases, &planned, plan).await?;
        let mut unknown: BTreeMap<String, Vec<String>> = BTreeMap::new();
        for change in planned {
            match found.remove(&change.object) {
                Some(Ok(Some(live))) => {
                    changes.extend(self.of_existing(reader, change, &live, plan));
                }
                Some(Err(why)) => {
                    unknown.entry(why).or_default().push(change.object.to_string());
                    changes.push(change);
                }
                Some(Ok(None)) | None => changes.push(change),
            }
        }
        let key = cluster_key(name);
        for (why, objects) in unknown {
            let message =
                format!("it may have {} already, which is unknown: {why}", list(&objects));
            plan.errors.push(Remark::new(&key, message));
        }
        // A failure of this read is among the errors of the removals.
        if matches!(owner.await, Ok(Ok(Ok(Some(it)))) if it != reader.live.hub.works.store_id()) {
            plan.warnings.push(Remark::new(&key, OTHER_HUB));
        }
        if changes.iter().any(|it| it.action == Action::TakeOver) {
            plan.warnings.push(Remark::new(&key, TAKEOVER));
        }
        changes.extend(removals.clusters.into_iter().flat_map(|it| it.changes));
        plan.errors.extend(removals.errors);
        plan.incomplete |= removals.incomplete;
        plan.add_cluster(name, changes);
        plan.warnings.extend(self.autoscalers(reader));
        Ok(())
    }

    /// Returns the deletions with which new instances would upgrade the releases that the cluster has.
    async fn dropped_by_helm(
        &self,
        reader: &Reader,
        runtime: &Handle,
        releases: Vec<(Origin, Value)>,
        planned: &[Change],
        plan: &mut Plan,
    ) -> Result<Vec<Change>, PlanError> {
        // Without the cluster, a render may have a namespace for a kind that has none.
        let is_planned = |key: &ObjectKey| {
            planned.iter().map(|it| &it.object).any(|other| {
                (&other.group, &other.kind, &other.name) == (&key.group, &key.kind, &key.name)
                    && ["", other.namespace.as_str()].contains(&key.namespace.as_str())
            })
        };
        let deadline = Instant::now() + SEARCH_TIME;
        let mut deletions = Vec::new();
        for (origin, instance) in releases.into_iter().filter(|(it, _)| it.cluster == self.cluster)
        {
            let client = reader.live.hub.apis.client(&self.cluster, None);
            let search = runtime.spawn(timeout_at(deadline, installed(client, instance)));
            let found = search.await.map_err(io::Error::from)?;
            match found.unwrap_or_else(|_| Err("the cluster is too slow".to_owned())) {
                _ if !reader.may("get", &origin.owner) => plan.incomplete = true,
                Ok(objects) => {
                    let dropped = objects.iter().filter(|it| !is_planned(&ObjectKey::of(it)));
                    deletions.extend(dropped.filter(|it| !is_protected(it)).map(charts::deletion));
                }
                Err(why) => {
                    let why = format!(
                        "it may upgrade a release on {}, whose objects are unknown: {why}",
                        self.cluster
                    );
                    plan.errors.push(Remark::new(&origin.owner, why));
                }
            }
        }
        Ok(deletions)
    }

    fn take_changes(&self, plan: &mut Plan) -> Vec<Change> {
        let mut own = Vec::new();
        for mut equal in mem::take(&mut plan.clusters) {
            if equal.names.contains(&self.cluster) {
                equal.names.retain(|it| *it != self.cluster);
                own.clone_from(&equal.changes);
            }
            plan.clusters.extend((!equal.names.is_empty()).then_some(equal));
        }
        own
    }

    /// Returns the real effect of a planned creation, for an object that exists.
    fn of_existing(
        &self,
        reader: &Reader,
        change: Change,
        live: &Value,
        plan: &mut Plan,
    ) -> Option<Change> {
        let hub = &reader.copy.hub;
        let taken = Change { action: Action::TakeOver, replicas: None, ..change };
        // An object without a work is that of an instance, which takes it over as Flux does.
        let Some(work) = hub.works.get(&self.cluster, &taken.object) else { return Some(taken) };
        if work.mode == Mode::Abort && !is_applied(live) {
            let why =
                format!("it exists on {} with another owner, and stays as it is", self.cluster);
            plan.warnings.push(Remark::new(&taken.object, why));
            return None;
        }
        let mut fields = live::takeover(&hub.written, &work, live);
        if !reader.sees_overrides(&taken.object) {
            fields.iter_mut().for_each(Field::hide);
        }
        if work.mode == Mode::Ensure {
            return (!fields.is_empty()).then_some(Change {
                action: Action::Change,
                fields,
                ..taken
            });
        }
        Some(Change { fields, ..taken })
    }

    /// Warns of the autoscalers that would begin to add and remove the cluster's nodes.
    fn autoscalers(&self, reader: &Reader) -> Vec<Remark> {
        let clusters = reader.copy.policies.clusters();
        let Some(cluster) = clusters.iter().find(|it| it.name == self.cluster) else {
            return Vec::new();
        };
        let mut all = reader.copy.hub.cache.read_all::<ClusterAutoscaler>(AUTOSCALER);
        all.retain(|ClusterAutoscaler { spec, .. }| {
            spec.mode != Some(nodes::Mode::Report)
                && Coverage::of(spec).is_ok_and(|it| it.has(cluster))
        });
        let why = format!("it will add and remove nodes of {}, which the plan omits", self.cluster);
        all.iter().map(|it| Remark::new(&AUTOSCALER.key("", &it.metadata.name), &why)).collect()
    }
}

async fn look_up(client: Client, keys: Vec<ObjectKey>) -> BTreeMap<ObjectKey, Found> {
    let deadline = Instant::now() + SEARCH_TIME;
    let searches = keys.into_iter().map(|key| {
        let client = client.clone();
        async move {
            let late = |_| Err(format!("the search took more than {} s", SEARCH_TIME.as_secs()));
            let found = timeout_at(deadline, get(&client, &key)).await.unwrap_or_else(late);
            (key, found)
        }
    });
    stream::iter(searches).buffer_unordered(CONCURRENCY).collect().await
}

async fn get(client: &Client, key: &ObjectKey) -> Found {
    let found = async {
        let resource = client.resource_of_kind(&key.group, &key.kind).await?;
        client.get(&resource, &key.namespace, &key.name).await
    };
    match found.await.map_err(|it| it.fault) {
        Ok(object) => Ok(Some(object)),
        Err(Fault::NotFound(_) | Fault::NoSuchKind { .. }) => Ok(None),
        Err(Fault::Forbidden(_)) => Err(format!("kogge may not get a {} there", key.kind)),
        Err(fault) => Err(fault.to_string()),
    }
}
