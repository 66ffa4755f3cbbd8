//! TLS with the authorities that a user trusts.
//!
//! git and kubectl accept a server whose certificate is itself the trusted authority, as
//! `openssl req -x509` makes it. The usual setup of rustls refuses that.

use std::{
    fmt,
    io::{Read as _, Write as _},
    sync::Arc,
};

use rustls::{
    CertificateError, ClientConfig, ClientConnection, DigitallySignedStruct, Error, RootCertStore,
    SignatureScheme, StreamOwned,
    client::{
        VerifierBuilderError, WebPkiServerVerifier,
        danger::{HandshakeSignatureValid, ServerCertVerified, ServerCertVerifier},
        verify_server_name,
    },
    crypto::ring,
    pki_types::{CertificateDer, PrivateKeyDer, ServerName, UnixTime},
    server::ParsedCertificate,
};
use ureq::{
    Agent,
    config::Config,
    tls::{Certificate, RootCerts, TlsConfig},
    unversioned::transport::{
        Buffers, ConnectProxyConnector, ConnectionDetails, Connector, Either, LazyBuffers,
        NextTimeout, RustlsConnector, SocksConnector, TcpConnector, Transport, TransportAdapter,
    },
};

use crate::access::Access;

/// Accepts a server with a chain to one of `roots`, or with one of them as its certificate.
pub fn verifier(
    roots: Vec<CertificateDer<'static>>,
) -> Result<Arc<dyn ServerCertVerifier>, VerifierBuilderError> {
    let mut store = RootCertStore::empty();
    store.add_parsable_certificates(roots.iter().cloned());
    let provider = Arc::new(ring::default_provider());
    let by_chain = WebPkiServerVerifier::builder_with_provider(store.into(), provider).build()?;
    Ok(Arc::new(Verifier { roots, by_chain }))
}

/// An agent of ureq that checks specific root certificates with [`verifier`].
pub fn agent(config: Config, access: Access) -> Agent {
    let connector =
        ().chain(SocksConnector::default())
            .chain(ConnectProxyConnector::default())
            .chain(TcpConnector::default())
            .chain(OwnRoots)
            .chain(RustlsConnector::default());
    Agent::with_parts(config, connector, access)
}

#[derive(Debug)]
struct Verifier {
    roots: Vec<CertificateDer<'static>>,
    by_chain: Arc<WebPkiServerVerifier>,
}

impl ServerCertVerifier for Verifier {
    fn verify_server_cert(
        &self,
        own: &CertificateDer<'_>,
        others: &[CertificateDer<'_>],
        name: &ServerName<'_>,
        ocsp: &[u8],
        now: UnixTime,
    ) -> Result<ServerCertVerified, Error> {
        match self.by_chain.verify_server_cert(own, others, name, ocsp, now) {
            // An expired certificate has errors of its own, which come first.
            Err(Error::InvalidCertificate(
                CertificateError::Other(_) | CertificateError::UnknownIssuer,
            )) if self.roots.contains(own) => {
                verify_server_name(&ParsedCertificate::try_from(own)?, name)?;
                Ok(ServerCertVerified::assertion())
            }
            verified => verified,
        }
    }

    fn verify_tls12_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        self.by_chain.verify_tls12_signature(message, certificate, signature)
    }

    fn verify_tls13_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        self.by_chain.verify_tls13_signature(message, certificate, signature)
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        self.by_chain.supported_verify_schemes()
    }
}

/// Starts TLS if the configuration has specific roots. ureq's own connector takes no verifier.
#[derive(Debug)]
struct OwnRoots;

impl<In: Transport> Connector<In> for OwnRoots {
    type Out = Either<In, Encrypted>;

