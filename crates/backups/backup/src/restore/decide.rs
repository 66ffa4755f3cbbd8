//! Decides on the write for one prepared object.

use kogge_model::{
    json::{items, text},
    object::{annotation, label},
    well_known::{LAST_APPLIED, RESTORE_NAME_LABEL},
};
use serde_json::{Value, json};

use super::{Difference, Prepared, RestoreRules, Skip, compare, marks::is_managed, parents, skip};
use crate::{
    json::set,
    names::BACKUP_NAME_LABEL,
    resources::{BINDINGS, ROLE_BINDINGS, SERVICE_ACCOUNTS, VOLUMES},
};

#[derive(Debug, Clone, PartialEq)]
pub enum Action {
    Create,
    Unchanged,
    /// The live object differs, and stays as it is.
    Leave(Vec<Difference>),
    /// Send `patch` as a JSON merge patch.
    Update {
        patch: Value,
        differences: Vec<Difference>,
    },
    Skip(Skip),
}

impl RestoreRules {
    pub fn decide(&self, prepared: &Prepared, live: Option<&Value>) -> Action {
        let Some(live) = live else { return Action::Create };
        let resource = prepared.at.resource.as_str();
        let object = &*parents::for_live(&prepared.object, live);
        if let Some(time) = live["metadata"]["deletionTimestamp"].as_str() {
            let path = "metadata.deletionTimestamp".to_owned();
            return Action::Leave(vec![Difference { path, backup: None, live: Some(time.into()) }]);
        }
        if resource == VOLUMES && self.frees_volume(prepared, live) {
            return free_volume(object, live);
        }
        let differences = compare(object, live);
        if differences.is_empty() {
            return Action::Unchanged;
        }
        if !self.is_into_hub && is_managed(live) {
            return Action::Skip(Skip::AgentManaged);
        }
        if !self.is_into_hub && skip::is_agents_own(resource, live) {
            return Action::Skip(Skip::AgentOwn);
        }
        let update = match resource {
            SERVICE_ACCOUNTS => update(&merged_account(object, live, self.updates), live),
            // A restore into another namespace must not take a volume from its claim.
            VOLUMES if differences.iter().any(|it| it.path.starts_with("spec.claimRef")) => None,
            // A restore into another namespace must not take rights from the accounts of the old
            // namespace.
            BINDINGS | ROLE_BINDINGS if self.mapping.binds_original(live) => None,
            _ if self.updates => update(object, live),
            _ => None,
        };
        update.unwrap_or(Action::Leave(differences))
    }

    /// A retained volume keeps the uid of its deleted claim, so the restored claim would not bind.
    fn frees_volume(&self, prepared: &Prepared, live: &Value) -> bool {
        let saved = &prepared.object["spec"]["claimRef"];
        let claim = &live["spec"]["claimRef"];
        let namespace = text(&claim["namespace"]);
        live["status"]["phase"] == "Released"
            && live["spec"]["persistentVolumeReclaimPolicy"] == "Retain"
            && claim["uid"].is_string()
            && saved["name"] == claim["name"]
            && [namespace, self.mapping.target(namespace)].contains(&text(&saved["namespace"]))
            && self.selection.has_claim_of(&prepared.at.name)
            && !is_managed(live)
    }

    /// Whether this restore has written a live object.
    pub fn made(&self, live: &Value) -> bool {
        label(live, RESTORE_NAME_LABEL) == Some(&self.restore_label)
    }
}

/// The volume is reserved for the name of its restored claim, which may have another namespace.
fn free_volume(desired: &Value, live: &Value) -> Action {
    let namespace = &desired["spec"]["claimRef"]["namespace"];
    let claim = json!({"namespace": namespace, "uid": null, "resourceVersion": null});
    let mut patch = json!({"spec": {"claimRef": claim}});
    copy_restore_labels(desired, &mut patch);
    let path = "spec.claimRef.uid".to_owned();
    let uid = live["spec"]["claimRef"]["uid"].to_string();
    Action::Update { patch, differences: vec![Difference { path, backup: None, live: Some(uid) }] }
}

fn copy_restore_labels(desired: &Value, patch: &mut Value) {
    for key in [BACKUP_NAME_LABEL, RESTORE_NAME_LABEL] {
        if let Some(value) = label(desired, key) {
            set(patch, &["metadata", "labels", key], value);
        }
    }
}

fn update(desired: &Value, live: &Value) -> Option<Action> {
    let (differences, mut patch) = compare::differences_and_patch(desired, live);
    copy_restore_labels(desired, &mut patch);
    if let Some(applied) = annotation(desired, LAST_APPLIED) {
        set(&mut patch, &["metadata", "annotations", LAST_APPLIED], applied);
    }
    (!differences.is_empty()).then_some(Action::Update { patch, differences })
}

/// Adds the backup's Secrets, labels and annotations to a live ServiceAccount.
///
/// Kubernetes creates the account `default` with its namespace, so a restore always finds it.
fn merged_account(backup: &Value, live: &Value, updates: bool) -> Value {
    let mut merged = if updates { backup.clone() } else { live.clone() };
    for list in ["secrets", "imagePullSecrets"] {
        let present = items(&live[list]);
        let is_new = |it: &&Value| present.iter().all(|other| other["name"] != it["name"]);
        let all = present.iter().chain(items(&backup[list]).iter().filter(is_new));
        set(&mut merged, &[list], all.cloned().collect::<Value>());
    }
    for map in ["labels", "annotations"] {
        for (key, value) in backup["metadata"][map].as_object().into_iter().flatten() {
            if merged["metadata"][map][key].is_null() {
                set(&mut merged, &["metadata", map, key], value.clone());
            }
        }
    }
    // The only setting of an account. Without it, pods would get a token that they did not have.
    let automount = "automountServiceAccountToken";
    if merged[automount].is_null() && backup[automount] == false {
        set(&mut merged, &[automount], false);
    }
    merged
}
