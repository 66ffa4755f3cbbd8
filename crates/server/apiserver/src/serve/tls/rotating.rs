//! The TLS settings for new connections. They follow a rotation of the server's authority.

use std::sync::Arc;

use tokio_rustls::TlsAcceptor;

use super::{CertificateFiles, TlsConfig, TlsError};
use crate::{
    authn::{CertifiedUser, user_of_certificate},
    pki::{Authority, CurrentAuthority},
    serve::Extensions,
    server::ApiServer,
};

/// The settings for one connection.
#[derive(Clone)]
pub struct Acceptor {
    pub tls: TlsAcceptor,
    /// The authority, and its state that `tls` trusts.
    authority: Option<(CurrentAuthority, Arc<Authority>)>,
}

impl Acceptor {
    /// The holder of a client certificate that `tls` has verified.
    pub(crate) fn peer(&self, der: &[u8]) -> Option<CertifiedUser> {
        let mut peer = user_of_certificate(der)?;
        if let Some((current, trusted)) = &self.authority {
            peer.anchors = trusted.anchors(der);
            current.record_connection(&peer.user.name, &peer.anchors);
        }
        Some(peer)
    }
}

pub struct Acceptors {
    config: TlsConfig,
    names: Vec<String>,
    other: Option<CertificateFiles>,
    last: Acceptor,
}

impl Acceptors {
    pub fn new(config: &TlsConfig, extensions: &Extensions) -> Result<Self, TlsError> {
        let other = extensions.other_certificate.clone();
        let authority = extensions.token_authority.as_ref().map(|it| (it.clone(), it.get()));
        let last = Acceptor { tls: config.acceptor(other.clone())?, authority };
        Ok(Self { config: config.clone(), names: extensions.server_names.clone(), other, last })
    }

    /// The settings for the next connection. If they cannot be renewed, the last ones stay. Each
    /// request still checks the authority of its certificate.
    pub fn current(&mut self, server: &ApiServer) -> Acceptor {
        if let Err(error) = self.renew(server) {
            tracing::warn!(%error, "the server keeps its last certificate");
        }
        self.last.clone()
    }

    /// A new acceptor has no sessions, so no client can resume one with an old certificate.
    fn renew(&mut self, server: &ApiServer) -> Result<(), TlsError> {
        let Some((current, trusted)) = &mut self.last.authority else { return Ok(()) };
        let next = current.get();
        if Arc::ptr_eq(&next, trusted) {
            return Ok(());
        }
        self.config.identity = next.server(&self.names, server.state.now())?;
        self.config.client_authority_pem = Some(next.trusted_pem());
        self.last.tls = self.config.acceptor(self.other.clone())?;
        let serving = &self.config.identity.certificate_pem;
        server.state.metrics.listener.record_certificates(serving, Some(next.certificate_pem()));
        *trusted = next;
        Ok(())
    }
}
