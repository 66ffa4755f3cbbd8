//! Limits of a server on a socket, and impersonation on extra routes.

use std::{net::SocketAddr, sync::Arc, time::Duration};

use futures::{FutureExt as _, future::BoxFuture};
use http::{Request, Response, StatusCode, request::Parts};
use kogge_apiserver::{
    Authorization, Body, Config, User,
    audit::{self, Audit, Policy},
    authn::StaticTokens,
    pki::{Authority, Identity},
    serve::{Extensions, ExtraRoutes, Incoming, Limited, Limits, Serving, TlsConfig, listen_with},
    status::Failure,
};
use kogge_testkit::wait_until_async;
use rustls::{
    ClientConfig, RootCertStore,
    crypto::ring,
    pki_types::{CertificateDer, PrivateKeyDer, ServerName, pem::PemObject as _},
};
use serde_json::{Value, json};
use tokio::{
    io::{AsyncReadExt as _, AsyncWriteExt as _},
    net::{TcpListener, TcpStream},
    time::timeout,
};
use tokio_rustls::{TlsConnector, client::TlsStream};

use crate::common;

const SOON: Duration = Duration::from_mins(1);

/// Responds with the name of the user. Returns 403 to `nobody`.
struct Echo;

impl ExtraRoutes for Echo {
    fn authorize(&self, _: &User, _: &Parts) -> Result<Limited, Failure> {
        Ok(Limited::ByServer)
    }

    fn owns_path(&self, path: &str) -> bool {
        path == "/echo"
    }

    fn answer(
        &self,
        user: Arc<User>,
        _: Request<Incoming>,
    ) -> BoxFuture<'static, Result<Response<Body>, Failure>> {
        let mut answer = Response::new(Body::whole(user.name.clone()));
        if user.name == "nobody" {
            *answer.status_mut() = StatusCode::FORBIDDEN;
        }
        async move { Ok(answer) }.boxed()
    }
}

struct Server {
    api: common::TestServer,
    serving: Serving,
    authority: Authority,
}

#[expect(clippy::disallowed_methods, reason = "TLS checks certificates against the real time")]
fn today() -> jiff::Timestamp {
    jiff::Timestamp::now()
}

impl Server {
    async fn start(limits: Limits) -> Self {
        Self::with(limits, common::config()).await
    }

    async fn with(limits: Limits, config: Config) -> Self {
        let api = common::TestServer::with(config).await;
        let authority = Authority::create("test", today()).unwrap();
        let tls = TlsConfig {
            identity: authority.server(&["localhost".into()], today()).unwrap(),
            client_authority_pem: Some(authority.certificate_pem().to_owned()),
            expiry_grace_group: None,
        };
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let ann = User { name: "ann".into(), ..User::default() };
        let extensions = Extensions {
            extra_routes: Some(Arc::new(Echo)),
            tokens: vec![Arc::new(StaticTokens([("t0ken".to_owned(), ann)].into()))],
            limits,
            ..Extensions::default()
        };
        let serving = listen_with(api.server.clone(), listener, &tls, extensions).unwrap();
        Self { api, serving, authority }
    }

    /// Connects with a certificate of this group, or without one.
    async fn connect(&self, group: Option<&str>) -> TlsStream<TcpStream> {
        let client = group.map(|it| self.authority.client("ann", it, today()).unwrap());
        connect(self.serving.address(), &self.authority, client.as_ref()).await
    }

    async fn get(&self, group: Option<&str>, path: &str, headers: &str) -> String {
        let mut stream = self.connect(group).await;
        let head = format!("GET {path} HTTP/1.1\r\nhost: x\r\nconnection: close\r\n{headers}\r\n");
        stream.write_all(head.as_bytes()).await.unwrap();
        rest(&mut stream).await
    }
}

