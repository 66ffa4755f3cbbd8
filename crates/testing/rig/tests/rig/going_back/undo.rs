//! An undo by a user, and after a failure.

use kogge_rig::instances::{claim, config_map, freeze};

use super::{CANARY, Way, both_ways, lose_copies, reports, start, tags, web};

const BACK: &str = "the clusters are back on revision 1";
const GENERATIONS: &str =
    "deploy web -o jsonpath={.status.observedGeneration}/{.metadata.generation}";
const UNDO: &str = "kogge.dev/undo-revision=2";

#[test]
fn bad_release_undoes_itself_and_deletes_only_with_consent() {
    both_ways(|way| {
        let shop = start(way, &format!("onFailure: Undo, stages: [{{{CANARY}}}]"));
        shop.commit(
            "app",
            &(web("sim-crash") + &config_map("default", "new", 1) + &claim("default", "data")),
        );
        shop.cluster.shows("get pvc data", "data");
        shop.hub.patch("cluster member1", freeze(true));
        reports(&shop, BACK);
        shop.hub.patch("cluster member1", freeze(false));
        shop.rig.pass_seconds(60);
        assert_eq!(tags(&shop), ["1", "1"]);
        shop.cluster.get("configmap new");
        assert_eq!(shop.cluster.get("pvc data -o jsonpath={.metadata.deletionTimestamp}"), "");
        shop.hub.shows("get events -A", "Warning Undone");

        shop.hub.annotate("clusterstagedrollout all", UNDO);
        shop.cluster.wait_gone("get configmap new");
        reports(&shop, BACK);
        shop.commit("app", &web("3"));
        reports(&shop, "is on all stages");
        assert_eq!(tags(&shop), ["3", "3"]);
    });
}

/// `kubectl rollout status` would report the success of a release that no cluster runs.
#[test]
fn template_is_not_rolled_out_after_the_undo_of_a_version_that_all_clusters_had() {
    let shop = start(Way::Templates, &format!("stages: [{{{CANARY}}}]"));
    let generations = &format!("get {GENERATIONS}");
    shop.commit("app", &web("2"));
    reports(&shop, "revision 2 is on all stages");
    shop.hub.shows(generations, "2/2");
    shop.hub.annotate("clusterstagedrollout all", UNDO);
    reports(&shop, BACK);
    shop.hub.shows(generations, "1/2");
    shop.commit("app", &web("3"));
    shop.hub.shows(generations, "3/3");
}

/// A chart labels its workloads with its version. Helm would time out, and roll back.
#[test]
fn label_that_waits_for_an_approval_leaves_a_template_rolled_out() {
    let shop =
        start(Way::Templates, &format!("stages: [{{{CANARY}}}, {{name: rest, approval: true}}]"));
    shop.commit(
        "app",
        &web("1").replace("name: web, namespace", "labels: {chart: v2}, name: web, namespace"),
    );
    reports(&shop, "approv");
    shop.rig.pass_seconds(5);
    shop.hub.shows("get resourcebinding web-deployment -o yaml", "WaitingForStage");
    assert_eq!(shop.hub.get(GENERATIONS), "1/1");
}

#[test]
fn undo_after_an_automatic_one_waits_only_for_the_stages_that_had_the_revision() {
    both_ways(|way| {
        let mut shop = start(way, &format!("onFailure: Undo, stages: [{{{CANARY}}}]"));
        shop.commit("app", &(web("sim-crash") + &config_map("default", "new", 1)));
        reports(&shop, BACK);
        shop.rig.restart_hub();
        shop.rig.pass_seconds(30);
        shop.rig.kill_agent("member1");
        shop.rig.kill_agent("member2");
        shop.rig.pass_seconds(60);
        shop.hub.annotate("clusterstagedrollout all", UNDO);
        reports(&shop, "revision 1 is not back on member1;");
        shop.rig.start_agent("member1");
        reports(&shop, BACK);
        shop.cluster.lacks("configmap new");
    });
}

#[test]
fn automatic_undo_keeps_the_limit_of_its_stage() {
    both_ways(|way| {
        let shop = start(
            way,
            "onFailure: Undo, stages: [{name: all, maxConcurrency: 1, soak: 1h, timeout: 1m}]",
        );
        shop.commit("app", &web("2"));
        reports(&shop, "soaks");
        shop.cluster.annotate("pods -l app=web", "kogge.dev/sim-fault=crash");
        reports(&shop, "so it was undone");
        shop.rig.pass_seconds(1);
        assert_eq!(tags(&shop), ["1", "2"]);
        reports(&shop, BACK);
        assert_eq!(tags(&shop), ["1", "1"]);
    });
}

#[test]
fn status_offers_a_deletion_only_if_the_undone_revision_has_added_objects() {
    both_ways(|way| {
        let stages = format!("onFailure: Undo, stages: [{{{CANARY}, soak: 1h}}, {{name: rest}}]");
        let shop = start(way, &stages);
        for (tag, added) in [("2", String::new()), ("3", config_map("default", "new", 1))] {
            shop.commit("app", &(web(tag) + &added));
            reports(&shop, "soaks");
            shop.cluster.annotate("pods -l app=web", "kogge.dev/sim-fault=crash");
            reports(&shop, BACK);
            let status = shop.hub.kogge("rollout status all --cluster-wide").ok();
            assert_eq!(status.contains("To delete"), !added.is_empty(), "{status}");
            assert_eq!(status.contains("delete configmap/new"), !added.is_empty(), "{status}");
            assert!(status.contains("Undone") && status.contains("NotReached"), "{status}");
        }
    });
}

#[test]
fn silent_cluster_stops_a_rollout_and_an_undo_names_it() {
    both_ways(|way| {
        let mut shop = start(way, &format!("onFailure: Undo, stages: [{{{CANARY}, soak: 1h}}]"));
        shop.commit("app", &web("2"));
        reports(&shop, "soaks");
        shop.rig.kill_agent("member1");
        reports(&shop, "has no verdict after 1m");
        shop.hub.annotate("clusterstagedrollout all", UNDO);
        reports(&shop, "revision 1 is not back on member1; cluster member1 is not ready");
        shop.rig.start_agent("member1");
        reports(&shop, BACK);
        assert_eq!(tags(&shop), ["1", "1"]);
    });
}

#[test]
fn new_leader_undoes_a_commit_of_a_suspended_source() {
    let mut shop = start(Way::Instances, &format!("stages: [{{{CANARY}, soak: 1h}}]"));
    shop.commit("app", &web("2"));
    reports(&shop, "soaks");
    shop.hub.patch("gitrepository shop -n kogge-system", r#"{"spec": {"suspend": true}}"#);
    lose_copies(&mut shop);
    shop.hub.annotate("clusterstagedrollout all", UNDO);
    reports(&shop, BACK);
    assert_eq!(tags(&shop), ["1", "1"]);
}
