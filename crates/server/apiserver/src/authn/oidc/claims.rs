//! Checks the claims of an ID token and maps them to a user, as kube-apiserver does. No IO.

use std::collections::BTreeMap;

use jiff::Timestamp;
use serde_json::Value;

use crate::{
    authn::jwt::{Jwt, strings},
    user::User,
};

/// The rules of kube-apiserver's `--oidc-*` flags of the same names.
#[derive(Clone, Debug)]
pub struct ClaimRules {
    pub issuer: String,
    pub client_id: String,
    pub username_claim: String,
    /// `-` for no prefix. Empty for the default: `ISSUER#`, but none for the claim `email`.
    pub username_prefix: String,
    pub groups_claim: Option<String>,
    pub groups_prefix: String,
    pub required_claims: BTreeMap<String, String>,
}

impl ClaimRules {
    /// Checks issuer, audience and times.
    pub(super) fn check_validity(&self, jwt: &Jwt, now: Timestamp) -> Result<(), String> {
        let issuer = match jwt.claims["iss"].as_str().unwrap_or_default() {
            // Google documents both forms.
            "accounts.google.com" => "https://accounts.google.com",
            other => other,
        };
        if issuer != self.issuer {
            return Err(format!("the claim iss is not {}", self.issuer));
        }
        if !jwt.audiences().contains(&self.client_id) {
            return Err(format!("the claim aud does not contain {}", self.client_id));
        }
        if !jwt.expires() {
            return Err("the claim exp is missing".into());
        }
        jwt.check_times(now)
    }

    /// The user of a token with a valid signature.
    pub(super) fn user(&self, jwt: &Jwt) -> Result<User, String> {
        for (claim, value) in &self.required_claims {
            if jwt.claims[claim] != *value {
                return Err(format!("the claim {claim} does not have the required value"));
            }
        }
        let user = jwt.user(self.name(&jwt.claims)?, self.groups(&jwt.claims)?);
        user.check_unreserved()?;
        Ok(user)
    }

    fn name(&self, claims: &Value) -> Result<String, String> {
        let claim = &self.username_claim;
        let name = claims[claim].as_str().filter(|it| !it.is_empty());
        let name = name.ok_or_else(|| format!("the claim {claim} is missing or not a string"))?;
        let is_email = claim == "email";
        if is_email && claims.get("email_verified").is_some_and(|it| *it != true) {
            return Err("the claim email_verified is not true".into());
        }
        Ok(match self.username_prefix.as_str() {
            "" if !is_email => format!("{}#{name}", self.issuer),
            "-" => name.to_owned(),
            prefix => format!("{prefix}{name}"),
        })
    }

    fn groups(&self, claims: &Value) -> Result<Vec<String>, String> {
        let Some(claim) = &self.groups_claim else { return Ok(Vec::new()) };
        if claims[claim].is_null() && !claims["_claim_names"][claim].is_null() {
            return Err(format!(
                "the claim {claim} is a distributed claim, which is not supported; Entra sends \
                 one for more than 200 groups, so send only the groups of the application"
            ));
        }
        let groups = strings(&claims[claim])
            .ok_or_else(|| format!("the claim {claim} is not a string or a list of strings"))?;
        Ok(groups.iter().map(|it| format!("{}{it}", self.groups_prefix)).collect())
    }
}
