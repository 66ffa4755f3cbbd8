//! Limits for the Secrets that the hub sends to the API server of a cluster.

use std::{
    net::Ipv4Addr,
    sync::{Arc, Mutex},
};

use base64::{Engine as _, engine::general_purpose::STANDARD};
use kogge_apiserver::User;
use kogge_testkit::{SOON, wait_until_async};
use serde_json::{Value, json};
use tokio::{
    io::{AsyncReadExt as _, AsyncWriteExt as _},
    net::TcpListener,
    task::JoinSet,
};

use crate::local::{CLUSTER, LocalHub};

/// An HTTP server that answers 401 and keeps all requests.
struct Server {
    url: String,
    received: Arc<Mutex<String>>,
    _task: JoinSet<()>,
}

impl Server {
    async fn start() -> Self {
        let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).await.unwrap();
        let url = format!("http://{}", listener.local_addr().unwrap());
        let received = Arc::<Mutex<String>>::default();
        let mut task = JoinSet::new();
        let sink = received.clone();
        task.spawn(async move {
            while let Ok((mut stream, _)) = listener.accept().await {
                let mut bytes = vec![0; 4096];
                let read = stream.read(&mut bytes).await.unwrap_or(0);
                sink.lock().unwrap().push_str(&String::from_utf8_lossy(&bytes[..read]));
                let answer = "HTTP/1.1 401 Unauthorized\r\ncontent-length: 0\r\n\r\n";
                let _ = stream.write_all(answer.as_bytes()).await;
            }
        });
        Self { url, received, _task: task }
    }

    fn received(&self, token: &str) -> bool {
        self.received.lock().unwrap().contains(token)
    }
}

fn secret(namespace: &str, name: &str, token: &str) -> Value {
    json!({"apiVersion": "v1", "kind": "Secret",
        "metadata": {"name": name, "namespace": namespace},
        "data": {"token": STANDARD.encode(token)}})
}

fn cluster(name: &str, server: &Server, namespace: &str, secret: &str) -> Value {
    json!({"apiVersion": CLUSTER, "kind": "Cluster", "metadata": {"name": name},
        "spec": {"id": name, "syncMode": "Push", "apiEndpoint": server.url,
            "secretRef": {"namespace": namespace, "name": secret}}})
}

