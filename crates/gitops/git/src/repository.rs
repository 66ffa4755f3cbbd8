//! The local cache of one source.
//!
//! It is a bare repository that can be deleted at any time. Objects of a repository on this machine
//! are not copied but read through `objects/info/alternates`, as after `git clone --shared`.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::path::{Path, PathBuf};
use std::sync::{Mutex, MutexGuard};

use gix::ObjectId;
use kogge_model::locks;

use crate::error::{FetchError, TreeError};
use crate::objects::{copy, write_files};
use crate::origin::{self, Origin, Source};
use crate::reference::{Reference, RemoteReference, Revision, Wanted};
use crate::remote::Remote;
use crate::space::{Quota, space_of};
use crate::store::Store;
use crate::tree::Tree;

/// The number of attempts to fetch a branch that moves between its listing and its fetch.
const ATTEMPTS: usize = 3;

/// The number of revisions after which a store is replaced.
const MAX_REVISIONS: usize = 50;

const SUBMODULES: &str = "submodules";

/// The local cache of one source. Share it in an `Arc`: fetches run one at a time, and reads never
/// wait for them.
#[derive(Debug)]
pub struct Repository {
    directory: PathBuf,
    store: Mutex<Store>,
    kept: Mutex<Kept>,
    /// Locked while the store is written.
    writing: Mutex<()>,
}

/// The trees that the next store gets as well.
#[derive(Debug, Default)]
struct Kept {
    in_use: Option<ObjectId>,
    /// The newest tree, which its source may not have published yet.
    newest: Option<ObjectId>,
    /// Older trees that readers have asked for since this store was made.
    pinned: BTreeSet<ObjectId>,
}

/// The bytes that a smaller copy of a store may still take.
#[derive(Debug)]
struct Space(Mutex<u64>);

impl Quota for Space {
    fn charge(&self, bytes: u64) -> Result<(), String> {
        let mut left = locks::lock(&self.0);
        *left = left.checked_sub(bytes).ok_or("the copy is not smaller")?;
        Ok(())
    }
}

/// The description of a commit.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Commit {
    /// The first line of the message.
    pub subject: String,
    /// The author's name, without the email address.
    pub author: String,
}

impl Repository {
    /// Opens the store in `cache_dir`. Creates a new one if it is missing or unreadable.
    pub fn open_or_init(cache_dir: &Path) -> Result<Self, FetchError> {
        Ok(Self {
            directory: cache_dir.to_owned(),
            store: Mutex::new(Store::newest(cache_dir)?),
            kept: Mutex::default(),
            writing: Mutex::new(()),
        })
    }

    /// Whether the store is still on disk.
    pub fn exists(&self) -> bool {
        locks::lock(&self.store).path.exists()
    }

    /// Finds the current commit of `reference` at `remote`, and fetches it if the store lacks it.
    ///
    /// If nothing has changed, this only lists references. For a commit in the store it makes no
    /// request at all. Commits that were fetched long ago may be missing from the store afterwards.
    pub fn fetch(&self, remote: &Remote, reference: &Reference) -> Result<Revision, FetchError> {
        match self.fetch_wanted(remote, &reference.wanted()?) {
            Err(FetchError::ReferenceMissing { .. })
                if reference.tag.is_some() && reference.tag == reference.branch =>
            {
                self.fetch(remote, &Reference { tag: None, ..reference.clone() })
            }
            fetched => fetched,
        }
    }

    pub(crate) fn fetch_wanted(
        &self,
        remote: &Remote,
        wanted: &Wanted,
    ) -> Result<Revision, FetchError> {
        let _one_at_a_time = self.start_writing();
        let origin = origin::open(remote)?;
        let store = self.store().reading_through(origin.objects().as_deref())?;
        *locks::lock(&self.store) = store.clone();
        if store.revisions() <= MAX_REVISIONS {
            return find(origin.as_ref(), &store, wanted, remote);
        }
        let next = self.next_store()?.reading_through(origin.objects().as_deref())?;
        let revision = find(origin.as_ref(), &next, wanted, remote)?;
        self.replace_store(next, remote.quota.as_deref())?;
        Ok(revision)
    }

    /// Stores files, given by their path, as a tree. `name` describes them in errors.
    pub fn import(
        &self,
        files: &BTreeMap<String, Vec<u8>>,
        name: &str,
    ) -> Result<Tree, FetchError> {
        self.write_with(name, |store| write_files(store, files))
    }

