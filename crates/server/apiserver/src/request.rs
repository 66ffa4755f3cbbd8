//! Parses method and path of a request. Query and body are parsed later.

use http::Method;
use kogge_model::{
    ObjectKey,
    well_known::{CERTIFICATES_GROUP, RBAC_GROUP},
};
use percent_encoding::percent_decode_str;

/// The groups whose names may have characters that clients escape, such as `:` or a space.
const FREE_NAMES: [&str; 2] = [RBAC_GROUP, CERTIFICATES_GROUP];

/// The attributes of a request that RBAC and audit use.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct RequestInfo {
    /// False for non-resource paths (`/version`, `/healthz`, discovery). Then only `path` and
    /// `verb` are set.
    pub is_resource: bool,
    pub path: String,
    /// `get`, `list`, `watch`, `create`, `update`, `patch`, `delete`, `deletecollection`. For a
    /// non-resource path, the method in lower case.
    pub verb: String,
    /// Empty for the core group.
    pub group: String,
    pub version: String,
    pub resource: String,
    pub subresource: String,
    pub namespace: Option<String>,
    pub name: Option<String>,
    /// The command that kubectl reports, such as `kubectl top node`. Empty for other clients. Any
    /// client can set it, so no right may depend on it.
    pub command: String,
    /// Whether the request is a server-side apply, which may create its object.
    pub is_apply: bool,
    /// Whether the client asks for a table, as kubectl does for its plain output.
    pub is_table: bool,
    /// Whether the label selector names the label of clusters.
    pub selects_cluster: bool,
    /// Whether the request comes from a controller in this process.
    pub is_local: bool,
}

impl RequestInfo {
    /// The request for a verb on an object, to ask for a right. An empty namespace or name stands for all.
    pub fn of_object(verb: &str, plural: &str, key: &ObjectKey) -> Self {
        let some = |text: &String| Some(text.clone()).filter(|it| !it.is_empty());
        Self {
            is_resource: true,
            verb: verb.to_owned(),
            group: key.group.clone(),
            resource: plural.to_owned(),
            namespace: some(&key.namespace),
            name: some(&key.name),
            ..Self::default()
        }
    }

    /// `watch` is true if the query requests a watch.
    pub fn parse(method: &Method, path: &str, watch: bool) -> Self {
        let segments: Vec<&str> = path.split('/').filter(|it| !it.is_empty()).collect();
        let (group, version, rest) = match segments.as_slice() {
            ["api", version, rest @ ..] => ("", *version, rest),
            ["apis", group, version, rest @ ..] => (*group, *version, rest),
            _ => return Self::other(method, path),
        };
        let (watch, rest) = match rest {
            ["watch", rest @ ..] if !rest.is_empty() => (true, rest),
            _ => (watch, rest),
        };
        let mut info = Self {
            is_resource: true,
            path: path.to_owned(),
            group: group.to_owned(),
            version: version.to_owned(),
            ..Self::default()
        };
        match rest {
            [] => return Self::other(method, path),
            // A namespace and its subresources.
            ["namespaces", name] => info.set("namespaces", Some(name), &[], Some(name)),
            ["namespaces", name, sub @ ("status" | "finalize")] => {
                info.set("namespaces", Some(name), &[sub], Some(name));
            }
            ["namespaces", namespace, resource, rest @ ..] => {
                info.set(resource, rest.first(), rest.get(1..).unwrap_or(&[]), Some(namespace));
            }
            [resource, rest @ ..] => {
                info.set(resource, rest.first(), rest.get(1..).unwrap_or(&[]), None);
            }
        }
        verb(method, info.name.is_some(), watch).clone_into(&mut info.verb);
        info
    }

    fn set(&mut self, resource: &str, name: Option<&&str>, sub: &[&str], namespace: Option<&&str>) {
        resource.clone_into(&mut self.resource);
        let is_free = FREE_NAMES.contains(&self.group.as_str());
        self.name = name.map(|given| {
            if is_free {
                percent_decode_str(given).decode_utf8_lossy().into()
            } else {
                (*given).to_owned()
            }
        });
        self.namespace = namespace.map(|it| (*it).to_owned());
        self.subresource = match sub {
            // The rest of the path belongs to the proxy's destination.
            ["proxy", ..] => "proxy".to_owned(),
            _ => sub.join("/"),
        };
    }

