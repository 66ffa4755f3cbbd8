//! The routes for agents that dial the hub: desired state, reports, the tunnel, handovers, and
//! admission to the gossip. Each agent can use only the paths of its own cluster.

use std::sync::{Arc, Mutex};

use futures::{StreamExt as _, future::OptionFuture};
use http::{Request, Response, StatusCode};
use http_body_util::{BodyExt as _, Limited};
use kogge_agent::remote_link::{
    Dismissal, Facts, RELAYED_BY, REQUEST_TIMEOUT, Receipt, RecoveryHints, holds_namespaces,
    known_works,
};
use kogge_apiserver::{
    Body, User, pki,
    serve::{Draining, Incoming},
};
use kogge_gossip::Name;
use kogge_members::{
    gossip::uid_of,
    pull::{
        desired_stream,
        intake::{LARGEST_POST, record_too_large},
    },
};
use kogge_model::locks;
use kogge_protocol::{AdmissionRequest, CLUSTERS, user_of};
use kogge_state::adopt::{self, AgentStatus};
use tokio::{sync::OwnedSemaphorePermit, time::timeout};

use super::{
    Routes,
    response::{Refusal, answer, error, json_answer},
    table::AgentRoute,
};

const LARGEST_ADMISSION_REQUEST: usize = 4096;

impl Routes {
    /// Refuses all callers but the agent of this cluster.
    pub(super) fn check_agent(&self, name: &str, user: &User) -> Result<(), Refusal> {
        if user.name != user_of(name) || !user.is_in(CLUSTERS) {
            let message = format!("only the agent of {name} may do this, not {}", user.name);
            return Err(error(403, "Forbidden", &message));
        }
        self.check_issuer(name, user)
    }

    /// `id` is that of the agent's cluster.
    pub(super) async fn serve_agent(
        &self,
        route: AgentRoute,
        name: &str,
        id: &str,
        request: Request<Incoming>,
    ) -> Result<Response<Body>, Refusal> {
        let hints = request.uri().query().map(RecoveryHints::from_query).unwrap_or_default();
        if route == AgentRoute::Desired {
            // This comes first, since the agent may show that the hub has an older state.
            self.positions.compare(name, hints.position.as_deref());
        }
        // Until everything is rendered, the hub may not have read the agent's Cluster yet.
        if !self.hub.works.is_all_rendered() && !self.hub.recovery.is_active() {
            return Err(error(503, "ServiceUnavailable", "the hub is starting"));
        }
        let draining = request.extensions().get::<Draining>().cloned();
        if route != AgentRoute::Desired {
            self.check_member(name, id)?;
        }
        match route {
            AgentRoute::Desired => {
                self.adopt_if_unregistered(name, id, hints.facts).await?;
                let known = request.uri().query().and_then(known_works);
                let holds_namespaces = request.uri().query().is_some_and(holds_namespaces);
                let agent = desired_stream::Subscriber { name, id, known, holds_namespaces };
                Ok(self.desired(agent, draining))
            }
            AgentRoute::Reports => {
                let relay = relay(request.uri().query());
                self.receive_reports(name, relay.as_deref(), request.into_body()).await
            }
            // An admission must not undo the revocation of its agent, however slow its body is.
            AgentRoute::Gossip => tokio::select! {
                biased;
                Some(why) = OptionFuture::from(draining.map(Draining::interrupted)) => {
                    Err(error(503, "ServiceUnavailable", &why))
                }
                admitted = self.admit(name, id, request.into_body()) => admitted,
            },
            AgentRoute::Tunnel => self.accept_tunnel(name, id, request),
            AgentRoute::Handover => {
                let not_found =
                    || error(404, "NotFound", &format!("cluster {name} does not exist"));
                self.hub.apis.get(name).ok_or_else(not_found)?.begin_handover();
                Ok(json_answer(&Receipt::default()))
            }
        }
    }

    /// Admits a cluster to the gossip.
    async fn admit(&self, name: &str, id: &str, body: Incoming) -> Result<Response<Body>, Refusal> {
        let _permit = self.begin_post(name)?;
        let bad = |message: String| error(400, "BadRequest", &message);
        let bytes = Limited::new(body, LARGEST_ADMISSION_REQUEST).collect().await;
        let bytes = bytes.map_err(|it| bad(it.to_string()))?.to_bytes();
        let request: AdmissionRequest =
            serde_json::from_slice(&bytes).map_err(|it| bad(format!("key: {it}")))?;
        if !self.intake.allows_key(name, &request.key, (self.hub.now)()) {
            let message = format!("cluster {name} has sent too many keys; try again later");
            return Err(error(429, "TooManyRequests", &message));
        }
        let admitted = self.gossip()?.admit(name, &uid_of(id), &request.key).await;
        let admission = admitted.map_err(|it| error(500, "InternalError", &it.to_string()))?;
        Ok(json_answer(&admission))
    }

    /// Refuses the certificate of another hub.
    pub(super) fn check_issuer(&self, name: &str, user: &User) -> Result<(), Refusal> {
        match self.foreign.check(self.hub.works.store_id(), name, user) {
            Some(why) => Err(error(403, "Forbidden", &why)),
            None => Ok(()),
        }
    }

