//! The share of a cost that each container, volume and node gets.

use super::*;

/// Checks the rows of a cluster whose node `n` has 4 cores and 16 GiB, and costs 56.
#[track_caller]
fn check(objects: &[Value], expected: &str) -> Report {
    let report = by_workload(&[("eu", &[&[node("n", "4", "16Gi")], objects].concat())]);
    let row = |it: &crate::Row| format!("{} {}", it.subject.label(), it.cost.unwrap().total());
    let rows: Vec<_> = report.rows.iter().map(row).collect();
    assert_eq!(rows.join(", ").replace("shop/", ""), expected);
    report
}

#[test]
fn container_pays_for_the_larger_of_request_and_use() {
    let objects = [pod("shop/web", "1", "2Gi"), used("shop/web", "100m", "5Gi")];
    check(&objects, "deployment/web 15.00, (idle) 41.00");
}

#[test]
fn use_is_the_mean_of_the_samples() {
    let objects =
        [pod("shop/web", "0", "0"), used("shop/web", "1", "0"), used("shop/web", "3", "0")];
    check(&objects, "deployment/web 20.00, (idle) 36.00");
}

#[test]
fn use_of_one_container_does_not_fill_the_request_of_another() {
    let sidecar = json!([{"name": "proxy", "restartPolicy": "Always",
        "resources": {"requests": {"cpu": "1"}}}]);
    let web = with(pod("shop/web", "1", "0"), "spec.initContainers", sidecar);
    check(&[web, used("shop/web", "2", "0")], "deployment/web 30.00, (idle) 26.00");
}

#[test]
fn pod_pays_for_the_reservation_of_its_init_container() {
    let init = json!([{"name": "init", "resources": {"requests": {"cpu": "3"}}}]);
    let web = with(pod("shop/web", "1", "0"), "spec.initContainers", init);
    check(&[web], "deployment/web 30.00, (idle) 26.00");
}

#[test]
fn pod_pays_for_its_own_request_and_overhead_despite_an_unknown_affinity() {
    let mut web = pod("shop/web", "1", "0");
    web["spec"]["resources"] = json!({"requests": {"cpu": "2"}});
    web["spec"]["overhead"] = json!({"cpu": "250m"});
    let term = json!({"matchExpressions": [{"key": "a", "operator": "SemverGt", "values": ["1"]}]});
    web["spec"]["affinity"]["nodeAffinity"]["requiredDuringSchedulingIgnoredDuringExecution"] =
        json!({"nodeSelectorTerms": [term]});
    check(&[web], "deployment/web 22.50, (idle) 33.50");
}

#[test]
fn finished_and_unscheduled_pods_cost_nothing() {
    let finished = with(pod("shop/a", "1", "0"), "status.phase", json!("Succeeded"));
    let pending = with(pod("shop/b", "1", "0"), "spec.nodeName", Value::Null);
    check(&[finished, pending], "(idle) 56.00");
}

#[test]
fn pods_beyond_the_capacity_share_the_price() {
    let pods = [pod("shop/a", "2", "0"), pod("shop/b", "2", "0"), used("shop/b", "6", "0")];
    let report = check(&pods, "deployment/b 30.00, deployment/a 10.00, (idle) 16.00");
    assert_eq!(report.over_allocated.to_string(), "40.00");
    insta::assert_snapshot!(report.warnings[0], @"Requests and use exceed the capacity of nodes on cluster eu, by resources worth 40.00 EUR. The pods of such a node share its price.");
}

#[test]
fn slices_of_a_gpu_share_the_price_of_its_card() {
    let gpus = with(node("n", "0", "0"), "status.capacity", json!({"nvidia.com/gpu": "4"}));
    let sliced = with(gpus.clone(), "metadata.labels", json!({"nvidia.com/gpu.count": "1"}));
    let limits = json!({"limits": {"nvidia.com/gpu": "1"}});
    let train = with(pod("shop/train", "0", "0"), "spec.containers.0.resources", limits);
    let clients = json!({"cloud.google.com/gke-max-shared-clients-per-gpu": "2"});
    let shared = with(gpus.clone(), "metadata.labels", clients);
    check(&[shared, train.clone()], "deployment/train 50.00, (idle) 150.00");
    check(&[gpus, train.clone()], "deployment/train 100.00, (idle) 300.00");
    check(&[sliced, train], "deployment/train 25.00, (idle) 75.00");
}

#[test]
fn volume_is_paid_by_its_pods_or_its_claim_or_is_idle() {
    let mount = json!([{"persistentVolumeClaim": {"claimName": "data"}}]);
    let [a, b] =
        ["shop/a", "shop/b"].map(|it| with(pod(it, "0", "0"), "spec.volumes", mount.clone()));
    let objects = [
        a,
        b,
        volume("data", "100Gi", "Bound"),
        volume("old", "20Gi", "Bound"),
        volume("free", "10Gi", "Released"),
    ];
    let rows = "deployment/a 5.00, deployment/b 5.00, persistentvolumeclaim/old 2.00, (idle) 57.00";
    check(&objects, rows);
}

#[test]
fn load_balancer_costs_once_it_has_an_address() {
    let pending = with(load_balancer("new"), "status", Value::Null);
    check(&[load_balancer("web"), pending], "service/web 18.00, (idle) 56.00");
}

#[test]
fn pods_count_for_their_topmost_controller() {
    for (kind, name, expected) in [
        ("Job", "report-29970000", "cronjob/report"),
        ("Job", "migrate-20260101", "job/migrate-20260101"),
        ("ReplicaSet", "bare-set", "replicaset/bare-set"),
        ("Node", "n", "pod/p"),
    ] {
        let owner = json!([{"kind": kind, "name": name, "controller": true}]);
        let pod = with(pod("shop/p", "1", "0"), "metadata.ownerReferences", owner);
        check(&[pod], &format!("{expected} 10.00, (idle) 46.00"));
    }
}

#[test]
fn largest_amounts_and_prices_do_not_overflow() {
    let most = "9223372036854775807";
    let objects = [
        node("n", most, most),
        with(pod("shop/tiny", most, most), "spec.nodeName", json!("m")),
        node("m", "1m", "1"),
        pod("shop/web", most, most),
        used("shop/web", most, most),
        deployment(&json!({})),
        volume("data", most, "Bound"),
    ];
    let bill = bill(&fleet(&[("eu", &objects)]), "{cpu: 1e9, memory: 1e9, storage: 1e9}");
    let report = bill.report(&View { per: crate::Period::Year, ..View::default() });
    assert!(report.total.total().0 > u64::MAX.into());
    assert!(report.json().contains(&report.total.total().0.to_string()));
}
