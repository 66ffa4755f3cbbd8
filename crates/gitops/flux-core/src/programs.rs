//! Recognises the objects and the charts that install Flux. Pure.
//!
//! The hub does the work of kustomize-controller and helm-controller, so these two stay off the clusters.

use kogge_api::{ObjectMeta, condition, reason};
use kogge_model::{
    json,
    object::{self, items, text},
    well_known::RBAC_GROUP,
};
use kogge_owners::kinds;
use kogge_sync::health::OPERATOR_GROUP;
use serde_json::{Map, Value};

pub const IMAGE_GROUP: &str = "image.toolkit.fluxcd.io";

pub const SOURCE_CONTROLLER: &str = "source-controller";
pub const IMAGE_REFLECTOR: &str = "image-reflector-controller";
pub const IMAGE_AUTOMATION: &str = "image-automation-controller";

/// With `true`, a Kustomization or a HelmRelease may install Flux.
const ALLOW: &str = "kogge.dev/allow-second-flux";

/// The controllers that apply objects, each with its key in the values of the chart `flux2`.
const APPLIERS: [(&str, &str); 2] =
    [("kustomize-controller", "kustomizeController"), ("helm-controller", "helmController")];

pub fn is_allowed(owner: &ObjectMeta) -> bool {
    owner.annotations.get(ALLOW).is_some_and(|it| it == "true")
}

/// Whether an object starts a controller that would apply the same repository as the hub.
pub fn starts_flux(object: &Value) -> bool {
    if object["kind"] == "FluxInstance" && object::group(object) == OPERATOR_GROUP {
        return has_applier(&object["spec"]["components"]);
    }
    APPLIERS.iter().any(|(name, _)| runs(object, name))
}

/// Like [`starts_flux`], for a chart before its render. Helm installs a chart's CRDs even earlier, and
/// cannot render a FluxInstance without the operator.
pub fn chart_starts_flux(chart: &str, values: &Map<String, Value>) -> bool {
    let value = |name: &str| values.get(name).unwrap_or(&Value::Null);
    match chart {
        "flux-operator" => true,
        "flux-instance" => has_applier(&value("instance")["components"]),
        "flux2" => APPLIERS.iter().any(|(_, key)| value(key)["create"] != false),
        _ => false,
    }
}

/// A FluxInstance without components has Flux's default ones.
fn has_applier(components: &Value) -> bool {
    let named = json::items(components);
    named.is_empty() || APPLIERS.iter().any(|(name, _)| named.iter().any(|it| it == name))
}

/// Whether an object is the Deployment of one of Flux's controllers. k3s has a `helm-controller` too.
fn runs(object: &Value, controller: &str) -> bool {
    let has_image = |container: &Value| {
        let (path, name) = text(container, "/image").rsplit_once('/').unwrap_or_default();
        name.split([':', '@']).next() == Some(controller) && path.contains("flux")
    };
    object["kind"] == "Deployment"
        && (is_labelled(object) && object::name(object) == controller
            || items(object, "/spec/template/spec/containers").iter().any(has_image))
}

fn is_labelled(object: &Value) -> bool {
    object::label(object, "app.kubernetes.io/part-of") == Some("flux")
}

/// The reason for a hold, and the ways out.
pub fn why_held(subject: &str) -> String {
    format!(
        "{subject} would install a second Flux, which would apply the same objects without stages and \
         approvals; the hub does Flux's work, so remove it, turn off its kustomize-controller and \
         helm-controller, or annotate its owner with {ALLOW}=true"
    )
}

/// Whether the install of a HelmRelease is held for that reason. Nothing waits for it, since the hub
/// does its work.
pub fn is_held(release: &Value) -> bool {
    items(release, "/status/history").is_empty()
        && object::condition(release, condition::READY)
            .is_some_and(|it| it["reason"] == reason::SECOND_FLUX)
}

/// Whether a render installs some of Flux's controllers, but none that applies objects.
pub fn is_add_on<'a>(mut objects: impl Iterator<Item = &'a Value> + Clone) -> bool {
    let helpers = [SOURCE_CONTROLLER, IMAGE_REFLECTOR, IMAGE_AUTOMATION];
    objects.clone().any(|it| helpers.iter().any(|name| runs(it, name))) && !objects.any(starts_flux)
}

/// Whether `flux install` has written an object. Its ServiceAccounts and roles do not count, since
/// repositories name them.
pub fn is_program(object: &Value) -> bool {
    let is_kept = ["Namespace", "ServiceAccount"].contains(&text(object, "/kind"))
        || object::group(object) == RBAC_GROUP;
    // Users give the first label to their dashboards and monitors too.
    is_labelled(object)
        && object::label(object, "app.kubernetes.io/version").is_some()
        && !is_kept
        && !kinds::is_served(object::group(object), text(object, "/kind"))
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn deployment(image: &str) -> Value {
        json!({"kind": "Deployment", "spec": {"template": {"spec": {"containers": [{"image": image}]}}}})
    }

    #[test]
    fn only_the_two_appliers_are_a_second_flux() {
        let applier = deployment("mirror.example:5000/fluxcd/helm-controller@sha256:0");
        let helper = deployment("fluxcd/source-controller:v1");
        assert!(starts_flux(&applier));
        assert!(!starts_flux(&deployment("rancher/helm-controller:v1")));
        assert!(is_add_on([&helper].into_iter()));
        assert!(!is_add_on([&helper, &applier].into_iter()));
    }

    #[test]
    fn values_can_turn_a_chart_of_flux_into_an_add_on() {
        let starts = |chart, values: Value| chart_starts_flux(chart, values.as_object().unwrap());
        let off = json!({"create": false});
        assert!(starts("flux2", json!({"helmController": off})));
        assert!(!starts("flux2", json!({"helmController": off, "kustomizeController": off})));
        assert!(starts("flux-instance", json!({})));
        assert!(!starts("flux-instance", json!({"instance": {"components": [IMAGE_REFLECTOR]}})));
    }
}
