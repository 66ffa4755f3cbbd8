//! A database, its Service and a client, with one policy for a main and a spare cluster.

use anyhow::{Result, ensure};

use super::{create_namespace, main_and_spare, on_shared_fleet, workload};
use crate::fleet::{Fleet, contains, wait, wait_for};

const SERVER: &str = "containers: [{name: db, image: 'busybox:1', \
    command: [httpd, -f, -h, /data], volumeMounts: [{name: data, mountPath: /data}]}]";
const CLIENT: &str = "containers: [{name: client, image: 'busybox:1', command: [sleep, 1d]}]";

/// The end of the StatefulSet, and its Service.
const CLAIM_AND_SERVICE: &str = "
  volumeClaimTemplates:
  - metadata: {name: data}
    spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Mi}}}
---
apiVersion: v1
kind: Service
metadata: {name: db, namespace: bank}
spec: {selector: {app: db}, ports: [{port: 80}]}";

/// Reads the file through the Service from a workload on `eu-1`. Returns the uids that must last.
fn read_from(fleet: &Fleet, workload: &str) -> Result<String> {
    let read = format!("kubectl -n bank exec {workload} -- timeout 5 wget -qO- http://db/file");
    wait_for("balance", || fleet.on("eu-1", &read))?;
    fleet.on(
        "eu-1",
        "kubectl -n bank get service,statefulset,pvc -o 'jsonpath={.items[*].metadata.uid}'",
    )
}

fn wait_gone(fleet: &Fleet, cluster: &str, kinds: &str) -> Result<()> {
    wait("the old copy is gone", || {
        let found = fleet.on(cluster, &format!("kubectl -n bank get {kinds} -o name"))?;
        ensure!(found.is_empty(), "{found}");
        Ok(())
    })
}

#[test]
fn a_database_keeps_its_service_through_an_outage_and_a_drain() {
    on_shared_fleet(|fleet| {
        let first = fleet.step("a client reads a file of the database", |it| {
            create_namespace(it, "bank", &main_and_spare("eu-1", "us-1"))?;
            it.apply(&(workload("StatefulSet", "bank", "db", SERVER) + CLAIM_AND_SERVICE))?;
            it.apply(&workload("Deployment", "bank", "client", CLIENT))?;
            it.wait_rollout("eu-1", "bank", "statefulset/db")?;
            it.on("eu-1", "kubectl -n bank exec db-0 -- sh -c 'echo balance > /data/file'")?;
            read_from(it, "deploy/client")
        });
        let is_whole = |fleet: &Fleet, reader: &str| {
            ensure!(read_from(fleet, reader)? == first, "an object was created again");
            Ok(())
        };
        fleet.step("in an outage the client moves, and the Service goes along", |it| {
            it.cluster("eu-1").kill()?;
            it.wait_rollout("us-1", "bank", "deployment/client")?;
            it.on("us-1", "kubectl -n bank get service/db")?;
            wait_gone(it, "us-1", "statefulsets")
        });
        fleet.step("after the return the database still has its Service", |it| {
            it.cluster("eu-1").start()?;
            it.wait_ready("eu-1")?;
            wait_gone(it, "eu-1", "deployments")?;
            is_whole(it, "db-0")
        });
        fleet.step("a rebalance brings the client back", |it| {
            wait_for("client", || it.hub("kogge rebalance --crowded"))?;
            wait_gone(it, "us-1", "deployments,services")?;
            is_whole(it, "deploy/client")
        });
        fleet.step("a drain moves only the client", |it| {
            it.hub("kogge drain eu-1 || [ $? = 3 ]")?;
            wait_gone(it, "eu-1", "deployments")?;
            is_whole(it, "db-0")
        });
        fleet.step("after the uncordon the client reads the file again", |it| {
            it.hub("kogge uncordon eu-1")?;
            wait_gone(it, "us-1", "deployments,services")?;
            is_whole(it, "deploy/client")?;
            it.hub("kubectl delete namespace bank")
        });
    });
}

#[test]
fn a_restore_binds_the_old_volume_of_a_deleted_namespace() {
    let read = |fleet: &Fleet| {
        fleet.on("eu-1", "kubectl -n orders exec db-0 -- sh -c 'cat /data/file || echo empty'")
    };
    let restore = "kogge restore monday --include-namespaces orders";
    on_shared_fleet(|fleet| {
        fleet.step("a backup lacks the file of the database", |it| {
            create_namespace(it, "orders", "{clusterAffinity: {clusterNames: [eu-1]}}")?;
            it.apply(&(workload("StatefulSet", "orders", "db", SERVER) + &CLAIM_AND_SERVICE.replace("bank", "orders")))?;
            it.wait_rollout("eu-1", "orders", "statefulset/db")?;
            it.on("eu-1", "kubectl -n orders exec db-0 -- sh -c 'echo balance > /data/file'")?;
            it.on("us-1", "kubectl -n kogge exec deployment/kogge-hub -- mkdir /var/lib/kogge/vault")?;
            let create = "kogge backup create monday --cluster eu-1 --include-namespaces orders --to /var/lib/kogge/vault";
            contains(&it.hub(create)?, "it lacks the data of 1 bound PVC")
        });
        fleet.step("the database returns empty, and the restore fails", |it| {
            it.on("eu-1", "kubectl delete namespace orders --wait=false")?;
            wait_for("empty", || read(it))?;
            it.hub("kogge backup grant --restore")?;
            contains(&it.hub(&format!("! {restore}"))?, "--rebind-volumes")
        });
        fleet.step("the restore binds the old volume on request", |it| {
            it.hub(&format!("{restore} --rebind-volumes"))?;
            wait_for("balance", || read(it))?;
            it.hub("kubectl delete namespace orders")
        });
    });
}
