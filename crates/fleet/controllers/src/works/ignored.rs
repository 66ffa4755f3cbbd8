//! The fields of a template that the `ignore` rules of its Kustomization or HelmRelease leave to
//! others. They travel beside the manifest, so a new rule changes no object on a cluster.

use kogge_api::flux::IgnoreRule;
use kogge_engine::cache::{Cache, Changed, Object};
use kogge_model::{
    ObjectKey, object,
    well_known::{KUSTOMIZATION_NAME, KUSTOMIZATION_NAMESPACE},
};
use kogge_owners::ignore::IgnoreRules;
use serde::Deserialize as _;
use serde_json::Value;

/// Group, kind, and the place of the rules.
type Owner = (&'static str, &'static str, &'static str);

const KUSTOMIZATION: Owner = ("kustomize.toolkit.fluxcd.io", "Kustomization", "/spec/ignore");
const RELEASE: Owner =
    (kogge_api::kind::HELM_RELEASE.group, "HelmRelease", "/spec/driftDetection/ignore");

/// Returns JSON pointers. Invalid rules ignore nothing, and their owner's condition names them.
pub(super) fn paths(cache: &Cache, object: &Value) -> Vec<String> {
    let synced = object::label(object, KUSTOMIZATION_NAMESPACE)
        .zip(object::label(object, KUSTOMIZATION_NAME));
    let of = |((group, kind, place), owner): (Owner, Option<(&str, &str)>)| {
        let (namespace, name) = owner?;
        let rules = rules(&cache.get(&ObjectKey::new(group, kind, namespace, name))?, place)?;
        let rules = IgnoreRules::compile(Vec::<IgnoreRule>::deserialize(rules).ok()?, place);
        Some(rules.ok()?.paths(object))
    };
    let owners = [(KUSTOMIZATION, synced), (RELEASE, kogge_api::placing::origin(object))];
    owners.into_iter().filter_map(of).flatten().collect()
}

/// Whether a change gives a Kustomization or a HelmRelease other rules.
pub(super) fn have_changed(change: &Changed) -> bool {
    let is_it = |(group, kind, ..): &&Owner| *group == change.key.group && *kind == change.key.kind;
    let Some((.., place)) = [KUSTOMIZATION, RELEASE].iter().find(is_it) else { return false };
    let now = change.object.as_ref().and_then(|it| rules(it, place));
    change.previous.as_ref().is_some_and(|it| rules(it, place) != now)
}

/// Parses only the few owners that contain the field's name, since their inventories are large.
fn rules(owner: &Object, place: &str) -> Option<Value> {
    owner.mentions("\"ignore\"").then(|| owner.value().pointer(place).cloned())?
}
