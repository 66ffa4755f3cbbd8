//! An index of the units that move together: the templates of one policy in one namespace.
//!
//! A namespace is read at its first use, so that a plan reads only those that it changes.

use std::{
    collections::{BTreeMap, BTreeSet, btree_map::Entry},
    sync::{Arc, Mutex},
};

use kogge_api::{
    ObjectMeta,
    kind::BINDING,
    work::{BindingSpec, DRAIN_ENDED, TargetCluster, policy_key},
};
use kogge_engine::{Engine, cache::Object};
use kogge_model::{
    ObjectKey, locks,
    well_known::{AFFINITY_NAME, EARLIER_CLUSTERS},
};
use kogge_placement::{follow::Anchors, has_movable_pods};
use kogge_sync::{
    data::{is_data, may_be_data},
    ownership::is_custom,
};
use serde::Deserialize;
use serde_json::Value;

use super::stateless;

/// The part of a template in its unit.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Role {
    /// It has pods, or an operator may run some for it.
    Workload,
    Follower,
    /// A volume claim, a Job that has ended, or an object without a namespace.
    Alone,
}

impl Role {
    /// `has_size` tells that the template has replicas or components. A custom resource must be
    /// [`stateless::marked`].
    pub fn of(template: &Value, has_size: bool) -> Self {
        let key = ObjectKey::of(template);
        if key.namespace.is_empty() || kogge_sync::status::is_finished(template) {
            Self::Alone
        } else if has_movable_pods(&key.kind, has_size)
            || matches!(&*key.kind, "DaemonSet" | "ReplicaSet" | "ReplicationController")
        {
            Self::Workload
        } else if !(if is_custom(&key.group) { is_data(template) } else { may_be_data(&key) }) {
            // Pods need their ConfigMap on each cluster, also if it is marked to stay behind.
            Self::Follower
        } else if key.group.is_empty() {
            Self::Alone
        } else {
            Self::Workload
        }
    }
}

/// Whether a template's role depends on more than its kind and its binding.
pub fn has_changing_role(key: &ObjectKey) -> bool {
    matches!(&*key.kind, "Job" | "Pod") || is_custom(&key.group)
}

/// A binding without its status, which is the larger part.
#[derive(Deserialize)]
pub struct Decided {
    pub metadata: ObjectMeta,
    pub spec: BindingSpec,
}

impl Decided {
    /// The role by the template's kind alone.
    pub fn usual_role(&self) -> Role {
        let resource = &self.spec.resource;
        let template = serde_json::json!({"apiVersion": resource.api_version, "kind": resource.kind,
            "metadata": {"namespace": resource.namespace}});
        Role::of(&template, self.has_size())
    }

    fn has_size(&self) -> bool {
        self.spec.replicas.is_some() || !self.spec.components.is_empty()
    }

    /// The clusters of a workload. A restored one counts with those of its backup until it is placed.
    pub fn anchors(&self) -> Anchors {
        let Self { metadata, spec } = self;
        let restored = metadata.annotations.get(EARLIER_CLUSTERS);
        let restored: Vec<TargetCluster> =
            restored.and_then(|it| serde_json::from_str(it).ok()).unwrap_or_default();
        let placed = spec.clusters.iter().chain(&spec.surplus).chain(&restored);
        let mut anchors =
            Anchors { clusters: placed.map(|it| it.name.clone()).collect(), ..Anchors::default() };
        if anchors.clusters.is_empty() {
            return anchors;
        }
        anchors.groups.extend(metadata.annotations.get(AFFINITY_NAME).cloned());
        for task in &spec.graceful_eviction_tasks {
            let all = match task.keeps_place() {
                false => &mut anchors.left,
                true if task.reason == DRAIN_ENDED => &mut anchors.withdrawing,
                true => &mut anchors.clusters,
            };
            all.insert(task.from_cluster.clone());
        }
        anchors
    }
}

