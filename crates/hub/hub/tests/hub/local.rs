//! A hub in this process that agents can dial, and clients with few rights.

use std::{net::Ipv4Addr, path::Path, sync::Arc, time::Duration};

use base64::{Engine as _, engine::general_purpose::STANDARD};
use jiff::Timestamp;
use kogge_apiserver::{
    User,
    pki::{self, Authority, CertificateSubject},
    serve::{self, Serving, TlsConfig},
};
use kogge_client::{Client, Error};
use kogge_hub::{Hub, Options};
use kogge_members::pull::AgentCertificates;
use kogge_model::{Resource, object};
use kogge_protocol::{BOOTSTRAPPERS, CLUSTERS, INTRODUCTION, SIGNER, TOKEN_TYPE};
use kogge_store::{Embedded, Store};
use kogge_testkit::{SOON, wait_until_async};
use serde_json::{Value, json};
use tempfile::TempDir;
use tokio::net::TcpListener;

pub const CLUSTER: &str = "cluster.karmada.io/v1alpha1";

#[expect(clippy::disallowed_methods, reason = "a test is its own main")]
pub fn now() -> Timestamp {
    Timestamp::now()
}

/// The hub as a library, for tests that call its server as any user.
pub struct LocalHub {
    /// Has every right.
    pub admin: Client,
    pub hub: Hub,
    authority: Authority,
    store: Arc<dyn Store>,
    dir: TempDir,
}

impl LocalHub {
    pub async fn start() -> Self {
        Self::start_with(Arc::new(Embedded::in_memory()), now).await
    }

    /// Starts a hub over a store that another hub may have used.
    pub async fn start_with(store: Arc<dyn Store>, now: fn() -> Timestamp) -> Self {
        let dir = tempfile::tempdir().unwrap();
        let authority = Authority::create("fleet", now()).unwrap();
        let options = Options::new(store.clone(), now, dir.path().to_owned());
        let agents = AgentCertificates {
            authority: authority.clone().into(),
            life: Duration::from_hours(24),
        };
        let hub = Hub::start_with(options, Some(agents)).await.unwrap();
        let admin = kogge_client::from_service(hub.server().local(User::system("admin")));
        let fleet = Self { admin, hub, authority, store, dir };
        let namespace = json!({"apiVersion": "v1", "kind": "Namespace",
            "metadata": {"name": "kogge-system"}});
        // Another hub may have created it.
        let _ = fleet.create(&namespace).await;
        fleet
    }

    /// Stops the hub; its store stays.
    pub fn stop(self) -> Arc<dyn Store> {
        self.store.clone()
    }

    pub fn dir(&self) -> &Path {
        self.dir.path()
    }

    pub async fn resource(&self, api_version: &str, kind: &str) -> Resource {
        self.admin.resource(api_version, kind).await.unwrap()
    }

    pub async fn create(&self, object: &Value) -> Result<Value, Error> {
        let text = |path: &str| object::text(object, path).to_owned();
        let resource = self.resource(&text("/apiVersion"), &text("/kind")).await;
        self.admin.create(&resource, object).await
    }

    /// A client with the rights of a user and no others.
    pub fn client(&self, user: User) -> Client {
        kogge_client::from_service(self.hub.server().local(user))
    }

    /// Creates a bootstrap token that admits any cluster.
    pub async fn token(&self, id: &str) -> Client {
        let b64 = |text: &str| STANDARD.encode(text);
        let secret = json!({
            "apiVersion": "v1", "kind": "Secret", "type": TOKEN_TYPE,
            "metadata": {"name": format!("bootstrap-token-{id}"), "namespace": "kogge-system"},
            "data": {
                "token-id": b64(id), "token-secret": b64("0123456789abcdef"),
                "expiration": b64("2999-01-01T00:00:00Z"),
                "usage-bootstrap-authentication": b64("true"),
            },
        });
        self.create(&secret).await.unwrap();
        self.client(User::new(format!("system:bootstrap:{id}"), [BOOTSTRAPPERS.to_owned()]))
    }

