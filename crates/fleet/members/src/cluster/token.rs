//! Renewal of the token of the hub's ServiceAccount on a cluster. Pure.
//!
//! A cluster may issue a token for a day where a year was requested. So the hub uses the current
//! token to request a new one after two thirds of its lifetime.

use jiff::{SignedDuration, Timestamp};

/// The ServiceAccount that a token is for, and when its successor is due.
#[derive(Debug, PartialEq, Eq)]
pub(super) struct Renewal {
    pub namespace: String,
    pub account: String,
    pub due: Timestamp,
    /// The lifetime of the current token, requested again for the next.
    pub life: SignedDuration,
}

impl Renewal {
    /// Reads a token's claims. Returns `None` if it never expires or belongs to no ServiceAccount:
    /// the hub does not renew such a token.
    pub fn of(token: &str) -> Option<Self> {
        let claims = kogge_model::object::claims(token)?;
        let subject = claims["sub"].as_str()?.strip_prefix("system:serviceaccount:")?;
        let (namespace, account) = subject.split_once(':')?;
        let time = |claim: &str| Timestamp::from_second(claims[claim].as_i64()?).ok();
        let issued = time("iat")?;
        let expires = time("exp")?;
        let life = expires.duration_since(issued);
        Some(Self {
            namespace: namespace.to_owned(),
            account: account.to_owned(),
            due: issued.checked_add(life * 2 / 3).ok()?,
            life,
        })
    }
}

#[cfg(test)]
mod tests {
    use base64::{Engine as _, engine::general_purpose::URL_SAFE_NO_PAD};

    use super::*;

    #[track_caller]
    fn check(claims: &str, want: Option<i64>) {
        let token = format!("header.{}.signature", URL_SAFE_NO_PAD.encode(claims));
        assert_eq!(Renewal::of(&token).map(|it| it.due.as_second()), want);
    }

    #[test]
    fn token_is_renewed_after_two_thirds_of_its_lifetime() {
        let account = r#""sub": "system:serviceaccount:kogge-system:kogge""#;
        check(&format!(r#"{{{account}, "iat": 1000, "exp": 4000}}"#), Some(3000));
        check(&format!(r#"{{{account}, "iat": 1000}}"#), None);
        check(r#"{"sub": "jane", "iat": 1000, "exp": 4000}"#, None);
        check("[]", None);
        assert_eq!(Renewal::of("opaque"), None);
    }
}
