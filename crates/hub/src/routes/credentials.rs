//! The routes that revoke certificates and rotate the hub's CA.

use http::{Method, Response};
use kogge_apiserver::{Body, authn::revocation::Revoked, pki::PkiError};

use super::{
    Routes,
    response::{Refusal, error, json_answer},
};
use crate::pull::credentials::{CaReport, FINISH, FORCE, ROTATE, revoke};

impl Routes {
    pub(super) async fn revoke(&self, query: Option<&str>) -> Result<Response<Body>, Refusal> {
        let Some(revoked) = query.and_then(Revoked::from_query) else {
            let message = "the query must be user=NAME, or key= and the SHA-256 of a public key";
            return Err(error(400, "BadRequest", message));
        };
        let stored = revoke(&self.hub, &revoked).await;
        Ok(json_answer(&stored.map_err(|it| error(500, "InternalError", &it.chain()))?))
    }

    /// Reports the hub's CA. A POST begins or finishes its rotation.
    pub(super) fn ca(
        &self,
        method: &Method,
        query: Option<&str>,
    ) -> Result<Response<Body>, Refusal> {
        let authority = &self.positions.authority;
        let report = || CaReport::read(&self.hub, authority).map_err(|it| refusal(&it));
        let changed = match query {
            _ if method != Method::POST => Ok(()),
            Some(ROTATE) => authority.rotate((self.hub.now)()),
            Some(FINISH) => {
                self.check_renewed(&report()?)?;
                authority.finish()
            }
            Some(FORCE) => authority.finish(),
            _ => {
                let message = format!("the query must be {ROTATE}, {FINISH} or {FORCE}");
                return Err(error(400, "BadRequest", &message));
            }
        };
        changed.map_err(|it| refusal(&it))?;
        Ok(json_answer(&report()?))
    }

    fn check_renewed(&self, report: &CaReport) -> Result<(), Refusal> {
        let why = if self.hub.recovery.is_active() || !self.hub.works.is_all_rendered() {
            "the hub is starting or in recovery, and may not have all of its Clusters".to_owned()
        } else if report.waiting.is_empty() {
            return Ok(());
        } else {
            format!("the agents of {} still need the old CA", report.waiting.join(", "))
        };
        let message = format!("{why}; wait, or add --force and give such agents new tokens");
        Err(error(409, "Conflict", &message))
    }
}

fn refusal(cause: &PkiError) -> Refusal {
    match cause {
        PkiError::Rotating | PkiError::NotRotating => error(409, "Conflict", &cause.to_string()),
        _ => error(500, "InternalError", &kogge_client::chain(cause)),
    }
}
