//! The routes for users and administrators. RBAC rules for `nonResourceURLs` protect them.

use http::{Method, Response};
use kogge_api::fleet::{Cluster, SyncMode};
use kogge_apiserver::{Body, User};
use kogge_engine::recovery::Recovering;
use kogge_members::pull::cluster_of;
use kogge_net::AuthorityError;
use kogge_plans::plan::clusters_ahead;
use kogge_protocol::{CLUSTERS, GOSSIP_PATH, RECOVERY_PATH};
use kogge_state::{HubState, adopt, ahead, kinds::cluster_key};
use tokio::task::spawn_blocking;

use super::{
    Routes,
    response::{Refusal, error, json_answer},
};

/// The query that ends a recovery even if the hub may lack objects.
const FORCE: &str = "force=true";

impl Routes {
    /// Agents of the fleet may read the gossip too, since it contains no secrets.
    pub(super) fn may_read_gossip(&self, user: &User) -> Result<(), Refusal> {
        if !user.is_in(CLUSTERS) {
            self.may_use_path(user, &Method::GET, GOSSIP_PATH)?;
        }
        if let Some(cluster) = cluster_of(user).filter(|_| !user.is_master()) {
            self.check_issuer(cluster, user)?;
            self.check_member(cluster, &user.uid)?;
        }
        Ok(())
    }

    /// Returns the fleet in the view of the hub or of another member.
    pub(super) async fn fleet_report(
        &self,
        query: Option<&str>,
    ) -> Result<Response<Body>, Refusal> {
        let from = query.and_then(|it| it.strip_prefix("from="));
        let Some(mut report) = self.gossip()?.report(from).await else {
            let from = from.unwrap_or("the hub");
            let message =
                format!("could not get the view of {from}: it is no member, or does not answer");
            return Err(error(404, "NotFound", &message));
        };
        // A cluster that left as an agent keeps that record when the hub dials it later.
        report.members.retain(|it| it.state != "Removed" || !self.is_dialled(&it.name));
        Ok(json_answer(&report))
    }

    fn is_dialled(&self, cluster: &str) -> bool {
        let found = self.hub.cache.read::<Cluster>(&cluster_key(cluster));
        found.is_some_and(|it| it.spec.sync_mode == SyncMode::Push)
    }

    /// Returns the trusted keys of the fleet. A POST starts a rotation.
    pub(super) async fn fleet_key(&self, method: &Method) -> Result<Response<Body>, Refusal> {
        let gossip = self.gossip()?;
        let keys =
            if method == Method::POST { gossip.rotate_key().await } else { Ok(gossip.keys()) };
        match keys {
            Ok(keys) => Ok(json_answer(&keys)),
            Err(it @ AuthorityError::Rotating(_)) => Err(error(409, "Conflict", &it.to_string())),
            Err(it) => Err(error(500, "InternalError", &it.to_string())),
        }
    }

    /// Returns the recovery that is under way, if any. A POST ends it. Unless forced, that is
    /// refused while the hub may lack objects.
    pub(super) async fn recovery(
        &self,
        user: &User,
        method: &Method,
        query: Option<&str>,
    ) -> Result<Response<Body>, Refusal> {
        let recovering = self.hub.recovery.get();
        match (method, &recovering) {
            (&Method::POST, None) => Err(error(409, "Conflict", "the hub is not recovering")),
            (&Method::POST, Some(_)) => {
                if query != Some(FORCE) {
                    self.check_restored().await?;
                }
                let mut answer = serde_json::json!(recovering);
                answer["warnings"] = self.mark_clusters_ahead(user).await?.into();
                let accepted = adopt::accept_all(&self.hub).await;
                // Placement resumes next, and would leave out a cluster that still seems adopted.
                for cluster in accepted.map_err(|it| error(500, "InternalError", &it.chain()))? {
                    self.hub.revisions.reached(&cluster).await;
                }
                let ended = self.hub.recovery.end((self.hub.now)());
                ended.map_err(|it| error(500, "InternalError", &it.to_string()))?;
                Ok(json_answer(&answer))
            }
            // The cause names clusters.
            _ if self.may_use_path(user, method, RECOVERY_PATH).is_err() => {
                let why = "the hub recovers from a loss of its data".to_owned();
                Ok(json_answer(&recovering.map(|it| Recovering { why, ..it })))
            }
            _ => Ok(json_answer(&recovering)),
        }
    }

    /// Returns the message of each mark.
    async fn mark_clusters_ahead(&self, user: &User) -> Result<Vec<String>, Refusal> {
        let clusters = self.policies.clusters();
        let mut times = clusters.iter().filter_map(|it| self.hub.standing(&it.name).times);
        if self.hub.rollouts.all().is_empty() && !times.any(|it| it.is_closed) {
            return Ok(Vec::new());
        }
        let Self { hub, policies, reports, git, .. } = self.clone();
        let user = user.clone();
        let marks = spawn_blocking(move || {
            clusters_ahead(&HubState { hub, policies, reports }, &git, &user)
        });
        let marks = marks.await.map_err(|it| error(500, "InternalError", &it.to_string()))?;
        for cluster in clusters.iter() {
            let written = ahead::write(&self.hub, &cluster.name, marks.get(&cluster.name)).await;
            written.map_err(|it| error(500, "InternalError", &it.chain()))?;
        }
        Ok(marks.iter().map(|(name, it)| it.message(name).text).collect())
    }

    async fn check_restored(&self) -> Result<(), Refusal> {
        match self.hub.tenants.unrestored().await {
            Ok(None) => Ok(()),
            Ok(Some(message)) => Err(error(409, "Conflict", &message)),
            Err(it) => Err(error(500, "InternalError", &it.chain())),
        }
    }
}
