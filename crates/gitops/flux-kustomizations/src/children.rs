//! Prepares the hub for the instances that an instance of a Kustomization writes.

use std::collections::BTreeSet;

use kogge_flux_removal::name_is_taken;

use super::{
    apply::{Applier, Refused},
    item::Item,
    resolve::refused,
};

impl Applier<'_> {
    pub(super) async fn prepare_children(&self, items: &[Item]) -> Result<(), Refused> {
        let is_child = |it: &&Item| self.to.is_child(&it.key);
        let children: Vec<&Item> = items.iter().filter(is_child).collect();
        let mut checked = BTreeSet::new();
        let foreign = children.iter().map(|it| &it.key).find(|key| self.to.is_foreign(key));
        self.hub.removals.await_name(self.me, foreign.cloned());
        for Item { key, place, resource, value, .. } in &children {
            if foreign == Some(key) {
                let why = name_is_taken(key);
                return Err(Refused::Conflict(format!(
                    "{place}: {why}; remove it there or from Git"
                )));
            }
            if checked.insert((&key.kind, &key.namespace)) {
                let missing = self.to.may_not_write(resource, &key.namespace).await;
                if let Some(why) = missing.map_err(|it| refused(place, value, &it))? {
                    return Err(Refused::Invalid(format!("{place}: {why}")));
                }
            }
        }
        for item in children {
            let name = &item.key.namespace;
            let rendered = items.iter().find(|it| it.key.is_namespace() && it.key.name == *name);
            let created = self.to.create_namespace_on_hub(name, rendered.map(|it| &it.value)).await;
            created.map_err(|error| refused(&item.place, &item.value, &error))?;
        }
        Ok(())
    }
}
