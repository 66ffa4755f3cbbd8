//! A client over streams that its caller opens, for servers that may need a relay.

use std::{
    error::Error as _,
    io,
    pin::Pin,
    sync::Arc,
    task::{Context, Poll},
    time::Duration,
};

use futures::future::BoxFuture;
use http::{Request, Uri};
use http_body_util::BodyExt as _;
use hyper_timeout::TimeoutConnector;
use hyper_util::{
    client::legacy::{
        self,
        connect::{Connected, Connection, HttpConnector},
    },
    rt::{TokioExecutor, TokioIo, TokioTimer},
};
use kube::{
    Config,
    client::{Body, ConfigExt as _, middleware::BaseUriLayer},
};
use tokio::{
    io::{AsyncRead, AsyncWrite, ReadBuf},
    net::TcpStream,
};
use tower::{BoxError, Service, ServiceBuilder, ServiceExt as _};

use crate::multiplex::Watches;
pub use crate::stream::Stream;

/// Opens a stream to one server.
pub type Dial = Arc<dyn Fn() -> BoxFuture<'static, io::Result<Box<dyn Stream>>> + Send + Sync>;

/// Returns when this process has its [permit](kogge_fetch::permit). Each write waits for that.
pub async fn permitted() {
    while !kogge_fetch::permit::is_held() {
        tokio::time::sleep(kogge_fetch::permit::POLL).await;
    }
}

/// Creates a client without credentials. `dial` opens its connections, with TLS if they need it.
pub(crate) fn client(
    config: &Config,
    dial: Dial,
    watches: Option<Watches>,
) -> kube::Result<kube::Client> {
    let mut connector = TimeoutConnector::new(Connector(dial));
    connector.set_connect_timeout(config.connect_timeout);
    connector.set_read_timeout(config.read_timeout);
    connector.set_write_timeout(config.write_timeout);
    let http = pool().build::<_, Body>(connector);
    let watches = watches.map(Arc::new);
    let send = move |request: Request<Body>| {
        let http = http.clone();
        let watches = watches.clone();
        async move {
            let (head, body) = request.into_parts();
            let head = Request::from_parts(head, ());
            if !head.method().is_safe() {
                permitted().await;
            }
            if let Some(watches) = watches
                && let Some(response) = Box::pin(watches.open(&head)).await
            {
                return Ok::<_, BoxError>(response);
            }
            let response = http.request(head.map(|()| body)).await?;
            Ok(response.map(|it| it.map_err(BoxError::from).boxed_unsync()))
        }
    };
    let service = ServiceBuilder::new()
        .layer(config.base_uri_layer())
        .layer(config.extra_headers_layer()?)
        .service_fn(send);
    Ok(kube::Client::new(service, config.default_namespace.clone()))
}

/// The transport of a client without TLS and credentials, for streams that are protected already.
pub(crate) fn plain_service(
    dial: Dial,
) -> impl Service<
    Request<Body>,
    Response = http::Response<hyper::body::Incoming>,
    Error = legacy::Error,
    Future: Send + 'static,
> + Clone
+ Send
+ Sync
+ 'static {
    let http = pool().build::<_, Body>(Connector(dial));
    let send = move |request: Request<Body>| {
        let http = http.clone();
        async move {
            if !request.method().is_safe() {
                permitted().await;
            }
            http.request(request).await
        }
    };
    let base = BaseUriLayer::new(Uri::from_static("http://cluster"));
    ServiceBuilder::new().layer(base).service_fn(send)
}

/// Returns a function that opens TCP connections to `host:port`.
pub(crate) fn tcp(address: String) -> Dial {
    Arc::new(move || {
        let address = address.clone();
        Box::pin(async move { Ok(Box::new(connect(&address).await?) as Box<dyn Stream>) })
    })
}

/// Opens a TCP connection that sends small writes at once.
pub(crate) async fn connect(address: &str) -> io::Result<TcpStream> {
    // This connector tries IPv4 while an address of IPv6 is silent.
    let mut connector = HttpConnector::new();
    connector.set_nodelay(true);
    // A NAT would otherwise forget the connection of a silent log.
    connector.set_keepalive(Some(Duration::from_secs(30)));
    let url: Uri = format!("http://{address}").parse().map_err(io::Error::other)?;
    let stream = connector.oneshot(url).await.map_err(|error| {
        match error.source().and_then(|it| it.downcast_ref::<io::Error>()) {
            Some(cause) => io::Error::new(cause.kind(), cause.to_string()),
            None => io::Error::other(error),
        }
    })?;
    Ok(stream.into_inner())
}

fn pool() -> legacy::Builder {
    let mut builder = legacy::Client::builder(TokioExecutor::new());
    // Without a timer, the connections of a burst would stay open until the next request.
    builder.pool_timer(TokioTimer::new());
    builder
}

#[derive(Clone)]
struct Connector(Dial);

impl Service<Uri> for Connector {
    type Response = TokioIo<Dialled>;
    type Error = io::Error;
    type Future = BoxFuture<'static, io::Result<Self::Response>>;

    fn poll_ready(&mut self, _: &mut Context<'_>) -> Poll<io::Result<()>> {
        Poll::Ready(Ok(()))
    }

    fn call(&mut self, _: Uri) -> Self::Future {
        let dialling = (self.0)();
        Box::pin(async move { Ok(TokioIo::new(Dialled(dialling.await?))) })
    }
}

struct Dialled(Box<dyn Stream>);

impl Connection for Dialled {
    fn connected(&self) -> Connected {
        Connected::new()
    }
}

impl AsyncRead for Dialled {
    fn poll_read(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        into: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        Pin::new(&mut self.0).poll_read(context, into)
    }
}

impl AsyncWrite for Dialled {
    fn poll_write(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        bytes: &[u8],
    ) -> Poll<io::Result<usize>> {
        Pin::new(&mut self.0).poll_write(context, bytes)
    }

    fn poll_flush(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.0).poll_flush(context)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.0).poll_shutdown(context)
    }
}
