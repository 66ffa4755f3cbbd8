//! Selects the objects of a backup.
//!
//! The caller lists [`BackupSelection::resources`] and offers each object. Then it offers the
//! ClusterRoleBindings and the hub's ResourceBindings, and last it fetches the objects that the saved
//! ones need. The selection stores names only of resources that can be needed, such as claims and
//! roles.

mod filter;
mod related;
mod scope;
#[cfg(test)]
mod tests;

use std::collections::{BTreeMap, BTreeSet};

use serde_json::Value;

pub(crate) use self::{
    filter::{LabelFilter, NameFilter},
    related::related,
};
use crate::{
    ApiResource, BackupSpec, FieldError, ObjectRef, Source,
    names::EXCLUDE_LABEL,
    resources::{
        BINDINGS, CLAIMS, CLUSTER_ROLES, DECISIONS, DEFINITIONS, NAMESPACES, PODS,
        PRIORITY_CLASSES, SERVICE_ACCOUNTS, SNAPSHOTS, VOLUMES, WORKS,
    },
    restore::is_agents_own,
};
use kogge_api::work::ObjectReference;
use kogge_model::{
    json::{items, text},
    object::{label, name, namespace},
};
use scope::Scope;

/// The resources whose objects can be added because of another object.
const NEEDED: [&str; 7] =
    [BINDINGS, CLAIMS, CLUSTER_ROLES, DEFINITIONS, NAMESPACES, PRIORITY_CLASSES, VOLUMES];

/// Resources that serve the objects of another one, with that one.
const COHABITING: [(&str, &str); 6] = [
    ("events.events.k8s.io", "events"),
    ("daemonsets.extensions", "daemonsets.apps"),
    ("deployments.extensions", "deployments.apps"),
    ("replicasets.extensions", "replicasets.apps"),
    ("ingresses.extensions", "ingresses.networking.k8s.io"),
    ("networkpolicies.extensions", "networkpolicies.networking.k8s.io"),
];

#[derive(Debug, Clone)]
pub struct BackupSelection {
    namespaces: NameFilter,
    labels: LabelFilter,
    ordered: BTreeMap<String, String>,
    is_hub: bool,
    listed: Vec<ApiResource>,
    /// The resources of [`NEEDED`] that the filters admit.
    admitted: BTreeMap<String, ApiResource>,
    /// The hub's resources of bindings that the filters leave out, in whole or in part.
    decisions: Vec<ApiResource>,
    saves_namespaces: bool,
    warnings: Vec<String>,

    /// The source's namespaces, and whether a label excludes each.
    found_namespaces: BTreeMap<String, bool>,
    saved: BTreeSet<ObjectRef>,
    needed: BTreeSet<ObjectRef>,
    /// The resources with a saved object.
    used: BTreeSet<String>,
    /// The uids of the saved objects, and whether each has a namespace. Empty without `decisions`.
    templates: BTreeMap<String, bool>,
}

impl BackupSelection {
    /// `known` has the resources that the source can list, in the order of its discovery.
    pub fn new(
        spec: &BackupSpec,
        source: &Source,
        known: &[ApiResource],
    ) -> Result<Self, FieldError> {
        let namespaces = NameFilter::new(&spec.included_namespaces, &spec.excluded_namespaces);
        let scope = Scope::new(spec, known);
        let lists = |it: &ApiResource| scope.lists(it, namespaces.selects_all());
        let saves_namespaces = known.iter().any(|it| it.id() == NAMESPACES && lists(it));
        let listed = known.iter().filter(|it| it.id() == NAMESPACES || lists(it));
        let admitted = known.iter().filter(|resource| match resource.id().as_str() {
            NAMESPACES => saves_namespaces,
            id => NEEDED.contains(&id) && scope.admits(resource),
        });
        let mut warnings = scope.warnings();
        let unknown =
            spec.ordered_resources.keys().filter(|it| !known.iter().any(|r| r.has_name(it)));
        warnings.extend(unknown.map(|it| format!("the source has no resource {it:?} to order")));
        let labels = LabelFilter::new(spec.label_selector.as_ref(), &spec.or_label_selectors)?;
        let decisions = known.iter().filter(|resource| {
            let is_complete = labels.selects_all() && lists(resource);
            *source == Source::Hub && DECISIONS.contains(&resource.id().as_str()) && !is_complete
        });
        Ok(Self {
            decisions: decisions.cloned().collect(),
            labels,
            ordered: spec.ordered_resources.clone(),
            is_hub: *source == Source::Hub,
            listed: collection_order(listed.cloned().collect(), source),
            admitted: admitted.map(|it| (it.id(), it.clone())).collect(),
            namespaces,
            saves_namespaces,
            warnings,
            found_namespaces: BTreeMap::new(),
            saved: BTreeSet::new(),
            needed: BTreeSet::new(),
            used: BTreeSet::new(),
            templates: BTreeMap::new(),
        })
    }

