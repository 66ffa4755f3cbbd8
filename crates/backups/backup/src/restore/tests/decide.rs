//! Comparison with live objects, and the decision.

use insta::assert_snapshot;
use proptest::prelude::*;

use super::*;
use crate::testing::any_json;

const UPDATE: &str = "existingResourcePolicy: update";

/// Decides on an object whose resource is its kind in lower case, with an `s`.
fn decide(spec: &str, kind: &str, saved: &str, live: &str) -> Action {
    let rules = rules(spec);
    let prepared = ready(&rules, &format!("{}s", kind.to_lowercase()), object(kind, "a/b", saved));
    rules.decide(&prepared, Some(&object(kind, "a/b", live)))
}

fn differences(kind: &str, saved: &str, live: &str) -> String {
    let Action::Leave(all) = decide("", kind, saved, live) else { return String::new() };
    all.iter().map(ToString::to_string).collect::<Vec<_>>().join("\n")
}

#[test]
fn fields_that_servers_set_are_no_difference() {
    let saved =
        "spec: {clusterIP: 10.0.0.1, weight: 1.5, ports: [{port: 80, nodePort: 1}], tags: []}";
    let live = "metadata: {uid: u, generation: 2, labels: {velero.io/restore-name: other}},
        spec: {clusterIP: 10.0.0.2, weight: 1.5, ports: [{port: 80, nodePort: 2}]}, status: {a: 1}";
    assert_eq!(decide(UPDATE, "Service", saved, live), Action::Unchanged);
}

#[test]
fn differences_name_each_field() {
    let saved = "metadata: {labels: {a.b/c: x}}, spec: {args: [a], to: [{podSelector: {}}],
        containers: [{name: web, image: 'web:1'}, {name: log}], steps: [{name: a}, {name: b}]}";
    let live = "spec: {args: [a, b], to: [{}], paused: true,
        containers: [{name: web, image: 'web:2'}], steps: [{name: b}, {name: a}]}";
    assert_snapshot!(differences("Widget", saved, live), @r#"
    metadata.labels[a.b/c]: "x" in the backup, absent now
    spec.args: ["a"] in the backup, ["a","b"] now
    spec.containers[web].image: "web:1" in the backup, "web:2" now
    spec.containers[log]: {"name":"log"} in the backup, absent now
    spec.paused: absent in the backup, true now
    spec.steps[0].name: "a" in the backup, "b" now
    spec.steps[1].name: "b" in the backup, "a" now
    spec.to[0].podSelector: {} in the backup, absent now
    "#);
}

#[test]
fn a_long_value_is_shown_at_its_first_difference() {
    let data = |middle| format!("data: {{a: {0}{middle}{0}}}", "é".repeat(500));
    let text = differences("ConfigMap", &data("ONE"), &data("TWO"));
    assert!(text.contains("ONE") && text.contains("TWO") && text.len() < 200, "{text}");
}

#[test]
fn defaults_that_the_target_adds_to_a_restored_object_are_no_difference() {
    let live = "metadata: {labels: {velero.io/restore-name: r}}, spec: {a: 1, b: 2}";
    assert_eq!(differences("Widget", "spec: {a: 1}", live), "");
    assert_eq!(differences("Widget", "spec: {a: 2}", live), "spec.a: 2 in the backup, 1 now");
}

#[test]
fn values_of_secrets_are_concealed() {
    let secret = |value: &str, key: &str| {
        format!(
            "data: {{password: {value}, {key}: {value}}}, metadata: {{labels: {{owner: helm}},
             annotations: {{copy: {value}, kubectl.kubernetes.io/last-applied-configuration: {value}}}}}"
        )
    };
    let saved = secret("b25l", "old");
    let live = secret("dHdv", "new");
    assert_snapshot!(differences("Secret", &saved, &live), @r"
    data.new: absent in the backup, (concealed) now
    data.old: (concealed) in the backup, absent now
    data.password: differs (concealed)
    metadata.annotations.copy: differs (concealed)
    ");
    assert_eq!(differences("ConfigMap", &saved, &live), differences("Secret", &saved, &live));
}

#[test]
fn an_update_patches_only_the_differences() {
    let live = "metadata: {labels: {extra: x}}, data: {a: '1', b: '3', c: '4'}";
    let Action::Update { patch, .. } = decide(UPDATE, "ConfigMap", "data: {a: '1', b: '2'}", live)
    else {
        panic!()
    };
    let want = "{data: {b: '2', c: null}, metadata: {labels:
        {extra: null, velero.io/backup-name: b.eu-1, velero.io/restore-name: r}}}";
    assert_eq!(patch, yaml(want));
}

