//! An index of the propagation and override policies, and the clusters from which they choose.

mod convert;

use std::sync::{Arc, RwLock, RwLockReadGuard};

use kogge_api::{flux::INSTANCES, kind::CLUSTER};
use kogge_engine::{
    bindings,
    cache::{Cache, Object},
};
use kogge_model::{ObjectKey, locks, object};
use kogge_placement::{
    Cluster, LastPolicy, Policy, PolicyIndex,
    changes::{is_affected_by_labels, may_select},
    reserved::{PolicyRights, Reserved},
    tenants::Limits,
    trust::{Exclusion, Requester},
};
use kogge_view::SMALL_FLEET;
use serde_json::Value;

pub use self::convert::{
    follow, ignored, is_parent_kind, is_propagation_policy, labels, names_kind_of, names_parents,
    overwrites, policy, spares_system, system_selectors, takes_over, template,
};
use crate::{
    followers::Followers,
    overrides::{self, Overrides},
    peers::PeerIndex,
    quotas::Quotas,
    selections::Selections,
    targets::cluster,
    units::Units,
};

pub const GROUP: &str = "policy.karmada.io";

/// The annotation by which a policy gets the objects that an earlier release left with a policy for
/// `*`. Its value is `true`.
pub const TAKE_OVER: &str = "kogge.dev/take-over";

#[derive(Clone, Default)]
pub struct Policies {
    index: Arc<RwLock<PolicyIndex>>,
    /// The policies that make instances of Kustomizations and HelmReleases.
    for_instances: Arc<RwLock<PolicyIndex>>,
    overrides: Arc<RwLock<Arc<Overrides>>>,
    clusters: Arc<RwLock<Clusters>>,
    reserved: Arc<RwLock<Reserved>>,
    all_overwrite: bool,
    quotas: Quotas,
    pub followers: Followers,
    pub selections: Selections,
    pub peers: PeerIndex,
    pub units: Units,
}

struct Indexed {
    policy: Policy,
    makes_instances: bool,
}

/// Both lists are sorted by name.
#[derive(Default)]
struct Clusters {
    all: Arc<Vec<Cluster>>,
    /// The clusters without the read-only ones. `None` if no cluster is read-only.
    managed: Option<Arc<Vec<Cluster>>>,
}

impl Clusters {
    fn update_managed(&mut self) {
        let is_managed = |it: &&Cluster| !it.trust.is_only_shown();
        let has_others = !self.all.iter().all(|it| is_managed(&it));
        self.managed =
            has_others.then(|| Arc::new(self.all.iter().filter(is_managed).cloned().collect()));
    }
}

impl Policies {
    pub fn new(options: PolicyRights) -> Self {
        let reserved = Reserved::new(options.reserved);
        let all_overwrite = options.overwrites;
        Self { reserved: Arc::new(RwLock::new(reserved)), all_overwrite, ..Self::default() }
    }

    /// An empty index with the same options. It shares nothing with this one.
    #[must_use]
    pub fn fork(&self) -> Self {
        let reserved = Arc::new(RwLock::new(locks::read(&self.reserved).clone()));
        Self { reserved, all_overwrite: self.all_overwrite, ..Self::default() }
    }

    /// Whether policies of every namespace take over objects of other owners on a cluster.
    pub fn all_overwrite(&self) -> bool {
        self.all_overwrite
    }

    /// Reads a changed policy, quota, cluster or namespace. Returns whether placement decisions may
    /// change.
    pub fn refresh(&self, cache: &Cache, changed: &ObjectKey) -> bool {
        if is_propagation_policy(changed) {
            self.read_policy(cache, changed);
            return true;
        }
        if changed.group == GROUP && overrides::KINDS.contains(&changed.kind.as_str()) {
            self.read_override(cache, changed);
            let depends = |it: &&Policy| it.spec.dependent_overrides.contains(&changed.name);
            let waiting: Vec<_> =
                self.index().policies().filter(depends).map(Policy::key).collect();
            for key in &waiting {
                self.read_policy(cache, key);
            }
            return !waiting.is_empty();
        }
        if changed.group == "cluster.karmada.io" && changed.kind == "Cluster" {
            return self.read_cluster(cache, changed);
        }
        if changed.is_namespace() && self.read_namespace(cache, changed) {
            self.read_overrides(cache);
            self.read_policies(cache);
            return true;
        }
        self.quotas.refresh(cache, changed)
    }

