//! Gives a source the artifact that its twin has fetched.

use kogge_flux_core::artifacts::{disk::Account, git::Git};
use kogge_model::ObjectKey;

use super::decide::Fetched;

/// The local copy of a source.
pub(super) struct LocalCopy<'a> {
    pub git: &'a Git,
    pub key: &'a ObjectKey,
    pub url: &'a str,
    /// The digest of the artifact in the source's status.
    pub in_use: &'a str,
    pub account: &'a Account,
}

impl LocalCopy<'_> {
    /// `None` if the twin has lost the files, or they do not fit. Blocks.
    pub fn adopt<S>(&self, twin: &ObjectKey, fetched: Fetched<S>) -> Option<Fetched<S>> {
        let from = self.git.stored(twin, self.url).ok()??;
        let to = self.git.repository(self.key, self.url).ok()?;
        let was_lost = to.root(self.in_use, "").is_none();
        to.keep(self.in_use);
        let commit = fetched.artifact.revision.rsplit_once("sha1:").map(|(_, commit)| commit);
        to.copy_from(&from, &fetched.artifact.digest, commit, Some(self.account)).ok()?;
        Some(Fetched { was_lost, ..fetched })
    }
}
