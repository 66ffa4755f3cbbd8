//! Replaces the authority of a running server. docs/internals/credentials.md has the invariant.
//!
//! The new authority signs at once. The old one signs the new key, so that clients which have only
//! the old certificate still trust the server. The server accepts the old one's certificates and
//! tokens until the rotation is finished.

use std::{
    collections::BTreeSet,
    io, iter,
    path::{Path, PathBuf},
    sync::{Arc, Mutex},
};

use jiff::Timestamp;
use kogge_model::locks;
use rcgen::KeyPair;
use tokio::sync::watch;
use uuid::Uuid;
use x509_parser::{certificate::X509Certificate, pem::parse_x509_pem, prelude::FromDer as _};

use super::{Authority, PkiError, authority_params, failed, read};

/// The whole state after the first rotation, so that one write changes it. The files with the
/// certificate and the key are copies from then on.
const ROTATED: &str = "rotated.json";

/// rustls accepts at most six certificates between a server's own and its authority.
const MAX_LINKS: usize = 5;

impl Authority {
    /// The authority that this one replaces, until the rotation is finished.
    pub fn previous(&self) -> Option<&Self> {
        self.previous.as_deref()
    }

    pub fn was_rotated(&self) -> bool {
        !self.earlier.is_empty()
    }

    /// Whether this is a later state of `other`.
    pub fn succeeds(&self, other: &Self) -> bool {
        let has_finished = self.previous.is_none() && other.previous.is_some();
        self.earlier.contains(&other.certificate_pem)
            || (self.certificate_pem == other.certificate_pem && has_finished)
    }

    /// The authorities whose certificates and tokens are valid, this one first.
    pub(crate) fn trusted(&self) -> impl Iterator<Item = &Self> {
        iter::once(self).chain(self.previous())
    }

    /// The certificates that verify clients.
    pub fn trusted_pem(&self) -> String {
        self.trusted().map(Self::certificate_pem).collect()
    }

    /// Writes an authority that [was rotated](Self::was_rotated) to an existing directory.
    pub fn save(&self, dir: &Path) -> Result<(), PkiError> {
        self.commit(dir)?;
        self.write_pem_files(dir)
    }

    pub(super) fn load_rotated(dir: &Path) -> Result<Option<Self>, PkiError> {
        let path = dir.join(ROTATED);
        // The parser's error may quote a key.
        let invalid = |_| failed(&path)(io::ErrorKind::InvalidData.into());
        read(&path)?.map(|it| serde_json::from_str(&it).map_err(invalid)).transpose()
    }

    fn commit(&self, dir: &Path) -> Result<(), PkiError> {
        let path = dir.join(ROTATED);
        let json = serde_json::to_vec_pretty(self);
        kogge_files::replace(&path, &json.expect("it has only strings")).map_err(failed(&path))
    }

    fn rotated(&self, now: Timestamp) -> Result<Self, PkiError> {
        if self.previous.is_some() {
            return Err(PkiError::Rotating);
        }
        // Clients find an issuer by its name, so each authority needs its own.
        let mut params = authority_params(&format!("kogge {}", Uuid::new_v4()), now)?;
        let key = KeyPair::generate()?;
        let certificate_pem = params.self_signed(&key)?.pem();
        params.use_authority_key_identifier_extension = true;
        let link = params.signed_by(&key, &self.issuer()?)?.pem();
        let previous = Self::first(self.certificate_pem.clone(), self.key_pem.clone());
        Ok(Self {
            certificate_pem,
            key_pem: key.serialize_pem(),
            previous: Some(Box::new(previous)),
            links: iter::once(link).chain(self.links.clone()).take(MAX_LINKS).collect(),
            earlier: self.earlier.iter().chain([&self.certificate_pem]).cloned().collect(),
        })
    }

    fn finished(&self) -> Result<Self, PkiError> {
        self.previous().ok_or(PkiError::NotRotating)?;
        Ok(Self { previous: None, ..self.clone() })
    }

    fn has_signed(&self, der: &[u8]) -> bool {
        let verified = || {
            let (_, own) = parse_x509_pem(self.certificate_pem.as_bytes()).ok()?;
            let own = own.parse_x509().ok()?;
            let (_, other) = X509Certificate::from_der(der).ok()?;
            other.verify_signature(Some(own.public_key())).ok()
        };
        verified().is_some()
    }

    /// The certificates of the authorities on which a verified client certificate depends. With an
    /// intermediate authority in between, these are all that the handshake has trusted.
    pub(crate) fn anchors(&self, der: &[u8]) -> Vec<String> {
        let pem = |it: &Self| it.certificate_pem.clone();
        let signer = self.previous().and_then(|_| self.trusted().find(|it| it.has_signed(der)));
        signer.map_or_else(|| self.trusted().map(pem).collect(), |it| vec![pem(it)])
    }
}

/// The authority that a server has at present. Clones share it.
#[derive(Clone)]
pub struct CurrentAuthority(Arc<Shared>);

struct Shared {
    /// `None` for an authority in memory.
    dir: Option<PathBuf>,
    current: watch::Sender<Arc<Authority>>,
    /// The users that have connected with a certificate of the new authority, since the rotation
    /// or this process began. It is locked during a change of the authority.
    renewed: Mutex<BTreeSet<String>>,
}

impl From<Authority> for CurrentAuthority {
    fn from(authority: Authority) -> Self {
        Self::new(None, authority)
    }
}

impl CurrentAuthority {
    /// Like [`Authority::load_or_create`]. Rotations are written to the same directory.
    pub fn open(dir: &Path, name: &str, now: Timestamp) -> Result<Self, PkiError> {
        Ok(Self::new(Some(dir.to_owned()), Authority::load_or_create(dir, name, now)?))
    }

