use super::*;

const MANAGER: &str = "kogge-kustomization";
const GIT: Taker<'_> = Taker { manager: MANAGER, reverts_edits: true, sharer: None };
const WORK: Taker<'_> = Taker { manager: "kogge", reverts_edits: false, sharer: None };

fn take_over(live: &Value) -> Option<Takeover> {
    plan(live, &GIT)
}

fn entry(manager: &str, operation: &str, fields: &Value) -> Value {
    json!({"manager": manager, "operation": operation, "apiVersion": "apps/v1",
        "fieldsType": "FieldsV1", "fieldsV1": fields})
}

fn live(entries: &[Value]) -> Value {
    json!({"apiVersion": "apps/v1", "metadata": {"resourceVersion": "7", "managedFields": entries}})
}

/// The managers after the takeover, with their fields.
fn after(entries: &[Value]) -> Vec<(String, Value)> {
    let patch = take_over(&live(entries)).expect("fields to take over").patch;
    assert_eq!(patch[0]["value"], "7");
    let entries = patch[1]["value"].as_array().expect("managers").iter();
    entries.map(|it| (it["manager"].as_str().unwrap().into(), it["fieldsV1"].clone())).collect()
}

#[test]
fn git_takes_over_fields_of_kubectl() {
    let variable =
        json!({"f:spec": {"f:env": {"k:{\"name\":\"EXTRA\"}": {".": {}, "f:value": {}}}}});
    let entries = [
        entry(MANAGER, "Apply", &json!({"f:spec": {"f:replicas": {}}})),
        entry("kubectl-set", "Update", &variable),
        entry("kubectl", "Apply", &json!({"f:spec": {"f:paused": {}}})),
        entry("flux-client-side-apply", "Update", &json!({"f:spec": {"f:minReadySeconds": {}}})),
    ];
    let mut all = variable;
    all["f:spec"]["f:replicas"] = json!({});
    all["f:spec"]["f:paused"] = json!({});
    assert_eq!(
        after(&entries),
        [
            (MANAGER.to_owned(), all),
            ("flux-client-side-apply".to_owned(), json!({"f:spec": {"f:minReadySeconds": {}}})),
        ]
    );
}

#[test]
fn fields_set_through_scale_or_by_controllers_stay_theirs() {
    let replicas = json!({"f:spec": {"f:replicas": {}}});
    let mut scaled = entry("kubectl", "Update", &replicas);
    scaled["subresource"] = "scale".into();
    let entries = [scaled, entry("my-operator", "Update", &replicas)];
    assert_eq!(take_over(&live(&entries)), None);
}

#[test]
fn approvals_protection_and_restarts_stay_with_kubectl() {
    let annotations = |names: &[&str]| {
        let fields: Value = names.iter().map(|it| (format!("f:{it}"), json!({}))).collect();
        json!({"f:metadata": {"f:annotations": fields}})
    };
    let kept = annotations(&[
        "kogge.dev/approve-deletions",
        "kustomize.toolkit.fluxcd.io/prune",
        "kubectl.kubernetes.io/restartedAt",
    ]);
    assert_eq!(take_over(&live(&[entry("kubectl-annotate", "Update", &kept)])), None);
    let mut mixed = kept.clone();
    mixed["f:metadata"]["f:annotations"]["f:note"] = json!({});
    assert_eq!(
        after(&[entry("kubectl-annotate", "Update", &mixed)]),
        [(MANAGER.to_owned(), annotations(&["note"])), ("kubectl-annotate".to_owned(), kept)]
    );
}

#[test]
fn secret_applied_as_string_data_owns_its_keys() {
    let entries = [entry(MANAGER, "Apply", &json!({"f:stringData": {"f:user": {}}}))];
    let both = json!({"f:data": {"f:user": {}}, "f:stringData": {"f:user": {}}});
    assert_eq!(after(&entries), [(MANAGER.to_owned(), both)]);
}

#[test]
fn removed_fields_are_named_once() {
    let fields = json!({
        "f:metadata": {"f:annotations": {".": {}, "f:note": {}, (format!("f:{LAST_APPLIED}")): {}}},
        "f:spec": {"f:paused": {}, "f:env": {
            "k:{\"name\":\"EXTRA\"}": {".": {}, "f:name": {}, "f:value": {}}}}});
    let taken = take_over(&live(&[entry("kubectl-set", "Update", &fields)])).unwrap();
    let annotations = json!({"note": "a", (LAST_APPLIED): "{}"});
    let before = json!({"metadata": {"annotations": annotations},
        "spec": {"paused": false, "env": [{"name": "EXTRA", "value": "1"}]}});
    let after = json!({"metadata": {},
        "spec": {"paused": false, "env": [{"name": "OTHER", "value": "1"}]}});
    assert_eq!(
        taken.removed(&before, &after),
        "metadata.annotations.note, spec.env[name=EXTRA] of kubectl-set"
    );
    assert_eq!(taken.removed(&before, &before), "");
}

/// The managers that still own the field `paused` after a write of `taker`.
#[track_caller]
fn check(kind: &str, managers: &[&str], taker: &Taker<'_>, want: &[&str]) {
    let paused = json!({"f:spec": {"f:paused": {}}});
    let mut live = live(&managers.iter().map(|it| entry(it, "Apply", &paused)).collect::<Vec<_>>());
    live["apiVersion"] = if kind == "Deployment" { "apps/v1" } else { "v1" }.into();
    live["kind"] = kind.into();
    if let Some(takeover) = plan(&live, taker) {
        live["metadata"]["managedFields"] = takeover.patch[1]["value"].clone();
    }
    assert_eq!(entries(&live).map(|it| it.manager).collect::<Vec<_>>(), want);
}

#[test]
fn first_write_takes_the_fields_of_each_deployer_and_none_of_a_controller() {
    for deployer in ["argocd-controller", "kustomize-controller", "helm", "kubectl"] {
        check("Deployment", &[deployer, "operator"], &WORK, &["kogge", "operator"]);
        check("Deployment", &[deployer, "operator"], &GIT, &[MANAGER, "operator"]);
    }
}

#[test]
fn object_that_kogge_has_written_before_loses_only_offered_fields() {
    check("Deployment", &["kogge", "argocd-controller"], &WORK, &["kogge", "argocd-controller"]);
    check("Deployment", &[MANAGER, "argocd-controller"], &GIT, &[MANAGER, "argocd-controller"]);
    check("Deployment", &["kogge", OFFERED], &WORK, &["kogge"]);
}

#[test]
fn release_that_shares_the_object_and_deployers_of_volumes_and_namespaces_keep_their_fields() {
    check("Deployment", &["helm"], &Taker { sharer: Some("helm"), ..GIT }, &["helm"]);
    for kind in ["PersistentVolumeClaim", "Namespace", "Pod"] {
        check(kind, &["argocd-controller"], &WORK, &["argocd-controller"]);
    }
}

#[test]
fn united_sets_keep_the_ownership_of_a_parent() {
    let mut all = json!({"f:labels": {}});
    unite(&mut all, &json!({"f:labels": {"f:app": {}}}));
    assert_eq!(all, json!({"f:labels": {".": {}, "f:app": {}}}));
}