    pub fn quotas(&self) -> &Quotas {
        &self.quotas
    }

    /// Reads all policies and clusters from the cache.
    pub fn read(&self, cache: &Cache) {
        for namespace in cache.keys(|(group, kind)| group.is_empty() && kind == "Namespace") {
            self.read_namespace(cache, &namespace);
        }
        self.read_overrides(cache);
        self.read_policies(cache);
        self.read_clusters(cache);
        self.quotas.read(cache);
        for (key, binding) in cache.all(bindings::GROUP, "ResourceBinding") {
            self.peers.record(&key, Some(&binding));
        }
    }

    /// The templates that a change of a cluster affects. `None` stands for all.
    pub fn affected_by_cluster(
        &self,
        cache: &Cache,
        [before, now]: [Option<&Cluster>; 2],
    ) -> Option<Vec<ObjectKey>> {
        let index = self.index();
        let all = index.policies();
        if let Some((before, now)) = before.zip(now) {
            let labels = now.labels.clone();
            let annotations = now.annotations.clone();
            if (Cluster { labels, annotations, ..before.clone() }) == *now {
                let is_affected =
                    |it: &&Policy| is_affected_by_labels(&it.spec.placement, before, now);
                return Some(self.followers.of(all.filter(is_affected)));
            }
        }
        // The first cluster beyond a small fleet changes the form of all messages.
        let name = &before.or(now).filter(|_| self.all_clusters().len() > SMALL_FLEET + 1)?.name;
        let selects = |policy: &&Policy| {
            before.into_iter().chain(now).any(|it| may_select(&policy.spec.placement, it))
        };
        Some([self.followers.of(all.filter(selects)), cache.templates_on(name)].concat())
    }

    /// Returns whether the Namespace became reserved or open.
    fn read_namespace(&self, cache: &Cache, key: &ObjectKey) -> bool {
        let mut reserved = locks::write(&self.reserved);
        reserved.set(&key.name, cache.value(key).as_ref())
    }

    /// Whether only cluster-wide policies place the objects of a namespace.
    pub fn is_reserved(&self, namespace: &str) -> bool {
        locks::read(&self.reserved).has(namespace)
    }

    /// The reason why a cluster does not count for a requester with these limits.
    pub fn exclusion(
        &self,
        cluster: &Cluster,
        requester: Requester<'_>,
        limits: &Limits,
    ) -> Option<Exclusion> {
        cluster.trust.exclusion(requester, &locks::read(&self.reserved), limits.forbidding(cluster))
    }

    fn read_overrides(&self, cache: &Cache) {
        let all = overrides::KINDS.iter().flat_map(|kind| cache.all(GROUP, kind));
        let open =
            all.filter(|(key, _)| key.namespace.is_empty() || !self.is_reserved(&key.namespace));
        let read = Arc::new(Overrides::new(open.map(|(_, stored)| stored.value())));
        *locks::write(&self.overrides) = read;
    }

    fn read_override(&self, cache: &Cache, key: &ObjectKey) {
        let is_open = key.namespace.is_empty() || !self.is_reserved(&key.namespace);
        let read = self.overrides().replacing(key, cache.value(key).filter(|_| is_open));
        *locks::write(&self.overrides) = Arc::new(read);
    }

    pub fn overrides(&self) -> Arc<Overrides> {
        locks::read(&self.overrides).clone()
    }

    fn read_policies(&self, cache: &Cache) {
        let mut index = PolicyIndex::default();
        let mut for_instances = PolicyIndex::default();
        let kinds = ["PropagationPolicy", "ClusterPropagationPolicy"];
        for (key, stored) in kinds.into_iter().flat_map(|it| cache.all(GROUP, it)) {
            let Some(read) = self.indexed(&key, &stored) else { continue };
            if read.makes_instances {
                for_instances.insert(read.policy.clone());
            }
            index.insert(read.policy);
        }
        *locks::write(&self.for_instances) = for_instances;
        *locks::write(&self.index) = index;
    }

