//! A real API server whose priority and fairness rejects the requests of kogge's account.

use std::{
    process::{Child, Stdio},
    time::Duration,
};

use kogge_testkit::{
    Api, Hub,
    kube::{self, Cluster, Options},
    wait_until,
};

/// Even a level without shares has one seat. The user `hog` can take it.
const JAIL: &str = "
apiVersion: flowcontrol.apiserver.k8s.io/v1
kind: PriorityLevelConfiguration
metadata: {name: jail}
spec:
  type: Limited
  limited: {nominalConcurrencyShares: 0, borrowingLimitPercent: 0, limitResponse: {type: Reject}}
---
apiVersion: flowcontrol.apiserver.k8s.io/v1
kind: FlowSchema
metadata: {name: jail}
spec:
  matchingPrecedence: 50
  priorityLevelConfiguration: {name: jail}
  rules:
  - subjects:
    - {kind: ServiceAccount, serviceAccount: {namespace: kogge-system, name: '*'}}
    - {kind: User, user: {name: hog}}
    nonResourceRules: [{verbs: ['*'], nonResourceURLs: ['*']}]
    resourceRules:
    - {verbs: ['*'], apiGroups: ['*'], resources: ['*'], namespaces: ['*'], clusterScope: true}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata: {name: hog}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: cluster-admin}
subjects: [{kind: User, name: hog}]";

const READY: &str = "get cluster eu -o jsonpath={.status.conditions[?(@.type=='Ready')].reason}";

/// Sends a request whose body does not end before the child's input is dropped.
fn take_seat(member: &Api) -> Child {
    let mut kubectl = member.kubectl_command();
    kubectl.args("create --as hog --raw /api/v1/namespaces/default/configmaps -f -".split(' '));
    kubectl.stdin(Stdio::piped()).stderr(Stdio::null()).spawn().unwrap()
}

#[test]
fn cluster_that_rejects_the_hub_is_not_ready_and_never_dead() {
    let Some(binary) = kube::or_skip() else { return };
    let Some(hub) = Hub::or_skip(&[]) else { return };
    let cluster = Cluster::start(&binary, &Options::named("throttled")).unwrap();
    let member = cluster.api();
    let kubeconfig = member.kubeconfig.to_str().unwrap();
    hub.api.kogge(["join", "eu", "--cluster-kubeconfig", kubeconfig]).ok();
    hub.api.annotate("cluster eu", "kogge.dev/dead-after=1s");
    member.apply(JAIL);
    member.shows("get flowschema jail -o jsonpath={.status.conditions[0].reason}", "Found");

    let mut hog = take_seat(&member);
    let reason = wait_until(Duration::from_mins(2), "the cluster is not ready", || {
        if hog.try_wait().unwrap().is_some() {
            hog = take_seat(&member);
        }
        Some(hub.api.get(READY)).filter(|it| it != "ClusterReady")
    });
    assert_eq!(reason, "ClusterNotReady");
    hub.api.shows("get cluster eu -o jsonpath={.spec.taints}", "cluster.karmada.io/not-ready");

    hog.wait().unwrap();
    hub.api.shows(READY, "ClusterReady");
    assert!(!hub.api.get("cluster eu -o json").contains("\"Dead\""));
}
