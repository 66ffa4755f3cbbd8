//! `GET /kogge/v1/events`: searches the event archive.

use http::Response;
use kogge_apiserver::{Body, User};
use kogge_archive::{Found, HUB, Query};
use kogge_model::ObjectKey;

use super::{
    Routes,
    response::{Refusal, error, json_answer},
};

impl Routes {
    /// Needs the same right as a list of the fleet's Events: in the namespace, or in all.
    pub(super) fn event_query(&self, user: &User, query: &str) -> Result<Query, Refusal> {
        let query = Query::parse(query).map_err(|why| error(400, "BadRequest", &why))?;
        self.may_list_events(user, &query.namespace)?;
        Ok(query)
    }

    fn may_list_events(&self, user: &User, namespace: &str) -> Result<(), Refusal> {
        self.require(user, "list", "events", &ObjectKey::new("", "Event", namespace, ""))
    }

    pub(super) async fn search_events(
        &self,
        user: &User,
        query: &str,
    ) -> Result<Response<Body>, Refusal> {
        let mut query = self.event_query(user, query)?;
        let open = self.hub.apis.not_reserving(&query.namespace);
        if let Some(mut open) = open.filter(|_| self.may_list_events(user, "").is_err()) {
            open.push(HUB.to_owned());
            open.retain(|it| query.has_cluster(it));
            if open.is_empty() {
                return Ok(json_answer(&Found::default()));
            }
            query.clusters = open;
        }
        let found = self.hub.archive.search(query, (self.hub.now)()).await;
        Ok(json_answer(&found.map_err(|why| error(503, "ServiceUnavailable", why))?))
    }
}