    fn connect(
        &self,
        details: &ConnectionDetails,
        chained: Option<In>,
    ) -> Result<Option<Self::Out>, ureq::Error> {
        let Some(plain) = chained else { return Ok(None) };
        let needs_tls = details.needs_tls() && !plain.is_tls();
        let Some(config) = needs_tls.then(|| client_config(details.config.tls_config())).flatten()
        else {
            return Ok(Some(Either::A(plain)));
        };
        let host = details.uri.host().unwrap_or_default().trim_matches(['[', ']']);
        let name = ServerName::try_from(host.to_owned());
        let name = name.map_err(|_| ureq::Error::Tls("the host is not the name of a server"))?;
        let mut connection = ClientConnection::new(Arc::new(config), name)?;
        let mut socket = TransportAdapter::new(plain.boxed(), details.current_time.clone());
        socket.set_timeout(details.timeout);
        connection.complete_io(&mut socket)?;
        let buffers = LazyBuffers::new(
            details.config.input_buffer_size(),
            details.config.output_buffer_size(),
        );
        Ok(Some(Either::B(Encrypted { buffers, stream: StreamOwned::new(connection, socket) })))
    }
}

/// `None` leaves the connection to ureq.
fn client_config(tls: &TlsConfig) -> Option<ClientConfig> {
    let RootCerts::Specific(roots) = tls.root_certs() else { return None };
    let owned = |all: &[Certificate<'_>]| -> Vec<CertificateDer<'static>> {
        all.iter().map(|it| it.der().to_vec().into()).collect()
    };
    let builder = ClientConfig::builder_with_provider(Arc::new(ring::default_provider()));
    let builder = builder.with_safe_default_protocol_versions().ok()?.dangerous();
    let builder = builder.with_custom_certificate_verifier(verifier(owned(roots)).ok()?);
    let Some(client) = tls.client_cert() else { return Some(builder.with_no_client_auth()) };
    let key = PrivateKeyDer::try_from(client.private_key().der().to_vec()).ok()?;
    builder.with_client_auth_cert(owned(client.certs()), key).ok()
}

struct Encrypted {
    buffers: LazyBuffers,
    stream: StreamOwned<ClientConnection, TransportAdapter>,
}

impl fmt::Debug for Encrypted {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Encrypted(..)")
    }
}

impl Transport for Encrypted {
    fn buffers(&mut self) -> &mut dyn Buffers {
        &mut self.buffers
    }

    fn transmit_output(&mut self, amount: usize, timeout: NextTimeout) -> Result<(), ureq::Error> {
        self.stream.sock.set_timeout(timeout);
        Ok(self.stream.write_all(&self.buffers.output()[..amount])?)
    }

    fn await_input(&mut self, timeout: NextTimeout) -> Result<bool, ureq::Error> {
        self.stream.sock.set_timeout(timeout);
        let count = self.stream.read(self.buffers.input_append_buf())?;
        self.buffers.input_appended(count);
        Ok(count != 0)
    }

    fn is_open(&mut self) -> bool {
        self.stream.sock.get_mut().is_open()
    }

    fn is_tls(&self) -> bool {
        true
    }
}

#[cfg(test)]
mod tests {
    use rcgen::{BasicConstraints, CertificateParams, IsCa, KeyPair, date_time_ymd};

    use super::*;

    fn authority(expires: i32) -> CertificateDer<'static> {
        let mut params = CertificateParams::new(["api.example.com".to_owned()]).unwrap();
        params.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
        params.not_after = date_time_ymd(expires, 1, 1);
        params.self_signed(&KeyPair::generate().unwrap()).unwrap().into()
    }

    fn is_accepted(trusted: &CertificateDer<'static>, shown: &CertificateDer, name: &str) -> bool {
        let verifier = verifier(vec![trusted.clone()]).unwrap();
        let name = name.try_into().unwrap();
        verifier.verify_server_cert(shown, &[], &name, &[], UnixTime::now()).is_ok()
    }

    #[test]
    fn a_trusted_self_signed_certificate_needs_its_name_and_its_time() {
        let valid = authority(4000);
        let expired = authority(2001);
        assert!(is_accepted(&valid, &valid, "api.example.com"));
        assert!(!is_accepted(&valid, &valid, "other.example.com"));
        assert!(!is_accepted(&expired, &expired, "api.example.com"));
        assert!(!is_accepted(&valid, &authority(4000), "api.example.com"));
    }
}
