//! Long times in which nothing should happen. The third tier has shorter ones with real processes.

use std::time::Duration;

use kogge_rig::Rig;
use kogge_testkit::manifests::{NAMESPACE, deployment};

/// A write changes the version, and a new object the uid.
const VERSIONS: &str = "deploy,pods,namespace -l kogge.dev/managed -n shop \
                        -o jsonpath={..metadata.uid}/{..metadata.resourceVersion}";
const WEB: &str = "get deploy web -n shop";

fn running() -> Rig {
    let rig = Rig::up(1);
    rig.hub().apply(format!("{NAMESPACE}{}", deployment("web", 2)));
    rig.hub().shows(WEB, "2/2");
    rig.pass_seconds(10);
    rig
}

#[test]
fn idle_cluster_gets_no_writes_for_longer_than_each_resync() {
    let rig = running();
    let before = rig.cluster("member1").get(VERSIONS);
    assert_ne!(before, "/");
    rig.pass(Duration::from_mins(15));
    assert_eq!(rig.cluster("member1").get(VERSIONS), before);
}

#[test]
fn hub_is_down_for_an_hour_and_nothing_is_lost() {
    let mut rig = running();
    let cluster = rig.cluster("member1");
    rig.kill_hub();
    rig.pass(Duration::from_hours(1));
    cluster.delete("deploy web -n shop");
    cluster.shows(WEB, "2/2");
    rig.pass_seconds(10);
    let before = cluster.get(VERSIONS);

    rig.restart_hub();
    rig.pass(Duration::from_mins(1));
    assert_eq!(cluster.get(VERSIONS), before);
    rig.hub().scale("deploy web -n shop", 3);
    rig.hub().shows(WEB, "3/3");
}