async fn connect(
    address: SocketAddr,
    authority: &Authority,
    client: Option<&Identity>,
) -> TlsStream<TcpStream> {
    let mut roots = RootCertStore::empty();
    let root = CertificateDer::from_pem_slice(authority.certificate_pem().as_bytes()).unwrap();
    roots.add(root).unwrap();
    let builder = ClientConfig::builder_with_provider(Arc::new(ring::default_provider()))
        .with_safe_default_protocol_versions()
        .unwrap()
        .with_root_certificates(roots);
    let config = match client {
        Some(it) => {
            let chain = CertificateDer::from_pem_slice(it.certificate_pem.as_bytes()).unwrap();
            let key = PrivateKeyDer::from_pem_slice(it.key_pem.as_bytes()).unwrap();
            builder.with_client_auth_cert(vec![chain], key).unwrap()
        }
        None => builder.with_no_client_auth(),
    };
    let stream = TcpStream::connect(address).await.unwrap();
    let name = ServerName::try_from("localhost").unwrap();
    TlsConnector::from(Arc::new(config)).connect(name, stream).await.unwrap()
}

/// Reads until the server closes the connection.
async fn rest(stream: &mut TlsStream<TcpStream>) -> String {
    let mut answer = Vec::new();
    // The server may close without a TLS alert.
    let _ = timeout(SOON, stream.read_to_end(&mut answer)).await.expect("the server closes");
    String::from_utf8(answer).unwrap()
}

#[tokio::test]
async fn impersonation_applies_to_extra_routes() {
    let server = Server::start(Limits::default()).await;
    let admin = Some("system:masters");
    assert!(server.get(admin, "/echo", "").await.ends_with("\r\n\r\nann"));
    let as_viewer = "impersonate-user: viewer\r\n";
    assert!(server.get(admin, "/echo", as_viewer).await.ends_with("\r\n\r\nviewer"));
    let refused = server.get(Some("others"), "/echo", as_viewer).await;
    assert!(refused.starts_with("HTTP/1.1 403") && refused.contains("cannot impersonate"));
}

#[tokio::test]
async fn impersonation_on_extra_routes_is_audited() {
    let dir = tempfile::tempdir().unwrap();
    let log = dir.path().join("audit.log");
    let rules = "apiVersion: audit.k8s.io/v1\nkind: Policy\nrules: [{level: Metadata}]";
    let limits = audit::Limits { size: 1 << 20, backups: None, age: None };
    let policy = Policy::parse(rules).unwrap();
    let audit = Audit::open(policy, &log, limits, common::now).unwrap();
    let config = Config { audit: Some(audit.clone()), ..common::config() };
    let server = Server::with(Limits::default(), config).await;
    for user in ["viewer", "nobody"] {
        let headers = format!("impersonate-user: {user}\r\n");
        server.get(Some("system:masters"), "/echo", &headers).await;
    }
    audit.close();
    let text = std::fs::read_to_string(log).unwrap();
    let events = text.lines().map(|it| serde_json::from_str::<Value>(it).unwrap());
    let answered =
        events.filter(|it| it["requestURI"] == "/echo" && it["stage"] == "ResponseComplete");
    let logged: Vec<Value> = answered
        .map(|it| {
            let decision = &it["annotations"]["authorization.k8s.io/decision"];
            json!([it["user"]["username"], it["impersonatedUser"]["username"], decision])
        })
        .collect();
    assert_eq!(logged, [json!(["ann", "viewer", "allow"]), json!(["ann", "nobody", "forbid"])]);
}

#[tokio::test]
async fn client_that_is_still_sending_receives_the_error() {
    let server = Server::start(Limits::default()).await;
    let body = vec![b' '; 8 << 20];
    let unknown = "authorization: Bearer unknown\r\n";
    for (group, headers, status) in [(Some("system:masters"), "", "413"), (None, unknown, "401")] {
        let mut stream = server.connect(group).await;
        let head = "POST /api/v1/namespaces HTTP/1.1\r\nhost: x\r\nconnection: close\r\n";
        let head = format!("{head}{headers}content-length: {}\r\n\r\n", body.len());
        stream.write_all(head.as_bytes()).await.unwrap();
        stream.write_all(&body).await.expect("the server reads the body");
        let answer = rest(&mut stream).await;
        assert!(answer.starts_with(&format!("HTTP/1.1 {status}")), "{status}: {answer}");
    }
}

