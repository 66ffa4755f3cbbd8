//! Turns `spec.ignoreDifferences` of an Application into JSON pointers for each object.

mod jq;

use kogge_api::argo::ApplicationSpec;
use kogge_model::{ObjectKey, glob::Syntax};
use kogge_sync::pointer;
use serde::Deserialize;
use serde_json::Value;

use self::jq::Expression;

#[derive(Debug, Default)]
pub struct Differences(Vec<(Rule, Vec<Expression>)>);

#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "camelCase", default, deny_unknown_fields)]
struct Rule {
    group: String,
    kind: String,
    name: String,
    namespace: String,
    json_pointers: Vec<String>,
    jq_path_expressions: Vec<String>,
    managed_fields_managers: Vec<String>,
}

/// The fields of one object that keep their live values.
#[derive(Debug, Default, PartialEq, Eq)]
pub struct Ignored {
    /// Items of a list are in ascending order.
    pub pointers: Vec<String>,
    /// The field managers whose later changes stay too.
    pub managers: Vec<String>,
}

impl Differences {
    /// The error names the rule that kogge cannot follow.
    pub fn of(spec: &ApplicationSpec) -> Result<Self, String> {
        let rules = spec.ignore_differences.iter().enumerate().map(|(at, written)| {
            compile(written).map_err(|why| format!("spec.ignoreDifferences[{at}]: {why}"))
        });
        rules.collect::<Result<_, _>>().map(Self)
    }

    pub fn of_object(&self, manifest: &Value, live: Option<&Value>) -> Ignored {
        let key = ObjectKey::of(manifest);
        let mut found = Ignored::default();
        for (rule, expressions) in self.0.iter().filter(|(rule, _)| rule.matches(&key)) {
            // Argo CD skips a pointer without its first slash, which names no field.
            found
                .pointers
                .extend(rule.json_pointers.iter().filter(|it| it.starts_with('/')).cloned());
            found.managers.extend(rule.managed_fields_managers.iter().cloned());
            for object in [manifest].into_iter().chain(live) {
                found.pointers.extend(expressions.iter().flat_map(|it| it.pointers(object)));
            }
        }
        if let Some(live) = live {
            found.pointers.extend(pointer::owned_by(live, &found.managers));
            found.pointers.retain(|it| is_aligned(it, manifest, live));
        }
        found.pointers.sort_by(|a, b| (a.len(), a).cmp(&(b.len(), b)));
        found.pointers.dedup();
        found
    }
}

fn compile(written: &Value) -> Result<(Rule, Vec<Expression>), String> {
    let mut written = written.clone();
    if let Some(fields) = written.as_object_mut() {
        fields.retain(|_, value| !value.is_null());
    }
    let rule = Rule::deserialize(&written).map_err(|it| it.to_string())?;
    let parse = |text: &String| {
        Expression::parse(text).ok_or_else(|| {
            format!(
                "the jq expression {text:?} is not supported; write it with fields, [], ? and \
                 select(.a == \"x\"), or use jsonPointers"
            )
        })
    };
    let expressions = rule.jq_path_expressions.iter().map(parse).collect::<Result<_, _>>()?;
    Ok((rule, expressions))
}

impl Rule {
    fn matches(&self, key: &ObjectKey) -> bool {
        let fits = |wanted: &str, found: &str| wanted.is_empty() || wanted == found;
        Syntax::Argo.matches(&self.group, &key.group)
            && Syntax::Argo.matches(&self.kind, &key.kind)
            && fits(&self.name, &key.name)
            && fits(&self.namespace, &key.namespace)
    }
}

