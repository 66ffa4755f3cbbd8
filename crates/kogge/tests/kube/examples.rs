//! The public examples of Kubernetes in a fleet: the hub accepts every example that a real API
//! server accepts, and applies it to a real member.

use std::{
    collections::BTreeMap,
    path::{Path, PathBuf},
};

use kogge_testkit::{
    Api, Hub, SOON, apps,
    kube::{self, Cluster, Options},
    wait_until,
};
use serde_json::Value;

use crate::support::path;

const POLICY: &str = r#"{"apiVersion": "policy.karmada.io/v1alpha1",
"kind": "ClusterPropagationPolicy", "metadata": {"name": "all"},
"spec": {"resourceSelectors": [{"apiVersion": "*", "kind": "*"}],
    "conflictResolution": "Overwrite", "placement": {}}}"#;

/// The files, each with the verdict of a real API server.
fn examples() -> Option<(PathBuf, BTreeMap<String, bool>)> {
    let folder = apps::or_skip()?.join("kubernetes-examples");
    let verdicts = std::fs::read(folder.join("accepted.json")).expect("the verdicts are there");
    Some((folder, serde_json::from_slice(&verdicts).expect("they are JSON")))
}

/// Creates one file in a namespace of its own, unless the file names one. Some files give one
/// StorageClass another provisioner: the earlier object is replaced. Some give one volume another
/// source. That volume gets a name of its own, since a cluster keeps the earlier one while it is
/// bound.
fn create(hub: &Api, file: &Path, at: usize, dir: &Path) -> Result<(), String> {
    let namespace = format!("example-{at}");
    hub.kubectl(["create", "namespace", &namespace]).result()?;
    let own = ["apply", "--server-side", "--force-conflicts", "-f", path(file), "-n", &namespace];
    let done = hub.kubectl(own).result().or_else(|output| match output {
        output if output.contains("does not match the namespace") => {
            hub.kubectl(&own[..5]).result()
        }
        output if output.contains("The StorageClass") => {
            hub.kubectl(["replace", "--force", "-f", path(file), "-n", &namespace]).result()
        }
        output if output.contains("The PersistentVolume") => {
            let name = output.split('"').nth(1).unwrap_or_default();
            let content = std::fs::read_to_string(file).expect("the example is text");
            let renamed = dir.join("renamed.yaml");
            std::fs::write(&renamed, content.replace(name, &format!("{name}-{at}")))
                .expect("written");
            hub.kubectl(["create", "-f", path(&renamed), "-n", &namespace]).result()
        }
        output => Err(output),
    });
    done.map(drop)
}

/// Returns `namespace/name: message` for each binding with an object that the member lacks.
fn not_applied(hub: &Api) -> Vec<String> {
    let bindings = hub.get("resourcebindings,clusterresourcebindings -A -o json");
    let bindings: Value = serde_json::from_str(&bindings).expect("kubectl prints JSON");
    let mut remaining = Vec::new();
    for binding in bindings["items"].as_array().into_iter().flatten() {
        let conditions = binding["status"]["conditions"].as_array();
        let applied = |it: &Value| it["type"] == "FullyApplied" && it["status"] == "True";
        if !conditions.into_iter().flatten().any(applied) {
            let meta = &binding["metadata"];
            let status = &binding["status"]["aggregatedStatus"];
            remaining.push(format!("{}/{}: {status}", meta["namespace"], meta["name"]));
        }
    }
    remaining
}

#[test]
fn members_hold_every_example_that_kubernetes_accepts() {
    let Some(binary) = kube::or_skip() else { return };
    let Some((folder, verdicts)) = examples() else { return };
    let dir = tempfile::tempdir().expect("temp dir");
    let cluster = Cluster::start(&binary, &Options::named("eu")).expect("a cluster");
    let Some(fleet) = Hub::or_skip(&[]) else { return };
    fleet.join("eu", cluster.kubeconfig());
    let hub = &fleet.api;
    let policy = dir.path().join("policy.json");
    std::fs::write(&policy, POLICY).expect("written");
    hub.kubectl(["apply", "-f", path(&policy)]).ok();

    let accepted = verdicts.iter().filter(|(_, accepted)| **accepted).map(|(file, _)| file);
    let mut refused = Vec::new();
    for (at, file) in accepted.enumerate() {
        if let Err(output) = create(hub, &folder.join(file), at, dir.path()) {
            refused.push(format!("{file}: {output}"));
        }
    }
    assert!(refused.is_empty(), "the hub refuses {}", refused.join("\n"));
    let mut remaining = Vec::new();
    let done = std::panic::catch_unwind(std::panic::AssertUnwindSafe(|| {
        wait_until(SOON, "every example reaches the member", || {
            remaining = not_applied(hub);
            remaining.is_empty().then_some(())
        });
    }));
    assert!(done.is_ok(), "not on the member:\n{}", remaining.join("\n"));
}
