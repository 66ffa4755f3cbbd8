//! The objects that an explanation depends on, as JSON and through their types.

use kogge_api::{
    Unreadable,
    fleet::Cluster,
    flux::Kustomization,
    kind,
    work::{Dependent, ResourceBinding},
};
use kogge_model::{ObjectKey, object::items};
use serde::de::DeserializeOwned;
use serde_json::Value;

use crate::nodes::ClusterDecisions;

/// The objects on the hub that an explanation depends on, read at one time.
#[derive(Debug)]
pub struct Observed {
    pub key: ObjectKey,
    /// False for objects that configure the hub.
    pub may_run: bool,
    pub object: Value,
    /// The Kustomization that created the object, or null.
    pub source: Value,
    /// Null if no policy selects the object, and it is no dependency on a cluster.
    pub binding: Value,
    /// The Clusters where the object runs. For a Cluster, the object itself.
    pub clusters: Vec<Value>,
    /// The volume claims that the object's pods mount.
    pub volume_claims: Vec<VolumeClaim>,
    /// The decisions of node autoscalers on the waiting pods of the object's namespace.
    pub decisions: Vec<ClusterDecisions>,
    /// The newest event is the first.
    pub events: Vec<Value>,
}

#[derive(Debug)]
pub struct VolumeClaim {
    pub name: String,
    /// Null if the volume claim is on no cluster.
    pub binding: Value,
}

/// Returns the names of the volume claims that a workload's pods mount.
pub fn volume_claims(workload: &Value) -> Vec<String> {
    let pod = if workload["kind"] == "Pod" { workload } else { &workload["spec"]["template"] };
    let volumes = items(pod, "/spec/volumes").iter();
    let name = |it: &Value| Some(it.pointer("/persistentVolumeClaim/claimName")?.as_str()?.into());
    volumes.filter_map(name).collect()
}

/// The observed objects of kogge's own kinds. An unreadable object counts as absent.
pub(crate) struct Typed {
    pub source: Option<Kustomization>,
    /// Empty if the object has no binding.
    pub binding: ResourceBinding,
    pub companion: Option<Companion>,
    pub clusters: Vec<Cluster>,
    /// The names of the volume claims, with their bindings.
    pub volume_claims: Vec<(String, ResourceBinding)>,
    pub unreadable: Vec<Unreadable>,
    /// Whether the object with the state is unreadable: the binding, or the explained Cluster.
    pub is_unknown: bool,
}

/// An object without a policy of its own, which came to its clusters as a dependency.
pub(crate) enum Companion {
    /// The workloads that need it, with their clusters: `deployment.apps/web on eu, us`.
    NeededBy(Vec<String>),
    /// No workload needs it any more. These clusters keep it.
    LeftOn(String),
}

impl Companion {
    /// The hub computes the binding of a dependency. So it has no uid, and no placement.
    fn of(binding: &ResourceBinding) -> Option<Self> {
        let spec = &binding.spec;
        let is_computed = spec.placement.is_none() && spec.preserve_resources_on_deletion.is_some();
        if !is_computed || !binding.metadata.uid.is_empty() {
            return None;
        }
        let dependent = |entry: &Dependent| {
            let key = entry.resource.as_ref()?.key();
            let clusters: Vec<&str> = entry.clusters.iter().map(|it| it.name.as_str()).collect();
            Some(format!(
                "{} on {}",
                ObjectKey { namespace: String::new(), ..key },
                clusters.join(", ")
            ))
        };
        let dependents: Vec<String> = spec.required_by.iter().filter_map(dependent).collect();
        let clusters: Vec<&str> = spec.clusters.iter().map(|it| it.name.as_str()).collect();
        Some(if dependents.is_empty() {
            Self::LeftOn(clusters.join(", "))
        } else {
            Self::NeededBy(dependents)
        })
    }
}

impl Typed {
    pub fn of(observed: &Observed) -> Self {
        let mut unreadable = Vec::new();
        let binding = read(&observed.binding, &mut unreadable).unwrap_or_default();
        let lacks_binding = !unreadable.is_empty();
        let clusters = observed.clusters.iter().filter_map(|it| read(it, &mut unreadable));
        let clusters: Vec<Cluster> = clusters.collect();
        let mounted = observed.volume_claims.iter();
        Self {
            volume_claims: mounted
                .filter_map(|it| Some((it.name.clone(), read(&it.binding, &mut unreadable)?)))
                .filter(|(_, binding)| Companion::of(binding).is_none())
                .collect(),
            source: read(&observed.source, &mut unreadable),
            is_unknown: lacks_binding
                || kind::CLUSTER.matches(&observed.key) && clusters.is_empty(),
            companion: Companion::of(&binding),
            binding,
            clusters,
            unreadable,
        }
    }
}

/// Returns `None` for null, and for an object that it adds to `unreadable`.
fn read<T: DeserializeOwned>(object: &Value, unreadable: &mut Vec<Unreadable>) -> Option<T> {
    if object.is_null() {
        return None;
    }
    kogge_api::read(object).map_err(|error| unreadable.push(error)).ok()
}
