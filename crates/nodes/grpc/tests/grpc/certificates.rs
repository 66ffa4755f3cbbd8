//! An authority with its certificates, for mutual TLS.

use std::{fs, path::Path, sync::Arc};

use rcgen::{
    BasicConstraints, Certificate, CertificateParams, CertifiedIssuer, DnType, IsCa, KeyPair,
    date_time_ymd,
};
use rustls::{RootCertStore, ServerConfig, crypto::ring, server::WebPkiClientVerifier};
use tokio_rustls::TlsAcceptor;

pub const HOST: &str = "127.0.0.1";
pub const FAR: i32 = 4000;

pub struct Authority(CertifiedIssuer<'static, KeyPair>);

impl Authority {
    pub fn new() -> Self {
        let mut params = CertificateParams::default();
        params.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
        params.distinguished_name.push(DnType::CommonName, "authority");
        Self(CertifiedIssuer::self_signed(params, KeyPair::generate().unwrap()).unwrap())
    }

    fn issue(&self, host: &str, expires: i32) -> (Certificate, KeyPair) {
        let mut params = CertificateParams::new([host.to_owned()]).unwrap();
        params.not_after = date_time_ymd(expires, 1, 1);
        let key = KeyPair::generate().unwrap();
        (params.signed_by(&key, &self.0).unwrap(), key)
    }

    /// Writes the files `cert`, `key` and `cacert`, and returns the lines that name them.
    pub fn write(&self, dir: &Path) -> String {
        let (cert, key) = self.issue(HOST, FAR);
        let files = [("cert", cert.pem()), ("key", key.serialize_pem()), ("cacert", self.0.pem())];
        let lines = files.map(|(name, content)| {
            fs::write(dir.join(name), content).unwrap();
            format!("{name}: {}\n", dir.join(name).display())
        });
        lines.concat()
    }

    /// Returns the TLS of a server that accepts only the certificates of `clients`.
    pub fn acceptor(&self, host: &str, expires: i32, clients: &Self) -> TlsAcceptor {
        let provider = Arc::new(ring::default_provider());
        let mut roots = RootCertStore::empty();
        roots.add(clients.0.der().clone()).unwrap();
        let verifier = WebPkiClientVerifier::builder_with_provider(roots.into(), provider.clone());
        let (cert, key) = self.issue(host, expires);
        let config = ServerConfig::builder_with_provider(provider)
            .with_safe_default_protocol_versions()
            .unwrap()
            .with_client_cert_verifier(verifier.build().unwrap())
            .with_single_cert(vec![cert.into()], key.serialize_der().try_into().unwrap());
        Arc::new(config.unwrap()).into()
    }
}