    /// Copies the tree with this [`Tree::digest`] from another cache, and sends no request. The
    /// description of `commit` is copied too, if that cache has it.
    pub fn copy_from(
        &self,
        other: &Self,
        digest: &str,
        commit: Option<&str>,
        quota: Option<&dyn Quota>,
    ) -> Result<Tree, FetchError> {
        let source = other.store();
        let from = source.repository.to_thread_local();
        self.write_with(digest, |to| {
            let tree = id_of(digest).ok_or("the digest names no tree")?;
            copy(&from, to, tree, quota)?;
            let commit = commit.and_then(|it| ObjectId::from_hex(it.as_bytes()).ok());
            if let Some(commit) = commit.filter(|it| from.has_object(it)) {
                copy(&from, to, commit, quota)?;
            }
            Ok(tree)
        })
    }

    /// Makes the tree that `write` stores the newest revision.
    pub(crate) fn write_with(
        &self,
        name: &str,
        write: impl FnOnce(&gix::Repository) -> Result<ObjectId, crate::error::Source>,
    ) -> Result<Tree, FetchError> {
        let _one_at_a_time = self.start_writing();
        if self.store().revisions() > MAX_REVISIONS {
            self.replace_store(self.next_store()?, None)?;
        }
        let store = self.store();
        let id = write(&store.repository.to_thread_local()).map_err(|error| store.error(error))?;
        store.record(id)?;
        self.made(id);
        Ok(Tree::root(&store, id, name.to_owned()))
    }

    /// The directory `path` of a fetched commit. `""`, `.` and `./` are the root.
    pub fn tree(&self, commit: &str, path: &str) -> Result<Tree, TreeError> {
        Tree::of_commit(&self.store(), commit)?.at(path)
    }

    /// The tree with this [`Tree::digest`], if the store has it. `name` describes it in errors.
    pub fn root(&self, digest: &str, name: &str) -> Option<Tree> {
        let id = id_of(digest)?;
        let store = self.store();
        let is_stored = store.repository.to_thread_local().find_tree(id).is_ok();
        is_stored.then(|| Tree::root(&store, id, name.to_owned()))
    }

    /// Keeps the tree with this [`Tree::digest`] readable, however many revisions follow.
    pub fn keep(&self, digest: &str) {
        locks::lock(&self.kept).in_use = id_of(digest);
    }

    /// Carries a tree over into the next store. A reader that needs it for longer asks again.
    pub fn pin(&self, digest: &str) {
        locks::lock(&self.kept).pinned.extend(id_of(digest));
    }

    pub(crate) fn made(&self, tree: ObjectId) {
        locks::lock(&self.kept).newest = Some(tree);
    }

    pub fn directory(&self) -> &Path {
        &self.directory
    }

    /// Describes a fetched commit. `None` if it is missing or unreadable.
    pub fn commit(&self, id: &str) -> Option<Commit> {
        let store = self.store().repository.to_thread_local();
        let commit = store.find_commit(ObjectId::from_hex(id.as_bytes()).ok()?).ok()?;
        let message = commit.message_raw().ok()?.to_string();
        let subject = message.trim().lines().next().unwrap_or_default().to_owned();
        Some(Commit { subject, author: commit.author().ok()?.name.to_string() })
    }

    /// The first parent of a fetched commit. A fetch gets only the newest commit, so the store may
    /// lack that parent.
    pub fn parent(&self, id: &str) -> Option<String> {
        let store = self.store().repository.to_thread_local();
        let commit = store.find_commit(ObjectId::from_hex(id.as_bytes()).ok()?).ok()?;
        commit.parent_ids().next().map(|it| it.to_string())
    }

    /// The cache of a submodule.
    pub(crate) fn submodule(&self, url: &str) -> Result<Self, FetchError> {
        Self::open_or_init(&self.submodule_path(url))
    }

    /// Removes the caches of all other submodules. The next call removes those for which this fails.
    pub(crate) fn retain_submodules(&self, urls: &[String]) {
        let kept: Vec<PathBuf> = urls.iter().map(|it| self.submodule_path(it)).collect();
        let all = fs::read_dir(self.directory.join(SUBMODULES)).into_iter().flatten().flatten();
        for path in all.map(|it| it.path()).filter(|it| !kept.contains(it)) {
            drop(fs::remove_dir_all(path));
        }
    }

    fn submodule_path(&self, url: &str) -> PathBuf {
        self.directory.join(SUBMODULES).join(kogge_fetch::digest(url.as_bytes()).replace(':', "-"))
    }

    /// Drops all revisions but the kept one, the newest one and the last fetched commit. Sends no
    /// request. Returns false if that frees no space, or if the store is being written.
    pub fn shrink(&self) -> bool {
        let Ok(_one_at_a_time) = self.writing.try_lock() else { return false };
        let old = self.store();
        let replace = || -> Result<(), FetchError> {
            let next = self.next_store()?;
            let space = Space(space_of(&old.path).into());
            old.copy_fetched(&next, Some(&space)).map_err(|it| next.error(it))?;
            self.replace_store(next, Some(&space))?;
            self.retain_submodules(&[]);
            Ok(())
        };
        old.revisions() > 1 && replace().is_ok()
    }

