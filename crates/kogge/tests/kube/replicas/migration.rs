//! `kogge migrate-store`, and a restore into etcd.

use std::{fs, path::Path};

use base64::{Engine as _, engine::general_purpose::STANDARD};
use kogge_testkit::{Printed, SOON, wait_until};
use serde_json::json;

use super::{
    fleet::Clusters,
    rig::{Rig, copy},
};

fn migrate(rig: &Rig, to: &str, dir: &Path) -> Printed {
    rig.api.kogge(format!(
        "migrate-store --to {to} --data-dir {} {} {}",
        dir.display(),
        rig.etcd.flag(),
        rig.args[0]
    ))
}

fn start_alone(rig: &mut Rig, index: usize) {
    rig.spawn_as(index, rig.command(index));
    rig.hubs[index].process().wait_log("kogge token create", SOON);
}

/// The keys of chunks in etcd.
fn chunks(rig: &Rig) -> usize {
    let range = json!({"key": STANDARD.encode("/kogge/c/"), "range_end": STANDARD.encode("/kogge/c0"), "keys_only": true});
    rig.etcd.call("kv/range", &range.to_string())["kvs"].as_array().map_or(0, Vec::len)
}

/// An object of 3 MiB that cannot be compressed.
fn large(name: &str) -> String {
    let noise: Vec<_> = (0..143_000).flat_map(|_| uuid::Uuid::new_v4().into_bytes()).collect();
    json!({"apiVersion": "apps/v1", "kind": "ControllerRevision", "revision": 1,
        "metadata": {"name": name}, "data": {"noise": STANDARD.encode(noise)}})
    .to_string()
}

#[test]
fn hub_moves_to_etcd_and_back_with_its_bytes_and_revisions() {
    let Some(mut rig) = Rig::stopped(1, &[]) else { return };
    start_alone(&mut rig, 0);
    rig.use_kubeconfig_of(0);
    let fleet = Clusters::join(&rig, 1);
    let first = rig.hubs[0].dir.clone();
    rig.api.kubectl_with("create", large("before")).ok();
    rig.api.kubectl("create secret generic db --from-literal=password=hush").ok();
    rig.api.create("serviceaccount ci");
    let token = rig.api.kubectl("create token ci").ok();
    let objects = |rig: &Rig| {
        let paths = [
            "apis/apps/v1/namespaces/default/controllerrevisions/before",
            "api/v1/namespaces/default/secrets/db",
        ];
        paths.map(|it| rig.api.kubectl(format!("get --raw /{it}")).ok())
    };
    let stored = objects(&rig);
    let placed = fleet.state(&rig);
    migrate(&rig, "etcd", &first).fails("in use by another process");

    rig.stop(0);
    let old = rig.dir.path().join("old");
    copy(&first, &old);
    assert!(migrate(&rig, "etcd", &first).ok().starts_with("Moved "));
    // As after an interruption before the last step.
    fs::rename(first.join("hub/store.moved"), first.join("hub/store")).unwrap();
    rig.spawn_as(0, rig.command(0));
    assert!(rig.hubs[0].failure().contains("run kogge migrate-store again"));
    migrate(&rig, "etcd", &first).ok();
    assert!(migrate(&rig, "etcd", &first).ok().contains("moved already"));
    rig.spawn_as(0, rig.command(0));
    assert!(rig.hubs[0].failure().contains("has its store in etcd"));

    rig.args.push("--etcd-compaction-interval=1s".to_owned());
    rig.start();
    assert!(objects(&rig) == stored && chunks(&rig) == 3);
    rig.api.kubectl_with("create", large("after")).ok();
    rig.stop(rig.leader());
    rig.start();
    rig.api.delete("controllerrevision after");
    wait_until(SOON, "unused chunks are deleted", || (chunks(&rig) == 3).then_some(()));
    fleet.check_delivery(&rig, "in-etcd");
    let last = rig.follower();
    rig.stop(last);
    let last_dir = rig.hubs[last].dir.clone();
    migrate(&rig, "embedded", &last_dir).fails("still runs; stop all replicas first");

    rig.stop_all();
    rig.args.pop();
    assert!(migrate(&rig, "embedded", &last_dir).ok().starts_with("Moved "));
    assert!(migrate(&rig, "embedded", &last_dir).ok().contains("moved already"));
    migrate(&rig, "embedded", &rig.hubs[(last + 1) % 3].dir)
        .fails("moved to another data directory");
    migrate(&rig, "etcd", &old).fails("has an older copy of the store");
    rig.spawn((last + 1) % 3);
    assert!(rig.hubs[(last + 1) % 3].failure().contains("has moved the store out of etcd"));
    start_alone(&mut rig, last);
    assert!(objects(&rig) == stored);
    let review = json!({"apiVersion": "authentication.k8s.io/v1", "kind": "TokenReview", "spec": {"token": token.trim()}});
    fs::write(rig.dir.path().join("review"), review.to_string()).unwrap();
    assert!(
        rig.api
            .kubectl(format!("create -o yaml -f {}/review", rig.dir.path().display()))
            .ok()
            .contains("authenticated: true")
    );
    fleet.check_delivery(&rig, "on-disk");
    assert_eq!(fleet.state(&rig), placed);
}

#[test]
fn backup_of_replicas_is_restored_into_a_new_etcd() {
    let Some(mut rig) = Rig::stopped(1, &[]) else { return };
    rig.args.push("--shared-backup-directories".to_owned());
    rig.start();
    let fleet = Clusters::join(&rig, 1);
    let key = rig.dir.path().join("backup.agekey");
    let backups = rig.dir.path().join("backups");
    rig.api.kogge(format!("backup location keygen {}", key.display())).ok();
    rig.api
        .kogge(format!(
            "backup location add disk {} --key-file {} --default",
            backups.display(),
            key.display()
        ))
        .ok();
    rig.api.kogge("backup create monday").ok();

    rig.etcd.kill();
    fs::remove_dir_all(&rig.etcd.dir).unwrap();
    for hub in &mut rig.hubs {
        hub.process = None;
        fs::remove_dir_all(&hub.dir).unwrap();
    }
    rig.etcd.start();
    let first = rig.hubs[0].dir.clone();
    rig.api
        .kogge(format!(
            "restore --from backups --key-file backup.agekey --data-dir {} {}",
            first.display(),
            rig.args[0]
        ))
        .ok();
    migrate(&rig, "etcd", &first).ok();
    rig.start();
    rig.api.shows("get --raw /kogge/v1/recovery", "since");
    rig.api.kogge("identity recovered").ok();
    fleet.check_delivery(&rig, "restored");
}
