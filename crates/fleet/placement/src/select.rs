//! Finds the policy of a template. A lookup reads a few short lists, even among many policies.
//!
//! A new template gets the best matching policy. A `PropagationPolicy` comes before a
//! `ClusterPropagationPolicy`, then the higher priority counts, then the kind of match (name,
//! labels, all), then the smaller name. The policy keeps the template while it selects it, unless a
//! policy with `preemption: Always` takes it over.
//!
//! A policy that selects by `kind: "*"` comes after every policy that names the template's kind,
//! and loses the template to such a policy at any time. [`system`] objects have a stricter rule.

use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::fmt;
use std::sync::Arc;

use kogge_api::policy::{PolicySpec, Preemption, ResourceSelector};
use kogge_model::object::group_of;

use self::bucket::{Bucket, matches};

mod bucket;
pub mod system;

/// An object to place. `namespace` is empty for cluster-scoped kinds.
#[derive(Clone, Copy, Debug)]
pub struct Template<'a> {
    pub api_version: &'a str,
    /// The apiVersion of its fields, if a conversion webhook makes that another one. Selectors may
    /// name either.
    pub written_as: Option<&'a str>,
    pub kind: &'a str,
    pub namespace: &'a str,
    pub name: &'a str,
    pub uid: &'a str,
    pub labels: &'a BTreeMap<String, String>,
    /// `None` for kinds without replicas.
    pub replicas: Option<u32>,
    /// Whether it is a hook of a Helm release.
    pub is_hook: bool,
    /// An administrator has freed it from its TenantPolicy, so no policy of its namespace selects it.
    pub is_exempt: bool,
}

impl Template<'_> {
    /// The namespace whose policies may select it.
    fn own_scope(&self) -> Option<&str> {
        Some(self.namespace).filter(|it| !it.is_empty() && !self.is_exempt)
    }
}

static NO_LABELS: BTreeMap<String, String> = BTreeMap::new();

impl Default for Template<'_> {
    fn default() -> Self {
        Self {
            is_hook: false,
            is_exempt: false,
            api_version: "",
            written_as: None,
            kind: "",
            namespace: "",
            name: "",
            uid: "",
            labels: &NO_LABELS,
            replicas: None,
        }
    }
}

#[derive(Clone, Debug, PartialEq)]
pub struct Policy {
    /// `None` for a `ClusterPropagationPolicy`.
    pub namespace: Option<String>,
    pub name: String,
    pub spec: PolicySpec,
}

impl fmt::Display for Policy {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match &self.namespace {
            Some(namespace) => write!(f, "PropagationPolicy {namespace}/{}", self.name),
            None => write!(f, "ClusterPropagationPolicy {}", self.name),
        }
    }
}

impl Policy {
    pub fn key(&self) -> kogge_model::ObjectKey {
        kogge_api::policy::key(self.namespace.as_deref(), &self.name)
    }

    /// Returns false only if the policy selects no template with this key, whatever its labels.
    pub fn may_select(&self, kind: &str, namespace: &str, name: &str) -> bool {
        let is_match =
            |it: &ResourceSelector| fits(&it.kind, kind) && ["", name].contains(&&*it.name);
        self.namespace.as_ref().is_none_or(|it| it == namespace)
            && self.spec.resource_selectors.iter().any(is_match)
    }

    /// Whether the policy selects the template by its kind, and not only by `*`.
    pub fn names_kind_of(&self, template: &Template<'_>) -> bool {
        selects(self, template, template.kind)
    }
}

/// The policy that placed a template last, from the template's binding.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct LastPolicy<'a> {
    /// `None` for a `ClusterPropagationPolicy`.
    pub namespace: Option<&'a str>,
    pub name: &'a str,
    /// An earlier release placed the template. A policy for `*` then keeps it, unless the policy
    /// that names its kind [takes over](PolicySpec::takes_over).
    pub is_of_earlier_release: bool,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Match {
    Name,
    Labels,
    All,
}

/// The smallest rank wins.
type Rank<'a> = (Reverse<i32>, Match, &'a str);

#[derive(Clone, Debug, Default)]
pub struct PolicyIndex {
    /// By namespace and name.
    policies: BTreeMap<(Option<String>, String), Arc<Policy>>,
    /// By scope, apiVersion and kind. The scope is a namespace, or empty for cluster-wide policies.
    buckets: BTreeMap<(String, String, String), Bucket>,
}

const ANY: &str = "*";

impl PolicyIndex {
    pub fn new(policies: Vec<Policy>) -> Self {
        let mut index = Self::default();
        for policy in policies {
            index.insert(policy);
        }
        index
    }

