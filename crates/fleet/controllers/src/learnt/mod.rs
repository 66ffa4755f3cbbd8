//! Learns the custom kinds that clusters serve, so that nobody applies their definitions to the hub.
//!
//! A LearntDefinition is no CustomResourceDefinition. So no policy places it, and users, Git and Helm
//! can still create the real one, which then replaces it.

mod aggregated;
mod shares;

use std::{
    sync::{Arc, Mutex},
    time::Duration,
};

use jiff::SignedDuration;
use kogge_api::{
    Condition, find_condition,
    fleet::Cluster,
    kind::CLUSTER,
    learnt::{KIND, KINDS_LEARNT, LEARN_KINDS},
    set_condition,
};
use kogge_client::{Apply, DeleteOptions, Error};
use kogge_engine::{
    cache::{Cache, Changed, Object},
    runner::{Controller, Requeue},
};
use kogge_model::{
    ObjectKey, Resource, locks,
    object::{self, group_of, text},
    well_known::{DEFINITION_GROUP, MANAGED_LABEL, WRITTEN_AS},
};
use kogge_owners::kinds::DEFINITION;
use kogge_placement::trust::Trust;
use kogge_state::{context::Shared, kinds::is_cluster, writes::ignore_not_found};
use serde_json::{Value, json};
use tokio::time::Instant;

use self::shares::Shares;

const KINDS_REFUSED: &str = "KindsRefused";

/// A cluster reports only the names of its kinds, so a new schema is found after this time.
const REFRESH: Duration = Duration::from_mins(10);
const RETRY: Duration = Duration::from_secs(15);
/// The time in which a new hub finds the kinds that it refuses.
const FIRST_ROUND: Duration = Duration::from_mins(2);
const READ_TIME: Duration = Duration::from_secs(10);

/// The clusters that one run asks.
const MOST_ASKED: usize = 3;

/// A restore creates the objects of a kind some time after its definition.
const SHORTEST_LIFE: SignedDuration = SignedDuration::from_mins(10);

pub struct LearntController {
    hub: Shared,
    /// The groups of the hub's own kinds.
    own_groups: Vec<&'static str>,
    shares: Mutex<Shares>,
    started: Instant,
}

/// The answer of the clusters that serve a kind.
enum Found {
    /// The LearntDefinition, for which its cluster has a share.
    Definition(Value),
    Refused {
        cluster: String,
        why: String,
    },
    /// The kind cannot be stored, or the hub itself has placed the definition.
    Nothing,
    NoAnswer,
}

/// Whether the hub stores objects of the kind that a definition describes.
pub fn is_in_use(cache: &Cache, definition: &Value) -> bool {
    !cache.all(text(definition, "/spec/group"), text(definition, "/spec/names/kind")).is_empty()
}

/// Whether a CustomResourceDefinition of this name serves the kind instead.
pub fn is_replaced(cache: &Cache, name: &str) -> bool {
    let real = cache.value(&ObjectKey::new(DEFINITION_GROUP, DEFINITION, "", name));
    real.is_some_and(|it| object::is_true(&it, "Established"))
}

/// Whether two definitions give their objects the same kind and scope.
pub fn is_same_kind(a: &Value, b: &Value) -> bool {
    ["/spec/names/kind", "/spec/scope"].iter().all(|it| a.pointer(it) == b.pointer(it))
}

/// The reason why a cluster's definition cannot replace the known one. The next write of an object
/// that does not fit would remove its fields, also on the clusters that have them.
fn misfit(cache: &Cache, known: Option<&Value>, offered: &Value) -> Option<String> {
    let known = known.filter(|it| is_in_use(cache, it))?;
    if !is_same_kind(known, offered) {
        return Some("it has another kind or scope than the stored objects".to_owned());
    }
    if known["spec"]["versions"] == offered["spec"]["versions"] {
        return None;
    }
    let versions = kogge_apiserver::versions_of(offered);
    let fits = |stored: &Value| {
        let written = object::annotation(stored, WRITTEN_AS).unwrap_or(text(stored, "/apiVersion"));
        // Without a webhook, a write in any version prunes the object.
        let mut used = versions.iter().filter(|it| !it.has_webhook || it.api_version() == written);
        versions.iter().any(|it| it.api_version() == written) && used.all(|it| it.fits(stored))
    };
    let all = cache.all(text(known, "/spec/group"), text(known, "/spec/names/kind"));
    let (key, _) = all.into_iter().find(|(_, stored)| !fits(&stored.value()))?;
    Some(format!("{key} does not fit its schema"))
}

