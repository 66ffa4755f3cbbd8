//! Custom resources that hold no data. Their copies get an annotation, by which agents know them.

use std::borrow::Cow;

use kogge_engine::{
    Engine,
    cache::{Cache, Changed},
};
use kogge_model::{
    ObjectKey, object,
    well_known::{DEFINITION_GROUP, STATELESS},
};
use kogge_sync::data;
use serde_json::Value;

use super::templates;

/// See [`data::marked`]. The CRD is that of the hub.
pub fn marked<'a>(hub: &Engine, template: &'a Value) -> Cow<'a, Value> {
    data::marked(template, || {
        by_definition(hub, object::group(template), object::text(template, "/kind"))
    })
}

fn by_definition(hub: &Engine, group: &str, kind: &str) -> Option<bool> {
    let registry = hub.server.registry();
    let plural = &registry.iter().find(|it| it.group == group && it.kind == kind)?.plural;
    let name = format!("{plural}.{group}");
    let key = ObjectKey::new(DEFINITION_GROUP, "CustomResourceDefinition", "", &name);
    let definition = hub.cache.get(&key).filter(|it| it.mentions(STATELESS))?.value();
    data::says_stateless(&definition)
}

/// The templates of a definition that has the annotation, or has lost it.
pub fn affected_keys(cache: &Cache, change: &Changed) -> Vec<ObjectKey> {
    let mut versions = change.object.iter().chain(&change.previous);
    let found = change.key.is_definition().then(|| versions.find(|it| it.mentions(STATELESS)));
    let Some(definition) = found.flatten().map(kogge_engine::cache::Object::value) else {
        return Vec::new();
    };
    let [group, kind] = ["/spec/group", "/spec/names/kind"].map(|it| object::text(&definition, it));
    let keys = cache.all(group, kind).into_iter().map(|(key, _)| key);
    keys.filter(|it| templates::is_template(cache, it)).collect()
}
