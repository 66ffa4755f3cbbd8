//! A real API server whose aggregated API is down.

use kogge_rig::{
    Repository,
    instances::{config_map, definition, kustomization, policy},
};
use kogge_testkit::{
    Hub, SOON, agent,
    kube::{self, Cluster, Options},
};

/// No Service of this name exists, so the API server lists the group as stale.
const ROUTES: &str = "
apiVersion: apiregistration.k8s.io/v1
kind: APIService
metadata: {name: v1.route.example.com}
spec:
  group: route.example.com
  version: v1
  groupPriorityMinimum: 100
  versionPriority: 10
  insecureSkipTLSVerify: true
  service: {name: absent, namespace: default}";

const ROUTE: &str = "---
{apiVersion: route.example.com/v1, kind: Route, metadata: {name: web, namespace: default}}";

const SHOP: &str = "
{apiVersion: v1, kind: Namespace, metadata: {name: shop}}
---
{apiVersion: v1, kind: ConfigMap, metadata: {name: settings, namespace: shop}}
---
apiVersion: policy.karmada.io/v1alpha1
kind: PropagationPolicy
metadata: {name: all, namespace: shop}
spec: {resourceSelectors: [{apiVersion: v1, kind: ConfigMap}], placement: {clusterAffinity: {}}}";

#[test]
fn namespace_stays_until_the_aggregated_api_is_back_or_gone() {
    let Some(binary) = kube::or_skip() else { return };
    let Some(hub) = Hub::or_skip(&[]) else { return };
    let dir = tempfile::tempdir().unwrap();
    let cluster = Cluster::start(&binary, &Options::named("aggregated")).unwrap();
    let member = cluster.api();
    let mut running = agent(&dir.path().join("agent"), &member.kubeconfig, &hub.local_token("eu"));
    running.wait_log("eu is a member of the fleet", SOON);
    hub.api.apply(SHOP);
    member.shows("get configmaps -n shop", "settings");
    member.apply(ROUTES);
    member.shows("get apiservice v1.route.example.com", "ServiceNotFound");

    hub.api.delete("namespace shop");
    member.wait_gone("get configmap settings -n shop");
    hub.api
        .shows("get cluster eu -o json", "the aggregated API route.example.com is not available");
    assert_eq!(member.get("namespace shop -o jsonpath={.status.phase}"), "Active");

    member.delete("apiservice v1.route.example.com");
    member.wait_gone("get namespace shop");
}

#[test]
fn prune_waits_for_the_aggregated_api_of_its_object() {
    let Some(binary) = kube::or_skip() else { return };
    let Some(hub) = Hub::or_skip(&[]) else { return };
    let dir = tempfile::tempdir().unwrap();
    let cluster = Cluster::start(&binary, &Options::named("stale")).unwrap();
    let member = cluster.api();
    let mut running = agent(&dir.path().join("agent"), &member.kubeconfig, &hub.local_token("eu"));
    running.wait_log("eu is a member of the fleet", SOON);
    member.apply(definition("Route", "port").replace("example.com", "route.example.com"));
    member.shows("get apiservice v1.route.example.com", "True");
    let directory = |objects: String| [("shop/all.yaml", objects)];
    let repository = Repository::with(&directory(config_map("default", "settings", 1) + ROUTE));
    hub.api.apply(repository.source("kogge-system", "shop", "1s"));
    hub.api.apply(policy("shop", "", "") + &kustomization("shop", "shop", "shop", ""));
    let instance = "get kustomization shop.eu -n kogge-system -o json";
    hub.api.shows(instance, "ReconciliationSucceeded");

    // Without its label, the API server no longer manages the APIService of the definition.
    member.label("apiservice v1.route.example.com", "kube-aggregator.kubernetes.io/automanaged-");
    member.apply(ROUTES);
    member.shows("get apiservice v1.route.example.com", "ServiceNotFound");
    repository.commit(&directory(config_map("default", "settings", 2)));
    member.shows("get configmap settings -o jsonpath={.data.value}", "2");
    hub.api.shows(instance, "ReconciliationFailed");
    assert!(hub.api.get("kustomization shop.eu -n kogge-system -o json").contains("default_web_"));

    member.delete("apiservice v1.route.example.com");
    member.shows("get apiservice v1.route.example.com", "True");
    hub.api.shows(instance, "ReconciliationSucceeded");
    member.wait_gone("get routes.route.example.com web");
}