    fn new(dir: Option<PathBuf>, authority: Authority) -> Self {
        let current = watch::Sender::new(Arc::new(authority));
        Self(Arc::new(Shared { dir, current, renewed: Mutex::default() }))
    }

    pub fn get(&self) -> Arc<Authority> {
        self.0.current.borrow().clone()
    }

    pub fn certificate_pem(&self) -> String {
        self.get().certificate_pem.clone()
    }

    /// Returns when the current authority has another certificate than this one.
    pub async fn replaced(&self, certificate_pem: &str) {
        let mut current = self.0.current.subscribe();
        // The sender lives as long as `self`.
        let _ = current.wait_for(|it| it.certificate_pem != certificate_pem).await;
    }

    /// Reads the authority again, after another replica has changed its files.
    pub fn reload(&self) -> Result<(), PkiError> {
        let stored = self.0.dir.as_deref().map(Authority::load).transpose()?.flatten();
        if let Some(stored) = stored.filter(|it| *it != *self.get()) {
            self.0.current.send_replace(Arc::new(stored));
        }
        Ok(())
    }

    /// Begins a rotation. It is on disk before the new authority signs anything.
    pub fn rotate(&self, now: Timestamp) -> Result<(), PkiError> {
        self.change(|it| it.rotated(now))
    }

    /// Ends the trust in the previous authority, and deletes its key.
    pub fn finish(&self) -> Result<(), PkiError> {
        self.change(Authority::finished)
    }

    fn change(
        &self,
        next: impl FnOnce(&Authority) -> Result<Authority, PkiError>,
    ) -> Result<(), PkiError> {
        let mut renewed = locks::lock(&self.0.renewed);
        let next = Arc::new(next(&self.get())?);
        let dir = self.0.dir.as_deref();
        dir.map_or(Ok(()), |it| next.commit(it))?;
        renewed.clear();
        self.0.current.send_replace(next.clone());
        dir.map_or(Ok(()), |it| next.write_pem_files(it))
    }

    /// Records a connection whose certificate has these [anchors](Authority::anchors).
    pub(crate) fn record_connection(&self, user: &str, anchors: &[String]) {
        let mut renewed = locks::lock(&self.0.renewed);
        let current = self.get();
        if current.previous.is_some() && anchors == [current.certificate_pem()] {
            renewed.insert(user.to_owned());
        }
    }

    /// Whether a user has connected with a certificate of the new authority during this rotation.
    pub fn has_renewed(&self, user: &str) -> bool {
        locks::lock(&self.0.renewed).contains(user)
    }
}

#[cfg(test)]
mod tests {
    use std::{fs, time::Duration};

    use rustls::{
        RootCertStore,
        client::{WebPkiServerVerifier, danger::ServerCertVerifier as _},
        crypto::ring,
        pki_types::{CertificateDer, UnixTime, pem::PemObject as _},
    };

    use super::{super::KEY, *};

    const NOW: Timestamp = Timestamp::constant(1_800_000_000, 0);

    fn is_trusted(client: &Authority, server: &Authority) -> bool {
        let pem = server.server(&["hub".to_owned()], NOW).unwrap().certificate_pem;
        let chain: Vec<_> = CertificateDer::pem_slice_iter(pem.as_bytes()).flatten().collect();
        let mut roots = RootCertStore::empty();
        let root = CertificateDer::from_pem_slice(client.certificate_pem.as_bytes());
        roots.add(root.unwrap()).unwrap();
        let provider = Arc::new(ring::default_provider());
        let verifier = WebPkiServerVerifier::builder_with_provider(roots.into(), provider);
        let now = UnixTime::since_unix_epoch(Duration::from_secs(NOW.as_second().unsigned_abs()));
        let name = "hub".try_into().unwrap();
        let verifier = verifier.build().unwrap();
        verifier.verify_server_cert(&chain[0], &chain[1..], &name, &[], now).is_ok()
    }

    #[test]
    fn clients_of_the_last_five_authorities_trust_the_server() {
        let mut all = vec![Authority::create("test", NOW).unwrap()];
        for index in 0..=MAX_LINKS {
            all.push(all[index].rotated(NOW).unwrap().finished().unwrap());
        }
        let newest = all.last().unwrap();
        assert!(all[1..].iter().all(|it| is_trusted(it, newest)));
        assert!(!is_trusted(&all[0], newest) && !is_trusted(newest, &all[MAX_LINKS]));
        assert!(newest.succeeds(&all[0]) && !all[0].succeeds(newest) && !newest.succeeds(newest));
    }

    #[test]
    fn interrupted_rotation_continues_and_its_end_deletes_the_old_key() {
        let dir = tempfile::tempdir().unwrap();
        let open = || CurrentAuthority::open(dir.path(), "test", NOW).unwrap();
        let old = open().get();
        let sealed = old.seal("mark", "1");
        let new = old.rotated(NOW).unwrap();
        new.commit(dir.path()).unwrap();
        let current = open();
        assert_eq!(fs::read_to_string(dir.path().join(KEY)).unwrap(), new.key_pem);
        assert!(matches!(current.rotate(NOW), Err(PkiError::Rotating)));
        assert_eq!(current.get().unseal("mark", &sealed), Some("1"));
        current.finish().unwrap();
        assert_eq!(open().get().unseal("mark", &sealed), None);
        assert!(open().get().succeeds(&new));
        let line = old.key_pem.lines().nth(2).unwrap();
        for file in fs::read_dir(dir.path()).unwrap() {
            assert!(!fs::read_to_string(file.unwrap().path()).unwrap().contains(line));
        }
    }
}
