//! The audit log of a real API server proves that a plain context gets no write at all.

use std::{collections::BTreeSet, fs};

use kogge_client::kubeconfig_files::document;
use kogge_testkit::{
    SOON,
    kube::{self, AuditLog, Cluster, Options},
    manifests::{NAMESPACE, deployment},
    wait_until,
};
use serde_json::json;

use crate::pages::Pages;

const USER: &str = "system:serviceaccount:shop:ada";

/// An admin, and Karmada's kind Cluster, which does not make a server a hub.
const OBJECTS: &str = "---
{apiVersion: v1, kind: ServiceAccount, metadata: {name: ada, namespace: shop}}
---
{apiVersion: rbac.authorization.k8s.io/v1, kind: ClusterRoleBinding, metadata: {name: ada},
 roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: cluster-admin},
 subjects: [{kind: ServiceAccount, name: ada, namespace: shop}]}
---
{apiVersion: apiextensions.k8s.io/v1, kind: CustomResourceDefinition,
 metadata: {name: clusters.cluster.karmada.io},
 spec: {group: cluster.karmada.io, scope: Cluster, names: {kind: Cluster, plural: clusters},
  versions: [{name: v1alpha1, served: true, storage: true, schema: {openAPIV3Schema: {type: object}}}]}}
";

#[test]
fn commands_and_the_trial_console_send_no_write_with_an_admins_credentials() {
    let Some(binary) = kube::or_skip() else { return };
    let mut options = Options::named("prod").with_scheduler();
    let log = AuditLog::enable(&mut options);
    let cluster = Cluster::start(&binary, &options).unwrap();
    let _nodes = cluster.sim_nodes(&[]);
    let admin = cluster.api();
    admin.apply(format!("{NAMESPACE}{}{OBJECTS}", deployment("web", 1)));
    admin.shows("get deploy web -n shop", "1/1");

    // Its own account sets the user's requests apart from those of the test and of Kubernetes.
    let token = admin.kubectl("create token ada -n shop").ok();
    let version = "client.authentication.k8s.io/v1beta1";
    let status =
        json!({"apiVersion": version, "kind": "ExecCredential", "status": {"token": token.trim()}});
    let mut config = document::read(cluster.kubeconfig()).unwrap();
    config["users"][0]["user"] = json!({"exec": {"command": "echo", "args": [status.to_string()],
        "apiVersion": version}});
    let dir = tempfile::tempdir().unwrap();
    let ada = admin.with_kubeconfig(dir.path().join("kubeconfig"));
    fs::write(&ada.kubeconfig, config.to_string()).unwrap();

    for (line, part) in [
        ("check --all", "rules passed"),
        ("check -n shop", "rules passed"),
        ("check who-can get secrets -n shop", "shop/ada"),
        ("check reach deploy/web -n shop", "prod"),
        ("cost --by workload --sample 1s", "web"),
        ("upgrade plan", "prod"),
    ] {
        for flags in ["", " --contexts pr*"] {
            let printed = ada.kogge(format!("{line}{flags}"));
            assert!(printed.out.contains(part), "{printed:?}");
        }
    }
    let pages = Pages::with_flags(&ada.kubeconfig, &["--contexts", "*"], dir.path());
    for (path, part) in [
        ("/ui/workloads", "1.29"),
        ("/ui/clusters/prod", "/ui/objects/Pod/shop/web-"),
        ("/ui/checks?tab=health", "rules passed"),
        ("/ui/checks?tab=performance", "rules passed"),
        ("/ui/checks?tab=security", "rules passed"),
        ("/ui/checks?tab=versions", "rules passed"),
        ("/ui/cost", "Possible saving"),
        ("/ui/upgrade", "blocker"),
        ("/ui/search?q=ada", "ServiceAccount"),
    ] {
        wait_until(SOON, path, || pages.get(path).contains(part).then_some(()));
    }
    let visited = pages.crawl(&["/ui/"]);
    assert!(visited.keys().any(|it| it.ends_with("tab=logs")), "{:?}", visited.keys());
    drop(pages);

    let requests = log.requests_of(USER);
    let read: BTreeSet<&str> = requests.iter().map(|it| it.resource.as_str()).collect();
    for resource in ["pods", "pods/log", "nodes", "secrets", "clusterroles", "deployments"] {
        assert!(read.contains(resource), "{resource}: {read:?}");
    }
    let writes: Vec<_> = requests.iter().filter(|it| it.is_write()).collect();
    assert!(writes.is_empty(), "{writes:#?}");
    // The same log does show a write, even one that stores nothing.
    ada.kubectl("auth can-i delete nodes").ok();
    let has_write = || log.requests_of(USER).iter().any(kube::Audited::is_write).then_some(());
    wait_until(SOON, "the log has the review", has_write);
}
