//! On real Kubernetes: a cluster's token is renewed before it expires, and the cluster stays Ready.

use std::{fs, sync::Arc};

use base64::{Engine as _, engine::general_purpose::STANDARD};
use jiff::{SignedDuration, Timestamp};
use kogge_apiserver::User;
use kogge_client::{Apply, Client};
use kogge_hub::{Hub, Options};
use kogge_model::Resource;
use kogge_store::Embedded;
use kogge_testkit::{
    SOON,
    kube::{self, Cluster},
    wait_until_async,
};
use serde_json::{Value, json};

/// The hub's clock, which is past two thirds of the lifetime of a one-hour token.
#[expect(clippy::disallowed_methods, reason = "a test is its own main")]
fn later() -> Timestamp {
    Timestamp::now() + SignedDuration::from_mins(45)
}

async fn apply(client: &Client, object: &Value) {
    let text = |path: &str| kogge_model::object::text(object, path).to_owned();
    let resource = client.resource(&text("/apiVersion"), &text("/kind")).await.unwrap();
    let options = Apply { manager: "test", force: true, dry_run: false };
    client.apply(&resource, object, options).await.unwrap();
}

/// Creates an account with every right, and returns a one-hour token for it.
async fn account(member: &Client) -> String {
    apply(
        member,
        &json!({"apiVersion": "v1", "kind": "ServiceAccount",
        "metadata": {"name": "kogge", "namespace": "default"}}),
    )
    .await;
    apply(
        member,
        &json!({"apiVersion": "rbac.authorization.k8s.io/v1",
        "kind": "ClusterRoleBinding", "metadata": {"name": "kogge"},
        "roleRef": {"apiGroup": "rbac.authorization.k8s.io", "kind": "ClusterRole",
            "name": "cluster-admin"},
        "subjects": [{"kind": "ServiceAccount", "name": "kogge", "namespace": "default"}]}),
    )
    .await;
    let accounts = Resource::service_accounts();
    let request = json!({"apiVersion": "authentication.k8s.io/v1", "kind": "TokenRequest",
        "spec": {"expirationSeconds": 3600}});
    let answer = member.post(&accounts, "default", "kogge", "token", &request).await.unwrap();
    answer["status"]["token"].as_str().unwrap().to_owned()
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn token_of_a_real_cluster_is_renewed() {
    let Some(binary) = kube::or_skip() else { return };
    let cluster = Cluster::start(&binary, &kube::Options::named("token")).unwrap();
    let kubeconfig = fs::read_to_string(cluster.kubeconfig()).unwrap();
    let member = kogge_client::from_kubeconfig(&kubeconfig, None).await.unwrap();
    let first = account(&member).await;
    let server = kubeconfig.lines().find_map(|it| it.trim().strip_prefix("server: ")).unwrap();

    let dir = tempfile::tempdir().unwrap();
    let options = Options::new(Arc::new(Embedded::in_memory()), later, dir.path().to_owned());
    let hub = Hub::start(options).await.unwrap();
    let client = &kogge_client::from_service(hub.server().local(User::system("test")));
    let namespace =
        json!({"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": "kogge-system"}});
    apply(client, &namespace).await;
    apply(
        client,
        &json!({"apiVersion": "v1", "kind": "Secret",
        "metadata": {"name": "member", "namespace": "kogge-system"},
        "data": {"token": STANDARD.encode(&first)}}),
    )
    .await;
    apply(
        client,
        &json!({"apiVersion": "cluster.karmada.io/v1alpha1", "kind": "Cluster",
        "metadata": {"name": "member"},
        "spec": {"syncMode": "Push", "apiEndpoint": server.trim_matches('"'),
            "insecureSkipTLSVerification": true,
            "secretRef": {"name": "member", "namespace": "kogge-system"}}}),
    )
    .await;

    let secrets = Resource::secrets();
    let second = wait_until_async(SOON, "the token has changed", || async {
        let secret = client.get(&secrets, "kogge-system", "member").await.ok()?;
        let token = STANDARD.decode(secret["data"]["token"].as_str()?).ok()?;
        String::from_utf8(token).ok().filter(|it| *it != first)
    })
    .await;
    assert_eq!(second.split('.').count(), 3, "a token of the member's API server");
    let clusters = client.resource("cluster.karmada.io/v1alpha1", "Cluster").await.unwrap();
    wait_until_async(SOON, "the cluster is Ready", || async {
        let cluster = client.get(&clusters, "", "member").await.ok()?;
        let conditions = cluster.pointer("/status/conditions")?.as_array()?;
        conditions.iter().any(|it| it["type"] == "Ready" && it["status"] == "True").then_some(())
    })
    .await;
}
