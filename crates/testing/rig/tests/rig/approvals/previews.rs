//! A preview is what happens, and a status names what clusters run.

use kogge_api::rollout::RolloutRequest::{Approve, Undo};
use kogge_rig::instances::{claim, config_map, freeze, namespace};
use serde_json::json;

use super::{ALL, WAITS, ask, migration, start_with_approval, status};
use crate::going_back::{Way, both_ways, reports, web};

#[test]
fn preview_of_a_retry_shows_the_retried_change() {
    both_ways(|way| {
        let shop = start_with_approval(way);
        shop.commit("app", &web("2"));
        reports(&shop, WAITS);
        ask(&shop.hub, ALL, Undo);
        reports(&shop, "the clusters are back on revision 1");
        let preview = shop.hub.kogge("rollout retry all --cluster-wide --dry-run").ok();
        assert!(preview.contains(r#""web:1" -> "web:2""#), "{preview}");
        assert!(preview.contains("Plan for 1 cluster") && !preview.contains("delete"), "{preview}");
    });
}

#[test]
fn plan_omits_a_release_that_waits_and_warns_apart_of_data() {
    both_ways(|way| {
        let shop = start_with_approval(way);
        let waiting = web("2") + &config_map("default", "waits", 1);
        shop.commit("app", &(waiting.clone() + &claim("default", "data")));
        reports(&shop, WAITS);
        shop.repository.propose(&[("app/all.yaml", waiting)]);
        let plan = shop.hub.kogge("plan --from next").ok();
        assert!(!plan.contains("web") && !plan.contains("waits -n"), "{plan}");
        let warning =
            "Data that will be deleted\n  persistentvolumeclaim/data -n default on member1";
        assert!(plan.contains(warning), "{plan}");
    });
}

#[test]
fn status_names_the_commit_that_each_cluster_runs() {
    both_ways(|way| {
        let shop = start_with_approval(way);
        let commit = |tag| shop.repository.commit(&[("app/all.yaml", web(tag))])[..7].to_owned();
        let second = commit("2");
        reports(&shop, WAITS);
        ask(&shop.hub, ALL, Approve);
        reports(&shop, "revision 2 is on all stages");
        let third = commit("3");
        reports(&shop, WAITS);
        shop.hub.patch("cluster member2", freeze(true));
        shop.rig.pass_seconds(5);
        ask(&shop.hub, ALL, Approve);
        reports(&shop, "waits for member2");
        let shown = shop.hub.kogge("rollout status all --cluster-wide").ok();
        let row = |stage: &str| shown.lines().find(|it| it.starts_with(stage)).unwrap_or_default();
        assert!(row("canary").ends_with(&format!("{third} next")), "{shown}");
        assert!(row("production").ends_with(&format!("{second} next")), "{shown}");
    });
}

#[test]
fn label_that_names_a_foreign_owner_reveals_none_of_its_commits() {
    let shop = start_with_approval(Way::Templates);
    let labels = "{kustomize.toolkit.fluxcd.io/name: app, kustomize.toolkit.fluxcd.io/namespace: kogge-system}";
    shop.hub.apply(format!(
        "{}---
{{apiVersion: v1, kind: ConfigMap, metadata: {{name: own, namespace: team, labels: {labels}}}}}
---
{{apiVersion: kogge.dev/v1alpha1, kind: StagedRollout, metadata: {{name: own, namespace: team}}, spec: {{
  resourceSelectors: [{{apiVersion: v1, kind: ConfigMap}}], stages: [{{name: all}}]}}}}",
        namespace("team")
    ));
    let own = "stagedrollout own -n team";
    shop.hub.shows(format!("get {own} -o jsonpath={{.status.phase}}"), "Complete");
    shop.hub.patch("configmap own -n team", json!({"data": {"changed": "yes"}}));
    shop.hub.shows(format!("get {own} -o jsonpath={{.status.revision}}"), "2");
    assert_eq!(status(&shop.hub, own).commits, []);
    assert_ne!(status(&shop.hub, ALL).commits, []);
}

#[test]
fn migration_that_a_restored_hub_finds_on_the_canary_is_judged_and_previewed() {
    for exit_code in [1, 0] {
        let play = || {
            let mut shop = start_with_approval(Way::Templates);
            let backup = shop.rig.copy_store();
            shop.commit("app", &(web("2") + &migration("migrate", exit_code)));
            shop.cluster.shows("get jobs", "migrate");
            let job = shop.uid("job migrate");
            shop.rig.recover(backup);
            shop.rig.pass_seconds(30);
            shop.hub.kogge("identity recovered").ok();
            shop.rig.pass_seconds(30);
            reports(&shop, if exit_code == 0 { WAITS } else { "stage canary has failed" });
            assert_eq!(shop.uid("job migrate"), job);
            if exit_code == 0 {
                let preview = shop.hub.kogge("rollout approve all --cluster-wide --dry-run").ok();
                assert!(preview.contains("+ create job.batch/migrate"), "{preview}");
            }
        };
        // Each rig needs its own thread.
        std::thread::scope(|scope| scope.spawn(play).join().unwrap());
    }
}
