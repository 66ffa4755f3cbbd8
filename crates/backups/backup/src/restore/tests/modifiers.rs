//! Resource modifiers.

use super::*;

fn modifiers(rule: &str) -> Result<Modifiers, FieldError> {
    let text = format!("{{version: v1, resourceModifierRules: [{{{rule}}}]}}");
    Modifiers::from_config_map(&json!({"data": {"rules": text}}))
}

fn modified(rule: &str) -> Preparation {
    let rules = rules("namespaceMapping: {a: z}").with_modifiers(modifiers(rule).unwrap());
    let rest = "metadata: {labels: {app: web}}, spec: {replicas: 3}";
    rules.prepare("deployments.apps", object("Deployment", "a/web-1", rest))
}

fn spec(rule: &str) -> Value {
    let Preparation::Ready(mut prepared) = modified(rule) else { panic!("{rule}") };
    prepared.object["spec"].take()
}

const ALL: &str = "conditions: {groupResource: '**'}";

#[test]
fn a_rule_applies_if_all_its_conditions_hold() {
    for (conditions, want) in [
        ("groupResource: '*.apps', namespaces: [a], resourceNameRegex: '^web-[0-9]$'", true),
        ("groupResource: deployments.apps, matches: [{path: /spec/replicas, value: '3'}]", true),
        ("groupResource: '*'", false),
        ("groupResource: '*.*', namespaces: [z]", false),
        ("groupResource: '*.*', resourceNameRegex: db", false),
        ("groupResource: '*.*', labelSelector: {matchLabels: {app: db}}", false),
        ("groupResource: '*.*', matches: [{path: /spec/paused, value: 'true'}]", false),
    ] {
        let patch = "mergePatches: [{patchData: 'spec: {replicas: 0}'}]";
        let got = spec(&format!("conditions: {{{conditions}}}, {patch}"));
        assert_eq!(got["replicas"] == 0, want, "{conditions}");
    }
}

#[test]
fn values_are_typed_as_in_velero() {
    for (value, want) in
        [("1", json!(1)), ("\"1\"", json!("1")), ("a", json!("a")), ("[]", json!([]))]
    {
        let rule = format!("{ALL}, patches: [{{operation: Add, path: /spec/a, value: '{value}'}}]");
        assert_eq!(spec(&rule)["a"], want);
    }
}

#[test]
fn a_failed_test_leaves_the_object_as_it_was() {
    let patches =
        "[{operation: remove, path: /spec/replicas}, {operation: test, path: /kind, value: a}]";
    assert_eq!(spec(&format!("{ALL}, patches: {patches}")), json!({"replicas": 3}));
}

#[test]
fn an_object_that_cannot_be_patched_is_not_restored() {
    for (path, want) in [
        ("/spec/a", "resourceModifierRules[0] could not patch /spec/a: path is invalid"),
        ("/metadata", "a resource modifier removed metadata.name"),
    ] {
        let got = modified(&format!("{ALL}, patches: [{{operation: remove, path: {path}}}]"));
        assert!(matches!(&got, Preparation::Invalid(_, it) if it == want), "{got:?}");
    }
}

#[test]
fn an_invalid_rule_is_named() {
    let errors = [
        format!("{ALL}, strategicPatches: [{{patchData: a}}]"),
        ALL.to_owned(),
        format!("{ALL}, patches: [{{operation: set, path: /a}}]"),
        format!("{ALL}, mergePatches: [{{patchData: a}}]"),
        "conditions: {kind: Pod}".to_owned(),
    ];
    let errors = errors.map(|it| modifiers(&it).unwrap_err());
    insta::assert_snapshot!(crate::testing::lines(&errors), @r"
    data[rules].resourceModifierRules[0].strategicPatches: is unsupported; use patches or mergePatches
    data[rules].resourceModifierRules[0]: needs either patches or mergePatches
    data[rules].resourceModifierRules[0].patches: unknown variant `set`, expected one of `add`, `remove`, `replace`, `move`, `copy`, `test`
    data[rules].resourceModifierRules[0].mergePatches: must be one YAML map
    data[rules].resourceModifierRules[0].conditions.kind: unknown field `kind`, expected one of `groupResource`, `namespaces`, `resourceNameRegex`, `labelSelector`, `matches`
    ");
}
