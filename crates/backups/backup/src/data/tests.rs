use serde_json::{Value, json};

use super::*;

fn claims() -> Vec<SavedClaim> {
    let entries = json!([
        {"pvcNamespace": "a", "pvcName": "data-db-0", "pvName": "old", "result": "succeeded",
            "pvbInfo": {"snapshotHandle": "k1"}},
        {"pvcNamespace": "a", "pvcName": "data-db-0", "pvName": "old", "skipped": true},
        {"pvcNamespace": "a", "pvcName": "idle", "pvName": "other", "skipped": true},
        {"result": "succeeded", "pvbInfo": {"volumeName": "tmp"}},
    ]);
    saved_claims(entries.to_string().as_bytes()).unwrap()
}

fn object(kind: &str, name: &str, spec: &Value) -> Value {
    json!({"apiVersion": "v1", "kind": kind, "spec": spec, "metadata": {"namespace": "a", "name": name,
        "uid": "1", "labels": {"velero.io/restore-name": "now"}}})
}

#[test]
fn one_finished_copy_saves_a_claim() {
    let found: Vec<_> = claims().iter().map(|it| format!("{it} {}", it.has_data)).collect();
    assert_eq!(found, ["a/data-db-0 true", "a/idle false"]);
    assert_eq!(saved_claims(b"null").unwrap(), []);
    let endless: Vec<String> = (0..50_001).map(|it| format!(r#"{{"pvcName":"{it}"}}"#)).collect();
    let refusal = saved_claims(format!("[{}]", endless.join(",")).as_bytes()).unwrap_err();
    assert!(refusal.to_string().contains("more than 50000 PVCs"), "{refusal}");
}

#[test]
fn only_a_completed_copy_into_this_very_claim_counts() {
    let live = object("PersistentVolumeClaim", "data-db-0", &json!({"volumeName": "new"}));
    let is_filled = |restore: &str, uid: &str, phase: &str| {
        let copy =
            json!({"metadata": {"labels": {"velero.io/pvc-uid": uid}}, "status": {"phase": phase}});
        claims()[0].fault(Some(&live), restore, &[copy]).is_none()
    };
    assert!(is_filled("now", "1", "Completed"));
    assert!(!is_filled("earlier", "1", "Completed"));
    assert!(!is_filled("now", "2", "Completed"));
    assert!(!is_filled("now", "1", "Failed"));
    assert!(claims()[0].fault(None, "now", &[]).is_some());
}

#[test]
fn only_the_users_of_saved_data_are_in_the_way() {
    let pod = |claim: &str| json!({"volumes": [{"persistentVolumeClaim": {"claimName": claim}}]});
    let set = json!({"volumeClaimTemplates": [{"metadata": {"name": "data"}}]});
    let mut newer = object("Pod", "db-1", &pod("data-db-1"));
    newer["metadata"]["labels"]["statefulset.kubernetes.io/pod-name"] = "db-1".into();
    let live = [
        newer,
        object("PersistentVolumeClaim", "data-db-1", &json!({})),
        object("StatefulSet", "db", &set),
        object("StatefulSet", "d", &set),
        object("Deployment", "reader", &json!({"template": {"spec": pod("data-db-0")}})),
        object("Pod", "db-0", &pod("data-db-0")),
        object("Pod", "other", &pod("idle")),
        object("PersistentVolumeClaim", "data-db-0", &json!({})),
        object("PersistentVolumeClaim", "idle", &json!({})),
    ];
    let names: Vec<_> = obstacles(&claims(), &live).into_iter().map(|it| it.key.name).collect();
    assert_eq!(names, ["db-1", "db", "reader", "db-0", "data-db-0"]);
}

#[test]
fn name_on_the_hub_has_the_cluster_once() {
    assert_eq!(name_on_hub("eu-volumes-20260101", "eu"), "volumes-20260101.eu");
    assert_eq!(name_on_hub("monday", "eu"), "volumes-monday.eu");
}
