//! A value that many objects have in common, with one copy in memory.

use std::{
    any::Any,
    collections::BTreeMap,
    fmt,
    hash::{BuildHasher as _, BuildHasherDefault, DefaultHasher, Hash},
    ops::Deref,
    sync::{Arc, Mutex, Weak},
};

use serde::{Deserialize, Deserializer, Serialize};

use crate::locks;

/// The values in use, by their hash.
static KNOWN: Mutex<BTreeMap<u64, Weak<dyn Any + Send + Sync>>> = Mutex::new(BTreeMap::new());

/// Equal values share their memory, so clones and comparisons are cheap. It prints and serializes
/// as the value itself.
#[derive(Clone, Default, PartialEq, Eq, Serialize)]
pub struct Interned<T: Eq>(Arc<T>);

impl<T: Eq + Hash + Send + Sync + 'static> From<T> for Interned<T> {
    fn from(value: T) -> Self {
        let hash = BuildHasherDefault::<DefaultHasher>::default().hash_one(&value);
        let mut known = locks::lock(&KNOWN);
        let found = known.get(&hash).and_then(|it| it.upgrade()?.downcast::<T>().ok());
        if let Some(found) = found.filter(|it| **it == value) {
            return Self(found);
        }
        let value = Arc::new(value);
        known.retain(|_, it| it.strong_count() > 0);
        known.insert(hash, Arc::downgrade(&value) as Weak<_>);
        Self(value)
    }
}

impl<T: Eq> Deref for Interned<T> {
    type Target = T;

    fn deref(&self) -> &T {
        &self.0
    }
}

impl<T: Eq + fmt::Debug> fmt::Debug for Interned<T> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.fmt(f)
    }
}

impl<'de, T: Eq + Hash + Send + Sync + Deserialize<'de> + 'static> Deserialize<'de>
    for Interned<T>
{
    fn deserialize<D: Deserializer<'de>>(input: D) -> Result<Self, D::Error> {
        T::deserialize(input).map(Self::from)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn equal_values_share_their_memory() {
        let read = |text| serde_json::from_str::<Interned<Vec<u8>>>(text).unwrap();
        let [one, same, other] = ["[1]", "[ 1 ]", "[2]"].map(read);
        assert!(Arc::ptr_eq(&one.0, &same.0));
        assert_eq!(serde_json::to_string(&other).unwrap(), format!("{:?}", [2]));
    }
}
