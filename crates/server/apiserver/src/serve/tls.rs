//! TLS: the certificate of the server, and the verification of client certificates.

mod expiry_grace;
mod named;
mod rotating;

use std::{io, path::PathBuf, sync::Arc};

use rustls::{
    RootCertStore, ServerConfig,
    crypto::ring,
    pki_types::{CertificateDer, PrivateKeyDer, pem::PemObject},
    server::WebPkiClientVerifier,
    sign::CertifiedKey,
};
use tokio_rustls::TlsAcceptor;

pub use self::named::CertificateFiles;
pub(super) use self::rotating::{Acceptor, Acceptors};
use self::{expiry_grace::ExpiredCertificateGrace, named::ByName};
use crate::pki::{Identity, PkiError};

/// TLS 1.2 and 1.3.
#[derive(Clone)]
pub struct TlsConfig {
    pub identity: Identity,
    /// Clients may show a certificate of this authority, PEM.
    pub client_authority_pem: Option<String>,
    /// The group whose expired certificates are accepted during
    /// [`CERTIFICATE_GRACE`](kogge_model::CERTIFICATE_GRACE).
    pub expiry_grace_group: Option<String>,
}

#[derive(Debug, thiserror::Error)]
pub enum TlsError {
    #[error("could not read the server's certificate or key")]
    Identity(#[source] rustls::pki_types::pem::Error),
    #[error("could not read the authority of client certificates")]
    Authority(#[source] rustls::pki_types::pem::Error),
    #[error("could not use {}: {reason}", path.display())]
    File { path: PathBuf, reason: String },
    #[error("could not issue the server's certificate")]
    Issue(#[from] PkiError),
    #[error("could not set up TLS")]
    Tls(#[from] rustls::Error),
    #[error("could not set up client certificates")]
    Verifier(#[from] rustls::server::VerifierBuilderError),
    #[error("could not read the address of the listener")]
    Listener(#[source] io::Error),
}

impl TlsConfig {
    fn acceptor(&self, other: Option<CertificateFiles>) -> Result<TlsAcceptor, TlsError> {
        let provider = Arc::new(ring::default_provider());
        let builder = ServerConfig::builder_with_provider(provider.clone())
            .with_safe_default_protocol_versions()?;
        let builder = match &self.client_authority_pem {
            Some(pem) => {
                let mut roots = RootCertStore::empty();
                for certificate in CertificateDer::pem_slice_iter(pem.as_bytes()) {
                    roots.add(certificate.map_err(TlsError::Authority)?)?;
                }
                let verifier = WebPkiClientVerifier::builder_with_provider(roots.into(), provider)
                    .allow_unauthenticated()
                    .build()?;
                match &self.expiry_grace_group {
                    Some(group) => builder
                        .with_client_cert_verifier(ExpiredCertificateGrace::new(verifier, group)),
                    None => builder.with_client_cert_verifier(verifier),
                }
            }
            None => builder.with_no_client_auth(),
        };
        let chain = CertificateDer::pem_slice_iter(self.identity.certificate_pem.as_bytes())
            .collect::<Result<Vec<_>, _>>()
            .map_err(TlsError::Identity)?;
        let key = PrivateKeyDer::from_pem_slice(self.identity.key_pem.as_bytes())
            .map_err(TlsError::Identity)?;
        let mut config = match other {
            Some(files) => {
                let own = CertifiedKey::from_der(chain, key, &ring::default_provider())?;
                builder.with_cert_resolver(Arc::new(ByName::new(own, files)?))
            }
            None => builder.with_single_cert(chain, key)?,
        };
        config.alpn_protocols = vec![b"h2".to_vec(), b"http/1.1".to_vec()];
        Ok(TlsAcceptor::from(Arc::new(config)))
    }
}
