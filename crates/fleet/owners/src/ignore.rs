//! The fields that `spec.ignore` and `spec.driftDetection.ignore` leave to others. Pure.
//!
//! The apply that creates an object sets such a field. Later applies keep the value on the hub: they
//! repeat it, or omit the field if another manager applies it.

use kogge_api::flux::IgnoreRule;
use kogge_engine::cache::without_status;
use kogge_sync::{
    fields::{Entry, entries},
    pointer::{field_keys, remove, set, tokens},
};
use serde_json::{Value, json};

use crate::target::Target;

/// Each rule has up to five regular expressions.
const MAX_RULES: usize = 100;

/// The targets with their JSON pointers.
#[derive(Debug, Default)]
pub struct IgnoreRules(Vec<(Target, Vec<String>)>);

/// The controller that applies an object.
pub struct Owner {
    /// The labels that no rule can leave to others.
    pub labels: &'static [&'static str],
    /// Whether its next apply would remove the fields of this field manager.
    pub can_remove: fn(&str) -> bool,
}

impl IgnoreRules {
    /// `field` is the place of the rules, for errors.
    pub fn compile(rules: Vec<IgnoreRule>, field: &str) -> Result<Self, String> {
        if rules.len() > MAX_RULES {
            return Err(format!("{field} has more than {MAX_RULES} entries"));
        }
        let compiled = rules.into_iter().enumerate().map(|(at, rule)| {
            let field = format!("{field}[{at}]");
            if let Some(path) = rule.paths.iter().find(|it| !it.is_empty() && !it.starts_with('/'))
            {
                return Err(format!(
                    "{field}.paths: {path:?} is not a JSON pointer, such as /spec/replicas"
                ));
            }
            let target = rule.target.as_ref().map(Target::compile).transpose();
            let target = target.map_err(|why| format!("{field}.target.{why}"))?;
            Ok((target.unwrap_or_default(), rule.paths))
        });
        compiled.collect::<Result<_, _>>().map(Self)
    }

    /// The ignored paths of an object. Items of a list are in ascending order.
    pub fn paths(&self, manifest: &Value) -> Vec<String> {
        let matching = self.0.iter().filter(|(target, _)| target.matches(manifest));
        let mut paths: Vec<String> =
            matching.flat_map(|(_, paths)| paths.iter().cloned()).collect();
        paths.sort_by(|a, b| (a.len(), a).cmp(&(b.len(), b)));
        paths.dedup();
        paths
    }
}

/// Removes the ignored fields of an object.
pub fn without(mut object: Value, paths: &[String]) -> Value {
    for path in paths.iter().rev() {
        remove(&mut object, &tokens(path));
    }
    object
}

/// Returns the manifest to apply, so that the ignored fields of `live` stay as they are.
pub fn preserving(manifest: &Value, live: &Value, paths: &[String], owner: &Owner) -> Value {
    let mut payload = manifest.clone();
    let mut omitted = Vec::new();
    let content = content(live);
    for path in paths.iter().filter(|it| content.pointer(it) != manifest.pointer(it)) {
        let tokens = tokens(path);
        let holders = entries(live).filter(|it| field_keys(it.fields, live, &tokens).is_some());
        let (removable, others): (Vec<Entry<'_>>, Vec<Entry<'_>>) =
            holders.partition(|it| (owner.can_remove)(it.manager));
        // Another manager may apply a part of a map or a list. Omitting it would remove the
        // remaining parts too.
        let is_shared = |it: &Value| (it.is_object() || it.is_array()) && !removable.is_empty();
        match content.pointer(path) {
            Some(value) if is_shared(value) || others.iter().all(|it| it.operation != "Apply") => {
                if manifest.pointer(path).is_some() || !removable.is_empty() {
                    set(&mut payload, &tokens, value.clone(), &content);
                }
            }
            _ => omitted.push(path.clone()),
        }
    }
    let mut payload = without(payload, &omitted);
    // No rule changes the identity or the owner of an object.
    for field in ["apiVersion", "kind"] {
        payload[field] = manifest[field].clone();
    }
    for field in ["name", "namespace"] {
        if let Some(value) = manifest["metadata"].get(field) {
            payload["metadata"][field] = value.clone();
        }
    }
    for label in owner.labels {
        payload["metadata"]["labels"][label] = manifest["metadata"]["labels"][label].clone();
    }
    payload
}

/// Removes the ignored paths from a `FieldsV1` of `live`.
pub fn without_fields(mut fields: Value, live: &Value, paths: &[String]) -> Value {
    for path in paths {
        let Some(mut keys) = field_keys(&fields, live, &tokens(path)) else { continue };
        // An empty set would own the whole parent.
        loop {
            remove(&mut fields, &keys);
            keys.pop();
            let parent = keys.iter().try_fold(&fields, |at, key| at.get(key));
            if keys.is_empty() || parent != Some(&json!({})) {
                break;
            }
        }
    }
    fields
}