    /// Refuses an agent whose cluster is not a member of the fleet, or not yet.
    pub(super) fn check_member(&self, name: &str, id: &str) -> Result<(), Refusal> {
        match adopt::status(&self.hub, name, id) {
            AgentStatus::Member => Ok(()),
            AgentStatus::Dismissed(Dismissal { why, .. }) => Err(error(403, "Forbidden", &why)),
            AgentStatus::Unregistered => {
                let message = format!("cluster {name} is not a member yet");
                Err(error(503, "ServiceUnavailable", &message))
            }
            AgentStatus::Undecided(why) => Err(error(503, "ServiceUnavailable", &why)),
        }
    }

    /// Registers the cluster again if the hub has lost its Cluster. The agent retries until the hub
    /// has read the new one. An agent whose cluster has left is dismissed on its stream.
    async fn adopt_if_unregistered(
        &self,
        name: &str,
        id: &str,
        facts: Option<Facts>,
    ) -> Result<(), Refusal> {
        match adopt::status(&self.hub, name, id) {
            AgentStatus::Member | AgentStatus::Dismissed(_) => Ok(()),
            AgentStatus::Undecided(why) => Err(error(503, "ServiceUnavailable", &why)),
            AgentStatus::Unregistered => {
                let adopted = adopt::adopt(&self.hub, name, id, facts).await;
                adopted.map_err(|it| error(500, "InternalError", &it.chain()))?;
                let message = format!("cluster {name} is being adopted");
                Err(error(503, "ServiceUnavailable", &message))
            }
        }
    }

    fn desired(
        &self,
        agent: desired_stream::Subscriber<'_>,
        draining: Option<Draining>,
    ) -> Response<Body> {
        let name = agent.name;
        tracing::info!(target: "kogge_hub::routes::agents", cluster = name, "the agent has connected");
        let hub = self.hub.clone();
        let reports = self.reports.clone();
        let positions = self.positions.clone();
        let lines = desired_stream::lines(hub, reports, positions, agent, draining);
        let body = Body::stream(self.streams.open(name, lines.boxed()));
        answer(StatusCode::OK, "application/json", body)
    }

    /// Limits the bodies of one cluster that the hub reads at a time.
    fn begin_post(&self, name: &str) -> Result<OwnedSemaphorePermit, Refusal> {
        let message = "the hub is still reading other reports of this cluster";
        self.intake.begin_post(name).ok_or_else(|| error(429, "TooManyRequests", message))
    }

    async fn receive_reports(
        &self,
        name: &str,
        relay: Option<&str>,
        body: Incoming,
    ) -> Result<Response<Body>, Refusal> {
        // This comes first, so that no report can silence its agent.
        self.reports.record_contact(name, relay, (self.hub.now)());
        let _permit = self.begin_post(name)?;
        // The agent has the same time limit, and sends the reports again.
        let read = timeout(REQUEST_TIMEOUT, read_post(body)).await;
        let (post, bytes) =
            read.map_err(|_| error(408, "Timeout", "the reports did not arrive in time"))??;
        if bytes > LARGEST_POST {
            // It has one report. After a refusal, an older agent would send nothing else any more.
            record_too_large(&self.reports, name, &post, bytes);
        } else {
            let recorded = self.intake.record(&self.hub, &self.reports, name, &post);
            recorded.map_err(|it| error(400, "BadRequest", &format!("reports: {it}")))?;
        }
        let authority = self.key_ids.of(&self.positions.authority.get());
        Ok(json_answer(&Receipt { metrics: true, term: self.reports.term(name), authority }))
    }
}

/// Returns at most [`LARGEST_POST`] bytes of a body, and its whole length.
async fn read_post(mut body: Incoming) -> Result<(Vec<u8>, usize), Refusal> {
    let mut kept = Vec::new();
    let mut bytes = 0;
    while let Some(frame) = body.frame().await {
        let frame = frame.map_err(|it| error(400, "BadRequest", &it.to_string()))?;
        let Some(data) = frame.data_ref() else { continue };
        bytes += data.len();
        kept.extend_from_slice(&data[..data.len().min(LARGEST_POST - kept.len())]);
    }
    Ok((kept, bytes))
}

/// The last CA with the id of its key, which each receipt has.
#[derive(Clone, Default)]
pub(super) struct KeyIds(Arc<Mutex<(String, Option<String>)>>);

impl KeyIds {
    fn of(&self, authority: &pki::Authority) -> Option<String> {
        let mut known = locks::lock(&self.0);
        let pem = authority.certificate_pem();
        let (known_pem, id) = &mut *known;
        if *known_pem != pem {
            pem.clone_into(known_pem);
            *id = pki::key_id(pem).ok();
        }
        id.clone()
    }
}

/// The relay that the agent names in its request.
fn relay(query: Option<&str>) -> Option<String> {
    let (parameter, member) = query?.split_once('=')?;
    let member = Name::new(member).filter(|_| parameter == RELAYED_BY)?;
    Some(member.to_string())
}
