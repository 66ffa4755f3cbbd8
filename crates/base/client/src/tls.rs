//! TLS to an API server, with the certificates that kubectl accepts.
//!
//! Go accepts two things that the usual setup of rustls refuses: a client certificate of X.509
//! version 1, and a server whose certificate is itself the trusted authority.

use std::{io, sync::Arc};

use futures::{FutureExt as _, TryFutureExt as _, future::BoxFuture};
use kogge_model::chain;
use kube::{Config, client::ConfigExt as _, config::AuthInfo};
use rustls::{
    ClientConfig, Error, InconsistentKeys,
    crypto::ring::sign::any_supported_type,
    pki_types::{CertificateDer, PrivateKeyDer, ServerName, pem::PemObject as _},
    sign::{CertifiedKey, SingleCertAndKey},
};
use tokio_rustls::TlsConnector;

use crate::{
    address::Address,
    dial::{Dial, Stream},
    error::ConnectError,
    multiplex::DialHttp2,
};

const HTTP2: &str = "h2";

type Secured = tokio_rustls::client::TlsStream<Box<dyn Stream>>;

/// Returns the settings that verify the server of a kubeconfig. They have no client certificate.
pub fn tls_config(config: &Config) -> Result<ClientConfig, ConnectError> {
    let mut anonymous = config.clone();
    anonymous.auth_info = AuthInfo::default();
    let mut tls = anonymous.rustls_client_config().map_err(|it| unusable(&it))?;
    if let Some(roots) = config.root_cert.as_ref().filter(|_| !config.accept_invalid_certs) {
        let verifier = kogge_fetch::verifier(roots.iter().cloned().map(Into::into).collect());
        tls.dangerous().set_certificate_verifier(verifier.map_err(|it| unusable(&it))?);
    }
    Ok(tls)
}

fn unusable(error: &dyn std::error::Error) -> ConnectError {
    ConnectError::Client(chain(error))
}

/// Reads a client's certificates and its key from PEM. No error quotes them.
pub(crate) fn identity(certificates: &[u8], key: &[u8]) -> Result<Arc<CertifiedKey>, String> {
    let chain: Result<Vec<_>, _> = CertificateDer::pem_slice_iter(certificates).collect();
    let chain = chain.ok().filter(|it| !it.is_empty());
    let chain = chain.ok_or("the client certificate is missing, or is not in PEM")?;
    let key = PrivateKeyDer::from_pem_slice(key)
        .map_err(|_| "the client key is missing, encrypted, or not in PEM")?;
    let key = any_supported_type(&key)
        .map_err(|_| "the client key is not RSA of 2048 to 4096 bits, P-256, P-384 or Ed25519")?;
    let identity = CertifiedKey::new(chain, key);
    // Other errors mean that rustls cannot parse the certificate. The server may still accept it.
    if identity.keys_match() == Err(Error::InconsistentKeys(InconsistentKeys::KeyMismatch)) {
        return Err("the client key does not belong to the client certificate".to_owned());
    }
    Ok(Arc::new(identity))
}

/// The server's side of TLS.
#[derive(Clone)]
pub(crate) struct Server {
    tls: ClientConfig,
    name: ServerName<'static>,
}

impl Server {
    /// Returns `None` for a server without TLS.
    pub fn of(config: &Config, address: &Address) -> Result<Option<Self>, ConnectError> {
        let has_tls = config.cluster_url.scheme_str() != Some("http");
        has_tls.then(|| Self::with_tls(config, address)).transpose()
    }

    pub fn with_tls(config: &Config, address: &Address) -> Result<Self, ConnectError> {
        let name = config.tls_server_name.as_ref().unwrap_or(&address.host);
        let name = ServerName::try_from(name.clone())
            .map_err(|_| ConnectError::Client(format!("{name:?} is not the name of a server")))?;
        Ok(Self { tls: tls_config(config)?, name })
    }

    /// Returns a function that speaks TLS inside the streams of `dial`.
    pub fn secure(&self, dial: Dial, identity: Option<Arc<CertifiedKey>>) -> Dial {
        let connect = self.connector(dial, identity, Vec::new());
        Arc::new(move || connect().map_ok(|stream| Box::new(stream) as Box<dyn Stream>).boxed())
    }

    /// Like [`Self::secure`], for HTTP/2.
    pub fn secure_http2(&self, dial: Dial, identity: Option<Arc<CertifiedKey>>) -> DialHttp2 {
        let connect = self.connector(dial, identity, vec![HTTP2.into(), "http/1.1".into()]);
        let if_agreed = |stream: Secured| {
            let (_, session) = stream.get_ref();
            let is_agreed = session.alpn_protocol() == Some(HTTP2.as_bytes());
            is_agreed.then(|| Box::new(stream) as Box<dyn Stream>)
        };
        Box::new(move || connect().map_ok(if_agreed).boxed())
    }

    fn connector(
        &self,
        dial: Dial,
        identity: Option<Arc<CertifiedKey>>,
        protocols: Vec<Vec<u8>>,
    ) -> impl Fn() -> BoxFuture<'static, io::Result<Secured>> + use<> {
        let Self { mut tls, name } = self.clone();
        tls.alpn_protocols = protocols;
        if let Some(identity) = identity {
            tls.client_auth_cert_resolver = Arc::new(SingleCertAndKey::from(identity));
        }
        // A resumed session would present the certificate of an earlier identity.
        tls.resumption = rustls::client::Resumption::default();
        let connector = TlsConnector::from(Arc::new(tls));
        move || {
            let connector = connector.clone();
            let name = name.clone();
            let dialling = dial();
            async move { connector.connect(name, dialling.await?).await }.boxed()
        }
    }
}

#[cfg(test)]
mod tests {
    use rcgen::KeyPair;

    use super::*;

    #[test]
    fn a_key_must_belong_to_its_certificate() {
        let own = rcgen::generate_simple_self_signed([]).unwrap();
        let certificate = own.cert.pem();
        assert!(
            identity(certificate.as_bytes(), own.signing_key.serialize_pem().as_bytes()).is_ok()
        );
        let other = KeyPair::generate().unwrap().serialize_pem();
        let fault = identity(certificate.as_bytes(), other.as_bytes()).unwrap_err();
        assert_eq!(fault, "the client key does not belong to the client certificate");
    }
}
