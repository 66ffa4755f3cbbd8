//! Fetches the remote bases and files of a tenant's build, so that its kustomize needs no network.
//!
//! No proxy can guard kustomize, since Go uses none for loopback. The requests of this module pass
//! the gate, and its clones count against the tenant's space on disk.

use std::{
    collections::BTreeMap,
    error::Error,
    sync::Arc,
    time::{Duration, Instant},
};

use kogge_fetch::{Client, Retry};
use kogge_model::chain;
use tempfile::TempDir;

use super::{
    Options,
    remote::{Base, Checkout, after, base_of},
};
use crate::{
    compose::Composition,
    error::{FetchError, SECRET_ADVICE, Source},
    reference::{Reference, Revision, Wanted},
    remote::{Access, Remote},
    repository::Repository,
    space::Quota,
    tree::Tree,
};

/// The remote bases and files of a build, nested ones included.
const MAX_BASES: usize = 200;
/// A base that refers to itself would never end.
const MAX_DEPTH: usize = 10;
/// The size of all files that a build takes from them.
const MAX_BYTES: u64 = 64 << 20;

/// The downloads of one build. Dropping this removes its clones.
pub(super) struct Bases {
    /// The time that all downloads may still take.
    time: Duration,
    quota: Option<Arc<dyn Quota>>,
    allowed: kogge_model::sources::AllowedSources,
    /// The number of bases whose files are being collected.
    pub depth: usize,
    count: usize,
    bytes: u64,
    clones: BTreeMap<Checkout, (Tree, TempDir)>,
}

/// A reason, and the earliest time for the next attempt.
type Failed = (String, Retry);

pub(super) enum Fetched {
    File(Vec<u8>),
    /// The root of a repository, and the path of the base in it.
    Directory(Box<Tree>, String),
}

impl Bases {
    pub fn new(options: &Options) -> Self {
        let time = options.timeout;
        let quota = options.quota.clone();
        Self {
            time,
            quota,
            allowed: options.allowed.clone(),
            depth: 0,
            count: 0,
            bytes: 0,
            clones: BTreeMap::new(),
        }
    }

    /// Fetches a URL. The error has a reason without its credentials.
    pub fn fetch(&mut self, url: &str, may_be_directory: bool) -> Result<Fetched, Failed> {
        self.count += 1;
        let late = |reason: String| Err((reason, Retry::Late));
        if self.count > MAX_BASES {
            return late(format!("a build can have {MAX_BASES} remote bases and files"));
        } else if self.depth >= MAX_DEPTH {
            return late(format!("remote bases can be nested {MAX_DEPTH} times"));
        } else if self.time.is_zero() {
            return late("the other remote bases have taken all the time".to_owned());
        }
        #[expect(clippy::disallowed_methods, reason = "a timeout decides nothing else")]
        let start = Instant::now();
        let fetched = self.file_or_directory(url, may_be_directory);
        self.time = self.time.saturating_sub(start.elapsed());
        fetched
    }

    /// Counts a file that the build holds in memory.
    pub fn hold(&mut self, content: &[u8]) -> Result<(), String> {
        self.bytes += content.len() as u64;
        if self.bytes > MAX_BYTES {
            return Err(format!("the remote files have more than {} MiB", MAX_BYTES >> 20));
        }
        Ok(())
    }

