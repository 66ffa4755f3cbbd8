//! Resources, their URL paths, and the keys of objects.

use std::fmt;

use serde::{Deserialize, Serialize};

use crate::{
    command,
    object::{group, name, namespace, text},
    shell::{Command, Words},
    well_known::DEFINITION_GROUP,
};

/// A kind in one version, and the name of its resource in URLs.
#[derive(Clone, Debug, PartialEq, Eq, Hash, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Resource {
    /// Empty for the core group.
    pub group: String,
    pub version: String,
    pub kind: String,
    pub plural: String,
    pub namespaced: bool,
}

impl Resource {
    pub fn new(group: &str, version: &str, kind: &str, plural: &str, namespaced: bool) -> Self {
        Self {
            group: group.into(),
            version: version.into(),
            kind: kind.into(),
            plural: plural.into(),
            namespaced,
        }
    }

    pub fn namespaces() -> Self {
        Self::new("", "v1", "Namespace", "namespaces", false)
    }

    pub fn config_maps() -> Self {
        Self::new("", "v1", "ConfigMap", "configmaps", true)
    }

    pub fn pod_autoscalers() -> Self {
        Self::new("autoscaling", "v2", "HorizontalPodAutoscaler", "horizontalpodautoscalers", true)
    }

    pub fn secrets() -> Self {
        Self::new("", "v1", "Secret", "secrets", true)
    }

    pub fn deployments() -> Self {
        Self::new("apps", "v1", "Deployment", "deployments", true)
    }

    pub fn pods() -> Self {
        Self::new("", "v1", "Pod", "pods", true)
    }

    pub fn claims() -> Self {
        Self::new("", "v1", "PersistentVolumeClaim", "persistentvolumeclaims", true)
    }

    pub fn volumes() -> Self {
        Self::new("", "v1", "PersistentVolume", "persistentvolumes", false)
    }

    pub fn nodes() -> Self {
        Self::new("", "v1", "Node", "nodes", false)
    }

    pub fn events() -> Self {
        Self::new("", "v1", "Event", "events", true)
    }

    pub fn service_accounts() -> Self {
        Self::new("", "v1", "ServiceAccount", "serviceaccounts", true)
    }

    pub fn definitions() -> Self {
        let group = DEFINITION_GROUP;
        Self::new(group, "v1", "CustomResourceDefinition", "customresourcedefinitions", false)
    }

    /// `v1` or `apps/v1`.
    pub fn api_version(&self) -> String {
        crate::object::api_version(&self.group, &self.version)
    }

    /// Returns the URL path of a collection, or of one object. An empty namespace stands for all.
    pub fn path(&self, namespace: &str, name: Option<&str>) -> String {
        let root = if self.group.is_empty() {
            format!("/api/{}", self.version)
        } else {
            format!("/apis/{}/{}", self.group, self.version)
        };
        let mut path = root;
        if self.namespaced && !namespace.is_empty() {
            path.push_str("/namespaces/");
            path.push_str(namespace);
        }
        path.push('/');
        path.push_str(&self.plural);
        if let Some(name) = name {
            path.push('/');
            path.push_str(name);
        }
        path
    }
}

/// Identifies an object in all versions of its kind. The namespace is empty for cluster-scoped
/// objects.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash, PartialOrd, Ord, Serialize, Deserialize)]
pub struct ObjectKey {
    pub group: String,
    pub kind: String,
    pub namespace: String,
    pub name: String,
}

impl ObjectKey {
    pub fn new(group: &str, kind: &str, namespace: &str, name: &str) -> Self {
        Self {
            group: group.into(),
            kind: kind.into(),
            namespace: namespace.into(),
            name: name.into(),
        }
    }

    /// Returns the key of a JSON object. Missing parts are empty.
    pub fn of(object: &serde_json::Value) -> Self {
        Self::new(group(object), text(object, "kind"), namespace(object), name(object))
    }

    pub fn is_namespace(&self) -> bool {
        self.group.is_empty() && self.kind == "Namespace"
    }

    /// Whether the object is a PersistentVolumeClaim.
    pub fn is_claim(&self) -> bool {
        self.group.is_empty() && self.kind == "PersistentVolumeClaim"
    }

    /// Whether the object is a CustomResourceDefinition.
    pub fn is_definition(&self) -> bool {
        self.group == DEFINITION_GROUP && self.kind == "CustomResourceDefinition"
    }
}

/// Writes the key like arguments of kubectl: `deployment.apps/web -n shop`.
impl fmt::Display for ObjectKey {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.kind.to_lowercase())?;
        if !self.group.is_empty() {
            write!(f, ".{}", self.group)?;
        }
        write!(f, "/{}", self.name)?;
        if !self.namespace.is_empty() {
            write!(f, " -n {}", self.namespace)?;
        }
        Ok(())
    }
}

/// The arguments of kubectl and kogge for the object: `deployment.apps/web -n shop`.
impl Words for ObjectKey {
    fn words(&self) -> Command {
        let object = Self { namespace: String::new(), ..self.clone() }.to_string();
        match self.namespace.as_str() {
            "" => object.words(),
            namespace => command!("{} -n {}", object, namespace),
        }
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn paths_follow_kubernetes() {
        let pods = Resource::new("", "v1", "Pod", "pods", true);
        assert_eq!(pods.path("", None), "/api/v1/pods");
        assert_eq!(pods.path("shop", Some("web")), "/api/v1/namespaces/shop/pods/web");
        let roles =
            Resource::new("rbac.authorization.k8s.io", "v1", "ClusterRole", "clusterroles", false);
        assert_eq!(
            roles.path("ignored", Some("admin")),
            "/apis/rbac.authorization.k8s.io/v1/clusterroles/admin"
        );
    }

    #[test]
    fn keys_look_like_arguments_of_kubectl() {
        let web = json!({"apiVersion": "apps/v1", "kind": "Deployment",
            "metadata": {"name": "web", "namespace": "shop"}});
        assert_eq!(ObjectKey::of(&web).to_string(), "deployment.apps/web -n shop");
        let shop = json!({"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": "shop"}});
        assert_eq!(ObjectKey::of(&shop).to_string(), "namespace/shop");
    }
}
