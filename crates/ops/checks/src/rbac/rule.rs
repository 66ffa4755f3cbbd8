//! A request that rules of roles may allow. `kogge_model::rbac` matches them, as for the hub.

use std::fmt;

use kogge_model::rbac::Attributes;
pub use kogge_model::rbac::Rule;

/// The attributes of a request that RBAC compares. An empty string means that one is absent.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct Request {
    pub verb: String,
    pub group: String,
    /// The plural, such as `secrets`.
    pub resource: String,
    pub subresource: String,
    pub name: String,
    /// Empty for a cluster-wide resource, and for a request across all namespaces.
    pub namespace: String,
    /// Whether the resource has namespaces, and the request covers all of them.
    pub all_namespaces: bool,
    /// The path of a request that has no resource, such as `/metrics`.
    pub path: String,
}

impl Request {
    /// `resource` has the form `deployments.apps/scale`. Group and subresource are optional.
    pub fn new(verb: &str, resource: &str, namespace: &str, name: &str) -> Self {
        let (resource, subresource) = resource.split_once('/').unwrap_or((resource, ""));
        let (resource, group) = resource.split_once('.').unwrap_or((resource, ""));
        Self {
            verb: verb.into(),
            group: group.into(),
            resource: resource.into(),
            subresource: subresource.into(),
            name: name.into(),
            namespace: namespace.into(),
            ..Self::default()
        }
    }

    pub fn of_path(verb: &str, path: &str) -> Self {
        Self { verb: verb.into(), path: path.into(), ..Self::default() }
    }
}

/// Writes `get secrets named db in shop`.
impl fmt::Display for Request {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} {}{}", self.verb, self.path, self.resource)?;
        let parts = [
            (".", &self.group),
            ("/", &self.subresource),
            (" named ", &self.name),
            (" in ", &self.namespace),
        ];
        parts
            .iter()
            .filter(|(_, it)| !it.is_empty())
            .try_for_each(|(before, it)| write!(f, "{before}{it}"))?;
        f.write_str(if self.all_namespaces { " in all namespaces" } else { "" })
    }
}

impl<'a> From<&'a Request> for Attributes<'a> {
    fn from(request: &'a Request) -> Self {
        Self {
            verb: &request.verb,
            group: &request.group,
            resource: &request.resource,
            subresource: &request.subresource,
            name: &request.name,
            path: (!request.path.is_empty()).then_some(request.path.as_str()),
        }
    }
}
