//! Issues and verifies the tokens of ServiceAccounts.
//!
//! A token is a JWT with the claims that Kubernetes uses. Its key is derived from the server's
//! certificate authority, so there is no further key to store or export. The key is symmetric:
//! other programs verify a token with a TokenReview.

use base64::{Engine as _, engine::general_purpose::STANDARD};
use jiff::Timestamp;
use kogge_model::json::text;
use kogge_store::Store;
use ring::hmac;
use serde_json::{Value, json};
use uuid::Uuid;

use super::jwt::{self, Jwt};
use crate::{depth, object::meta, pki::CurrentAuthority, user::User};

/// No ID token has this algorithm.
pub(super) const ALGORITHM: &str = "HS256";

/// The annotation of a Secret whose token a rotation of the authority has replaced. It has the id
/// of the replaced token, which stays valid until the rotation is finished.
pub(crate) const REPLACED_TOKEN: &str = "kogge.dev/replaced-token";

/// The issuer of tokens, and the audience that the server itself accepts, as with kubeadm.
pub(crate) const AUDIENCE: &str = "https://kubernetes.default.svc.cluster.local";

/// The kinds that a token can be bound to.
pub(crate) const BOUND_KINDS: [&str; 3] = ["Node", "Pod", "Secret"];

pub(crate) const ACCOUNT: &str = "ServiceAccount";

/// The claim with the namespace and the objects of a token. Its keys are kinds in lower case.
const OBJECTS: &str = "kubernetes.io";

/// The content of a new token.
pub(crate) struct Grant<'a> {
    pub account: &'a Value,
    /// An object whose deletion ends the token.
    pub bound: Option<&'a Value>,
    pub audiences: &'a [String],
    /// `None` for the token in a Secret. It is valid while the bound Secret contains it.
    pub expires: Option<Timestamp>,
}

#[derive(Clone)]
pub(crate) struct AccountTokens(CurrentAuthority);

impl AccountTokens {
    pub fn new(authority: &CurrentAuthority) -> Self {
        Self(authority.clone())
    }

    pub fn issue(&self, grant: &Grant, now: Timestamp) -> String {
        let namespace = meta(grant.account, "namespace");
        let name = meta(grant.account, "name");
        let mut claims = json!({
            "iss": AUDIENCE, "aud": grant.audiences, "jti": Uuid::new_v4().to_string(),
            "sub": format!("system:serviceaccount:{namespace}:{name}"),
            "iat": now.as_second(), OBJECTS: {"namespace": namespace},
        });
        if let Some(expires) = grant.expires {
            claims["nbf"] = now.as_second().into();
            claims["exp"] = expires.as_second().into();
        }
        for object in [grant.account].into_iter().chain(grant.bound) {
            claims[OBJECTS][text(&object["kind"]).to_lowercase()] =
                json!({"name": meta(object, "name"), "uid": meta(object, "uid")});
        }
        let key = self.0.get().token_key();
        jwt::encode(&json!({"alg": ALGORITHM}), &claims, |it| hmac::sign(&key, it))
    }

    /// Returns the token if this server has signed it.
    pub fn own<'a>(&self, token: &'a str) -> Option<OwnToken<'a>> {
        let jwt = Jwt::parse(token)?;
        let authority = self.0.get();
        let signer = authority.trusted().position(|it| {
            hmac::verify(&it.token_key(), jwt.signed.as_bytes(), &jwt.signature).is_ok()
        })?;
        Some(OwnToken { jwt, is_replaced: signer > 0 })
    }
}

/// Whether a token names this very Secret. Its signature is not verified.
pub(crate) fn names_secret(token: &str, secret: &Value) -> bool {
    Jwt::parse(token).is_some_and(|it| it.claims[OBJECTS]["secret"]["uid"] == meta(secret, "uid"))
}

/// A token with a valid signature of this server, and whether the previous authority has signed it.
pub(crate) struct OwnToken<'a> {
    jwt: Jwt<'a>,
    is_replaced: bool,
}

