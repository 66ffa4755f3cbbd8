//! Applies the effects of a plan: starts and stops agents, and writes Clusters and their Secrets.

use std::sync::Arc;

use kogge_api::{
    fleet::{Cluster, ClusterAccess, ClusterStatus},
    kind::CLUSTER,
};
use kogge_client::{Client, DeleteOptions, Error};
use kogge_engine::{events::Event, remove_others};
use kogge_model::{
    Interned, ObjectKey, Resource, locks, object,
    well_known::{APPROVE_DELETIONS, KUBE_SYSTEM},
};
use kogge_protocol::endpoint::ENDPOINT;
use kogge_state::{
    adopt::ADOPTED,
    connectors::{self, ClusterConnector},
};
use serde_json::{Value, json};
use tokio::sync::watch;

use super::{
    ClusterController, REQUEST_TIMEOUT, Running,
    credentials::{Access, Unrecorded},
    decide::{Effect, Plan},
    link::ClusterLink,
};

impl ClusterController {
    pub(super) async fn apply(
        &self,
        key: &ObjectKey,
        stored: Option<&Cluster>,
        plan: Plan,
    ) -> Result<(), Error> {
        for effect in plan.effects {
            match effect {
                Effect::StopAgent => {
                    locks::lock(&self.running).remove(&key.name);
                    self.hub.connectors.remove(&key.name);
                    self.reports.forget_cluster(&key.name);
                }
                Effect::DiscardReports => self.reports.forget_cluster(&key.name),
                Effect::ForgetDeleted(uid) => {
                    let mut deleted = locks::lock(&self.deleted);
                    deleted.retain(|_, it| object::uid(it) != uid);
                }
                Effect::RecordEndpoint(it) => self.record_endpoint(&it).await?,
                Effect::StartAgent(access) => self.start(key, access).await?,
                Effect::ApproveDeletions => {
                    self.hub.works.approve_deletions(&key.name);
                    self.reports.release_deletions(&key.name);
                }
                Effect::RemoveApproval => {
                    let none = json!({"metadata": {"annotations": {APPROVE_DELETIONS: null}}});
                    self.patch(key, &none).await?;
                }
                Effect::EndAdoption => {
                    self.patch(key, &json!({"metadata": {"annotations": {ADOPTED: null}}})).await?;
                }
                Effect::DeleteAdopted(uid) => self.delete_adopted(key, uid).await?,
                Effect::SetId(id) => self.set_id(key, &id).await?,
                Effect::SetReadOnly => {
                    self.patch(key, &json!({"spec": {"access": ClusterAccess::ReadOnly}})).await?;
                }
                Effect::RemoveSecret(secret) => self.remove_secret(&secret).await?,
                Effect::RecordEvent { warning, reason, message } => {
                    let object = self.hub.cache.value(key);
                    let object =
                        object.or_else(|| locks::lock(&self.deleted).get(&key.name).cloned());
                    if let Some(object) = object {
                        self.hub.events.record(Event::about(&object, warning, reason, message));
                    }
                }
                Effect::RenewConnections => {
                    let running = locks::lock(&self.running);
                    if let Some(it) = running.get(&key.name) {
                        it.client.reconnect();
                    }
                }
                Effect::SetStatus(status) => self.set_status(stored, &status).await?,
            }
        }
        Ok(())
    }

    /// Writes only over the observed version, since the failover controller has conditions in the
    /// same list.
    async fn set_status(
        &self,
        stored: Option<&Cluster>,
        status: &ClusterStatus,
    ) -> Result<(), Error> {
        let Some(Cluster { metadata, status: before, .. }) = stored else { return Ok(()) };
        let mut status = status.clone();
        let mut before = before.clone();
        // The kinds are most of a status. The patch leaves out an empty list.
        if status.api_enablements == before.api_enablements {
            status.api_enablements = Interned::default();
        }
        before.api_enablements = Interned::default();
        let version = json!({"resourceVersion": metadata.resource_version});
        let clusters = CLUSTER.resource();
        let mut patch = json!({"metadata": version, "status": status});
        remove_others(&mut patch["status"], &json!(before));
        let client = self.hub.client.with_receipts();
        match client.merge(&clusters, "", &metadata.name, Some("status"), &patch).await {
            // The change that caused the conflict triggers the next run.
            Err(error) if error.is_conflict() || error.is_not_found() => Ok(()),
            written => written.map(drop),
        }
    }

