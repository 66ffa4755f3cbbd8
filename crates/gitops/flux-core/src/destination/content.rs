//! Finds the templates that keep a Namespace or a definition on the hub.

use kogge_model::{ObjectKey, object};
use kogge_owners::left::Left;
use kogge_sync::removal::is_protected;

use crate::context::Context;

/// The reason why a Namespace or a definition must stay on the hub. Its deletion there would count as a
/// person's deletion of each template in it.
pub(super) fn reason_to_keep_on_hub(hub: &Context, key: &ObjectKey) -> Option<String> {
    let cache = &hub.cache;
    let (noun, content) = if key.is_namespace() {
        ("namespace", cache.in_namespace(&key.name))
    } else {
        let definition = cache.unmanaged(key).filter(|_| key.is_definition())?;
        let [group, kind] =
            ["/spec/group", "/spec/names/kind"].map(|it| object::text(&definition, it));
        ("definition", cache.all(group, kind))
    };
    let is_left = |key: &ObjectKey| cache.get(&Left::record_key(None, key)).is_some();
    let (found, _) = content.iter().find(|(key, stored)| {
        !stored.is_deleting() && (is_left(key) || is_protected(&stored.unmanaged()))
    })?;
    Some(format!("{noun} {} is kept because {found} stays", key.name))
}
