//! Affinity and anti-affinity to other workloads.

use super::*;

/// The template and its peers have the label `app=shop`. Each peer runs on the listed clusters.
fn grouped(term: &str, peers: &[&str]) -> Case {
    let peer = |clusters: &&str| Peer {
        name: "Deployment db".into(),
        groups: serde_json::from_value(json!({format!("{term}Group"): "app=shop"})).unwrap(),
        clusters: clusters.split_whitespace().map(str::to_owned).collect(),
        fits_nowhere: false,
    };
    let placement = json!({"workloadAffinity": {term: {"groupByLabelKey": "app"}}});
    Case { peers: peers.iter().map(peer).collect(), ..Case::new(&placement, &CAPACITIES) }
}

#[test]
fn affinity_needs_a_cluster_with_every_placed_peer() {
    grouped("affinity", &[""]).check(None, "a b c");
    grouped("affinity", &["a b", "b c"]).check(None, "b");
    grouped("affinity", &["a", "b"]).check(None, "NoClusterFit");
}

#[test]
fn anti_affinity_needs_a_cluster_without_a_peer() {
    grouped("antiAffinity", &["a", "c"]).check(None, "b");
    grouped("antiAffinity", &["a b c"]).check(None, "NoClusterFit");
}

#[test]
fn peers_remove_no_running_copy() {
    grouped("affinity", &["b"]).had(&[("a", 0)]).check(None, "a b");
    grouped("antiAffinity", &["a b"]).had(&[("a", 0)]).check(None, "a c");
}

#[test]
fn peer_that_has_to_move_attracts_nothing() {
    let mut case = grouped("affinity", &["a"]).had(&[("a", 0)]);
    case.clusters[0].deleting = true;
    case.check(None, "b c");
    let mut case = grouped("affinity", &["a"]);
    case.peers[0].fits_nowhere = true;
    case.check(None, "a b c");
}

#[test]
fn workload_leaves_its_group_only_if_the_cluster_failed() {
    let mut case = grouped("affinity", &["a"]).had(&[("a", 0)]);
    case.moved_off.insert("a".into(), String::new());
    case.check(None, "NoClusterFit");
    case.clusters[0].ready = false;
    case.check(None, "b c");
}
