//! The only kind of client that these controllers have for a cluster.

use http::{Request, StatusCode, header};
use kogge_client::{Access, Apply, Client, Error};
use kogge_model::{ObjectKey, Resource, object};
use kogge_notify::provider::ServicePath;
use kogge_sync::gate::Pass;
use serde_json::{Value, json};

/// A client that changes nothing, unless its user has a [`Pass`] of the cluster's gate.
#[derive(Clone)]
pub struct Reader {
    client: Client,
    /// `None` for a place that is no cluster of the fleet.
    cluster: Option<String>,
}

impl From<Client> for Reader {
    fn from(client: Client) -> Self {
        Self { client, cluster: None }
    }
}

impl Reader {
    pub fn of_cluster(client: Client, name: &str) -> Self {
        Self { client, cluster: Some(name.to_owned()) }
    }

    pub fn writing(&self, pass: &Pass) -> &Client {
        let is_own = self.cluster.as_ref().is_none_or(|name| name == pass.cluster());
        assert!(is_own, "the pass of one cluster opens no other");
        &self.client
    }

    #[must_use]
    pub fn for_request(&self, id: &str) -> Self {
        Self { client: self.client.for_request(Some(id)), cluster: self.cluster.clone() }
    }

    pub async fn resource(&self, api_version: &str, kind: &str) -> Result<Resource, Error> {
        self.client.resource(api_version, kind).await
    }

    pub async fn resource_of_kind(&self, group: &str, kind: &str) -> Result<Resource, Error> {
        self.client.resource_of_kind(group, kind).await
    }

    pub async fn get(
        &self,
        resource: &Resource,
        namespace: &str,
        name: &str,
    ) -> Result<Value, Error> {
        self.client.get(resource, namespace, name).await
    }

    pub async fn get_metadata(
        &self,
        resource: &Resource,
        namespace: &str,
        name: &str,
    ) -> Result<Value, Error> {
        self.client.get_metadata(resource, namespace, name).await
    }

    pub async fn list(
        &self,
        resource: &Resource,
        namespace: &str,
        labels: &str,
    ) -> Result<Vec<Value>, Error> {
        self.client.list(resource, namespace, labels).await
    }

    pub async fn can_i(&self, access: Access<'_>) -> Result<bool, Error> {
        self.client.can_i(access).await
    }

    /// Requests a token of a ServiceAccount, with the shortest life. The cluster stores nothing.
    pub async fn token(
        &self,
        namespace: &str,
        name: &str,
        audience: &str,
    ) -> Result<String, Error> {
        let request = json!({"apiVersion": "authentication.k8s.io/v1", "kind": "TokenRequest",
            "spec": {"audiences": [audience], "expirationSeconds": 600}});
        let accounts = Resource::service_accounts();
        let answer = self.client.post(&accounts, namespace, name, "token", &request).await?;
        Ok(object::text(&answer, "/status/token").to_owned())
    }

    /// Returns the object as a forced apply would leave it.
    pub async fn dry_run(
        &self,
        resource: &Resource,
        manifest: &Value,
        manager: &str,
    ) -> Result<Value, Error> {
        self.client.apply(resource, manifest, Apply { manager, force: true, dry_run: true }).await
    }

    /// Posts alerts to an Alertmanager of the cluster. That changes no object, so it passes a freeze.
    pub async fn post_alerts(
        &self,
        path: &ServicePath,
        body: Vec<u8>,
    ) -> Result<StatusCode, Error> {
        let post = Request::post(path.as_str()).header(header::CONTENT_TYPE, "application/json");
        let post = post.body(body.into()).expect("the path of a Service consists of DNS labels");
        Ok(self.client.forward(post).await?.status())
    }

    /// See [`kogge_content::reason_to_keep`].
    pub async fn reason_to_keep(
        &self,
        key: &ObjectKey,
        goes: kogge_content::Goes<'_>,
    ) -> Result<Option<String>, Error> {
        kogge_content::reason_to_keep(&self.client, key, goes).await
    }
}
