//! Reaches API servers through a proxy: HTTP or HTTPS with the method CONNECT, or SOCKS5.
//!
//! As in kubectl, a kubeconfig's `proxy-url` always applies. Otherwise `HTTPS_PROXY` applies to
//! https servers, except those on loopback and those in `NO_PROXY`. TLS runs inside the tunnel, so
//! the proxy sees no credentials of the server. No error contains those of the proxy.

use std::{env, io, sync::Arc, time::Duration};

use http::{StatusCode, Uri};
use kogge_fetch::{Access, Login};
use kube::Config;
use rustls::pki_types::{CertificateDer, pem::PemObject as _};
use tokio::{
    io::{AsyncReadExt as _, AsyncWriteExt as _},
    net::TcpStream,
    time::timeout,
};

use crate::{
    address::Address,
    dial::{self, Dial, Stream},
    error::ConnectError,
    tls,
};

/// The longest head of a proxy's response.
const MAX_HEAD_BYTES: usize = 16 << 10;

/// The client's own connect timeout, as in kube.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(30);

/// A proxy. It has no `Debug`, since it holds a password.
#[derive(Clone)]
pub struct Proxy {
    /// `host:port`
    address: String,
    /// The value of the header Proxy-Authorization.
    authorization: Option<String>,
    protocol: Protocol,
    setting: &'static str,
}

#[derive(Clone)]
enum Protocol {
    Http,
    /// The proxy's name, and the trust that counts beside the system's.
    Https(String, Trust),
    Socks(kogge_fetch::Proxy),
}

/// The certificates that a kubeconfig accepts from its cluster.
#[derive(Clone, Default)]
struct Trust {
    /// In DER.
    authorities: Option<Vec<Vec<u8>>>,
    accepts_any: bool,
}

impl Proxy {
    /// Returns the proxy for a server's URL. `proxy_url` is the field of its kubeconfig, or empty.
    ///
    /// # Errors
    /// If the setting that applies is not the URL of an HTTP, HTTPS or SOCKS5 proxy.
    pub fn find(server: &str, proxy_url: &str) -> Result<Option<Self>, ConnectError> {
        if !proxy_url.is_empty() {
            return Self::parse("proxy-url", proxy_url).map(Some);
        }
        if !server.starts_with("https://") || kogge_fetch::Proxy::is_bypassed(server) {
            return Ok(None);
        }
        let read = |name| Some((name, env::var(name).ok().filter(|it| !it.is_empty())?));
        let variable = ["HTTPS_PROXY", "https_proxy"].into_iter().find_map(read);
        variable.map(|(name, url)| Self::parse(name, &url)).transpose()
    }

    fn parse(setting: &'static str, url: &str) -> Result<Self, ConnectError> {
        let unusable = |reason| ConnectError::Proxy { setting, reason };
        let (scheme, rest) = url.split_once("://").unwrap_or(("http", url));
        let scheme = scheme.to_ascii_lowercase();
        let url = format!("{}://{rest}", if scheme == "https" { "https" } else { "http" });
        // With a slash in the password, a part of the credentials would be read as the host.
        let is_valid = url.parse::<Uri>().is_ok_and(|it| it.path() == "/" && it.query().is_none());
        let address = url.parse::<Address>().ok().filter(|_| is_valid && !url.contains('#'));
        let address = address.ok_or_else(|| {
            unusable("write http://USER:PASSWORD@HOST:PORT, and percent-encode the password")
        })?;
        let authorization = Login::of_url(&url).map(|it| it.header());
        let protocol = match scheme.as_str() {
            "http" => Protocol::Http,
            "https" => Protocol::Https(address.host, Trust::default()),
            "socks5" | "socks5h" => {
                let socks = kogge_fetch::Proxy::new(&format!("socks5://{rest}"), None);
                Protocol::Socks(socks.map_err(|_| unusable("write socks5://HOST:PORT"))?)
            }
            _ => return Err(unusable("its scheme must be http, https or socks5")),
        };
        Ok(Self { address: address.dial, authorization, protocol, setting })
    }

    /// Trusts the cluster's CA for the proxy's certificate too, as kubectl does.
    #[must_use]
    pub fn trusting(self, config: &Config) -> Self {
        let authorities = config.root_cert.clone();
        self.with(Trust { authorities, accepts_any: config.accept_invalid_certs })
    }

