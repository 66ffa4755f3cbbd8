//! JSON Web Tokens (RFC 7519) in the compact form. Callers verify the signature. No IO.

use base64::{Engine as _, engine::general_purpose::URL_SAFE_NO_PAD};
use jiff::Timestamp;
use serde_json::Value;

use crate::user::User;

/// The seconds that the clock of an issuer may be ahead.
const LEEWAY_SECONDS: i64 = 60;

/// A decoded token that is not verified yet.
pub(crate) struct Jwt<'a> {
    /// The whole token.
    pub text: &'a str,
    /// The part that the signature covers.
    pub signed: &'a str,
    pub header: Value,
    pub claims: Value,
    pub signature: Vec<u8>,
}

impl<'a> Jwt<'a> {
    /// `None` for a token of another format.
    pub fn parse(text: &'a str) -> Option<Self> {
        let (signed, signature) = text.rsplit_once('.')?;
        let (header, claims) = signed.split_once('.')?;
        let decode = |part: &str| URL_SAFE_NO_PAD.decode(part).ok();
        let object = |part| serde_json::from_slice(&decode(part)?).ok().filter(Value::is_object);
        let header = object(header)?;
        let claims = object(claims)?;
        Some(Self { text, signed, header, claims, signature: decode(signature)? })
    }

    pub fn audiences(&self) -> Vec<String> {
        strings(&self.claims["aud"]).unwrap_or_default()
    }

    pub fn expires(&self) -> bool {
        !self.claims["exp"].is_null()
    }

    /// Checks the claims `exp` and `nbf`, if the token has them.
    pub fn check_times(&self, now: Timestamp) -> Result<(), String> {
        if self.second("exp")?.is_some_and(|it| it <= now.as_second()) {
            return Err("the token has expired".into());
        }
        if self.second("nbf")?.is_some_and(|it| now.as_second() + LEEWAY_SECONDS < it) {
            return Err("the token is not valid yet".into());
        }
        Ok(())
    }

    #[expect(clippy::cast_possible_truncation, reason = "fractions of a second do not matter")]
    fn second(&self, claim: &str) -> Result<Option<i64>, String> {
        let value = &self.claims[claim];
        match value.as_f64() {
            None if !value.is_null() => Err(format!("the claim {claim} is not a number")),
            number => Ok(number.map(|it| it as i64)),
        }
    }

    /// A user with the id of this token, by which the audit log separates the tokens of one user.
    pub fn user(&self, name: String, groups: Vec<String>) -> User {
        let mut user = User::new(name, groups);
        if let Some(id) = self.claims["jti"].as_str() {
            let key = "authentication.kubernetes.io/credential-id";
            user.extra.insert(key.into(), vec![format!("JTI={id}")]);
        }
        user
    }
}

/// Reads a claim that is a string, a list of strings, or missing. `None` for other values.
pub(super) fn strings(claim: &Value) -> Option<Vec<String>> {
    match claim {
        Value::Null => Some(Vec::new()),
        Value::String(one) => Some(vec![one.clone()]),
        Value::Array(all) => all.iter().map(|it| it.as_str().map(str::to_owned)).collect(),
        _ => None,
    }
}

/// Encodes a token with the signature that `sign` returns.
pub(super) fn encode<S: AsRef<[u8]>>(
    header: &Value,
    claims: &Value,
    sign: impl FnOnce(&[u8]) -> S,
) -> String {
    let signed = [header, claims].map(|it| URL_SAFE_NO_PAD.encode(it.to_string())).join(".");
    format!("{signed}.{}", URL_SAFE_NO_PAD.encode(sign(signed.as_bytes())))
}
