//! Callers that only kogge has: an agent, a token for a new agent, and a tenant's Kustomizations.

use std::{fs, path::Path};

use base64::{Engine as _, engine::general_purpose::STANDARD};
use http::Method;
use jiff::Timestamp;
use kogge_git::{Author, init_with};
use kogge_testkit::{Hub, SOON, agent, wait_until};
use kube::Client;
use serde_json::{Value, json};
use tokio::runtime::Runtime;

use super::server::{Call, ask, client};
use crate::pulled::Member;

const REQUESTS: &str = "/apis/certificates.k8s.io/v1/certificatesigningrequests";

/// Method, path, and the codes for an agent's certificate, a new token, and a token that was used.
const ANSWERS: [(&str, &str, [u16; 3]); 22] = [
    ("GET", "/version", [200, 200, 200]),
    ("GET", "/api", [200, 200, 200]),
    ("GET", "/api/v1/namespaces", [403, 403, 403]),
    ("GET", "/api/v1/namespaces/kogge-system/secrets", [403, 403, 403]),
    ("GET", "/api/v1/namespaces/default/configmaps", [403, 403, 403]),
    ("GET", "/apis/cluster.karmada.io/v1alpha1/clusters/eu", [403, 403, 403]),
    ("PATCH", "/apis/cluster.karmada.io/v1alpha1/clusters/eu/status", [403, 403, 403]),
    ("GET", "/apis/work.karmada.io/v1alpha1/works", [403, 403, 403]),
    ("GET", REQUESTS, [403, 403, 403]),
    ("DELETE", "/apis/certificates.k8s.io/v1/certificatesigningrequests/a", [403, 403, 403]),
    ("PUT", "/apis/certificates.k8s.io/v1/certificatesigningrequests/a/approval", [403, 403, 403]),
    ("POST", "/api/v1/namespaces/default/events", [403, 403, 403]),
    ("GET", "/metrics", [403, 403, 403]),
    ("GET", "/kogge/v1/authority", [200, 200, 200]),
    ("GET", "/kogge/v1/events", [403, 403, 403]),
    ("GET", "/kogge/v1/gossip", [200, 403, 403]),
    ("GET", "/kogge/v1/diagnosis/eu", [403, 403, 403]),
    ("GET", "/kogge/v1/clusters/us/desired", [403, 403, 403]),
    ("POST", "/kogge/v1/clusters/us/reports", [403, 403, 403]),
    ("POST", "/kogge/v1/clusters/us/gossip", [403, 403, 403]),
    ("POST", "/kogge/v1/recovery", [403, 403, 403]),
    ("POST", "/kogge/v1/fleet-key", [403, 403, 403]),
];

/// A client of the hub with the credentials of a kubeconfig's user.
async fn with(hub: &Value, user: Value) -> Client {
    let config = json!({
        "apiVersion": "v1", "kind": "Config", "current-context": "hub",
        "clusters": [{"name": "hub", "cluster": {"server": hub["hub"],
            "certificate-authority-data": STANDARD.encode(hub["authority"].as_str().expect("PEM"))}}],
        "users": [{"name": "hub", "user": user}],
        "contexts": [{"name": "hub", "context": {"cluster": "hub", "user": "hub"}}],
    });
    client(serde_json::from_value(config).expect("a kubeconfig")).await
}

/// Returns the bearer token from the output of `kogge token create`, without the hash at its end.
fn bearer(args: &[String]) -> String {
    let token = args.iter().find(|it| it.matches('.').count() == 2).expect("a token");
    token.rsplit_once('.').expect("three parts").0.to_owned()
}

/// Returns the responses of a running hub, and the expected ones.
pub fn answers(dir: &Path) -> Option<(Vec<String>, Vec<String>)> {
    let hub = Hub::or_skip(&["--agent-certificate-life=1h"])?;
    let member = Member::start(dir, "eu");
    let used = hub.token(&["eu"]);
    let new = hub.token(&["us"]);
    let place = dir.join("agent");
    let _agent = agent(&place, &member.api.kubeconfig, &used);
    hub.api.shows("get cluster eu", "True");
    let identity = fs::read_to_string(place.join("identity.json")).expect("kept");
    let identity: Value = serde_json::from_str(&identity).expect("JSON");
    let pem = |field: &str| STANDARD.encode(identity[field].as_str().expect("PEM"));
    let certificate = json!({"client-certificate-data": pem("certificate"),
        "client-key-data": pem("key")});
    let callers = [certificate, json!({"token": bearer(&new)}), json!({"token": bearer(&used)})];
    let found = Runtime::new().expect("a runtime").block_on(async {
        let mut clients = Vec::new();
        for caller in callers {
            clients.push(with(&identity, caller).await);
        }
        let mut found = Vec::new();
        for (method, path, _) in ANSWERS {
            let mut call = Call::post(path, Value::Null);
            call.method = method.parse::<Method>().expect("a method");
            let mut codes = Vec::new();
            for client in &clients {
                codes.push(ask(client, &call).await.code);
            }
            found.push(format!("{method} {path} {codes:?}"));
        }
        found
    });
    let wanted = ANSWERS.map(|(method, path, codes)| format!("{method} {path} {codes:?}"));
    Some((found, wanted.into()))
}