#[tokio::test]
async fn unread_response_holds_its_permit_for_a_limited_time() {
    let request_timeout = Duration::from_secs(5);
    let limits = Limits { max_requests_inflight: 1, request_timeout, ..Limits::default() };
    let config = Config { authorization: Authorization::AllowAll, ..common::config() };
    let server = Server::with(limits, config).await;
    let path = "/api/v1/namespaces/default/configmaps";
    let text = "a".repeat(1_000_000);
    for number in 0..16 {
        let map = json!({"metadata": {"name": format!("map-{number}")}, "data": {"text": text}});
        assert_eq!(server.api.post(path, &map).await.code, 201);
    }

    let mut stalled = server.connect(Some("users")).await;
    let head = format!("GET {path} HTTP/1.1\r\nhost: x\r\n\r\n");
    stalled.write_all(head.as_bytes()).await.unwrap();
    let mut begun = [0; 12];
    stalled.read_exact(&mut begun).await.unwrap();
    assert_eq!(&begun, b"HTTP/1.1 200");

    let is_full = async || {
        let answer = server.get(Some("users"), "/api/v1/namespaces/default", "").await;
        answer.starts_with("HTTP/1.1 429")
    };
    assert!(is_full().await, "the answer is still in memory");
    let freed = async || (!is_full().await).then_some(());
    wait_until_async(SOON, "the server gives up", freed).await;
    assert!(rest(&mut stalled).await.len() < 16_000_000, "the connection closes");
}

