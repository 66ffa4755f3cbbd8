//! Creates clients from kubeconfigs, tokens and services in this process.

use std::{fmt, sync::Arc};

use base64::{Engine as _, engine::general_purpose::STANDARD};
use bytes::Bytes;
use http::{HeaderMap, Request, Response};
use kube::client::Body;
use serde_json::json;
use tower::{BoxError, Service, service_fn};

use crate::{
    address::Address,
    client::{Client, encode},
    dial::{self, Dial},
    error::ConnectError,
    forward::Transports,
    kubeconfig::Settings,
    limits::Enforced,
    login::Login,
    polite,
    proxy::Proxy,
    tls,
    transport::Transport,
};

/// The content of a Cluster's Secret. `Debug` shows no token.
#[derive(Clone, Default, PartialEq, Eq)]
pub struct Credentials {
    /// `https://host:port`
    pub server: String,
    /// PEM. `None` stands for the system's roots.
    pub ca: Option<Vec<u8>>,
    pub token: String,
    pub insecure_skip_tls_verification: bool,
    /// The name in the server's certificate, if that is not the host of `server`.
    pub tls_server_name: Option<String>,
    /// The proxy for this server. `None` leaves the choice to `HTTPS_PROXY`.
    pub proxy_url: Option<String>,
    /// A client with these credentials is [read-only](Client::read_only).
    pub is_read_only: bool,
}

impl fmt::Debug for Credentials {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Credentials").field("server", &self.server).finish_non_exhaustive()
    }
}

/// Creates a client for a context of the user's kubeconfig, by default the current one.
pub async fn from_kubeconfig(yaml: &str, context: Option<&str>) -> Result<Client, ConnectError> {
    from_settings(Settings::read(yaml, context).await?, None).await.map(Client::of_own_server)
}

/// Creates a client for the current context of a kubeconfig. `dial` opens its connections, if
/// given, and must then use the [`Proxy`] itself.
pub async fn from_kubeconfig_with_dial(
    yaml: &str,
    dial: Option<Dial>,
) -> Result<Client, ConnectError> {
    from_settings(Settings::read(yaml, None).await?, dial).await
}

/// Like [`from_kubeconfig`], for a server in the same network. It ignores `HTTPS_PROXY`.
pub async fn from_kubeconfig_without_proxy(yaml: &str) -> Result<Client, ConnectError> {
    let settings = Settings { proxy_url: None, ..Settings::read(yaml, None).await? };
    from_settings(settings, None).await.map(Client::of_own_server)
}

/// Like [`from_kubeconfig`], for callers that need kube's typed API. It repeats no request.
pub async fn kube_client(yaml: &str) -> Result<kube::Client, ConnectError> {
    let transport = Arc::new(transport(Settings::read(yaml, None).await?, None).await?);
    let send = move |request| {
        let transport = transport.clone();
        async move { transport.send(request).await }
    };
    Ok(kube::Client::new(service_fn(send), "default"))
}

/// Creates a client with the bearer token of a joined cluster.
pub async fn from_token(
    credentials: &Credentials,
    dial: Option<Dial>,
) -> Result<Client, ConnectError> {
    let client = from_settings(with_token(credentials).await?, dial).await?;
    Ok(if credentials.is_read_only { client.read_only() } else { client })
}

/// Like [`from_token`], for a server on this machine. It ignores `HTTPS_PROXY`.
pub async fn from_token_without_proxy(credentials: &Credentials) -> Result<Client, ConnectError> {
    let settings = Settings { proxy_url: None, ..with_token(credentials).await? };
    let client = from_settings(settings, None).await?;
    Ok(if credentials.is_read_only { client.read_only() } else { client })
}

async fn with_token(credentials: &Credentials) -> Result<Settings, ConnectError> {
    credentials.server.parse::<Address>()?;
    let cluster = json!({
        "server": credentials.server,
        "certificate-authority-data": credentials.ca.as_ref().map(|it| STANDARD.encode(it)),
        "insecure-skip-tls-verify": credentials.insecure_skip_tls_verification,
        "tls-server-name": credentials.tls_server_name,
        "proxy-url": credentials.proxy_url,
    });
    Settings::of(cluster, json!({"token": credentials.token})).await
}

/// Creates a client for an API server in this process.
pub fn from_service<S, B>(service: S) -> Client
where
    S: Service<Request<Body>, Response = Response<B>> + Send + 'static,
    S::Future: Send + 'static,
    S::Error: Into<BoxError>,
    B: http_body::Body<Data = Bytes> + Send + 'static,
    B::Error: Into<BoxError>,
{
    let limited = Enforced(service);
    Client::new(kube::Client::new(limited, "default"))
}

/// Creates a client whose requests all fail as unreachable, for this reason.
pub fn unreachable(why: String) -> Client {
    let fail = move |_| std::future::ready(Err::<Response<Body>, BoxError>(why.clone().into()));
    from_service(service_fn(fail))
}

/// Creates a client that reaches a cluster through the hub. It shares the connections and
/// credentials of `hub`, so that a credential plugin does not run for each cluster. `prepare` may
/// change the headers of each request.
pub fn through_hub(hub: &Client, cluster: &str, prepare: fn(&mut HeaderMap)) -> Client {
    let hub = hub.clone();
    let cluster = encode(cluster);
    from_service(service_fn(move |request: Request<Body>| {
        let hub = hub.clone();
        let (mut head, body) = request.into_parts();
        let uri = format!("/clusters/{cluster}{}", head.uri).parse();
        prepare(&mut head.headers);
        async move {
            head.uri = uri?;
            let request = Request::from_parts(head, body.collect_bytes().await?);
            Ok::<_, BoxError>(hub.forward(request).await?)
        }
    }))
}

async fn from_settings(settings: Settings, dial: Option<Dial>) -> Result<Client, ConnectError> {
    let compresses = !settings.config.disable_compression;
    let transports = Arc::new(Transports::new(transport(settings, dial).await?));
    let shared = transports.clone();
    let send = move |request| {
        let transports = shared.clone();
        async move { polite::request(request, compresses, |it| transports.own.send(it)).await }
    };
    Ok(from_service(service_fn(send)).with_transports(transports))
}

async fn transport(settings: Settings, dial: Option<Dial>) -> Result<Transport, ConnectError> {
    let Settings { config, proxy_url, user } = settings;
    let url = config.cluster_url.to_string();
    let address: Address = url.parse()?;
    let server = tls::Server::of(&config, &address)?;
    let proxy = proxy_url.map(|it| Proxy::find(&url, &it)).transpose()?.flatten();
    let dial = dial.unwrap_or_else(|| match proxy {
        Some(proxy) => proxy.trusting(&config).dial(address.dial),
        None => dial::tcp(address.dial),
    });
    let login = Box::pin(Login::of(&user, config.auth_info.exec.clone())).await;
    let login = login.map_err(|it| ConnectError::Client(it.0))?;
    Ok(Transport::new(config, dial, server, login))
}
