//! The autoscaler on simulated members: it adds nodes for pending pods, and removes unneeded nodes.

use kogge_testkit::{Api, Fleet, SOON, wait_until};

const WEB: &str = r#"{"apiVersion": "apps/v1", "kind": "Deployment",
"metadata": {"name": "web", "namespace": "shop"},
"spec": {"replicas": 40, "selector": {"matchLabels": {"app": "web"}}, "template": {
    "metadata": {"labels": {"app": "web"}},
    "spec": {"containers": [{"name": "web", "image": "nginx",
        "resources": {"requests": {"cpu": "500m", "memory": "64Mi"}}}]}}}}"#;

/// Prints the name and the four node counts of each cluster.
const COUNTS: [&str; 4] = [
    "get",
    "clusterautoscalers",
    "-o",
    "jsonpath={range .items[*].status.clusters[*]}{.name} {.currentNodeCount} \
     {.desiredScaleUpCount} {.desiredScaleDownCount} {.newNodeCount}\n{end}",
];

/// Returns the number of nodes of each cluster. Checks the invariants of the counts.
fn nodes(fleet: &Api) -> Vec<usize> {
    let output = fleet.get(COUNTS);
    let read = |line: &str| -> Vec<usize> {
        line.split(' ').skip(1).map(|it| it.parse().expect("a number")).collect()
    };
    let counts: Vec<Vec<usize>> = output.lines().map(read).collect();
    for it in &counts {
        assert_eq!(it[3] + it[2], it[0] + it[1], "new = current + up - down: {output}");
        assert!(it[1] == 0 || it[2] == 0, "up and down at once: {output}");
        assert!((1..=10).contains(&it[3]), "minAvailable to maxAvailable: {output}");
    }
    counts.iter().map(|it| it[0]).collect()
}

#[test]
fn nodes_follow_the_demand_of_pods() {
    let fleet = Fleet::start(&[]);
    let hub = &fleet.hub;
    hub.create("namespace shop");
    hub.apply(WEB);
    // Seven pods of 500m fit a node of 4 CPU beside the sample's.
    let grown = |it: &Vec<usize>| it.len() == 3 && it.iter().all(|size| *size > 5);
    wait_until(SOON, "every cluster has grown", || Some(nodes(hub)).filter(grown));
    hub.shows("get deploy web -n shop", "40/40");
    hub.shows("get events", "TriggeredScaleUp");

    hub.scale("deploy web -n shop", 2);
    wait_until(SOON, "every cluster has one node again", || {
        Some(nodes(hub)).filter(|it| *it == [1, 1, 1])
    });
    hub.shows("get deploy web -n shop", "2/2");
    hub.shows("get events", "NodeRemoved");

    // The pods up to maxPods (50) get nodes, and an event reports the others. All would need eight.
    hub.scale("deploy web -n shop", 60);
    hub.shows("get events", "MaxPodsReached");
    let grown =
        wait_until(SOON, "every cluster has grown again", || Some(nodes(hub)).filter(grown));
    assert!(grown.iter().all(|it| *it <= 7), "{}", fleet.process.log_tail(20));
}
