//! Learns the custom kinds that clusters serve, so that nobody applies their definitions to the hub.
//!
//! A LearntDefinition is no CustomResourceDefinition. So no policy places it, and users, Git and Helm
//! can still create the real one, which then replaces it.

use std::{sync::Arc, time::Duration};

use jiff::SignedDuration;
use kogge_api::{
    fleet::Cluster,
    kind::CLUSTER,
    learnt::{KIND, LEARN_KINDS},
};
use kogge_client::{Apply, DeleteOptions, Error};
use kogge_engine::{
    cache::{Cache, Changed, Object},
    runner::{Controller, Requeue},
};
use kogge_flux::kinds::DEFINITION;
use kogge_model::{
    ObjectKey, Resource,
    object::{self, group_of, text},
    well_known::{DEFINITION_GROUP, MANAGED_LABEL, WRITTEN_AS},
};
use serde_json::{Value, json};

use super::ignore_not_found;
use crate::{context::Shared, state::kinds::is_cluster};

/// Each kind costs memory for its schema, also if nobody uses it.
const MAX_KINDS: usize = 500;
const MAX_BYTES: usize = 2 << 20;

/// A cluster reports only the names of its kinds, so a new schema is found after this time.
const REFRESH: Duration = Duration::from_mins(10);
const RETRY: Duration = Duration::from_secs(15);
const READ_TIME: Duration = Duration::from_secs(10);

/// The clusters that one run asks.
const MOST_ASKED: usize = 3;

/// A restore creates the objects of a kind some time after its definition.
const SHORTEST_LIFE: SignedDuration = SignedDuration::from_mins(10);

pub(crate) struct LearntController {
    hub: Shared,
    /// The groups of the hub's own kinds.
    own_groups: Vec<&'static str>,
}

/// The answer of the clusters that serve a kind.
enum Found {
    Definition {
        cluster: String,
        spec: Value,
    },
    /// It is an aggregated API, or the hub itself has placed the definition.
    Nothing,
    NoAnswer,
}

/// Whether the hub stores objects of the kind that a definition describes.
pub(crate) fn is_in_use(cache: &Cache, definition: &Value) -> bool {
    !cache.all(text(definition, "/spec/group"), text(definition, "/spec/names/kind")).is_empty()
}

/// Whether a CustomResourceDefinition of this name serves the kind instead.
pub(crate) fn is_replaced(cache: &Cache, name: &str) -> bool {
    let real = cache.value(&ObjectKey::new(DEFINITION_GROUP, DEFINITION, "", name));
    real.is_some_and(|it| object::is_true(&it, "Established"))
}

/// Whether two definitions give their objects the same kind and scope.
pub(crate) fn is_same_kind(a: &Value, b: &Value) -> bool {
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
    let (key, _) = all.into_iter().find(|it| !fits(&it.1.value()))?;
    Some(format!("{key} does not fit its schema"))
}

fn refuse(cluster: &str, name: &str, why: &str) {
    tracing::warn!(cluster, name, "did not learn a kind: {why}; apply its definition to the hub");
}

impl LearntController {
    pub fn new(hub: Shared) -> Self {
        Self { hub, own_groups: kogge_api::rows().iter().map(|it| it.group).collect() }
    }

    /// The name `PLURAL.GROUP` of each custom kind that a cluster offers, once for each version.
    fn offered(&self, cluster: &Cluster) -> Vec<String> {
        let is_asked = cluster.metadata.annotations.get(LEARN_KINDS).is_none_or(|it| it != "false");
        let apis = cluster.status.api_enablements.iter().filter(|_| is_asked);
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
        let versions = |cluster: Arc<Cluster>| {
            let count = self.offered(&cluster).iter().filter(|it| *it == name).count();
            let own = cluster.metadata.name.clone();
            (0 < count).then_some((std::cmp::Reverse(count), own != last, own))
        };
        let mut all: Vec<_> =
            self.hub.cache.shared_all(CLUSTER).into_iter().filter_map(versions).collect();
        all.sort();
        all.into_iter().map(|it| it.2).collect()
    }

