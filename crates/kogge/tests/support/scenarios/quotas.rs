//! Kubernetes enforces the static assignments of a FederatedResourceQuota and reports their usage.

use kogge_testkit::Api;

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

pub fn run(hub: &Api, members: &[Api; 2]) {
    hub.create("namespace quota");
    hub.apply(QUOTA);
    let status = "-n quota get federatedresourcequota team -o jsonpath={..used.secrets},{..overallUsed.secrets}";
    hub.shows(status, "0 0,0");
    for member in members {
        member.kubectl("-n quota create secret generic first").ok();
        member.kubectl("-n quota create secret generic second").fails("exceeded quota: team");
    }
    hub.shows(status, "1 1,2");
    hub.kubectl("-n quota wait federatedresourcequota/team --for=condition=Applied").ok();
    hub.kubectl_with("delete", QUOTA).ok();
    for member in members {
        member.wait_gone(["-n", "quota", "get", "quota", "team"]);
    }
}
