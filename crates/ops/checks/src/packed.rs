//! The objects of one kind, compressed until a rule reads them.
//!
//! A pod needs about ten times the size of its JSON as a [`Value`], and a small part of it when it
//! is compressed with its siblings.

use std::sync::{Arc, OnceLock};

use serde::Serialize;
use serde_json::Value;
use zlib_rs::{DeflateConfig, InflateConfig, ReturnCode};

use crate::head::Head;
use crate::object::{Object, Text};
use crate::replicas::are_alike;

/// Pages up to this size stay uncompressed. The compressor's start costs more than their transfer.
const PLAIN_BYTES: usize = 4 << 10;

/// One page of a list, compressed. Clones share the bytes.
///
/// An object has two lines of JSON. The first has its [`Head`], and whether it is like the last calm
/// pod before it. The second has the object.
#[derive(Debug, Clone)]
pub struct Packed {
    bytes: Arc<[u8]>,
    json_bytes: usize,
}

impl Packed {
    /// Packs trimmed objects that were parsed from JSON.
    pub fn of(objects: &[Value]) -> Self {
        let mut json = Vec::new();
        let mut last_calm = None;
        for object in objects {
            let head = Head::of(object);
            let earlier = head.is_calm.then(|| last_calm.replace(object)).flatten();
            push_line(&mut json, &(head, earlier.is_some_and(|it| are_alike(it, object))));
            push_line(&mut json, object);
        }
        if json.len() <= PLAIN_BYTES {
            return Self { json_bytes: json.len(), bytes: json.into() };
        }
        let mut buffer = vec![0; zlib_rs::compress_bound(json.len())];
        let (bytes, code) =
            zlib_rs::compress_slice(&mut buffer, &json, DeflateConfig::best_speed());
        assert_eq!(code, ReturnCode::Ok, "compress_bound leaves enough space");
        Self { bytes: Arc::from(&*bytes), json_bytes: json.len() }
    }

    fn unpack(&self) -> Vec<Object> {
        let mut json = vec![0; self.json_bytes];
        if self.json_bytes <= PLAIN_BYTES {
            json.copy_from_slice(&self.bytes);
        } else {
            zlib_rs::decompress_slice(&mut json, &self.bytes, InflateConfig::default());
        }
        let page = Arc::new(String::from_utf8(json).expect("`of` has written JSON"));
        let mut objects = Vec::new();
        let mut lines = page.split('\n');
        let mut end = 0;
        let mut first_calm = 0;
        while let (Some(head), Some(object)) = (lines.next(), lines.next()) {
            let start = end + head.len() + 1;
            end = start + object.len() + 1;
            let (head, is_alike): (Head, bool) =
                serde_json::from_str(head).expect("`of` has written this head");
            if head.is_calm && !is_alike {
                first_calm = start;
            }
            let first_alike = if is_alike { first_calm } else { start };
            let text = Text { page: page.clone(), range: start..end, first_alike };
            objects.push(Object::unparsed(head, text));
        }
        objects
    }
}

fn push_line(json: &mut Vec<u8>, value: &impl Serialize) {
    serde_json::to_writer(&mut *json, value).expect("all keys are strings");
    json.push(b'\n');
}

/// The objects of one kind.
#[derive(Debug, Clone, Default)]
pub(crate) struct List {
    pages: Vec<Packed>,
    sorted: OnceLock<Vec<Object>>,
}

impl List {
    pub fn packed(pages: Vec<Packed>) -> Self {
        Self { pages, sorted: OnceLock::new() }
    }

    pub fn is_packed(&self) -> bool {
        !self.pages.is_empty() && self.sorted.get().is_none()
    }

    /// Returns the objects, sorted by namespace and name. They stay unpacked.
    pub fn objects(&self) -> &[Object] {
        self.sorted.get_or_init(|| sorted(self.unpack()))
    }

    /// Visits the objects in any order. Packed ones stay packed.
    pub fn visit(&self, visit: &mut dyn FnMut(&Object)) {
        match self.sorted.get() {
            Some(objects) => objects.iter().for_each(visit),
            None => self.pages.iter().flat_map(Packed::unpack).for_each(|it| visit(&it)),
        }
    }

    pub fn extend(&mut self, more: Vec<Object>) {
        let mut objects = self.sorted.take().unwrap_or_else(|| self.unpack());
        objects.extend(more);
        *self = Self { pages: Vec::new(), sorted: sorted(objects).into() };
    }

    fn unpack(&self) -> Vec<Object> {
        self.pages.iter().flat_map(Packed::unpack).collect()
    }
}

fn sorted(mut objects: Vec<Object>) -> Vec<Object> {
    objects.sort_by(|a, b| (a.namespace(), a.name()).cmp(&(b.namespace(), b.name())));
    objects
}

#[cfg(test)]
mod tests {
    use std::borrow::Cow;

    use serde_json::json;

    use super::*;
    use crate::{Cluster, Target, kinds::POD};

    fn pod(name: &str) -> Value {
        json!({"apiVersion": "v1", "kind": "Pod", "metadata": {"name": name}})
    }

    fn names(cluster: &Cluster) -> Vec<&str> {
        cluster.all(POD).iter().map(Object::name).collect()
    }

    #[test]
    fn a_scratch_copy_leaves_the_cluster_packed() {
        let mut cluster = Cluster::new("eu", Target::Cluster);
        cluster.set_pages(POD, [&[pod("c")][..], &[], &[pod("a")]].map(Packed::of).into());
        assert_eq!(names(&cluster.scratch()), ["a", "c"]);
        assert!(matches!(cluster.scratch(), Cow::Owned(_)));
        cluster.extend([pod("b").into()]);
        assert_eq!(names(&cluster), ["a", "b", "c"]);
        assert!(matches!(cluster.scratch(), Cow::Borrowed(_)));
    }
}
