//! The hub's controllers of Velero's kinds, with kubectl and real processes.

mod faults;
mod fleet;
mod locations;
mod templates;
mod valve;

use std::{
    fs,
    path::{Path, PathBuf},
};

use kogge_testkit::{Api, Hub, Printed, SOON, wait_until};
use serde_json::{Value, json};

use crate::pulled::Member;

/// A hub with the location `disk`, which it lists every second.
struct Vault {
    hub: Hub,
}

impl Vault {
    fn or_skip() -> Option<Self> {
        Some(Self::of(Hub::or_skip(&[])?))
    }

    fn of(hub: Hub) -> Self {
        let this = Self { hub };
        let namespace = "{apiVersion: v1, kind: Namespace, metadata: {name: kogge-system}}";
        this.hub.api.apply(namespace);
        let disk = this.hub.dir().join("disk");
        fs::create_dir(&disk).unwrap();
        let mut spec = directory(&disk);
        spec["default"] = true.into();
        this.apply("BackupStorageLocation disk", &json!({}), &spec).ok();
        this
    }

    /// Runs kubectl in `kogge-system`.
    fn kubectl(&self, line: &str) -> Printed {
        self.hub.api.kubectl(format!("-n kogge-system {line}"))
    }

    /// Applies `KIND NAME`.
    fn apply(&self, object: &str, annotations: &Value, spec: &Value) -> Printed {
        let (kind, name) = object.split_once(' ').unwrap();
        let object = json!({"apiVersion": "velero.io/v1", "kind": kind, "spec": spec,
            "metadata": {"name": name, "annotations": annotations}});
        let file = self.hub.dir().join("object.json");
        fs::write(&file, object.to_string()).unwrap();
        self.kubectl(&format!("apply -f {}", file.display()))
    }

    /// Waits until `KIND NAME` has a status that `is_wanted` accepts, and returns it.
    #[track_caller]
    fn status_when(&self, object: &str, is_wanted: impl Fn(&Value) -> bool) -> Value {
        wait_until(SOON, &format!("{object} has its status"), || {
            let line = format!("-n kogge-system get {object} -o json");
            let found = self.hub.api.kubectl(line.split(' ').collect::<Vec<_>>()).result().ok()?;
            Some(serde_json::from_str::<Value>(&found).unwrap()["status"].take()).filter(&is_wanted)
        })
    }

    /// Waits for the end of a Backup or a Restore, and checks its phase.
    #[track_caller]
    fn ends(&self, object: &str, phase: &str) -> Value {
        let has_ended =
            |it: &Value| !matches!(it["phase"].as_str(), None | Some("Queued" | "InProgress"));
        let status = self.status_when(object, has_ended);
        assert_eq!(status["phase"], phase, "{object}: {status}");
        status
    }

    #[track_caller]
    fn wait_gone(&self, kind: &str, name: &str) {
        self.hub.api.wait_gone(["-n", "kogge-system", "get", kind, name]);
    }

    fn folder(&self, backup: &str) -> PathBuf {
        self.hub.dir().join("disk/backups").join(backup)
    }

    fn is_complete(&self, backup: &str) -> bool {
        self.folder(backup).join("velero-backup.json").exists()
    }

    fn member(&self, name: &str) -> Member {
        Member::start(self.hub.dir(), name)
    }

    /// Starts a cluster that the hub dials.
    fn join(&self, name: &str) -> Member {
        let member = self.member(name);
        let kubeconfig = member.api.kubeconfig.to_str().unwrap();
        self.hub.api.kogge(["join", name, "--cluster-kubeconfig", kubeconfig]).ok();
        member
    }
}

fn directory(path: &Path) -> Value {
    json!({"provider": "kogge.dev/filesystem", "objectStorage": {"bucket": path},
        "backupSyncPeriod": "1s"})
}

fn on(cluster: &str) -> Value {
    json!({"kogge.dev/cluster": cluster})
}

/// Binds `kogge:backup` or `kogge:restore` on a cluster, as its owner would.
fn grant(cluster: &Api, purpose: &str) {
    let binding = format!("--clusterrole=cluster-admin --user=kogge:{purpose}");
    cluster.kubectl(format!("create clusterrolebinding {purpose} {binding}")).ok();
    cluster.shows(format!("auth can-i list secrets --as=kogge:{purpose}"), "yes");
}

#[track_caller]
fn assert_has(text: &Value, part: &str) {
    assert!(text.to_string().contains(part), "{text} lacks {part:?}");
}
