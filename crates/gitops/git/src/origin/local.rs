//! A repository on this machine, which is read in place, without git and without a copy.

use std::path::PathBuf;

use gix::ObjectId;

use super::{Origin, Source};
use crate::error::FetchError;
use crate::reference::RemoteReference;
use crate::remote::Remote;

pub(super) struct Local {
    repository: gix::Repository,
    url: String,
}

impl Local {
    pub(super) fn open(url: &gix::Url, remote: &Remote) -> Result<Self, FetchError> {
        let redacted = remote.redacted();
        let gone = |reason: &str| FetchError::RemoteGone {
            url: redacted.clone(),
            reason: reason.to_owned(),
        };
        let path =
            gix::path::from_bstr(url.path.clone()).map_err(|error| gone(&error.to_string()))?;
        if !path.exists() {
            return Err(gone("there is no such directory"));
        }
        let repository = gix::open_opts(path.as_ref(), gix::open::Options::isolated())
            .map_err(|error| gone(&error.to_string()))?;
        Ok(Self { repository, url: redacted })
    }

    fn failed(&self, source: impl Into<crate::error::Source>) -> FetchError {
        FetchError::Protocol { url: self.url.clone(), source: source.into() }
    }
}

impl Origin for Local {
    fn objects(&self) -> Option<PathBuf> {
        let objects = self.repository.objects.store_ref().path();
        Some(objects.canonicalize().unwrap_or_else(|_| objects.to_owned()))
    }

    fn references(
        &self,
        _: &gix::Repository,
        prefix: &str,
    ) -> Result<Vec<RemoteReference>, FetchError> {
        let platform = self.repository.references().map_err(|it| self.failed(it))?;
        let found = platform.all().map_err(|it| self.failed(it))?;
        let head = self.repository.find_reference("HEAD").ok();
        let mut references = Vec::new();
        for reference in found.chain(head.map(Ok)) {
            let mut reference = reference.map_err(|it| self.failed(it))?;
            let name = reference.name().as_bstr().to_string();
            if !name.starts_with(prefix) {
                continue;
            }
            let target = reference.try_id().map(gix::Id::detach);
            // A tag of a tree and a dangling symbolic reference have no commit to deploy.
            if let Ok(commit) = reference.peel_to_commit() {
                let tag = target.filter(|it| *it != commit.id);
                references.push(RemoteReference { name, commit: commit.id, tag });
            }
        }
        Ok(references)
    }

    fn fetch_objects(&self, _: &gix::Repository, from: &Source<'_>) -> Result<(), FetchError> {
        let wanted = match from {
            Source::Commit(id) if self.has(*id) => return Ok(()),
            Source::Commit(id) => format!("commit {id}"),
            Source::Reference(name) | Source::History(name) => format!("objects of {name}"),
        };
        Err(FetchError::ReferenceMissing { url: self.url.clone(), wanted, existing: Vec::new() })
    }
}

impl Local {
    fn has(&self, id: ObjectId) -> bool {
        self.repository.find_commit(id).is_ok()
    }
}