    /// A URL is a file if its server has one there, as in kustomize.
    fn file_or_directory(&mut self, url: &str, may_be_directory: bool) -> Result<Fetched, Failed> {
        let Some(base) = base_of(url).filter(|_| may_be_directory) else {
            self.allowed.check(url).map_err(|it| (it, Retry::Late))?;
            return self.file(url).map(Fetched::File).map_err(|it| failed(&it));
        };
        let may_be_file = self.allowed.check(url).is_ok();
        let refusal = self.allowed.check(&base.repository.url).map_err(|it| (it, Retry::Late));
        let is_web = ["http://", "https://"].iter().any(|it| after(url, it).is_some());
        let mut no_file = String::new();
        if is_web && may_be_file && !base.is_certain && !self.clones.contains_key(&base.repository)
        {
            match self.file(url) {
                Ok(content) if has_objects(&content) => return Ok(Fetched::File(content)),
                // A Git host has a web page there.
                Ok(_) => {}
                Err(error @ kogge_fetch::Error::Busy { .. }) => return Err(failed(&error)),
                Err(error) => no_file = format!("as a file: {}; as a base: ", error.reason()),
            }
        }
        refusal?;
        self.directory(base).map_err(|error| {
            let (reason, retry) = failed(&*error);
            (no_file + &reason, retry)
        })
    }

    fn file(&self, url: &str) -> kogge_fetch::Result<Vec<u8>> {
        let options = kogge_fetch::Options::new(Access::Network);
        let client = Client::new(&kogge_fetch::Options { timeout: self.time, ..options })?;
        client.get(url, &[], None)?.success()?.bytes(MAX_BYTES)
    }

    fn directory(&mut self, base: Base) -> Result<Fetched, Source> {
        let tree = if let Some((tree, _)) = self.clones.get(&base.repository) {
            tree.clone()
        } else {
            let (tree, place) = self.check_out(&base.repository)?;
            self.clones.insert(base.repository, (tree.clone(), place));
            tree
        };
        tree.at(&base.path)?;
        Ok(Fetched::Directory(tree.into(), base.path))
    }

    fn check_out(&self, checkout: &Checkout) -> Result<(Tree, TempDir), Source> {
        let place = tempfile::tempdir()?;
        let repository = Repository::open_or_init(place.path())?;
        let timeout = self.time;
        let quota = self.quota.clone();
        let remote = Remote {
            access: Access::Network,
            timeout,
            quota,
            allowed: self.allowed.clone(),
            ..Remote::new(&checkout.url)
        };
        let commit = first(&repository, &remote, &checkout.reference)?.commit;
        let submodules = checkout.has_submodules.then_some(remote);
        let composition =
            Composition { submodules, skips_inactive: true, ..Composition::default() };
        Ok((repository.compose(&commit, &composition)?, place))
    }
}

/// Fetches a name as git does: a tag comes before a branch.
fn first(repository: &Repository, remote: &Remote, name: &str) -> Result<Revision, FetchError> {
    let mut meanings = if name == "HEAD" { Vec::new() } else { Reference::meanings(name) };
    if name.contains('/') && !name.starts_with("refs/") {
        // Such as `tags/v1` or `pull/7/head`.
        meanings.splice(..0, Reference::meanings(&format!("refs/{name}")));
    }
    while let Some(reference) = meanings.pop() {
        match repository.fetch(remote, &reference) {
            Err(FetchError::ReferenceMissing { .. }) if !meanings.is_empty() => {}
            found => return found,
        }
    }
    repository.fetch_wanted(remote, &Wanted::Named { name: "HEAD".into(), label: "HEAD".into() })
}

/// Whether a response may be a file of manifests. An empty one may.
fn has_objects(content: &[u8]) -> bool {
    let text = String::from_utf8_lossy(content);
    let is_empty = text.lines().all(|it| it.trim().is_empty() || it.starts_with(['#', '-']));
    is_empty || !text.trim_start().starts_with('<') && text.contains("kind")
}

fn failed(error: &(dyn Error + 'static)) -> Failed {
    let retry = |error: &(dyn Error + 'static)| {
        let of_git = error.downcast_ref().map(FetchError::retry);
        of_git.or_else(|| error.downcast_ref().map(kogge_fetch::Error::retry))
    };
    let retry = std::iter::successors(Some(error), |it| (*it).source()).find_map(retry);
    // A base has its credentials in its URL.
    (chain(error).replace(SECRET_ADVICE, ""), retry.unwrap_or_default())
}
