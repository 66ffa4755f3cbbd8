//! The sources of commits behind one trait: repositories on this machine, over HTTP and over SSH.

mod handshake;
mod http;
mod identity;
mod local;
mod meter;
mod ssh;
mod wire;

use std::sync::{Arc, Mutex};

use gix::ObjectId;
use gix::url::Scheme;
use kogge_model::locks;

use crate::error::FetchError;
use crate::reference::RemoteReference;
use crate::remote::Remote;
use local::Local;
use wire::Wire;

/// A repository from which a store fetches the objects that it lacks.
pub(crate) trait Origin {
    /// A directory of objects that the store can read in place. Nothing needs to be fetched then.
    fn objects(&self) -> Option<std::path::PathBuf>;

    /// Lists the references with this prefix. Fetches no objects.
    fn references(
        &self,
        store: &gix::Repository,
        prefix: &str,
    ) -> Result<Vec<RemoteReference>, FetchError>;

    /// Fetches the objects of `from` into `store`, for one commit or its whole history.
    fn fetch_objects(&self, store: &gix::Repository, from: &Source<'_>) -> Result<(), FetchError>;
}

/// The commits to fetch.
pub(crate) enum Source<'a> {
    /// The current commit of a reference.
    Reference(&'a str),
    Commit(ObjectId),
    /// The current commit of a reference and all of its ancestors.
    History(&'a str),
}

pub(crate) fn open(remote: &Remote) -> Result<Box<dyn Origin>, FetchError> {
    let url = remote.parsed()?;
    Ok(match url.scheme {
        Scheme::File => Box::new(Local::open(&url, remote)?),
        Scheme::Ssh => {
            Box::new(Wire::new(remote, url.clone(), Box::new(ssh::Connector::new(url, remote)?)))
        }
        _ => Box::new(Wire::new(remote, url.clone(), Box::new(http::Connector::new(url, remote)?))),
    })
}

/// The cause of a failed exchange. A transport records it here, since gix reports little more than
/// the failure.
#[derive(Clone, Default)]
struct Fault(Arc<Mutex<Option<FetchError>>>);

impl Fault {
    fn note(&self, error: FetchError) {
        locks::lock(&self.0).get_or_insert(error);
    }

    fn take(&self) -> Option<FetchError> {
        locks::lock(&self.0).take()
    }
}
