//! Real API servers with the two traits of OpenShift that reach the hub: a CRD by which charts detect the
//! platform, and Routes from an aggregated API.

use std::fs;

use kogge_rig::instances::definition;
use kogge_testkit::{
    Api, Hub,
    kube::{self, Cluster, Options},
};

use crate::scenarios::helm::{
    charts::{Charts, apply},
    instances::{ready, release},
};

/// The common library of Bitnami's charts asks in this way.
const DATABASE: &str = r#"
apiVersion: apps/v1
kind: Deployment
metadata: {name: db}
spec:
  selector: {matchLabels: {app: db}}
  template:
    metadata: {labels: {app: db}}
    spec:
      containers: [{name: db, image: "db:{{ .Values.tag }}"}]
      {{- if not (.Capabilities.APIVersions.Has "security.openshift.io/v1") }}
      securityContext: {fsGroup: 1001}
      {{- end }}
---
apiVersion: example.com/v1
kind: Dashboard
metadata: {name: always}
{{- if .Capabilities.APIVersions.Has "example.com/v1/Monitor" }}
---
apiVersion: example.com/v1
kind: Monitor
metadata: {name: db}
{{- end }}
{{- if .Capabilities.APIVersions.Has "security.openshift.io/v1" }}
---
apiVersion: v1
kind: PersistentVolumeClaim
metadata:
  name: {{ required "OpenShift needs a claim" .Values.claim }}
spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}
{{- end }}
"#;

fn start(name: &str) -> Option<Cluster> {
    let options = Options { runs_controllers: false, ..Options::named(name) };
    Some(Cluster::start(&kube::or_skip()?, &options).unwrap())
}

fn join(hub: &Api, name: &str, cluster: &Cluster) {
    let kubeconfig = cluster.kubeconfig().to_str().unwrap();
    hub.kogge(["join", name, "--cluster-kubeconfig", kubeconfig]).ok();
}

fn place(hub: &Api, namespace: &str, clusters: &str) {
    hub.apply(format!(
        "{{apiVersion: v1, kind: Namespace, metadata: {{name: {namespace}}}}}
---
apiVersion: policy.karmada.io/v1alpha1
kind: PropagationPolicy
metadata: {{name: all, namespace: {namespace}}}
spec:
  resourceSelectors: [{{apiVersion: '*', kind: '*'}}]
  placement: {{clusterAffinity: {{clusterNames: [{clusters}]}}}}"
    ));
}

/// Only the first two versions of the release `moved` have the value that the chart needs on OpenShift.
fn database(name: &str, tag: u32) -> String {
    let claim = if name == "moved" && tag <= 2 { "claim: uploads" } else { "" };
    let spec = format!(
        "targetNamespace: {name}, values: {{tag: {tag}, {claim}}}, install: {{disableWait: true}}, \
         upgrade: {{disableWait: true}}"
    );
    release("kogge-system", name, "db", &spec)
}

/// Returns when the hub has the objects of the release `name` with this tag.
fn release_database(hub: &Api, name: &str, tag: u32) {
    apply(hub, &database(name, tag));
    let verb = if tag == 1 { "InstallSucceeded" } else { "UpgradeSucceeded" };
    ready(hub, "kogge-system", &format!("hr/{name}"), verb);
    hub.shows(format!("get deploy db -n {name} -o yaml").as_str(), &format!("db:{tag}"));
}

fn group_id(cluster: &Api, namespace: &str, tag: u32) -> String {
    cluster.shows(format!("get deploy db -n {namespace} -o yaml").as_str(), &format!("db:{tag}"));
    let path = "jsonpath={.spec.template.spec.securityContext.fsGroup}";
    cluster.get(["deploy", "db", "-n", namespace, "-o", path])
}

