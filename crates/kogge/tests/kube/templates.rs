//! Pods as templates, and an undone rollout, on a real control plane.

use kogge_testkit::{Api, kube::SharedFleet};

const POLICY: &str = "
apiVersion: policy.karmada.io/v1alpha1
kind: PropagationPolicy
metadata: {name: all}
spec:
  resourceSelectors: [{apiVersion: v1, kind: Pod}, {apiVersion: apps/v1, kind: Deployment}]
  propagateDeps: true
  placement: {clusterAffinity: {clusterNames: [member1]}}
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

fn check_changes(hub: &Api, cluster: &Api) {
    cluster.apply(RUNTIME_CLASS);
    hub.create("configmap settings");
    hub.apply(POD);
    hub.shows("get pod tool -o yaml", "reason: Unschedulable");
    cluster.shows("get configmaps", "settings");
    let uid = cluster.kubectl(UID).ok();
    hub.kubectl("set image pod/tool tool=tool:2").ok();
    cluster.shows("get pod tool -o yaml", "image: tool:2");
    cluster.kubectl("set image pod/tool tool=tool:3").ok();
    cluster.shows("get pod tool -o yaml", "image: tool:2");
    assert_eq!(cluster.kubectl(UID).ok(), uid);

    // After a suspension, the agent receives a deletion and a creation as one change.
    let suspend = |it: bool| {
        let patch = format!(r#"{{"spec":{{"suspension":{{"dispatching":{it}}}}}}}"#);
        hub.patch("propagationpolicy all", &patch);
    };
    suspend(true);
    hub.shows("get resourcebinding tool-pod -o yaml", "dispatching: true");
    hub.kubectl_with("replace --force", POD.replace("first", "second")).ok();
    suspend(false);
    cluster.shows("get pod tool -o jsonpath={.spec.containers[0].args}", "second");
}

fn check_undo(hub: &Api, cluster: &Api) {
    let revisions = r"-o jsonpath={.metadata.annotations.deployment\.kubernetes\.io/revision}";
    let changes = [
        ("create deployment web --image=web:1 --replicas=0", "1"),
        ("set image deploy/web web=web:latest", "2"),
        ("rollout undo deploy/web", "3"),
    ];
    for (change, revision) in changes {
        hub.kubectl(change).ok();
        hub.shows(format!("get deploy web {revisions}"), revision);
        cluster.shows(format!("get deploy web {revisions}"), revision);
    }
    assert_eq!(cluster.get("rs -o name").lines().count(), 2, "the first is used again");
}

#[test]
fn pod_follows_its_template_and_finishes_once() {
    let Some(mut fleet) = SharedFleet::or_skip() else { return };
    fleet.enter_namespace("templates");
    let hub = &fleet.hub;
    let cluster = fleet.members[0].clone();
    hub.apply(POLICY);
    check_changes(hub, &cluster);

    cluster.delete("pod tool");
    cluster.shows("get pod tool", "Pending");
    cluster
        .kubectl(r#"patch pod tool --subresource=status -p {"status":{"phase":"Succeeded"}}"#)
        .ok();
    hub.shows("get resourcebinding tool-pod -o yaml", "phase: Succeeded");
    cluster.delete("pod tool");
    // The agent handles these later changes after the deletion.
    check_undo(hub, &cluster);
    cluster.kubectl(UID).fails("NotFound");
    assert!(hub.why("pod/tool", "templates").contains("is complete on 1 of 1 cluster"));

    hub.delete("pod tool");
    cluster.wait_gone(["get", "configmap", "settings"]);
    hub.apply(POD.replace("first", "second"));
    hub.shows("get pod tool -o yaml", "reason: Unschedulable");
    hub.delete("pod tool");
    cluster.wait_gone(["get", "pod", "tool"]);
}