    /// Creates a Cluster whose agent dials the hub.
    pub async fn cluster(&self, name: &str, id: &str) {
        let cluster = json!({"apiVersion": CLUSTER, "kind": "Cluster", "metadata": {"name": name},
            "spec": {"id": id, "syncMode": "Pull"}});
        self.create(&cluster).await.unwrap();
    }

    /// Serves the hub's API on loopback.
    pub async fn listen(&self) -> (Serving, String) {
        let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).await.unwrap();
        let url = format!("https://{}", listener.local_addr().unwrap());
        let tls = TlsConfig {
            identity: self.authority.server(&["127.0.0.1".to_owned()], now()).unwrap(),
            client_authority_pem: Some(self.authority.certificate_pem().to_owned()),
            expiry_grace_group: Some(CLUSTERS.to_owned()),
        };
        let server = self.hub.server().clone();
        (serve::listen_with(server, listener, &tls, self.hub.extensions()).unwrap(), url)
    }

    /// Dials the hub with the certificate of a cluster's agent.
    pub async fn agent(&self, url: &str, cluster: &str, id: &str) -> Client {
        let request = pki::request("anybody", "any group").unwrap();
        let subject = CertificateSubject {
            user: format!("system:cluster:{cluster}"),
            group: CLUSTERS.to_owned(),
            uid: id.to_owned(),
            dns_name: cluster.to_owned(),
            uri: format!("kogge://{}/cluster/{cluster}", self.hub.server().store().id()),
        };
        let life = Duration::from_hours(24);
        let certificate =
            self.authority.certify(&request.request_pem, &subject, now(), life).unwrap();
        let config = json!({
            "apiVersion": "v1", "kind": "Config", "current-context": "hub",
            "clusters": [{"name": "hub", "cluster": {"server": url,
                "certificate-authority-data": STANDARD.encode(self.authority.certificate_pem())}}],
            "users": [{"name": "hub", "user": {
                "client-certificate-data": STANDARD.encode(certificate),
                "client-key-data": STANDARD.encode(request.key_pem)}}],
            "contexts": [{"name": "hub", "context": {"cluster": "hub", "user": "hub"}}],
        });
        kogge_client::from_kubeconfig(&config.to_string(), None).await.unwrap()
    }

    /// Waits until a condition of a Cluster has a reason. Returns its message.
    pub async fn condition(&self, name: &str, kind: &str, reason: &str) -> String {
        let clusters = self.resource(CLUSTER, "Cluster").await;
        wait_until_async(SOON, reason, async || {
            let cluster = self.admin.get(&clusters, "", name).await.ok()?;
            let conditions = cluster.pointer("/status/conditions")?.as_array()?.clone();
            let found =
                conditions.iter().find(|it| it["type"] == kind && it["reason"] == reason)?;
            Some(object::text(found, "/message").to_owned())
        })
        .await
    }
}

pub fn requests() -> Resource {
    let kind = "CertificateSigningRequest";
    Resource::new("certificates.k8s.io", "v1", kind, "certificatesigningrequests", false)
}

/// A request for the certificate of a cluster's agent.
pub fn request(name: &str, cluster: &str, id: &str) -> Value {
    let pem = pki::request("anybody", "any group").unwrap().request_pem;
    let introduction = json!({"name": cluster, "id": id}).to_string();
    json!({
        "apiVersion": "certificates.k8s.io/v1", "kind": "CertificateSigningRequest",
        "metadata": {"name": name, "annotations": {INTRODUCTION: introduction}},
        "spec": {"request": STANDARD.encode(pem), "signerName": SIGNER, "usages": ["client auth"]},
    })
}

/// Waits for the answer to a request: the certificate, or the reason of the refusal.
pub async fn answer(admin: &Client, name: &str) -> Result<String, String> {
    wait_until_async(SOON, "the request is answered", async || {
        let found = admin.get(&requests(), "", name).await.ok()?;
        let certificate = object::text(&found, "/status/certificate").to_owned();
        let conditions = found.pointer("/status/conditions")?.as_array()?.clone();
        let refused = conditions.iter().find(|it| it["type"] == "Denied" || it["type"] == "Failed");
        let refused = refused.map(|it| object::text(it, "/message").to_owned());
        Some(refused.map_or(Ok(certificate), Err))
    })
    .await
}
