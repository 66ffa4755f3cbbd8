//! Pods as templates, and an undone rollout, on a real control plane.

use kogge_testkit::kube::{self, Cluster, Options};

use crate::{clusters, common::Kubectl};

const POLICY: &str = "
apiVersion: policy.karmada.io/v1alpha1
kind: PropagationPolicy
metadata: {name: all}
spec:
  resourceSelectors: [{apiVersion: v1, kind: Pod}, {apiVersion: apps/v1, kind: Deployment}]
  propagateDeps: true
  placement: {}
";

/// The cluster adds these values to each new pod of the class.
const RUNTIME_CLASS: &str = "
apiVersion: node.k8s.io/v1
kind: RuntimeClass
metadata: {name: sandbox}
handler: sandbox
scheduling: {nodeSelector: {sandbox: here}, tolerations: [{key: sandbox, operator: Exists}]}
";

const POD: &str = "
apiVersion: v1
kind: Pod
metadata: {name: tool}
spec:
  restartPolicy: Never
  runtimeClassName: sandbox
  nodeSelector: {disk: fast}
  tolerations: [{key: own, operator: Exists}]
  volumes: [{name: settings, configMap: {name: settings}}]
  containers:
  - {name: tool, image: 'tool:1', args: [first], volumeMounts: [{name: settings, mountPath: /s}]}
";

const UID: &str = "get pod tool -o jsonpath={.metadata.uid}";

fn check_changes(hub: &Kubectl, cluster: &Kubectl) {
    cluster.send("apply", RUNTIME_CLASS);
    hub.line("create configmap settings").ok();
    hub.send("apply", POD);
    hub.shows("get pod tool -o yaml", "reason: Unschedulable");
    cluster.shows("get configmaps", "settings");
    let uid = cluster.line(UID).ok();
    hub.line("set image pod/tool tool=tool:2").ok();
    cluster.shows("get pod tool -o yaml", "image: tool:2");
    cluster.line("set image pod/tool tool=tool:3").ok();
    cluster.shows("get pod tool -o yaml", "image: tool:2");
    assert_eq!(cluster.line(UID).ok(), uid);

    // After a suspension, the agent receives a deletion and a creation as one change.
    let suspend = |it: bool| {
        let patch = format!(r#"{{"spec":{{"suspension":{{"dispatching":{it}}}}}}}"#);
        hub.line(&format!("patch propagationpolicy all --type=merge -p {patch}")).ok();
    };
    suspend(true);
    hub.shows("get resourcebinding tool-pod -o yaml", "dispatching: true");
    hub.send("replace --force", &POD.replace("first", "second"));
    suspend(false);
    cluster.shows("get pod tool -o jsonpath={.spec.containers[0].args}", "second");
}

fn check_undo(hub: &Kubectl, cluster: &Kubectl) {
    let revisions = r"-o jsonpath={.metadata.annotations.deployment\.kubernetes\.io/revision}";
    let changes = [
        ("create deployment web --image=web:1 --replicas=0", "1"),
        ("set image deploy/web web=web:latest", "2"),
        ("rollout undo deploy/web", "3"),
    ];
    for (change, revision) in changes {
        hub.line(change).ok();
        hub.shows(&format!("get deploy web {revisions}"), revision);
        cluster.shows(&format!("get deploy web {revisions}"), revision);
    }
    assert_eq!(cluster.line("get rs -o name").ok().lines().count(), 2, "the first is used again");
}

#[test]
fn pod_follows_its_template_and_finishes_once() {
    let Some(binary) = kube::or_skip() else { return };
    let dir = tempfile::tempdir().expect("temp dir");
    let Some(fleet) = clusters::hub(dir.path()) else { return };
    let real = Cluster::start(&binary, &Options::named("eu")).expect("a cluster");
    fleet.ok(&["join", "eu", "--cluster-kubeconfig", clusters::path(real.kubeconfig())]);
    let hub = &fleet.kubectl;
    let cluster = Kubectl { binary: hub.binary.clone(), kubeconfig: real.kubeconfig().to_owned() };
    hub.send("apply", POLICY);
    check_changes(hub, &cluster);

    cluster.line("delete pod tool").ok();
    cluster.shows("get pod tool", "Pending");
    cluster.line(r#"patch pod tool --subresource=status -p {"status":{"phase":"Succeeded"}}"#).ok();
    hub.shows("get resourcebinding tool-pod -o yaml", "phase: Succeeded");
    cluster.line("delete pod tool").ok();
    // The agent handles these later changes after the deletion.
    check_undo(hub, &cluster);
    cluster.line(UID).fails("NotFound");
    assert!(hub.why("pod/tool", "default").contains("is complete on 1 of 1 cluster"));

    hub.line("delete pod tool").ok();
    cluster.wait_gone(&["get", "configmap", "settings"]);
    hub.send("apply", &POD.replace("first", "second"));
    hub.shows("get pod tool -o yaml", "reason: Unschedulable");
    hub.line("delete pod tool").ok();
    cluster.wait_gone(&["get", "pod", "tool"]);
}
