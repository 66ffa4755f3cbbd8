//! An OpenID Connect issuer on loopback. It uses the HTTPS server of `apiserver`.

use std::{
    fs,
    net::TcpListener,
    path::Path,
    sync::{
        Arc,
        atomic::{AtomicUsize, Ordering},
    },
    time::Duration,
};

use base64::{Engine as _, engine::general_purpose::URL_SAFE_NO_PAD as BASE64};
use futures::future::{self, BoxFuture, FutureExt as _};
use http::{Request, Response, request::Parts};
use http_body_util::BodyExt as _;
use kogge_apiserver::{
    ApiServer, Authorization, Body, Config, User,
    pki::Authority,
    serve::{Extensions, ExtraRoutes, Incoming, Limited, Serving, TlsConfig, listen_with},
    status::Failure,
};
use kogge_store::Embedded;
use kogge_testkit::Hub;
use ring::{
    rand::SystemRandom,
    signature::{ECDSA_P256_SHA256_FIXED_SIGNING as P256, EcdsaKeyPair, KeyPair as _},
};
use serde_json::{Value, json};
use tokio::runtime::Runtime;

use super::openssl;
use crate::pulled::now;

/// A signing key: a file for openssl, or a key in memory.
pub enum Key {
    Rsa(String),
    P256(Box<EcdsaKeyPair>),
}

impl Key {
    pub fn rsa_or_skip(dir: &Path) -> Option<Self> {
        let file = dir.join("rsa.key").display().to_string();
        openssl(&["genrsa", "-out", &file, "2048"]).map(|_| Self::Rsa(file))
    }

    pub fn p256() -> Self {
        let random = SystemRandom::new();
        let der = EcdsaKeyPair::generate_pkcs8(&P256, &random).unwrap();
        Self::P256(EcdsaKeyPair::from_pkcs8(&P256, der.as_ref(), &random).unwrap().into())
    }

    pub fn jwk(&self) -> Value {
        match self {
            Self::Rsa(file) => {
                let der = openssl(&["rsa", "-in", file, "-RSAPublicKey_out", "-outform", "DER"]);
                // The modulus follows two headers of four bytes, and has a leading zero.
                json!({"kty": "RSA", "kid": "1", "e": "AQAB", "n": BASE64.encode(&der.unwrap()[8..265])})
            }
            Self::P256(key) => {
                let (x, y) = key.public_key().as_ref()[1..].split_at(32);
                json!({"kty": "EC", "kid": "1", "crv": "P-256", "x": BASE64.encode(x), "y": BASE64.encode(y)})
            }
        }
    }

    pub fn sign(&self, algorithm: &str, claims: &Value) -> String {
        let parts = [&json!({"alg": algorithm, "kid": "1"}), claims];
        let signed = parts.map(|it| BASE64.encode(it.to_string())).join(".");
        let signature = match self {
            Self::Rsa(file) => {
                let input = format!("{file}.input");
                let digest = format!("-sha{}", &algorithm[2..]);
                fs::write(&input, &signed).unwrap();
                let mut args = vec!["dgst", &digest, "-sign", file];
                if algorithm.starts_with("PS") {
                    args.extend([
                        "-sigopt",
                        "rsa_padding_mode:pss",
                        "-sigopt",
                        "rsa_pss_saltlen:-1",
                    ]);
                }
                args.push(&input);
                BASE64.encode(openssl(&args).unwrap())
            }
            Self::P256(key) => {
                BASE64.encode(key.sign(&SystemRandom::new(), signed.as_bytes()).unwrap())
            }
        };
        format!("{signed}.{signature}")
    }
}

/// Its port accepts connections from the start, but responds only after [`Issuer::serve`].
pub struct Issuer {
    pub url: String,
    pub authority: Authority,
    /// The refresh token `once-N` is valid after N refreshes, and no other.
    pub refreshes: Arc<AtomicUsize>,
    listener: TcpListener,
    serving: Option<(Serving, Runtime)>,
}

impl Issuer {
    pub fn bind() -> Self {
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        listener.set_nonblocking(true).unwrap();
        let url = format!("https://{}/realm", listener.local_addr().unwrap());
        Self {
            url,
            authority: Authority::create("issuer", now()).unwrap(),
            refreshes: Arc::default(),
            listener,
            serving: None,
        }
    }