/// Whether a pointer passes the same items of lists in both objects. If a webhook has put a container
/// first, the value of one container would otherwise be copied to another.
fn is_aligned(pointer: &str, manifest: &Value, live: &Value) -> bool {
    let ends = pointer.match_indices('/').map(|(at, _)| at).chain([pointer.len()]);
    let mut items = ends.map(|end| &pointer[..end]).filter(|start| {
        start.rsplit_once('/').is_some_and(|(_, last)| last.parse::<usize>().is_ok())
    });
    items.all(|item| match (manifest.pointer(item), live.pointer(item)) {
        (Some(ours), Some(theirs)) => ours["name"] == theirs["name"],
        _ => true,
    })
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn deployment(containers: &[&str]) -> Value {
        let containers: Vec<_> = containers.iter().map(|it| json!({"name": it})).collect();
        json!({"apiVersion": "apps/v1", "kind": "Deployment",
            "metadata": {"name": "web", "namespace": "shop"},
            "spec": {"replicas": 1, "containers": containers}})
    }

    fn rules(rule: &Value) -> Result<Differences, String> {
        let ignore_differences = vec![rule.clone()];
        Differences::of(&ApplicationSpec { ignore_differences, ..ApplicationSpec::default() })
    }

    #[track_caller]
    fn check(rule: &Value, live: &Value, want: &[&str]) {
        let found = rules(rule).unwrap().of_object(&deployment(&["a", "b"]), Some(live));
        assert_eq!(found.pointers, want);
    }

    fn jq(expression: &str) -> Value {
        json!({"group": "*", "kind": "*", "jqPathExpressions": [expression]})
    }

    #[test]
    fn rule_selects_by_group_kind_name_and_namespace() {
        for (mut rule, matches) in [
            (json!({"group": "apps", "kind": "Deployment"}), true),
            (json!({"group": "*", "kind": "Deploy*", "name": "web", "namespace": "shop"}), true),
            (json!({"kind": "Deployment"}), false),
            (json!({"group": "apps", "kind": "Deployment", "name": "other"}), false),
            (json!({"group": "apps", "kind": "Deployment", "namespace": "other"}), false),
        ] {
            rule["jsonPointers"] = json!(["/spec/replicas"]);
            check(&rule, &deployment(&[]), if matches { &["/spec/replicas"] } else { &[] });
        }
    }

    #[test]
    fn jq_paths_become_pointers() {
        let check = |expression, want| check(&jq(expression), &deployment(&["a", "b"]), want);
        check(".spec.replicas", &["/spec/replicas"]);
        check(
            ".spec.containers[]?.image",
            &["/spec/containers/0/image", "/spec/containers/1/image"],
        );
        check(".spec.containers[1]", &["/spec/containers/1"]);
        check(".spec.missing[]?.image", &[]);
        check(r#".spec.containers[] | select(.name == "b") | .env"#, &["/spec/containers/1/env"]);
        check(r#".spec.containers[]|select(.name!="b").env"#, &["/spec/containers/0/env"]);
        check(r#".metadata.labels."a/b""#, &["/metadata/labels/a~1b"]);
        check(r#".metadata.labels["a|b"]"#, &["/metadata/labels/a|b"]);
        check(r#".metadata.labels.["a"]"#, &["/metadata/labels/a"]);
    }

    #[test]
    fn other_expressions_and_fields_are_refused() {
        for text in ["", "..", ".a, .b", ".a | keys", ".a-b", r#"select(.a | test("x"))"#, ".a |"] {
            assert!(rules(&jq(text)).unwrap_err().contains("is not supported"), "{text}");
        }
        assert!(rules(&json!({"jsonPointer": []})).unwrap_err().contains("jsonPointer"));
    }

    #[test]
    fn value_never_moves_to_another_item_of_a_list() {
        check(
            &jq(".spec.containers[].image"),
            &deployment(&["a", "proxy"]),
            &["/spec/containers/0/image"],
        );
    }

    #[test]
    fn fields_of_a_manager_are_ignored() {
        let mut live = deployment(&["a", "b"]);
        live["spec"]["containers"][1]["image"] = "new".into();
        live["metadata"]["managedFields"] = json!([
            {"manager": "other", "fieldsV1": {"f:spec": {"f:replicas": {}}}},
            {"manager": "updater", "fieldsV1": {"f:spec": {"f:containers": {
                r#"k:{"name":"b"}"#: {"f:image": {}}}}}}]);
        let rule = json!({"group": "*", "kind": "*", "managedFieldsManagers": ["updater"]});
        check(&rule, &live, &["/spec/containers/1/image"]);
    }
}
