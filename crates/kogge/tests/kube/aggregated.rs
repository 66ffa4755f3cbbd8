//! A real API server whose aggregated API is down.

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
