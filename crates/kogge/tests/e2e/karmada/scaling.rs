//! FederatedHPA and CronFederatedHPA across restarts, and their admission.

use std::fs;

use kogge_testkit::{Api, Fleet};

use crate::scenarios::scaling::{self, cron, hpa};

#[test]
fn autoscalers_scale_templates_across_restarts_and_upgrades() {
    let Some(mut fleet) = Fleet::or_skip(&["--members", "2"]) else { return };
    let hub = fleet.hub.clone();
    scaling::run(&hub, &["member1", "member2"].map(|it| hub.member(it)));
    check_admission(&hub);
    check_view_role(&hub);

    hub.kubectl("create deployment web --image=nginx:1.29").ok();
    hub.apply(YEARLY);
    hub.shows("get cronfhpa yearly -o yaml", "nextExecutionTime");
    let missed = r#"{"status":{"executionHistories":[{"ruleName":"a","nextExecutionTime":"2020-01-01T00:00:00Z"}]}}"#;
    hub.kubectl(format!("patch cronfhpa yearly --subresource=status --type=merge -p {missed}"))
        .ok();
    fleet.restart();
    hub.member("member2").shows("get deploy web", "3/3");
    hub.annotate("namespace kube-system", "kogge.dev/autoscalers-recorded-");
    fleet.restart();
    hub.shows("events --for cronfhpa/yearly", "remove its annotation kogge.dev/inactive");
}

const YEARLY: &str = "apiVersion: autoscaling.karmada.io/v1alpha1
kind: CronFederatedHPA
metadata: {name: yearly}
spec:
  scaleTargetRef: {apiVersion: apps/v1, kind: Deployment, name: web}
  rules: [{name: a, schedule: '@yearly', targetReplicas: 3}]";

fn check_view_role(hub: &Api) {
    hub.kubectl("create rolebinding view --clusterrole=view --user=vera").ok();
    for kind in ["federatedhpas", "federatedresourcequotas", "stagedrollouts"] {
        hub.shows(format!("auth can-i list {kind} --as=vera"), "yes");
        hub.kubectl(format!("delete {kind} any --as=vera")).fails("Forbidden");
    }
}

fn check_admission(hub: &Api) {
    hub.kubectl("create rolebinding edit --clusterrole=edit --user=jane").ok();
    hub.shows("auth can-i create fhpa --as=jane", "yes");
    let create = |manifest: &str| {
        let file = hub.kubeconfig.with_file_name("autoscaler.yaml");
        fs::write(&file, manifest).expect("written");
        hub.kubectl(format!("--as=jane create --dry-run=server -o yaml -f {}", file.display()))
    };
    let hpa = hpa();
    let cron = cron();
    let plain = hpa.split("  metrics:").next().expect("a first part");
    assert!(create(plain).ok().contains("averageUtilization: 80"));
    let external = "{metric: {name: a}, target: {type: Value, value: 1}}";
    create(&format!("{hpa}  - {{type: External, external: {external}}}")).warns("not supported");
    create(&YEARLY.replace("3}", "3, targetMaxReplicas: 4}")).warns("no effect on a workload");
    for (manifest, good, bad, error) in [
        (hpa, "apps/v1", "example.com/v1", "jane may not patch or scale"),
        (hpa, "minReplicas: 2", "minReplicas: 0", "spec.minReplicas"),
        (hpa, "minReplicas: 2", "minReplicas: 9", "spec.maxReplicas"),
        (hpa, "averageUtilization: 10", "averageValue: much", "positive quantity"),
        (hpa, "type: Resource", "type: Pods", "spec.metrics[0].pods: Required"),
        (cron, "0 8", "0 25", "invalid hour"),
        (cron, "Berlin", "Luebeck", "spec.rules[0].timeZone"),
        (cron, "night", "day", "another rule has this name"),
        (cron, "Replicas: 5", "Replicas: 50", "spec.rules[0].targetMinReplicas"),
        (YEARLY, "targetReplicas", "targetMinReplicas", "targetReplicas: Required"),
        (YEARLY, "Replicas: 3", "Replicas: -3", "spec.rules[0].targetReplicas"),
    ] {
        create(&manifest.replace(good, bad)).fails(error);
    }
}
