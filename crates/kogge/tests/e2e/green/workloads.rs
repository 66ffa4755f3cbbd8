//! `kubectl rollout status` ends on the hub when it would on each cluster, and not before.

use kogge_testkit::{
    Api, Fleet,
    manifests::{NAMESPACE, deployment},
};

fn start() -> Option<(Api, Fleet)> {
    let fleet = Fleet::or_skip(&["--members=2"])?;
    let hub = fleet.hub.clone();
    hub.apply(format!("{NAMESPACE}{}", deployment("web", 1)));
    hub.kubectl("rollout status deploy/web -n shop --timeout=60s").ok();
    Some((hub, fleet))
}

#[test]
fn old_pod_beside_a_new_one_that_never_starts_is_no_success() {
    let Some((hub, _fleet)) = start() else { return };
    hub.kubectl("set resources deploy/web -n shop --requests=cpu=500").ok();
    let progress = "-o jsonpath={.status.observedGeneration}:{.status.conditions[1].message}";
    let stuck = "2:rolled out on 0 of 2 clusters: member1 1/1, member2 1/1";
    hub.shows(format!("get deploy web -n shop {progress}"), stuck);
    let status = hub.kubectl("rollout status deploy/web -n shop --watch=false").ok();
    assert!(status.contains("1 old replicas are pending termination"), "{status}");
}

const AUTOSCALER: &str = "
apiVersion: autoscaling/v2
kind: HorizontalPodAutoscaler
metadata: {name: keda-hpa-web, namespace: shop}
spec: {scaleTargetRef: {apiVersion: apps/v1, kind: Deployment, name: web}, maxReplicas: 5}
";

#[test]
fn workload_that_an_autoscaler_has_put_to_zero_is_rolled_out() {
    let Some((hub, _fleet)) = start() else { return };
    let member = hub.member("member1");
    member.kubectl_with("create", AUTOSCALER).ok();
    let zero =
        r#"--subresource=scale --field-manager=keda --type=merge -p {"spec":{"replicas":0}}"#;
    member.kubectl(format!("patch deploy web -n shop {zero}")).ok();
    member.shows("get deploy web -n shop", "0/0");
    hub.kubectl("set image deploy/web -n shop web=nginx:1.30").ok();
    hub.kubectl("rollout status deploy/web -n shop --timeout=30s").ok();
    member.shows("get deploy web -n shop", "0/0");
    let health = "-o jsonpath={.status.aggregatedStatus[*].health}";
    hub.shows(format!("get resourcebinding web-deployment -n shop {health}"), "Healthy Healthy");
}

const SET: &str = "
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: db, namespace: shop}
spec:
  selector: {matchLabels: {app: db}}
  template: {metadata: {labels: {app: db}}, spec: {containers: [{name: db, image: db}]}}
";

/// Its name is taken, so the set cannot create this pod.
const IN_THE_WAY: &str = "
apiVersion: v1
kind: Pod
metadata: {name: db-1, namespace: shop}
spec: {containers: [{name: a, image: a}]}
";

#[test]
fn stateful_set_is_not_ready_while_its_cluster_refuses_the_pods_of_an_autoscaler() {
    let Some((hub, _fleet)) = start() else { return };
    hub.apply(SET);
    hub.kubectl("rollout status sts/db -n shop --timeout=60s").ok();
    let member = hub.member("member1");
    member.kubectl_with("create", IN_THE_WAY).ok();
    member.scale("sts/db -n shop", 2);
    hub.shows("get rb db-statefulset -n shop -o json", "1 of 2 created");
    hub.shows("rollout status sts/db -n shop --watch=false", "Waiting");
}
