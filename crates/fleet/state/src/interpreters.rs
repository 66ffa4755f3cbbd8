//! The hub's knowledge of a custom workload: the scripts for its kind, and its scale subresource.

use std::{sync::Arc, time::Duration};

use kogge_api::interpreter::{Customization, KIND};
use kogge_apiserver::ScalePaths;
use kogge_engine::{
    Engine, bindings,
    cache::{Cache, Changed},
};
use kogge_interpreter::{Dependency, Interpreter};
use kogge_model::{
    ObjectKey, labels_of,
    object::{self, group_of},
    well_known::INACTIVE,
};
use serde_json::Value;

use super::templates;

/// The name of a dependency that stands for later objects of its kind. A label selector may match them.
const ANY: &str = "*";

/// The time until a script runs again after a failure. On a busy hub it may only have run out of time.
pub const RETRY: Duration = Duration::from_secs(30);

/// The most dependencies that scripts may give one template.
const MAX_DEPENDENCIES: usize = 1_000;

/// The scripts for a template's kind. Customizations apply in the order of their names.
pub fn scripts(hub: &Engine, template: &Value) -> Option<Arc<Interpreter>> {
    let mut found = None;
    for it in hub.cache.shared_all::<Customization>(KIND) {
        let target = &it.spec.target;
        if template["kind"] == target.kind
            && target.api_version == templates::written_version(template)
            && !it.metadata.annotations.contains_key(INACTIVE)
        {
            let all = found.get_or_insert_with(|| Interpreter::new(hub.now));
            all.add(&it.metadata.name, &it.spec.customizations);
        }
    }
    found.map(Arc::new)
}

/// The templates whose scripts a change affects.
pub fn affected_keys(cache: &Cache, change: &Changed) -> Vec<ObjectKey> {
    let versions =
        change.object.iter().chain(&change.previous).filter(|_| KIND.matches(&change.key));
    let targets = versions.filter_map(|it| Some(it.shared::<Customization>()?.spec.target.clone()));
    let objects = targets.flat_map(|it| cache.all(group_of(&it.api_version), &it.kind));
    objects.map(|(key, _)| key).filter(|it| templates::is_template(cache, it)).collect()
}

/// The scale subresource of a custom resource.
pub fn scale(hub: &Engine, template: &Value) -> Option<ScalePaths> {
    let (group, version) = templates::written_version(template).split_once('/')?;
    let registry = kogge_sync::ownership::is_custom(group).then(|| hub.server.registry())?;
    registry.find_kind(group, version, object::text(template, "/kind"))?.scale.clone()
}

/// Returns the number at a path such as `.spec.replicas`.
pub fn number_at(object: &Value, path: &str) -> Option<u32> {
    object.pointer(&path.replace('.', "/"))?.as_u64()?.try_into().ok()
}

/// Sets the number at such a path, unless a value on the way is no map.
pub fn set_number(object: &mut Value, path: &str, number: u32) {
    let mut steps = path.split('.').filter(|it| !it.is_empty());
    let place =
        steps.try_fold(object, |at, step| (at.is_object() || at.is_null()).then(|| &mut at[step]));
    if let Some(place) = place {
        *place = number.into();
    }
}

/// The key under which [`dependencies`] asks for new objects of a kind.
pub fn any_like(key: &ObjectKey) -> ObjectKey {
    ObjectKey::new(&key.group, &key.kind, &key.namespace, ANY)
}

/// The objects that a template needs, by its scripts or else by its pods. They need not exist.
pub fn dependencies(hub: &Engine, template: &Value) -> Result<Vec<ObjectKey>, String> {
    let Some(named) = scripts(hub, template).and_then(|it| it.dependencies(template)) else {
        return Ok(templates::dependencies(template));
    };
    let mut all = Vec::new();
    for dependency in named? {
        all.extend(resolve(&hub.cache, object::namespace(template), &dependency)?);
        if all.len() > MAX_DEPENDENCIES {
            return Err(format!("it has more than {MAX_DEPENDENCIES} dependencies"));
        }
    }
    let own = ObjectKey::of(template);
    all.retain(|it| *it != own && templates::is_template(&hub.cache, it));
    all.sort();
    all.dedup();
    Ok(all)
}

/// A tenant writes the fields from which a script takes names. So a dependency stays in the
/// template's namespace.
fn resolve(cache: &Cache, namespace: &str, wanted: &Dependency) -> Result<Vec<ObjectKey>, String> {
    let place = if wanted.namespace.is_empty() { namespace } else { &wanted.namespace };
    let key = ObjectKey::new(group_of(&wanted.api_version), &wanted.kind, place, &wanted.name);
    if !namespace.is_empty() && place != namespace {
        return Err(format!("its dependency {key} is outside of namespace {namespace}"));
    }
    let Some(selector) = wanted.label_selector.as_ref().filter(|_| wanted.name.is_empty()) else {
        let is_always_there = key.kind == "ServiceAccount" && key.name == "default";
        return Ok(Vec::from_iter(
            Some(key).filter(|it| !is_always_there && bindings::may_be_placed(it)),
        ));
    };
    let objects = cache.with_prefix(&key, |_| true).into_iter().map(|it| it.value());
    let matching = objects.filter(|it| selector.matches(&labels_of(&it["metadata"]["labels"])));
    Ok(matching.map(|it| ObjectKey::of(&it)).chain([any_like(&key)]).collect())
}
