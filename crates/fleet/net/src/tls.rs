//! TLS 1.3 between members. Both sides show a certificate of the fleet.
//!
//! An expired certificate is accepted for another week. Only the hub renews certificates, and the
//! fleet must go on while the hub is down. `links` checks fences once the connection is open.

use std::{fmt, sync::Arc, time::Duration};

use jiff::Timestamp;
use kogge_model::verification_time;
use rustls::{
    CertificateError, ClientConfig, DigitallySignedStruct, DistinguishedName, Error, RootCertStore,
    ServerConfig, SignatureScheme,
    client::{
        Resumption, WebPkiServerVerifier,
        danger::{HandshakeSignatureValid, ServerCertVerified, ServerCertVerifier},
    },
    crypto::CryptoProvider,
    pki_types::{CertificateDer, PrivateKeyDer, PrivatePkcs8KeyDer, ServerName, UnixTime},
    server::danger::{ClientCertVerified, ClientCertVerifier},
};

use crate::{
    certificate::{expires, peer_identity},
    identity::Identity,
};

/// The ALPN protocol of links for frames.
const FRAMES: &[u8] = b"kogge-gossip/3";

/// The ALPN protocol of TCP connections for one side stream.
pub(crate) const SIDE_STREAM: &[u8] = b"kogge-beside/1";

/// The ALPN protocol of TCP connections that wait for a side stream in the other direction.
pub(crate) const SPARE: &[u8] = b"kogge-spare/1";

/// A placeholder for the server name. The verifier takes the name from the certificate.
pub(crate) const ANY_NAME: &str = "member";

/// The TLS configuration of one member, for both ends of its links.
#[derive(Clone)]
pub(crate) struct Tls {
    pub server: Arc<ServerConfig>,
    pub client: Arc<ClientConfig>,
    /// The client configuration for side streams.
    pub side_client: Arc<ClientConfig>,
    pub spare_client: Arc<ClientConfig>,
}

impl Tls {
    pub fn new(identity: &Identity, now: fn() -> Timestamp) -> Result<Self, Error> {
        let provider = Arc::new(rustls::crypto::ring::default_provider());
        let mut roots = RootCertStore::empty();
        for authority in &identity.issued.trust.authorities {
            roots.add(CertificateDer::from(authority.clone()))?;
        }
        let chains = WebPkiServerVerifier::builder_with_provider(Arc::new(roots), provider.clone())
            .build()
            .map_err(|it| Error::General(it.to_string()))?;
        let verifier = Arc::new(Verifier { chains, now, provider: provider.clone() });
        let chain = vec![CertificateDer::from(identity.issued.certificate.clone())];
        let key = || PrivateKeyDer::from(PrivatePkcs8KeyDer::from(identity.key.pkcs8().to_vec()));
        let mut server = ServerConfig::builder_with_provider(provider.clone())
            .with_protocol_versions(&[&rustls::version::TLS13])?
            .with_client_cert_verifier(verifier.clone())
            .with_single_cert(chain.clone(), key())?;
        // No session resumption: each link checks the peer's certificate again.
        server.send_tls13_tickets = 0;
        server.alpn_protocols = vec![FRAMES.to_vec(), SIDE_STREAM.to_vec(), SPARE.to_vec()];
        let mut client = ClientConfig::builder_with_provider(provider)
            .with_protocol_versions(&[&rustls::version::TLS13])?
            .dangerous()
            .with_custom_certificate_verifier(verifier)
            .with_client_auth_cert(chain, key())?;
        client.resumption = Resumption::disabled();
        let speaking = |protocol: &[u8]| {
            let mut client = client.clone();
            client.alpn_protocols = vec![protocol.to_vec()];
            Arc::new(client)
        };
        Ok(Self {
            server: Arc::new(server),
            client: speaking(FRAMES),
            side_client: speaking(SIDE_STREAM),
            spare_client: speaking(SPARE),
        })
    }
}

/// Accepts certificates that the fleet signed, that have one name, and that have not expired or are
/// in their grace period. Verifies both clients and servers.
struct Verifier {
    chains: Arc<WebPkiServerVerifier>,
    now: fn() -> Timestamp,
    provider: Arc<CryptoProvider>,
}

impl fmt::Debug for Verifier {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Verifier")
    }
}

impl Verifier {
    fn verify(
        &self,
        certificate: &CertificateDer<'_>,
        intermediates: &[CertificateDer<'_>],
    ) -> Result<(), Error> {
        let bad = || Error::InvalidCertificate(CertificateError::BadEncoding);
        let name = peer_identity(certificate).ok_or_else(bad)?.name;
        let now = u64::try_from((self.now)().as_second()).unwrap_or(0);
        let now = Duration::from_secs(now);
        let expires = expires(certificate).ok_or_else(bad)?;
        let name = ServerName::try_from(name.to_string()).map_err(|_| bad())?;
        let at = UnixTime::since_unix_epoch(verification_time(expires, now));
        self.chains.verify_server_cert(certificate, intermediates, &name, &[], at).map(|_| ())
    }
}

/// The methods that rustls requires for the certificates of servers and of clients alike.
macro_rules! signature_methods {
    () => {
        fn verify_tls12_signature(
            &self,
            _: &[u8],
            _: &CertificateDer<'_>,
            _: &DigitallySignedStruct,
        ) -> Result<HandshakeSignatureValid, Error> {
            // Never called, since TLS 1.2 is not offered.
            Err(Error::PeerIncompatible(rustls::PeerIncompatible::Tls12NotOfferedOrEnabled))
        }

        fn verify_tls13_signature(
            &self,
            message: &[u8],
            certificate: &CertificateDer<'_>,
            signed: &DigitallySignedStruct,
        ) -> Result<HandshakeSignatureValid, Error> {
            let algorithms = &self.provider.signature_verification_algorithms;
            rustls::crypto::verify_tls13_signature(message, certificate, signed, algorithms)
        }

        fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
            vec![SignatureScheme::ED25519]
        }
    };
}

impl ServerCertVerifier for Verifier {
    fn verify_server_cert(
        &self,
        certificate: &CertificateDer<'_>,
        intermediates: &[CertificateDer<'_>],
        _: &ServerName<'_>,
        _: &[u8],
        _: UnixTime,
    ) -> Result<ServerCertVerified, Error> {
        self.verify(certificate, intermediates).map(|()| ServerCertVerified::assertion())
    }

    signature_methods!();
}

impl ClientCertVerifier for Verifier {
    fn root_hint_subjects(&self) -> &[DistinguishedName] {
        &[]
    }

    fn verify_client_cert(
        &self,
        certificate: &CertificateDer<'_>,
        intermediates: &[CertificateDer<'_>],
        _: UnixTime,
    ) -> Result<ClientCertVerified, Error> {
        self.verify(certificate, intermediates).map(|()| ClientCertVerified::assertion())
    }

    signature_methods!();
}
