//! An API server, and requests to it as any user.

use std::{fs, path::Path};

use base64::{Engine as _, engine::general_purpose::STANDARD};
use http::{Method, Request, Response};
use kogge_testkit::kube::{Identity, sign_client};
use kube::{
    Client, Config,
    client::Body,
    config::{AuthInfo, KubeConfigOptions, Kubeconfig},
};
use serde_json::{Value, json};

use super::callers::Caller;

/// Headers of a request: names and values.
pub type Headers = Vec<(String, String)>;

/// A request, without its caller.
#[derive(Clone, Debug)]
pub struct Call {
    pub method: Method,
    pub path: String,
    pub headers: Headers,
    pub body: Value,
}

impl Call {
    pub fn get(path: &str) -> Self {
        Self { method: Method::GET, path: path.to_owned(), headers: Vec::new(), body: Value::Null }
    }

    pub fn post(path: &str, body: Value) -> Self {
        let headers = vec![("content-type".to_owned(), "application/json".to_owned())];
        Self { method: Method::POST, path: path.to_owned(), headers, body }
    }

    /// Asks as `caller`, which the admin may impersonate.
    pub fn by(mut self, caller: &Caller) -> Self {
        self.headers.push(("impersonate-user".to_owned(), caller.user.to_owned()));
        let groups =
            caller.groups.iter().map(|it| ("impersonate-group".to_owned(), (*it).to_owned()));
        self.headers.extend(groups);
        self
    }
}

/// The parts of a response that are compared.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Answer {
    pub code: u16,
    /// Null for a successful watch.
    pub body: Value,
}

impl Answer {
    /// Returns the status code and, for a refusal, the first line of its message. The other lines
    /// list rights, which the two servers sort and join differently.
    pub fn verdict(&self) -> String {
        let message = self.body["message"].as_str().and_then(|it| it.lines().next());
        match self.code {
            401 | 403 => format!("{} {}", self.code, reason(message.unwrap_or_default())),
            code => code.to_string(),
        }
    }
}

/// A message without the name of the authorizer, which a real server repeats in some cases.
pub fn reason(message: &str) -> String {
    message.replace("rbac: RBAC: ", "RBAC: ")
}

/// An API server and the files of its authority.
pub struct Server {
    kubeconfig: Kubeconfig,
    authority: (String, String),
    pub admin: Client,
}

impl Server {
    /// `pki` has `ca.crt` and `ca.key`.
    pub async fn open(kubeconfig: &Path, pki: &Path) -> Self {
        let kubeconfig = Kubeconfig::read_from(kubeconfig).expect("a kubeconfig");
        let read = |name: &str| fs::read_to_string(pki.join(name)).expect("an authority");
        let authority = (read("ca.crt"), read("ca.key"));
        let admin = client(kubeconfig.clone()).await;
        Self { kubeconfig, authority, admin }
    }

    /// A client with a certificate for `user`, or without any credentials.
    pub async fn client(&self, user: Option<&str>) -> Client {
        let auth = user.map_or_else(AuthInfo::default, |user| {
            let Identity { cert, key } =
                sign_client(&self.authority.0, &self.authority.1, user).expect("signed");
            let auth = json!({"client-certificate-data": STANDARD.encode(cert),
                "client-key-data": STANDARD.encode(key)});
            serde_json::from_value(auth).expect("credentials")
        });
        let mut kubeconfig = self.kubeconfig.clone();
        kubeconfig.auth_infos[0].auth_info = Some(auth);
        client(kubeconfig).await
    }
}

pub async fn client(kubeconfig: Kubeconfig) -> Client {
    let options = KubeConfigOptions::default();
    let config = Config::from_custom_kubeconfig(kubeconfig, &options).await;
    Client::try_from(config.expect("a configuration")).expect("a client")
}

pub async fn ask(client: &Client, call: &Call) -> Answer {
    let mut request = Request::builder().method(&call.method).uri(&call.path);
    for (name, value) in &call.headers {
        request = request.header(name, value);
    }
    let body = if call.body.is_null() { Vec::new() } else { call.body.to_string().into_bytes() };
    let request = request.body(Body::from(body)).expect("a request");
    let response = client.send(request).await;
    let response =
        response.unwrap_or_else(|error| panic!("{} {}: {error}", call.method, call.path));
    let (head, body): (_, Body) = Response::into_parts(response);
    let code = head.status.as_u16();
    if code < 300 && call.path.contains("watch=true") {
        return Answer { code, body: Value::Null };
    }
    let body = body.collect_bytes().await.expect("a whole answer");
    Answer { code, body: serde_json::from_slice(&body).unwrap_or_default() }
}
