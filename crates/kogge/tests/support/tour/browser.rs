//! Watches and logs over a WebSocket, as dashboards request them.

use std::{fs, path::Path};

use bytes::Bytes;
use futures::StreamExt as _;
use http::Request;
use hyper_util::rt::TokioIo;
use kogge_testkit::SOON;
use tokio_tungstenite::{WebSocketStream, tungstenite::protocol::Role};

/// Returns the first message with content. A log starts with an empty one.
pub fn first_message(kubeconfig: &Path, path: &str) -> String {
    // The key and its answer are the example of RFC 6455.
    let request = Request::get(path)
        .header("connection", "Upgrade")
        .header("upgrade", "websocket")
        .header("origin", "http://localhost")
        .header("sec-websocket-version", "13")
        .header("sec-websocket-protocol", "base64.binary.k8s.io")
        .header("sec-websocket-key", "dGhlIHNhbXBsZSBub25jZQ==");
    let config = fs::read_to_string(kubeconfig).unwrap();
    tokio::runtime::Runtime::new().unwrap().block_on(async {
        let client = kogge_client::from_kubeconfig(&config, None).await.unwrap();
        let response = client.forward(request.body(Bytes::new()).unwrap()).await.unwrap();
        assert_eq!(response.headers()["sec-websocket-accept"], "s3pPLMBiTxaQ9kYGzzhZRbK+xOo=");
        assert_eq!(response.headers()["sec-websocket-protocol"], "base64.binary.k8s.io");
        let connection = TokioIo::new(hyper::upgrade::on(response).await.unwrap());
        let socket = WebSocketStream::from_raw_socket(connection, Role::Client, None).await;
        let texts = socket.map(|it| it.unwrap().into_text().unwrap().to_string());
        let mut texts = texts.filter(|it| std::future::ready(!it.is_empty()));
        tokio::time::timeout(SOON, texts.next()).await.unwrap().unwrap()
    })
}
