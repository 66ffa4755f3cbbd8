//! Finds out whether clusters have the key of a location with the hub's own backups.

use kogge_api::{kind::HELM_RELEASE, velero::PREFIX_PER_CLUSTER};
use kogge_backup::data::keys::{ADD_ON, in_location, in_values, values_of};
use kogge_engine::cache::Cache;
use kogge_model::{ObjectKey, object, well_known::SYSTEM_NAMESPACE};
use serde_json::Value;

/// Whether an object can give Velero a key.
pub(super) fn is_input(key: &ObjectKey) -> bool {
    key.namespace == SYSTEM_NAMESPACE
        && (key.kind == "Secret" && key.name.starts_with(ADD_ON)
            || HELM_RELEASE.matches(key) && key.name == ADD_ON)
}

pub(super) fn is_on_clusters(cache: &Cache, location: &Value) -> bool {
    let secret = |name: &str| ObjectKey::new("", "Secret", SYSTEM_NAMESPACE, name);
    let release = cache.value(&HELM_RELEASE.key(SYSTEM_NAMESPACE, ADD_ON));
    let credential = cache.value(&secret(object::text(location, "/spec/credential/name")));
    let (Some(release), Some(credential), None) =
        (release, credential, object::annotation(location, PREFIX_PER_CLUSTER))
    else {
        return false;
    };
    let own = in_location(location, &credential);
    let secrets = cache.with_prefix(&secret(ADD_ON), |_| true);
    let mut values = secrets
        .iter()
        .filter_map(|it| values_of(&it.value()))
        .chain([release["spec"]["values"].clone()]);
    values.any(|it| !in_values(&it).is_disjoint(&own))
}