/// The LearntDefinition for the spec of a cluster's definition.
fn learnt(name: &str, cluster: &str, mut spec: Value) -> Value {
    // With the category `all`, a cluster would extend `kubectl get all` for each user of the fleet.
    spec.get_mut("names").and_then(Value::as_object_mut).and_then(|it| it.remove("categories"));
    // Only the strategy matters here. The rest has a certificate that changes.
    spec.get_mut("conversion").and_then(Value::as_object_mut).and_then(|it| it.remove("webhook"));
    json!({"apiVersion": KIND.api_version(), "kind": KIND.name,
        "metadata": {"name": name}, "cluster": cluster, "spec": spec})
}

fn size_of(learnt: &Value) -> usize {
    learnt["spec"].to_string().len()
}

impl LearntController {
    pub fn new(hub: Shared) -> Self {
        let own_groups = kogge_api::rows().iter().map(|it| it.group).collect();
        Self { hub, own_groups, shares: Mutex::default(), started: Instant::now() }
    }

    /// The name `PLURAL.GROUP` of each custom kind that a cluster offers, once for each version.
    /// Reads only the groups that start with `prefix`.
    fn offered(&self, cluster: &Cluster, prefix: &str) -> Vec<String> {
        let is_asked = cluster.metadata.annotations.get(LEARN_KINDS).is_none_or(|it| it != "false");
        // In a recovery all clusters may be adopted ones, and the objects of their kinds must come back.
        let trust = Trust::of(cluster);
        let counts = trust.is_accepted() || self.hub.recovery.is_active() && trust.may_write();
        let apis = cluster
            .status
            .api_enablements
            .iter()
            .filter(|it| is_asked && counts && it.group_version.starts_with(prefix));
        let groups =
            apis.map(|it| (group_of(&it.group_version), &it.resources)).filter(|(group, _)| {
                let is_own = self.own_groups.contains(group)
                    || group.ends_with(".karmada.io")
                    || group.ends_with(".fluxcd.io");
                kogge_sync::ownership::is_custom(group)
                    && !is_own
                    && !group.ends_with("metrics.k8s.io")
            });
        groups
            .flat_map(|(group, all)| all.iter().map(move |it| format!("{}.{group}", it.name)))
            .collect()
    }

    /// The clusters that serve a kind. The last source stays the first, unless another has more versions.
    fn sources(&self, name: &str, last: &str) -> Vec<String> {
        let group = name.split_once('.').map_or("", |(_, group)| group);
        let versions = |cluster: Arc<Cluster>| {
            let count = self.offered(&cluster, group).iter().filter(|it| *it == name).count();
            let own = cluster.metadata.name.clone();
            (count > 0).then_some((std::cmp::Reverse(count), own != last, own))
        };
        let mut all: Vec<_> =
            self.hub.cache.shared_all(CLUSTER).into_iter().filter_map(versions).collect();
        all.sort();
        all.into_iter().map(|(_, _, name)| name).collect()
    }

    async fn find(&self, name: &str, known: Option<&Value>, sources: Vec<String>) -> Found {
        let resource =
            Resource::new(DEFINITION_GROUP, "v1", DEFINITION, "customresourcedefinitions", false);
        let mut found = Found::Nothing;
        for cluster in sources.into_iter().take(MOST_ASKED) {
            let read = async {
                let client = self.hub.apis.get(&cluster)?.client().await.ok()?;
                Some(match client.get(&resource, "", name).await {
                    Err(error) if error.is_not_found() => {
                        aggregated::definition(&client, name).await
                    }
                    read => read.map(Some),
                })
            };
            match tokio::time::timeout(READ_TIME, read).await.ok().flatten() {
                Some(Ok(None)) => {}
                Some(Ok(Some(it)))
                    if object::label(&it, MANAGED_LABEL).is_some() || object::is_deleting(&it) => {}
                Some(Ok(Some(mut it))) => {
                    let fits = misfit(&self.hub.cache, known, &it).map_or(Ok(()), Err);
                    let new = learnt(name, &cluster, it["spec"].take());
                    let take = |()| locks::lock(&self.shares).take(name, &cluster, size_of(&new));
                    let Err(why) = fits.and_then(take) else { return Found::Definition(new) };
                    tracing::warn!(
                        target: "kogge_hub::controllers::learnt", cluster,
                        name,
                        "did not learn a kind: {why}; apply its CRD to the hub"
                    );
                    if !matches!(found, Found::NoAnswer) {
                        found = Found::Refused { cluster, why };
                    }
                }
                Some(Err(error)) if error.is_not_found() || error.is_forbidden() => {}
                _ => found = Found::NoAnswer,
            }
        }
        found
    }

    async fn store(&self, object: &Value, known: Option<&Value>) -> Result<(), Error> {
        if known.is_some_and(|it| ["cluster", "spec"].iter().all(|at| it[at] == object[at])) {
            return Ok(());
        }
        let options = Apply { manager: "kogge-learnt", force: true, dry_run: false };
        let written = self.hub.client.apply(&KIND.resource(), object, options).await?;
        self.hub.revisions.reached(&written).await;
        Ok(())
    }

