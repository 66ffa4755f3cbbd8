//! Reads the certificates for mutual TLS. No message quotes them.

use std::{
    io,
    path::{Path, PathBuf},
    sync::Arc,
};

use kogge_model::chain;
use kogge_provider::{Error, ErrorKind};
use rustls::{
    CertificateError, ClientConfig, InconsistentKeys,
    crypto::ring::{self, sign::any_supported_type},
    pki_types::{CertificateDer, PrivateKeyDer, pem::PemObject as _},
    sign::{CertifiedKey, SingleCertAndKey},
};
use tokio_rustls::TlsConnector;

#[derive(Clone)]
pub(crate) struct Files {
    pub cert: PathBuf,
    pub key: PathBuf,
    pub cacert: PathBuf,
}

impl Files {
    pub fn load(&self) -> Result<TlsConnector, Error> {
        let unusable = |why: &str| invalid("cacert", &self.cacert, why);
        let verifier = kogge_fetch::verifier(certificates("cacert", &self.cacert)?)
            .map_err(|_| unusable("it has no valid certificate"))?;
        let mut config = ClientConfig::builder_with_provider(Arc::new(ring::default_provider()))
            .with_safe_default_protocol_versions()
            .map_err(|error| unusable(&chain(&error)))?
            .dangerous()
            .with_custom_certificate_verifier(verifier)
            .with_client_cert_resolver(Arc::new(SingleCertAndKey::from(self.identity()?)));
        config.alpn_protocols = vec![b"h2".to_vec()];
        Ok(Arc::new(config).into())
    }

    fn identity(&self) -> Result<CertifiedKey, Error> {
        let unusable = |why: &str| invalid("key", &self.key, why);
        let key = PrivateKeyDer::from_pem_slice(&read("key", &self.key)?)
            .map_err(|_| unusable("it must be a private key in PEM, without a password"))?;
        let key = any_supported_type(&key).map_err(|_| {
            unusable("it must be RSA of 2048 to 4096 bits, P-256, P-384 or Ed25519")
        })?;
        let identity = CertifiedKey::new(certificates("cert", &self.cert)?, key);
        // rustls cannot parse a certificate of X.509 version 1, which servers in Go accept.
        if identity.keys_match() == Err(InconsistentKeys::KeyMismatch.into()) {
            return Err(unusable("it does not belong to the certificate in cert"));
        }
        Ok(identity)
    }
}

/// Returns the kind and the cause of a failed handshake.
pub(crate) fn explain(error: &io::Error) -> (ErrorKind, String) {
    let cause = match error.get_ref().and_then(|inner| inner.downcast_ref()) {
        Some(rustls::Error::InvalidCertificate(cause)) => match cause {
            // The texts of rustls for these two have the present time.
            CertificateError::ExpiredContext { .. } => "has expired; renew it".to_owned(),
            CertificateError::NotValidYetContext { .. } => {
                "is not valid yet; check the clocks".to_owned()
            }
            _ => format!("is not trusted ({cause}); check cacert, and the host in address"),
        },
        Some(rustls::Error::AlertReceived(alert)) => {
            let cause = format!("it refuses TLS ({alert:?}); check that it accepts cert");
            return (ErrorKind::RightsMissing, cause);
        }
        _ => return (ErrorKind::Unavailable, "TLS failed; check that it serves TLS".to_owned()),
    };
    (ErrorKind::Invalid, format!("its certificate {cause}"))
}

fn certificates(field: &str, path: &Path) -> Result<Vec<CertificateDer<'static>>, Error> {
    let all: Result<Vec<_>, _> = CertificateDer::pem_slice_iter(&read(field, path)?).collect();
    let all = all.ok().filter(|it| !it.is_empty());
    all.ok_or_else(|| invalid(field, path, "it must have a certificate in PEM"))
}

fn read(field: &str, path: &Path) -> Result<Vec<u8>, Error> {
    kogge_files::read_text(path)
        .map(String::into_bytes)
        .map_err(|error| invalid(field, path, &error.to_string()))
}

fn invalid(field: &str, path: &Path, why: &str) -> Error {
    // A user may have pasted the key itself in place of its path.
    let path = path.to_string_lossy();
    let message = if path.contains("-----BEGIN") || path.starts_with("LS0tLS1CRUdJTi") {
        format!("correct the field {field}: it must be the path of a file")
    } else {
        format!("could not use the {field} file {path}: {why}")
    };
    Error::new(ErrorKind::Invalid, message)
}
