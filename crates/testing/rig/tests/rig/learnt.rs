//! The share of each cluster in the kinds that the hub learns.

use kogge_rig::{Rig, instances::definition};

const CONDITION: &str =
    "get cluster many -o jsonpath={.status.conditions[?(@.type=='KindsLearnt')]}";

#[test]
fn cluster_with_too_many_kinds_leaves_space_for_others() {
    let mut rig = Rig::without_clusters();
    rig.add_bare("many");
    rig.add_bare("few");
    let all: String = (0..510).map(|it| definition(&format!("Kind{it}x"), "size")).collect();
    rig.cluster("many").apply(all);
    rig.pass_seconds(120);

    rig.cluster("few").apply(definition("Database", "size"));
    rig.hub().shows("get learntdefinitions", "databases.example.com");
    rig.hub().shows(CONDITION, "at most 500 kinds from one cluster");
    assert_eq!(rig.hub().get("learntdefinitions -o name").lines().count(), 501);
}

#[test]
fn cluster_teaches_its_kinds_only_once_it_is_accepted() {
    let mut rig = Rig::without_clusters();
    rig.add_bare("stranger");
    let hub = rig.hub();
    // A Cluster that a user has applied counts as accepted.
    hub.patch("cluster stranger", r#"{"metadata": {"managedFields": [{}]}}"#);
    rig.stored().annotate("cluster stranger", "kogge.dev/adopted=today");
    rig.cluster("stranger").apply(definition("Database", "size"));
    rig.pass_seconds(120);
    assert_eq!(hub.get("learntdefinitions -o name"), "");

    hub.annotate("cluster stranger", "kogge.dev/adopted-");
    hub.shows("get learntdefinitions", "databases.example.com");
}