impl OwnToken<'_> {
    pub fn audiences(&self) -> Vec<String> {
        self.jwt.audiences()
    }

    /// Whether the previous authority has signed it.
    pub fn is_replaced(&self) -> bool {
        self.is_replaced
    }

    /// The id of a token that the previous authority has signed.
    pub fn replaced_id(&self) -> Option<&str> {
        self.jwt.claims["jti"].as_str().filter(|_| self.is_replaced)
    }

    fn is_in(&self, secret: &Value) -> bool {
        let token = &secret["data"]["token"];
        let annotations = &secret["metadata"]["annotations"];
        let is_replaced = self.replaced_id().is_some_and(|it| annotations[REPLACED_TOKEN] == it);
        *token == STANDARD.encode(self.jwt.text) || (is_replaced && !text(token).is_empty())
    }

    /// Whether the token was issued for this very object, and not for an earlier one of its name.
    pub fn belongs_to(&self, object: &Value) -> bool {
        self.reference(text(&object["kind"]))["uid"] == meta(object, "uid")
    }

    /// Returns the user, or the reason why the token is no longer valid.
    pub fn user(&self, store: &dyn Store, now: Timestamp) -> Result<User, String> {
        self.jwt.check_times(now)?;
        let account = self.object(store, ACCOUNT, now)?;
        let all = "system:serviceaccounts";
        let groups = vec![all.to_owned(), format!("{all}:{}", meta(&account, "namespace"))];
        let mut user = self.jwt.user(text(&self.jwt.claims["sub"]).to_owned(), groups);
        meta(&account, "uid").clone_into(&mut user.uid);
        for kind in BOUND_KINDS.into_iter().filter(|it| !self.reference(it).is_null()) {
            let bound = self.object(store, kind, now)?;
            if kind != "Secret" {
                for field in ["name", "uid"] {
                    let key = format!("authentication.kubernetes.io/{kind}-{field}").to_lowercase();
                    user.extra.insert(key, vec![meta(&bound, field).to_owned()]);
                }
            } else if !self.jwt.expires() && !self.is_in(&bound) {
                return Err("the token was removed from its Secret".into());
            }
        }
        Ok(user)
    }

    fn reference(&self, kind: &str) -> &Value {
        &self.jwt.claims[OBJECTS][kind.to_lowercase()]
    }

    /// The object of a kind that the token names. A finalizer does not keep the token valid.
    fn object(&self, store: &dyn Store, kind: &str, now: Timestamp) -> Result<Value, String> {
        let name = text(&self.reference(kind)["name"]);
        let is_deleted =
            |it: &Value| meta(it, "deletionTimestamp").parse().is_ok_and(|at: Timestamp| at <= now);
        stored(store, kind, text(&self.jwt.claims[OBJECTS]["namespace"]), name)
            .filter(|it| self.belongs_to(it) && !is_deleted(it))
            .ok_or_else(|| format!("the token's {kind} {name} was deleted"))
    }
}

/// Reads a ServiceAccount, a ConfigMap, or an object of one of the [`BOUND_KINDS`].
pub(crate) fn stored(store: &dyn Store, kind: &str, namespace: &str, name: &str) -> Option<Value> {
    Some(depth::read(&store.get(&storage_key(kind, namespace, name))?.value))
}

pub(super) fn storage_key(kind: &str, namespace: &str, name: &str) -> String {
    match kind {
        "Node" => format!("/core/nodes/{name}"),
        _ => format!("/core/{}s/{namespace}/{name}", kind.to_lowercase()),
    }
}

#[cfg(test)]
mod tests {
    use kogge_store::{Change, Embedded, Expect, Op};

    use super::*;
    use crate::pki::Authority;

    #[tokio::test]
    async fn token_of_a_node_is_valid_until_it_expires() {
        let at = |second: i64| Timestamp::from_second(1_800_000_000 + second).unwrap();
        let metadata = json!({"namespace": "shop", "name": "a", "uid": "1"});
        let [account, node] =
            &[ACCOUNT, "Node"].map(|it| json!({"kind": it, "metadata": metadata}));
        let store = Embedded::in_memory();
        for (key, object) in [("/core/serviceaccounts/shop/a", account), ("/core/nodes/a", node)] {
            let change = Change::Put(object.to_string().into());
            store.txn(vec![Op { key: key.into(), expect: Expect::Absent, change }]).await.unwrap();
        }
        let tokens = AccountTokens::new(&Authority::create("test", at(0)).unwrap().into());
        let grant = Grant { account, bound: Some(node), audiences: &[], expires: Some(at(600)) };
        let token = tokens.issue(&grant, at(0));
        let user = |second| tokens.own(&token).unwrap().user(&store, at(second));
        assert_eq!(user(599).unwrap().extra["authentication.kubernetes.io/node-name"], ["a"]);
        assert_eq!(user(600), Err("the token has expired".into()));
    }
}
