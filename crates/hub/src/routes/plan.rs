//! `POST /kogge/v1/plan`: the effect that files or a Git revision would have. The route writes
//! nothing. [`crate::plan`] checks the caller's rights on each object.

use std::time::Duration;

use http::{Method, Request, Response};
use kogge_apiserver::{Body, User, serve::Incoming, user::AUTHENTICATED};
use kogge_client::chain;
use tokio::{task::spawn_blocking, time::timeout};

use super::{
    Routes,
    placement::read,
    response::{Refusal, error, json_answer},
};
use crate::plan::{HubState, PlanError, compute};

/// The number of plans that run at a time. Each one needs a core and a copy of the hub's indexes.
pub(super) const CONCURRENCY: usize = 2;
const LONGEST_WAIT: Duration = Duration::from_secs(30);
const LARGEST_BODY: usize = 32 << 20;

impl Routes {
    pub(super) async fn plan(
        &self,
        user: &User,
        request: Request<Incoming>,
    ) -> Result<Response<Body>, Refusal> {
        if !user.is_in(AUTHENTICATED) {
            return Err(error(403, "Forbidden", "anonymous users cannot request a plan"));
        }
        if request.method() != Method::POST {
            return Err(error(405, "MethodNotAllowed", "only POST is allowed"));
        }
        let Ok(Ok(permit)) = timeout(LONGEST_WAIT, self.plans.clone().acquire_owned()).await else {
            return Err(error(429, "TooManyRequests", "other plans are running; try again"));
        };
        let request = read(request.into_body(), LARGEST_BODY).await?;
        if let Some(recovering) = self.hub.recovery.get() {
            return Err(error(409, "Conflict", &recovering.message()));
        }
        if !self.hub.works.is_all_rendered() {
            return Err(error(503, "ServiceUnavailable", "the hub is still starting; try again"));
        }
        let (Self { hub, policies, reports, git, .. }, user) = (self.clone(), user.clone());
        let answer = spawn_blocking(move || {
            let _permit = permit;
            let plan = compute(&HubState { hub, policies, reports }, &git, &user, request);
            plan.map(|it| json_answer(&it)).map_err(|it| refusal(&it))
        });
        answer.await.map_err(|it| error(500, "InternalError", &it.to_string()))?
    }
}

fn refusal(failure: &PlanError) -> Refusal {
    let (code, reason) = match failure {
        PlanError::Forbidden(_) => (403, "Forbidden"),
        PlanError::Invalid(_) => (422, "Invalid"),
        _ => (500, "InternalError"),
    };
    error(code, reason, &chain(failure))
}
