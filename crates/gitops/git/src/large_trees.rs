//! Keeps the last large directories in memory. A directory with a thousand applications lies on the
//! path to each of their files.

use std::{
    collections::{BTreeMap, VecDeque},
    ops::RangeInclusive,
    path::PathBuf,
    sync::{Arc, Mutex},
};

use gix::{ObjectId, objs::tree::EntryKind};
use kogge_model::locks;

/// The bytes of the trees that are kept. An entry has about 40.
const SIZES: RangeInclusive<usize> = (4 << 10)..=(512 << 10);
const MOST_TREES: usize = 8;

type Child = (EntryKind, ObjectId);
type Children = Arc<BTreeMap<Vec<u8>, Child>>;

/// Each tree is kept with its store, so that no repository reads the tree of another.
static KEPT: Mutex<VecDeque<(ObjectId, PathBuf, Children)>> = Mutex::new(VecDeque::new());

/// Returns an entry of a tree.
pub(crate) fn child(store: &gix::Repository, id: ObjectId, name: &str) -> Option<Child> {
    let is_wanted = |(tree, directory, _): &&(ObjectId, PathBuf, Children)| {
        *tree == id && *directory == store.git_dir()
    };
    if let Some((_, _, children)) = locks::lock(&KEPT).iter().find(is_wanted) {
        return children.get(name.as_bytes()).copied();
    }
    let tree = store.find_tree(id).ok()?;
    if SIZES.contains(&tree.data.len()) {
        let mut children = BTreeMap::new();
        for entry in tree.iter().map_while(Result::ok) {
            let child = (entry.mode().kind(), entry.object_id());
            children.entry(entry.filename().to_vec()).or_insert(child);
        }
        let mut kept = locks::lock(&KEPT);
        kept.truncate(MOST_TREES - 1);
        kept.push_front((id, store.git_dir().to_owned(), children.into()));
    }
    let entry = tree.find_entry(name)?;
    Some((entry.mode().kind(), entry.object_id()))
}
