//! The objects of a fleet at one time, or a set of manifests.

use std::any::Any;
use std::borrow::Cow;
use std::collections::BTreeMap;
use std::sync::{Arc, OnceLock};

use jiff::Timestamp;
use kogge_api::Kind;
use kogge_model::{Labels, ObjectKey};
use serde::Serialize;

use crate::kinds::POD;
use crate::object::Object;
use crate::packed::{List, Packed};
use crate::route::{OwnContext, Route};
use crate::typed::Typed;

/// Everything that rules may read.
#[derive(Debug, Clone, Default)]
pub struct Snapshot {
    pub now: Timestamp,
    /// The clusters, sorted by name. Manifests are one cluster with [`Target::Manifests`].
    pub clusters: Vec<Cluster>,
    /// The hub's own objects: templates, bindings, Kustomizations. Manifests and plain contexts
    /// have no hub.
    pub hub: Option<Cluster>,
    /// The only namespace in which kinds with namespaces were read. `None` stands for all.
    pub namespace: Option<String>,
    /// The reason why `clusters` may be incomplete.
    pub unlisted: Option<Unread>,
    /// The selected contexts that are hubs, or second contexts of a cluster.
    pub left_out: Vec<String>,
    /// Whether a report unpacks one cluster at a time, and not one on each core.
    pub saves_memory: bool,
    /// The settings and facts that only one group of rules reads. See [`Snapshot::input`].
    pub inputs: Vec<Arc<dyn Any + Send + Sync>>,
}

/// The origin of a set of objects.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "lowercase")]
pub enum Target {
    #[default]
    Cluster,
    Hub,
    /// Files or a Git revision. Objects have no status or defaults, and may refer to objects that
    /// exist elsewhere.
    Manifests,
}

/// The objects of one cluster, of the hub, or of the manifests.
#[derive(Debug, Clone, Default)]
pub struct Cluster {
    pub name: String,
    pub target: Target,
    /// The version of Kubernetes as the cluster reports it, such as `v1.37.1`.
    pub version: Option<String>,
    pub labels: Labels,
    pub ready: bool,
    pub route: Route,
    /// The reason why nothing is known of a plain context. No rule runs on it then.
    pub outage: Option<Unread>,
    /// The kinds that could not be read.
    pub unread: BTreeMap<Kind, Unread>,
    /// The objects by kind and group.
    objects: BTreeMap<String, BTreeMap<String, List>>,
    typed: OnceLock<Typed>,
}

/// The reason why something could not be assessed.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct Unread {
    /// A sentence without the cluster's name, so that equal reasons fold.
    pub reason: String,
    /// A sentence with the action that helps.
    pub fix: String,
}

impl Cluster {
    /// Returns a ready cluster without objects.
    pub fn new(name: &str, target: Target) -> Self {
        Self { name: name.to_owned(), target, ready: true, ..Self::default() }
    }

    /// Returns the reader's context, if the cluster was read without a hub.
    pub fn own_context(&self) -> Option<&OwnContext> {
        if let Route::Direct(own) = &self.route { Some(own) } else { None }
    }

    /// Adds objects of any kinds. Each call sorts, so add many at once.
    pub fn extend(&mut self, objects: impl IntoIterator<Item = Object>) {
        self.typed.take();
        let mut added: BTreeMap<(String, String), Vec<Object>> = BTreeMap::new();
        for object in objects {
            let kind = (object.kind().to_owned(), object.group().to_owned());
            added.entry(kind).or_default().push(object);
        }
        for ((kind, group), objects) in added {
            self.objects.entry(kind).or_default().entry(group).or_default().extend(objects);
        }
    }

    /// Sets the objects of a kind. They are unpacked at their first use, and then stay so.
    pub fn set_pages(&mut self, kind: Kind, pages: Vec<Packed>) {
        self.typed.take();
        let groups = self.objects.entry(kind.name.to_owned()).or_default();
        groups.insert(kind.group.to_owned(), List::packed(pages));
    }