    /// Adds a policy, in place of the one with its name.
    pub fn insert(&mut self, policy: Policy) {
        self.remove(policy.namespace.as_deref(), &policy.name);
        let policy = Arc::new(policy);
        for (at, selector) in policy.spec.resource_selectors.iter().enumerate() {
            let bucket = self.buckets.entry(bucket_of(&policy, selector)).or_default();
            bucket.edit(selector, |list| {
                // The first match in each list is then the best one.
                let place = list.partition_point(|(other, _)| order(other) <= order(&policy));
                list.insert(place, (policy.clone(), at));
            });
        }
        self.policies.insert((policy.namespace.clone(), policy.name.clone()), policy);
    }

    pub fn remove(&mut self, namespace: Option<&str>, name: &str) {
        let key = (namespace.map(str::to_owned), name.to_owned());
        let Some(policy) = self.policies.remove(&key) else { return };
        for selector in &policy.spec.resource_selectors {
            let key = bucket_of(&policy, selector);
            let Some(bucket) = self.buckets.get_mut(&key) else { continue };
            bucket.edit(selector, |list| list.retain(|(other, _)| other.name != name));
            if bucket.is_empty() {
                self.buckets.remove(&key);
            }
        }
    }

    pub fn policies(&self) -> impl Iterator<Item = &Policy> {
        self.policies.values().map(Arc::as_ref)
    }

    /// The part of the index that decides on one template, which `last` has placed.
    #[must_use]
    pub fn for_template(&self, template: &Template<'_>, last: Option<LastPolicy<'_>>) -> Self {
        let scopes = template.own_scope().into_iter().chain([""]);
        let buckets = scopes.flat_map(|scope| {
            [template.kind, ANY].into_iter().flat_map(|kind| self.buckets_of(scope, template, kind))
        });
        let entries = buckets.flat_map(|it| it.lists(template).chain([&it.others]).flatten());
        let matching = entries.filter_map(|it| matches(it, template)).map(|(_, policy)| policy);
        Self::new(matching.chain(last.and_then(|it| self.get(it))).cloned().collect())
    }

    /// Returns the policy of a template that the policy `last` placed last.
    ///
    /// That policy keeps the template while it selects it and no other takes it over. Otherwise,
    /// and without such a policy, the best match is returned.
    pub fn follow(&self, template: &Template<'_>, last: Option<LastPolicy<'_>>) -> Option<&Policy> {
        let holder = last.filter(|it| it.namespace.is_none() || !template.is_exempt);
        let holder = holder.and_then(|it| self.get(it));
        if let Some(holder) = holder.filter(|it| it.names_kind_of(template)) {
            return Some(self.preemptor(holder, template, &[template.kind]).unwrap_or(holder));
        }
        let Some(holder) = holder.filter(|it| selects(it, template, ANY)) else {
            return self.select(template);
        };
        let is_kept = last.is_some_and(|it| it.is_of_earlier_release);
        self.best(template, template.kind)
            .filter(|it| !is_kept || it.spec.takes_over)
            .or_else(|| self.preemptor(holder, template, &[template.kind, ANY]))
            .or(Some(holder))
    }

    fn get(&self, last: LastPolicy<'_>) -> Option<&Policy> {
        let key = (last.namespace.map(str::to_owned), last.name.to_owned());
        self.policies.get(&key).map(Arc::as_ref)
    }

    /// Returns the best policy with `preemption: Always` that selects the template by name and
    /// outranks its holder. A `PropagationPolicy` outranks every `ClusterPropagationPolicy`. Within
    /// one kind the higher priority counts.
    fn preemptor(
        &self,
        holder: &Policy,
        template: &Template<'_>,
        kinds: &[&str],
    ) -> Option<&Policy> {
        let outranks = |challenger: &Policy| match (&challenger.namespace, &holder.namespace) {
            (Some(_), None) => true,
            (None, Some(_)) => false,
            _ => holder.spec.priority < challenger.spec.priority,
        };
        let best_of = |scope: &str| {
            let buckets = kinds.iter().flat_map(|kind| self.buckets_of(scope, template, kind));
            let by_name = buckets.filter_map(|it| it.by_name.get(template.name)).flatten();
            let found = by_name.filter_map(|it| matches(it, template));
            best_of_all(
                found.filter(|(_, it)| it.spec.preemption == Preemption::Always && outranks(it)),
            )
        };
        let namespaced = template.own_scope().and_then(best_of);
        namespaced.or_else(|| best_of(""))
    }

    /// Returns the best match for a template that no policy has placed yet.
    pub fn select(&self, template: &Template<'_>) -> Option<&Policy> {
        self.best(template, template.kind).or_else(|| self.best(template, ANY))
    }

    /// Returns the best match among the selectors with this `kind`.
    fn best(&self, template: &Template<'_>, kind: &str) -> Option<&Policy> {
        let best_of = |scope: &str| {
            let buckets = self.buckets_of(scope, template, kind).into_iter();
            best_of_all(buckets.filter_map(|it| it.best(template)))
        };
        let namespaced = template.own_scope().and_then(best_of);
        namespaced.or_else(|| best_of(""))
    }

