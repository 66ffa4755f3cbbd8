//! Fields of policies and marks of objects that control the copies on members.

use kogge_rig::Rig;
use kogge_testkit::{Api, SOON, wait_until};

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

/// Waits until a field of an object has these values on the members. It is empty where the
/// object does not exist.
#[track_caller]
fn wait_members(hub: &Api, object: &str, namespace: &str, path: &str, want: [&str; 3]) {
    let path = format!("jsonpath={path}");
    let args = [object, "-n", namespace, "-o", &path];
    let output = || MEMBERS.map(|it| hub.member(it).try_get(args).unwrap_or_default());
    let what = format!("{object} -n {namespace}: {path} is {want:?}");
    wait_until(SOON, &what, || Some(output()).filter(|it| *it == want));
}

const IMAGE: &str = "{.spec.template.spec.containers[0].image}";
const READY: &str = "{.status.readyReplicas}";

#[test]
fn policies_control_the_copies_on_members() {
    let Some(rig) = Rig::up_or_skip(3) else { return };
    let hub = &rig.hub();
    hub.delete("clusterpropagationpolicies --all");
    preserved(hub);
    suspended(hub);
    divided(hub);
    taken_over(hub);
    beside_workloads(hub);
    orphaned(hub);
    data(hub);
}

fn preserved(hub: &Api) {
    hub.apply(deployment("preserved", "preserveResourcesOnDeletion: true"));
    wait_members(hub, "deploy/web", "preserved", READY, ["2", "2", ""]);
    let pods = |member| hub.get(on(member, &["pods", "-n", "preserved", "-o", "name"]));
    let before = pods("member1");
    hub.delete("deploy web -n preserved");
    let mark = r"{.spec.replicas} {.metadata.labels.kogge\.dev/managed}";
    wait_members(hub, "deploy/web", "preserved", mark, ["2 ", "2 ", ""]);
    assert_eq!(pods("member1"), before, "nothing was restarted");
}

