//! The merge patches that release a pod from its ReplicaSet, and return it.
//!
//! A ReplicaSet ignores a pod that has another controller, and so creates a new one. The released
//! pod gets its Deployment as that controller, and keeps its labels. So Services, budgets and
//! network policies still select the pod, and Kubernetes deletes it with the Deployment.

use jiff::Timestamp;
use kogge_model::{Pod, object, well_known::RELEASED_AT};
use serde_json::{Value, json};

/// The annotation with `name/uid` of the ReplicaSet. Kubernetes removes the reference to a deleted one.
const RELEASED_FROM: &str = "kogge.dev/released-from";

const OWNERS: &str = "/metadata/ownerReferences";

/// Returns the patch that hands a pod to the Deployment with this uid. `None` if no ReplicaSet of a
/// Deployment controls the pod.
pub fn release(pod: &Value, deployment: &str, now: Timestamp) -> Option<Value> {
    let read = Pod::read(pod);
    let set = read.owner.as_ref().filter(|it| it.kind == "ReplicaSet" && !read.deleting())?;
    let ("Deployment", name) = read.workload() else { return None };
    let mut owners = object::items(pod, OWNERS).to_vec();
    // The ReplicaSet stays an owner, since OpenShift needs a further right to add one that blocks.
    for owner in owners.iter_mut().filter(|it| it["uid"] == *set.uid) {
        owner["controller"] = false.into();
    }
    owners.push(controller("Deployment", name, deployment));
    let from = format!("{}/{}", set.name, set.uid);
    Some(patch(pod, &owners, &json!({RELEASED_AT: now, RELEASED_FROM: from})))
}

/// Returns the patch that undoes [`release`]. `None` if the pod is not released. If the ReplicaSet
/// is gone by now, Kubernetes then deletes the pod as it has deleted the others.
pub fn give_back(pod: &Value) -> Option<Value> {
    Pod::read(pod).released_at?;
    let mut owners = object::items(pod, OWNERS).to_vec();
    owners.retain(|it| it["controller"] != true);
    if let Some((name, uid)) =
        object::annotation(pod, RELEASED_FROM).and_then(|it| it.split_once('/'))
    {
        match owners.iter_mut().find(|it| it["uid"] == uid) {
            Some(set) => set["controller"] = true.into(),
            None => owners.push(controller("ReplicaSet", name, uid)),
        }
    }
    Some(patch(pod, &owners, &json!({RELEASED_AT: null, RELEASED_FROM: null})))
}

fn controller(kind: &str, name: &str, uid: &str) -> Value {
    json!({"apiVersion": "apps/v1", "kind": kind, "name": name, "uid": uid, "controller": true})
}

/// A merge patch replaces all owners, so it applies only to the version that was read.
fn patch(pod: &Value, owners: &[Value], annotations: &Value) -> Value {
    json!({"metadata": {"resourceVersion": object::resource_version(pod),
        "ownerReferences": owners, "annotations": annotations}})
}

#[cfg(test)]
mod tests {
    use super::*;

    fn pod() -> Value {
        let mut set = controller("ReplicaSet", "web-7d4", "set");
        set["blockOwnerDeletion"] = true.into();
        json!({"metadata": {"resourceVersion": "1", "labels": {"pod-template-hash": "7d4"},
            "ownerReferences": [{"kind": "ConfigMap", "uid": "other"}, set]}})
    }

    fn released() -> Value {
        let mut released = release(&pod(), "deployment", Timestamp::UNIX_EPOCH).unwrap();
        released["metadata"]["labels"] = pod()["metadata"]["labels"].clone();
        released
    }

    #[test]
    fn returned_pod_has_its_former_owners_and_neither_patch_applies_twice() {
        let read = Pod::read(&released());
        assert_eq!(read.released_at, Some(Timestamp::UNIX_EPOCH));
        assert_eq!(read.workload(), ("Deployment", "web"));
        assert_eq!(release(&released(), "deployment", Timestamp::MAX), None);
        let returned = give_back(&released()).unwrap();
        assert_eq!(object::items(&returned, OWNERS), object::items(&pod(), OWNERS));
        assert_eq!(give_back(&returned), None);
    }

    #[test]
    fn pod_returns_also_to_a_deleted_replica_set() {
        let mut pod = released();
        pod["metadata"]["ownerReferences"] = json!([controller("Deployment", "web", "deployment")]);
        let returned = give_back(&pod).unwrap();
        assert_eq!(object::items(&returned, OWNERS), [controller("ReplicaSet", "web-7d4", "set")]);
    }
}