#[tokio::test]
async fn missing_body_times_out() {
    let limits = Limits { request_timeout: Duration::from_millis(200), ..Limits::default() };
    let server = Server::start(limits).await;
    let mut stream = server.connect(Some("system:masters")).await;
    let head = "POST /api/v1/namespaces HTTP/1.1\r\nhost: x\r\ncontent-length: 100\r\n\r\n{";
    stream.write_all(head.as_bytes()).await.unwrap();
    let answer = rest(&mut stream).await;
    assert!(
        answer.starts_with("HTTP/1.1 504") && answer.contains(r#""reason":"Timeout""#),
        "{answer}"
    );
}

#[tokio::test]
async fn overloaded_server_still_serves_administrators() {
    let limits = Limits { max_mutating_requests_inflight: 1, ..Limits::default() };
    let server = Server::start(limits).await;
    let head =
        "POST /apis/authorization.k8s.io/v1/selfsubjectaccessreviews HTTP/1.1\r\nhost: x\r\n";
    let mut slow = server.connect(Some("users")).await;
    let unfinished = format!("{head}expect: 100-continue\r\ncontent-length: 100\r\n\r\n");
    slow.write_all(unfinished.as_bytes()).await.unwrap();
    let mut begun = [0; 12];
    slow.read_exact(&mut begun).await.unwrap();
    assert_eq!(&begun, b"HTTP/1.1 100", "the server reads the body");

    let whole = format!("{head}connection: close\r\ncontent-length: 2\r\n\r\n{{}}");
    let expected = [("users", "429"), ("system:masters", "422"), ("kogge:cluster-admins", "422")];
    for (group, status) in expected {
        let mut stream = server.connect(Some(group)).await;
        stream.write_all(whole.as_bytes()).await.unwrap();
        let answer = rest(&mut stream).await;
        assert!(answer.starts_with(&format!("HTTP/1.1 {status}")), "{group}: {answer}");
        assert_eq!(answer.contains("\r\nretry-after: 1\r\n"), status == "429", "{answer}");
    }
    let read = server.get(Some("users"), "/api/v1/namespaces", "").await;
    assert!(read.starts_with("HTTP/1.1 403"), "reads have places of their own: {read}");
}

#[tokio::test]
async fn anonymous_connections_replace_only_each_other() {
    let server = Server::start(Limits { max_anonymous_connections: 1, ..Limits::default() }).await;
    let mut agent = server.connect(Some("agents")).await;
    let mut first = server.connect(None).await;
    let head = "GET /version HTTP/1.1\r\nhost: x\r\n\r\n";
    first.write_all(head.as_bytes()).await.unwrap();
    first.read_exact(&mut [0; 12]).await.unwrap();
    let second = server.get(None, "/version", "").await;
    assert!(second.starts_with("HTTP/1.1 200"), "{second}");
    rest(&mut first).await;
    agent.write_all(head.as_bytes()).await.unwrap();
    agent.read_exact(&mut [0; 12]).await.unwrap();
}

#[tokio::test]
async fn stopping_server_finishes_requests() {
    let server = Server::start(Limits::default()).await;
    let mut stream = server.connect(Some("system:masters")).await;
    let head = "POST /api/v1/namespaces HTTP/1.1\r\nhost: x\r\nexpect: 100-continue\r\n";
    let body = r#"{"metadata":{"name":"a"}}"#;
    let head = format!("{head}content-length: {}\r\n\r\n", body.len());
    stream.write_all(head.as_bytes()).await.unwrap();
    stream.read_exact(&mut [0; 12]).await.unwrap();
    let stopped = tokio::spawn(server.serving.stop());
    tokio::task::yield_now().await;
    stream.write_all(body.as_bytes()).await.unwrap();
    let answer = rest(&mut stream).await;
    assert!(answer.contains("HTTP/1.1 201"), "{answer}");
    stopped.await.unwrap();
}

#[tokio::test]
async fn idle_connection_with_a_certificate_or_a_token_outlasts_an_anonymous_one() {
    let server = Server::start(Limits::default()).await;
    let open = async |group, headers: &str| {
        let mut stream = server.connect(group).await;
        let head = format!("GET /healthz HTTP/1.1\r\nhost: x\r\n{headers}\r\n");
        stream.write_all(head.as_bytes()).await.unwrap();
        stream.read_u8().await.unwrap();
        stream
    };
    let token = "authorization: Bearer t0ken\r\n";
    let known = [(open(Some("system:masters"), "").await, ""), (open(None, token).await, token)];
    for mut unknown in [open(None, "").await, open(None, "authorization: Bearer x\r\n").await] {
        rest(&mut unknown).await;
    }
    for (mut stream, headers) in known {
        let head = format!("GET /echo HTTP/1.1\r\nhost: x\r\nconnection: close\r\n{headers}\r\n");
        stream.write_all(head.as_bytes()).await.unwrap();
        assert!(rest(&mut stream).await.ends_with("ann"), "{head}");
    }
}

#[tokio::test]
async fn only_the_tables_that_kubectl_prints_lack_field_managers() {
    let server = Server::start(Limits::default()).await;
    let path = "/api/v1/namespaces/default/configmaps";
    let map = json!({"metadata": {"name": "a"}, "data": {"a": "b"}});
    assert_eq!(server.api.post(path, &map).await.code, 201);
    for (agent, query, has_managers) in
        [("kubectl", "", false), ("kubectl", "?includeObject=Object", true), ("k9s", "", true)]
    {
        let headers = format!(
            "user-agent: {agent}/v1\r\naccept: application/json;as=Table;v=v1;g=meta.k8s.io\r\n"
        );
        let table = server.get(Some("system:masters"), &format!("{path}{query}"), &headers).await;
        assert!(table.contains(r#""name":"a""#), "{table}");
        assert_eq!(table.contains("managedFields"), has_managers, "{table}");
    }
}

#[tokio::test]
async fn only_the_default_pages_of_kubectl_grow() {
    let server = Server::start(Limits::default()).await;
    let path = "/api/v1/namespaces/default/secrets";
    for number in 0..502 {
        server.api.post(path, &json!({"metadata": {"name": format!("a{number}")}})).await;
    }
    let first = server.get(Some("system:masters"), &format!("{path}?limit=1"), "").await;
    let (_, token) = first.split_once(r#""continue":""#).unwrap();
    let (token, _) = token.split_once('"').unwrap();
    for (agent, limit, rows) in [("kubectl", 500, 501), ("kubectl", 499, 499), ("k9s", 500, 500)] {
        let headers = format!(
            "user-agent: {agent}/v1\r\naccept: application/json;as=Table;v=v1;g=meta.k8s.io\r\n"
        );
        let next = format!("{path}?limit={limit}&continue={token}");
        let table = server.get(Some("system:masters"), &next, &headers).await;
        assert_eq!(table.matches("cells").count(), rows, "{agent} {limit}");
    }
}
