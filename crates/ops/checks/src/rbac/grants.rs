//! The roles and bindings of one API server, with each binding resolved to its rules.

use std::{
    collections::{BTreeMap, BTreeSet},
    fmt,
    sync::LazyLock,
};

use kogge_api::Kind;
use kogge_model::{
    Selector,
    json::{items, text},
    labels_of,
    well_known::{
        AUTHENTICATED, BACKUP_USER, BOOTSTRAPPING_LABEL, CLUSTER_ADMINS, KUBE_SYSTEM, MASTERS,
        RESTORE_USER, SYSTEM_NAMESPACE,
    },
};
use serde_json::{Value, json};

use super::rule::{Request, Rule};
use crate::{Cluster, Object, Target, kinds};

/// The kinds that the evaluation needs.
pub const KINDS: &[Kind] =
    &[kinds::CLUSTER_ROLE, kinds::CLUSTER_ROLE_BINDING, kinds::ROLE, kinds::ROLE_BINDING];

/// The default roles that manifests often bind, reduced to the rights that decide on a finding.
static ASSUMED_ROLES: LazyLock<[Object; 6]> = LazyLock::new(|| {
    let role = |kind: &str, name: &str, verb: &str, group: &str, resource: &str| {
        Object::from(json!({
            "kind": kind,
            "metadata": {"name": name, "namespace": KUBE_SYSTEM,
                "labels": {BOOTSTRAPPING_LABEL: "rbac-defaults"}},
            "rules": [{"verbs": [verb], "apiGroups": [group], "resources": [resource]}],
        }))
    };
    [
        role("ClusterRole", "cluster-admin", "*", "*", "*"),
        role("ClusterRole", "admin", "create", "", "serviceaccounts/token"),
        role("ClusterRole", "edit", "create", "", "serviceaccounts/token"),
        role("ClusterRole", "view", "list", "", "configmaps"),
        role(
            "ClusterRole",
            "system:auth-delegator",
            "create",
            "authentication.k8s.io",
            "tokenreviews",
        ),
        role("Role", "extension-apiserver-authentication-reader", "get", "", "configmaps"),
    ]
});

/// A subject of a binding. The user `system:serviceaccount:a:b` is read as a ServiceAccount.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Subject {
    User(String),
    Group(String),
    ServiceAccount { namespace: String, name: String },
}

impl Subject {
    fn read(subject: &Value, namespace: &str) -> Option<Self> {
        let name = subject["name"].as_str()?;
        let account = |(namespace, name): (&str, &str)| Self::ServiceAccount {
            namespace: namespace.into(),
            name: name.into(),
        };
        match subject["kind"].as_str()? {
            "User" => {
                let parts =
                    name.strip_prefix("system:serviceaccount:").and_then(|it| it.split_once(':'));
                Some(parts.map_or_else(|| Self::User(name.into()), account))
            }
            "Group" => Some(Self::Group(name.into())),
            "ServiceAccount" => {
                let own = subject["namespace"].as_str().filter(|it| !it.is_empty());
                let namespace = own.unwrap_or(namespace);
                (!namespace.is_empty()).then(|| account((namespace, name)))
            }
            _ => None,
        }
    }

    /// Whether the subject covers requests without credentials.
    pub fn is_anonymous(&self) -> bool {
        matches!(self, Self::User(it) if it == "system:anonymous")
            || self.is_group("system:unauthenticated")
    }

    /// Whether the subject covers every user or every ServiceAccount.
    pub fn is_everyone(&self) -> bool {
        self.is_group(AUTHENTICATED) || self.is_group("system:serviceaccounts")
    }

    pub fn is_group(&self, name: &str) -> bool {
        matches!(self, Self::Group(it) if it == name)
    }

    /// The namespace of a ServiceAccount, or of the group of all ServiceAccounts in a namespace.
    pub fn namespace(&self) -> Option<&str> {
        match self {
            Self::ServiceAccount { namespace, .. } => Some(namespace),
            Self::Group(name) => name.strip_prefix("system:serviceaccounts:"),
            Self::User(_) => None,
        }
    }
}

impl fmt::Display for Subject {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::User(name) => write!(f, "User {name}"),
            Self::Group(name) => write!(f, "Group {name}"),
            Self::ServiceAccount { namespace, name } => {
                write!(f, "ServiceAccount {namespace}/{name}")
            }
        }
    }
}

/// A RoleBinding or ClusterRoleBinding.
#[derive(Debug)]
pub struct Binding<'a> {
    pub object: &'a Object,
    /// Empty for a ClusterRoleBinding.
    pub namespace: &'a str,
    pub name: &'a str,
    pub subjects: BTreeSet<Subject>,
    pub role: RoleKey<'a>,
}

/// The namespace and name of a role. The namespace is empty for a ClusterRole.
pub type RoleKey<'a> = (&'a str, &'a str);

#[derive(Debug)]
pub struct Role<'a> {
    object: &'a Object,
    /// Includes the rules of aggregated ClusterRoles.
    pub rules: BTreeSet<Rule>,
}

#[derive(Debug)]
pub struct Grants<'a> {
    pub roles: BTreeMap<RoleKey<'a>, Role<'a>>,
    pub bindings: Vec<Binding<'a>>,
}

