//! The local cache of one remote.
//!
//! It is a bare repository that can be deleted at any time. Objects of a repository on this machine
//! are not copied but read through `objects/info/alternates`, as after `git clone --shared`.

use std::fs;
use std::path::{Path, PathBuf};
use std::sync::Mutex;

use gix::{ObjectId, ThreadSafeRepository};
use kogge_model::locks;

use crate::error::{FetchError, TreeError};
use crate::origin::{self, Origin, Source};
use crate::reference::{Reference, RemoteReference, Revision, Wanted};
use crate::remote::Remote;
use crate::tree::Tree;

/// The number of attempts to fetch a branch that moves between its listing and its fetch.
const ATTEMPTS: usize = 3;

/// The number of packs after which a store is replaced. Every fetch adds a pack, and nothing
/// repacks them.
const MAX_PACKS: usize = 50;
/// The number of packs that gix can open at once, including those of a repository that is read in
/// place.
const SLOTS: u16 = 2048;

/// The local cache of one remote. Share it in an `Arc`: fetches run one at a time, and reads never
/// wait for them.
#[derive(Debug)]
pub struct Repository {
    directory: PathBuf,
    store: Mutex<Store>,
    /// Locked during a fetch.
    fetching: Mutex<()>,
}

/// The description of a commit.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Commit {
    /// The first line of the message.
    pub subject: String,
    /// The author's name, without the email address.
    pub author: String,
}

/// A bare repository, `<generation>.git` in the cache directory.
#[derive(Debug, Clone)]
struct Store {
    generation: u32,
    path: PathBuf,
    repository: ThreadSafeRepository,
}

impl Repository {
    /// Opens the store in `cache_dir`. Creates a new one if it is missing or unreadable.
    pub fn open_or_init(cache_dir: &Path) -> Result<Self, FetchError> {
        let mut generations = generations(cache_dir);
        let newest = generations.pop();
        let store = newest.and_then(|it| Store::open(cache_dir, it).ok());
        // Removes stores that an interrupted run left, and an unreadable one. Their objects can be
        // fetched again.
        let old = generations.into_iter().chain(newest.filter(|_| store.is_none()));
        for generation in old {
            let path = path_of(cache_dir, generation);
            fs::remove_dir_all(&path).map_err(|error| store_error(&path, error))?;
        }
        let store = match store {
            Some(store) => store,
            None => Store::init(cache_dir, newest.unwrap_or(1))?,
        };
        Ok(Self {
            directory: cache_dir.to_owned(),
            store: Mutex::new(store),
            fetching: Mutex::new(()),
        })
    }

    /// Finds the current commit of `reference` at `remote`, and fetches it if the store lacks it.
    ///
    /// If nothing has changed, this only lists references. For a commit in the store it makes no
    /// request at all. Commits that were fetched long ago may be missing from the store afterwards.
    pub fn fetch(&self, remote: &Remote, reference: &Reference) -> Result<Revision, FetchError> {
        let _one_at_a_time = locks::lock(&self.fetching);
        let wanted = reference.wanted()?;
        let origin = origin::open(remote)?;
        let store = self.store().reading_through(origin.objects().as_deref())?;
        self.use_store(store.clone());
        let revision = find(origin.as_ref(), &store, &wanted, remote)?;
        if store.packs() > MAX_PACKS {
            self.replace_store(&store, origin.as_ref(), &wanted, remote)?;
        }
        Ok(revision)
    }

    /// The directory `path` of a fetched commit. `""`, `.` and `./` are the root.
    pub fn tree(&self, commit: &str, path: &str) -> Result<Tree, TreeError> {
        Tree::open(self.store().repository, commit, path)
    }

    /// Describes a fetched commit. `None` if it is missing or unreadable.
    pub fn commit(&self, id: &str) -> Option<Commit> {
        let store = self.store().repository.to_thread_local();
        let commit = store.find_commit(ObjectId::from_hex(id.as_bytes()).ok()?).ok()?;
        let message = commit.message_raw().ok()?.to_string();
        let subject = message.trim().lines().next().unwrap_or_default().to_owned();
        Some(Commit { subject, author: commit.author().ok()?.name.to_string() })
    }

    fn store(&self) -> Store {
        locks::lock(&self.store).clone()
    }

    fn use_store(&self, store: Store) {
        *locks::lock(&self.store) = store;
    }

