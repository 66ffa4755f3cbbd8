//! The objects that running applies of Kustomizations and HelmReleases are about to create, and
//! the changes that they hold back for other owners.

use std::{collections::BTreeMap, sync::Mutex};

use kogge_model::{ObjectKey, locks};
use kogge_sync::inventory::Id;
use serde_json::Value;

type ByOwner<T> = Mutex<BTreeMap<ObjectKey, BTreeMap<ObjectKey, T>>>;

#[derive(Default)]
pub struct Creations {
    /// The fingerprint of each object that is new or has no owner.
    reserved: ByOwner<String>,
    /// The manifest of each changed object.
    held: ByOwner<Value>,
}

impl Creations {
    /// Replaces the reservations of an owner. It reads `objects` under its lock. The error has an
    /// object, and the other owner that has reserved it with another fingerprint. `counts` selects
    /// the owners that write to the same server.
    pub fn reserve(
        &self,
        me: &ObjectKey,
        objects: impl Iterator<Item = (ObjectKey, String)>,
        counts: impl Fn(&ObjectKey) -> bool,
    ) -> Result<(), Box<(ObjectKey, ObjectKey)>> {
        let mut all = locks::lock(&self.reserved);
        all.remove(me);
        let own: BTreeMap<_, _> = objects.collect();
        for (other, reserved) in &*all {
            let differs =
                |&(key, digest): &(_, &String)| reserved.get(key).is_some_and(|it| it != digest);
            if let Some((key, _)) = own.iter().find(differs).filter(|_| counts(other)) {
                return Err(Box::new((key.clone(), other.clone())));
            }
        }
        all.insert(me.clone(), own);
        Ok(())
    }

    /// Ends an owner's reservations. Call this when the cache has the created objects.
    pub fn release(&self, me: &ObjectKey) {
        locks::lock(&self.reserved).remove(me);
    }

    /// Replaces the manifests that an owner holds back, and drops those of deleted owners.
    pub fn hold(
        &self,
        me: &ObjectKey,
        manifests: BTreeMap<ObjectKey, Value>,
        exists: impl Fn(&ObjectKey) -> bool,
    ) {
        let mut all = locks::lock(&self.held);
        all.insert(me.clone(), manifests);
        all.retain(|owner, it| !it.is_empty() && exists(owner));
    }

    /// Drops the manifests that an owner holds back.
    pub fn withdraw(&self, me: &ObjectKey) {
        locks::lock(&self.held).remove(me);
    }

    /// The ids of the objects that the selected owners wait to write.
    pub fn awaited_ids(&self, counts: impl Fn(&ObjectKey) -> bool) -> Vec<String> {
        let all = locks::lock(&self.held);
        let manifests =
            all.iter().filter(|(owner, _)| counts(owner)).flat_map(|(_, held)| held.values());
        manifests.map(|it| Id::of(it).to_string()).collect()
    }

    pub fn held(&self, owner: &ObjectKey, key: &ObjectKey) -> Option<Value> {
        locks::lock(&self.held).get(owner)?.get(key).cloned()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_equal_objects_are_created_at_the_same_time() {
        let creations = Creations::default();
        let key = |kind| ObjectKey::new("", kind, "infra", "a");
        let reserve = |owner, hash: &str| {
            creations.reserve(&key(owner), [(key("Secret"), hash.to_owned())].into_iter(), |_| true)
        };
        assert_eq!(reserve("Kustomization", "1"), Ok(()));
        assert_eq!(reserve("HelmRelease", "2"), Err((key("Secret"), key("Kustomization")).into()));
        creations.release(&key("Kustomization"));
        assert_eq!((reserve("HelmRelease", "2"), reserve("Kustomization", "2")), (Ok(()), Ok(())));
    }
}