impl<'a> Grants<'a> {
    pub fn read(cluster: &'a Cluster) -> Self {
        let role = |object: &'a Object| {
            (
                key_of(object),
                Role { object, rules: items(&object["rules"]).iter().map(Rule::read).collect() },
            )
        };
        let assumed = ASSUMED_ROLES.iter().filter(|_| cluster.target == Target::Manifests);
        let roles = assumed.chain(cluster.all(kinds::CLUSTER_ROLE)).chain(cluster.all(kinds::ROLE));
        let bindings =
            cluster.all(kinds::CLUSTER_ROLE_BINDING).iter().chain(cluster.all(kinds::ROLE_BINDING));
        let mut grants = Self {
            roles: roles.map(role).collect(),
            bindings: bindings.map(Binding::read).collect(),
        };
        grants.aggregate();
        grants
    }

    /// The rules that a binding grants. A missing role grants nothing.
    pub fn rules(&self, binding: &Binding<'a>) -> impl Iterator<Item = &Rule> {
        self.roles.get(&binding.role).into_iter().flat_map(|it| &it.rules)
    }

    pub fn allows(&self, binding: &Binding<'a>, request: &Request) -> bool {
        binding.applies_to(request) && self.rules(binding).any(|it| it.allows(request))
    }

    /// Adds the rules of selected ClusterRoles, since only Kubernetes' controller stores them in
    /// the role. Roles may select each other, so this repeats until no rule is added.
    fn aggregate(&mut self) {
        let cluster_roles = || self.roles.iter().filter(|((namespace, _), _)| namespace.is_empty());
        let mut selected = Vec::new();
        for (key, role) in cluster_roles() {
            let selectors = items(&role.object["aggregationRule"]["clusterRoleSelectors"]);
            for selector in selectors.iter().flat_map(Selector::from_value) {
                let parts = cluster_roles().filter(|(_, it)| {
                    selector.matches(&labels_of(&it.object["metadata"]["labels"]))
                });
                selected.extend(parts.map(|(part, _)| (*key, *part)));
            }
        }
        let mut has_grown = true;
        while has_grown {
            has_grown = false;
            for (key, part) in &selected {
                let lacking = self.roles[part].rules.difference(&self.roles[key].rules);
                let rules: Vec<Rule> = lacking.cloned().collect();
                let own = &mut self.roles.get_mut(key).expect("the key is from this map").rules;
                has_grown |= !rules.is_empty();
                own.extend(rules);
            }
        }
    }
}

impl<'a> Binding<'a> {
    fn read(object: &'a Object) -> Self {
        let (namespace, name) = key_of(object);
        let subjects = items(&object["subjects"]).iter();
        let role = &object["roleRef"];
        let role_namespace = if role["kind"] == "ClusterRole" { "" } else { namespace };
        Self {
            object,
            namespace,
            name,
            subjects: subjects.filter_map(|it| Subject::read(it, namespace)).collect(),
            role: (role_namespace, text(&role["name"])),
        }
    }

    pub fn applies_to(&self, request: &Request) -> bool {
        self.namespace.is_empty() || self.namespace == request.namespace
    }

    /// `Role reader` or `ClusterRole view`.
    pub fn role_title(&self) -> String {
        let (namespace, name) = self.role;
        let kind = if namespace.is_empty() { "ClusterRole" } else { "Role" };
        format!("{kind} {name}")
    }

    /// Whether Kubernetes or kogge binds this subject on its own. A subject that somebody adds to
    /// a default binding is no default.
    pub fn is_default_for(&self, subject: &Subject) -> bool {
        let is_kogges = self.object.label("app.kubernetes.io/part-of") == Some("kogge");
        let is_builtin = is_builtin(self.object) || self.name.starts_with("kubeadm:");
        match subject {
            _ if subject.is_anonymous() || subject.is_everyone() => false,
            _ if subject.is_group(CLUSTER_ADMINS) => true,
            _ if self.name == "cluster-admin" => subject.is_group(MASTERS),
            Subject::ServiceAccount { namespace, name } => {
                let is_hub = (self.name, namespace.as_str(), name.as_str())
                    == ("kogge", SYSTEM_NAMESPACE, "kogge");
                is_hub || is_kogges || (is_builtin && namespace == KUBE_SYSTEM)
            }
            // Only the hub acts as these users, and it has all rights on the cluster.
            Subject::User(name)
                if [("kogge-backup", BACKUP_USER), ("kogge-restore", RESTORE_USER)]
                    .contains(&(self.name, name)) =>
            {
                true
            }
            Subject::User(name) | Subject::Group(name) => {
                let is_reserved = name.starts_with("system:") || name.starts_with("kubeadm:");
                is_builtin && is_reserved && subject.namespace().is_none()
            }
        }
    }
}

/// Whether the API server has created this role or binding.
pub fn is_builtin(object: &Object) -> bool {
    object.label(BOOTSTRAPPING_LABEL) == Some("rbac-defaults")
}

/// A manifest may have a namespace on a cluster-wide kind, or none on a namespaced one.
fn key_of(object: &Object) -> (&str, &str) {
    let namespace = match object.namespace() {
        _ if object.kind().starts_with("Cluster") => "",
        "" => "default",
        namespace => namespace,
    };
    (namespace, object.name())
}
