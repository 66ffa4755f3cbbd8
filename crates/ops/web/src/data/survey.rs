//! Results that take too long to compute for each rendering, since they read the whole fleet.
//!
//! A task in the user's cache runs the survey with the user's credentials. Renderings share its
//! last result, and request a new one if that is too old.

use std::{sync::Arc, time::Duration};

use jiff::{SignedDuration, Timestamp};
use kogge_api::kind;
use kogge_survey::FleetSource;
use tokio::{
    sync::{Semaphore, watch},
    time::timeout,
};

use super::Visit;
use crate::{
    problem::{Problem, Result},
    text::hash,
};

/// The URL's parameter with the [`Run::id`] of a result to replace. So a URL starts only one run.
pub const REPLACE: &str = "replace";

/// A run has a snapshot of the fleet in memory, and the console may be part of the hub's process.
static RUNS: Semaphore = Semaphore::const_new(2);

const RESULT_LIFE: SignedDuration = SignedDuration::from_mins(5);
const FAILURE_LIFE: SignedDuration = SignedDuration::from_secs(30);

/// A rendering waits this long for the first result, so a small fleet needs no live update.
const FIRST_WAIT: Duration = Duration::from_secs(2);

/// The state of a survey at one rendering.
pub struct Survey<T> {
    /// `None` until the first run has ended.
    pub last: Option<Arc<Run<T>>>,
    pub is_running: bool,
}

pub struct Run<T> {
    pub started: Timestamp,
    pub result: Result<T>,
}

impl<T> Survey<T> {
    pub fn value(&self) -> Option<&T> {
        self.last.as_ref()?.result.as_ref().ok()
    }
}

impl<T> Run<T> {
    pub fn id(&self) -> String {
        self.started.as_microsecond().to_string()
    }

    fn is_outdated(&self, replaced: &str, now: Timestamp) -> bool {
        let life = if self.result.is_ok() { RESULT_LIFE } else { FAILURE_LIFE };
        life <= now.duration_since(self.started) || replaced == self.id()
    }
}

/// The cache's entry.
struct State<T> {
    last: Option<Arc<Run<T>>>,
    is_idle: bool,
    /// A new time starts the next run.
    requests: watch::Sender<Timestamp>,
}

impl<T> Default for State<T> {
    fn default() -> Self {
        Self { last: None, is_idle: false, requests: watch::Sender::default() }
    }
}

impl Visit {
    /// Returns the last result of `read`, and starts it if there is no recent one. The name is
    /// static, so that URLs cannot start more surveys.
    pub async fn survey<T, F>(
        &self,
        name: &'static str,
        read: impl Fn(FleetSource, Timestamp) -> F + Send + 'static,
    ) -> Result<Survey<T>>
    where
        T: Send + Sync + 'static,
        F: Future<Output = Result<T>> + Send + 'static,
    {
        let rights = self.rights("").await?;
        if !rights.allow("list", &kind::CLUSTER.resource(), "") {
            return Err(Problem::forbidden("your roles do not allow you to list clusters"));
        }
        // With the rights in the key, a user who loses a role loses its results too.
        let key = format!("{name} {}", hash(&format!("{rights:?}")));
        let source = self.viewer.source.clone();
        let read = move |now| read(source.clone(), now);
        let fill = |state| repeat(read, self.now, state);
        let mut state = self.viewer.cache.subscribe(key, RESULT_LIFE.unsigned_abs(), fill);
        self.follow(&state);
        _ = timeout(FIRST_WAIT, state.wait_for(|it| it.last.is_some())).await;
        let state = state.borrow();
        let is_outdated = |it: &Arc<Run<T>>| it.is_outdated(self.param(REPLACE), self.now);
        let starts = state.is_idle && state.last.as_ref().is_some_and(is_outdated);
        if starts {
            state.requests.send_replace(self.now);
        }
        Ok(Survey { last: state.last.clone(), is_running: starts || !state.is_idle })
    }
}

/// Runs `read` once, and then for each request.
async fn repeat<T, F: Future<Output = Result<T>>>(
    read: impl Fn(Timestamp) -> F,
    mut started: Timestamp,
    state: watch::Sender<State<T>>,
) {
    let mut requests = state.borrow().requests.subscribe();
    loop {
        let held = RUNS.acquire().await;
        let run = read(started);
        let last = Some(Arc::new(Run { started, result: run.await }));
        drop(held);
        requests.mark_unchanged();
        state.send_modify(|it| (it.last, it.is_idle) = (last, true));
        if requests.changed().await.is_err() {
            return;
        }
        started = *requests.borrow();
        state.send_modify(|it| it.is_idle = false);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn at(second: i64) -> Timestamp {
        Timestamp::from_second(second).unwrap()
    }

    #[test]
    fn result_expires_or_is_refreshed_once() {
        let run = Run { started: at(100), result: Ok(()) };
        assert!(!run.is_outdated("", at(399)));
        assert!(run.is_outdated("", at(400)));
        assert!(run.is_outdated(&run.id(), at(100)));
        assert!(!Run { started: at(110), result: Ok(()) }.is_outdated(&run.id(), at(120)));
    }

    #[test]
    fn failure_expires_sooner() {
        let run = Run::<()> { started: at(100), result: Err(Problem::unavailable("")) };
        assert!(run.is_outdated("", at(130)));
    }

    #[tokio::test(start_paused = true)]
    async fn request_starts_the_next_run() {
        let (sender, mut state) = watch::channel(State::default());
        tokio::spawn(repeat(|now| async move { Ok(now) }, at(1), sender));
        state.wait_for(|it| it.is_idle).await.unwrap().requests.send_replace(at(2));
        let is_new =
            |it: &State<Timestamp>| it.last.as_ref().is_some_and(|it| it.result == Ok(at(2)));
        timeout(FIRST_WAIT, state.wait_for(is_new)).await.unwrap().unwrap();
    }
}
