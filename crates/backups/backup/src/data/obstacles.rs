//! The objects that must go before Velero can fill a PVC.
//!
//! Velero copies files only into a pod that it has created itself. A workload would create that pod
//! first, or delete it as one too many.

use kogge_model::{
    ObjectKey,
    object::{items, label, name, namespace, text},
};
use serde_json::Value;

use super::SavedClaim;
use crate::volumes::{comes_back, mounts};

/// The label of each pod of a StatefulSet. It stays when the pod is orphaned.
const SET_POD: &str = "statefulset.kubernetes.io/pod-name";

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Obstacle {
    pub key: ObjectKey,
    /// The kind and the name of the object's owner.
    pub owner: Option<String>,
    /// The PersistentVolume of a bound PVC.
    pub volume: Option<String>,
    /// kogge or a controller creates the object again. Any other object returns only from the backup.
    pub comes_back: bool,
}

impl Obstacle {
    pub fn is_claim(&self) -> bool {
        self.key.kind == "PersistentVolumeClaim"
    }

    /// A StatefulSet may own further PVCs, which its deletion must not take along.
    pub fn propagation(&self) -> &'static str {
        if self.key.kind == "StatefulSet" { "Orphan" } else { "Background" }
    }
}

/// Selects from workloads, pods and PVCs, in their order. A PVC without data in the backup stays.
pub fn obstacles(claims: &[SavedClaim], live: &[Value]) -> Vec<Obstacle> {
    // The earlier ReplicaSets of a Deployment may name a PVC that it no longer uses.
    let is_history = |it: &Value| it["kind"] == "ReplicaSet" && it["spec"]["replicas"] == 0;
    let is_in_the_way = |object: &&Value| {
        !is_history(object)
            && claims.iter().any(|it| it.has_data && (uses(object, it) || is_peer(object, it)))
    };
    let obstacle = |object: &Value| Obstacle {
        key: ObjectKey::of(object),
        owner: items(object, "/metadata/ownerReferences")
            .first()
            .map(|it| format!("{} {}", text(it, "/kind"), text(it, "/name"))),
        volume: object["spec"]["volumeName"].as_str().map(str::to_owned),
        comes_back: comes_back(object) || label(object, SET_POD).is_some(),
    };
    live.iter().filter(is_in_the_way).map(obstacle).collect()
}

/// Whether a pod is another replica of the PVC's StatefulSet. A restored set with fewer replicas would
/// adopt the pod, and with `whenScaled: Delete` delete its PVC. Without its pod, that PVC stays.
fn is_peer(pod: &Value, claim: &SavedClaim) -> bool {
    let ordinal = label(pod, SET_POD).and_then(|it| it.rsplit('-').next());
    let Some(((stem, _), ordinal)) = claim.name.rsplit_once('-').zip(ordinal) else { return false };
    namespace(pod) == claim.namespace && mounts(pod, &format!("{stem}-{ordinal}"))
}

/// Whether an object is the PVC, mounts it, or creates pods that do.
pub fn uses(object: &Value, claim: &SavedClaim) -> bool {
    let is_source = |template: &Value| {
        let ordinal = claim.name.strip_prefix(&format!("{}-{}-", name(template), name(object)));
        ordinal.is_some_and(|it| it.parse::<u32>().is_ok())
    };
    namespace(object) == claim.namespace
        && (object["kind"] == "PersistentVolumeClaim" && name(object) == claim.name
            || mounts(object, &claim.name)
            || mounts(&object["spec"]["template"], &claim.name)
            || items(object, "/spec/volumeClaimTemplates").iter().any(is_source))
}
