use kogge_metrics::{Registry, from_fn};
use kogge_model::{Node, Pod};
use serde_json::{Value, json};

use super::*;

fn pod(name: &str, phase: &str, restarts: u32) -> Value {
    json!({"metadata": {"name": name, "namespace": "shop"},
        "spec": {"nodeName": "a", "containers": [{"resources": {"requests": {"cpu": "250m"}}}]},
        "status": {"phase": phase, "containerStatuses": [{"restartCount": restarts}]}})
}

fn sums(tally: &PodTally) -> ClusterSums {
    sum_up([].into_iter(), [].into_iter(), tally)
}

/// Returns the series of a sample of cluster `eu`, as the hub exports them.
fn series(sample: &Value) -> Vec<String> {
    let mut sample: Sample = serde_json::from_value(sample.clone()).unwrap();
    sample.limit(|name| name != "unknown");
    let registry = Registry::default();
    let _registered = registry.register(from_fn(move |out| encode(out, &[(Some("eu"), &sample)])));
    registry.text().lines().filter(|it| !it.starts_with('#')).map(str::to_owned).collect()
}

#[track_caller]
fn check(series: &[String], name_and_labels: &str, want: f64) {
    let value = series.iter().find_map(|it| it.strip_prefix(name_and_labels)?.trim().parse().ok());
    assert_eq!(value, Some(want), "{name_and_labels} in {series:#?}");
}

#[test]
fn restarts_count_from_the_first_list_and_never_fall() {
    let mut tally = PodTally::default();
    tally.reset(&[pod("a", "Running", 7), pod("b", "Running", 1)]);
    assert_eq!(sums(&tally).restarts, 0);
    tally.put(&pod("a", "Running", 9));
    tally.remove(&pod("a", "Running", 9));
    assert_eq!(sums(&tally).restarts, 2);
    // A list after a broken watch adds the restarts that the agent has missed.
    tally.reset(&[pod("b", "Running", 4), pod("c", "Running", 1)]);
    assert_eq!(sums(&tally).restarts, 6);
    // A StatefulSet creates a pod again under its name.
    tally.put(&pod("b", "Running", 0));
    assert_eq!(sums(&tally).restarts, 6);
}

#[test]
fn nodes_and_pods_are_summed_in_the_units_of_kube_state_metrics() {
    let node = |ready: &str| {
        let node = json!({"spec": {"unschedulable": ready == "False"}, "status": {
            "allocatable": {"cpu": "1500m", "memory": "1Ki", "nvidia.com/gpu": "1"},
            "conditions": [{"type": "Ready", "status": ready}]}});
        Node::from_value(&node).unwrap()
    };
    let nodes = ["True", "True", "False", "Unknown"].map(node);
    let mut crashing = pod("crashing", "Running", 0);
    crashing["status"]["containerStatuses"][0]["state"] =
        json!({"waiting": {"reason": "CrashLoopBackOff"}});
    let mut large = pod("large", "Pending", 0);
    large["spec"]["nodeName"].take();
    large["status"]["conditions"] = json!([{"type": "PodScheduled", "reason": "Unschedulable"}]);
    let unfinished = [&crashing, &large].map(|it| Pod::from_value(it).unwrap());
    let mut tally = PodTally::default();
    tally.reset(&[crashing, large, pod("job", "Failed", 0)]);
    let all = series(&json!({"cluster": sum_up(nodes.iter(), unfinished.iter(), &tally)}));
    let check = |name: &str, labels: &str, want| {
        check(&all, &format!(r#"kube_{name}{{cluster="eu"{labels}}}"#), want);
    };
    check("node_status_condition", r#",condition="Ready",status="true""#, 2.0);
    check("node_status_condition", r#",condition="Ready",status="unknown""#, 1.0);
    check("node_spec_unschedulable", "", 1.0);
    check("node_status_allocatable", r#",resource="cpu",unit="core""#, 6.0);
    check("node_status_allocatable", r#",resource="memory",unit="byte""#, 4096.0);
    check("pod_container_resource_requests", r#",resource="cpu",unit="core""#, 0.25);
    check("pod_container_resource_requests", r#",resource="nvidia_com_gpu",unit="integer""#, 0.0);
    check("pod_status_phase", r#",phase="Failed""#, 1.0);
    check("pod_status_unschedulable", "", 1.0);
    check("pod_container_status_waiting_reason", r#",reason="CrashLoopBackOff""#, 1.0);
}

#[test]
fn texts_of_an_agent_add_no_labels_and_few_series() {
    let text = "x\",cluster=\"us\"} 1\nup{a=\"";
    let numbered = |value: Value| (0..500).map(move |it| (format!("a{it}"), value.clone()));
    let mut resources: serde_json::Map<_, _> = numbered(json!(1)).collect();
    resources.extend(["A.b", "A/b", "pods", text].map(|it| (it.to_owned(), json!(1))));
    let mut autoscalers: serde_json::Map<_, _> =
        numbered(json!({"problems": [text, "NodeLost"]})).collect();
    autoscalers.insert(format!("A{text}"), json!({}));
    let all = series(&json!({"ready": {"Err": text}, "autoscalers": autoscalers,
        "cluster": {"allocatable": resources}}));
    assert!(all.len() < 260, "{} series", all.len());
    for line in &all {
        assert!(line.contains(r#"cluster="eu""#) && !line.contains('\\'), "{line}");
    }
    let distinct: std::collections::BTreeSet<&String> = all.iter().collect();
    assert_eq!(distinct.len(), all.len());
    check(&all, r#"kogge_agent_cluster_unready{cluster="eu",reason="Other"}"#, 1.0);
    check(
        &all,
        r#"kube_node_status_allocatable{cluster="eu",resource="pods",unit="integer"}"#,
        1.0,
    );
    assert!(series(&json!({"autoscalers": {"unknown": {}}})).is_empty());
}

#[test]
fn a_sample_of_another_release_is_read() {
    let all = series(&json!({"ready": {"Ok": null}, "newer": 1, "objects": {"applied": 3}}));
    check(&all, r#"kogge_sync_objects{cluster="eu",state="applied"}"#, 3.0);
    check(&all, r#"kogge_drift_healed_total{cluster="eu"}"#, 0.0);
}