    /// Returns a copy that frees the objects which it unpacks. A loop over all clusters uses it to
    /// hold only one in memory.
    pub fn scratch(&self) -> Cow<'_, Self> {
        let is_packed = self.objects.values().flat_map(BTreeMap::values).any(List::is_packed);
        if is_packed { Cow::Owned(self.clone()) } else { Cow::Borrowed(self) }
    }

    /// Returns the objects of a kind, sorted by namespace and name.
    pub fn all(&self, kind: Kind) -> &[Object] {
        self.list(kind.group, kind.name)
    }

    /// Returns the pods in sets that are [alike](crate::replicas). No set is empty.
    pub(crate) fn replicas(&self) -> impl Iterator<Item = &[Object]> {
        self.all(POD).chunk_by(Object::is_like)
    }

    /// Returns the pods that are not ready, are being deleted, or have had a failure.
    pub(crate) fn troubled_pods(&self) -> impl Iterator<Item = &Object> {
        self.all(POD).iter().filter(|it| !it.head.is_calm)
    }

    /// Returns the objects of kogge's own kinds.
    pub fn typed(&self) -> &Typed {
        self.typed.get_or_init(|| Typed::of(|kind| self.objects.get(kind.name)?.get(kind.group)))
    }

    /// Returns the reason why [`Self::typed`] lacks some objects of a kind that was listed.
    pub(crate) fn unreadable(&self, kind: Kind) -> Option<Unread> {
        let reason = self.typed().failure(kind)?;
        let fix = "Use the same version of kogge as the hub, or correct the object.".to_owned();
        Some(Unread { reason, fix })
    }

    /// Returns the objects of a kind in one namespace.
    pub fn within(&self, kind: Kind, namespace: &str) -> &[Object] {
        let all = self.all(kind);
        let rest = &all[all.partition_point(|it| it.namespace() < namespace)..];
        &rest[..rest.partition_point(|it| it.namespace() == namespace)]
    }

    /// Returns one object. The namespace is empty for a kind without namespaces.
    pub fn get(&self, kind: Kind, namespace: &str, name: &str) -> Option<&Object> {
        search(self.all(kind), namespace, name)
    }

    pub fn find(&self, key: &ObjectKey) -> Option<&Object> {
        search(self.list(&key.group, &key.kind), &key.namespace, &key.name)
    }

    /// Returns the objects of all kinds.
    pub fn objects(&self) -> impl Iterator<Item = &Object> {
        self.lists().flatten()
    }

    /// Visits the objects of all kinds, and keeps none of them unpacked.
    pub fn visit(&self, visit: &mut dyn FnMut(&Object)) {
        self.objects.values().flat_map(BTreeMap::values).for_each(|it| it.visit(visit));
    }

    /// Returns the objects of each kind.
    pub(crate) fn lists(&self) -> impl Iterator<Item = &[Object]> {
        self.objects.values().flat_map(BTreeMap::values).map(List::objects)
    }

    /// Whether reading a kind did not fail. A kind that no rule lists is never read.
    pub fn is_readable(&self, kind: Kind) -> bool {
        !self.unread.contains_key(&kind)
    }

    fn list(&self, group: &str, kind: &str) -> &[Object] {
        self.objects.get(kind).and_then(|groups| groups.get(group)).map_or(&[], List::objects)
    }
}

fn search<'a>(sorted: &'a [Object], namespace: &str, name: &str) -> Option<&'a Object> {
    let index = sorted.binary_search_by(|it| (it.namespace(), it.name()).cmp(&(namespace, name)));
    sorted.get(index.ok()?)
}

impl Snapshot {
    /// Returns a snapshot of manifests.
    pub fn of_manifests(objects: impl IntoIterator<Item = Object>, now: Timestamp) -> Self {
        let mut manifests = Cluster::new("manifests", Target::Manifests);
        manifests.extend(objects);
        Self { now, clusters: vec![manifests], ..Self::default() }
    }

    /// Adds the settings or facts of a group of rules. They replace earlier ones of this type.
    pub fn set_input<T: Any + Send + Sync>(&mut self, input: T) {
        self.inputs.insert(0, Arc::new(input));
    }

    pub fn input<T: Any>(&self) -> Option<&T> {
        self.inputs.iter().find_map(|it| it.downcast_ref())
    }

    /// Whether the clusters are plain contexts of a kubeconfig.
    pub fn is_direct(&self) -> bool {
        self.clusters.first().is_some_and(|it| it.own_context().is_some())
    }

    pub fn cluster(&self, name: &str) -> Option<&Cluster> {
        self.clusters.iter().find(|it| it.name == name)
    }
}
