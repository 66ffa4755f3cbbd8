//! Credentials and certificates from Secrets with Flux's keys. `Debug` shows none of them.

use std::{collections::BTreeMap, fmt};

use base64::{Engine as _, engine::general_purpose::STANDARD};
use percent_encoding::percent_decode_str;
use rustls::{
    crypto::ring,
    pki_types::{CertificateDer, PrivateKeyDer, pem::PemObject as _},
    sign::CertifiedKey,
};
use ureq::{
    http::Uri,
    tls::{Certificate, ClientCert, PemItem, PrivateKey, RootCerts, TlsConfig, parse_pem},
};

use crate::error::{Error, Result};

/// The decoded data of a Secret.
pub type SecretData = BTreeMap<String, Vec<u8>>;

/// The value of a key, unless it is missing or empty.
pub(crate) fn text(data: &SecretData, key: &str) -> Result<Option<String>> {
    let value = data.get(key).filter(|it| !it.is_empty()).cloned().map(String::from_utf8);
    value.transpose().map_err(|_| Error::bad_credentials(format!("{key} is not text")))
}

/// [`text`] without the line break that a file ends with.
pub(crate) fn line(data: &SecretData, key: &str) -> Result<Option<String>> {
    Ok(text(data, key)?.map(|it| it.trim_end_matches(['\r', '\n']).to_owned()))
}

#[derive(Clone, PartialEq, Eq)]
pub struct Login {
    pub username: String,
    pub password: String,
}

impl Login {
    /// Reads `username` and `password`. `None` if the Secret has neither.
    pub fn from_secret(data: &SecretData) -> Result<Option<Self>> {
        match (line(data, "username")?, line(data, "password")?) {
            (Some(username), Some(password)) => Ok(Some(Self { username, password })),
            (None, None) => Ok(None),
            _ => Err(Error::bad_credentials("username and password must be given together")),
        }
    }

    /// The user and the password in a URL, with their escapes decoded.
    pub fn of_url(url: &str) -> Option<Self> {
        let url: Uri = url.parse().ok()?;
        let (login, _) = url.authority()?.as_str().rsplit_once('@')?;
        let (username, password) = login.split_once(':').unwrap_or((login, ""));
        let decode = |it| percent_decode_str(it).decode_utf8_lossy().into_owned();
        Some(Self { username: decode(username), password: decode(password) })
    }

    /// The value of the Authorization header.
    pub fn header(&self) -> String {
        format!("Basic {}", STANDARD.encode(format!("{}:{}", self.username, self.password)))
    }
}

impl fmt::Debug for Login {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Login(..)")
    }
}

#[derive(Clone, Default, PartialEq, Eq)]
pub struct Tls {
    /// Certificates in PEM, trusted in addition to the system's.
    pub ca: Option<String>,
    /// The certificate and the key for mutual TLS, in PEM.
    pub client: Option<(String, String)>,
}

impl Tls {
    /// Reads `ca.crt`, `tls.crt` and `tls.key`, or the older `caFile`, `certFile` and `keyFile`.
    pub fn from_secret(data: &SecretData) -> Result<Self> {
        let either = |key, older| Ok::<_, Error>(text(data, key)?.or(text(data, older)?));
        let client = match (either("tls.crt", "certFile")?, either("tls.key", "keyFile")?) {
            (Some(certificate), Some(key)) => Some((certificate, key)),
            (None, None) => None,
            _ => return Err(Error::bad_credentials("tls.crt and tls.key must be given together")),
        };
        Ok(Self { ca: either("ca.crt", "caFile")?, client })
    }

    /// The configurations to try, in order: with the Secret's authorities, then with the system's.
    pub(crate) fn configs(&self) -> Result<Vec<TlsConfig>> {
        let client = self.client.as_ref().map(|(chain, key)| client_certificate(chain, key));
        let client = client.transpose()?;
        let own = self.ca.as_ref().map(|it| certificates("ca.crt", it)).transpose()?;
        let roots = own.map(RootCerts::from).into_iter().chain([RootCerts::PlatformVerifier]);
        let config = |it| TlsConfig::builder().root_certs(it).client_cert(client.clone()).build();
        Ok(roots.map(config).collect())
    }
}

impl fmt::Debug for Tls {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Tls(..)")
    }
}

fn client_certificate(chain: &str, pem: &str) -> Result<ClientCert> {
    let key = PrivateKey::from_pem(pem.as_bytes())
        .map_err(|_| Error::bad_credentials("tls.key is not a private key in PEM format"))?;
    let chain = certificates("tls.crt", chain)?;
    // ureq panics if rustls refuses the pair.
    if !is_pair(&chain, pem) {
        let reason = "tls.key is not the key of the first certificate in tls.crt, or one of them \
                      has an unsupported format";
        return Err(Error::bad_credentials(reason));
    }
    Ok(ClientCert::new_with_certs(&chain, key))
}

fn is_pair(chain: &[Certificate<'_>], pem: &str) -> bool {
    let chain = chain.iter().map(|it| CertificateDer::from(it.der().to_vec())).collect();
    PrivateKeyDer::from_pem_slice(pem.as_bytes())
        .is_ok_and(|key| CertifiedKey::from_der(chain, key, &ring::default_provider()).is_ok())
}

fn certificates(key: &str, pem: &str) -> Result<Vec<Certificate<'static>>> {
    let certificate = |item| match item {
        Ok(PemItem::Certificate(it)) => Some(it),
        _ => None,
    };
    let found: Vec<_> = parse_pem(pem.as_bytes()).filter_map(certificate).collect();
    if found.is_empty() {
        return Err(Error::bad_credentials(format!("{key} contains no certificate in PEM format")));
    }
    Ok(found)
}