    /// Fails if the Secret has changed since it was read, since it may hold other credentials.
    async fn record_endpoint(&self, unrecorded: &Unrecorded) -> Result<(), Error> {
        let patch = json!({"metadata": {
            "resourceVersion": unrecorded.resource_version,
            "annotations": {ENDPOINT: unrecorded.record.text()},
        }});
        let namespace = &unrecorded.secret.namespace;
        let name = &unrecorded.secret.name;
        self.hub.client.merge(&Resource::secrets(), namespace, name, None, &patch).await.map(drop)
    }

    async fn start(&self, key: &ObjectKey, access: Access) -> Result<(), Error> {
        let cluster = key.name.as_str();
        // A relay could impersonate a server that TLS does not authenticate.
        let connector = access
            .is_proven()
            .then(|| self.hub.connectors.create(cluster, access.server(), access.proxy()))
            .flatten();
        let client = match access.connect(connector.clone().map(ClusterConnector::dial)).await {
            Ok(client) => client,
            Err(error) => {
                self.reports.record_unusable(cluster, "NoClient", error.to_string());
                return Ok(());
            }
        };
        if self.identify(key, &client).await? {
            // The written id triggers the next run.
            return Ok(());
        }
        let (stop, stopped) = watch::channel(());
        let link = ClusterLink::new(cluster, self.hub.clone(), self.reports.clone());
        let config = kogge_agent::Config {
            cluster: cluster.to_owned(),
            client: client.clone(),
            link: Arc::new(link),
            now: self.hub.now,
        };
        tokio::spawn(kogge_agent::run(config, stopped));
        tracing::info!(target: "kogge_hub::controllers::cluster", cluster, server = access.server(), "agent started");
        if let Some(connector) = &connector {
            self.hub.connectors.set(cluster, connector.clone());
        }
        let maintenance = connector.map(|it| connectors::maintain(it, self.reports.clone()));
        let running = Running {
            access,
            client,
            connection: None,
            _stop: stop,
            _maintenance: maintenance.into_iter().collect(),
        };
        locks::lock(&self.running).insert(cluster.to_owned(), running);
        Ok(())
    }

    /// Writes a missing `spec.id` before an agent changes the cluster, which may have joined under
    /// another name. Returns whether it wrote the id.
    async fn identify(&self, key: &ObjectKey, client: &Client) -> Result<bool, Error> {
        if self.hub.cache.read(key).is_some_and(|it: Cluster| !it.spec.id.is_empty()) {
            return Ok(false);
        }
        let namespaces = Resource::namespaces();
        let request = client.get(&namespaces, "", KUBE_SYSTEM);
        // The agent cannot change a cluster that does not answer. It starts anyway and reports the
        // cause.
        let Ok(Ok(found)) = tokio::time::timeout(REQUEST_TIMEOUT, request).await else {
            return Ok(false);
        };
        self.set_id(key, object::uid(&found)).await?;
        Ok(true)
    }

    async fn set_id(&self, key: &ObjectKey, id: &str) -> Result<(), Error> {
        self.patch(key, &json!({"spec": {"id": id}})).await
    }

    async fn patch(&self, key: &ObjectKey, patch: &Value) -> Result<(), Error> {
        self.hub.client.merge(&CLUSTER.resource(), "", &key.name, None, patch).await.map(|_| ())
    }

    /// Deletes an adopted Cluster that had been removed. Its agent then learns that it has left.
    async fn delete_adopted(&self, key: &ObjectKey, uid: String) -> Result<(), Error> {
        let options = DeleteOptions { uid: Some(uid), ..DeleteOptions::default() };
        match self.hub.client.delete(&CLUSTER.resource(), "", &key.name, &options).await {
            // The Cluster is already deleted, or another Cluster has its name.
            Err(error) if error.is_not_found() || error.is_conflict() => Ok(()),
            Err(error) => Err(error),
            Ok(()) => {
                tracing::warn!(
                    target: "kogge_hub::controllers::cluster", cluster = key.name,
                    "deleted an adopted cluster that had been removed from the fleet"
                );
                Ok(())
            }
        }
    }

    async fn remove_secret(&self, key: &ObjectKey) -> Result<(), Error> {
        self.hub.delete(&Resource::secrets(), &key.namespace, &key.name).await
    }
}
