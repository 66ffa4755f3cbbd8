//! Names the settings of a Receiver, an Alert or a Provider that have no effect in kogge.

use kogge_api::{rollout, upstream};
use serde_json::{Value, json};

use crate::{provider::Service, selector::group_of, webhook};

/// Returns a sentence for each such setting.
pub fn unsupported(kind: &str, spec: &Value) -> Vec<String> {
    let kind_of_sender = spec["type"].as_str().unwrap_or_default();
    let has_type = match kind {
        "Receiver" => webhook::is_supported(kind_of_sender),
        "Provider" => Service::of(kind_of_sender).is_some(),
        _ => true,
    };
    if !has_type {
        return vec![format!("spec.type {kind_of_sender} is not supported yet")];
    }
    let fields = upstream::unsupported(kind, &json!({ "spec": spec }));
    let mut found: Vec<String> =
        fields.iter().map(|it| format!("{it} has no effect yet")).collect();
    if spec["events"].get(0).is_some() && !webhook::names_events(kind_of_sender) {
        found.push(format!("spec.events has no effect with the type {kind_of_sender}"));
    }
    for field in ["resources", "eventSources"] {
        let is_known = |kind: &str| {
            group_of(kind).is_some()
                || field == "eventSources" && [rollout::KIND, rollout::CLUSTER_KIND].contains(&kind)
        };
        for (index, it) in spec[field].as_array().into_iter().flatten().enumerate() {
            if let Some(kind) = it["kind"].as_str().filter(|it| !is_known(it)) {
                found.push(format!("spec.{field}[{index}].kind {kind} is not supported yet"));
            }
        }
    }
    found
}

#[cfg(test)]
mod tests {
    use super::*;

    #[track_caller]
    fn check(kind: &str, spec: &Value, want: &[&str]) {
        assert_eq!(unsupported(kind, spec), want);
    }

    #[test]
    fn types_fields_and_kinds_without_effect_are_named() {
        check("Receiver", &json!({"type": "github", "events": ["push"]}), &[]);
        check("Receiver", &json!({"type": "gcr"}), &["spec.type gcr is not supported yet"]);
        let generic = json!({"type": "generic", "events": ["push"]});
        check("Receiver", &generic, &["spec.events has no effect with the type generic"]);
        check("Provider", &json!({"type": "nats"}), &["spec.type nats is not supported yet"]);
        let account = json!({"type": "slack", "serviceAccountName": "a"});
        check("Provider", &account, &["spec.serviceAccountName has no effect yet"]);
        let sources = json!({"eventSources": [{"kind": "HelmRelease"}, {"kind": "Bucket"}]});
        check("Alert", &sources, &["spec.eventSources[1].kind Bucket is not supported yet"]);
    }
}
