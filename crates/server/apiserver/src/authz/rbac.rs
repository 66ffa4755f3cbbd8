//! An in-memory index of roles and bindings by subject.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::{Arc, RwLock},
};

use kogge_model::{locks, well_known::RBAC_GROUP};
use serde_json::Value;

use super::{Authorizer, Decision, Rule};
use crate::{request::RequestInfo, user::User};

/// Role-based access control. A request is denied unless a role allows it. `system:masters` may do
/// everything.
///
/// Callers pass each Role, ClusterRole, RoleBinding and ClusterRoleBinding to [`Rbac::upsert`] and
/// [`Rbac::remove`]. Clones share one index.
#[derive(Clone, Debug, Default)]
pub struct Rbac {
    index: Arc<RwLock<Index>>,
}

/// Namespace and name. The namespace is empty for cluster-wide kinds.
type Key = (String, String);

#[derive(Debug, Default)]
struct Index {
    roles: BTreeMap<Key, Role>,
    /// The rules of ClusterRoles that aggregate others.
    aggregated: BTreeMap<String, Arc<[Rule]>>,
    bindings: BTreeMap<Key, Binding>,
    by_subject: BTreeMap<(String, Subject), BTreeSet<String>>,
}

#[derive(Debug)]
struct Role {
    rules: Arc<[Rule]>,
    labels: Value,
    /// `aggregationRule.clusterRoleSelectors`
    selectors: Vec<Value>,
}

#[derive(Debug)]
struct Binding {
    subjects: BTreeSet<Subject>,
    role_is_cluster: bool,
    role: String,
}

/// A ServiceAccount is the user `system:serviceaccount:<namespace>:<name>`.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Subject {
    User(String),
    Group(String),
}

/// A binding that grants rules to a user.
struct Grant<'a> {
    namespace: &'a str,
    name: &'a str,
    binding: &'a Binding,
    subject: &'a Subject,
    rules: Option<&'a Arc<[Rule]>>,
}

impl Rbac {
    /// Adds or replaces a role or binding. Ignores other kinds.
    pub fn upsert(&self, object: &Value) {
        let mut index = locks::write(&self.index);
        let key = key_of(object);
        match object["kind"].as_str().unwrap_or_default() {
            "Role" | "ClusterRole" => {
                index.roles.insert(key, Role::read(object));
                index.aggregate();
            }
            "RoleBinding" | "ClusterRoleBinding" => {
                index.unbind(&key);
                index.bind(key, Binding::read(object));
            }
            _ => {}
        }
    }

    /// Removes a role or binding. `namespace` is empty for cluster-wide kinds.
    pub fn remove(&self, kind: &str, namespace: &str, name: &str) {
        let mut index = locks::write(&self.index);
        let key = (namespace.to_owned(), name.to_owned());
        match kind {
            "Role" | "ClusterRole" => {
                index.roles.remove(&key);
                index.aggregate();
            }
            "RoleBinding" | "ClusterRoleBinding" => index.unbind(&key),
            _ => {}
        }
    }

    /// The rules of a role, including aggregated ones. `None` if it does not exist.
    pub fn role_rules(&self, namespace: &str, name: &str) -> Option<Arc<[Rule]>> {
        let index = locks::read(&self.index);
        index.rules_of(namespace, name).cloned()
    }
}

impl Authorizer for Rbac {
    fn authorize(&self, user: &User, info: &RequestInfo) -> Decision {
        if user.is_master() {
            return Decision { allowed: true, reason: String::new() };
        }
        let index = locks::read(&self.index);
        let namespace = info.namespace.as_deref().unwrap_or_default();
        let mut missing = Vec::new();
        for grant in index.grants(user, namespace) {
            match grant.rules {
                Some(rules) if rules.iter().any(|it| it.allows(info)) => {
                    return Decision { allowed: true, reason: grant.reason() };
                }
                Some(_) => {}
                None => missing.push(grant.missing_role()),
            }
        }
        let reason = match missing.as_slice() {
            [] => String::new(),
            [one] => format!("RBAC: {one}"),
            many => format!("RBAC: [{}]", many.join(", ")),
        };
        Decision { allowed: false, reason }
    }

