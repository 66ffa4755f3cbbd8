//! A preview is what happens, and a status names what clusters run.

use kogge_api::rollout::RolloutRequest::{Approve, Undo};
use kogge_rig::instances::{claim, config_map, freeze};

use super::{ALL, WAITS, ask, start_with_approval};
use crate::going_back::{both_ways, reports, web};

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