    /// Like [`Proxy::trusting`], for authorities in PEM.
    #[must_use]
    pub fn trusting_pem(self, pem: Option<&[u8]>, accepts_any: bool) -> Self {
        let read = |pem| CertificateDer::pem_slice_iter(pem).flatten().map(|it| it.to_vec());
        self.with(Trust { authorities: pem.map(|it| read(it).collect()), accepts_any })
    }

    fn with(mut self, trust: Trust) -> Self {
        if let Protocol::Https(_, own) = &mut self.protocol {
            *own = trust;
        }
        self
    }

    /// The proxy's `host:port`.
    pub fn address(&self) -> &str {
        &self.address
    }

    /// The field or the variable that names the proxy.
    pub fn setting(&self) -> &'static str {
        self.setting
    }

    /// Opens a tunnel to `host:port` within `limit`. The proxy resolves the name.
    pub async fn connect(&self, server: &str, limit: Duration) -> io::Result<Box<dyn Stream>> {
        let opened = timeout(limit, self.open(server)).await.unwrap_or_else(|it| Err(it.into()));
        opened.map_err(|error| {
            let address = &self.address;
            let setting = self.setting;
            io::Error::other(format!("proxy {address} from {setting} opened no tunnel: {error}"))
        })
    }

    /// Returns a function that opens tunnels to `host:port`, for a client.
    pub(crate) fn dial(self, server: String) -> Dial {
        Arc::new(move || {
            let proxy = self.clone();
            let server = server.clone();
            Box::pin(async move { proxy.connect(&server, CONNECT_TIMEOUT).await })
        })
    }

    async fn open(&self, server: &str) -> io::Result<Box<dyn Stream>> {
        let mut stream: Box<dyn Stream> = match &self.protocol {
            Protocol::Http => Box::new(dial::connect(&self.address).await?),
            Protocol::Https(name, trust) => self.open_tls(name, trust).await?,
            Protocol::Socks(socks) => {
                return Ok(Box::new(open_socks(socks.clone(), server).await?));
            }
        };
        let login = self.authorization.as_ref().map(|it| format!("Proxy-Authorization: {it}\r\n"));
        let login = login.unwrap_or_default();
        let request = format!("CONNECT {server} HTTP/1.1\r\nHost: {server}\r\n{login}\r\n");
        stream.write_all(request.as_bytes()).await?;
        stream.flush().await?;
        match read_status(&mut *stream).await? {
            status if status.is_success() => Ok(stream),
            status => Err(io::Error::other(format!("it answered {status}"))),
        }
    }

    async fn open_tls(&self, name: &str, trust: &Trust) -> io::Result<Box<dyn Stream>> {
        let address = Address { dial: self.address.clone(), host: name.to_owned() };
        let connect = |root_cert| {
            let mut config = Config::new(Uri::from_static("https://proxy"));
            config.root_cert = root_cert;
            config.accept_invalid_certs = trust.accepts_any;
            let server = tls::Server::with_tls(&config, &address).map_err(io::Error::other);
            async { server?.secure(dial::tcp(self.address.clone()), None)().await }
        };
        if trust.authorities.is_none() {
            return connect(None).await;
        }
        match connect(trust.authorities.clone()).await {
            Err(error) if error.kind() == io::ErrorKind::InvalidData => connect(None).await,
            opened => opened,
        }
    }
}

async fn open_socks(proxy: kogge_fetch::Proxy, server: &str) -> io::Result<TcpStream> {
    let (host, port) = server.rsplit_once(':').unwrap_or_default();
    let host = host.to_owned();
    let port = port.parse().map_err(io::Error::other)?;
    let connect = move || proxy.connect(&host, port, Access::Machine, CONNECT_TIMEOUT);
    let stream = tokio::task::spawn_blocking(connect).await??;
    stream.set_nonblocking(true)?;
    stream.set_nodelay(true)?;
    TcpStream::from_std(stream)
}

/// Reads the head of a response, and no byte of the tunnel after it.
async fn read_status(stream: &mut dyn Stream) -> io::Result<StatusCode> {
    let not_http = || io::Error::other("its answer is not HTTP");
    let mut head = Vec::new();
    while !head.ends_with(b"\r\n\r\n") {
        if head.len() == MAX_HEAD_BYTES {
            return Err(not_http());
        }
        head.push(stream.read_u8().await?);
    }
    let code = head.strip_prefix(b"HTTP/1.").and_then(|it| it.get(2..5));
    code.and_then(|it| StatusCode::from_bytes(it).ok()).ok_or_else(not_http)
}
