//! The simulated storage class and its volumes. `controllers::volumes` provisions them on a
//! simulated cluster, `provisioner` on a real one.

use kogge_client::{Client, Error};
use kogge_model::object;
use serde_json::{Value, json};

use crate::kinds::{self, SIMULATED_LABEL};

/// The provisioner of simulated volumes, which store nothing.
pub(crate) const PROVISIONER: &str = "kogge.dev/simulated";
/// Annotation of the storage class that claims without a class get.
pub(crate) const DEFAULT: &str = "storageclass.kubernetes.io/is-default-class";
/// Annotation of a volume: the provisioner that has created it.
pub(crate) const PROVISIONED_BY: &str = "pv.kubernetes.io/provisioned-by";
const CLASS: &str = "standard";

/// Gives a real cluster the default class `standard`, unless it has a default class or one of that
/// name. Returns whether the class is new.
pub async fn ensure_default_class(client: &Client) -> Result<bool, Error> {
    let classes = client.list(&kinds::storage_classes(), "", "").await?;
    let is_default = |it: &Value| object::annotation(it, DEFAULT) == Some("true");
    if classes.iter().any(|it| is_default(it) || object::name(it) == CLASS) {
        return Ok(false);
    }
    let mut class = default_class();
    // The provisioner resizes nothing, and pods with such a volume must stay off real nodes.
    class["allowVolumeExpansion"] = false.into();
    let simulated = json!({"key": SIMULATED_LABEL, "values": ["true"]});
    class["allowedTopologies"] = json!([{"matchLabelExpressions": [simulated]}]);
    client.create(&kinds::storage_classes(), &class).await.map(|_| true)
}

/// Creates the default class `standard`, unless a class of that name exists.
pub(crate) async fn prepare(client: &Client) -> Result<(), Error> {
    match client.create(&kinds::storage_classes(), &default_class()).await {
        Err(error) if !error.is_conflict() => Err(error),
        _ => Ok(()),
    }
}

fn default_class() -> Value {
    json!({
        "apiVersion": "storage.k8s.io/v1", "kind": "StorageClass",
        "metadata": {"name": CLASS, "annotations": {DEFAULT: "true"}},
        "provisioner": PROVISIONER, "reclaimPolicy": "Delete",
        "volumeBindingMode": "WaitForFirstConsumer", "allowVolumeExpansion": true,
    })
}

pub(crate) fn claim_reference(claim: &Value) -> Value {
    json!({
        "apiVersion": "v1", "kind": "PersistentVolumeClaim",
        "namespace": object::namespace(claim), "name": object::name(claim),
        "uid": object::uid(claim),
    })
}

pub(crate) fn new_volume(class: &Value, claim: &Value) -> Value {
    let (name, spec) = (format!("pvc-{}", object::uid(claim)), &claim["spec"]);
    json!({
        "apiVersion": "v1", "kind": "PersistentVolume",
        "metadata": {"name": name, "annotations": {PROVISIONED_BY: PROVISIONER}},
        "spec": {
            "capacity": {"storage": spec["resources"]["requests"]["storage"]},
            "accessModes": spec["accessModes"], "volumeMode": spec["volumeMode"],
            "persistentVolumeReclaimPolicy": class["reclaimPolicy"],
            "storageClassName": object::name(class), "claimRef": claim_reference(claim),
            "csi": {"driver": "simulated.kogge.dev", "volumeHandle": name},
        },
    })
}