#[derive(Clone, Default)]
pub struct Units(Arc<Mutex<BTreeMap<String, Namespace>>>);

#[derive(Default)]
struct Namespace {
    /// By template.
    members: BTreeMap<ObjectKey, Member>,
    /// By policy.
    units: BTreeMap<ObjectKey, Unit>,
}

#[derive(Clone, PartialEq)]
struct Member {
    policy: ObjectKey,
    /// `None` for a follower.
    anchors: Option<Arc<Anchors>>,
}

#[derive(Default)]
struct Unit {
    followers: BTreeSet<ObjectKey>,
    /// The number of workloads with equal clusters. Most of them have the same.
    workloads: BTreeMap<Arc<Anchors>, usize>,
    /// The union of `workloads`, once it was needed.
    union: Option<Arc<Anchors>>,
}

impl Units {
    /// The clusters of a unit's workloads. `None` if they run nowhere.
    pub fn anchors(
        &self,
        hub: &Engine,
        namespace: &str,
        policy: &ObjectKey,
    ) -> Option<Arc<Anchors>> {
        self.with(hub, namespace, |it| it.union(policy)).filter(|it| !it.clusters.is_empty())
    }

    /// Like [`Units::anchors`], with the clusters that `moved` returns for a workload.
    pub fn anchors_after(
        &self,
        hub: &Engine,
        follower: &ObjectKey,
        moved: &BTreeMap<ObjectKey, Anchors>,
    ) -> Anchors {
        self.with(hub, &follower.namespace, |namespace| {
            let policy = namespace.members.get(follower).map(|it| &it.policy);
            let mut all = Anchors::default();
            for (key, member) in
                namespace.members.iter().filter(|(_, member)| Some(&member.policy) == policy)
            {
                if let Some(now) = &member.anchors {
                    all.add(moved.get(key).unwrap_or(now));
                }
            }
            all
        })
    }

    /// The objects that follow a template. Empty unless it is a workload.
    pub fn followers(&self, hub: &Engine, template: &ObjectKey) -> Vec<ObjectKey> {
        self.with(hub, &template.namespace, |namespace| {
            let workload = namespace.members.get(template).filter(|it| it.anchors.is_some());
            workload.map(|it| namespace.followers(&it.policy)).unwrap_or_default()
        })
    }

    /// The workloads that a template follows.
    pub fn workloads(&self, hub: &Engine, template: &ObjectKey) -> Vec<ObjectKey> {
        self.with(hub, &template.namespace, |namespace| {
            let follower = namespace.members.get(template).filter(|it| it.anchors.is_none());
            let Some(Member { policy, .. }) = follower else { return Vec::new() };
            let beside = namespace
                .members
                .iter()
                .filter(|(_, it)| it.policy == *policy && it.anchors.is_some());
            beside.map(|(key, _)| key.clone()).collect()
        })
    }

    /// Reads a template's binding again. Returns the followers whose workloads have other clusters now.
    pub fn refresh(&self, hub: &Engine, template: &ObjectKey) -> Vec<ObjectKey> {
        if template.namespace.is_empty() {
            return Vec::new();
        }
        let mut all = locks::lock(&self.0);
        let Some(namespace) = all.get_mut(&template.namespace) else {
            let read = Namespace::read(hub, &template.namespace);
            let followers = read.units.values().flat_map(|it| it.followers.clone()).collect();
            all.extend((!read.members.is_empty()).then(|| (template.namespace.clone(), read)));
            return followers;
        };
        let now = hub.cache.stored_binding(template).and_then(|it| Member::read(hub, &it));
        let followers = namespace.replace(template, now.map(|(_, member)| member));
        if namespace.members.is_empty() {
            all.remove(&template.namespace);
        }
        followers
    }

    fn with<T>(&self, hub: &Engine, name: &str, read: impl FnOnce(&mut Namespace) -> T) -> T {
        let mut all = locks::lock(&self.0);
        read(all.entry(name.to_owned()).or_insert_with(|| Namespace::read(hub, name)))
    }
}

