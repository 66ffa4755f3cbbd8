//! A remote repository that is reached with Git's protocol. Lists its references and fetches packs,
//! normally with one commit only.

use std::num::NonZeroU32;
use std::sync::atomic::AtomicBool;

use gix::progress;
use gix::protocol::handshake::Ref;
use gix::remote::fetch::{Shallow, Tags};
use gix::remote::{Direction, ref_map};
use gix::url::Scheme;
use gix_transport::client::blocking_io::Transport;

use super::handshake::Checked;
use super::meter::Meter;
use super::{Fault, Origin, Source};
use crate::error::FetchError;
use crate::queue::LARGE_PACKS;
use crate::reference::RemoteReference;
use crate::remote::{Access, Remote};
use crate::space::Quota;
use crate::store::FETCHED;

/// The largest object in a tenant's pack, which gix unpacks in memory. GitHub allows 100 MiB.
const MAX_OBJECT_MIB: u32 = 256;
/// A pack with a larger object is fetched again when its namespace has its turn.
const USUAL_OBJECT_MIB: u32 = 32;

/// Opens connections to one remote.
pub(super) trait Connect {
    /// Opens a connection. It records the causes of later errors in `fault`, and reads through
    /// `meter`.
    fn connect(
        &self,
        fault: &Fault,
        meter: &Meter,
    ) -> Result<Box<dyn Transport + Send>, FetchError>;
}

pub(super) struct Wire {
    url: gix::Url,
    remote: Remote,
    connector: Box<dyn Connect>,
}

impl Wire {
    pub(super) fn new(remote: &Remote, mut url: gix::Url, connector: Box<dyn Connect>) -> Self {
        // The connector has the credentials. Over HTTP, the user may be a token.
        url.set_password(None);
        if matches!(url.scheme, Scheme::Http | Scheme::Https) {
            url.set_user(None);
        }
        Self { url, remote: remote.clone(), connector }
    }

    /// Lists the references that match `spec` and passes the prepared fetch to `then`.
    fn exchange<T>(
        &self,
        store: &gix::Repository,
        spec: &str,
        then: impl FnOnce(Prepare<'_>, &Meter) -> Result<T, gix::Error>,
    ) -> Result<T, FetchError> {
        let fault = Fault::default();
        let meter = Meter::new(&self.remote, &fault);
        let failed = |error: gix::Error| {
            let url = self.remote.redacted();
            match fault.take() {
                Some(cause) => cause,
                None => FetchError::Protocol { url, source: Box::new(error) },
            }
        };
        let run = || -> Result<Result<T, gix::Error>, FetchError> {
            let inner = self.connector.connect(&fault, &meter)?;
            let transport = Checked { inner, url: self.remote.redacted(), fault: fault.clone() };
            let attempt = || {
                let remote = store
                    .remote_at_without_url_rewrite(self.url.clone())?
                    .with_fetch_tags(Tags::None)
                    .with_refspecs([spec], Direction::Fetch)?;
                let connection = remote
                    .to_connection_with_transport(transport)
                    // Uses no credential helpers of git and never prompts.
                    .with_credentials(|_| Ok(None));
                then(
                    connection.prepare_fetch(progress::Discard, ref_map::Options::default())?,
                    &meter,
                )
            };
            Ok(attempt())
        };
        run()?.map_err(failed)
    }

    fn fetch(
        &self,
        store: &gix::Repository,
        from: &str,
        depth: NonZeroU32,
    ) -> Result<(), FetchError> {
        if self.remote.access == Access::Machine {
            return self.receive(store, from, depth);
        }
        let with_limit = |mib: u32| {
            let mut store = store.clone();
            let url = self.remote.redacted();
            let limits = [&format!("gitoxide.objects.allocLimit={mib}m"), "pack.threads=1"];
            let mut config = store.config_snapshot_mut();
            let appended = config.append_config(limits, gix::config::Source::Api).map(drop);
            appended.map_err(|it| FetchError::Protocol { url, source: Box::new(it) })?;
            drop(config);
            self.receive(&store, from, depth)
        };
        match with_limit(USUAL_OBJECT_MIB) {
            Err(error) if is_above_limit(&error) => {}
            other => return other,
        }
        let _permit = LARGE_PACKS.acquire(self.remote.quota.as_deref().map_or("", Quota::owner));
        with_limit(MAX_OBJECT_MIB).map_err(|error| {
            let reason = format!("one of its files has more than {MAX_OBJECT_MIB} MiB");
            let too_large = FetchError::TooLarge { url: self.remote.redacted(), reason };
            if is_above_limit(&error) { too_large } else { error }
        })
    }

    fn receive(
        &self,
        store: &gix::Repository,
        from: &str,
        depth: NonZeroU32,
    ) -> Result<(), FetchError> {
        self.exchange(store, &format!("+{from}:{FETCHED}"), |prepared, meter| {
            meter.start_pack();
            let is_interrupted = AtomicBool::new(false);
            let prepared = prepared.with_shallow(Shallow::DepthAtRemote(depth));
            prepared.receive(progress::Discard, &is_interrupted).map(drop)
        })
    }
}

type Prepare<'a> = gix::remote::fetch::Prepare<'a, 'a, Checked>;

impl Origin for Wire {
    fn objects(&self) -> Option<std::path::PathBuf> {
        None
    }

    fn references(
        &self,
        store: &gix::Repository,
        prefix: &str,
    ) -> Result<Vec<RemoteReference>, FetchError> {
        let spec = match prefix.strip_suffix('/') {
            Some(folder) => format!("+{folder}/*:refs/kogge/listed/*"),
            None => format!("+{prefix}:{FETCHED}"),
        };
        let all = self.exchange(store, &spec, |it, _| Ok(it.ref_map().remote_refs.clone()))?;
        Ok(all.iter().filter_map(named).filter(|it| it.name.starts_with(prefix)).collect())
    }

    fn fetch_objects(&self, store: &gix::Repository, from: &Source<'_>) -> Result<(), FetchError> {
        match from {
            Source::Reference(name) => self.fetch(store, name, NonZeroU32::MIN),
            Source::Commit(id) => self.fetch(store, &id.to_string(), NonZeroU32::MIN),
            // This depth means the complete history in Git's protocol.
            Source::History(name) => {
                self.fetch(store, name, NonZeroU32::MIN.saturating_add(i32::MAX.unsigned_abs() - 1))
            }
        }
    }
}

/// Whether gix refused an object for its size.
fn is_above_limit(error: &(dyn std::error::Error + 'static)) -> bool {
    error.to_string().ends_with("too large to fit in memory")
        || error.source().is_some_and(is_above_limit)
}

fn named(reference: &Ref) -> Option<RemoteReference> {
    let (name, commit, tag) = match reference {
        Ref::Peeled { full_ref_name, object, tag } => (full_ref_name, *object, Some(*tag)),
        Ref::Direct { full_ref_name, object } | Ref::Symbolic { full_ref_name, object, .. } => {
            (full_ref_name, *object, None)
        }
        Ref::Unborn { .. } => return None,
    };
    Some(RemoteReference { name: name.to_string(), commit, tag })
}
