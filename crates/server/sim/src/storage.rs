//! The simulated storage class and its volumes. `controllers::volumes` provisions them on a
//! simulated cluster, `provisioner` on a real one.

use std::collections::BTreeSet;

use kogge_client::{Client, Error};
use kogge_model::{
    json, object,
    well_known::{DEFAULT_STORAGE_CLASS, ZONE_LABEL},
};
use serde_json::{Value, json};

use crate::kinds::{self, SIMULATED_LABEL};

/// The provisioner of simulated volumes, which store nothing.
pub(crate) const PROVISIONER: &str = "kogge.dev/simulated";
/// Annotation of a volume: the provisioner that has created it.
pub(crate) const PROVISIONED_BY: &str = "pv.kubernetes.io/provisioned-by";
const CLASS: &str = "standard";

/// Gives a real cluster the default class `standard`, unless it has a default class or one of that
/// name. Returns whether the class is new.
pub async fn ensure_default_class(client: &Client) -> Result<bool, Error> {
    let classes = client.list(&kinds::storage_classes(), "", "").await?;
    let is_default = |it: &Value| object::annotation(it, DEFAULT_STORAGE_CLASS) == Some("true");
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
        "metadata": {"name": CLASS, "annotations": {DEFAULT_STORAGE_CLASS: "true"}},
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

pub(crate) fn zone_of(node: &Value) -> Option<&str> {
    object::label(node, ZONE_LABEL)
}

/// Whether late binding waits for the scheduler's choice of a node. `has_zone` has one entry for
/// each node. Among nodes without zones, the choice makes no difference.
pub(crate) fn needs_selection(has_zone: impl Iterator<Item = bool>) -> bool {
    has_zone.max().unwrap_or(true)
}

/// Chooses the zone of a volume that no node is selected for: one that the class allows, if
/// possible with a node. Returns `None` if no node has a zone.
pub(crate) fn any_zone<'a>(
    class: &'a Value,
    claim: &Value,
    nodes: impl Iterator<Item = &'a Value>,
) -> Option<&'a str> {
    let present: BTreeSet<&str> = nodes.filter_map(zone_of).collect();
    let terms = json::items(&class["allowedTopologies"]).iter();
    let rules = terms.flat_map(|it| json::items(&it["matchLabelExpressions"]));
    let values =
        rules.filter(|it| it["key"] == ZONE_LABEL).flat_map(|it| json::items(&it["values"]));
    let allowed: Vec<&str> = values.map(json::text).collect();
    let is_allowed = |zone: &&str| allowed.is_empty() || allowed.contains(zone);
    let usable: Vec<&str> = present.iter().copied().filter(is_allowed).collect();
    let zones = if usable.is_empty() && !present.is_empty() { &allowed } else { &usable };
    let random: usize = object::uid(claim).bytes().map(usize::from).sum();
    Some(zones[random.checked_rem(zones.len())?])
}

/// Restricts a new volume to the nodes that meet a requirement, besides its earlier ones.
pub(crate) fn require(volume: &mut Value, requirement: Value) {
    let path = "/spec/nodeAffinity/required/nodeSelectorTerms/0/matchExpressions";
    let mut all = object::items(volume, path).to_vec();
    all.push(requirement);
    volume["spec"]["nodeAffinity"] =
        json!({"required": {"nodeSelectorTerms": [{"matchExpressions": all}]}});
}

pub(crate) fn new_volume(class: &Value, claim: &Value, zone: Option<&str>) -> Value {
    let name = format!("pvc-{}", object::uid(claim));
    let spec = &claim["spec"];
    let mut volume = json!({
        "apiVersion": "v1", "kind": "PersistentVolume",
        "metadata": {"name": name, "annotations": {PROVISIONED_BY: PROVISIONER}},
        "spec": {
            "capacity": {"storage": spec["resources"]["requests"]["storage"]},
            "accessModes": spec["accessModes"], "volumeMode": spec["volumeMode"],
            "persistentVolumeReclaimPolicy": class["reclaimPolicy"],
            "storageClassName": object::name(class), "claimRef": claim_reference(claim),
            "csi": {"driver": "simulated.kogge.dev", "volumeHandle": name},
        },
    });
    if let Some(zone) = zone {
        require(&mut volume, json!({"key": ZONE_LABEL, "operator": "In", "values": [zone]}));
    }
    volume
}
