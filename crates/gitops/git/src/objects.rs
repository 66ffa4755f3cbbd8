//! Writes trees into a store, and copies them from one store to another.
//!
//! A tree is written after its entries. A store that has a tree therefore has all of its files.

use std::collections::BTreeMap;

use gix::ObjectId;
use gix::objs::Write as _;
use gix::objs::tree::EntryKind;

use crate::error::Source;
use crate::space::{Quota, charge, on_disk};

/// The deepest nesting of directories that is copied.
const MAX_DEPTH: usize = 200;

/// A path from the root, with the kind and the id of its object.
pub(crate) type Entry = (String, EntryKind, ObjectId);

/// Writes `base` with `entries` added or replaced. Without `base` the tree has only `entries`.
pub(crate) fn write_tree(
    store: &gix::Repository,
    base: Option<ObjectId>,
    entries: impl IntoIterator<Item = Entry>,
) -> Result<ObjectId, Source> {
    let base = base.unwrap_or_else(|| ObjectId::empty_tree(store.object_hash()));
    let mut editor = store.edit_tree(base)?;
    for (path, kind, id) in entries {
        editor.upsert(path.as_str(), kind, id)?;
    }
    Ok(editor.write()?.detach())
}

/// No tree may contain `.git`.
pub(crate) fn is_storable(path: &str) -> bool {
    !path.split('/').any(|it| it.eq_ignore_ascii_case(".git"))
}

/// Writes a tree of the storable files, given by path.
pub(crate) fn write_files(
    store: &gix::Repository,
    files: &BTreeMap<String, Vec<u8>>,
) -> Result<ObjectId, Source> {
    let mut entries = Vec::new();
    for (path, content) in files {
        if is_storable(path) {
            entries.push((path.clone(), EntryKind::Blob, store.write_blob(content)?.detach()));
        }
    }
    write_tree(store, None, entries)
}

/// Copies an object unless `to` has it, and a tree with all of its files. The copies are charged to
/// `quota`, since they may be far larger than the deltas of a pack.
pub(crate) fn copy(
    from: &gix::Repository,
    to: &gix::Repository,
    id: ObjectId,
    quota: Option<&dyn Quota>,
) -> Result<(), Source> {
    copy_at(from, to, id, quota, 0)
}

fn copy_at(
    from: &gix::Repository,
    to: &gix::Repository,
    id: ObjectId,
    quota: Option<&dyn Quota>,
    depth: usize,
) -> Result<(), Source> {
    if to.has_object(id) {
        return Ok(());
    }
    if depth > MAX_DEPTH {
        return Err(format!("it has more than {MAX_DEPTH} levels of directories").into());
    }
    let object = from.find_object(id)?;
    if object.kind.is_tree() {
        for entry in from.find_tree(id)?.iter() {
            let entry = entry?;
            if !entry.mode().is_commit() {
                copy_at(from, to, entry.object_id(), quota, depth + 1)?;
            }
        }
    }
    to.objects.write_buf(object.kind, &object.data)?;
    let name = id.to_string();
    let file = to.git_dir().join("objects").join(&name[..2]).join(&name[2..]);
    // Only the compressed size counts. An object that does not fit must not stay.
    let charged = charge(quota, file.metadata().map_or(0, |it| on_disk(it.len())));
    Ok(charged.inspect_err(|_| drop(std::fs::remove_file(&file)))?)
}
