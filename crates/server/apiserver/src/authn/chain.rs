//! Tries the authenticators of a server in order: client certificate, ServiceAccounts, the
//! embedder's tokens, OpenID Connect.

use std::sync::Arc;

use base64::{Engine as _, engine::general_purpose::URL_SAFE_NO_PAD};
use http::{HeaderMap, header};
use jiff::Timestamp;
use kogge_model::CERTIFICATE_GRACE;
use kogge_store::Store;

use super::{
    CertifiedUser, TokenAuthenticator,
    accounts::{ALGORITHM, AUDIENCE, AccountTokens},
    jwt::Jwt,
    oidc::Oidc,
    revocation::is_revoked,
};
use crate::{pki::CurrentAuthority, user::User, websocket::TOKEN_PROTOCOL};

pub(crate) struct Authenticators {
    pub store: Arc<dyn Store>,
    pub now: fn() -> Timestamp,
    /// The group whose certificates are valid for [`CERTIFICATE_GRACE`] after their expiry.
    pub expiry_grace_group: Option<String>,
    pub authority: Option<CurrentAuthority>,
    pub tokens: Vec<Arc<dyn TokenAuthenticator>>,
    pub accounts: Option<AccountTokens>,
    pub oidc: Option<Arc<Oidc>>,
}

impl Authenticators {
    /// The caller of a request. `peer` is the user of the connection's client certificate.
    ///
    /// Without credentials, the caller is `system:anonymous`. The reason for a refusal is for the
    /// logs, and not for the caller.
    pub async fn authenticate(
        &self,
        headers: &HeaderMap,
        peer: Option<&Arc<CertifiedUser>>,
    ) -> Result<Arc<User>, String> {
        let user = match (peer, bearer_token(headers)) {
            (Some(peer), _) => self.check_certificate(peer).map(|()| peer.user.clone()),
            (None, Ok(None)) => Ok(Arc::new(User::anonymous())),
            (None, Ok(Some(token))) => {
                self.review(&token, &[]).await.map(|(user, _)| Arc::new(user))
            }
            (None, Err(reason)) => Err(reason.to_owned()),
        };
        user.inspect_err(|reason| tracing::debug!(reason, "could not authenticate a request"))
    }

    /// A connection, or a resumed TLS session, can last longer than its certificate.
    pub(super) fn check_certificate(&self, peer: &CertifiedUser) -> Result<(), String> {
        let has_grace = self.expiry_grace_group.as_ref().is_some_and(|it| peer.user.is_in(it));
        let late = (self.now)().duration_since(peer.expires);
        if late.is_positive() && !(has_grace && late.unsigned_abs() < CERTIFICATE_GRACE) {
            return Err("the client certificate has expired".into());
        }
        if let Some(authority) = self.authority.as_ref().map(CurrentAuthority::get) {
            let is_trusted =
                |pem: &String| authority.trusted().any(|it| it.certificate_pem() == pem);
            if !peer.anchors.iter().all(is_trusted) {
                return Err("the CA of the client certificate was replaced".into());
            }
        }
        if is_revoked(&*self.store, peer) {
            return Err("the client certificate was revoked".into());
        }
        Ok(())
    }

    /// Checks a token that [`Self::review`] has accepted. The signature of an ID token is not
    /// verified again.
    pub(super) fn check_again(&self, token: &str) -> Result<(), String> {
        if let Some(token) = self.accounts.as_ref().and_then(|it| it.own(token)) {
            return token.user(&*self.store, (self.now)()).map(drop);
        }
        if self.tokens.iter().any(|it| it.user(token).is_some()) {
            return Ok(());
        }
        let id_token = Jwt::parse(token).filter(|it| it.header["alg"] != ALGORITHM);
        id_token.ok_or("the token is no longer valid")?.check_times((self.now)())
    }

    /// Returns the user of a token, and those of `audiences` that the token is for. An empty list
    /// stands for the server's own audience. An error never contains the token.
    pub async fn review(
        &self,
        token: &str,
        audiences: &[String],
    ) -> Result<(User, Vec<String>), String> {
        let own = [AUDIENCE.to_owned()];
        let accepted = if audiences.is_empty() { &own } else { audiences };
        let (user, mut given) = match self.accounts.as_ref().and_then(|it| it.own(token)) {
            Some(token) => (token.user(&*self.store, (self.now)())?, token.audiences()),
            None => (self.other_user(token).await?, own.to_vec()),
        };
        given.retain(|it| accepted.contains(it));
        if given.is_empty() {
            return Err(format!("the token is not for the audience {}", accepted.join(" or ")));
        }
        Ok((user, given))
    }

