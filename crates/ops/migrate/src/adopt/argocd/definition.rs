//! Compares the Application that Argo CD runs with the one that its parent or its set has in Git. Pure.
//!
//! The two differ if somebody has paused or pinned the Application, and the hub would end that.

use kogge_api::argo::{ApplicationSpec, ROLLING_SYNC};
use kogge_argo::{
    convert::SKIP_RECONCILE,
    sync::{is_automated, prunes},
};
use kogge_model::{json::is_set, object};
use serde::Deserialize as _;
use serde_json::{Value, json};

/// Returns the names of the fields that differ.
pub fn differences(live: &Value, from_git: &Value) -> Vec<&'static str> {
    // The steps of a RollingSync replace the automation.
    let is_staged = object::label(from_git, ROLLING_SYNC).is_some();
    let fields = |application: &Value| {
        let spec = ApplicationSpec::deserialize(&application["spec"]).unwrap_or_default();
        let is_skipped = object::annotation(application, SKIP_RECONCILE) == Some("true");
        [
            ("the sources", without_unset(json!(spec.all_sources()))),
            ("the destination", json!(spec.destination)),
            ("syncPolicy.automated", json!(!is_staged && is_automated(&spec))),
            ("syncPolicy.automated.prune", json!(!is_staged && prunes(&spec))),
            (SKIP_RECONCILE, json!(is_skipped)),
        ]
    };
    let pairs = fields(live).into_iter().zip(fields(from_git));
    pairs.filter(|(one, other)| one != other).map(|((name, _), _)| name).collect()
}

/// Argo CD stores a spec without its empty fields.
fn without_unset(value: Value) -> Value {
    match value {
        Value::Object(fields) => {
            let all = fields.into_iter().map(|(name, it)| (name, without_unset(it)));
            Value::Object(all.filter(|(_, it)| is_set(it)).collect())
        }
        Value::Array(items) => items.into_iter().map(without_unset).collect(),
        other => other,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn pause_and_pin_differ_but_empty_fields_do_not() {
        let from_git = json!({"spec": {"syncPolicy": {"automated": {}},
            "source": {"repoURL": "a", "directory": {"recurse": false, "jsonnet": {}}}}});
        let mut live =
            json!({"spec": {"syncPolicy": {"automated": {}}, "source": {"repoURL": "a"}}});
        assert_eq!(differences(&live, &from_git), [""; 0]);
        live["spec"]["syncPolicy"] = json!({});
        live["spec"]["source"]["targetRevision"] = "v1".into();
        live["metadata"]["annotations"][SKIP_RECONCILE] = "true".into();
        let want = ["the sources", "syncPolicy.automated", SKIP_RECONCILE];
        assert_eq!(differences(&live, &from_git), want);
    }
}
