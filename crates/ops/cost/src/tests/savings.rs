//! Advice on requests that are far above use.

use super::*;

/// Returns a cluster with one pod of `shop/web`, which requests 1 core and 2 GiB.
fn web(labels: &Value, cpu: &str, memory: &str) -> Vec<Value> {
    let node = node("n", "4", "16Gi");
    let pod = pod("shop/web-1", "1", "2Gi");
    vec![node, deployment(labels), pod, used("shop/web-1", cpu, memory)]
}

fn managed() -> Value {
    json!({"kogge.dev/managed": "true"})
}

#[track_caller]
fn check(clusters: &[(&str, &[Value])], expected: &[&str]) {
    let savings = by_workload(clusters).savings.into_iter();
    let lines = savings.map(|it| format!("{} {}", it.cents, it.command.unwrap_or(it.instruction)));
    let lines = lines.map(|it| it.replace(" -n shop set resources deployment/web -c app", ""));
    assert_eq!(lines.collect::<Vec<_>>(), expected);
}

#[test]
fn suggestion_is_half_above_the_peak_of_all_samples() {
    let mut objects = web(&json!({}), "100m", "1Gi");
    objects.push(used("shop/web-1", "200m", "512Mi"));
    check(&[("eu", &objects)], &["7.50 kubectl --context eu --requests=cpu=300m,memory=1536Mi"]);
}

#[test]
fn suggestion_is_never_below_the_floor() {
    let objects = web(&managed(), "0", "1Mi");
    check(&[("eu", &objects)], &["11.44 kubectl --requests=cpu=50m,memory=64Mi"]);
}

#[test]
fn request_below_twice_the_use_stays() {
    check(&[("eu", &web(&managed(), "501m", "1025Mi"))], &[]);
}

#[test]
fn busiest_cluster_decides_for_a_workload_of_the_hub() {
    let [eu, us] = ["100m", "400m"].map(|it| web(&managed(), it, "2Gi"));
    check(&[("eu", &eu), ("us", &us)], &["8.00 kubectl --requests=cpu=600m"]);
}

#[test]
fn one_doubtful_pod_prevents_the_advice() {
    let eu = web(&managed(), "100m", "2Gi");
    let unmeasured = eu[..3].to_vec();
    let changed = |path, value| {
        let mut us = eu.clone();
        us[2] = with(us[2].clone(), path, value);
        us
    };
    let unready = changed("status.conditions", json!([]));
    let overridden = changed("spec.containers.0.resources.requests.cpu", json!("2"));
    for us in [unmeasured, unready, overridden] {
        check(&[("eu", &eu), ("us", &us)], &[]);
    }
}

#[test]
fn container_that_ran_out_of_memory_keeps_its_memory() {
    let mut objects = web(&managed(), "1", "1Mi");
    let killed = json!([{"name": "app", "lastState": {"terminated": {"reason": "OOMKilled"}}}]);
    objects[2]["status"]["containerStatuses"] = killed;
    check(&[("eu", &objects)], &[]);
}

#[test]
fn injected_container_gets_no_advice() {
    let mut objects = web(&managed(), "0", "0");
    objects[1]["spec"]["template"]["spec"]["containers"][0]["name"] = "other".into();
    check(&[("eu", &objects)], &[]);
}

#[test]
fn workload_from_git_is_changed_in_git() {
    let labels = json!({"kustomize.toolkit.fluxcd.io/name": "apps",
        "kustomize.toolkit.fluxcd.io/namespace": "flux"});
    let expected =
        "7.00 Set the requests cpu=300m in Git, in the files of Kustomization flux/apps.";
    check(&[("eu", &web(&labels, "200m", "2Gi"))], &[expected]);
}

#[test]
fn workload_of_the_hub_gets_no_command_unless_all_clusters_were_read() {
    let whole = fleet(&[("eu", &web(&managed(), "0", "0"))]);
    let mut selected = whole.clone();
    let mut unread = whole.clone();
    selected.is_selection = true;
    unread.clusters.insert("us".into(), Err("It does not answer.".into()));
    let command = |it| bill(&it, PRICES).report(&View::default()).savings[0].command.is_some();
    assert_eq!([whole, selected, unread].map(command), [true, false, false]);
}

#[test]
fn pod_that_was_replaced_during_the_measurement_counts_for_the_peak() {
    let mut objects = web(&managed(), "100m", "2Gi");
    let neighbour = [pod("shop/web-api", "0", "0"), used("shop/web-api", "1", "0")];
    objects.push(with(neighbour[0].clone(), "metadata.ownerReferences", json!([])));
    objects.extend([
        neighbour[1].clone(),
        used("shop/web-0", "400m", "0"),
        used("shop/webs", "1", "0"),
    ]);
    check(&[("eu", &objects)], &["4.00 kubectl --requests=cpu=600m"]);
}

#[test]
fn reservation_of_an_init_container_is_no_saving() {
    for (init, expected) in [("800m", &["2.00 kubectl --requests=cpu=150m"][..]), ("1", &[])] {
        let mut objects = web(&managed(), "100m", "2Gi");
        objects[2]["spec"]["initContainers"] = json!([{"resources": {"requests": {"cpu": init}}}]);
        check(&[("eu", &objects)], expected);
    }
}

#[test]
fn request_of_a_vertical_autoscaler_gets_no_advice() {
    let mut objects = web(&managed(), "100m", "2Gi");
    objects[1]["spec"]["template"]["spec"]["containers"][0]["resources"] =
        json!({"requests": {"cpu": "100m"}});
    check(&[("eu", &objects)], &[]);
}

#[test]
fn command_for_a_cluster_named_fleet_does_not_go_to_the_hub() {
    let expected = "7.00 kubectl --context fleet.cluster --requests=cpu=300m";
    check(&[("fleet", &web(&json!({}), "200m", "2Gi"))], &[expected]);
}