    /// A request to a non-resource path.
    pub fn other(method: &Method, path: &str) -> Self {
        Self {
            path: path.to_owned(),
            verb: method.as_str().to_ascii_lowercase(),
            ..Self::default()
        }
    }

    pub(crate) fn is_read_only(&self) -> bool {
        matches!(self.verb.as_str(), "get" | "list" | "watch")
    }

    /// Whether the response has no time limit: watches, followed logs, shells and the like.
    pub(crate) fn is_long_running(&self) -> bool {
        self.verb == "watch" || self.is_stream()
    }

    /// Whether the subresource is a stream of bytes instead of an object.
    pub fn is_stream(&self) -> bool {
        matches!(self.subresource.as_str(), "attach" | "exec" | "log" | "portforward" | "proxy")
    }

    /// `deployments.apps`, the format of messages.
    pub fn qualified_resource(&self) -> String {
        crate::status::qualified(&self.resource, &self.group)
    }
}

fn verb(method: &Method, named: bool, watch: bool) -> &'static str {
    match (method.as_str(), named) {
        ("GET" | "HEAD", false) if watch => "watch",
        ("GET" | "HEAD", false) => "list",
        ("GET" | "HEAD", true) => "get",
        ("POST", _) => "create",
        ("PUT", _) => "update",
        ("PATCH", _) => "patch",
        ("DELETE", true) => "delete",
        ("DELETE", false) => "deletecollection",
        _ => "",
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[track_caller]
    fn check(method: &Method, path: &str, expected: &str) {
        let it = RequestInfo::parse(method, path, false);
        let parsed = format!(
            "{} {}/{} {}/{} ns={} name={}",
            it.verb,
            it.group,
            it.version,
            it.resource,
            it.subresource,
            it.namespace.unwrap_or_default(),
            it.name.unwrap_or_default()
        );
        assert_eq!(parsed, expected, "{path}");
    }

    #[test]
    fn resource_paths_are_parsed() {
        check(&Method::GET, "/api/v1/pods", "list /v1 pods/ ns= name=");
        check(&Method::GET, "/api/v1/namespaces/a/pods/b", "get /v1 pods/ ns=a name=b");
        check(
            &Method::PUT,
            "/apis/apps/v1/namespaces/a/deployments/b/scale",
            "update apps/v1 deployments/scale ns=a name=b",
        );
        check(&Method::DELETE, "/api/v1/namespaces/a", "delete /v1 namespaces/ ns=a name=a");
        check(
            &Method::PUT,
            "/api/v1/namespaces/a/finalize",
            "update /v1 namespaces/finalize ns=a name=a",
        );
        check(
            &Method::DELETE,
            "/api/v1/namespaces/a/pods",
            "deletecollection /v1 pods/ ns=a name=",
        );
        check(&Method::GET, "/api/v1/nodes/a/proxy/b/c", "get /v1 nodes/proxy ns= name=a");
        check(&Method::GET, "/api/v1/watch/pods", "watch /v1 pods/ ns= name=");
        check(&Method::POST, "/api/v1/namespaces", "create /v1 namespaces/ ns= name=");
    }

    #[test]
    fn escapes_are_decoded_only_where_a_name_can_need_them() {
        check(
            &Method::GET,
            "/apis/rbac.authorization.k8s.io/v1/clusterroles/team%3Aon%20call",
            "get rbac.authorization.k8s.io/v1 clusterroles/ ns= name=team:on call",
        );
        check(&Method::GET, "/api/v1/nodes/a%2Fproxy", "get /v1 nodes/ ns= name=a%2Fproxy");
    }

    #[test]
    fn non_resource_path_is_kept() {
        for path in ["/", "/version", "/apis", "/apis/apps", "/apis/apps/v1", "/api/v1"] {
            let info = RequestInfo::parse(&Method::GET, path, false);
            assert!(!info.is_resource, "{path}");
            assert_eq!((info.verb.as_str(), info.path.as_str()), ("get", path));
        }
    }
}
