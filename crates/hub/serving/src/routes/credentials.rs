//! The routes that revoke certificates and rotate the hub's CA.

use http::{Method, Response, request::Parts};
use kogge_api::{
    fleet::{Cluster, SyncMode},
    kind::CLUSTER,
};
use kogge_apiserver::{Body, authn::revocation::Revoked, pki::PkiError, serve::Draining};
use kogge_members::pull::credentials::{CaReport, FINISH, FORCE, ROTATE, revoke};
use kogge_protocol::user_of;

use super::{
    Routes,
    response::{Refusal, error, json_answer},
};

impl Routes {
    pub(super) async fn revoke(&self, query: Option<&str>) -> Result<Response<Body>, Refusal> {
        let Some(revoked) = query.and_then(Revoked::from_query) else {
            let message = "the query must be user=NAME, or key= and the SHA-256 of a public key";
            return Err(error(400, "BadRequest", message));
        };
        let stored = revoke(&self.hub, &revoked).await;
        let stored = stored.map_err(|it| error(500, "InternalError", &it.chain()))?;
        if let Revoked::User(user) = &revoked
            && let Some(cluster) = self.dialling_cluster(user)
        {
            let expelled = self.gossip()?.expel(&cluster).await;
            expelled.map_err(|it| error(500, "InternalError", &it.to_string()))?;
        }
        Ok(json_answer(&stored))
    }

    /// The cluster whose agent is this user.
    fn dialling_cluster(&self, user: &str) -> Option<String> {
        let mut all = self.hub.cache.all(CLUSTER.group, CLUSTER.name).into_iter();
        let (key, cluster) = all.find(|(key, _)| user_of(&key.name) == user)?;
        (cluster.read::<Cluster>()?.spec.sync_mode == SyncMode::Pull).then_some(key.name)
    }

    /// Reports the hub's CA. A POST begins or finishes its rotation.
    pub(super) fn ca(&self, head: &Parts) -> Result<Response<Body>, Refusal> {
        let is_old = head.extensions.get().is_some_and(Draining::is_of_previous_authority);
        let authority = &self.positions.authority;
        let report = || CaReport::read(&self.hub, authority).map_err(|it| refusal(&it));
        let changed = match head.uri.query() {
            _ if head.method != Method::POST => Ok(()),
            Some(ROTATE) => authority.rotate((self.hub.now)()),
            Some(FINISH | FORCE) if is_old => {
                let message = "your own credential is of the old CA, and would end too; use the \
                               new kubeconfig in the hub's data directory, or a new certificate";
                return Err(error(409, "Conflict", message));
            }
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
        _ => error(500, "InternalError", &kogge_model::chain(cause)),
    }
}
