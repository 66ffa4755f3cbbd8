//! Authentication by client certificate or bearer token. Callers without either are anonymous.
//!
//! Reading order: `chain` (the order of the methods), `jwt`, `accounts` (tokens of
//! ServiceAccounts), `oidc` (ID tokens), `revocation`, `credential` (requests that stay open).

pub(crate) mod accounts;
mod chain;
mod credential;
mod jwt;
pub mod oidc;
pub mod revocation;

use std::{
    collections::BTreeMap,
    sync::{Arc, OnceLock},
};

use jiff::Timestamp;
use x509_parser::{der_parser::Oid, oid_registry, prelude::FromDer};

pub(crate) use self::{chain::Authenticators, credential::Credential};
use crate::{
    pki,
    user::{CERTIFICATE_URIS, User},
};

/// Finds the user of a bearer token, as Kubernetes' `authenticator.Token` does.
pub trait TokenAuthenticator: Send + Sync {
    fn user(&self, token: &str) -> Option<User>;
}

/// Tokens that are fixed when the server starts.
#[derive(Clone, Default)]
pub struct StaticTokens(pub BTreeMap<String, User>);

impl TokenAuthenticator for StaticTokens {
    fn user(&self, token: &str) -> Option<User> {
        // The loop checks all tokens, so that its time reveals nothing about them.
        let mut found = None;
        for (known, user) in &self.0 {
            if constant_time_eq(known.as_bytes(), token.as_bytes()) {
                found = Some(user);
            }
        }
        found.cloned()
    }
}

/// Whether two secrets are equal. The time depends on their length only.
pub fn constant_time_eq(a: &[u8], b: &[u8]) -> bool {
    a.len() == b.len() && a.iter().zip(b).fold(0, |all, (a, b)| all | (a ^ b)) == 0
}

/// The holder of a client certificate.
#[derive(serde::Serialize, serde::Deserialize)]
pub(crate) struct CertifiedUser {
    pub user: Arc<User>,
    pub issued: Timestamp,
    pub expires: Timestamp,
    pub key_id: String,
    /// The certificates of the server's authorities on which it depends.
    pub anchors: Vec<String>,
    /// The keys in the store that would revoke the certificate.
    #[serde(skip)]
    pub revocations: OnceLock<Vec<String>>,
}

/// The user of a client certificate. The common name is its name, each organization a group, and
/// [`pki::USER_UID`] its uid. URIs among the alternative names become `extra`.
pub(crate) fn user_of_certificate(der: &[u8]) -> Option<CertifiedUser> {
    let (_, certificate) = x509_parser::certificate::X509Certificate::from_der(der).ok()?;
    let subject = certificate.subject();
    let name = subject.iter_common_name().next()?.as_str().ok()?.to_owned();
    let groups = subject
        .iter_by_oid(&oid_registry::OID_X509_ORGANIZATION_NAME)
        .filter_map(|it| it.as_str().ok().map(str::to_owned));
    let uid_type = Oid::from(pki::USER_UID).ok()?;
    let uid = subject.iter_by_oid(&uid_type).find_map(|it| it.as_str().ok());
    let uris = pki::uris(&certificate);
    let extra = (!uris.is_empty()).then(|| (CERTIFICATE_URIS.to_owned(), uris));
    let user = Arc::new(User {
        uid: uid.unwrap_or_default().to_owned(),
        extra: extra.into_iter().collect(),
        ..User::new(name, groups)
    });
    // The end of the year 9999 stands for no expiry, and is beyond the range of a Timestamp.
    let expires = Timestamp::from_second(certificate.validity().not_after.timestamp());
    let start = Timestamp::from_second(certificate.validity().not_before.timestamp());
    Some(CertifiedUser {
        revocations: OnceLock::new(),
        user,
        issued: start.and_then(|it| it.checked_add(pki::BACKDATED)).unwrap_or(Timestamp::MIN),
        expires: expires.unwrap_or(Timestamp::MAX),
        key_id: pki::digest(certificate.public_key().raw),
        anchors: Vec::new(),
    })
}
