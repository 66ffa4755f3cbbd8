//! `kogge join --from`, with a simulated cluster as the tool's own.

use kogge_client::kubeconfig_files::{Access, Loaded};
use kogge_testkit::{Api, Hub};
use serde_json::{Value, json};

use crate::pulled::Member;

const CLUSTER_API: &str = "
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata: {name: clusters.cluster.x-k8s.io}
spec:
  group: cluster.x-k8s.io
  scope: Namespaced
  names: {kind: Cluster, plural: clusters}
  versions:
  - name: v1beta2
    served: true
    storage: true
    schema: {openAPIV3Schema: {type: object, x-kubernetes-preserve-unknown-fields: true}}
";

fn access(member: &Member) -> Access {
    Access::read(&Loaded::file(&member.api.kubeconfig).unwrap(), None).unwrap()
}

fn secret(name: &str, member: &Member) -> Value {
    let Access { hub: cluster, user, .. } = access(member);
    let tls = json!({"caData": cluster["certificate-authority-data"],
        "certData": user["client-certificate-data"], "keyData": user["client-key-data"]});
    let config = json!({"bearerToken": user["token"], "tlsClientConfig": tls});
    let labels = json!({"argocd.argoproj.io/secret-type": "cluster", "env": "dev", "dns": "true"});
    let annotations =
        json!({"zone": "a", "kubectl.kubernetes.io/last-applied-configuration": "hunter2"});
    json!({"apiVersion": "v1", "kind": "Secret",
        "metadata": {"name": name.to_lowercase(), "namespace": "default", "labels": labels,
            "annotations": annotations},
        "stringData": {"name": name, "server": cluster["server"], "config": config.to_string()}})
}

/// Runs the command, and checks its exit code and parts of its output.
#[track_caller]
fn check(hub: &Api, source: &Member, flags: &str, code: i32, parts: &[&str]) {
    let source = source.api.kubeconfig.display();
    let printed = hub.kogge(format!("join --source-kubeconfig {source} -n default --from {flags}"));
    let text = printed.out + &printed.err;
    assert_eq!(printed.code, Some(code), "{text}");
    assert!(parts.iter().all(|it| text.contains(it)) && !text.contains("hunter2"), "{text}");
}

#[test]
fn clusters_of_argo_cd_join_although_others_cannot_and_follow_their_labels() {
    let dir = tempfile::tempdir().unwrap();
    let Some(hub) = Hub::or_skip(&[]) else { return };
    let hub = &hub.api;
    let [source, eu] = ["source", "eu"].map(|name| Member::start(dir.path(), name));
    let mut partial = secret("a-team", &eu);
    partial["stringData"]["namespaces"] = "shop".into();
    source.api.apply(partial);
    source.api.apply(secret("EU", &eu));
    let shown = ["env=dev", "zone=a", "name is not valid", "in-cluster would join", "2 of 3"];
    check(hub, &source, "argocd --dry-run", 1, &shown);
    assert_eq!(hub.get("clusters -o name"), "");
    source.api.lacks("namespace kogge-system");

    let shown = ["only some of its namespaces", "eu joined", "tools joined"];
    check(hub, &source, "argocd --cluster EU=eu --cluster in-cluster=tools", 1, &shown);
    assert!(!hub.get("cluster eu -o json").contains("hunter2"));
    let token = || hub.get("secret cluster-eu -n kogge-system -o jsonpath={.data.token}");
    let first = token();
    source.api.delete("secret a-team -n default");
    source.api.label("secret eu -n default", "env=prod dns-");
    hub.label("cluster eu", "own=true");
    check(hub, &source, "argocd", 0, &["changed: label dns removed, label env"]);
    assert_eq!(token(), first);

    hub.kogge(format!("join eu --cluster-kubeconfig {}", eu.api.kubeconfig.display())).ok();
    let field = |path: &str| hub.get(format!("cluster eu -o jsonpath={{.metadata.{path}}}"));
    let fields = ["labels.env", "labels.dns", "labels.own", "annotations.zone"];
    assert_eq!(fields.map(field), ["prod", "", "true", "a"]);

    hub.annotate("cluster eu", "kogge.dev/joined-from-");
    source.api.label("secret eu -n default", "env=test");
    check(hub, &source, "argocd", 1, &["kogge.dev/joined-from=argocd/default/eu"]);
    assert_eq!(field("labels.env"), "prod");
}

