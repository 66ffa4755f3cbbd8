//! The recovery of a hub whose volume is lost, as docs/guide/run-on-kubernetes.md describes it. A
//! directory stands in for the bucket.

use kogge_testbed::tools;

use super::{
    alone,
    versions::{CLUSTERS, all_pods, check_same_pods, deploy, install},
};
use crate::fleet::{self, TAG, contains, wait};

const GUIDE: &str = include_str!("../../../../../../docs/guide/run-on-kubernetes.md");

/// A key for tests only.
const KEY: &str = "AGE-SECRET-KEY-1N0U9Q3ZP62YADR2HF3FV0MQS29CLQWJU2D06KHZLTXK2KQXWHKSSYNKSE6";

const RECOVER: &str = r#"
    kubectl -n kogge scale deployment/kogge-hub --replicas=0
    kubectl -n kogge apply -f recover.yaml
    kubectl -n kogge wait pod/recover --for=condition=Ready --timeout=90s
    kubectl -n kogge cp backup.agekey recover:/tmp/backup.agekey
    kubectl -n kogge cp backups recover:/tmp/backups
    kubectl -n kogge exec recover -- kogge restore --from /tmp/backups \
      --key-file /tmp/backup.agekey --data-dir /var/lib/kogge/data
    kubectl -n kogge delete pod recover
    helm upgrade kogge-hub "$(kogge chart hub)" -n kogge --reset-then-reuse-values \
      --set persistence.existingClaim=kogge-recovered
    kubectl -n kogge scale deployment/kogge-hub --replicas=1"#;

pub fn manifests() -> String {
    let (_, rest) = GUIDE.split_once("Write `recover.yaml`:\n```yaml\n").unwrap();
    rest.split_once("```").unwrap().0.replace("VERSION", TAG)
}

#[test]
fn a_hub_is_recovered_onto_a_new_volume() {
    alone(|| {
        let Some(binary) = fleet::binary() else { return };
        let Some(mut fleet) = install(&binary, tools::NEWEST) else { return };
        let before = fleet.step("the hub is backed up", |it| {
            let dir = it.testbed.site.dir();
            std::fs::write(dir.join("backup.agekey"), KEY)?;
            std::fs::write(dir.join("recover.yaml"), manifests())?;
            let pod = "kubectl -n kogge exec deployment/kogge-hub --";
            it.on("eu-1", &format!("{pod} mkdir /tmp/backups"))?;
            let create = "kogge backup create monday --to /tmp/backups --key-file backup.agekey";
            contains(&it.hub(create)?, "Completed")?;
            it.on("eu-1", &format!("{pod} tar -cC /tmp backups | tar -x"))?;
            all_pods(it)
        });
        fleet.step("the hub is restored onto a new claim", |it| {
            contains(&it.on("eu-1", RECOVER)?, "Restored hub")?;
            it.wait_rollout("eu-1", "kogge", "deployment/kogge-hub")?;
            CLUSTERS.iter().try_for_each(|cluster| it.wait_ready(cluster))
        });
        fleet.step("the recovery ends, and the workload has the same pods", |it| {
            wait("the hub answers", || it.hub("kogge recovery end"))?;
            deploy(it, "after")?;
            check_same_pods(it, &before)
        });
    });
}
