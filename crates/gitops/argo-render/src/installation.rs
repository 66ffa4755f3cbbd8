//! Recognises the objects that install Argo CD. Pure.
//!
//! The hub does Argo CD's work, so its controllers stay off the clusters. Only the rendered objects
//! count, since a chart, an umbrella chart and a remote base can all bring them.

use kogge_api::argo::{self, Definition};
use kogge_model::{json, object};
use serde_json::Value;

/// With `true` on an Application, it may install Argo CD.
const ALLOW: &str = "kogge.dev/allow-second-argocd";

/// The programs that write objects or Applications.
const CONTROLLERS: [&str; 2] =
    ["argocd-application-controller", "argocd-applicationset-controller"];

/// The objects of a render that must not be applied.
pub fn held<'a>(
    application: &Definition,
    objects: impl Iterator<Item = &'a Value> + Clone,
) -> Vec<&'a Value> {
    let is_allowed = application.annotations.get(ALLOW).is_some_and(|it| it == "true");
    if is_allowed || !objects.clone().any(starts_controller) {
        return Vec::new();
    }
    objects.filter(|it| starts_controller(it) || is_part(it)).collect()
}

/// The reason for the hold, and the ways out.
pub fn why_held() -> String {
    format!(
        "that would install Argo CD, which would apply the same objects without stages and \
         approvals; the hub does Argo CD's work, so remove it, or annotate the Application with \
         {ALLOW}=true"
    )
}

/// Whether an object runs a controller of Argo CD.
pub fn starts_controller(object: &Value) -> bool {
    // The operator installs Argo CD for this kind.
    if object["kind"] == "ArgoCD" && object::group(object) == argo::GROUP {
        return true;
    }
    let is_controller = |word: &Value| {
        let mut words = json::text(word).split([' ', '/', '\n']);
        words.any(|it| CONTROLLERS.contains(&it))
    };
    let runs_one = |container: &Value| {
        ["command", "args"].iter().flat_map(|it| json::items(&container[it])).any(is_controller)
    };
    ["Deployment", "StatefulSet"].contains(&object::text(object, "/kind"))
        && object::items(object, "/spec/template/spec/containers").iter().any(runs_one)
}

/// Applications and the credentials of repositories stay, since they belong to the user.
fn is_part(object: &Value) -> bool {
    object::label(object, "app.kubernetes.io/part-of") == Some("argocd")
        && object["kind"] != "Namespace"
        && object::group(object) != argo::GROUP
        && object::label(object, "argocd.argoproj.io/secret-type").is_none()
}