    /// Returns the resources to list. Namespaces are first, since their labels exclude objects.
    pub fn resources(&self) -> &[ApiResource] {
        &self.listed
    }

    /// Returns the namespaces to list, or `None` for lists across all of them.
    pub fn namespaces(&self) -> Option<Vec<String>> {
        let names: BTreeSet<_> = self.namespaces.literals().cloned().collect();
        self.namespaces.is_literal().then(|| names.into_iter().collect())
    }

    /// Returns a `labelSelector` that shortens lists. It does not apply to Namespaces.
    pub fn label_query(&self) -> Option<String> {
        self.labels.query()
    }

    pub fn warnings(&self) -> Vec<String> {
        self.warnings.clone()
    }

    /// Returns the objects of a resource that `orderedResources` puts before the others.
    pub fn first(&self, resource: &ApiResource) -> Vec<ObjectRef> {
        let lists = self.ordered.iter().filter(|(name, _)| resource.has_name(name));
        let names = lists.flat_map(|(_, list)| list.split(',')).map(str::trim);
        let mut first = Vec::new();
        for (namespace, name) in names.map(|it| it.split_once('/').unwrap_or(("", it))) {
            let at = ObjectRef::new(&resource.id(), namespace, name);
            let is_valid = !name.is_empty() && namespace.is_empty() != resource.namespaced;
            if is_valid && self.has_namespace(namespace) && !first.contains(&at) {
                first.push(at);
            }
        }
        first
    }