/// The directory of a tenant, the ServiceAccount that applies it, and the result.
const APPLIED: [(&str, &str, &str); 7] = [
    ("own", "deployer", "Applied revision"),
    ("own", "", "may not"),
    ("own", "nobody", "does not exist"),
    ("other", "deployer", "may not"),
    ("system", "deployer", "may not"),
    ("cluster", "deployer", "may not"),
    ("grant", "deployer", "may not"),
];

const FILES: [(&str, &str); 5] = [
    ("own/a.yaml", "{apiVersion: v1, kind: ConfigMap, metadata: {name: own, namespace: team-a}}"),
    (
        "other/a.yaml",
        "{apiVersion: v1, kind: ConfigMap, metadata: {name: other, namespace: team-b}}",
    ),
    (
        "system/a.yaml",
        "{apiVersion: v1, kind: Secret, metadata: {name: a, namespace: kogge-system}}",
    ),
    (
        "cluster/a.yaml",
        "{apiVersion: rbac.authorization.k8s.io/v1, kind: ClusterRoleBinding, \
        metadata: {name: all}, \
        roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: cluster-admin}, \
        subjects: [{kind: ServiceAccount, name: deployer, namespace: team-a}]}",
    ),
    (
        "grant/a.yaml",
        "{apiVersion: rbac.authorization.k8s.io/v1, kind: RoleBinding, \
        metadata: {name: all, namespace: team-a}, \
        roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: admin}, \
        subjects: [{kind: ServiceAccount, name: deployer, namespace: team-a}]}",
    ),
];

const TENANT: &str = "
apiVersion: v1
kind: Namespace
metadata: {name: kogge-system}
---
apiVersion: v1
kind: Namespace
metadata: {name: team-a}
---
apiVersion: v1
kind: Namespace
metadata: {name: team-b}
---
apiVersion: v1
kind: ServiceAccount
metadata: {name: deployer, namespace: team-a}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata: {name: deployers, namespace: team-a}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: edit}
subjects: [{kind: ServiceAccount, name: deployer, namespace: team-a}]
---
apiVersion: source.toolkit.fluxcd.io/v1
kind: GitRepository
metadata: {name: tenants, namespace: kogge-system}
spec: {interval: 1m, url: 'file://REPOSITORY', ref: {branch: main}}
";

/// Applies each directory with each ServiceAccount, and waits for the result of the table.
pub fn kustomizations(dir: &Path) {
    // The repository is a local directory, which only objects in `kogge-system` may use.
    let Some(hub) =
        Hub::or_skip(&["--agent-certificate-life=1h", "--no-cross-namespace-refs=false"])
    else {
        return;
    };
    let repository = dir.join("repository");
    let author = Author { name: "test".into(), email: "test@localhost".into() };
    let time = Timestamp::from_second(1_800_000_000).expect("a time");
    init_with(&repository, &FILES, "first", &author, time).expect("a repository");
    hub.api.apply(TENANT.replace("REPOSITORY", repository.to_str().expect("text")));
    let name = |directory: &str, account: &str| {
        let account = if account.is_empty() { "default" } else { account };
        format!("{directory}-by-{account}")
    };
    let object = |(directory, account, _): &(&str, &str, &str)| {
        json!({"apiVersion": "kustomize.toolkit.fluxcd.io/v1", "kind": "Kustomization",
            "metadata": {"name": name(directory, account), "namespace": "team-a"},
            "spec": {"interval": "1m", "path": format!("./{directory}"), "prune": true,
                "serviceAccountName": account, "sourceRef": {"kind": "GitRepository",
                    "name": "tenants", "namespace": "kogge-system"}}})
    };
    let items: Vec<Value> = APPLIED.iter().map(object).collect();
    let list = json!({"apiVersion": "v1", "kind": "List", "items": items});
    hub.api.apply(list.to_string());
    for (directory, account, expected) in APPLIED {
        let name = name(directory, account);
        let ready = "jsonpath={.status.conditions[?(@.type==\"Ready\")].message}";
        let read = ["get", "kustomization", &name, "-n", "team-a", "-o", ready];
        let mut message = String::new();
        let done = wait_until(SOON, &format!("{name} has a result"), || {
            message = hub.api.kubectl(read).result().unwrap_or_default();
            ["Applied revision", "may not", "does not exist"]
                .into_iter()
                .find(|it| message.contains(it))
        });
        assert_eq!(done, expected, "{name}: {message}");
    }
    hub.api.wait_gone(["get", "clusterrolebinding", "all"]);
    hub.api.wait_gone(["get", "rolebinding", "all", "-n", "team-a"]);
    hub.api.wait_gone(["get", "configmap", "other", "-n", "team-b"]);
}
