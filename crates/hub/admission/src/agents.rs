//! Limits for requests with a bootstrap token or an agent's certificate.
//!
//! The role of these users lets them create and get CertificateSigningRequests. This module adds
//! limits that a role cannot express: the signer, the size, the rate and the owner. A certificate
//! is refused once its cluster has left the fleet.

use std::{collections::BTreeMap, sync::Mutex};

use jiff::{SignedDuration, Timestamp};
use kogge_apiserver::{AdmissionRequest, Operation, RequestInfo, User, status::Failure};
use kogge_members::pull::refusal_of;
use kogge_model::{ObjectKey, locks, object, well_known::CERTIFICATES_GROUP};
use kogge_protocol::{AUTHORITY_PATH, BOOTSTRAPPERS, CLUSTERS, IDENTITY_PATH, SIGNER};
use kogge_state::context::Context;

const KIND: &str = "CertificateSigningRequest";
const PLURAL: &str = "certificatesigningrequests";

/// The largest request, in bytes of JSON. The request of an agent has about one kilobyte, plus the
/// labels of its cluster.
const MAX_BYTES: usize = 16 << 10;

/// The number of requests that one user may make in [`WINDOW`]. An agent makes one each day, and
/// one for each failed attempt.
const MAX_IN_WINDOW: usize = 20;
const WINDOW: SignedDuration = SignedDuration::from_mins(1);

/// The times of each user's latest requests.
#[derive(Default)]
pub(super) struct Pace(Mutex<BTreeMap<String, Vec<Timestamp>>>);

impl Pace {
    fn allows(&self, user: &str, now: Timestamp) -> bool {
        let mut all = locks::lock(&self.0);
        all.retain(|_, made| {
            made.retain(|it| now.duration_since(*it) < WINDOW);
            !made.is_empty()
        });
        let made = all.entry(user.to_owned()).or_default();
        let is_allowed = made.len() < MAX_IN_WINDOW;
        if is_allowed {
            made.push(now);
        }
        is_allowed
    }
}

pub fn is_agent(user: &User) -> bool {
    !user.is_master() && (user.is_in(CLUSTERS) || user.is_in(BOOTSTRAPPERS))
}

/// Refuses a request before its body is read.
pub(super) fn authorize(hub: &Context, user: &User, request: &RequestInfo) -> Result<(), Failure> {
    // An agent whose cluster has left learns that on its own routes.
    let is_own_route = request.path.starts_with("/kogge/v1/clusters/")
        || [AUTHORITY_PATH, IDENTITY_PATH].contains(&request.path.as_str());
    if !is_agent(user) || is_own_route {
        return Ok(());
    }
    if let Some(why) = refusal_of(hub, user) {
        return Err(Failure::forbidden(why));
    }
    let (Some(name), "get") = (&request.name, request.verb.as_str()) else { return Ok(()) };
    if request.group != CERTIFICATES_GROUP || request.resource != PLURAL {
        return Ok(());
    }
    let found = hub.cache.value(&ObjectKey::new(CERTIFICATES_GROUP, KIND, "", name));
    let is_foreign = found.is_some_and(|it| object::text(&it, "/spec/username") != user.name);
    if is_foreign {
        let message = format!("{} may read only its own {PLURAL}, not {name:?}", user.name);
        return Err(Failure::forbidden(message));
    }
    Ok(())
}

/// Refuses a CertificateSigningRequest beyond the limits.
pub(super) fn review(
    request: &AdmissionRequest,
    pace: &Pace,
    now: Timestamp,
) -> Result<(), Failure> {
    let resource = &request.resource;
    let user = &request.user;
    let is_new = request.operation == Operation::Create && !request.dry_run;
    if !is_new || resource.group != CERTIFICATES_GROUP || resource.kind != KIND || !is_agent(user) {
        return Ok(());
    }
    let signer = object::text(&request.object, "/spec/signerName");
    if signer != SIGNER {
        let message = format!("{} may use only the signer {SIGNER}, not {signer:?}", user.name);
        return Err(Failure::forbidden(message));
    }
    let size = request.object.to_string().len();
    if size > MAX_BYTES {
        let message =
            format!("the request has {size} bytes, but an agent's may have at most {MAX_BYTES}");
        return Err(Failure::forbidden(message));
    }
    if !pace.allows(&user.name, now) {
        let message = format!("{} has made too many requests for certificates", user.name);
        let wait = u32::try_from(WINDOW.as_secs()).unwrap_or(u32::MAX);
        let failure = Failure::new(429, "TooManyRequests", message);
        return Err(Failure { retry_after_seconds: Some(wait), ..failure });
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn rate_limit_holds_for_each_user_alone() {
        let pace = Pace::default();
        let at = |second| Timestamp::from_second(second).expect("small");
        assert!((0..MAX_IN_WINDOW).all(|_| pace.allows("eu", at(0))));
        assert!(!pace.allows("eu", at(59)));
        assert!(pace.allows("us", at(59)));
        assert!(pace.allows("eu", at(60)));
        pace.allows("us", at(600));
        assert_eq!(locks::lock(&pace.0).len(), 1, "earlier users are removed");
    }
}