    /// Returns the fields of a resource's objects that the selection reads beside `metadata`.
    pub fn read_fields(resource: &str) -> &'static [&'static str] {
        match resource {
            PODS => &["spec"],
            CLAIMS => &["spec", "status"],
            BINDINGS => &["roleRef", "subjects"],
            "secrets" => &["data", "type"],
            _ if DECISIONS.contains(&resource) => &["spec"],
            _ => &[],
        }
    }

    /// Whether to save a listed object.
    pub fn select(&mut self, resource: &str, object: &Value) -> bool {
        let is_selected = if resource == NAMESPACES {
            self.found_namespaces.insert(name(object).to_owned(), is_excluded(object));
            // With a selector and no list, only namespaces with a match are saved.
            let is_named = !self.namespaces.selects_all() || self.labels.selects(object);
            self.saves_namespaces && is_named && self.namespaces.selects(name(object))
        } else {
            self.labels.selects(object)
        };
        is_selected && self.select_additional(resource, object)
    }

    /// Returns the resources to list again for [`Self::select_binding`].
    pub fn binding_resources(&self) -> Vec<ApiResource> {
        let is_needed = self.used.contains(SERVICE_ACCOUNTS) && !self.lists_all_of(BINDINGS);
        let has_template = |it: &&ApiResource| self.templates.values().any(|x| *x == it.namespaced);
        let of_roles = self.admitted.get(BINDINGS).filter(|_| is_needed);
        of_roles.into_iter().chain(self.decisions.iter().filter(has_template)).cloned().collect()
    }

    /// Whether to save a ClusterRoleBinding for a saved ServiceAccount, or the ResourceBinding of
    /// a saved template. Without that, a restore could give the template to a broader policy.
    pub fn select_binding(&mut self, resource: &str, binding: &Value) -> bool {
        let is_saved = |subject: &Value| {
            let at = ObjectRef::new(
                SERVICE_ACCOUNTS,
                text(&subject["namespace"]),
                text(&subject["name"]),
            );
            subject["kind"] == "ServiceAccount" && self.saved.contains(&at)
        };
        let template = ObjectReference::in_binding(binding);
        let has_template = template.is_some_and(|it| self.templates.contains_key(&it.uid));
        (has_template || items(&binding["subjects"]).iter().any(is_saved))
            && !self.saved.contains(&ObjectRef::of(resource, binding))
            && self.select_additional(resource, binding)
    }

    /// Returns the next object that a saved one needs. It may not exist.
    pub fn next_additional(&mut self) -> Option<(ApiResource, ObjectRef)> {
        let at = self.needed.pop_first()?;
        self.saved.insert(at.clone());
        Some((self.admitted.get(&at.resource)?.clone(), at))
    }

    /// Whether to save an object that another one needs. Label selectors do not apply to it.
    pub fn select_additional(&mut self, resource: &str, object: &Value) -> bool {
        let is_terminating = !object["metadata"]["deletionTimestamp"].is_null();
        // No restore needs the agent's credentials, and a reader of the backup could use them.
        let is_credential = resource == "secrets" && is_agents_own(resource, object);
        // A hub that is restored must finish its deletions, and its Secrets are templates.
        let is_saved = !is_excluded(object)
            && self.has_namespace(namespace(object))
            && (self.is_hub || !(is_terminating || is_credential));
        if is_saved {
            self.record(resource, object);
        }
        is_saved
    }

    /// Returns the namespaces that the spec names and the source lacks.
    pub fn missing_namespaces(&self) -> Vec<String> {
        let names = self.namespaces.literals();
        names.filter(|it| !self.found_namespaces.contains_key(*it)).cloned().collect()
    }

    fn record(&mut self, resource: &str, object: &Value) {
        let is_decision = self.decisions.iter().any(|it| it.id() == resource);
        // A Namespace follows its objects anyway.
        if !self.decisions.is_empty()
            && resource != NAMESPACES
            && let Some(uid) = object["metadata"]["uid"].as_str()
        {
            self.templates.insert(uid.to_owned(), !namespace(object).is_empty());
        }
        if is_decision || resource == SERVICE_ACCOUNTS || NEEDED.contains(&resource) {
            let at = ObjectRef::of(resource, object);
            self.needed.remove(&at);
            self.saved.insert(at);
        }
        let mut needed = related(resource, object);
        if !namespace(object).is_empty() {
            needed.push(ObjectRef::new(NAMESPACES, "", namespace(object)));
        }
        // The group of a custom resource has a dot.
        if self.used.insert(resource.to_owned()) && resource.matches('.').count() >= 2 {
            needed.push(ObjectRef::new(DEFINITIONS, "", resource));
        }
        needed.retain(|reference| {
            self.admitted.contains_key(&reference.resource)
                && !self.saved.contains(reference)
                && !self.lists_all_of(&reference.resource)
        });
        self.needed.extend(needed);
    }

    fn has_namespace(&self, name: &str) -> bool {
        name.is_empty()
            || (self.namespaces.selects(name) && self.found_namespaces.get(name) != Some(&true))
    }

    fn lists_all_of(&self, resource: &str) -> bool {
        let Some(resource) = self.admitted.get(resource) else { return false };
        self.labels.selects_all() && self.listed.contains(resource)
    }
}

fn is_excluded(object: &Value) -> bool {
    label(object, EXCLUDE_LABEL) == Some("true")
}

/// Removes the resources that are never saved, and sorts the others as Velero does.
fn collection_order(mut resources: Vec<ApiResource>, source: &Source) -> Vec<ApiResource> {
    let ids: BTreeSet<String> = resources.iter().map(ApiResource::id).collect();
    resources.retain(|resource| {
        let id = resource.id();
        let is_twin = COHABITING.iter().any(|(twin, main)| *twin == id && ids.contains(*main));
        let is_computed =
            resource.group == "metrics.k8s.io" || (*source == Source::Hub && id == WORKS);
        let is_snapshot = *source != Source::Hub && SNAPSHOTS.contains(&id.as_str());
        !(is_twin || is_computed || is_snapshot)
    });
    let first = [NAMESPACES, PODS, CLAIMS, VOLUMES];
    resources.sort_by_cached_key(|resource| {
        let id = resource.id();
        (
            first.iter().position(|name| *name == id).unwrap_or(first.len()),
            !resource.group.is_empty(),
        )
    });
    resources
}