#[test]
fn an_object_of_an_agent_is_never_updated() {
    for marks in [
        "metadata: {labels: {kogge.dev/managed: 'true'}}",
        "metadata: {managedFields: [{manager: kogge, operation: Apply}]}",
    ] {
        for kind in ["ConfigMap", "ServiceAccount"] {
            let action = decide(UPDATE, kind, "imagePullSecrets: [{name: a}]", marks);
            assert_eq!(action, Action::Skip(Skip::AgentManaged));
        }
    }
}

#[test]
fn a_service_account_is_merged_under_any_policy() {
    let saved = "imagePullSecrets: [{name: a}]";
    let live = "imagePullSecrets: [{name: b}]";
    for policy in ["", UPDATE] {
        let Action::Update { patch, .. } = decide(policy, "ServiceAccount", saved, live) else {
            panic!()
        };
        assert_eq!(patch["imagePullSecrets"], yaml("[{name: b}, {name: a}]"));
    }
}

#[test]
fn a_volume_stays_with_its_claim() {
    let volume = "spec: {claimRef: {namespace: a, name: c}}";
    let spec = format!("{UPDATE}, namespaceMapping: {{a: z}}");
    assert!(matches!(decide(&spec, "PersistentVolume", volume, volume), Action::Leave(_)));
}

#[test]
fn a_released_volume_is_freed_only_for_its_restored_claim() {
    let volume = |claim: &str, phase: &str| {
        let spec = format!("persistentVolumeReclaimPolicy: Retain, claimRef: {{{claim}, uid: u}}");
        object("PersistentVolume", "disk", &format!("spec: {{{spec}}}, status: {{phase: {phase}}}"))
    };
    let own = "namespace: a, name: b";
    let other = "namespace: a, name: c";
    for (spec, claim, phase, is_freed) in [
        ("", own, "Released", true),
        ("", own, "Bound", false),
        ("", other, "Released", false),
        ("namespaceMapping: {a: z}", own, "Released", true),
        ("namespaceMapping: {a: z}", own, "Bound", false),
        ("namespaceMapping: {a: z}", other, "Released", false),
        ("excludedResources: [pvc]", own, "Released", false),
    ] {
        let mut rules = rules(spec);
        let bound = "spec: {volumeName: disk}, status: {phase: Bound}";
        rules.observe(CLAIMS, &object("PersistentVolumeClaim", "a/b", bound));
        let prepared = ready(&rules, VOLUMES, volume(own, "Bound"));
        let mut live = volume(claim, phase);
        if let Action::Update { patch, .. } = rules.decide(&prepared, Some(&live)) {
            json_patch::merge(&mut live, &patch);
        }
        let is_free = live["spec"]["claimRef"] == prepared.object["spec"]["claimRef"];
        assert_eq!(is_free, is_freed, "{spec} {claim} {phase}");
    }
}

#[test]
fn a_mapping_takes_no_rights_from_the_old_namespace() {
    let rules = rules(&format!("{UPDATE}, namespaceMapping: {{a: z}}"));
    for (resource, saved, live, is_updated) in [
        ("clusterrolebindings", "b", "b", false),
        ("rolebindings", "other/b", "other/b", false),
        ("rolebindings", "a/b", "z/b", true),
    ] {
        let binding = |place| object("Binding", place, "subjects: [{namespace: a, name: web}]");
        let resource = format!("{resource}.rbac.authorization.k8s.io");
        let action = rules.decide(&ready(&rules, &resource, binding(saved)), Some(&binding(live)));
        assert_eq!(matches!(action, Action::Update { .. }), is_updated, "{saved}");
    }
}

#[test]
fn a_terminating_object_does_not_count_as_restored() {
    assert_ne!(differences("ConfigMap", "", "metadata: {deletionTimestamp: x}"), "");
}

proptest! {
    #[test]
    fn a_restore_settles_in_one_round(saved in any_json(), live in proptest::option::of(any_json())) {
        let widget = |spec| {
            json!({"apiVersion": "v1", "kind": "Widget", "metadata": {"name": "a"}, "spec": spec})
        };
        let rules = rules(UPDATE);
        let prepared = ready(&rules, "widgets", widget(saved));
        let mut live = live.map(widget);
        match rules.decide(&prepared, live.as_ref()) {
            Action::Create => live = Some(prepared.object.clone()),
            Action::Update { patch, .. } => json_patch::merge(live.as_mut().unwrap(), &patch),
            other => prop_assert_eq!(other, Action::Unchanged),
        }
        // Without the label, fields that the patch has left behind count too.
        remove(live.as_mut().unwrap(), "/metadata/labels", &[RESTORE_NAME_LABEL]);
        prop_assert_eq!(rules.decide(&prepared, live.as_ref()), Action::Unchanged);
    }
}
