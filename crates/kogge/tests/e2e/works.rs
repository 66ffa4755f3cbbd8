//! Fields of policies and marks of objects that control the copies on members.

use kogge_testkit::{Process, wait_until};
use tempfile::TempDir;

use crate::common::{Kubectl, SOON, up};

struct Fleet {
    hub: Kubectl,
    dir: TempDir,
    _running: Process,
}

const MEMBERS: [&str; 3] = ["member1", "member2", "member3"];

/// Returns the arguments of kubectl for one member.
fn on<'a>(member: &'a str, args: &[&'a str]) -> Vec<&'a str> {
    ["--context", member].iter().chain(args).copied().collect()
}

/// Returns a Deployment with its own namespace and policy.
fn deployment(namespace: &str, policy: &str) -> String {
    format!(
        "apiVersion: v1
kind: Namespace
metadata: {{name: {namespace}}}
---
apiVersion: policy.karmada.io/v1alpha1
kind: PropagationPolicy
metadata: {{name: web, namespace: {namespace}}}
spec:
  resourceSelectors: [{{apiVersion: apps/v1, kind: Deployment}}]
  placement: {{clusterAffinity: {{clusterNames: [member1, member2]}}}}
  {policy}
---
apiVersion: apps/v1
kind: Deployment
metadata: {{name: web, namespace: {namespace}}}
spec:
  replicas: 2
  selector: {{matchLabels: {{app: web}}}}
  template:
    metadata: {{labels: {{app: web}}}}
    spec: {{containers: [{{name: web, image: \"web:1\"}}]}}
"
    )
}

impl Fleet {
    fn or_skip() -> Option<Self> {
        let dir = tempfile::tempdir().expect("temp dir");
        let data = dir.path().join("fleet");
        let hub = Kubectl::or_skip(data.join("kubeconfig"))?;
        let running = up(&data);
        hub.ok(&["delete", "clusterpropagationpolicies", "--all"]);
        Some(Self { hub, dir, _running: running })
    }

    fn apply(&self, manifests: &str) {
        let file = self.dir.path().join("manifests.yaml");
        std::fs::write(&file, manifests).expect("a file");
        self.hub.ok(&["apply", "-f", file.to_str().expect("a plain path")]);
    }

    /// Waits until a field of an object has these values on the members. It is empty where the
    /// object does not exist.
    #[track_caller]
    fn wait_members(&self, object: &str, namespace: &str, path: &str, want: [&str; 3]) {
        let path = format!("jsonpath={path}");
        let args = ["get", object, "-n", namespace, "-o", &path];
        let output = || MEMBERS.map(|it| self.hub.run(&on(it, &args)).unwrap_or_default());
        let what = format!("{object} -n {namespace}: {path} is {want:?}");
        wait_until(SOON, &what, || Some(output()).filter(|it| *it == want));
    }
}

const IMAGE: &str = "{.spec.template.spec.containers[0].image}";
const READY: &str = "{.status.readyReplicas}";

#[test]
fn policies_control_the_copies_on_members() {
    let Some(fleet) = Fleet::or_skip() else { return };
    preserved(&fleet);
    suspended(&fleet);
    divided(&fleet);
    taken_over(&fleet);
    beside_workloads(&fleet);
    orphaned(&fleet);
    data(&fleet);
}

fn preserved(fleet: &Fleet) {
    fleet.apply(&deployment("preserved", "preserveResourcesOnDeletion: true"));
    fleet.wait_members("deploy/web", "preserved", READY, ["2", "2", ""]);
    let pods =
        |member| fleet.hub.ok(&on(member, &["get", "pods", "-n", "preserved", "-o", "name"]));
    let before = pods("member1");
    fleet.hub.ok(&["delete", "deploy", "web", "-n", "preserved"]);
    let mark = r"{.spec.replicas} {.metadata.labels.kogge\.dev/managed}";
    fleet.wait_members("deploy/web", "preserved", mark, ["2 ", "2 ", ""]);
    assert_eq!(pods("member1"), before, "nothing was restarted");
}

fn suspended(fleet: &Fleet) {
    let hub = &fleet.hub;
    fleet.apply(&deployment("frozen", ""));
    fleet.wait_members("deploy/web", "frozen", READY, ["2", "2", ""]);
    let suspend = |suspension: &str| {
        let patch = format!(r#"{{"spec":{{"suspension":{suspension}}}}}"#);
        hub.ok(&["patch", "pp", "web", "-n", "frozen", "--type=merge", "-p", &patch]);
    };
    let image = |image| hub.ok(&["set", "image", "deploy/web", "-n", "frozen", image]);
    suspend(r#"{"dispatchingOnClusters":{"clusterNames":["member2"]}}"#);
    hub.wait(&["get", "works", "-n", "karmada-es-member2", "-o", "yaml"], "SuspendDispatching");
    image("web=web:2");
    fleet.wait_members("deploy/web", "frozen", IMAGE, ["web:2", "web:1", ""]);
    suspend(r#"{"dispatching":true,"dispatchingOnClusters":null}"#);
    hub.wait(&["get", "works", "-n", "karmada-es-member1", "-o", "yaml"], "SuspendDispatching");
    image("web=web:3");
    hub.ok(&["delete", "deploy", "web", "-n", "frozen"]);
    // An object in another namespace shows that the hub still works.
    fleet.apply(&deployment("living", ""));
    fleet.wait_members("deploy/web", "living", READY, ["2", "2", ""]);
    fleet.wait_members("deploy/web", "frozen", IMAGE, ["web:2", "web:1", ""]);
    suspend("null");
    fleet.wait_members("deploy/web", "frozen", IMAGE, ["", "", ""]);
}

fn divided(fleet: &Fleet) {
    fleet.apply(
        "apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata: {name: queues.example.com}
spec:
  group: example.com
  names: {kind: Queue, plural: queues, singular: queue}
  scope: Namespaced
  versions:
  - name: v1
    served: true
    storage: true
    schema: {openAPIV3Schema: {type: object, x-kubernetes-preserve-unknown-fields: true}}
---
apiVersion: v1
kind: Namespace
metadata: {name: divided}
---
apiVersion: policy.karmada.io/v1alpha1
kind: ClusterPropagationPolicy
metadata: {name: divided}
spec:
  resourceSelectors:
  - {apiVersion: apiextensions.k8s.io/v1, kind: CustomResourceDefinition, name: queues.example.com}
  - {apiVersion: example.com/v1, kind: Queue}
  - {apiVersion: batch/v1, kind: Job, namespace: divided}
  placement:
    replicaScheduling: {replicaSchedulingType: Divided, replicaDivisionPreference: Weighted}
---
apiVersion: batch/v1
kind: Job
metadata: {name: sums, namespace: divided}
spec:
  completions: 9
  parallelism: 3
  template:
    spec: {restartPolicy: Never, containers: [{name: sum, image: \"sum:1\"}]}
",
    );
    let each = "{.spec.completions} {.spec.parallelism}";
    fleet.wait_members("job/sums", "divided", each, ["3 1"; 3]);
    fleet.hub.wait(&["get", "crd", "queues.example.com", "-o", "yaml"], "Established");
    fleet.apply(
        "apiVersion: example.com/v1
kind: Queue
metadata: {name: orders, namespace: divided}
spec: {replicas: 3}
",
    );
    fleet.wait_members("queue/orders", "divided", "{.spec.replicas}", ["3"; 3]);
    fleet.hub.ok(&["delete", "job", "sums", "-n", "divided"]);
    let pods = on("member1", &["get", "pods", "-n", "divided", "-o", "name"]);
    wait_until(SOON, "the pods of the Job are deleted", || {
        fleet.hub.run(&pods).ok().filter(String::is_empty)
    });
}

fn taken_over(fleet: &Fleet) {
    let hub = &fleet.hub;
    for namespace in ["overwritten", "kept"] {
        hub.ok(&on("member1", &["create", "namespace", namespace]));
        let args = ["create", "configmap", "conf", "-n", namespace, "--from-literal=mode=old"];
        hub.ok(&on("member1", &args));
    }
    for (namespace, resolution) in [("overwritten", "Overwrite"), ("kept", "Abort")] {
        let policy = format!("propagateDeps: true\n  conflictResolution: {resolution}");
        let all = deployment(namespace, &policy);
        let all =
            all.replace("image: \"web:1\"", "image: w, envFrom: [{configMapRef: {name: conf}}]");
        fleet.apply(&format!(
            "{all}---\napiVersion: v1\nkind: ConfigMap\nmetadata: {{name: conf, namespace: \
             {namespace}}}\ndata: {{mode: new}}\n"
        ));
    }
    fleet.wait_members("cm/conf", "overwritten", "{.data.mode}", ["new", "new", ""]);
    fleet.wait_members("cm/conf", "kept", "{.data.mode}", ["old", "new", ""]);
    hub.wait(&["get", "works", "-n", "karmada-es-member1", "-o", "yaml"], "exists already");
}

fn beside_workloads(fleet: &Fleet) {
    let hub = &fleet.hub;
    fleet.apply(&deployment("labelled", ""));
    hub.ok(&["label", "namespace", "labelled", "istio-injection=enabled"]);
    let label = r"{.metadata.labels.istio-injection}";
    fleet.wait_members("ns/labelled", "labelled", label, ["enabled", "enabled", ""]);
    hub.ok(&["label", "namespace", "labelled", "istio-injection=disabled", "--overwrite"]);
    fleet.wait_members("ns/labelled", "labelled", label, ["disabled", "disabled", ""]);
    fleet.apply(
        "apiVersion: policy.karmada.io/v1alpha1
kind: PropagationPolicy
metadata: {name: rest, namespace: labelled}
spec:
  resourceSelectors:
  - {apiVersion: discovery.k8s.io/v1, kind: EndpointSlice}
  - {apiVersion: v1, kind: Secret}
---
apiVersion: discovery.k8s.io/v1
kind: EndpointSlice
metadata: {name: database, namespace: labelled, labels: {kubernetes.io/service-name: database}}
addressType: IPv4
ports: [{port: 5432}]
endpoints: [{addresses: [10.1.2.3]}]
---
apiVersion: v1
kind: Secret
metadata: {name: sh.helm.release.v1.web.v1, namespace: labelled}
type: helm.sh/release.v1
stringData: {release: x}
",
    );
    let address = "{.endpoints[0].addresses[0]}";
    fleet.wait_members("endpointslice/database", "labelled", address, ["10.1.2.3"; 3]);
    fleet.wait_members("secret/sh.helm.release.v1.web.v1", "labelled", "{.type}", [""; 3]);
}

fn orphaned(fleet: &Fleet) {
    let hub = &fleet.hub;
    fleet.apply(&deployment("orphaned", ""));
    fleet.wait_members("deploy/web", "orphaned", READY, ["2", "2", ""]);
    let pods = on("member1", &["get", "pods", "-n", "orphaned", "-o", "name"]);
    let before = hub.ok(&pods);
    hub.ok(&["delete", "deploy", "web", "-n", "orphaned", "--cascade=orphan"]);
    fleet.wait_members("deploy/web", "orphaned", READY, [""; 3]);
    fleet.apply(&deployment("orphaned", ""));
    fleet.wait_members("deploy/web", "orphaned", READY, ["2", "2", ""]);
    assert_eq!(hub.ok(&pods), before, "the new Deployment adopts them");
}

fn data(fleet: &Fleet) {
    let hub = &fleet.hub;
    let mounts = "image: w}], volumes: [{name: data, persistentVolumeClaim: {claimName: data}}]}";
    let all = deployment("data", "propagateDeps: true").replace("image: \"web:1\"}]}", mounts);
    fleet.apply(&format!(
        "{all}---\napiVersion: v1\nkind: PersistentVolumeClaim\nmetadata: {{name: data, namespace: \
         data}}\nspec: {{accessModes: [ReadWriteOnce], resources: {{requests: {{storage: 1Gi}}}}}}\n"
    ));
    let size = "{.spec.resources.requests.storage}";
    fleet.wait_members("pvc/data", "data", size, ["1Gi", "1Gi", ""]);
    hub.ok(&["delete", "deploy", "web", "-n", "data"]);
    fleet.wait_members("deploy/web", "data", "{.kind}", [""; 3]);
    fleet.wait_members("pvc/data", "data", size, ["1Gi", "1Gi", ""]);
    hub.ok(&["delete", "pvc", "data", "-n", "data"]);
    fleet.wait_members("pvc/data", "data", size, [""; 3]);
}