    /// Returns the buckets of one scope and `kind` that may select the template.
    fn buckets_of(&self, scope: &str, template: &Template<'_>, kind: &str) -> Vec<&Bucket> {
        let bucket = |version: &str| {
            self.buckets.get(&(scope.to_owned(), version.to_owned(), kind.to_owned()))
        };
        versions(template, kind).filter_map(bucket).collect()
    }
}

fn bucket_of(policy: &Policy, selector: &ResourceSelector) -> (String, String, String) {
    let scope = policy.namespace.clone().unwrap_or_default();
    (scope, selector.api_version.clone(), selector.kind.clone())
}

fn order(policy: &Policy) -> (Reverse<i32>, &str) {
    (Reverse(policy.spec.priority), &policy.name)
}

fn best_of_all<'a>(found: impl Iterator<Item = (Rank<'a>, &'a Policy)>) -> Option<&'a Policy> {
    found.min_by_key(|(rank, _)| *rank).map(|(_, policy)| policy)
}

/// The second apiVersion that a selector may name. Both versions of exports and imports are equal.
fn other_version<'a>(template: &Template<'a>) -> Option<&'a str> {
    match template.api_version {
        "multicluster.x-k8s.io/v1alpha1" => Some("multicluster.x-k8s.io/v1beta1"),
        _ => template.written_as,
    }
}

/// The values of `apiVersion` with which a selector of this `kind` includes the template.
fn versions<'a>(template: &Template<'a>, kind: &str) -> impl Iterator<Item = &'a str> + use<'a> {
    let any = may_match_any(template);
    let named = [Some(template.api_version), other_version(template)]
        .map(|it| it.filter(|_| any || kind != ANY));
    named.into_iter().flatten().chain(any.then_some(ANY))
}

/// Whether a policy selects the template by a selector of this `kind`, regardless of other policies.
fn selects(policy: &Policy, template: &Template<'_>, kind: &str) -> bool {
    let is_in_scope = policy.namespace.as_deref().is_none_or(|it| it == template.namespace);
    is_in_scope
        && policy.spec.resource_selectors.iter().any(|selector| {
            selector.kind == kind
                && versions(template, kind).any(|version| version == selector.api_version)
                && selected_by(policy, selector, template).is_some()
        })
}

fn selected_by(
    policy: &Policy,
    selector: &ResourceSelector,
    template: &Template<'_>,
) -> Option<Match> {
    let is_named = || {
        system::is_named_by(selector) && system::may_select(policy.namespace.as_deref(), selector)
    };
    matched_by(selector, template).filter(|_| !system::is_system(template) || is_named())
}

fn matched_by(selector: &ResourceSelector, template: &Template<'_>) -> Option<Match> {
    if !selector.namespace.is_empty() && selector.namespace != template.namespace {
        return None;
    }
    if !selector.name.is_empty() {
        return (selector.name == template.name).then_some(Match::Name);
    }
    match &selector.label_selector {
        Some(labels) => labels.matches(template.labels).then_some(Match::Labels),
        None => Some(Match::All),
    }
}

/// The API groups that configure the hub itself.
const HUB_GROUPS: [&str; 9] = [
    "apps.karmada.io",
    "config.karmada.io",
    "cluster.karmada.io",
    "federation.k8s.io",
    "kogge.dev",
    "kustomize.toolkit.fluxcd.io",
    "policy.karmada.io",
    "source.toolkit.fluxcd.io",
    "work.karmada.io",
];

/// Whether `*` includes the template. It excludes the hub's own kinds, Events, and the `kube-*`
/// namespaces with their objects.
fn may_match_any(template: &Template<'_>) -> bool {
    let group = group_of(template.api_version);
    let of_kubernetes = template.namespace.starts_with("kube-")
        || (template.kind == "Namespace" && template.name.starts_with("kube-"));
    let own = matches!(template.kind, "Event" | "Lease" | "ClusterAutoscaler");
    !of_kubernetes && !own && !HUB_GROUPS.contains(&group)
}

/// The most specific match among selectors. An empty list selects every object.
pub(crate) fn best_match(selectors: &[ResourceSelector], object: &Template<'_>) -> Option<Match> {
    let has_version = |it: &str| fits(it, object.api_version) || Some(it) == other_version(object);
    let of_kind =
        selectors.iter().filter(|it| has_version(&it.api_version) && fits(&it.kind, object.kind));
    let best = of_kind.filter_map(|it| matched_by(it, object)).min();
    best.or(selectors.is_empty().then_some(Match::All))
}

pub(crate) fn fits(selector: &str, value: &str) -> bool {
    selector == value || selector == ANY
}

#[cfg(test)]
mod tests;