    fn rules(&self, user: &User, namespace: &str) -> Vec<Rule> {
        let all = || vec!["*".to_owned()];
        if user.is_master() {
            let resources =
                Rule { verbs: all(), groups: all(), resources: all(), ..Rule::default() };
            return vec![resources, Rule { verbs: all(), urls: all(), ..Rule::default() }];
        }
        let index = locks::read(&self.index);
        let grants = index.grants(user, namespace);
        grants.filter_map(|it| it.rules).flat_map(|it| it.iter().cloned()).collect()
    }

    fn has_rule(&self, user: &User, is_wanted: &dyn Fn(&Rule) -> bool) -> bool {
        let index = locks::read(&self.index);
        let own = index.by_subject.iter().filter(|((_, subject), _)| subject.includes(user));
        let mut grants = own.flat_map(|(key, names)| index.grants_of(key, names));
        user.is_master()
            || grants.any(|grant| grant.rules.is_some_and(|it| it.iter().any(is_wanted)))
    }

    fn namespaces_of(&self, user: &User) -> Vec<String> {
        let index = locks::read(&self.index);
        let own = index.by_subject.keys().filter(|(_, subject)| subject.includes(user));
        let mut names: Vec<String> = own.map(|(namespace, _)| namespace.clone()).collect();
        names.retain(|it| !it.is_empty());
        names.dedup();
        names
    }

    fn role_allows(&self, role: &str, info: &RequestInfo) -> bool {
        self.role_rules("", role).is_some_and(|rules| rules.iter().any(|it| it.allows(info)))
    }
}

impl Index {
    /// The bindings of a user: cluster-wide ones, then the ones of the namespace.
    fn grants<'a>(&'a self, user: &User, namespace: &'a str) -> impl Iterator<Item = Grant<'a>> {
        let groups = user.groups.iter().cloned().map(Subject::Group);
        let subjects: Vec<Subject> =
            std::iter::once(Subject::User(user.name.clone())).chain(groups).collect();
        let scopes = ["", namespace].into_iter().take(if namespace.is_empty() { 1 } else { 2 });
        let keys = scopes.flat_map(move |scope| {
            subjects.clone().into_iter().map(move |it| (scope.to_owned(), it))
        });
        keys.filter_map(|key| self.by_subject.get_key_value(&key))
            .flat_map(|(key, names)| self.grants_of(key, names))
    }

    /// The bindings of one entry of `by_subject`.
    fn grants_of<'a>(
        &'a self,
        (scope, subject): &'a (String, Subject),
        names: &'a BTreeSet<String>,
    ) -> impl Iterator<Item = Grant<'a>> {
        names.iter().filter_map(move |name| {
            let binding = self.bindings.get(&(scope.clone(), name.clone()))?;
            let of = if binding.role_is_cluster { "" } else { scope };
            let rules = self.rules_of(of, &binding.role);
            Some(Grant { namespace: scope, name, binding, subject, rules })
        })
    }

    fn rules_of(&self, namespace: &str, name: &str) -> Option<&Arc<[Rule]>> {
        let role = self.roles.get(&(namespace.to_owned(), name.to_owned()))?;
        match role.selectors.as_slice() {
            [] => Some(&role.rules),
            _ => self.aggregated.get(name),
        }
    }

    /// Computes the rules of aggregating roles. They may aggregate each other, so this repeats
    /// until no rule is added.
    fn aggregate(&mut self) {
        let cluster = || self.roles.iter().filter(|((namespace, _), _)| namespace.is_empty());
        let made: Vec<_> = cluster().filter(|(_, role)| !role.selectors.is_empty()).collect();
        let mut sets: BTreeMap<&str, BTreeSet<Rule>> = BTreeMap::new();
        loop {
            let before: usize = sets.values().map(BTreeSet::len).sum();
            for ((_, name), role) in &made {
                let mut rules = sets.get(name.as_str()).cloned().unwrap_or_default();
                let parts = cluster().filter(|((_, other), part)| {
                    other != name && role.selectors.iter().any(|it| selects(it, &part.labels))
                });
                for ((_, other), part) in parts {
                    match sets.get(other.as_str()) {
                        Some(theirs) => rules.extend(theirs.iter().cloned()),
                        None => rules.extend(part.rules.iter().cloned()),
                    }
                }
                sets.insert(name, rules);
            }
            if sets.values().map(BTreeSet::len).sum::<usize>() == before {
                break;
            }
        }
        self.aggregated = sets
            .into_iter()
            .map(|(name, rules)| (name.to_owned(), rules.into_iter().collect()))
            .collect();
    }

    fn bind(&mut self, key: Key, binding: Binding) {
        let (namespace, name) = &key;
        for subject in &binding.subjects {
            let names = self.by_subject.entry((namespace.clone(), subject.clone())).or_default();
            names.insert(name.clone());
        }
        self.bindings.insert(key, binding);
    }

    fn unbind(&mut self, key: &Key) {
        let Some(binding) = self.bindings.remove(key) else { return };
        let (namespace, name) = key;
        for subject in binding.subjects {
            let at = (namespace.clone(), subject);
            if let Some(names) = self.by_subject.get_mut(&at) {
                names.remove(name);
                if names.is_empty() {
                    self.by_subject.remove(&at);
                }
            }
        }
    }
}

