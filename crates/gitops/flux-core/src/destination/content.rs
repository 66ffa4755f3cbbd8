//! Finds the templates that keep a Namespace or a definition on the hub.

use kogge_content::Goes;
use kogge_model::{ObjectKey, object};
use kogge_owners::{
    kinds,
    left::Left,
    lineage::{kustomization_of, release_of},
    owner::Owner,
};
use kogge_sync::{data, marks::is_protected};
use serde_json::Value;

use crate::{context::Context, leaving::is_leaving};

/// The reason why a Namespace or a definition must stay on the hub. Its deletion there would count as a
/// person's deletion of each template in it.
pub(super) fn reason_to_keep_on_hub(
    hub: &Context,
    me: &ObjectKey,
    key: &ObjectKey,
    goes: Goes<'_>,
) -> Option<String> {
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
    // A commit may move the Namespace to an owner that does not exist yet, while others keep their PVCs in it.
    let is_others_data = |template: &Value| {
        let owner = release_of(template).or_else(|| kustomization_of(template));
        let owner = owner.filter(|owner| owner != me).and_then(|owner| Owner::find(cache, &owner));
        let key = ObjectKey::of(template);
        data::is_data(&data::marked(template, || None))
            && !kinds::is_kogges(&key)
            && owner.is_some_and(|owner| !goes(&owner.stored) && !is_leaving(hub, &owner))
    };
    let stays = |template: Value| is_protected(&template) || is_others_data(&template);
    let (found, _) = content.iter().find(|(key, stored)| {
        !stored.is_deleting() && (is_left(key) || stays(stored.unmanaged()))
    })?;
    Some(format!("{noun} {} is kept because {found} stays", key.name))
}
