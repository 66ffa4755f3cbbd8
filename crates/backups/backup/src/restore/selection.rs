//! Selects the objects of a restore, by its filters and by the facts of a first pass.

use std::collections::{BTreeMap, BTreeSet};

use kogge_model::{
    json::{items, text},
    object::{name, namespace},
};
use serde_json::Value;

use super::named::{Named, resource_of};
use crate::{
    ApiResource, FieldError, ObjectRef, RestoreSpec,
    resources::{
        CLAIMS, DEFINITIONS, JOBS, NAMESPACES, PODS, PRIORITY_CLASSES, REPLICA_SETS, VOLUMES,
    },
    select::{LabelFilter, NameFilter, related},
};

/// The workloads that create their pods again.
const CONTROLLERS: [&str; 6] = [
    "daemonsets.apps",
    "deployments.apps",
    JOBS,
    REPLICA_SETS,
    "replicationcontrollers",
    "statefulsets.apps",
];

#[derive(Debug, Clone)]
pub(super) struct Selection {
    namespaces: NameFilter,
    resources: NameFilter,
    pub named: Named,
    labels: LabelFilter,
    cluster_resources: Option<bool>,

    /// The objects that selected pods and claims need.
    needed: BTreeSet<ObjectRef>,
    /// The claim of each bound volume.
    claims: BTreeMap<String, ObjectRef>,
    /// The volumes with the reclaim policy `Delete`, and whether the filters select each.
    disposable: BTreeMap<String, bool>,
    /// The uids of the selected workloads.
    controllers: BTreeSet<Box<str>>,
}

impl Selection {
    pub fn new(spec: &RestoreSpec, known: &[ApiResource]) -> Result<Self, FieldError> {
        let included: Vec<_> = spec.included_resources.iter().map(|it| resource_of(it)).collect();
        Ok(Self {
            namespaces: NameFilter::new(&spec.included_namespaces, &spec.excluded_namespaces),
            resources: NameFilter::of_resources(&included, &spec.excluded_resources, known),
            named: Named::new(&spec.included_resources, known),
            labels: LabelFilter::new(spec.label_selector.as_ref(), &spec.or_label_selectors)?,
            cluster_resources: spec.include_cluster_resources,
            needed: BTreeSet::new(),
            claims: BTreeMap::new(),
            disposable: BTreeMap::new(),
            controllers: BTreeSet::new(),
        })
    }

    pub fn observes(resource: &str) -> bool {
        [PODS, CLAIMS, VOLUMES].contains(&resource) || may_control_pods(resource)
    }

    pub fn observe(&mut self, resource: &str, object: &Value) {
        let is_selected = self.passes_filters(resource, object);
        if is_selected {
            self.needed.extend(related(resource, object));
        }
        if resource == CLAIMS && self.namespaces.selects(namespace(object)) {
            let volumes = related(resource, object).into_iter();
            self.claims.extend(volumes.map(|it| (it.name, ObjectRef::of(resource, object))));
        } else if resource == VOLUMES && object["spec"]["persistentVolumeReclaimPolicy"] == "Delete"
        {
            self.disposable.insert(name(object).to_owned(), is_selected);
        } else if is_selected && may_control_pods(resource) {
            self.controllers.extend(object["metadata"]["uid"].as_str().map(Box::from));
        }
    }

    /// Resolves names of a resource that the target does not have yet.
    pub fn resolve(&mut self, resource: &ApiResource) {
        self.resources.resolve(resource);
        self.named.resolve(resource);
    }

    pub fn unknown_resources(&self) -> &[String] {
        self.resources.unresolved()
    }

    pub fn has_namespace(&self, name: &str) -> bool {
        self.namespaces.selects(name)
    }

    pub fn may_select(&self, resource: &str, namespace: &str) -> bool {
        if resource == NAMESPACES {
            // A restore of single objects creates only the namespaces that they need.
            return self.resources.selects(resource)
                && (self.labels.selects_all()
                    || self.resources.literals().any(|it| it == resource));
        }
        self.lists(resource, namespace)
            || ([VOLUMES, PRIORITY_CLASSES].contains(&resource) && self.admits(resource))
    }

    pub fn selects(&self, resource: &str, object: &Value) -> bool {
        if resource == NAMESPACES {
            let is_named =
                !self.named.has_one_of(resource) || self.named.selects(resource, name(object));
            return is_named && self.namespaces.selects(name(object));
        }
        self.passes_filters(resource, object) || self.is_needed(&ObjectRef::of(resource, object))
    }

    /// Whether a volume is left out, so that its claim must get a new one.
    pub fn reprovisions(&self, volume: &str) -> bool {
        self.disposable.get(volume).is_some_and(|it| *it || self.has_claim_of(volume))
    }

    /// Whether the restore includes the claim that was bound to a volume.
    pub fn has_claim_of(&self, volume: &str) -> bool {
        self.is_needed(&ObjectRef::new(VOLUMES, "", volume))
    }

    /// Whether the restore includes the workload that controls an object.
    pub fn has_controller_of(&self, object: &Value) -> bool {
        controller(object).is_some_and(|it| self.controllers.contains(text(&it["uid"])))
    }

    fn passes_filters(&self, resource: &str, object: &Value) -> bool {
        self.lists(resource, namespace(object))
            && self.named.selects(resource, name(object))
            && self.labels.selects(&super::marks::without_copied_label(object))
    }

    fn lists(&self, resource: &str, namespace: &str) -> bool {
        self.resources.selects(resource)
            && match namespace {
                "" => self.cluster_resources.unwrap_or_else(|| self.namespaces.selects_all()),
                name => self.namespaces.selects(name),
            }
    }

    /// Whether the restore takes an object of a resource because a selected object needs it.
    fn admits(&self, resource: &str) -> bool {
        let is_of_named_claim = resource == VOLUMES
            && self.named.has_one_of(CLAIMS)
            && !self.resources.excludes(resource);
        (self.resources.selects(resource) || is_of_named_claim)
            && (resource == CLAIMS || self.cluster_resources != Some(false))
    }

    fn is_needed(&self, at: &ObjectRef) -> bool {
        let claim = self.claims.get(&at.name).filter(|_| at.resource == VOLUMES);
        self.admits(&at.resource)
            && (self.needed.contains(at) || claim.is_some_and(|it| self.is_needed(it)))
    }
}

/// Any custom resource may have an operator that creates pods. Its group has a dot.
fn may_control_pods(resource: &str) -> bool {
    let is_custom = resource.matches('.').count() >= 2 && !resource.ends_with(".k8s.io");
    is_custom || CONTROLLERS.contains(&resource)
}

pub(super) fn controller(object: &Value) -> Option<&Value> {
    items(&object["metadata"]["ownerReferences"]).iter().find(|it| it["controller"] == true)
}

/// Returns the names of the resource that a CustomResourceDefinition defines.
pub(super) fn defined_resource(resource: &str, definition: &Value) -> Option<ApiResource> {
    let names = &definition["spec"]["names"];
    (resource == DEFINITIONS).then(|| ApiResource {
        group: text(&definition["spec"]["group"]).into(),
        kind: text(&names["kind"]).into(),
        plural: text(&names["plural"]).into(),
        singular: text(&names["singular"]).into(),
        short_names: items(&names["shortNames"]).iter().map(|it| text(it).into()).collect(),
        ..ApiResource::default()
    })
}