impl Member {
    /// Returns the binding's template too. `None` if that is neither a workload nor a follower.
    fn read(hub: &Engine, binding: &Object) -> Option<(ObjectKey, Self)> {
        let binding: Decided = serde_json::from_slice(&binding.bytes).ok()?;
        let key = binding.spec.resource.key();
        let role = match has_changing_role(&key).then(|| hub.cache.value(&key)).flatten() {
            Some(template) => Role::of(&stateless::marked(hub, &template), binding.has_size()),
            None => binding.usual_role(),
        };
        let anchors = (role == Role::Workload).then(|| Arc::new(binding.anchors()));
        let policy = policy_key(&binding.metadata).filter(|_| role != Role::Alone)?;
        Some((key, Self { policy, anchors }))
    }
}

impl Namespace {
    fn read(hub: &Engine, name: &str) -> Self {
        let mut namespace = Self::default();
        let bindings = hub.cache.with_prefix(&BINDING.key(name, ""), |_| true);
        for (template, member) in bindings.iter().filter_map(|it| Member::read(hub, it)) {
            namespace.remove(&template);
            namespace.insert(template, member);
        }
        namespace
    }

    fn followers(&self, policy: &ObjectKey) -> Vec<ObjectKey> {
        self.units.get(policy).into_iter().flat_map(|it| it.followers.clone()).collect()
    }

    fn union(&mut self, policy: &ObjectKey) -> Option<Arc<Anchors>> {
        let Unit { workloads, union, .. } = self.units.get_mut(policy)?;
        let compute = || {
            let mut all = Anchors::default();
            for one in workloads.keys() {
                all.add(one);
            }
            Arc::new(all)
        };
        Some(union.get_or_insert_with(compute).clone())
    }

    fn replace(&mut self, template: &ObjectKey, now: Option<Member>) -> Vec<ObjectKey> {
        let before = self.members.get(template);
        if before == now.as_ref() {
            return Vec::new();
        }
        let workloads = before.into_iter().chain(&now).filter(|it| it.anchors.is_some());
        let mut policies: BTreeSet<ObjectKey> = workloads.map(|it| it.policy.clone()).collect();
        policies.retain(|it| self.units.get(it).is_some_and(|unit| !unit.followers.is_empty()));
        let unions: Vec<_> = policies.iter().map(|it| self.union(it)).collect();
        self.remove(template);
        if let Some(member) = now {
            self.insert(template.clone(), member);
        }
        let mut affected = Vec::new();
        for (policy, before) in policies.iter().zip(unions) {
            if self.union(policy) != before {
                affected.extend(self.followers(policy));
            }
        }
        affected
    }

    fn insert(&mut self, template: ObjectKey, mut member: Member) {
        let unit = self.units.entry(member.policy.clone()).or_default();
        match member.anchors.clone().map(|it| unit.workloads.entry(it)) {
            None => _ = unit.followers.insert(template.clone()),
            Some(Entry::Occupied(mut equal)) => {
                *equal.get_mut() += 1;
                member.anchors = Some(equal.key().clone());
            }
            Some(Entry::Vacant(new)) => {
                new.insert(1);
                unit.union = None;
            }
        }
        self.members.insert(template, member);
    }

    fn remove(&mut self, template: &ObjectKey) {
        let Some(member) = self.members.remove(template) else { return };
        let Some(unit) = self.units.get_mut(&member.policy) else { return };
        unit.followers.remove(template);
        if let Some(Entry::Occupied(mut equal)) = member.anchors.map(|it| unit.workloads.entry(it))
        {
            *equal.get_mut() -= 1;
            if *equal.get() == 0 {
                equal.remove();
                unit.union = None;
            }
        }
        if unit.followers.is_empty() && unit.workloads.is_empty() {
            self.units.remove(&member.policy);
        }
    }
}
