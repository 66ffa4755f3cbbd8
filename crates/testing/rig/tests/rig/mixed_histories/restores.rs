//! Namespaces that a cluster's own user loses, and that the hub restores while the history goes on.

use kogge_model::{
    ObjectKey, object,
    well_known::{BACKUP_USER, CLUSTER_LABEL, RESTORE_USER},
};
use kogge_rig::instances::{binding, claim, config_map, namespace};
use kogge_testkit::TempDir;
use serde_json::json;

use super::host::{CLUSTERS, Host};
use crate::objects::velero;

pub struct Restored {
    /// The name of the namespace, and of its location, Backup and Restore.
    pub name: String,
    at: usize,
    volume: String,
    _disk: TempDir,
}

impl Restored {
    /// Backs up a ConfigMap and a PVC, deletes both, gives the PVC an empty volume, and starts a restore.
    pub fn start(host: &Host, at: usize, number: usize, rebinds: bool) -> Self {
        let hub = host.hub();
        let cluster = host.cluster(at);
        let name = format!("lost-{number}");
        let provisioner = cluster.get("storageclasses -o jsonpath={.items[0].provisioner}");
        cluster.apply(json!({"apiVersion": "storage.k8s.io/v1", "kind": "StorageClass",
            "metadata": {"name": "retained"}, "provisioner": provisioner, "reclaimPolicy": "Retain"}));
        let users =
            format!("kind: User, name: '{BACKUP_USER}'}}, {{kind: User, name: '{RESTORE_USER}'");
        cluster.apply(
            binding("", "cluster-admin", &users) + &namespace(&name) + &config_map(&name, "own", 1),
        );
        let bind = || {
            cluster.apply(
                claim(&name, "data").replace("spec: {", "spec: {storageClassName: retained, "),
            );
            cluster.shows(format!("get pvc data -n {name}"), "Bound");
            cluster.get(format!("pvc data -n {name} -o jsonpath={{.spec.volumeName}}"))
        };
        let volume = bind();
        let disk = tempfile::tempdir().unwrap();
        let location =
            json!({"provider": "kogge.dev/filesystem", "objectStorage": {"bucket": disk.path()}});
        hub.apply(velero("BackupStorageLocation", &name, location));
        let mut backup =
            velero("Backup", &name, json!({"includedNamespaces": [name], "storageLocation": name}));
        backup["metadata"]["annotations"] = json!({CLUSTER_LABEL: CLUSTERS[at]});
        hub.apply(backup);
        hub.shows(format!("get backup {name} -n kogge-system"), "Completed");
        cluster.delete(format!("configmap own -n {name}"));
        cluster.delete(format!("pvc data -n {name}"));
        bind();
        let mut restore = velero("Restore", &name, json!({"backupName": name}));
        if rebinds {
            restore["metadata"]["annotations"] = json!({"kogge.dev/rebind-volumes": "true"});
        }
        hub.apply(restore);
        Self { name, at, volume, _disk: disk }
    }

    pub fn is_completed(&self, host: &Host) -> bool {
        let restore =
            host.hub().find(&ObjectKey::new("velero.io", "Restore", "kogge-system", &self.name));
        restore.is_some_and(|it| it["status"]["phase"] == "Completed")
    }

    pub fn is_back(&self, host: &Host) -> bool {
        let find =
            |kind, name| host.cluster(self.at).find(&ObjectKey::new("", kind, &self.name, name));
        let claim = find("PersistentVolumeClaim", "data").unwrap_or_default();
        find("ConfigMap", "own").is_some()
            && object::text(&claim, "/spec/volumeName") == self.volume
    }
}
