//! `GET /kogge/v1/targets/ROLE`: the exporters on the clusters that a user may reach, for Prometheus.

use std::sync::Arc;

use futures::{StreamExt as _, stream};
use http::{Response, header, request::Parts, uri::Authority};
use kogge_apiserver::{Body, User, response::add_warnings};
use kogge_state::kinds::cluster_key;
use kogge_view::access::ClusterApi;

use super::{
    Routes,
    discovery::{Discovery, Found, Query},
    response::{Refusal, error, json_answer},
};

/// The clusters that one request asks at the same time.
const CONCURRENCY: usize = 32;

/// Warnings travel in headers, so there are few.
const MAX_WARNINGS: usize = 20;

impl Routes {
    /// Returns the query, and the clusters that the user may ask.
    pub(super) fn target_query(
        &self,
        user: &User,
        role: &str,
        query: &str,
    ) -> Result<(Query, Vec<Arc<ClusterApi>>), Refusal> {
        let query = Query::parse(role, query).map_err(|why| error(400, "BadRequest", &why))?;
        let clusters = self.reachable(user, &query)?;
        Ok((query, clusters))
    }

    /// A cluster that fails is left out with a warning. If all fail, the request fails, so that
    /// Prometheus keeps its targets and reports the error.
    pub(super) async fn targets(
        &self,
        user: &User,
        role: &str,
        request: Parts,
    ) -> Result<Response<Body>, Refusal> {
        let (query, clusters) =
            self.target_query(user, role, request.uri.query().unwrap_or_default())?;
        let host = || request.headers.get(header::HOST)?.to_str().ok();
        let hub = request.uri.authority().map(Authority::as_str).or_else(host);
        let hub = hub.ok_or_else(|| error(400, "BadRequest", "the header Host is missing"))?;
        let runs = clusters.iter().map(|api| Discovery { api, user, query: &query, hub }.run());
        let runs: Vec<_> = runs.collect();
        let results: Vec<_> = stream::iter(runs).buffered(CONCURRENCY).collect().await;
        if let Some(Err(first)) = results.first().filter(|_| results.iter().all(Result::is_err)) {
            return Err(error(first.code, first.reason, &first.message));
        }
        let failures = results.iter().filter_map(|it| it.as_ref().err());
        let warnings = failures.map(|it| format!("some targets are missing: {it}")).collect();
        let mut all = Found { targets: Vec::new(), warnings };
        for found in results.into_iter().flatten() {
            all.targets.extend(found.targets);
            all.warnings.extend(found.warnings);
        }
        all.warnings.truncate(MAX_WARNINGS);
        let mut response = json_answer(&all.targets);
        add_warnings(&mut response, &all.warnings);
        Ok(response)
    }

    /// The named clusters, or else all whose proxy the user may use.
    fn reachable(&self, user: &User, query: &Query) -> Result<Vec<Arc<ClusterApi>>, Refusal> {
        let require = |name: &str| self.require(user, "get", "clusters/proxy", &cluster_key(name));
        if query.clusters.is_empty() {
            let mut all = self.hub.apis.all();
            all.retain(|it| require(&it.name).is_ok());
            if all.is_empty() {
                require("")?;
            }
            return Ok(all);
        }
        let find = |name: &String| {
            require(name)?;
            let missing = || error(404, "NotFound", &format!("cluster {name:?} not found"));
            self.hub.apis.get(name).ok_or_else(missing)
        };
        query.clusters.iter().map(find).collect()
    }
}
