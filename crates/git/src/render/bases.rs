//! Fetches the remote bases and files of a tenant's build, so that its kustomize needs no network.
//!
//! No proxy can guard kustomize, since Go uses none for loopback. The requests of this module pass
//! the gate, and its clones count against the tenant's space on disk.

use std::collections::BTreeMap;
use std::error::Error;
use std::sync::Arc;
use std::time::{Duration, Instant};

use kogge_fetch::Client;
use tempfile::TempDir;

use super::Options;
use super::remote::{Checkout, after, base_of};
use crate::compose::Composition;
use crate::error::{FetchError, Source};
use crate::reference::{Reference, Revision, Wanted};
use crate::remote::{Access, Remote};
use crate::repository::Repository;
use crate::space::Quota;
use crate::tree::Tree;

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
    /// The number of bases whose files are being collected.
    pub depth: usize,
    count: usize,
    bytes: u64,
    clones: BTreeMap<Checkout, (Tree, TempDir)>,
}

pub(super) enum Fetched {
    File(Vec<u8>),
    /// The root of a repository, and the path of the base in it.
    Directory(Box<Tree>, String),
}

impl Bases {
    pub fn new(options: &Options) -> Self {
        let (time, quota) = (options.timeout, options.quota.clone());
        Self { time, quota, depth: 0, count: 0, bytes: 0, clones: BTreeMap::new() }
    }

    /// Fetches a URL. The error is a reason without its credentials.
    pub fn fetch(&mut self, url: &str, may_be_directory: bool) -> Result<Fetched, String> {
        self.count += 1;
        if self.count > MAX_BASES {
            return Err(format!("a build can have {MAX_BASES} remote bases and files"));
        } else if self.depth >= MAX_DEPTH {
            return Err(format!("remote bases can be nested {MAX_DEPTH} times"));
        } else if self.time.is_zero() {
            return Err("the other remote bases have taken all the time".to_owned());
        }
        #[expect(clippy::disallowed_methods, reason = "a timeout decides nothing else")]
        let start = Instant::now();
        let fetched = self.file_or_directory(url, may_be_directory);
        self.time = self.time.saturating_sub(start.elapsed());
        fetched.map_err(|it| causes(&*it))
    }

    /// Counts a file that the build holds in memory.
    pub fn hold(&mut self, content: &[u8]) -> Result<(), String> {
        self.bytes += content.len() as u64;
        if self.bytes > MAX_BYTES {
            return Err(format!("the remote files have more than {} MiB", MAX_BYTES >> 20));
        }
        Ok(())
    }

    /// A URL is a file if its server has one there, as in kustomize. A Git host has a web page.
    fn file_or_directory(&mut self, url: &str, may_be_directory: bool) -> Result<Fetched, Source> {
        let base = base_of(url).filter(|_| may_be_directory);
        let is_cloned = base.as_ref().is_some_and(|it| self.clones.contains_key(&it.repository));
        if !is_cloned && ["http://", "https://"].iter().any(|it| after(url, it).is_some()) {
            let options = kogge_fetch::Options::new(Access::Network);
            let client = Client::new(&kogge_fetch::Options { timeout: self.time, ..options })?;
            let response = client.get(url, &[], None)?;
            if response.status / 100 == 2 || base.is_none() {
                let content = response.success()?.bytes(MAX_BYTES)?;
                if base.is_none() || !content.trim_ascii_start().starts_with(b"<") {
                    return Ok(Fetched::File(content));
                }
            }
        }
        let base = base.ok_or("it names neither a file nor a repository")?;
        if let Some((tree, _)) = self.clones.get(&base.repository) {
            return Ok(Fetched::Directory(tree.clone().into(), base.path));
        }
        let (tree, place) = self.check_out(&base.repository)?;
        self.clones.insert(base.repository, (tree.clone(), place));
        Ok(Fetched::Directory(tree.into(), base.path))
    }

    fn check_out(&self, it: &Checkout) -> Result<(Tree, TempDir), Source> {
        let place = tempfile::tempdir()?;
        let repository = Repository::open_or_init(place.path())?;
        let (timeout, quota) = (self.time, self.quota.clone());
        let remote = Remote { access: Access::Network, timeout, quota, ..Remote::new(&it.url) };
        let commit = first(&repository, &remote, &it.reference)?.commit;
        let submodules = it.has_submodules.then_some(remote);
        let composition = Composition { submodules, ..Composition::default() };
        Ok((repository.compose(&commit, &composition)?, place))
    }
}

/// Fetches a name as git does: a tag comes before a branch.
fn first(repository: &Repository, remote: &Remote, name: &str) -> Result<Revision, FetchError> {
    let mut meanings = if name == "HEAD" { Vec::new() } else { Reference::meanings(name) };
    while let Some(reference) = meanings.pop() {
        match repository.fetch(remote, &reference) {
            Err(FetchError::ReferenceMissing { .. }) if !meanings.is_empty() => {}
            found => return found,
        }
    }
    repository.fetch_wanted(remote, &Wanted::Named { name: "HEAD".into(), label: "HEAD".into() })
}

fn causes(error: &dyn Error) -> String {
    error.source().map_or_else(|| error.to_string(), |it| format!("{error}: {}", causes(it)))
}
