//! Builds the entries of a tarball, and the resource list that describes them.

use std::{
    collections::{BTreeMap, BTreeSet},
    mem,
};

use jiff::Timestamp;
use tar::{Builder, EntryType, Header};

use crate::{
    entry_path::{
        EntryPath, FORMAT_VERSION, LARGEST_ENTRY, LONGEST_PATH, VERSION_FILE, group_and_version,
    },
    error::{Error, Result},
    gzip::IN_MEMORY,
};

/// The place of an object in a backup.
#[derive(Clone, Copy, Debug)]
pub struct Item<'a> {
    /// With its group, such as `deployments.apps` or `pods`.
    pub resource: &'a str,
    pub api_version: &'a str,
    pub kind: &'a str,
    /// Empty for an object without a namespace.
    pub namespace: &'a str,
    pub name: &'a str,
}

pub(super) struct Tarball {
    builder: Builder<Vec<u8>>,
    modified: u64,
    /// Names by `API_VERSION/KIND`.
    list: BTreeMap<String, BTreeSet<Box<str>>>,
}

impl Tarball {
    pub fn new(now: Timestamp) -> Self {
        let modified = now.as_second().try_into().unwrap_or(0);
        let mut tarball =
            Self { builder: Builder::new(Vec::new()), modified, list: BTreeMap::new() };
        tarball.append(VERSION_FILE, format!("{FORMAT_VERSION}\n").as_bytes());
        tarball
    }

    /// Returns false if the tarball has the object already.
    pub fn add(&mut self, item: &Item<'_>, json: &[u8]) -> Result<bool> {
        let Item { resource, api_version, kind, namespace, name } = *item;
        let path = EntryPath { resource, other_version: "", namespace, name };
        let listed = path.listed_name();
        let (_, version) = group_and_version(api_version);
        let paths = path.both(version);
        let is_valid = [resource, version, name].into_iter().all(is_segment)
            && (namespace.is_empty() || is_segment(namespace))
            && paths.iter().all(|it| it.len() <= LONGEST_PATH);
        if !is_valid {
            let reason = "its name cannot be a path in a tarball";
            return Err(Error::invalid(format!("{resource} {listed}"), reason));
        } else if json.len() as u64 > LARGEST_ENTRY {
            let reason = format!("it has more than {} MiB", LARGEST_ENTRY >> 20);
            return Err(Error::too_large(format!("{resource} {listed}"), reason));
        }
        let names = self.list.entry(format!("{api_version}/{kind}")).or_default();
        let is_new = names.insert(listed.into());
        for path in paths.iter().filter(|_| is_new) {
            self.append(path, json);
        }
        Ok(is_new)
    }

    fn append(&mut self, path: &str, content: &[u8]) {
        let mut header = Header::new_gnu();
        header.set_entry_type(EntryType::Regular);
        header.set_size(content.len() as u64);
        header.set_mode(0o600);
        header.set_uid(0);
        header.set_gid(0);
        header.set_mtime(self.modified);
        self.builder.append_data(&mut header, path, content).expect("the path was checked");
    }

    pub fn count(&self) -> usize {
        self.list.values().map(BTreeSet::len).sum()
    }

    /// The number of bytes that [`Tarball::take`] would return.
    pub fn buffered(&self) -> usize {
        self.builder.get_ref().len()
    }

    pub fn take(&mut self) -> Vec<u8> {
        mem::take(self.builder.get_mut())
    }

    /// Appends the end of the archive.
    pub fn end(&mut self) {
        self.builder.finish().expect(IN_MEMORY);
    }

    pub fn resource_list(&self) -> Vec<u8> {
        serde_json::to_vec(&self.list).expect(IN_MEMORY)
    }
}

fn is_segment(text: &str) -> bool {
    !matches!(text, "" | "." | "..") && !text.contains(['/', '\0'])
}