/// The part of a stored object that a manifest can have.
fn content(live: &Value) -> Value {
    let mut content = without_status(live.clone());
    if let Some(metadata) = content["metadata"].as_object_mut() {
        metadata.retain(|name, _| name != "uid" && !name.ends_with("Timestamp"));
    }
    content
}

#[cfg(test)]
mod tests {
    use super::*;

    const MANAGER: &str = "git";
    const OWNER_NAME: &str = "owner/name";
    const OWNER_NAMESPACE: &str = "owner/namespace";
    const OWNER: Owner = Owner {
        labels: &[OWNER_NAME, OWNER_NAMESPACE],
        can_remove: |manager| [MANAGER, "kubectl-edit"].contains(&manager),
    };
    const CPU: &str = "/spec/containers/0/cpu";

    fn object(spec: Value) -> Value {
        let labels = json!({OWNER_NAME: "app", OWNER_NAMESPACE: "infra"});
        let mut it = json!({"apiVersion": "v1", "kind": "Pod", "metadata": {"labels": labels}});
        it["spec"] = spec;
        it
    }

    fn pod(cpu: u32) -> Value {
        json!({"containers": [{"name": "a", "cpu": cpu}]})
    }

    fn cpu_fields() -> Value {
        json!({"f:spec": {"f:containers": {r#"k:{"name":"a"}"#: {"f:cpu": {}}}}})
    }

    /// Checks the applied spec while `holder` owns the CPU of the container.
    #[track_caller]
    fn check(git: Value, live: Value, holder: (&str, &str), want: Value) {
        let mut live = object(live);
        live["metadata"]["managedFields"] =
            json!([{"manager": holder.0, "operation": holder.1, "fieldsV1": cpu_fields()}]);
        assert_eq!(preserving(&object(git), &live, &[CPU.to_owned()], &OWNER), object(want));
    }

    #[test]
    fn changed_value_is_repeated_unless_another_manager_applies_it() {
        let bare = || json!({"containers": [{"name": "a"}]});
        check(pod(1), pod(2), ("vpa", "Update"), pod(2));
        check(pod(1), pod(2), (MANAGER, "Apply"), pod(2));
        check(pod(1), pod(2), ("vpa", "Apply"), bare());
        check(pod(1), pod(1), ("vpa", "Apply"), pod(1));
        check(pod(1), bare(), ("vpa", "Update"), bare());
        check(bare(), pod(2), ("kubectl-edit", "Update"), pod(2));
        check(bare(), pod(2), ("vpa", "Update"), bare());
        check(json!({}), pod(2), ("kubectl-edit", "Update"), json!({}));
    }

    #[test]
    fn ignored_map_keeps_all_keys_if_another_manager_applies_one() {
        let holds = |manager, key: &str| json!({"manager": manager, "operation": "Apply", "fieldsV1": {"f:spec": {key: {}}}});
        let mut live = object(json!({"ours": 1, "theirs": 2}));
        live["metadata"]["managedFields"] =
            json!([holds(MANAGER, "f:ours"), holds("b", "f:theirs")]);
        for path in ["", "/spec"] {
            let payload = preserving(&object(json!({"ours": 3})), &live, &[path.into()], &OWNER);
            assert_eq!(payload["spec"], live["spec"], "{path}");
        }
    }

    #[test]
    fn owner_labels_are_never_ignored() {
        let live = json!({"metadata": {"uid": "1", "labels": {"a/b": "c"}}, "status": {}});
        for path in ["", "/metadata", "/metadata/labels"] {
            let payload = preserving(&object(pod(1)), &live, &[path.to_owned()], &OWNER);
            let labels = json!({OWNER_NAME: "app", OWNER_NAMESPACE: "infra", "a/b": "c"});
            assert_eq!(payload["metadata"], json!({"labels": labels}));
        }
    }

    #[test]
    fn ignored_fields_leave_objects_and_field_sets() {
        let paths = ["/a~1b".to_owned(), "/list/0".to_owned(), "/list/1".to_owned()];
        assert_eq!(without(json!({"a/b": 1, "list": [1, 2, 3]}), &paths), json!({"list": [3]}));
        assert_eq!(without_fields(cpu_fields(), &object(pod(1)), &[CPU.to_owned()]), json!({}));
    }

    #[test]
    fn path_has_to_be_a_json_pointer() {
        let spec = json!([{"paths": ["spec.replicas"]}]);
        let error =
            IgnoreRules::compile(serde_json::from_value(spec).unwrap(), "spec.ignore").unwrap_err();
        assert!(error.starts_with("spec.ignore[0].paths: \"spec.replicas\" is not"), "{error}");
    }
}
