//! Connects to a server of HTTP/2 that is no Kubernetes API, with the same rules for TLS.

use http::Uri;
use kogge_model::chain;
use rustls::pki_types::{CertificateDer, pem::PemObject as _};

use crate::{address::Address, dial, stream::Stream, tls};

/// Opens a stream, with TLS unless the scheme is `http`. `ca` replaces the system's authorities.
/// `identity` is a certificate and its key. All three are PEM.
pub async fn connect_http2(
    url: &Uri,
    ca: Option<&[u8]>,
    identity: Option<(&[u8], &[u8])>,
) -> Result<Box<dyn Stream>, String> {
    let address: Address = url.to_string().parse().map_err(|it| chain(&it))?;
    let mut config = kube::Config::new(url.clone());
    if let Some(pem) = ca {
        let roots: Vec<_> =
            CertificateDer::pem_slice_iter(pem).flatten().map(|it| it.to_vec()).collect();
        config.root_cert = Some(
            Some(roots)
                .filter(|it| !it.is_empty())
                .ok_or("the CA's file has no certificate in PEM")?,
        );
    }
    let identity =
        identity.map(|(certificate, key)| tls::identity(certificate, key)).transpose()?;
    let server = tls::Server::of(&config, &address).map_err(|it| chain(&it))?;
    let dial = dial::tcp(address.dial);
    let Some(server) = server else { return dial().await.map_err(|it| chain(&it)) };
    let stream = server.secure_http2(dial, identity)().await.map_err(|it| chain(&it))?;
    stream.ok_or_else(|| "it does not offer HTTP/2".to_owned())
}