    async fn find(&self, name: &str, known: Option<&Value>, sources: Vec<String>) -> Found {
        let resource =
            Resource::new(DEFINITION_GROUP, "v1", DEFINITION, "customresourcedefinitions", false);
        let mut found = Found::Nothing;
        for cluster in sources.into_iter().take(MOST_ASKED) {
            let read = async {
                let client = self.hub.apis.get(&cluster)?.client().await.ok()?;
                Some(client.get(&resource, "", name).await)
            };
            match tokio::time::timeout(READ_TIME, read).await.ok().flatten() {
                Some(Ok(it))
                    if object::label(&it, MANAGED_LABEL).is_some() || object::is_deleting(&it) => {}
                Some(Ok(mut it)) => match misfit(&self.hub.cache, known, &it) {
                    None => return Found::Definition { cluster, spec: it["spec"].take() },
                    Some(why) => refuse(&cluster, name, &why),
                },
                Some(Err(error)) if error.is_not_found() || error.is_forbidden() => {}
                _ => found = Found::NoAnswer,
            }
        }
        found
    }

    async fn store(
        &self,
        name: &str,
        cluster: &str,
        mut spec: Value,
        known: Option<&Value>,
    ) -> Result<(), Error> {
        // With the category `all`, a cluster would extend `kubectl get all` for each user of the fleet.
        spec.get_mut("names").and_then(Value::as_object_mut).and_then(|it| it.remove("categories"));
        // Only the strategy matters here. The rest has a certificate that changes.
        spec.get_mut("conversion")
            .and_then(Value::as_object_mut)
            .and_then(|it| it.remove("webhook"));
        let object = json!({"apiVersion": KIND.api_version(), "kind": KIND.name,
            "metadata": {"name": name}, "cluster": cluster, "spec": spec});
        let obstacle = match known {
            Some(it) if it["cluster"] == cluster && it["spec"] == spec => return Ok(()),
            None if MAX_KINDS <= self.hub.cache.all(KIND.group, KIND.name).len() => {
                Some(format!("the hub learns at most {MAX_KINDS} kinds"))
            }
            _ => (MAX_BYTES < object.to_string().len())
                .then(|| format!("it is larger than {} MiB", MAX_BYTES >> 20)),
        };
        if let Some(why) = obstacle {
            refuse(cluster, name, &why);
            return Ok(());
        }
        let options = Apply { manager: "kogge-learnt", force: true, dry_run: false };
        let written = self.hub.client.apply(&KIND.resource(), &object, options).await?;
        self.hub.revisions.reached(&written).await;
        Ok(())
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

    fn affected_keys(&self, change: &Changed) -> Vec<ObjectKey> {
        let key = &change.key;
        if KIND.matches(key) || key.is_definition() {
            return vec![KIND.key("", &key.name)];
        }
        let read =
            |it: &Option<Object>| it.as_ref().filter(|_| is_cluster(key))?.shared::<Cluster>();
        let [before, now] = [&change.previous, &change.object].map(read);
        let [before, now] =
            [before, now].map(|cluster| cluster.map(|it| self.offered(&it)).unwrap_or_default());
        let names = before.iter().chain(&now).filter(|_| before != now);
        names.map(|it| KIND.key("", it)).collect()
    }

    async fn reconcile(&self, key: &ObjectKey) -> Result<Requeue, Error> {
        let (cache, name) = (&self.hub.cache, key.name.as_str());
        let known = cache.value(key);
        if is_replaced(cache, name) {
            return if known.is_some() { self.forget(name).await.map(|()| None) } else { Ok(None) };
        }
        let sources = self.sources(name, known.as_ref().map_or("", |it| text(it, "/cluster")));
        if sources.is_empty() && known.is_none() {
            return Ok(None);
        }
        let is_obsolete = |known: &Value| {
            let created = kogge_model::json::time(&known["metadata"]["creationTimestamp"])
                .unwrap_or_default();
            SHORTEST_LIFE <= (self.hub.now)().duration_since(created) && !is_in_use(cache, known)
        };
        match self.find(name, known.as_ref(), sources).await {
            Found::Definition { cluster, spec } => {
                self.store(name, &cluster, spec, known.as_ref()).await?;
            }
            Found::Nothing if known.as_ref().is_some_and(is_obsolete) => self.forget(name).await?,
            Found::Nothing => {}
            Found::NoAnswer => return Ok(Some(RETRY)),
        }
        Ok(Some(REFRESH))
    }
}
