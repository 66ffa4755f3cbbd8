//! Serves the webhooks of Receivers on a port of their own.
//!
//! Git hosts have no credentials of the hub and do not trust its certificate authority. So this
//! port has plain HTTP, for an ingress in front of it, and serves nothing else.

use std::net::SocketAddr;

use crate::plain_http::{self, Listener};

/// The number of open connections.
const CONNECTIONS: usize = 256;

#[derive(Clone, Debug, Default, clap::Args)]
pub struct WebhookArgs {
    /// Serve the webhooks of Receivers with plain HTTP, such as 0.0.0.0:9292 [default: off]
    #[arg(long, value_name = "IP:PORT")]
    webhook_address: Option<SocketAddr>,
}

impl WebhookArgs {
    /// `None` without the flag.
    pub async fn listen(&self, hub: &kogge_hub::Hub) -> anyhow::Result<Option<Listener>> {
        self.listen_at(hub, None).await
    }

    /// Takes the port of the flag. `None` without the flag.
    pub async fn bind(&self) -> anyhow::Result<Option<tokio::net::TcpListener>> {
        let Some(address) = self.webhook_address else { return Ok(None) };
        plain_http::bind("--webhook-address", address).await.map(Some)
    }

    /// Like `listen`. A `port` replaces that of the flag, which may be 0.
    pub async fn listen_at(
        &self,
        hub: &kogge_hub::Hub,
        port: Option<u16>,
    ) -> anyhow::Result<Option<Listener>> {
        let webhook_address =
            self.webhook_address.map(|it| SocketAddr::new(it.ip(), port.unwrap_or(it.port())));
        let Some(listener) = (Self { webhook_address }).bind().await? else { return Ok(None) };
        let webhooks = hub.webhooks();
        let answer = move |request| {
            let webhooks = webhooks.clone();
            async move { webhooks.answer(request).await }
        };
        Listener::start(listener, |it| plain_http::serve(it, CONNECTIONS, answer)).map(Some)
    }
}
