//! `POST /kogge/v1/plan`: the effect that files, a Git revision or an approval would have. The
//! route writes nothing. [`crate::plan`] checks the caller's rights on each object.

use std::{
    collections::BTreeMap,
    sync::{Arc, Mutex},
    time::Duration,
};

use http::{Method, Request, Response};
use kogge_apiserver::{Body, User, serve::Incoming, user::AUTHENTICATED};
use kogge_client::chain;
use kogge_model::locks;
use tokio::{
    sync::{OwnedSemaphorePermit, Semaphore},
    task::spawn_blocking,
    time::timeout,
};

use super::{
    Routes,
    placement::read,
    response::{Refusal, error, json_answer},
};
use crate::{
    plan::{HubState, PlanError, compute},
    pull::RECOVERY_PATH,
};

/// The number of plans that run at a time. Each one needs a core and a copy of the hub's indexes.
const CONCURRENCY: usize = 2;
const LONGEST_WAIT: Duration = Duration::from_secs(30);
const LARGEST_BODY: usize = 32 << 20;

/// Limits the running plans. A user gets one slot at a time, so that one is left for the others.
pub(super) struct Slots {
    all: Arc<Semaphore>,
    by_user: Mutex<BTreeMap<String, Arc<Semaphore>>>,
}

impl Slots {
    pub fn new() -> Self {
        Self { all: Arc::new(Semaphore::new(CONCURRENCY)), by_user: Mutex::default() }
    }

    async fn acquire(&self, user: &str) -> Option<[OwnedSemaphorePermit; 2]> {
        let own = self.of_user(user).acquire_owned().await.ok()?;
        Some([own, self.all.clone().acquire_owned().await.ok()?])
    }

    fn of_user(&self, user: &str) -> Arc<Semaphore> {
        let mut by_user = locks::lock(&self.by_user);
        // Each running or waiting plan holds a reference.
        by_user.retain(|_, it| 1 < Arc::strong_count(it));
        by_user.entry(user.to_owned()).or_insert_with(|| Arc::new(Semaphore::new(1))).clone()
    }
}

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
        let Ok(Some(permit)) = timeout(LONGEST_WAIT, self.plans.acquire(&user.name)).await else {
            return Err(error(429, "TooManyRequests", "other plans are running; try again"));
        };
        let request = read(request.into_body(), LARGEST_BODY).await?;
        if matches!(request, kogge_plan::Request::Recovery) {
            self.authorize(user, &Method::POST, RECOVERY_PATH)?;
            if !self.hub.recovery.is_active() {
                return Err(error(409, "Conflict", "the hub is not recovering"));
            }
        } else if let Some(recovering) = self.hub.recovery.get() {
            return Err(error(409, "Conflict", &recovering.message()));
        } else if !self.hub.works.is_all_rendered() {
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

#[cfg(test)]
mod tests {
    use futures::FutureExt as _;

    use super::Slots;

    #[test]
    fn one_user_cannot_occupy_all_slots() {
        let slots = Slots::new();
        let acquire = |user: &str| slots.acquire(user).now_or_never().flatten();
        let running = ["ann", "ann", "bob", "eve"].map(acquire);
        assert_eq!(running.each_ref().map(Option::is_some), [true, false, true, false]);
        drop(running);
        assert!(acquire("ann").is_some());
    }
}