#[test]
fn chart_sees_only_the_kinds_of_its_own_clusters() {
    let Some(hub) = Hub::or_skip(&[]) else { return };
    let hub = &hub.api;
    let Some(charts) = Charts::or_skip(hub, "shop") else { return };
    let (Some(eks), Some(openshift)) = (start("eks"), start("openshift")) else { return };
    let constraints = definition("SecurityContextConstraint", "priority");
    openshift.api().apply(constraints.replace("example.com", "security.openshift.io"));
    openshift.api().apply(definition("Monitor", "port") + &definition("Dashboard", "title"));
    join(hub, "eks", &eks);
    join(hub, "openshift", &openshift);
    hub.wait_for("get learntdefinitions -o name", "has three", |it| it.lines().count() == 3);
    let chart = charts.dir.path().join("db");
    fs::create_dir_all(chart.join("templates")).unwrap();
    fs::write(chart.join("Chart.yaml"), "{apiVersion: v2, name: db, version: 1.0.0}").unwrap();
    fs::write(chart.join("templates/all.yaml"), DATABASE).unwrap();
    charts.add(hub, chart.to_str().unwrap(), "1.0.0");
    hub.annotate("-n kogge-system helmrepository shop", "reconcile.fluxcd.io/requestedAt=1");

    place(hub, "plain", "eks");
    place(hub, "moved", "openshift");
    release_database(hub, "plain", 1);
    release_database(hub, "moved", 1);
    assert_eq!(group_id(&eks.api(), "plain", 1), "1001");
    assert_eq!(hub.get("monitors,dashboards -n plain -o name"), "dashboard.example.com/always\n");
    assert_eq!(group_id(&openshift.api(), "moved", 1), "");

    // Like a release of 0.4, this one now runs on a cluster with the objects for another.
    place(hub, "moved", "eks, openshift");
    for name in ["plain", "moved"] {
        let object = format!("-n kogge-system helmrelease {name}");
        hub.annotate(object.as_str(), "reconcile.fluxcd.io/requestedAt=2");
        let handled = format!("get {object} -o jsonpath={{.status.lastHandledReconcileAt}}");
        hub.shows(handled.as_str(), "2");
    }
    let check = || hub.kogge("check health --rule capabilities-change").out;
    let found = check();
    assert!(found.contains("moved") && found.contains("security.openshift.io/v1"), "{found}");
    assert!(!found.contains("plain") && !found.contains("Monitor"), "{found}");
    assert_eq!(group_id(&eks.api(), "moved", 1), "");

    let file = charts.dir.path().join("moved.yaml");
    fs::write(&file, database("moved", 2)).unwrap();
    let plan = hub.kogge(["plan", "-f", file.to_str().unwrap()]).out;
    assert!(plan.contains("its chart will see other APIs"), "{plan}");

    release_database(hub, "moved", 2);
    assert_eq!(hub.get("pvc uploads -n moved -o jsonpath={.metadata.deletionTimestamp}"), "");
    assert_eq!(group_id(&eks.api(), "moved", 2), "1001");
    assert_eq!(hub.get("monitors -n moved -o name"), "monitor.example.com/db\n");
    hub.wait_for("get helmrelease moved -n kogge-system -o yaml", "has no finding", |it| {
        !it.contains("CapabilitiesKept")
    });

    // Now no render shows whether the chart still has the claim.
    for tag in [3, 4] {
        release_database(hub, "moved", tag);
        assert_eq!(hub.get("pvc uploads -n moved -o jsonpath={.metadata.deletionTimestamp}"), "");
    }
}

/// The front server sends no certificate of its own, so its requests arrive as anonymous ones.
const OPEN_ROUTES: &str = "
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata: {name: routes}
rules:
- {apiGroups: [route.openshift.io], resources: ['*'], verbs: ['*']}
- {nonResourceURLs: [/apis, /apis/*], verbs: [get]}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata: {name: routes}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: routes}
subjects: [{kind: User, name: 'system:anonymous'}]";

fn aggregate(port: &str) -> String {
    format!(
        "apiVersion: v1
kind: Service
metadata: {{name: routes, namespace: default}}
spec: {{type: ExternalName, externalName: localhost}}
---
apiVersion: apiregistration.k8s.io/v1
kind: APIService
metadata: {{name: v1.route.openshift.io}}
spec:
  group: route.openshift.io
  version: v1
  groupPriorityMinimum: 100
  versionPriority: 10
  insecureSkipTLSVerify: true
  service: {{name: routes, namespace: default, port: {port}}}"
    )
}

#[test]
fn kind_of_an_aggregated_api_is_placed_and_repaired() {
    let Some(hub) = Hub::or_skip(&[]) else { return };
    let hub = &hub.api;
    let (Some(front), Some(backend)) = (start("front"), start("backend")) else { return };
    let routes = backend.api();
    routes.apply(definition("Route", "port").replace("example.com", "route.openshift.io"));
    routes.apply(OPEN_ROUTES);
    routes.create("namespace shop");
    front.api().apply(aggregate(backend.url().rsplit(':').next().unwrap()));
    front.api().shows("get apiservice v1.route.openshift.io", "True");
    join(hub, "openshift", &front);

    hub.shows("get learntdefinitions", "routes.route.openshift.io");
    place(hub, "shop", "openshift");
    hub.apply(
        "{apiVersion: route.openshift.io/v1, kind: Route, metadata: {name: web, namespace: shop},
          spec: {port: 80}}",
    );
    let port = "get routes web -n shop -o jsonpath={.spec.port}";
    routes.shows(port, "80");
    routes.patch("routes web -n shop", r#"{"spec": {"port": 81}}"#);
    routes.shows(port, "80");
    hub.delete("routes web -n shop");
    routes.wait_gone("get routes web -n shop");
}
