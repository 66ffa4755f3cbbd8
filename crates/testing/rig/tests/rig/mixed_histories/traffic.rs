//! Two applications with a DNS name and an export: `site` has templates, and `kiosk` has instances.
//! Each has a namespace, a Deployment and a Service of its name.

use kogge_model::{ObjectKey, object, well_known::MANAGED_LABEL};
use kogge_rig::{
    dns,
    instances::{kustomization, namespace, policy},
};
use kogge_testkit::Api;
use serde_json::{Value, json};

use super::{
    host::{CLUSTERS, Host},
    repository::deployment,
};

pub const SITE: &str = "site";
pub const KIOSK: &str = "kiosk";
pub const APPS: [&str; 2] = [SITE, KIOSK];
/// A second name of `site`.
pub const ALIAS: &str = "www";
pub const MCS_GROUP: &str = "multicluster.x-k8s.io";
/// The address of each cluster's load balancers.
const ADDRESSES: [&str; 2] = ["192.0.2.1", "192.0.2.2"];

pub fn manifests(app: &str) -> String {
    let service = format!(
        "---
apiVersion: v1
kind: Service
metadata:
  name: {app}
  namespace: {app}
  annotations: {{kogge.dev/dns-names: {app}.example.com, kogge.dev/dns-ttl: '2'}}
spec: {{type: LoadBalancer, loadBalancerClass: example.com/by-hand, selector: {{app: {app}}}, ports: [{{port: 80}}]}}
"
    );
    namespace(app) + &deployment(app, app, 0) + &service
}

/// With `has_spare`, `site` runs on one cluster at a time. Returns when both names are published.
pub fn add(host: &Host, has_spare: bool) {
    let hub = host.hub();
    let groups = CLUSTERS.map(|it| json!({"affinityName": it, "clusterNames": [it]}));
    let placement = if has_spare { json!({"clusterAffinities": groups}) } else { json!({}) };
    hub.apply(dns::DEFINITION);
    hub.apply(namespace(SITE));
    hub.apply(json!({"apiVersion": "policy.karmada.io/v1alpha1", "kind": "PropagationPolicy",
        "metadata": {"name": "all", "namespace": SITE},
        "spec": {"resourceSelectors": [{"apiVersion": "*", "kind": "*"}], "placement": placement}}));
    hub.apply(manifests(SITE) + &policy(KIOSK, "", "") + &kustomization(KIOSK, "fleet", KIOSK, ""));
    host.pass(6);
    play_the_cloud(host);
    export_or_unexport(&hub, SITE);
    export_or_unexport(&host.cluster(1), KIOSK);
    host.pass(4);
}

pub fn export_or_unexport(api: &Api, app: &str) {
    if find(api, MCS_GROUP, "ServiceExport", app).is_some() {
        return api.delete(format!("serviceexport {app} -n {app} --wait=false"));
    }
    api.apply(json!({"apiVersion": format!("{MCS_GROUP}/v1beta1"), "kind": "ServiceExport",
        "metadata": {"name": app, "namespace": app}}));
}

/// The port changes its name with the alias.
pub fn name_site(hub: &Api, has_alias: bool, preferred: Option<&str>) {
    let alias = if has_alias { format!(",{ALIAS}.example.com") } else { String::new() };
    let annotations = json!({"kogge.dev/dns-names": format!("{SITE}.example.com{alias}"),
        "kogge.dev/dns-prefer": preferred});
    let spec = json!({"ports": [{"name": if has_alias { "http" } else { "" }, "port": 80}]});
    hub.patch(
        "service site -n site",
        json!({"metadata": {"annotations": annotations}, "spec": spec}),
    );
}

/// Gives each new load balancer its address, and reads the records as external-dns does.
pub fn play_the_cloud(host: &Host) {
    for (at, address) in ADDRESSES.into_iter().enumerate() {
        for app in APPS {
            dns::give_address(&host.cluster(at), &ObjectKey::new("", "Service", app, app), address);
        }
    }
    dns::publish(&host.hub());
}

pub fn find(api: &Api, group: &str, kind: &str, app: &str) -> Option<Value> {
    api.find(&ObjectKey::new(group, kind, app, app))
}

fn has_address(service: &Value) -> bool {
    !object::items(service, "/status/loadBalancer/ingress").is_empty()
}

/// The clusters to which `NAME.example.com` points.
pub fn listed(hub: &Api, name: &str) -> Vec<usize> {
    let targets = dns::targets(hub, &format!("{name}.example.com"));
    targets.iter().map(|target| ADDRESSES.iter().position(|it| it == target).unwrap()).collect()
}

/// Whether a request to the cluster's load balancer would succeed.
pub fn serves(cluster: &Api, app: &str) -> bool {
    find(cluster, "", "Service", app).is_some_and(|it| has_address(&it))
        && !ready_addresses(cluster, app, &format!("kubernetes.io/service-name={app}")).is_empty()
}

/// A cluster that has left the fleet keeps a copy of a template that is no longer kogge's.
pub fn is_released(cluster: &Api, app: &str) -> bool {
    app == SITE
        && find(cluster, "", "Service", app)
            .is_some_and(|it| object::label(&it, MANAGED_LABEL).is_none())
}

/// The sorted addresses of the ready endpoints in the EndpointSlices with these labels.
pub fn ready_addresses(cluster: &Api, namespace: &str, labels: &str) -> Vec<String> {
    let slices = cluster.get(["endpointslices", "-n", namespace, "-l", labels, "-o", "json"]);
    let slices: Value = serde_json::from_str(&slices).unwrap();
    let endpoints =
        object::items(&slices, "/items").iter().flat_map(|it| object::items(it, "/endpoints"));
    let ready = endpoints.filter(|it| it["conditions"]["ready"] != false);
    let mut addresses: Vec<_> =
        ready.map(|it| object::text(it, "/addresses/0").to_owned()).collect();
    addresses.sort();
    addresses
}
