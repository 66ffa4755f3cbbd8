//! `GET /kogge/v1/events`: searches the event archive.

use std::sync::Arc;

use futures::{FutureExt as _, future::BoxFuture};
use http::{Request, Response, request::Parts};
use jiff::Timestamp;
use kogge_apiserver::{
    Body, User,
    serve::{ExtraRoutes, Incoming, Limited},
};
use kogge_archive::{Found, HUB, Query};
use kogge_model::ObjectKey;
use kogge_view::archive::{EventArchive, replicas::PATH};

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
        let open = self.hub.apis.shown_to(&query.namespace);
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

/// Serves [`PATH`] on a follower, for the leader's search.
pub struct OwnEvents {
    pub archive: Arc<EventArchive>,
    pub now: fn() -> Timestamp,
}

impl ExtraRoutes for OwnEvents {
    fn owns_path(&self, path: &str) -> bool {
        path == PATH
    }

    fn authorize(&self, user: &User, _: &Parts) -> Result<Limited, Refusal> {
        let refusal = || Refusal::new(403, "Forbidden", format!("only the hub may read {PATH}"));
        user.is_master().then_some(Limited::ByServer).ok_or_else(refusal)
    }

    fn answer(
        &self,
        _: Arc<User>,
        request: Request<Incoming>,
    ) -> BoxFuture<'static, Result<Response<Body>, Refusal>> {
        let archive = self.archive.clone();
        let now = (self.now)();
        let query = Query::parse(request.uri().query().unwrap_or_default());
        async move {
            let query = query.map_err(|why| Refusal::new(400, "BadRequest", why))?;
            if !archive.is_on() {
                return Ok(json_answer(&Found::default()));
            }
            let found = archive.search_own(query, now).await;
            Ok(json_answer(&found.map_err(|why| Refusal::new(500, "InternalError", why))?))
        }
        .boxed()
    }
}