    /// Gives a cluster the condition about its refused kinds, or removes it.
    async fn report(&self, name: &str) -> Result<(), Error> {
        let stored = self.hub.cache.get(&CLUSTER.key("", name));
        let Some(cluster) = stored.and_then(|it| it.shared::<Cluster>()) else { return Ok(()) };
        let mut conditions = cluster.status.conditions.clone();
        match locks::lock(&self.shares).lacking(name) {
            Some(message) => {
                let condition = Condition::new(KINDS_LEARNT, false, KINDS_REFUSED, message);
                set_condition(&mut conditions, condition, (self.hub.now)());
            }
            None => conditions.retain(|it| it.kind != KINDS_LEARNT),
        }
        if conditions == cluster.status.conditions {
            return Ok(());
        }
        let version = json!({"resourceVersion": cluster.metadata.resource_version});
        let patch = json!({"metadata": version, "status": {"conditions": conditions}});
        let resource = CLUSTER.resource();
        let written = self.hub.client.merge(&resource, "", name, Some("status"), &patch).await?;
        self.hub.revisions.reached(&written).await;
        Ok(())
    }

    async fn learn(&self, name: &str) -> Result<(Found, Requeue), Error> {
        let cache = &self.hub.cache;
        let known = cache.value(&KIND.key("", name));
        if is_replaced(cache, name) {
            if known.is_some() {
                self.forget(name).await?;
            }
            return Ok((Found::Nothing, None));
        }
        let sources = self.sources(name, known.as_ref().map_or("", |it| text(it, "/cluster")));
        if sources.is_empty() && known.is_none() {
            locks::lock(&self.shares).remove(name);
            return Ok((Found::Nothing, None));
        }
        let is_obsolete = |known: &Value| {
            let created = kogge_model::json::time(&known["metadata"]["creationTimestamp"])
                .unwrap_or_default();
            (self.hub.now)().duration_since(created) >= SHORTEST_LIFE && !is_in_use(cache, known)
        };
        let found = self.find(name, known.as_ref(), sources).await;
        match &found {
            Found::Definition(new) => self.store(new, known.as_ref()).await?,
            Found::NoAnswer => return Ok((found, Some(RETRY))),
            _ if known.as_ref().is_some_and(is_obsolete) => self.forget(name).await?,
            _ => {}
        }
        Ok((found, Some(REFRESH)))
    }

    async fn forget(&self, name: &str) -> Result<(), Error> {
        ignore_not_found(
            self.hub.client.delete(&KIND.resource(), "", name, &DeleteOptions::default()).await,
        )
    }
}

impl Controller for LearntController {
    const NAME: &'static str = "learnt";
    const CONCURRENCY: usize = 4;
    /// The clusters of a new hub report together.
    const DEBOUNCE: Duration = Duration::from_millis(200);

    fn index(&self, change: &Changed) -> Vec<ObjectKey> {
        let Changed { key, object, .. } = change;
        if KIND.matches(key) {
            let mut shares = locks::lock(&self.shares);
            match object.as_ref().map(Object::value) {
                Some(it) => shares.insert(&key.name, text(&it, "/cluster"), size_of(&it)),
                None => shares.remove(&key.name),
            }
        }
        Vec::new()
    }

    fn affected_keys(&self, change: &Changed) -> Vec<ObjectKey> {
        let key = &change.key;
        if KIND.matches(key) || key.is_definition() {
            return vec![KIND.key("", &key.name)];
        }
        let read =
            |it: &Option<Object>| it.as_ref().filter(|_| is_cluster(key))?.shared::<Cluster>();
        let [before, now] = [&change.previous, &change.object].map(read);
        let has_condition = now
            .as_ref()
            .is_some_and(|it| find_condition(&it.status.conditions, KINDS_LEARNT).is_some());
        let [before, now] = [before, now]
            .map(|cluster| cluster.map(|it| self.offered(&it, "")).unwrap_or_default());
        let names = before.iter().chain(&now).filter(|_| before != now);
        names.map(|it| KIND.key("", it)).chain(has_condition.then(|| key.clone())).collect()
    }

    async fn reconcile(&self, key: &ObjectKey) -> Result<Requeue, Error> {
        if is_cluster(key) {
            let rest = FIRST_ROUND.checked_sub(self.started.elapsed());
            return if rest.is_some() {
                Ok(rest)
            } else {
                self.report(&key.name).await.map(|()| None)
            };
        }
        let (found, again) = self.learn(&key.name).await?;
        let refusal = match found {
            Found::Refused { cluster, why } => Some((cluster, why)),
            Found::NoAnswer => return Ok(again),
            _ => None,
        };
        let clusters = locks::lock(&self.shares).set_refusal(&key.name, refusal);
        for cluster in clusters {
            self.report(&cluster).await?;
        }
        Ok(again)
    }
}
