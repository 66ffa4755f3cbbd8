//! The authorization code flow of OpenID Connect, with PKCE.
//!
//! A cookie holds the PKCE verifier, and `state` and `nonce` are hashes of it. So an unfinished
//! sign-in needs no memory on the hub. The API server verifies the ID token at each request.

use base64::{Engine as _, engine::general_purpose::URL_SAFE_NO_PAD as BASE64};
use futures::future::BoxFuture;
use http::{Response, request::Parts};
use kogge_model::object::claims;

use super::{
    guard,
    response::{self, Body},
    sessions::secret,
};
use crate::{
    link::{self, Params},
    problem::{self, Problem},
    text::hash,
};

pub(super) const CALLBACK: &str = "/ui/oidc/callback";
const COOKIE: &str = "__Secure-kogge-oidc";

/// The requests to an issuer. Users see the errors.
pub trait Provider: Send + Sync {
    fn authorization_endpoint(&self) -> BoxFuture<'_, Result<String, String>>;

    /// Sends the form to the token endpoint, with the client's credentials. Returns the ID token.
    fn redeem(&self, form: Vec<(&'static str, String)>) -> BoxFuture<'_, Result<String, String>>;
}

pub struct Oidc {
    pub provider: Box<dyn Provider>,
    pub client_id: String,
    /// The scopes besides `openid`.
    pub scopes: Vec<String>,
}

impl Oidc {
    /// Sends the browser to the issuer.
    pub(super) async fn start(
        &self,
        head: &Parts,
        params: &Params,
    ) -> problem::Result<Response<Body>> {
        let endpoint =
            self.provider.authorization_endpoint().await.map_err(Problem::unavailable)?;
        let verifier = secret();
        let query = link::query(&[
            ("response_type", "code"),
            ("client_id", &self.client_id),
            ("redirect_uri", &redirect_uri(head)),
            ("scope", format!("openid {}", self.scopes.join(" ")).trim_end()),
            ("state", &derive("state", &verifier)),
            ("nonce", &derive("nonce", &verifier)),
            ("code_challenge", &hash(&verifier)),
            ("code_challenge_method", "S256"),
        ]);
        let query = if endpoint.contains('?') { query.replacen('?', "&", 1) } else { query };
        // Browsers drop a cookie of more than 4 KiB.
        let next = BASE64
            .encode(Some(params.get("next")).filter(|it| it.len() < 2000).unwrap_or_default());
        let cookie = format!(
            "{}={verifier}.{next}; Path={CALLBACK}; Max-Age=600; HttpOnly; SameSite=Lax; Secure",
            cookie_name(&derive("state", &verifier))
        );
        Ok(response::redirect(&(endpoint + &query), Some(cookie)))
    }

    /// Returns the ID token, and the page that the user has asked for.
    pub(super) async fn finish(
        &self,
        head: &Parts,
        params: &Params,
    ) -> problem::Result<(String, String)> {
        let state = params.get("state");
        let started = guard::cookie(head, &cookie_name(state)).and_then(|it| it.split_once('.'));
        let Some((verifier, next)) =
            started.filter(|(verifier, _)| derive("state", verifier) == state)
        else {
            return Err(Problem::invalid(
                "this sign-in has expired, or another browser started it",
            ));
        };
        if params.get("code").is_empty() {
            let reason = [params.get("error"), params.get("error_description")].join(" ");
            return Err(Problem::forbidden(format!("the issuer refused the sign-in: {reason}")));
        }
        let form = vec![
            ("grant_type", "authorization_code".to_owned()),
            ("code", params.get("code").to_owned()),
            ("redirect_uri", redirect_uri(head)),
            ("code_verifier", verifier.to_owned()),
        ];
        let token = self.provider.redeem(form).await.map_err(Problem::unavailable)?;
        if claims(&token).is_none_or(|it| it["nonce"] != derive("nonce", verifier)) {
            return Err(Problem::invalid("the ID token belongs to another sign-in"));
        }
        let next = BASE64.decode(next).ok().and_then(|it| String::from_utf8(it).ok());
        Ok((token, next.unwrap_or_default()))
    }
}

/// Deletes the cookie of a finished sign-in.
pub(super) fn forget(params: &Params, response: &mut Response<Body>) {
    let name = cookie_name(params.get("state"));
    if let Ok(cookie) = format!("{name}=; Path={CALLBACK}; Max-Age=0; Secure").try_into() {
        response.headers_mut().append(http::header::SET_COOKIE, cookie);
    }
}

/// Each sign-in has its own cookie, since several tabs may renew their token at once.
fn cookie_name(state: &str) -> String {
    format!("{COOKIE}-{}", state.get(..8).unwrap_or_default())
}

/// The issuer accepts only registered URIs, so a forged host has no effect.
fn redirect_uri(head: &Parts) -> String {
    format!("https://{}{CALLBACK}", guard::host(head))
}

fn derive(purpose: &str, verifier: &str) -> String {
    hash(&format!("{purpose} {verifier}"))
}