impl Role {
    fn read(object: &Value) -> Self {
        let list = |value: &Value| value.as_array().cloned().unwrap_or_default();
        Self {
            rules: list(&object["rules"]).iter().map(Rule::read).collect(),
            labels: object["metadata"]["labels"].clone(),
            selectors: list(&object["aggregationRule"]["clusterRoleSelectors"]),
        }
    }
}

impl Binding {
    fn read(object: &Value) -> Self {
        let namespace = object["metadata"]["namespace"].as_str().unwrap_or_default();
        let subjects = object["subjects"].as_array().into_iter().flatten();
        Self {
            subjects: subjects.filter_map(|it| Subject::read(it, namespace)).collect(),
            role_is_cluster: object["roleRef"]["kind"] == "ClusterRole",
            role: object["roleRef"]["name"].as_str().unwrap_or_default().into(),
        }
    }
}

impl Subject {
    fn includes(&self, user: &User) -> bool {
        match self {
            Self::User(name) => *name == user.name,
            Self::Group(name) => user.is_in(name),
        }
    }

    fn read(subject: &Value, namespace: &str) -> Option<Self> {
        let name = subject["name"].as_str()?.to_owned();
        match subject["kind"].as_str()? {
            "User" => Some(Self::User(name)),
            "Group" => Some(Self::Group(name)),
            "ServiceAccount" => {
                let namespace = subject["namespace"].as_str().unwrap_or(namespace);
                Some(Self::User(format!("system:serviceaccount:{namespace}:{name}")))
            }
            _ => None,
        }
    }
}

impl Grant<'_> {
    fn role_kind(&self) -> &'static str {
        if self.binding.role_is_cluster { "ClusterRole" } else { "Role" }
    }

    fn reason(&self) -> String {
        let binding = match self.namespace {
            "" => format!("ClusterRoleBinding {:?}", self.name),
            namespace => format!("RoleBinding \"{}/{namespace}\"", self.name),
        };
        let subject = match self.subject {
            Subject::User(name) => format!("User {name:?}"),
            Subject::Group(name) => format!("Group {name:?}"),
        };
        let kind = self.role_kind();
        format!("RBAC: allowed by {binding} of {kind} {:?} to {subject}", self.binding.role)
    }

    fn missing_role(&self) -> String {
        let kind = self.role_kind().to_ascii_lowercase();
        format!("{kind}.{RBAC_GROUP} {:?} not found", self.binding.role)
    }
}

fn key_of(object: &Value) -> Key {
    let text = |key: &str| object["metadata"][key].as_str().unwrap_or_default().to_owned();
    (text("namespace"), text("name"))
}

/// Whether a LabelSelector matches the labels. An empty one matches all.
fn selects(selector: &Value, labels: &Value) -> bool {
    let equal = selector["matchLabels"].as_object().into_iter().flatten();
    let terms = selector["matchExpressions"].as_array().into_iter().flatten();
    equal.into_iter().all(|(key, value)| labels.get(key) == Some(value))
        && terms.into_iter().all(|term| {
            let found = labels.get(term["key"].as_str().unwrap_or_default());
            let listed = || {
                let values = term["values"].as_array().into_iter().flatten();
                found.is_some_and(|it| values.into_iter().any(|value| value == it))
            };
            match term["operator"].as_str() {
                Some("In") => listed(),
                Some("NotIn") => !listed(),
                Some("Exists") => found.is_some(),
                Some("DoesNotExist") => found.is_none(),
                _ => false,
            }
        })
}