    async fn other_user(&self, token: &str) -> Result<User, String> {
        if let Some(user) = self.tokens.iter().find_map(|it| it.user(token)) {
            return Ok(user);
        }
        match (&self.oidc, Jwt::parse(token)) {
            (Some(oidc), Some(jwt)) => oidc.user(&jwt, (self.now)()).await,
            _ => Err("the token is unknown".into()),
        }
    }
}

/// The token of a request. A browser cannot set headers for a WebSocket, so it offers its token as
/// a protocol.
pub(super) fn bearer_token(headers: &HeaderMap) -> Result<Option<String>, &'static str> {
    let values = |name| headers.get_all(name).into_iter().filter_map(|it| it.to_str().ok());
    if let Some(given) = values(header::AUTHORIZATION).next() {
        let bearer =
            given.split_once(' ').filter(|(scheme, _)| scheme.eq_ignore_ascii_case("bearer"));
        let (_, token) = bearer.ok_or("the header Authorization has no bearer token")?;
        return Ok(Some(token.trim().to_owned()));
    }
    let mut protocols = values(header::SEC_WEBSOCKET_PROTOCOL).flat_map(|it| it.split(','));
    let encoded = protocols.find_map(|it| it.trim().strip_prefix(TOKEN_PROTOCOL));
    let decode = |it| String::from_utf8(URL_SAFE_NO_PAD.decode(it).ok()?).ok();
    encoded.map(|it| decode(it).ok_or("the WebSocket's token is not base64")).transpose()
}

#[cfg(test)]
mod tests {
    use futures::executor::block_on;
    use kogge_store::Embedded;
    use serde_json::json;

    use super::{super::StaticTokens, *};

    fn authenticators() -> Authenticators {
        let known = StaticTokens([("t0ken".to_owned(), User::new("ada", []))].into());
        Authenticators {
            store: Arc::new(Embedded::in_memory()),
            now: || Timestamp::UNIX_EPOCH,
            expiry_grace_group: Some("agents".into()),
            authority: None,
            tokens: vec![Arc::new(known)],
            accounts: None,
            oidc: None,
        }
    }

    #[test]
    fn open_request_ends_with_its_token() {
        let check = |algorithm: &str, expires: i64| {
            let header = json!({"alg": algorithm});
            let claims = json!({"exp": expires});
            authenticators().check_again(&super::super::jwt::encode(&header, &claims, |_| [0]))
        };
        assert_eq!(check("RS256", 1), Ok(()));
        assert_eq!(check("RS256", 0), Err("the token has expired".into()));
        // The token of a ServiceAccount, whose key has gone.
        assert!(check(ALGORITHM, 1).is_err());
        assert_eq!(authenticators().check_again("t0ken"), Ok(()));
    }

    #[track_caller]
    fn check(authorization: Option<&str>, peer: Option<CertifiedUser>, want: Result<&str, u16>) {
        let mut headers = HeaderMap::new();
        if let Some(value) = authorization {
            headers.insert(header::AUTHORIZATION, value.parse().unwrap());
        }
        let found = block_on(authenticators().authenticate(&headers, peer.map(Arc::new).as_ref()));
        let found = found.map(|it| it.name.clone()).map_err(|_| 401);
        assert_eq!(found, want.map(str::to_owned));
    }

    #[test]
    fn known_token_authenticates_its_user() {
        check(Some("Bearer t0ken"), None, Ok("ada"));
        check(Some("bearer t0ken"), None, Ok("ada"));
        check(Some("Bearer other"), None, Err(401));
        check(Some("Basic t0ken"), None, Err(401));
        check(None, None, Ok("system:anonymous"));
    }

    #[test]
    fn websocket_offers_its_token_as_a_protocol() {
        let offered = "v4.channel.k8s.io, base64url.bearer.authorization.k8s.io.dDBrZW4";
        let headers = [(header::SEC_WEBSOCKET_PROTOCOL, offered.parse().unwrap())];
        assert_eq!(bearer_token(&HeaderMap::from_iter(headers)), Ok(Some("t0ken".into())));
    }

    #[test]
    fn certificate_expires_on_an_open_connection() {
        let peer = |group: &str, second| CertifiedUser {
            revocations: std::sync::OnceLock::new(),
            user: Arc::new(User::new("ada", [group.to_owned()])),
            issued: Timestamp::MIN,
            expires: Timestamp::from_second(second).unwrap(),
            key_id: String::new(),
            anchors: Vec::new(),
        };
        check(None, Some(peer("team", 1)), Ok("ada"));
        check(None, Some(peer("team", -1)), Err(401));
        check(None, Some(peer("agents", -1)), Ok("ada"));
        check(None, Some(peer("agents", -8 * 86_400)), Err(401));
    }
}
