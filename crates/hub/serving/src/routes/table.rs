//! The table of routes. No request reaches a route, and no body is read, before the caller has the
//! right that [`Routes::check`] asks for.

use http::{Method, request::Parts};
use kogge_apiserver::{User, serve::Limited};
use kogge_members::pull::credentials::{CA_PATH, REVOCATIONS_PATH};
use kogge_protocol::{AUTHORITY_PATH, FLEET_KEY_PATH, GOSSIP_PATH, IDENTITY_PATH, RECOVERY_PATH};

use super::{
    Routes, placement,
    response::{Refusal, error},
};

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Route {
    Authority,
    Identity,
    Gossip,
    FleetKey,
    Ca,
    Revocations,
    Recovery,
    Diagnosis,
    Events,
    NodeHistory,
    Decisions,
    Targets,
    Placement,
    Plan,
    Namespaces,
    Agent(AgentRoute),
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum AgentRoute {
    Desired,
    Reports,
    Gossip,
    Tunnel,
    Handover,
}

/// The methods, the path and the route. A `*` stands for a name.
const TABLE: &[(&[&str], &str, Route)] = &[
    (&["GET"], AUTHORITY_PATH, Route::Authority),
    (&["GET"], IDENTITY_PATH, Route::Identity),
    (&["GET"], GOSSIP_PATH, Route::Gossip),
    (&["GET", "POST"], FLEET_KEY_PATH, Route::FleetKey),
    (&["GET", "POST"], CA_PATH, Route::Ca),
    (&["POST"], REVOCATIONS_PATH, Route::Revocations),
    (&["GET", "POST"], RECOVERY_PATH, Route::Recovery),
    (&["GET"], "/kogge/v1/diagnosis/*", Route::Diagnosis),
    (&["GET"], kogge_archive::PATH, Route::Events),
    (&["GET"], "/kogge/v1/clusterautoscalers/*/history", Route::NodeHistory),
    (&["GET"], kogge_why::nodes::PATH, Route::Decisions),
    (&["GET"], "/kogge/v1/targets/*", Route::Targets),
    (&["POST"], placement::PATH, Route::Placement),
    (&["POST"], kogge_plan::PATH, Route::Plan),
    (&["GET"], kogge_model::rbac::OWN_NAMESPACES_PATH, Route::Namespaces),
    (&["GET"], "/kogge/v1/clusters/*/desired", Route::Agent(AgentRoute::Desired)),
    (&["POST"], "/kogge/v1/clusters/*/reports", Route::Agent(AgentRoute::Reports)),
    (&["POST"], "/kogge/v1/clusters/*/gossip", Route::Agent(AgentRoute::Gossip)),
    (&["GET"], "/kogge/v1/clusters/*/tunnel", Route::Agent(AgentRoute::Tunnel)),
    (&["POST"], "/kogge/v1/clusters/*/handover", Route::Agent(AgentRoute::Handover)),
];

/// Each method and path that the hub serves beside the Kubernetes API. A `*` stands for a name.
pub fn all() -> impl Iterator<Item = (&'static str, &'static str)> {
    TABLE.iter().flat_map(|(methods, path, _)| methods.iter().map(move |it| (*it, *path)))
}

/// The route of a path, its methods, and the name in the path.
pub(super) fn find(path: &str) -> Result<(Route, &'static [&'static str], &str), Refusal> {
    let found = TABLE.iter().find_map(|(methods, pattern, route)| {
        let name = match pattern.split_once('*') {
            Some((start, end)) => path.strip_prefix(start)?.strip_suffix(end)?,
            None => (path == *pattern).then_some("")?,
        };
        Some((*route, *methods, name))
    });
    found.ok_or_else(|| error(404, "NotFound", &format!("path {path} does not exist")))
}

impl Routes {
    pub(super) fn check(&self, user: &User, head: &Parts) -> Result<Limited, Refusal> {
        let path = head.uri.path();
        let query = head.uri.query().unwrap_or_default();
        let (route, methods, name) = find(path)?;
        match route {
            Route::Authority | Route::Identity => {}
            Route::Gossip => self.may_read_gossip(user)?,
            // A recovery stops the releases of every team.
            Route::Recovery if head.method == Method::GET && self.may_list_any(user).is_ok() => {}
            Route::FleetKey
            | Route::Ca
            | Route::Revocations
            | Route::Recovery
            | Route::Diagnosis => {
                self.may_use_path(user, &head.method, path)?;
            }
            Route::Events => drop(self.event_query(user, query)?),
            Route::NodeHistory => self.may_read_history(user, name)?,
            Route::Decisions => drop(self.decision_query(user, query)?),
            Route::Targets => drop(self.target_query(user, name, query)?),
            Route::Placement => self.may_preview(user)?,
            Route::Plan => self.may_plan(user)?,
            Route::Namespaces => self.may_list_any(user)?,
            Route::Agent(_) => self.check_agent(name, user)?,
        }
        if !methods.contains(&head.method.as_str()) {
            let message = format!("the method must be {}", methods.join(" or "));
            return Err(error(405, "MethodNotAllowed", &message));
        }
        // Agents have limits for each cluster, so that busy users cannot cut clusters off.
        let is_for_agents = matches!(route, Route::Authority | Route::Identity | Route::Agent(_));
        Ok(if is_for_agents { Limited::ByRoute } else { Limited::ByServer })
    }

    /// Refuses a user whose rules for `nonResourceURLs` do not allow the method on the path.
    pub(super) fn may_use_path(
        &self,
        user: &User,
        method: &Method,
        path: &str,
    ) -> Result<(), Refusal> {
        self.positions.server.authorize_path(user, method, path)
    }
}