#[test]
fn dry_run_calls_no_repeated_cluster_or_name_a_member() {
    let dir = tempfile::tempdir().unwrap();
    let Some(hub) = Hub::or_skip(&[]) else { return };
    let [source, eu] = ["source", "eu"].map(|name| Member::start(dir.path(), name));
    for name in ["eu", "eu-again"] {
        source.api.apply(secret(name, &eu));
    }
    let shown = ["eu would join", "  the same cluster as eu above\n"];
    check(&hub.api, &source, "argocd --dry-run", 0, &shown);
    let shown = ["another cluster of the list has the name eu"];
    check(&hub.api, &source, "argocd --dry-run --cluster in-cluster=eu", 1, &shown);
    source.api.label("secret eu-again -n default", "env=prod");
    let shown = ["it is the same cluster as eu above, and differs in label env"];
    check(&hub.api, &source, "argocd --dry-run", 1, &shown);
}

#[test]
fn new_clusters_join_read_only_and_members_keep_their_mode() {
    let Some(hub) = Hub::or_skip(&[]) else { return };
    let [source, eu] = ["source", "eu"].map(|name| Member::start(hub.dir(), name));
    let hub = &hub.api;
    source.api.apply(secret("tools", &source));
    check(hub, &source, "argocd", 0, &["tools joined"]);
    source.api.apply(secret("eu", &eu));
    let shown = ["eu would join", "it stays managed", "kind: ClusterRole\n", "- pods/log\n"];
    check(hub, &source, "argocd --read-only --read-logs --dry-run", 0, &shown);
    eu.api.lacks("namespace kogge-system");
    check(hub, &source, "argocd --read-only", 0, &["eu joined"]);
    assert_eq!(hub.get("clusters -o jsonpath={.items[*].spec.access}"), "ReadOnly");

    eu.api.delete("namespace kogge-system");
    hub.shows("get cluster eu -o jsonpath={.status.conditions[*].reason}", "CredentialsRefused");
    check(hub, &source, "argocd", 1, &["to keep it read-only, add --read-only"]);
    eu.api.lacks("clusterrolebinding kogge");
}

#[test]
fn cluster_of_cluster_api_joins_once_its_control_plane_has_started() {
    let dir = tempfile::tempdir().unwrap();
    let Some(hub) = Hub::or_skip(&[]) else { return };
    let hub = &hub.api;
    let [source, eu] = ["source", "eu"].map(|name| Member::start(dir.path(), name));
    source.api.apply(CLUSTER_API);
    source.api.apply(json!({"apiVersion": "v1", "kind": "Secret",
        "metadata": {"name": "eu-kubeconfig", "namespace": "default"},
        "stringData": {"value": access(&eu).kubeconfig().to_string()}}));
    let labels = json!({"env": "dev", "secrets": "all", "site": "paris"});
    let mut cluster = json!({"apiVersion": "cluster.x-k8s.io/v1beta2", "kind": "Cluster",
        "metadata": {"name": "eu", "namespace": "default", "labels": labels}});
    source.api.apply(&cluster);
    let flags = "cluster-api --copy-labels env --region-label site";
    check(hub, &source, flags, 1, &["not initialized"]);
    cluster["status"]["initialization"]["controlPlaneInitialized"] = true.into();
    source.api.apply(&cluster);
    check(hub, &source, flags, 0, &["eu joined"]);
    check(hub, &source, "cluster-api", 0, &["eu is a member already\n"]);
    let field = |path: &str| hub.get(format!("cluster eu -o jsonpath={{.{path}}}"));
    let fields = ["metadata.labels.env", "metadata.labels.secrets", "spec.region"];
    assert_eq!(fields.map(field), ["dev", "", "paris"]);
}
