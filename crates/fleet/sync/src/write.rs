//! The one way from a manifest to the object that kogge sends. Works, Kustomizations, runs of Helm,
//! repairs and plans all call [`prepare`], so an object behaves alike whichever way it took.
//!
//! The rules are in `env`, `steered` and `cluster_fields`. Two changes need a request before the apply:
//! the patch of `takeover` at the first write to an existing object, and that of `couple`.

use serde_json::{Map, Value};

use crate::{
    cluster_fields::{self, Ownership},
    env, steered,
};

/// The facts about a write that neither the manifest nor the live object has.
#[derive(Clone, Copy, Debug)]
pub struct Terms<'a> {
    pub ownership: Ownership<'a>,
    /// JSON pointers to fields that others may steer, beside those in the manifest's annotation.
    pub ignored: &'a [String],
    /// kogge has applied this manifest before, so somebody has removed the fields that are missing.
    pub is_repair: bool,
}

impl<'a> From<Ownership<'a>> for Terms<'a> {
    fn from(ownership: Ownership<'a>) -> Self {
        Self { ownership, ignored: &[], is_repair: false }
    }
}

/// The fields that [`prepare`] has left to others.
#[derive(Debug, Default)]
pub struct Prepared {
    /// The paths that have got their live values.
    pub steered: Vec<String>,
    /// The fields of `spec` that were removed although kogge is their last owner, with their live values.
    /// The API server would reset them, so another field manager must own them first.
    pub orphaned: Map<String, Value>,
}

/// Prepares a manifest for a cluster. `live` is `None` if the cluster lacks the object.
pub fn prepare(object: &mut Value, live: Option<&Value>, terms: &Terms<'_>) -> Prepared {
    env::remove_duplicates(object);
    let annotated = steered::annotated(object).filter(|it| it.starts_with('/')).map(str::to_owned);
    let ignored: Vec<String> = annotated.chain(terms.ignored.iter().cloned()).collect();
    let steering = steered::Steering {
        ours: terms.ownership.ours,
        ignored: &ignored,
        is_repair: terms.is_repair,
    };
    let steered = live.map(|it| steered::keep(object, it, &steering)).unwrap_or_default();
    Prepared { steered, orphaned: cluster_fields::omit(object, live, &terms.ownership) }
}

/// Like [`prepare`], for a caller that has only one request, such as Helm or a dry run. The object
/// repeats the live values of the orphaned fields.
pub fn prepare_for_one_request(object: &mut Value, live: Option<&Value>, terms: &Terms<'_>) {
    for (field, value) in prepare(object, live, terms).orphaned {
        object["spec"][field] = value;
    }
}

/// Prepares a manifest for a server on which no controller steers fields for kogge: the hub, where the
/// agents apply the other rules later, or the cluster of `spec.kubeConfig`.
pub fn prepare_template(object: &mut Value, live: Option<&Value>, manager: &str) {
    env::remove_duplicates(object);
    if let Some(live) = live {
        cluster_fields::keep_dropped_replicas(object, live, manager);
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;
    use crate::cluster_fields::Scaler;

    const OURS: &str = "helm";

    fn deployment(spec: &Value) -> Value {
        json!({"apiVersion": "apps/v1", "kind": "Deployment", "spec": spec})
    }

    /// `want` is the spec that both the hub and a cluster get, while kogge owns the live replicas.
    #[track_caller]
    fn check(manifest: &Value, live: &Value, want: &Value) {
        let mut live = deployment(live);
        live["metadata"]["managedFields"] = json!([{"manager": OURS, "operation": "Apply",
            "fieldsV1": {"f:spec": {"f:replicas": {}}}}]);
        let ownership = Ownership { ours: OURS, initial: &[], scaler: Scaler::None };
        let mut for_cluster = deployment(manifest);
        prepare_for_one_request(&mut for_cluster, Some(&live), &ownership.into());
        let mut for_hub = deployment(manifest);
        prepare_template(&mut for_hub, Some(&live), OURS);
        assert_eq!([&for_cluster["spec"], &for_hub["spec"]], [want; 2]);
    }

    #[test]
    fn live_replicas_stay_when_the_field_leaves_the_manifest() {
        let four = json!({"replicas": 4});
        check(&json!({}), &four, &four);
        check(&json!({"replicas": 2}), &four, &json!({"replicas": 2}));
        // A patch of Helm on the client's side removes a field with a null.
        check(&json!({"replicas": null}), &four, &four);
        // No autoscaler would ever start a workload that stays at zero.
        check(&json!({}), &json!({"replicas": 0}), &json!({}));
    }
}
