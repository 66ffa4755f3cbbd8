//! A proxy for HTTP, HTTPS and SOCKS5, and servers that only it can reach.
//!
//! The variables do not apply to loopback addresses. So the servers are named 0.0.0.0, which leads
//! to this machine too. Their ports are closed, and only the proxy has the real ones.

use std::{
    net::SocketAddr,
    process::Command,
    sync::{Arc, Mutex},
};

use kogge_apiserver::pki::Identity;
use kogge_client::Stream;
use kogge_testkit::Api;
use serde_json::Value;
use tokio::{
    io::{AsyncReadExt as _, AsyncWriteExt as _, copy_bidirectional},
    net::{TcpListener, TcpSocket, TcpStream},
    runtime::Runtime,
};
use tokio_rustls::{
    TlsAcceptor,
    rustls::{
        ServerConfig,
        crypto::ring,
        pki_types::{CertificateDer, PrivateKeyDer, pem::PemObject as _},
    },
};

/// `me:hunter2@`, in a URL and in Base64.
const LOGIN: [&str; 2] = ["me:hunter2%40", "bWU6aHVudGVyMkA="];

/// Pairs of a closed port and the `host:port` that stands behind it.
type Routes = Arc<Mutex<Vec<(TcpSocket, String)>>>;

pub struct Proxy {
    address: SocketAddr,
    routes: Routes,
    _runtime: Runtime,
}

impl Proxy {
    pub fn start() -> Self {
        Self::start_with(None)
    }

    /// With `tls`, the scheme of its URL has to be replaced.
    pub fn start_with(tls: Option<TlsAcceptor>) -> Self {
        let runtime = Runtime::new().unwrap();
        let routes = Routes::default();
        let listener = runtime.block_on(TcpListener::bind("127.0.0.1:0")).unwrap();
        let address = listener.local_addr().unwrap();
        let shared = routes.clone();
        runtime.spawn(async move {
            while let Ok((stream, _)) = listener.accept().await {
                let tls = tls.clone();
                let routes = shared.clone();
                tokio::spawn(async move {
                    match tls {
                        Some(tls) => tunnel(Box::new(tls.accept(stream).await?), routes).await,
                        None => tunnel(Box::new(stream), routes).await,
                    }
                });
            }
        });
        Self { address, routes, _runtime: runtime }
    }

    pub fn url(&self) -> String {
        format!("http://{}@{}", LOGIN[0], self.address)
    }

    /// Returns a URL at which only the proxy reaches the server.
    pub fn hide(&self, server: &str) -> String {
        let closed = TcpSocket::new_v4().unwrap();
        closed.bind(([127, 0, 0, 1], 0).into()).unwrap();
        let url = format!("https://0.0.0.0:{}", closed.local_addr().unwrap().port());
        self.routes.lock().unwrap().push((closed, server.replace("https://", "")));
        url
    }

    /// Returns the entries of a kubeconfig for the hidden server: its cluster and its user.
    pub fn entries(&self, api: &Api) -> (Value, Value) {
        let config = api.kubectl("config view --flatten --minify -o json").ok();
        let config: Value = serde_json::from_str(&config).unwrap();
        let mut cluster = config["clusters"][0]["cluster"].clone();
        cluster["server"] = self.hide(cluster["server"].as_str().unwrap()).into();
        cluster["tls-server-name"] = "127.0.0.1".into();
        (cluster, config["users"][0]["user"].clone())
    }
}

pub fn acceptor(identity: &Identity) -> TlsAcceptor {
    let certificate = CertificateDer::from_pem_slice(identity.certificate_pem.as_bytes()).unwrap();
    let key = PrivateKeyDer::from_pem_slice(identity.key_pem.as_bytes()).unwrap();
    let config = ServerConfig::builder_with_provider(Arc::new(ring::default_provider()));
    let config = config.with_safe_default_protocol_versions().unwrap().with_no_client_auth();
    Arc::new(config.with_single_cert(vec![certificate], key).unwrap()).into()
}

async fn tunnel(mut stream: Box<dyn Stream>, routes: Routes) -> std::io::Result<()> {
    let mut head = String::from(char::from(stream.read_u8().await?));
    if head == "\x05" {
        return socks(stream, routes).await;
    }
    while !head.ends_with("\r\n\r\n") {
        head.push(stream.read_u8().await?.into());
    }
    if !head.contains(&format!("Proxy-Authorization: Basic {}\r\n", LOGIN[1])) {
        return stream.write_all(b"HTTP/1.1 407 Log in\r\n\r\n").await;
    }
    let is_asked = |it: &&(TcpSocket, String)| {
        head.starts_with(&format!("CONNECT 0.0.0.0:{} ", it.0.local_addr().unwrap().port()))
    };
    let server = routes.lock().unwrap().iter().find(is_asked).map(|it| it.1.clone());
    let Some(server) = server else {
        return stream.write_all(b"HTTP/1.1 403 Forbidden\r\n\r\n").await;
    };
    let mut server = TcpStream::connect(server).await?;
    stream.write_all(b"HTTP/1.1 200 Connection established\r\nVia: test\r\n\r\n").await?;
    copy_bidirectional(&mut stream, &mut server).await.map(drop)
}

/// Serves SOCKS5 with a password, for an address of IPv4.
async fn socks(mut stream: Box<dyn Stream>, routes: Routes) -> std::io::Result<()> {
    let mut methods = [0; 3];
    let mut login = [0; 13];
    let mut request = [0; 10];
    stream.read_exact(&mut methods).await?;
    stream.write_all(&[5, 2]).await?;
    stream.read_exact(&mut login).await?;
    assert_eq!(&login, b"\x01\x02me\x08hunter2@");
    stream.write_all(&[1, 0]).await?;
    stream.read_exact(&mut request).await?;
    let port = u16::from_be_bytes([request[8], request[9]]);
    let is_asked = |it: &&(TcpSocket, String)| it.0.local_addr().unwrap().port() == port;
    let server = routes.lock().unwrap().iter().find(is_asked).unwrap().1.clone();
    let mut server = TcpStream::connect(server).await?;
    stream.write_all(&[5, 0, 0, 1, 0, 0, 0, 0, 0, 0]).await?;
    copy_bidirectional(&mut stream, &mut server).await.map(drop)
}

pub fn behind(mut command: Command, proxy: &str) -> Command {
    command.env("HTTPS_PROXY", proxy).env_remove("NO_PROXY").env_remove("no_proxy");
    command
}
