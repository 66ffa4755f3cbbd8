//! The console's URLs. The whole state of a page is in its URL.

use kogge_api::kind;
use kogge_client::encode;
use kogge_model::ObjectKey;

use crate::{
    kinds,
    problem::{Problem, Result},
};

/// Stands for the missing namespace of a cluster-scoped object. No namespace has this name.
pub const NO_NAMESPACE: &str = "-";

/// The parameters of a query or a form. An empty value counts as absent.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Params(Vec<(String, String)>);

impl Params {
    pub fn parse(text: &[u8]) -> Self {
        let pairs = form_urlencoded::parse(text)
            .map(|(name, value)| (name.into(), value.trim().to_owned()));
        Self(pairs.filter(|(_, value)| !value.is_empty()).collect())
    }

    pub fn get(&self, name: &str) -> &str {
        self.0.iter().find(|(key, _)| *key == name).map_or("", |(_, value)| value)
    }

    pub fn all(&self, name: &str) -> Vec<&str> {
        self.0.iter().filter(|(key, _)| *key == name).map(|(_, value)| value.as_str()).collect()
    }

    /// Returns a link to the same page with some parameters replaced.
    pub fn with(&self, changes: &[(&str, &str)]) -> String {
        let pairs = self.0.iter().map(|(name, value)| (name.as_str(), value.as_str()));
        let kept = pairs.filter(|(name, _)| changes.iter().all(|(changed, _)| changed != name));
        query(&kept.chain(changes.iter().copied()).collect::<Vec<_>>())
    }
}

/// Returns `?` and the parameters that have a value.
pub fn query(pairs: &[(&str, &str)]) -> String {
    let given = pairs.iter().filter(|(_, value)| !value.is_empty());
    format!("?{}", form_urlencoded::Serializer::new(String::new()).extend_pairs(given).finish())
}

/// Splits a path below `/ui` into decoded segments.
pub fn segments(path: &str) -> Result<Vec<String>> {
    let decode = |segment| {
        let text = percent_encoding::percent_decode_str(segment).decode_utf8_lossy();
        checked_name("the address", &text).map(str::to_owned)
    };
    path.split('/').filter(|it| !it.is_empty()).skip(1).map(decode).collect()
}

/// Refuses a name that could lead to another path of the API.
pub fn checked_name<'a>(field: &str, name: &'a str) -> Result<&'a str> {
    if matches!(name, "." | "..") || name.contains(['/', '%']) || name.contains(char::is_control) {
        return Err(Problem::invalid(format!("{field}: {name:?} is not a valid name")));
    }
    Ok(name)
}

pub fn cluster(name: &str) -> String {
    format!("/ui/clusters/{}", encode(name))
}

/// Returns the main page of an object of the hub or of the fleet view.
pub fn to(key: &ObjectKey) -> String {
    if kind::CLUSTER.matches(key) {
        cluster(&key.name)
    } else if kind::KUSTOMIZATION.matches(key) {
        format!("/ui/git/{}/{}", encode(&key.namespace), encode(&key.name))
    } else {
        object(key)
    }
}

/// Returns the page of a Kustomization or a HelmRelease with all its clusters, or that of a workload.
pub fn application(key: &ObjectKey) -> String {
    if kinds::is_owner(key) { format!("/ui/applications/{}", path(key)) } else { object(key) }
}

/// Returns the page of another tool's application, or of a workload that kogge has not deployed.
pub fn foreign(key: &ObjectKey) -> String {
    format!("/ui/on-clusters/{}", path(key))
}

/// Returns the page that explains a problem of an object.
pub fn problem(key: &ObjectKey) -> String {
    if kinds::is_owner(key) { application(key) } else { to(key) }
}

/// Returns the page that has offered an action: the application in the parameter `from`, or else
/// that of the object.
pub fn origin(key: &ObjectKey, params: &Params) -> String {
    match params.get("from").split('/').collect::<Vec<_>>()[..] {
        [kind, namespace, name] => application(&self::key(kind, namespace, name)),
        _ if key.group == kind::BACKUP.group => "/ui/backups".to_owned(),
        _ => to(key),
    }
}

/// Returns the page that objects of all kinds have.
pub fn object(key: &ObjectKey) -> String {
    format!("/ui/objects/{}", path(key))
}

/// Returns the page of an object on one cluster.
pub fn on_cluster(key: &ObjectKey, cluster: &str) -> String {
    object(key) + &query(&[("on", cluster)])
}

pub fn tab(key: &ObjectKey, tab: &str) -> String {
    object(key) + &query(&[("tab", tab)])
}

pub fn action(name: &str, key: &ObjectKey) -> String {
    format!("/ui/actions/{name}/{}", path(key))
}

/// Returns `Deployment.apps/shop/web`.
pub fn path(key: &ObjectKey) -> String {
    let kind = format!("{}.{}", key.kind, key.group);
    let namespace = if key.namespace.is_empty() { NO_NAMESPACE } else { &key.namespace };
    [kind.trim_end_matches('.'), namespace, &key.name].map(encode).join("/")
}

/// The reverse of [`path`].
pub fn key(kind: &str, namespace: &str, name: &str) -> ObjectKey {
    let (kind, group) = kind.split_once('.').unwrap_or((kind, ""));
    ObjectKey::new(group, kind, if namespace == NO_NAMESPACE { "" } else { namespace }, name)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn link_leads_back_to_its_object() {
        let role = ObjectKey::new("rbac.authorization.k8s.io", "ClusterRole", "", "a:b <c>?#");
        for it in [role, ObjectKey::new("", "Pod", "shop", "web.eu")] {
            let parts = segments(&object(&it)).unwrap();
            assert_eq!(key(&parts[1], &parts[2], &parts[3]), it);
        }
    }

    #[test]
    fn names_cannot_leave_their_path() {
        for name in ["..", "%2e%2e", "a%2Fexec", "%252f", "a%0a"] {
            assert!(segments(&format!("/ui/objects/Pod/shop/{name}")).is_err(), "{name}");
        }
    }

    #[test]
    fn link_keeps_the_other_parameters() {
        let params = Params::parse(b"q=a%26b&page=2&health=");
        assert_eq!(params.with(&[("page", ""), ("sort", "name")]), "?q=a%26b&sort=name");
    }
}
