//! A restore that gives a PVC its old volume again.

use std::sync::atomic::{AtomicBool, Ordering};

use kogge_backup::names::REBIND_VOLUMES;
use kogge_model::Resource;
use kogge_testkit::wait_until_async;
use serde_json::{Value, json};

use super::{
    fixture::{Cluster, Play, SOON, contents_of, in_shop, messages, restoring},
    resume::{self, Slot},
};
use crate::{Error, Restoring, restore};

fn volume(name: &str) -> Value {
    json!({"apiVersion": "v1", "kind": "PersistentVolume", "metadata": {"name": name}, "spec": {
        "accessModes": ["ReadWriteOnce"], "capacity": {"storage": "1Gi"}, "hostPath": {"path": "/data"},
        "persistentVolumeReclaimPolicy": "Retain", "claimRef": {"namespace": "shop", "name": "data"}}})
}

/// Waits for the PVC, and marks it as bound, since this cluster has no controllers.
async fn bind(cluster: &Cluster) {
    let claims = Resource::claims();
    let bound = json!({"status": {"phase": "Bound"}});
    let mark = || async {
        cluster.client.merge(&claims, "shop", "data", Some("status"), &bound).await.ok()
    };
    wait_until_async(SOON, "the PVC", mark).await;
}

/// Returns a cluster with two volumes, of which the PVC has the named one.
async fn cluster_with_claim_on(name: &str) -> Cluster {
    let cluster = Cluster::shop(0).await;
    cluster.apply(volume("old")).await;
    cluster.apply(volume("newer")).await;
    let spec = json!({"accessModes": ["ReadWriteOnce"], "volumeName": name,
        "resources": {"requests": {"storage": "1Gi"}}});
    cluster.apply(in_shop("v1", "PersistentVolumeClaim", "data", "spec", spec)).await;
    bind(&cluster).await;
    cluster
}

fn options(slot: &Slot) -> Restoring {
    let Restoring { resume, save, .. } = resume::options(slot);
    let mut options = Restoring { resume, save, ..restoring(json!({})) };
    options.restore.metadata.annotations.insert(REBIND_VOLUMES.into(), "true".into());
    options
}

#[tokio::test]
async fn claim_comes_back_if_the_restore_was_interrupted_after_deleting_it() {
    let contents = contents_of(&cluster_with_claim_on("old").await).await;
    let target = cluster_with_claim_on("newer").await;
    let slot = Slot::default();
    let has_deleted = AtomicBool::new(false);
    let goes_away = target.faulty(move |_, request, _| {
        let is_gone = has_deleted.fetch_or(request.starts_with("DELETE"), Ordering::SeqCst);
        if is_gone { Play::Unreachable } else { Play::Pass }
    });
    let error = restore(&goes_away, &contents, &options(&slot)).await.err().unwrap();
    assert!(matches!(error, Error::Unreachable { .. }), "{error}");
    assert!(target.client.get(&Resource::claims(), "shop", "data").await.is_err());

    let resumed = options(&slot);
    let ended = tokio::join!(restore(&target.client, &contents, &resumed), bind(&target));
    assert_eq!(messages(&ended.0.unwrap().report).0, [""; 0]);
    assert_eq!(target.get(&Resource::claims(), "data").await["spec"]["volumeName"], "old");
}