async fn patch(fleet: &LocalHub, name: &str, spec: Value) {
    let clusters = fleet.resource(CLUSTER, "Cluster").await;
    let patch = json!({ "spec": spec });
    fleet.admin.merge(&clusters, "", name, None, &patch).await.unwrap();
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn cluster_gets_no_secret_of_another_namespace() {
    let fleet = LocalHub::start().await;
    let server = Server::start().await;
    fleet.create(&secret("default", "bank", "t0p-s3cret")).await.unwrap();
    fleet.create(&cluster("eu", &server, "default", "bank")).await.unwrap();
    let message = fleet.condition("eu", "Ready", "CredentialsNotAllowed").await;
    assert!(message.contains("default/bank") && message.contains("kogge-system"), "{message}");
    assert!(!server.received("t0p-s3cret"));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn token_is_sent_only_to_its_own_endpoint() {
    let fleet = LocalHub::start().await;
    let first = Server::start().await;
    let second = Server::start().await;
    fleet.create(&secret("kogge-system", "cluster-eu", "f1rst-token")).await.unwrap();
    fleet.create(&cluster("eu", &first, "kogge-system", "cluster-eu")).await.unwrap();
    wait_until_async(SOON, "its server gets it", async || {
        first.received("f1rst-token").then_some(())
    })
    .await;

    patch(&fleet, "eu", json!({"apiEndpoint": second.url})).await;
    let message = fleet.condition("eu", "Ready", "EndpointChanged").await;
    assert!(message.contains(&first.url) && message.contains("kogge join eu"), "{message}");
    assert!(!second.received("f1rst-token"));
    // Another Cluster that names the Secret does not get the token either.
    fleet.create(&cluster("thief", &second, "kogge-system", "cluster-eu")).await.unwrap();
    fleet.condition("thief", "Ready", "EndpointChanged").await;
    assert!(!second.received("f1rst-token"));

    // New credentials are for the new endpoint.
    let secrets = fleet.resource("v1", "Secret").await;
    let new = json!({"data": {"token": STANDARD.encode("s3cond-token")}});
    fleet.admin.merge(&secrets, "kogge-system", "cluster-eu", None, &new).await.unwrap();
    wait_until_async(SOON, "the new server gets the new token", async || {
        second.received("s3cond-token").then_some(())
    })
    .await;
    assert!(!second.received("f1rst-token"));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn user_must_be_able_to_read_a_secret_to_name_it_in_a_cluster_or_federation() {
    let fleet = LocalHub::start().await;
    let server = Server::start().await;
    fleet.create(&secret("kogge-system", "git", "g1t-token")).await.unwrap();
    let rbac = "rbac.authorization.k8s.io";
    let rules = json!([
        {"apiGroups": ["cluster.karmada.io"], "resources": ["clusters"], "verbs": ["*"]},
        {"apiGroups": ["federation.k8s.io"], "resources": ["federations"], "verbs": ["*"]},
    ]);
    let role = json!({"apiVersion": format!("{rbac}/v1"), "kind": "ClusterRole",
        "metadata": {"name": "clusters"}, "rules": rules});
    fleet.create(&role).await.unwrap();
    let binding = json!({"apiVersion": format!("{rbac}/v1"), "kind": "ClusterRoleBinding",
        "metadata": {"name": "clusters"},
        "roleRef": {"apiGroup": rbac, "kind": "ClusterRole", "name": "clusters"},
        "subjects": [{"apiGroup": rbac, "kind": "User", "name": "ada"}]});
    fleet.create(&binding).await.unwrap();
    let ada = fleet.client(User::new("ada", []));

    let clusters = fleet.resource(CLUSTER, "Cluster").await;
    let object = cluster("eu", &server, "kogge-system", "git");
    let refused = ada.create(&clusters, &object).await.unwrap_err();
    assert!(refused.is_forbidden(), "{}", refused.chain());
    let mut without = object.clone();
    without["spec"].as_object_mut().unwrap().remove("secretRef");
    ada.create(&clusters, &without).await.unwrap();

    let federations = fleet.resource("federation.k8s.io/v1beta1", "Federation").await;
    let federation = json!({"apiVersion": "federation.k8s.io/v1beta1", "kind": "Federation",
        "metadata": {"name": "fed"},
        "members": [{"name": "us", "url": server.url, "secretRef": {"name": "git"}}]});
    let refused = ada.create(&federations, &federation).await.unwrap_err();
    assert!(refused.is_forbidden(), "{}", refused.chain());
    assert!(!server.received("g1t-token"));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn tenant_cannot_give_its_namespace_more_rights_on_clusters() {
    let fleet = LocalHub::start().await;
    let namespace = json!({"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": "shop"}});
    fleet.create(&namespace).await.unwrap();
    let rbac = "rbac.authorization.k8s.io";
    let binding = json!({"apiVersion": format!("{rbac}/v1"), "kind": "RoleBinding",
        "metadata": {"name": "tenant", "namespace": "shop"},
        "roleRef": {"apiGroup": rbac, "kind": "ClusterRole", "name": "cluster-admin"},
        "subjects": [{"apiGroup": rbac, "kind": "User", "name": "ada"}]});
    fleet.create(&binding).await.unwrap();
    let ada = fleet.client(User::new("ada", []));
    let namespaces = fleet.resource("v1", "Namespace").await;
    let annotate = async |name: &str| {
        let patch = json!({"metadata": {"annotations": {name: "true"}}});
        ada.merge(&namespaces, "", "shop", None, &patch).await
    };
    annotate("team").await.unwrap();
    for name in ["kogge.dev/allow-overwrite", "kogge.dev/reserved"] {
        let refused = annotate(name).await.unwrap_err();
        assert!(refused.is_forbidden() && refused.chain().contains(name), "{}", refused.chain());
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn clusters_of_the_last_release_keep_their_secrets() {
    let server = Server::start().await;
    let fleet = LocalHub::start().await;
    fleet.create(&secret("default", "old", "0ld-token")).await.unwrap();
    let mut older = cluster("eu", &server, "default", "old");
    // The hub sends nothing to a cluster that it does not dial.
    older["spec"]["syncMode"] = "Pull".into();
    fleet.create(&older).await.unwrap();
    patch(&fleet, "eu", json!({"syncMode": "Push"})).await;

    // The first start of this release over a store of the last one.
    let namespaces = fleet.resource("v1", "Namespace").await;
    let older = json!({"metadata": {"annotations": {"kogge.dev/rights-recorded": null}}});
    fleet.admin.merge(&namespaces, "", "kube-system", None, &older).await.unwrap();
    let fleet = LocalHub::start_with(fleet.stop(), crate::local::now).await;
    wait_until_async(SOON, "its server gets it", async || {
        server.received("0ld-token").then_some(())
    })
    .await;
    let secrets = fleet.resource("v1", "Secret").await;
    let found = fleet.admin.get(&secrets, "default", "old").await.unwrap();
    let record = found.pointer("/metadata/annotations/kogge.dev~1endpoint");
    assert!(record.is_some_and(|it| it.as_str().unwrap().contains(&server.url)), "{found}");
}
