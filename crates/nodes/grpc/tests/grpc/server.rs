//! A gRPC server on loopback, which answers with a function of the test.

use std::{
    convert::Infallible,
    fs,
    sync::{Arc, Mutex},
    time::Duration,
};

use bytes::Bytes;
use futures::stream;
use http::{HeaderMap, Request, Response};
use http_body_util::{BodyExt as _, StreamBody};
use hyper::{
    body::{Frame, Incoming},
    server::conn::http2,
    service::service_fn,
};
use hyper_util::rt::{TokioExecutor, TokioIo};
use jiff::Timestamp;
use kogge_client::Stream;
use kogge_grpc::Grpc;
use kogge_provider::Error;
use kogge_testkit::TempDir;
use tokio::{net::TcpListener, sync::Notify};
use tokio_rustls::TlsAcceptor;
use tonic::{Code, body::Body};

use crate::protobuf::{Message, bounds, instance, list, message, node};

/// The time of each provider, in seconds.
pub const NOW: i64 = 1_800_000_000;

pub const LAG: Duration = Duration::from_secs(1);

const PREFIX: &str = "/clusterautoscaler.cloudprovider.v1.externalgrpc.CloudProvider/";

#[derive(Clone)]
pub enum Reply {
    Answer(Message),
    Status(Code, &'static str),
    /// An empty answer after the notification.
    After(Arc<Notify>),
    Reset,
    /// A status with details that are not base64, in the headers or in the trailers.
    Garbled {
        is_early: bool,
    },
    WebPage,
}

pub type Handler = Arc<dyn Fn(&str, &Message) -> Reply + Send + Sync>;

pub struct Server {
    pub address: String,
    /// The TLS of the next connections.
    pub tls: Arc<Mutex<Option<TlsAcceptor>>>,
    pub dir: TempDir,
}

/// The answers of a server with the groups `a` and `b`, of one machine each.
pub fn usual(method: &str, request: &Message) -> Reply {
    Reply::Answer(match method {
        "NodeGroups" => list([bounds("a", 0, 5), bounds("b", 0, 5)]),
        "NodeGroupTargetSize" => message().int(1, 1),
        "NodeGroupNodes" => list([instance(&format!("cloud://{}", request.text(1)), 1)]),
        "NodeGroupTemplateNodeInfo" => message().with(2, node()),
        "PricingNodePrice" | "NodeGroupGetOptions" => {
            return Reply::Status(Code::Unimplemented, "");
        }
        _ => message(),
    })
}

impl Server {
    pub async fn start(handler: impl Fn(&str, &Message) -> Reply + Send + Sync + 'static) -> Self {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let address = listener.local_addr().unwrap().to_string();
        let server = Self { address, tls: Arc::default(), dir: TempDir::new().unwrap() };
        let tls = server.tls.clone();
        let handler: Handler = Arc::new(handler);
        tokio::spawn(async move {
            loop {
                let stream = listener.accept().await.unwrap().0;
                stream.set_nodelay(true).unwrap();
                let tls = tls.lock().unwrap().clone();
                tokio::spawn(serve(Box::new(stream), tls, handler.clone()));
            }
        });
        server
    }

    /// Starts a server with one answer that is not the usual one, for every group but `b`.
    pub async fn with(odd: &'static str, reply: Reply) -> Self {
        Self::start(move |method, request| {
            let is_odd = method == odd && !request.0.starts_with(&message().with(1, "b").0);
            if is_odd { reply.clone() } else { usual(method, request) }
        })
        .await
    }

    /// Returns a provider with further lines in its file.
    pub fn provider(&self, lines: &str) -> Grpc {
        configure(&self.dir, format!("address: {}\n{lines}", self.address)).unwrap()
    }
}

pub fn configure(dir: &TempDir, content: impl AsRef<[u8]>) -> Result<Grpc, Error> {
    let path = dir.path().join("cloud-config.yaml");
    fs::write(&path, content).unwrap();
    Grpc::new(&path, LAG, || Timestamp::constant(NOW, 0))
}

pub async fn serve(mut stream: Box<dyn Stream>, tls: Option<TlsAcceptor>, handler: Handler) {
    if let Some(tls) = tls {
        let Ok(secured) = tls.accept(stream).await else { return };
        stream = Box::new(secured);
    }
    let service = service_fn(move |request| respond(request, handler.clone()));
    let connection = http2::Builder::new(TokioExecutor::new());
    let _ = connection.serve_connection(TokioIo::new(stream), service).await;
}

async fn respond(request: Request<Incoming>, handler: Handler) -> Result<Response<Body>, String> {
    let method = request.uri().path().strip_prefix(PREFIX).unwrap().to_owned();
    let body = request.into_body().collect().await.map_err(|it| it.to_string())?.to_bytes();
    let garbled = || {
        let mut headers = status(Code::Internal, "garbled");
        headers.insert("grpc-status-details-bin", "?!".parse().unwrap());
        headers
    };
    Ok(match handler(&method, &Message(body[5..].to_vec())) {
        Reply::Answer(answer) => answered(&answer, status(Code::Ok, "")),
        Reply::Status(code, text) => refused(status(code, text)),
        Reply::After(signal) => {
            signal.notified().await;
            answered(&message(), status(Code::Ok, ""))
        }
        Reply::Reset => return Err("reset".to_owned()),
        Reply::Garbled { is_early: true } => refused(garbled()),
        Reply::Garbled { is_early: false } => answered(&message(), garbled()),
        Reply::WebPage => Response::new(Body::new("<html>Welcome</html>".to_owned())),
    })
}

fn status(code: Code, text: &str) -> HeaderMap {
    let mut headers = HeaderMap::new();
    headers.insert("grpc-status", (code as i32).into());
    headers.insert("grpc-message", text.parse().unwrap());
    headers
}

fn refused(status: HeaderMap) -> Response<Body> {
    let mut response = Response::new(Body::empty());
    *response.headers_mut() = status;
    response
}

fn answered(answer: &Message, status: HeaderMap) -> Response<Body> {
    let length = u32::try_from(answer.0.len()).unwrap().to_be_bytes();
    let data = Bytes::from([&[0][..], &length, &answer.0].concat());
    let frames = [Frame::data(data), Frame::trailers(status)].map(Ok::<_, Infallible>);
    Response::new(Body::new(StreamBody::new(stream::iter(frames))))
}
