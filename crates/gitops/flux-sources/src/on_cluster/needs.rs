//! The sources and the controllers of Flux that an object needs on its cluster. Pure.

use kogge_flux_core::programs::{
    IMAGE_AUTOMATION, IMAGE_GROUP, IMAGE_REFLECTOR, SOURCE_CONTROLLER,
};
use kogge_model::{
    ObjectKey,
    json::entries,
    object::{self, text},
};
use kogge_owners::kinds;
use serde_json::Value;

use crate::source;

/// The kinds of sources that a cluster can get.
pub(super) const KINDS: [&str; 3] = ["GitRepository", "OCIRepository", "HelmRepository"];

/// The source in `spec.sourceRef` or one level below, as in `spec.fluxSource.sourceRef`.
pub(super) fn source(user: &Value) -> Option<ObjectKey> {
    let spec = &user["spec"];
    let mut holders = [spec].into_iter().chain(entries(spec).map(|(_, it)| it));
    let reference = holders.find_map(|it| it.get("sourceRef"))?;
    let field = |name: &str| reference[name].as_str().filter(|it| !it.is_empty());
    let default = (object::group(user) == IMAGE_GROUP).then_some("GitRepository");
    let kind = field("kind").or(default).filter(|it| KINDS.contains(it))?;
    let namespace = field("namespace").unwrap_or(object::namespace(user));
    let is_for_cluster = !kinds::is_served(object::group(user), text(user, "/kind"))
        && field("apiVersion").is_none_or(|it| object::group_of(it) == source::GROUP);
    is_for_cluster.then_some(ObjectKey::new(source::GROUP, kind, namespace, field("name")?))
}

/// Image automation reads only the spec of its source. Other controllers download the artifact.
pub(super) fn controller(user: &Value) -> Option<&'static str> {
    match (object::group(user), text(user, "/kind")) {
        (IMAGE_GROUP, "ImageUpdateAutomation") => Some(IMAGE_AUTOMATION),
        (IMAGE_GROUP, _) => Some(IMAGE_REFLECTOR),
        (source::GROUP, "Bucket") => Some(SOURCE_CONTROLLER),
        _ => source(user).map(|_| SOURCE_CONTROLLER),
    }
}