    pub(crate) fn start_writing(&self) -> MutexGuard<'_, ()> {
        locks::lock(&self.writing)
    }

    pub(crate) fn store(&self) -> Store {
        locks::lock(&self.store).clone()
    }

    fn next_store(&self) -> Result<Store, FetchError> {
        Store::init(&self.directory, self.store().generation + 1)
    }

    /// Copies the kept trees into `next`, and makes it the current store.
    fn replace_store(&self, next: Store, quota: Option<&dyn Quota>) -> Result<(), FetchError> {
        let old = self.store();
        let mut kept = locks::lock(&self.kept);
        let in_use = kept.in_use;
        let newest = kept.newest;
        let pinned = std::mem::take(&mut kept.pinned);
        drop(kept);
        let from = old.repository.to_thread_local();
        let to = next.repository.to_thread_local();
        for tree in in_use.into_iter().chain(newest).filter(|it| from.has_object(it)) {
            copy(&from, &to, tree, quota).map_err(|it| next.error(it))?;
            next.record(tree)?;
        }
        for tree in pinned.into_iter().filter(|it| from.has_object(it)) {
            copy(&from, &to, tree, quota).map_err(|it| next.error(it))?;
        }
        next.set_current(true);
        old.set_current(false);
        *locks::lock(&self.store) = next;
        Ok(())
    }
}

fn id_of(digest: &str) -> Option<ObjectId> {
    ObjectId::from_hex(digest.strip_prefix("sha1:")?.as_bytes()).ok()
}

/// Finds the wanted commit and fetches it into `store`.
fn find(
    origin: &dyn Origin,
    store: &Store,
    wanted: &Wanted,
    remote: &Remote,
) -> Result<Revision, FetchError> {
    let store = store.repository.to_thread_local();
    let Wanted::Commit { id, branch } = wanted else {
        return follow(origin, &store, wanted, remote);
    };
    if !has(&store, *id) {
        fetch_commit(origin, &store, *id, branch.as_deref(), remote)?;
    }
    Ok(Revision::new(branch.as_deref(), *id))
}

/// Finds and fetches the current commit of a reference. Lists the references again if a branch
/// moves meanwhile.
fn follow(
    origin: &dyn Origin,
    store: &gix::Repository,
    wanted: &Wanted,
    remote: &Remote,
) -> Result<Revision, FetchError> {
    for _ in 0..ATTEMPTS {
        let references = origin.references(store, wanted.prefix())?;
        let mut found = Vec::new();
        for (RemoteReference { name, commit, tag }, label) in
            wanted.choose(&references, &remote.redacted())?
        {
            let is_stored = || has(store, *commit) && tag.is_none_or(|it| store.has_object(it));
            if !is_stored() {
                origin.fetch_objects(store, &Source::Reference(name))?;
            }
            if is_stored() {
                let time = store.find_commit(*commit).and_then(|it| it.time());
                found.push((time.map_or(0, |it| it.seconds), label, *commit, *tag));
            }
        }
        if let Some((_, label, commit, tag)) = found.into_iter().max() {
            let tag = tag.map(|it| it.to_string());
            return Ok(Revision { tag, ..Revision::new(Some(&label), commit) });
        }
    }
    let source = "the reference does not name a commit, or moves faster than it can be fetched";
    Err(FetchError::Protocol { url: remote.redacted(), source: source.into() })
}

/// Fetches a commit by its hash, which most servers allow, or else with the whole history of its
/// branch.
fn fetch_commit(
    origin: &dyn Origin,
    store: &gix::Repository,
    id: ObjectId,
    branch: Option<&str>,
    remote: &Remote,
) -> Result<(), FetchError> {
    match origin.fetch_objects(store, &Source::Commit(id)) {
        Ok(()) if has(store, id) => return Ok(()),
        Ok(()) | Err(FetchError::Protocol { .. }) => {}
        Err(error) => return Err(error),
    }
    if let Some(branch) = branch {
        let wanted = Reference::branch(branch).wanted()?;
        let references = origin.references(store, wanted.prefix())?;
        for (found, _) in wanted.choose(&references, &remote.redacted())? {
            origin.fetch_objects(store, &Source::History(&found.name))?;
        }
    }
    if has(store, id) {
        return Ok(());
    }
    let wanted = match branch {
        Some(branch) => format!("commit {id} on branch {branch}"),
        None => format!("commit {id}, or serves no commits by hash; set its branch as well"),
    };
    Err(FetchError::ReferenceMissing { url: remote.redacted(), wanted, existing: Vec::new() })
}

fn has(store: &gix::Repository, id: ObjectId) -> bool {
    store.find_commit(id).is_ok_and(|commit| commit.tree_id().is_ok_and(|it| store.has_object(it)))
}
