//! `POST /kogge/v1/plan`: the effect that files, a Git revision or an approval would have. The
//! route writes nothing. [`kogge_plans::plan`] checks the caller's rights on each object.

use std::{
    collections::BTreeMap,
    sync::{Arc, Mutex},
    time::Duration,
};

use http::{Method, Response};
use kogge_api::{kind::CLUSTER, rollout};
use kogge_apiserver::{
    Body, User,
    authz::Rule,
    decode::{MAX_VALUES, check_values},
    serve::Incoming,
};
use kogge_flux::KUSTOMIZATION_GROUP;
use kogge_model::{chain, locks, rbac::share_of};
use kogge_plan::Request;
use kogge_plans::plan::{PlanError, RawObject, compute};
use kogge_protocol::RECOVERY_PATH;
use kogge_state::HubState;
use tokio::{
    sync::{OwnedSemaphorePermit, Semaphore},
    task::spawn_blocking,
    time::timeout,
};

use super::{
    Routes,
    placement::{LARGEST_BODY as LARGEST_OBJECT, read},
    response::{Refusal, error, json_answer},
};

/// The number of plans that run at a time. Each one needs a core and a copy of the hub's indexes.
const CONCURRENCY: usize = 2;
const LONGEST_WAIT: Duration = Duration::from_secs(30);
const LARGEST_BODY: usize = 32 << 20;
/// About 20,000 Deployments.
const MOST_VALUES: usize = 2_000_000;
const MOST_OBJECTS: usize = 50_000;

/// A user who may get one of these kinds may plan its revisions or its approvals.
const PLANNED: [(&str, &str); 5] = [
    (KUSTOMIZATION_GROUP, "kustomizations"),
    (CLUSTER.group, "clusters"),
    ("federation.k8s.io", "federations"),
    (rollout::GROUP, "stagedrollouts"),
    (rollout::GROUP, "clusterstagedrollouts"),
];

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
        let own = self.of_user(share_of(user)).acquire_owned().await.ok()?;
        Some([own, self.all.clone().acquire_owned().await.ok()?])
    }

    fn of_user(&self, user: &str) -> Arc<Semaphore> {
        let mut by_user = locks::lock(&self.by_user);
        // Each running or waiting plan holds a reference.
        by_user.retain(|_, it| Arc::strong_count(it) > 1);
        by_user.entry(user.to_owned()).or_insert_with(|| Arc::new(Semaphore::new(1))).clone()
    }
}

impl Routes {
    /// Refuses a user for whom no plan could succeed. Requests name their namespaces only in the
    /// body, so a right in any namespace counts.
    pub(super) fn may_plan(&self, user: &User) -> Result<(), Refusal> {
        let applies = |rule: &Rule| {
            !rule.resources.is_empty() && rule.verbs.iter().any(|it| it == "patch" || it == "*")
        };
        if self.positions.server.has_rule(user, &applies)
            || self.may_get_any(user, &PLANNED)
            || self.may_use_path(user, &Method::POST, RECOVERY_PATH).is_ok()
        {
            return Ok(());
        }
        let message = format!(
            "User {:?} cannot patch any object, nor get a Kustomization or an object to approve, \
             so no plan is possible",
            user.name
        );
        Err(error(403, "Forbidden", &message))
    }

    pub(super) async fn plan(
        &self,
        user: &User,
        body: Incoming,
    ) -> Result<Response<Body>, Refusal> {
        let Ok(Some(permit)) = timeout(LONGEST_WAIT, self.plans.acquire(&user.name)).await else {
            return Err(error(429, "TooManyRequests", "other plans are running; try again"));
        };
        let request = read(body, LARGEST_BODY, MOST_VALUES).await?;
        check_sizes(&request)?;
        if matches!(request, Request::Recovery) {
            self.may_use_path(user, &Method::POST, RECOVERY_PATH)?;
            if !self.hub.recovery.is_active() {
                return Err(error(409, "Conflict", "the hub is not recovering"));
            }
        } else if let Some(recovering) = self.hub.recovery.get() {
            return Err(error(409, "Conflict", &recovering.message()));
        } else if !self.hub.works.is_all_rendered() {
            return Err(error(503, "ServiceUnavailable", "the hub is still starting; try again"));
        }
        let Self { hub, policies, reports, git, .. } = self.clone();
        let user = user.clone();
        let answer = spawn_blocking(move || {
            let _permit = permit;
            let plan = compute(&HubState { hub, policies, reports }, &git, &user, request);
            plan.map(|it| json_answer(&it)).map_err(|it| refusal(&it))
        });
        answer.await.map_err(|it| error(500, "InternalError", &it.to_string()))?
    }
}

/// Checks the objects before any of them is parsed.
fn check_sizes(request: &Request<RawObject>) -> Result<(), Refusal> {
    let too_large = |message: String| Err(error(413, "RequestEntityTooLarge", &message));
    let (count, manifests) = match request {
        Request::Files(it) => (it.manifests.len(), it.manifests.as_slice()),
        Request::Approval(it) => (it.objects.len(), &[][..]),
        Request::Loss(terms) | Request::Drain(terms) => (terms.len(), &[][..]),
        Request::Revision(_)
        | Request::Switch(_)
        | Request::Acceptance(_)
        | Request::Recovery
        | Request::Resilience => {
            return Ok(());
        }
    };
    if count > MOST_OBJECTS {
        return too_large(format!("the plan has {count} objects, and the limit is {MOST_OBJECTS}"));
    }
    for it in manifests {
        let subject = format!("the object at {:.200}", it.place);
        let json = it.value.get();
        if json.len() > LARGEST_OBJECT {
            return too_large(format!("{subject} has more than {LARGEST_OBJECT} bytes"));
        }
        check_values(&subject, json.as_bytes(), MAX_VALUES)?;
    }
    Ok(())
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
