//! Servers with a fault, and kubeconfigs for them.

use std::{
    fs,
    net::SocketAddr,
    path::{Path, PathBuf},
};

use base64::{Engine as _, engine::general_purpose::STANDARD};
use jiff::{SignedDuration, Timestamp, fmt::rfc2822::DateTimePrinter};
use kogge_apiserver::pki::Identity;
use serde_json::{Value, json};
use tokio::{
    io::{AsyncRead, AsyncReadExt as _, AsyncWrite, AsyncWriteExt as _},
    net::TcpListener,
    runtime::Runtime,
};

use crate::proxy::acceptor;

#[expect(clippy::disallowed_methods, reason = "a test is its own main")]
pub fn days_ago(days: i64) -> Timestamp {
    Timestamp::now() - SignedDuration::from_hours(24 * days)
}

/// A server that answers every request with status 401, as a hub does without credentials.
pub struct Server {
    pub address: SocketAddr,
    _runtime: Runtime,
}

impl Server {
    /// Starts a server whose clock is `days` behind. Without an identity it speaks no TLS.
    pub fn start(ip: &str, identity: Option<&Identity>, days: i64) -> Self {
        let runtime = Runtime::new().unwrap();
        let listener = runtime.block_on(TcpListener::bind((ip, 0))).unwrap();
        let address = listener.local_addr().unwrap();
        let tls = identity.map(acceptor);
        runtime.spawn(async move {
            while let Ok((stream, _)) = listener.accept().await {
                let tls = tls.clone();
                tokio::spawn(async move {
                    match tls {
                        Some(tls) => answer(tls.accept(stream).await?, days).await,
                        None => answer(stream, days).await,
                    }
                });
            }
        });
        Self { address, _runtime: runtime }
    }

    pub fn url(&self) -> String {
        format!("https://{}", self.address)
    }
}

async fn answer(mut stream: impl AsyncRead + AsyncWrite + Unpin, days: i64) -> std::io::Result<()> {
    stream.read_u8().await?;
    let date = DateTimePrinter::new().timestamp_to_rfc9110_string(&days_ago(days)).unwrap();
    let head = "HTTP/1.1 401 Unauthorized\r\nconnection: close\r\ncontent-length: 0";
    stream.write_all(format!("{head}\r\ndate: {date}\r\n\r\n").as_bytes()).await?;
    stream.flush().await?;
    stream.read_to_end(&mut Vec::new()).await.map(drop)
}

/// Returns the entry of a cluster in a kubeconfig.
pub fn cluster(server: &str, authority: &str) -> Value {
    json!({"server": server, "certificate-authority-data": STANDARD.encode(authority)})
}

/// Returns the entry of a user in a kubeconfig.
pub fn user(identity: &Identity) -> Value {
    json!({"client-certificate-data": STANDARD.encode(&identity.certificate_pem),
        "client-key-data": STANDARD.encode(&identity.key_pem)})
}

/// Writes or replaces the kubeconfig of a test.
pub fn kubeconfig(dir: &Path, cluster: &Value, user: &Value) -> PathBuf {
    let config = kogge_client::kubeconfig::single("it", cluster, user);
    let path = dir.join("test.kubeconfig");
    fs::write(&path, config.to_string()).unwrap();
    path
}