    /// Reads one policy, so that a change costs no more beside many policies than beside few.
    fn read_policy(&self, cache: &Cache, key: &ObjectKey) {
        let read = cache.get(key).and_then(|stored| self.indexed(key, &stored));
        let namespace = Some(key.namespace.as_str()).filter(|it| !it.is_empty());
        let replace = |index: &RwLock<PolicyIndex>, read: Option<&Indexed>| match read {
            Some(it) => locks::write(index).insert(it.policy.clone()),
            None => locks::write(index).remove(namespace, &key.name),
        };
        replace(&self.for_instances, read.as_ref().filter(|it| it.makes_instances));
        replace(&self.index, read.as_ref());
    }

    /// `None` for a policy that places nothing. The hub refuses one that it cannot read, but an older
    /// release may have stored it.
    fn indexed(&self, key: &ObjectKey, stored: &Object) -> Option<Indexed> {
        if !key.namespace.is_empty() && self.is_reserved(&key.namespace) {
            return None;
        }
        let value = stored.unmanaged();
        let policy = self.overrides().resolve(policy(&value)?);
        // The ServiceAccounts in kube-* belong to the components of each cluster.
        let makes_instances = object::annotation(&value, INSTANCES) != Some("false")
            && !key.namespace.starts_with("kube-")
            && names_parents(&policy.spec);
        Some(Indexed { policy, makes_instances })
    }

    fn read_clusters(&self, cache: &Cache) {
        let all = cache.shared_all(CLUSTER).into_iter().map(Arc::unwrap_or_clone);
        let mut clusters = locks::write(&self.clusters);
        clusters.all = Arc::new(all.map(cluster).collect());
        clusters.update_managed();
    }

    /// Reads one Cluster, so that a change costs no more in a large fleet than in a small one. The
    /// list stays sorted by name.
    fn read_cluster(&self, cache: &Cache, key: &ObjectKey) -> bool {
        let mut now = cache.shared(key).map(Arc::unwrap_or_clone).map(cluster);
        let mut lists = locks::write(&self.clusters);
        let clusters = &mut lists.all;
        let place = clusters.binary_search_by(|it| it.name.cmp(&key.name));
        if place.ok().map(|at| &clusters[at]) == now.as_ref() {
            return false;
        }
        // Most clusters serve the same kinds, and share one list of them.
        if let Some((now, first)) =
            now.as_mut().zip(clusters.first()).filter(|(now, first)| now.apis == first.apis)
        {
            now.apis.clone_from(&first.apis);
        }
        let clusters = Arc::make_mut(clusters);
        match (place, now) {
            (Ok(at), Some(now)) => clusters[at] = now,
            (Err(at), Some(now)) => clusters.insert(at, now),
            (Ok(at), None) => drop(clusters.remove(at)),
            (Err(_), None) => {}
        }
        lists.update_managed();
        true
    }

    /// The clusters that the hub manages. No rule of the fleet has to remember the read-only ones.
    pub fn clusters(&self) -> Arc<Vec<Cluster>> {
        let lists = locks::read(&self.clusters);
        lists.managed.as_ref().unwrap_or(&lists.all).clone()
    }

    /// The read-only clusters too, for code that shows them or explains their absence.
    pub fn all_clusters(&self) -> Arc<Vec<Cluster>> {
        locks::read(&self.clusters).all.clone()
    }

    /// Also finds a read-only cluster.
    pub fn cluster(&self, name: &str) -> Option<Cluster> {
        let all = self.all_clusters();
        all.binary_search_by_key(&name, |it| &it.name).ok().map(|at| all[at].clone())
    }

    /// The policy that a new object would get, if any selects it.
    pub fn select(&self, object: &Value) -> Option<Policy> {
        let labels = labels(object);
        self.index().select(&template(object, &labels)).cloned()
    }

