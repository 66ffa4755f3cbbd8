//! Opens a connection to an API server step by step: a proxy or DNS and TCP, then TLS.

use std::{io, net::SocketAddr, sync::Arc};

use futures::{FutureExt as _, future::select_ok};
use jiff::Timestamp;
use kogge_client::{
    Address, Client, Proxy, Stream,
    kubeconfig::{Settings, file_or_data},
    kubeconfig_files::Access,
    tls_config,
};
use kogge_model::{chain, object};
use kogge_protocol::diagnosis::Validity;
use kube::Config;
use serde_json::Value;
use tokio::net::{TcpStream, lookup_host};
use tokio_rustls::{
    TlsConnector,
    rustls::{self, CertificateError, pki_types::ServerName},
};
use x509_parser::{extensions::GeneralName, pem::Pem};

use super::{Fact, TIMEOUT, limited};

pub struct Connection {
    /// `host:port`
    pub address: String,
    /// The name that the server's certificate must have.
    pub name: String,
    pub proxy: Option<Proxy>,
    pub progress: Progress,
    /// The trusted authority that expires last. `None` for the system's authorities.
    pub authority: Option<Certificate>,
    pub credential: Credential,
}

/// The step at which the attempt ended.
pub enum Progress {
    /// The setting of the proxy cannot be used, or the proxy opened no tunnel.
    NoTunnel(String),
    NoDns(String),
    Refused,
    NoTcp(String),
    NoTls(String),
    /// The URL asks for HTTP without TLS.
    Plain,
    Tls(Certificate, Trust),
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Trust {
    Verified,
    NotVerified,
    UnknownIssuer,
    WrongName,
    OutsideValidity,
    Other(String),
}

#[derive(Clone, Debug)]
pub struct Certificate {
    pub issuer: String,
    pub names: Vec<String>,
    pub validity: Validity,
}

#[derive(Clone, Copy)]
pub enum Credential {
    Certificate(Validity),
    Token(Validity),
    /// A plugin, a token without an expiry, or nothing.
    Other,
}

/// Tries the connection. Returns a client if it is safe to send requests.
///
/// # Errors
/// If the entries of the kubeconfig cannot be used.
pub async fn open(access: &Access) -> Fact<(Connection, Fact<Client>)> {
    let settings = Settings::read(&access.kubeconfig().to_string(), None).await;
    let config = settings.map_err(|it| it.to_string())?.config;
    let address = access.server().parse::<Address>();
    let Address { dial, host } = address.map_err(|_| "the server is not a valid URL")?;
    let name = config.tls_server_name.clone().unwrap_or(host);
    let proxy = Proxy::find(access.server(), object::text(&access.hub, "/proxy-url"));
    let proxy = proxy.map(|found| found.map(|it| it.trusting(&config)));
    let progress = match &proxy {
        Ok(proxy) => Box::pin(attempt(&config, proxy.as_ref(), &dial, &name)).await,
        Err(error) => Progress::NoTunnel(error.to_string()),
    };
    let client = match &progress {
        Progress::Plain | Progress::Tls(_, Trust::Verified | Trust::NotVerified) => {
            Ok(access.client().await.map_err(|it| chain(&it))?)
        }
        _ => Err("the connection failed".to_owned()),
    };
    let connection = Connection {
        address: dial,
        name,
        proxy: proxy.ok().flatten(),
        progress,
        authority: embedded(&access.hub, "certificate-authority")
            .into_iter()
            .max_by_key(|it| it.validity.until),
        credential: credential(&access.user),
    };
    Ok((connection, client))
}

fn credential(user: &Value) -> Credential {
    match embedded(user, "client-certificate").first() {
        Some(certificate) => Credential::Certificate(certificate.validity),
        None => Validity::of_token(object::text(user, "/token"))
            .map_or(Credential::Other, Credential::Token),
    }
}

/// Returns the first address of `host:port` that accepts a connection.
async fn reach(dial: &str) -> Result<SocketAddr, Progress> {
    let resolved = limited(async { lookup_host(dial).await.map_err(|it| it.to_string()) });
    let addresses: Vec<SocketAddr> = resolved.await.map_err(Progress::NoDns)?.collect();
    if addresses.is_empty() {
        return Err(Progress::NoDns("the name has no address".to_owned()));
    }
    let connections = select_ok(addresses.iter().map(|it| Box::pin(TcpStream::connect(*it))));
    let connected =
        limited(connections.map(|result| Ok(result.and_then(|(stream, _)| stream.peer_addr()))))
            .await;
    connected.map_err(Progress::NoTcp)?.map_err(|error| match error.kind() {
        io::ErrorKind::ConnectionRefused => Progress::Refused,
        _ => Progress::NoTcp(error.to_string()),
    })
}

async fn attempt(config: &Config, proxy: Option<&Proxy>, dial: &str, name: &str) -> Progress {
    let reached = match proxy {
        Some(proxy) => match proxy.connect(dial, TIMEOUT).await {
            Ok(_) => Ok(dial.to_owned()),
            Err(error) => Err(Progress::NoTunnel(error.to_string())),
        },
        None => reach(dial).await.map(|it| it.to_string()),
    };
    let address = match reached {
        Ok(address) => address,
        Err(progress) => return progress,
    };
    let connect = || async {
        match proxy {
            Some(proxy) => proxy.connect(&address, TIMEOUT).await,
            None => Ok(Box::new(TcpStream::connect(address.as_str()).await?) as Box<dyn Stream>),
        }
    };
    if config.cluster_url.scheme_str() == Some("http") {
        return Progress::Plain;
    }
    // A handshake that fails does not return the certificate, so the first one verifies nothing.
    let (unverified, verified) = tokio::join!(
        handshake(config, connect(), name, false),
        handshake(config, connect(), name, true)
    );
    match unverified {
        Ok(certificate) if config.accept_invalid_certs => {
            Progress::Tls(certificate, Trust::NotVerified)
        }
        Ok(certificate) => Progress::Tls(certificate, trust(verified.err())),
        Err(error) => Progress::NoTls(error.to_string()),
    }
}

/// Returns the server's certificate. Sends neither credentials nor a request.
async fn handshake(
    config: &Config,
    stream: impl Future<Output = io::Result<Box<dyn Stream>>>,
    name: &str,
    verify: bool,
) -> io::Result<Certificate> {
    let mut config = config.clone();
    config.accept_invalid_certs = !verify;
    let tls = tls_config(&config).map_err(io::Error::other)?;
    let name = ServerName::try_from(name.to_owned()).map_err(io::Error::other)?;
    let connect = async { TlsConnector::from(Arc::new(tls)).connect(name, stream.await?).await };
    let stream = tokio::time::timeout(TIMEOUT, connect).await??;
    let (_, session) = stream.get_ref();
    let first = session.peer_certificates().and_then(<[_]>::first);
    first.and_then(|it| parse(it)).ok_or_else(|| io::Error::other("the certificate is invalid"))
}

fn trust(error: Option<io::Error>) -> Trust {
    use CertificateError as E;
    let Some(error) = error else { return Trust::Verified };
    let Some(rustls::Error::InvalidCertificate(fault)) =
        error.get_ref().and_then(|it| it.downcast_ref())
    else {
        return Trust::Other(error.to_string());
    };
    match fault {
        E::UnknownIssuer | E::BadSignature => Trust::UnknownIssuer,
        E::NotValidForName | E::NotValidForNameContext { .. } => Trust::WrongName,
        E::Expired | E::ExpiredContext { .. } | E::NotValidYet | E::NotValidYetContext { .. } => {
            Trust::OutsideValidity
        }
        _ => Trust::Other(error.to_string()),
    }
}

fn embedded(entry: &Value, field: &str) -> Vec<Certificate> {
    certificates(&file_or_data(entry, field).ok().flatten().unwrap_or_default())
}

/// Returns the valid certificates of a PEM text.
pub fn certificates(pem: &[u8]) -> Vec<Certificate> {
    Pem::iter_from_buffer(pem).map_while(Result::ok).filter_map(|it| parse(&it.contents)).collect()
}

fn parse(der: &[u8]) -> Option<Certificate> {
    let (_, certificate) = x509_parser::parse_x509_certificate(der).ok()?;
    let common_name = certificate.issuer().iter_common_name().find_map(|it| it.as_str().ok());
    let issuer = common_name.map_or_else(|| certificate.issuer().to_string(), str::to_owned);
    let names = certificate.subject_alternative_name().ok().flatten();
    let names = names.iter().flat_map(|it| &it.value.general_names).filter_map(name).collect();
    let time = |it: x509_parser::time::ASN1Time| Timestamp::from_second(it.timestamp()).ok();
    let validity = certificate.validity();
    let validity = Validity { from: time(validity.not_before), until: time(validity.not_after)? };
    Some(Certificate { issuer, names, validity })
}

fn name(name: &GeneralName<'_>) -> Option<String> {
    match *name {
        GeneralName::DNSName(name) => Some(name.to_owned()),
        GeneralName::IPAddress(bytes) => {
            let v4 = <[u8; 4]>::try_from(bytes).map(std::net::IpAddr::from);
            let address = v4.or_else(|_| <[u8; 16]>::try_from(bytes).map(std::net::IpAddr::from));
            Some(address.ok()?.to_string())
        }
        _ => None,
    }
}