    /// Replaces the store by a new one with only the wanted commit. The old one stays until the
    /// next replacement, for trees that are still being read.
    fn replace_store(
        &self,
        old: &Store,
        origin: &dyn Origin,
        wanted: &Wanted,
        remote: &Remote,
    ) -> Result<(), FetchError> {
        let store = Store::init(&self.directory, old.generation + 1)?;
        find(origin, &store, wanted, remote)?;
        for generation in generations(&self.directory).into_iter().filter(|it| *it < old.generation)
        {
            let path = path_of(&self.directory, generation);
            fs::remove_dir_all(&path).map_err(|error| store_error(&path, error))?;
        }
        self.use_store(store);
        Ok(())
    }
}

impl Store {
    fn open(directory: &Path, generation: u32) -> Result<Self, FetchError> {
        let path = path_of(directory, generation);
        let repository = ThreadSafeRepository::open_opts(&path, options());
        let repository = repository.map_err(|error| store_error(&path, error))?;
        Ok(Self { generation, path, repository })
    }

    fn init(directory: &Path, generation: u32) -> Result<Self, FetchError> {
        let path = path_of(directory, generation);
        let failed = |error: std::io::Error| store_error(&path, error);
        if path.exists() {
            fs::remove_dir_all(&path).map_err(failed)?;
        }
        fs::create_dir_all(&path).map_err(failed)?;
        let bare = gix::create::Kind::Bare;
        ThreadSafeRepository::init_opts(&path, bare, gix::create::Options::default(), options())
            .map_err(|error| store_error(&path, error))?;
        Self::open(directory, generation)
    }

    /// The same store, which also reads the directory `objects` if there is one.
    fn reading_through(self, objects: Option<&Path>) -> Result<Self, FetchError> {
        let failed = |error: std::io::Error| store_error(&self.path, error);
        let file = self.path.join("objects/info/alternates");
        let wanted = objects.map(|it| format!("{}\n", it.display()));
        if wanted == fs::read_to_string(&file).ok() {
            return Ok(self);
        }
        match wanted {
            Some(text) => {
                fs::create_dir_all(self.path.join("objects/info")).map_err(failed)?;
                fs::write(&file, text).map_err(failed)?;
            }
            None => fs::remove_file(&file).map_err(failed)?,
        }
        let repository = ThreadSafeRepository::open_opts(&self.path, options());
        let repository = repository.map_err(|error| store_error(&self.path, error))?;
        Ok(Self { repository, ..self })
    }

    fn packs(&self) -> usize {
        fs::read_dir(self.path.join("objects/pack")).map_or(0, |it| {
            let is_pack =
                |path: &Path| path.extension().is_some_and(|extension| extension == "pack");
            it.flatten().filter(|entry| is_pack(&entry.path())).count()
        })
    }
}

fn path_of(directory: &Path, generation: u32) -> PathBuf {
    directory.join(format!("{generation}.git"))
}

/// The generations of the stores in `directory`, oldest first. Ignores other files.
fn generations(directory: &Path) -> Vec<u32> {
    let entries = fs::read_dir(directory).into_iter().flatten().flatten();
    let number = |it: fs::DirEntry| it.file_name().to_str()?.strip_suffix(".git")?.parse().ok();
    let mut found: Vec<u32> = entries.filter_map(number).collect();
    found.sort_unstable();
    found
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
        for (RemoteReference { name, commit }, label) in
            wanted.choose(&references, &remote.redacted())?
        {
            if !has(store, *commit) {
                origin.fetch_objects(store, &Source::Reference(name))?;
            }
            if has(store, *commit) {
                let time = store.find_commit(*commit).and_then(|it| it.time());
                found.push((time.map_or(0, |it| it.seconds), label, *commit));
            }
        }
        if let Some((_, label, commit)) = found.into_iter().max() {
            return Ok(Revision::new(Some(&label), commit));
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

/// Ignores the configuration of the user and the system.
fn options() -> gix::open::Options {
    use gix::odb::store::init::Slots;
    gix::open::Options::isolated().open_path_as_is(true).object_store_slots(Slots::Given(SLOTS))
}

fn store_error(path: &Path, source: impl Into<crate::error::Source>) -> FetchError {
    FetchError::Store { path: path.display().to_string(), source: source.into() }
}
