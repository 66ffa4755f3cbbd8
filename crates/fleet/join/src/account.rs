//! The hub's ServiceAccount on a cluster, with its roles: their manifests, and their removal.

use kogge_client::{
    Client, DeleteOptions, Error,
    command_error::{Context as _, Result},
};
use kogge_model::{
    ObjectKey, Resource, object,
    well_known::{RBAC_GROUP, SYSTEM_NAMESPACE},
};
use kogge_protocol::{ACCOUNT, IDENTITY_PATH, account::reader};
use serde_json::{Value, json};

use super::{changes::Changes, namespace_object, role::Role};

pub struct Account {
    pub name: String,
    /// `None` for the rights of cluster-admin.
    pub(super) role: Option<Role>,
}

impl Account {
    pub fn admin() -> Self {
        Self { name: ACCOUNT.to_owned(), role: None }
    }

    /// Returns the read-only account of a hub.
    pub async fn reader(hub: &Client, role: Role) -> Result<Self> {
        let id = hub.raw(IDENTITY_PATH).await.context("could not read the hub's identity")?;
        Ok(Self { name: reader(&id), role: Some(role) })
    }

    /// Returns all objects that a join applies to the cluster, in their order.
    pub fn manifests(&self) -> Vec<Value> {
        let own = self.objects().into_iter().map(|(_, object)| object);
        [namespace_object()].into_iter().chain(own).collect()
    }

    fn objects(&self) -> Vec<(Resource, Value)> {
        let account = self.object(Resource::service_accounts(), json!({}));
        let Some(role) = self.role else {
            return vec![account, self.binding("ClusterRole", "cluster-admin")];
        };
        let renewal = json!({"apiGroups": [""], "resources": ["serviceaccounts/token"],
            "resourceNames": [self.name], "verbs": ["create"]});
        vec![
            account,
            self.object(rbac("ClusterRole"), json!({"rules": role.rules()})),
            self.binding("ClusterRole", &self.name),
            self.object(rbac("Role"), json!({"rules": [renewal]})),
            self.binding("Role", &self.name),
        ]
    }

    fn binding(&self, kind: &str, role: &str) -> (Resource, Value) {
        let subject =
            json!({"kind": "ServiceAccount", "name": self.name, "namespace": SYSTEM_NAMESPACE});
        let role = json!({"apiGroup": RBAC_GROUP, "kind": kind, "name": role});
        self.object(
            rbac(&format!("{kind}Binding")),
            json!({"roleRef": role, "subjects": [subject]}),
        )
    }

    fn object(&self, resource: Resource, mut fields: Value) -> (Resource, Value) {
        fields["apiVersion"] = resource.api_version().into();
        fields["kind"] = resource.kind.as_str().into();
        fields["metadata"]["name"] = self.name.as_str().into();
        if resource.namespaced {
            fields["metadata"]["namespace"] = SYSTEM_NAMESPACE.into();
        }
        (resource, fields)
    }

    pub(super) async fn create(
        &self,
        cluster: &Client,
        changes: &mut Changes,
    ) -> Result<(), Error> {
        changes.apply(cluster, &Resource::namespaces(), &namespace_object()).await?;
        for (resource, object) in self.objects() {
            changes.apply(cluster, &resource, &object).await?;
        }
        Ok(())
    }

    pub(super) async fn exists(&self, cluster: &Client) -> Result<bool, Error> {
        match cluster.get(&rbac("ClusterRoleBinding"), "", &self.name).await {
            Err(error) if error.is_not_found() => Ok(false),
            found => found.map(|_| true),
        }
    }

    /// Deletes the account and its roles. Kubernetes then deletes the Secret of a lasting token.
    pub async fn delete(&self, cluster: &Client) -> Result<(), Error> {
        for (resource, object) in self.objects().iter().rev() {
            delete(cluster, resource, object::namespace(object), &self.name).await?;
        }
        Ok(())
    }
}

/// Deletes kogge's namespace, unless it has any object, such as the account of another hub. Returns
/// the reason if it stays.
pub async fn delete_empty_namespace(cluster: &Client) -> Result<Option<String>, Error> {
    let key = ObjectKey::new("", "Namespace", "", SYSTEM_NAMESPACE);
    let kept = kogge_content::reason_to_keep(cluster, &key, &|_| false).await?;
    if kept.is_none() {
        delete(cluster, &Resource::namespaces(), "", SYSTEM_NAMESPACE).await?;
    }
    Ok(kept)
}

async fn delete(
    on: &Client,
    resource: &Resource,
    namespace: &str,
    name: &str,
) -> Result<(), Error> {
    match on.delete(resource, namespace, name, &DeleteOptions::default()).await {
        Err(error) if error.is_not_found() => Ok(()),
        deleted => deleted,
    }
}

fn rbac(kind: &str) -> Resource {
    let plural = format!("{}s", kind.to_lowercase());
    Resource::new(RBAC_GROUP, "v1", kind, &plural, !kind.starts_with("Cluster"))
}