    /// The policy that makes instances of a Kustomization or a HelmRelease.
    pub fn select_for_instances(&self, object: &Value) -> Option<Policy> {
        let index = locks::read(&self.for_instances);
        let labels = labels(object);
        let stored =
            index.select(&template(object, &labels)).filter(|it| names_kind_of(it, object));
        kogge_placement::destination::policy(object, stored, &self.all_clusters())
    }

    /// See [`follow`].
    pub fn follow(
        &self,
        object: &Value,
        recorded: Option<LastPolicy<'_>>,
    ) -> (Option<Policy>, Option<Policy>) {
        follow(&self.index(), object, recorded)
    }

    /// The policy that an object would follow after the write of `written`.
    pub fn follow_after(
        &self,
        written: &Policy,
        object: &Value,
        recorded: Option<LastPolicy<'_>>,
    ) -> Option<Policy> {
        let mut index = self.index().for_template(&template(object, &labels(object)), recorded);
        index.insert(self.overrides().resolve(written.clone()));
        follow(&index, object, recorded).0
    }

    /// A view of the same clusters, with one policy as it would be after its write.
    #[must_use]
    pub fn with(&self, policy: &Policy) -> Self {
        if policy.namespace.as_deref().is_some_and(|it| self.is_reserved(it)) {
            return self.clone();
        }
        let mut index = self.index().clone();
        index.insert(self.overrides().resolve(policy.clone()));
        Self { index: Arc::new(RwLock::new(index)), ..self.clone() }
    }

    fn index(&self) -> RwLockReadGuard<'_, PolicyIndex> {
        locks::read(&self.index)
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn one_changed_cluster_gives_the_same_list_as_reading_all() {
        let cache = Cache::default();
        let policies = Policies::default();
        let change = |name: &str, region: Option<&str>| {
            let key = ObjectKey::new("cluster.karmada.io", "Cluster", "", name);
            let object = region.map(|region| {
                let object = json!({"metadata": {"name": name}, "spec": {"region": region}});
                Object::new(object.to_string().into(), 1)
            });
            cache.update(&key, object);
            let changed = policies.refresh(&cache, &key);
            let one = policies.clusters();
            policies.read_clusters(&cache);
            assert_eq!(one, policies.clusters(), "{name} {region:?}");
            changed
        };
        assert!(change("b", Some("eu")) && change("a", Some("eu")) && change("c", Some("us")));
        assert!(change("b", Some("us")) && !change("b", Some("us")));
        assert!(change("a", None) && !change("a", None));
        assert_eq!(policies.clusters().len(), 2);
    }

    #[test]
    fn policy_of_a_reserved_namespace_places_nothing() {
        let rights =
            PolicyRights { reserved: vec!["velero".to_owned()], ..PolicyRights::default() };
        let cache = Cache::default();
        let policies = Policies::new(rights);
        let write = |group: &str, kind: &str, namespace: &str, name: &str, object: &Value| {
            let key = ObjectKey::new(group, kind, namespace, name);
            cache.update(&key, Some(Object::new(object.to_string().into(), 1)));
            policies.refresh(&cache, &key);
        };
        for namespace in ["shop", "velero"] {
            let policy = json!({"metadata": {"namespace": namespace, "name": "all"}, "spec": {
                "resourceSelectors": [{"apiVersion": "v1", "kind": "ConfigMap"}], "placement": {}}});
            write(GROUP, "PropagationPolicy", namespace, "all", &policy);
        }
        let is_placed = |namespace: &str| {
            let map = json!({"apiVersion": "v1", "kind": "ConfigMap",
                "metadata": {"namespace": namespace, "name": "a"}});
            policies.select(&map).is_some()
        };
        assert!(is_placed("shop") && !is_placed("velero"));
        let open = json!({"metadata": {"name": "velero",
            "annotations": {"kogge.dev/reserved": "false"}}});
        write("", "Namespace", "", "velero", &open);
        assert!(is_placed("velero"), "its annotation opens it");
    }
}
