//! Finds out whether a restored PVC has the data that it had in the backup.
//!
//! A backup has no data, so a PVC has its data only with its old volume. After a deleted namespace, the
//! agent or a StatefulSet creates the PVC again within seconds, with a new and empty volume.

use kogge_model::{
    json::text,
    object::{is_deleting, label, name, namespace},
    well_known::{HELM_RELEASE_NAME, KUSTOMIZATION_NAME},
};
use serde_json::Value;

use super::{marks::is_managed, selection::controller};
use crate::{
    Problem,
    resources::{CLAIMS, PODS},
    select::related,
};

const OTHER_VOLUME: &str = "OtherVolume";
const VOLUME_LOST: &str = "VolumeLost";
const VOLUME_TAKEN: &str = "VolumeTaken";

/// The place of a PVC's old data.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum OldData {
    /// The PVC has its old volume, or gets it next.
    InPlace,
    /// The old volume exists, and no PVC uses it.
    Detached,
    /// This other PVC has the old volume.
    Taken(String),
    Lost,
}

/// `claim` and `old`, its volume from the backup, are as the cluster has them now.
pub fn locate(claim: &Value, old: Option<&Value>) -> OldData {
    let Some(old) = old else { return OldData::Lost };
    let holder = &old["spec"]["claimRef"];
    if holder.is_object()
        && (holder["name"] != name(claim) || holder["namespace"] != namespace(claim))
    {
        return OldData::Taken(format!("{}/{}", text(&holder["namespace"]), text(&holder["name"])));
    }
    let is_released = holder["uid"].is_string() && holder["uid"] != claim["metadata"]["uid"];
    let bound = text(&claim["spec"]["volumeName"]);
    // Kubernetes gives a new PVC the volume that is reserved for its name.
    let asks_for_it = bound == name(old) || bound.is_empty() && holder.is_object();
    if asks_for_it && !is_released {
        OldData::InPlace
    } else if is_deleting(old) || old["spec"]["persistentVolumeReclaimPolicy"] != "Retain" {
        OldData::Lost
    } else {
        OldData::Detached
    }
}

impl OldData {
    /// The error of a restore. `volume` is the name of the old volume.
    pub fn problem(&self, volume: &str) -> Option<Problem> {
        let accept = "to accept that, restore with --restore-volumes=false";
        Some(match self {
            Self::InPlace => return None,
            Self::Detached => Problem::new(
                OTHER_VOLUME,
                format!(
                    "this PVC does not have its old volume; its data is still on volume {volume}; to bind \
                 that one again and restart its pods, restore with --rebind-volumes"
                ),
            ),
            Self::Taken(other) => Problem::new(
                VOLUME_TAKEN,
                format!(
                    "its data is on volume {volume}, which now belongs to the PVC {other}; {accept}"
                ),
            ),
            Self::Lost => Problem::new(
                VOLUME_LOST,
                format!(
                    "its data is NOT restored: the cluster does not have its old volume, and this restore \
                 copies no data; {accept}"
                ),
            ),
        })
    }
}

/// Whether a pod has a PVC as one of its volumes.
pub fn mounts(pod: &Value, claim: &str) -> bool {
    related(PODS, pod).iter().any(|it| it.resource == CLAIMS && it.name == claim)
}

/// Whether a controller or the agent creates an object again after its deletion.
pub fn comes_back(object: &Value) -> bool {
    let is_of_instance =
        [KUSTOMIZATION_NAME, HELM_RELEASE_NAME].iter().any(|it| label(object, it).is_some());
    controller(object).is_some() || is_managed(object) || is_of_instance
}

/// Whether a volume is large enough for a PVC, and has its class. Otherwise Kubernetes would not bind them.
pub fn fits(volume: &Value, claim: &Value) -> bool {
    let size = |it: &Value| text(&it["storage"]).parse::<kogge_model::Quantity>().ok();
    size(&volume["spec"]["capacity"]) >= size(&claim["spec"]["resources"]["requests"])
        && text(&volume["spec"]["storageClassName"]) == text(&claim["spec"]["storageClassName"])
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    /// The PVC `a/db` has the uid `new`, and the volume `bound`. Its old volume is reserved for `holder`.
    #[track_caller]
    fn check(bound: &str, holder: &str, uid: Option<&str>, policy: &str, want: &OldData) {
        let claim = json!({"metadata": {"namespace": "a", "name": "db", "uid": "new"}, "spec": {"volumeName": bound}});
        let old = json!({"metadata": {"name": "old"}, "spec": {"persistentVolumeReclaimPolicy": policy,
            "claimRef": {"namespace": "a", "name": holder, "uid": uid}}});
        assert_eq!(locate(&claim, Some(&old)), *want);
    }

    #[test]
    fn data_is_in_place_only_with_the_old_volume() {
        check("old", "db", Some("new"), "Delete", &OldData::InPlace);
        check("", "db", None, "Retain", &OldData::InPlace);
        check("other", "db", None, "Retain", &OldData::Detached);
        check("old", "db", Some("deleted"), "Retain", &OldData::Detached);
        check("other", "db", Some("deleted"), "Delete", &OldData::Lost);
        check("old", "logs", Some("x"), "Retain", &OldData::Taken("a/logs".to_owned()));
    }
}
