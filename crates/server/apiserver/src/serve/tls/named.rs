//! A second certificate, which clients select by its name (SNI).
//!
//! Agents and kubeconfigs trust only the server's own authority. So the server's own certificate
//! serves all of its names, and clients that send no name.

use std::{
    fs,
    path::PathBuf,
    sync::{Arc, Mutex},
    time::SystemTime,
};

use kogge_model::locks;
use rustls::{
    client::verify_server_name,
    crypto::ring,
    pki_types::{CertificateDer, PrivateKeyDer, ServerName, pem::PemObject as _},
    server::{ClientHello, ParsedCertificate, ResolvesServerCert},
    sign::CertifiedKey,
};

use super::TlsError;

/// The PEM files of a certificate chain and its key. The server reads them again after a change.
#[derive(Clone, Debug)]
pub struct CertificateFiles {
    pub certificate: PathBuf,
    pub key: PathBuf,
}

/// The modification times of both files.
type Modified = [Option<SystemTime>; 2];

impl CertificateFiles {
    fn modified(&self) -> Modified {
        [&self.certificate, &self.key].map(|it| fs::metadata(it).ok()?.modified().ok())
    }

    fn read(&self) -> Result<Arc<CertifiedKey>, TlsError> {
        // The errors of the PEM parser may quote the file, which has a key.
        let failed = |path: &PathBuf, reason: &str| TlsError::File {
            path: path.clone(),
            reason: reason.to_owned(),
        };
        let read = |path| {
            kogge_files::read_text(path)
                .map(String::into_bytes)
                .map_err(|it| failed(path, &it.to_string()))
        };
        let chain = read(&self.certificate)?;
        let key = read(&self.key)?;
        let chain = CertificateDer::pem_slice_iter(&chain).collect::<Result<Vec<_>, _>>().ok();
        let chain = chain.filter(|it| !it.is_empty());
        let chain = chain.ok_or_else(|| failed(&self.certificate, "it has no PEM certificate"))?;
        let key = PrivateKeyDer::from_pem_slice(&key).ok();
        let key = key.ok_or_else(|| failed(&self.key, "it has no PEM private key"))?;
        let pair = CertifiedKey::from_der(chain, key, &ring::default_provider());
        pair.map(Arc::new).map_err(|it| failed(&self.key, &it.to_string()))
    }
}

#[derive(Debug)]
pub(super) struct ByName {
    own: Arc<CertifiedKey>,
    files: CertificateFiles,
    other: Mutex<(Modified, Arc<CertifiedKey>)>,
}

impl ByName {
    pub fn new(own: CertifiedKey, files: CertificateFiles) -> Result<Self, TlsError> {
        let other = Mutex::new((files.modified(), files.read()?));
        Ok(Self { own: Arc::new(own), files, other })
    }

    /// Returns the certificate of the files. While they are unusable, the last one stays.
    fn other(&self) -> Arc<CertifiedKey> {
        let modified = self.files.modified();
        let mut other = locks::lock(&self.other);
        let (known, certificate) = &mut *other;
        if *known != modified {
            *known = modified;
            match self.files.read() {
                Ok(renewed) => *certificate = renewed,
                Err(error) => tracing::warn!(%error, "the server keeps its last certificate"),
            }
        }
        certificate.clone()
    }
}

impl ResolvesServerCert for ByName {
    fn resolve(&self, hello: ClientHello<'_>) -> Option<Arc<CertifiedKey>> {
        let name = hello.server_name().filter(|it| !covers(&self.own, it));
        let other = name.and_then(|name| Some(self.other()).filter(|it| covers(it, name)));
        other.or_else(|| Some(self.own.clone()))
    }
}

fn covers(pair: &CertifiedKey, name: &str) -> bool {
    let certificate = pair.end_entity_cert().and_then(ParsedCertificate::try_from);
    let (Ok(certificate), Ok(name)) = (certificate, ServerName::try_from(name)) else {
        return false;
    };
    verify_server_name(&certificate, &name).is_ok()
}
