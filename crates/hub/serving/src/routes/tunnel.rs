//! Accepts the tunnel of an agent, through which the hub reaches its cluster's API.

use std::{pin::pin, time::Duration};

use http::{HeaderValue, Request, Response, StatusCode, header};
use hyper::upgrade::{self, OnUpgrade};
use kogge_apiserver::{
    Body,
    serve::{Draining, Incoming},
};
use kogge_client::tunnel::{self, PROTOCOL};
use kogge_view::access::ClusterApi;
use tokio::time::timeout;

use super::{
    Routes,
    response::{Refusal, error},
};

/// The time between two checks that a tunnel's cluster is still a member.
const CHECK_INTERVAL: Duration = Duration::from_secs(2);

impl Routes {
    pub(super) fn accept_tunnel(
        &self,
        name: &str,
        id: &str,
        request: Request<Incoming>,
    ) -> Result<Response<Body>, Refusal> {
        if request.headers().get(header::UPGRADE).is_none_or(|it| it != PROTOCOL) {
            return Err(error(400, "BadRequest", &format!("header Upgrade must be {PROTOCOL}")));
        }
        let draining = request.extensions().get::<Draining>().cloned();
        let (Some(api), Some(mut draining)) = (self.hub.apis.get(name), draining) else {
            return Err(error(503, "ServiceUnavailable", "the hub is starting"));
        };
        let routes = self.clone();
        let id = id.to_owned();
        let upgrade = upgrade::on(request);
        tokio::spawn(async move {
            tokio::select! {
                ended = routes.use_tunnel(&api, &id, upgrade) => {
                    tracing::debug!(target: "kogge_hub::routes::tunnel", cluster = api.name, ?ended, "a tunnel is closed");
                }
                () = draining.begun() => {}
            }
        });
        let mut response = Response::new(Body::empty());
        *response.status_mut() = StatusCode::SWITCHING_PROTOCOLS;
        response.headers_mut().insert(header::CONNECTION, HeaderValue::from_static("upgrade"));
        response.headers_mut().insert(header::UPGRADE, HeaderValue::from_static(PROTOCOL));
        Ok(response)
    }

    /// Uses a tunnel until it closes, a newer one replaces it, or its cluster leaves.
    async fn use_tunnel(
        &self,
        api: &ClusterApi,
        id: &str,
        upgrade: OnUpgrade,
    ) -> hyper::Result<()> {
        let (client, closed) = tunnel::connect(upgrade.await?).await?;
        let connection = api.connect(client);
        let mut closed = pin!(closed);
        while connection.is_current() && self.check_member(&api.name, id).is_ok() {
            if let Ok(ended) = timeout(CHECK_INTERVAL, &mut closed).await {
                return ended;
            }
        }
        Ok(())
    }
}