    /// Starts a hub that trusts this issuer. `flags` are separated by spaces.
    pub fn hub_or_skip(&self, dir: &Path, flags: &str) -> Option<Hub> {
        let ca = dir.join("issuer.crt");
        fs::write(&ca, self.authority.certificate_pem()).unwrap();
        let mut args = vec!["--oidc-issuer-url", &self.url, "--oidc-client-id=fleet"];
        args.extend(["--oidc-ca-file", ca.to_str().unwrap()]);
        args.extend(flags.split_whitespace());
        Hub::or_skip(&args)
    }

    /// Valid claims with some changes.
    pub fn claims(&self, changes: &Value) -> Value {
        let mut claims = json!({"iss": self.url, "aud": "fleet", "sub": "ada",
            "exp": now().as_second() + 600, "tenant": "ours"});
        claims.as_object_mut().unwrap().extend(changes.as_object().unwrap().clone());
        claims
    }

    /// Serves this key only, beside one of an unknown type.
    pub fn serve(&mut self, key: &Key) {
        self.serving = None;
        let documents = Documents {
            url: self.url.clone(),
            jwk: key.jwk(),
            id_token: key.sign("ES256", &self.claims(&json!({}))),
            overfull: key.sign("ES256", &self.claims(&json!({"_claim_names": {"groups": "a"}}))),
            refreshes: self.refreshes.clone(),
        };
        let extensions =
            Extensions { extra_routes: Some(Arc::new(documents)), ..Extensions::default() };
        let identity = self.authority.server(&["127.0.0.1".into()], now()).unwrap();
        let tls = TlsConfig { identity, client_authority_pem: None, expiry_grace_group: None };
        let config = Config {
            kinds: Vec::new(),
            admission: Vec::new(),
            authorization: Authorization::Rbac,
            now,
            git_version: String::new(),
            event_ttl: Duration::from_hours(1),
            audit: None,
        };
        let runtime = Runtime::new().unwrap();
        let serving = runtime.block_on(async {
            let server = ApiServer::start(Arc::new(Embedded::in_memory()), config).await.unwrap();
            let listener = self.listener.try_clone().unwrap().try_into().unwrap();
            listen_with(server, listener, &tls, extensions).unwrap()
        });
        self.serving = Some((serving, runtime));
    }
}

struct Documents {
    url: String,
    jwk: Value,
    id_token: String,
    /// The token for the code `overfull`, whose user has too many groups.
    overfull: String,
    refreshes: Arc<AtomicUsize>,
}

impl ExtraRoutes for Documents {
    fn owns_path(&self, path: &str) -> bool {
        ["/realm/keys", "/realm/token", "/realm/.well-known/openid-configuration"].contains(&path)
    }

    fn authorize(&self, _: &User, _: &Parts) -> Result<Limited, Failure> {
        Ok(Limited::ByRoute)
    }

    fn answer(
        &self,
        _: Arc<User>,
        request: Request<Incoming>,
    ) -> BoxFuture<'static, Result<Response<Body>, Failure>> {
        let document = match request.uri().path() {
            "/realm/keys" => json!({"keys": [{"kty": "OKP"}, self.jwk]}),
            "/realm/token" => {
                return Box::pin(
                    refresh(
                        request,
                        [self.id_token.clone(), self.overfull.clone()],
                        self.refreshes.clone(),
                    )
                    .map(Ok),
                );
            }
            _ => json!({"issuer": self.url, "jwks_uri": format!("{}/keys", self.url),
                "authorization_endpoint": format!("{}/authorize", self.url),
                "token_endpoint": format!("{}/token", self.url)}),
        };
        Box::pin(future::ok(Response::new(Body::whole(document.to_string()))))
    }
}

async fn refresh(
    request: Request<Incoming>,
    [id_token, overfull]: [String; 2],
    count: Arc<AtomicUsize>,
) -> Response<Body> {
    let form = request.into_body().collect().await.unwrap().to_bytes();
    let valid = format!("refresh_token=once-{}", count.load(Ordering::SeqCst));
    let tokens = if String::from_utf8_lossy(&form).split('&').any(|it| it == valid) {
        let next = format!("once-{}", count.fetch_add(1, Ordering::SeqCst) + 1);
        json!({"id_token": id_token, "access_token": "unused", "refresh_token": next})
    } else if String::from_utf8_lossy(&form).contains("code=overfull") {
        json!({"id_token": overfull})
    } else if form.starts_with(b"grant_type=authorization_code") {
        json!({"error": "invalid_client", "error_description": "the secret has expired"})
    } else {
        json!({"error": "invalid_grant"})
    };
    let response = Response::builder().header("content-type", "application/json");
    response.body(Body::whole(tokens.to_string())).unwrap()
}
