//! The hub's HTTP API beside the Kubernetes API, under `/kogge/v1/`.
//!
//! `table` lists and authorizes the routes. `agents` serves the agents that dial the hub, `admin`
//! users and administrators. `decisions`, `events`, `node_history`, `placement` and `plan` serve
//! users by their rights on objects.
//! `targets` serves the result of `discovery` to Prometheus.

mod admin;
mod agents;
mod credentials;
mod decisions;
mod diagnosis;
mod discovery;
pub mod events;
mod node_history;
mod placement;
mod plan;
mod response;
mod rights;
pub mod table;
mod targets;
mod tunnel;

use std::{collections::BTreeSet, sync::Arc};

use futures::{FutureExt as _, future::BoxFuture};
use http::{Request, Response, StatusCode, request::Parts};
use kogge_apiserver::{
    Body, User,
    serve::{Extensions, ExtraRoutes, Incoming, Limited},
};
use kogge_flux::Git;
use kogge_members::{
    gossip::{FleetGossip, GossipCell},
    pull::{
        AgentCertificates, intake::Intake, origin::ForeignAgents, position::Positions,
        streams::Streams, token::BootstrapTokens,
    },
};
use kogge_state::{context::Shared, policies::Policies, reports::Reports};

use self::{
    response::{Refusal, answer, error},
    table::Route,
};

const PREFIX: &str = "/kogge/v1/";

/// Cheap to clone.
#[derive(Clone)]
struct Routes {
    hub: Shared,
    policies: Policies,
    reports: Reports,
    gossip: GossipCell,
    positions: Positions,
    foreign: ForeignAgents,
    intake: Intake,
    key_ids: agents::KeyIds,
    git: Git,
    plans: Arc<plan::Slots>,
    streams: Streams,
}

/// Returns the routes, and the authentication of bootstrap tokens, for the API server.
pub fn extensions(
    hub: &Shared,
    policies: &Policies,
    reports: &Reports,
    gossip: &GossipCell,
    git: &Git,
    certificates: &AgentCertificates,
) -> Extensions {
    let tokens = BootstrapTokens { cache: hub.cache.clone(), now: hub.now };
    let routes = Routes {
        hub: hub.clone(),
        policies: policies.clone(),
        reports: reports.clone(),
        gossip: gossip.clone(),
        positions: Positions {
            hub: hub.clone(),
            server: hub.server.clone(),
            authority: certificates.authority.clone(),
        },
        foreign: ForeignAgents::default(),
        intake: Intake::default(),
        key_ids: agents::KeyIds::default(),
        git: git.clone(),
        plans: Arc::new(plan::Slots::new()),
        streams: Streams::default(),
    };
    Extensions {
        tokens: vec![Arc::new(tokens)],
        token_authority: Some(certificates.authority.clone()),
        extra_routes: Some(Arc::new(routes)),
        ..Extensions::default()
    }
}

impl ExtraRoutes for Routes {
    fn owns_path(&self, path: &str) -> bool {
        path.starts_with(PREFIX)
    }

    fn authorize(&self, user: &User, head: &Parts) -> Result<Limited, Refusal> {
        self.check(user, head)
    }

    fn answer(
        &self,
        user: Arc<User>,
        request: Request<Incoming>,
    ) -> BoxFuture<'static, Result<Response<Body>, Refusal>> {
        let routes = self.clone();
        async move { routes.route(&user, request).await }.boxed()
    }
}

impl Routes {
    async fn route(
        &self,
        user: &User,
        request: Request<Incoming>,
    ) -> Result<Response<Body>, Refusal> {
        let uri = request.uri().clone();
        let (route, _, name) = table::find(uri.path())?;
        let query = uri.query();
        match route {
            Route::Authority => {
                let pem = Body::whole(self.positions.authority.certificate_pem());
                Ok(answer(StatusCode::OK, "application/x-pem-file", pem))
            }
            Route::Identity => {
                let id = Body::whole(self.hub.works.store_id().to_owned());
                Ok(answer(StatusCode::OK, "text/plain", id))
            }
            Route::Gossip => self.fleet_report(query).await,
            Route::FleetKey => self.fleet_key(request.method()).await,
            Route::Ca => self.ca(&request.into_parts().0),
            Route::Revocations => self.revoke(query).await,
            Route::Recovery => self.recovery(user, request.method(), query).await,
            Route::Diagnosis => self.diagnosis(name).await,
            Route::Events => self.search_events(user, query.unwrap_or_default()).await,
            Route::NodeHistory => self.node_history(name, query),
            Route::Decisions => self.decisions(user, query.unwrap_or_default()),
            Route::Targets => self.targets(user, name, request.into_parts().0).await,
            Route::Placement => self.preview_placement(user, request.into_body()).await,
            Route::Plan => self.plan(user, request.into_body()).await,
            Route::Namespaces => Ok(self.own_namespaces(user)),
            Route::Agent(route) => self.serve_agent(route, name, &user.uid, request).await,
        }
    }

    /// Returns the gossip, or an error while the hub has not joined it.
    fn gossip(&self) -> Result<&FleetGossip, Refusal> {
        let gossip = self.gossip.get().map(AsRef::as_ref);
        gossip.ok_or_else(|| error(503, "ServiceUnavailable", "the hub does not gossip yet"))
    }
}

/// Returns the names in a parameter of a query, such as `cluster=a,b`.
fn listed(query: &str, parameter: &str) -> BTreeSet<String> {
    // Clients may encode the commas. Valid names need no encoding.
    let query = query.replace("%2C", ",").replace("%2c", ",");
    let lists = query.split('&').filter_map(|it| it.strip_prefix(parameter)?.strip_prefix('='));
    lists.flat_map(|it| it.split(',')).map(str::to_owned).collect()
}
