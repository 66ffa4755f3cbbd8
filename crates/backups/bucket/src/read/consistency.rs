//! Compares the objects of a tarball with their paths and with the resource list.

use std::collections::BTreeMap;

use kogge_model::terminal::printable;
use serde::Deserialize;

use super::objects::{Entry, Objects};
use crate::{
    entry_path::{EntryPath, group_and_version},
    error::Result,
};

/// The number of objects that a finding names.
const EXAMPLES: usize = 5;

/// The objects with one kind of fault.
#[derive(Default)]
pub(super) struct Finding {
    count: usize,
    examples: Vec<String>,
}

impl Finding {
    fn add(&mut self, object: &str) {
        self.count += 1;
        self.examples.extend((self.count <= EXAMPLES).then(|| printable(object)));
    }

    /// `None` if no object has the fault.
    pub fn sentence(&self, title: &str) -> Option<String> {
        let more = if self.count > EXAMPLES { ", ..." } else { "" };
        (self.count > 0)
            .then(|| format!("{title} ({}): {}{more}", self.count, self.examples.join(", ")))
    }
}

/// Velero's resource list, without API versions.
pub(super) struct ResourceList {
    /// The number of lines. Velero has one for each saved version of an object.
    pub lines: usize,
    /// By group and kind: the names, each with whether the tarball has the object.
    names: BTreeMap<(String, String), BTreeMap<Box<str>, bool>>,
}

impl ResourceList {
    pub fn parse(json: &[u8]) -> Option<Self> {
        let mut list = Self { lines: 0, names: BTreeMap::new() };
        for (key, names) in serde_json::from_slice::<BTreeMap<String, Vec<Box<str>>>>(json).ok()? {
            let (api_version, kind) = key.rsplit_once('/')?;
            let key = (group_and_version(api_version).0.to_owned(), kind.to_owned());
            list.lines += names.len();
            list.names.entry(key).or_default().extend(names.into_iter().map(|it| (it, false)));
        }
        Some(list)
    }

    /// Returns false if the list lacks the object.
    fn mark(&mut self, group: &str, kind: String, name: &str) -> bool {
        let names = self.names.get_mut(&(group.to_owned(), kind));
        names.and_then(|it| it.get_mut(name)).map(|is_saved| *is_saved = true).is_some()
    }
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct Object {
    api_version: String,
    kind: String,
    metadata: Metadata,
}

#[derive(Deserialize)]
struct Metadata {
    name: String,
    namespace: Option<String>,
}

#[derive(Default)]
pub(super) struct Findings {
    pub unparsable: Finding,
    pub misplaced: Finding,
    pub conflicting: Finding,
    pub unlisted: Finding,
    pub missing: Finding,
}

impl Findings {
    pub fn of(objects: &Objects, mut list: Option<ResourceList>) -> Result<Self> {
        let mut findings = Self::default();
        for resource in objects.resources() {
            let others = objects.other_versions(resource).flat_map(|(_, entries)| entries);
            for entry in objects.entries(resource).iter().chain(others) {
                findings.check(resource, entry, &objects.read(entry)?, list.as_mut());
            }
        }
        for object in &objects.conflicts {
            findings.conflicting.add(object);
        }
        for ((_, kind), names) in list.iter().flat_map(|it| &it.names) {
            for (name, _) in names.iter().filter(|(_, is_saved)| !**is_saved) {
                findings.missing.add(&format!("{kind} {name}"));
            }
        }
        Ok(findings)
    }

    fn check(
        &mut self,
        resource: &str,
        entry: &Entry,
        json: &[u8],
        list: Option<&mut ResourceList>,
    ) {
        let namespace = entry.namespace();
        let name = entry.name();
        let listed = EntryPath { resource, other_version: "", namespace, name }.listed_name();
        let title = format!("{resource} {listed}");
        // The parser's message could quote a value, so no finding contains it.
        let Ok(Object { api_version, kind, metadata }) = serde_json::from_slice(json) else {
            return self.unparsable.add(&title);
        };
        let group = resource.split_once('.').map_or("", |(_, group)| group);
        let own_namespace = metadata.namespace.unwrap_or_default();
        let own = (group_and_version(&api_version).0, &*own_namespace, &*metadata.name);
        if own != (group, namespace, name) {
            self.misplaced.add(&title);
        }
        if list.is_some_and(|it| !it.mark(group, kind, &listed)) {
            self.unlisted.add(&title);
        }
    }
}
