//! Keeps a tunnel open through which the hub reaches the cluster's API.

use std::{sync::Arc, time::Duration};

use bytes::Bytes;
use http::{Method, Request};
use kogge_client::{
    Client,
    forward::{AS_AGENT, IMPERSONATE_USER},
    tunnel::{self, Filter},
};
use kogge_model::{backoff::Backoff, chain};
use tokio::time::{Instant, sleep, timeout};

use super::{
    HubContact, REQUEST_TIMEOUT, RemoteLink,
    protocol::{handover_path, tunnel_path},
};

/// The groups and resources that the hub reads for the fleet view, with the agent's own rights.
pub const VIEWED: [(&str, &str); 9] = [
    ("", "events"),
    ("", "nodes"),
    ("", "pods"),
    ("apps", "controllerrevisions"),
    ("apps", "replicasets"),
    ("discovery.k8s.io", "endpointslices"),
    ("events.k8s.io", "events"),
    ("metrics.k8s.io", "nodes"),
    ("metrics.k8s.io", "pods"),
];

/// The delay between attempts doubles, since a hub of an earlier release refuses all of them.
const RETRY: Backoff = Backoff::new(Duration::from_millis(200), Duration::from_secs(10));

/// The time limit for the announcement of a handover, and the time that open requests get after it.
const HANDOVER_TIME: Duration = Duration::from_secs(1);

impl RemoteLink {
    /// Asks the hub to keep new requests for the next agent, and lets the open ones finish. A hub of
    /// an earlier release refuses.
    pub async fn announce_handover(&self) {
        let hub = self.inner.client.borrow().clone();
        let path = handover_path(&self.inner.cluster);
        if let Ok(Ok(_)) = timeout(HANDOVER_TIME, hub.post_bytes(&path, Vec::new())).await {
            sleep(HANDOVER_TIME).await;
        }
    }

    /// Forwards the hub's requests to the cluster whenever the hub is connected. Never returns.
    /// A read-only agent keeps the Secret with the name `own_secret` to itself.
    pub async fn serve_tunnel(&self, cluster: &Client, own_secret: Option<&str>) {
        let filter = filter(cluster.is_read_only(), own_secret.map(str::to_owned));
        let mut contact = self.contact();
        let mut backoff = RETRY;
        while contact.wait_for(|it| *it == Some(HubContact::Connected)).await.is_ok() {
            let opened = Instant::now();
            if let Err(why) = self.serve_one_tunnel(cluster, filter.clone()).await {
                tracing::debug!(error = why, "the tunnel to the hub is closed");
            }
            if opened.elapsed() > RETRY.longest {
                backoff.reset();
            }
            sleep(backoff.next_wait()).await;
        }
    }

    async fn serve_one_tunnel(&self, cluster: &Client, filter: Filter) -> Result<(), String> {
        let hub = self.inner.client.borrow().clone();
        let path = tunnel_path(&self.inner.cluster);
        let opened = timeout(REQUEST_TIMEOUT, tunnel::open(&hub, &path)).await;
        let opened = opened.map_err(|it| chain(&it))?.map_err(|it| it.chain())?;
        tunnel::serve(opened, cluster.clone(), filter).await.map_err(|it| chain(&it))
    }
}

fn filter(is_read_only: bool, own_secret: Option<String>) -> Filter {
    Arc::new(move |request| {
        if is_read_only {
            tunnel::only_reads(request, own_secret.as_deref())?;
        }
        is_allowed(request).then_some(()).ok_or("the agent forwards this request only for a user")
    })
}

/// Allows requests that impersonate a user or ask for the agent's rights, reads of the fleet view,
/// and reads of a namespace's custom metrics. So a forgotten impersonation gives a caller no rights.
fn is_allowed(request: &Request<Bytes>) -> bool {
    let is_set = |name| request.headers().get(name).is_some_and(|it| !it.is_empty());
    if is_set(IMPERSONATE_USER) || is_set(AS_AGENT) {
        return true;
    }
    let segments: Vec<&str> = request.uri().path().split('/').skip(1).collect();
    let (group, rest) = match segments.as_slice() {
        ["api", _, rest @ ..] => ("", rest),
        ["apis", group, _, rest @ ..] => (*group, rest),
        _ => return false,
    };
    if group == "custom.metrics.k8s.io" {
        // Names of metrics may have escapes, such as that of a colon.
        let path = request.uri().path().to_ascii_lowercase();
        let is_plain = !segments.contains(&"..") && !path.contains("%2e") && !path.contains("%2f");
        return request.method() == Method::GET && is_plain && rest.first() == Some(&"namespaces");
    }
    let (["namespaces", _, rest @ ..] | rest) = rest;
    let ([resource] | [resource, _]) = rest else { return false };
    let is_plain = segments.iter().all(|it| *it != ".." && !it.contains('%'));
    request.method() == Method::GET && is_plain && VIEWED.contains(&(group, resource))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[track_caller]
    fn check(method: &str, path: &str, user: &str, allowed: bool) {
        let request = Request::builder().method(method).uri(path).header(IMPERSONATE_USER, user);
        assert_eq!(is_allowed(&request.body(Bytes::new()).unwrap()), allowed);
    }

    #[test]
    fn agent_uses_its_own_rights_only_for_the_view() {
        check("GET", "/api/v1/pods?watch=true", "", true);
        check("GET", "/apis/apps/v1/namespaces/shop/replicasets/web", "", true);
        check("GET", "/api/v1/secrets", "", false);
        check("GET", "/api/v1/namespaces/pods", "", false);
        check("GET", "/api/v1/namespaces/shop/pods/web/log", "", false);
        check("GET", "/api/v1/namespaces/shop/pods/web%2Flog", "", false);
        check("DELETE", "/api/v1/nodes/a", "", false);
        check("DELETE", "/api/v1/nodes/a", "ann", true);
    }

    #[test]
    fn read_only_agent_lends_the_hub_none_of_its_writes() {
        let passes = |is_read_only, method: &str| {
            let request = Request::builder().method(method).uri("/api/v1/namespaces/a/secrets/b");
            let mut request = request.header(AS_AGENT, "true").body(Bytes::new()).unwrap();
            filter(is_read_only, None)(&mut request).is_ok()
        };
        assert!(passes(false, "PATCH") && passes(true, "GET") && !passes(true, "PATCH"));
    }

    #[test]
    fn agent_reads_custom_metrics_of_namespaces() {
        let path = |rest: &str| format!("/apis/custom.metrics.k8s.io/v1beta2/{rest}");
        check("GET", &path("namespaces/shop/pods/*/http%3Arate?labelSelector=a%2Fb"), "", true);
        check("POST", &path("namespaces/shop/pods/*/rate"), "", false);
        check("GET", &path("nodes/a/load"), "", false);
        for name in ["..", "%2E%2E", "a%2Fb"] {
            check("GET", &path(&format!("namespaces/shop/pods/{name}/rate")), "", false);
        }
    }
}
