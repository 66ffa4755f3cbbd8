//! Kubernetes enforces the static assignments of a FederatedResourceQuota and reports their usage.

use crate::common::Kubectl;

const QUOTA: &str = "
apiVersion: policy.karmada.io/v1alpha1
kind: FederatedResourceQuota
metadata: {name: team, namespace: quota}
spec:
  overall: {secrets: 3, memory: 3Gi}
  staticAssignments:
  - {clusterName: member1, hard: {secrets: 1, memory: 1.5Gi}}
  - {clusterName: member2, hard: {secrets: 1}}
";

pub fn run(hub: &Kubectl, members: &[Kubectl; 2]) {
    hub.line("create namespace quota").ok();
    hub.send("apply", QUOTA);
    let status = "-n quota get federatedresourcequota team -o jsonpath={..used.secrets},{..overallUsed.secrets}";
    hub.shows(status, "0 0,0");
    for member in members {
        member.line("-n quota create secret generic first").ok();
        member.line("-n quota create secret generic second").fails("exceeded quota: team");
    }
    hub.shows(status, "1 1,2");
    hub.line("-n quota wait federatedresourcequota/team --for=condition=Applied").ok();
    hub.send("delete", QUOTA);
    for member in members {
        member.wait_gone(&["-n", "quota", "get", "quota", "team"]);
    }
}