fn suspended(hub: &Api) {
    hub.apply(deployment("frozen", ""));
    wait_members(hub, "deploy/web", "frozen", READY, ["2", "2", ""]);
    let suspend = |suspension: &str| {
        let patch = format!(r#"{{"spec":{{"suspension":{suspension}}}}}"#);
        hub.patch("pp web -n frozen", &patch);
    };
    let image = |image| hub.kubectl(["set", "image", "deploy/web", "-n", "frozen", image]).ok();
    suspend(r#"{"dispatchingOnClusters":{"clusterNames":["member2"]}}"#);
    hub.shows("get works -n karmada-es-member2 -o yaml", "SuspendDispatching");
    image("web=web:2");
    wait_members(hub, "deploy/web", "frozen", IMAGE, ["web:2", "web:1", ""]);
    suspend(r#"{"dispatching":true,"dispatchingOnClusters":null}"#);
    hub.shows("get works -n karmada-es-member1 -o yaml", "SuspendDispatching");
    image("web=web:3");
    hub.delete("deploy web -n frozen");
    // An object in another namespace shows that the hub still works.
    hub.apply(deployment("living", ""));
    wait_members(hub, "deploy/web", "living", READY, ["2", "2", ""]);
    wait_members(hub, "deploy/web", "frozen", IMAGE, ["web:2", "web:1", ""]);
    suspend("null");
    wait_members(hub, "deploy/web", "frozen", IMAGE, ["", "", ""]);
}

fn divided(hub: &Api) {
    hub.apply(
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
    wait_members(hub, "job/sums", "divided", each, ["3 1"; 3]);
    hub.shows("get crd queues.example.com -o yaml", "Established");
    hub.apply(
        "apiVersion: example.com/v1
kind: Queue
metadata: {name: orders, namespace: divided}
spec: {replicas: 3}
",
    );
    wait_members(hub, "queue/orders", "divided", "{.spec.replicas}", ["3"; 3]);
    hub.delete("job sums -n divided");
    let pods = on("member1", &["get", "pods", "-n", "divided", "-o", "name"]);
    wait_until(SOON, "the pods of the Job are deleted", || {
        hub.try_get(&pods).ok().filter(String::is_empty)
    });
}

fn taken_over(hub: &Api) {
    for namespace in ["overwritten", "kept"] {
        hub.kubectl(on("member1", &["create", "namespace", namespace])).ok();
        let args = ["create", "configmap", "conf", "-n", namespace, "--from-literal=mode=old"];
        hub.kubectl(on("member1", &args)).ok();
    }
    for (namespace, resolution) in [("overwritten", "Overwrite"), ("kept", "Abort")] {
        let policy = format!("propagateDeps: true\n  conflictResolution: {resolution}");
        let all = deployment(namespace, &policy);
        let all =
            all.replace("image: \"web:1\"", "image: w, envFrom: [{configMapRef: {name: conf}}]");
        hub.apply(format!(
            "{all}---\napiVersion: v1\nkind: ConfigMap\nmetadata: {{name: conf, namespace: \
             {namespace}}}\ndata: {{mode: new}}\n"
        ));
    }
    wait_members(hub, "cm/conf", "overwritten", "{.data.mode}", ["new", "new", ""]);
    wait_members(hub, "cm/conf", "kept", "{.data.mode}", ["old", "new", ""]);
    hub.shows("get works -n karmada-es-member1 -o yaml", "exists already");
}

fn beside_workloads(hub: &Api) {
    hub.apply(deployment("labelled", ""));
    hub.label("namespace labelled", "istio-injection=enabled");
    let label = r"{.metadata.labels.istio-injection}";
    wait_members(hub, "ns/labelled", "labelled", label, ["enabled", "enabled", ""]);
    hub.label("namespace labelled", "istio-injection=disabled");
    wait_members(hub, "ns/labelled", "labelled", label, ["disabled", "disabled", ""]);
    hub.apply(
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
    wait_members(hub, "endpointslice/database", "labelled", address, ["10.1.2.3"; 3]);
    wait_members(hub, "secret/sh.helm.release.v1.web.v1", "labelled", "{.type}", [""; 3]);
}

fn orphaned(hub: &Api) {
    hub.apply(deployment("orphaned", ""));
    wait_members(hub, "deploy/web", "orphaned", READY, ["2", "2", ""]);
    let pods = on("member1", &["get", "pods", "-n", "orphaned", "-o", "name"]);
    let before = hub.get(&pods);
    hub.kubectl("delete deploy web -n orphaned --cascade=orphan").ok();
    wait_members(hub, "deploy/web", "orphaned", READY, [""; 3]);
    hub.apply(deployment("orphaned", ""));
    wait_members(hub, "deploy/web", "orphaned", READY, ["2", "2", ""]);
    assert_eq!(hub.get(&pods), before, "the new Deployment adopts them");
}

fn data(hub: &Api) {
    let mounts = "image: w}], volumes: [{name: data, persistentVolumeClaim: {claimName: data}}]}";
    let all = deployment("data", "propagateDeps: true").replace("image: \"web:1\"}]}", mounts);
    hub.apply(format!(
        "{all}---\napiVersion: v1\nkind: PersistentVolumeClaim\nmetadata: {{name: data, namespace: \
         data}}\nspec: {{accessModes: [ReadWriteOnce], resources: {{requests: {{storage: 1Gi}}}}}}\n"
    ));
    let size = "{.spec.resources.requests.storage}";
    wait_members(hub, "pvc/data", "data", size, ["1Gi", "1Gi", ""]);
    hub.delete("deploy web -n data");
    wait_members(hub, "deploy/web", "data", "{.kind}", [""; 3]);
    wait_members(hub, "pvc/data", "data", size, ["1Gi", "1Gi", ""]);
    hub.delete("pvc data -n data");
    wait_members(hub, "pvc/data", "data", size, [""; 3]);
}
