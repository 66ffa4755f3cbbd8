//! Waits for objects. A watch starts each check, so a wait costs little and ends at once.

use std::time::Duration;

use futures::{FutureExt as _, StreamExt as _, stream};
use kogge_client::watch;
use tokio::time::{Instant, sleep_until, timeout};

use super::{Api, query::Query, read::NOT_FOUND};
use crate::{
    has_fields,
    programs::Words,
    wait::{SOON, retry},
};

/// The time between two checks without an event. Some kinds have no watch, and ages have no event.
const LONGEST_PAUSE: Duration = Duration::from_millis(500);

/// The time between two checks of a busy kind, and between two attempts to connect.
const SHORTEST_PAUSE: Duration = Duration::from_millis(25);

/// The output of a check, or its error.
type Answer = Result<String, String>;

impl Api {
    /// Waits until the output of a line of kubectl has `text` as [whole fields](has_fields), and
    /// returns the output.
    ///
    /// A `get` with the usual flags is watched through the client. Other lines run kubectl.
    #[track_caller]
    pub fn shows(&self, line: impl Words, text: &str) -> String {
        self.wait_for(line, &format!("prints {text:?}"), |out| has_fields(out, text))
    }

    /// Like `shows`, for any condition on the output. `what` describes the condition.
    #[track_caller]
    pub fn wait_for(
        &self,
        line: impl Words,
        what: &str,
        is_done: impl Fn(&str) -> bool + Sync,
    ) -> String {
        let answer =
            self.wait(&line.words(), what, &|answer| answer.as_deref().is_ok_and(&is_done));
        answer.unwrap_or_default()
    }

    /// Waits until the object of a `get` does not exist.
    #[track_caller]
    pub fn wait_gone(&self, line: impl Words) {
        let is_gone = |answer: &Answer| answer.as_ref().is_err_and(|it| it.contains(NOT_FOUND));
        drop(self.wait(&line.words(), "finds nothing", &is_gone));
    }

    #[track_caller]
    fn wait(
        &self,
        line: &[&str],
        what: &str,
        is_done: &(dyn Fn(&Answer) -> bool + Sync),
    ) -> Answer {
        let answer = match Query::of_get(line) {
            Some(query) => self.block_on(self.watch(&query, is_done)),
            None => self.poll_kubectl(line, is_done),
        };
        let last = answer.as_ref().unwrap_or_else(|error| error);
        let line = line.join(" ");
        assert!(is_done(&answer), "{line} {what}: not within {SOON:?}. The last answer:\n{last}");
        answer
    }

    /// Returns the first answer that `is_done` accepts, or the last one within the time limit.
    async fn watch(&self, query: &Query, is_done: &(dyn Fn(&Answer) -> bool + Sync)) -> Answer {
        let end = Instant::now() + SOON;
        loop {
            let answer = self.watch_once(query, is_done, end).await;
            if is_done(&answer) || Instant::now() >= end {
                return answer;
            }
            sleep_until(Instant::now() + SHORTEST_PAUSE * 4).await;
        }
    }

    /// Also returns at an error of the connection, since the kubeconfig may have changed.
    async fn watch_once(
        &self,
        query: &Query,
        is_done: &(dyn Fn(&Answer) -> bool + Sync),
        end: Instant,
    ) -> Answer {
        let session = self.session(query.context.as_deref()).await?;
        let is_last = |answer: &Answer| {
            let is_broken = answer.as_ref().is_err_and(|it| !it.starts_with(NOT_FOUND));
            is_done(answer) || is_broken || Instant::now() >= end
        };
        let mut answer = session.print(query).await;
        if is_last(&answer) {
            return answer;
        }
        let mut watches = Vec::new();
        for targets in query.targets.chunk_by(|a, b| a.kind == b.kind) {
            let resource = session.resource_named(&targets[0].kind).await?;
            watches
                .push(watch::watch(session.client.clone(), resource, session.scope(query)).boxed());
        }
        let mut events = stream::select_all(watches);
        while !is_last(&answer) {
            let earliest = Instant::now() + SHORTEST_PAUSE;
            drop(timeout(LONGEST_PAUSE, events.next()).await);
            sleep_until(earliest).await;
            // One check covers all events so far.
            while events.next().now_or_never().flatten().is_some() {}
            answer = session.print(query).await;
        }
        answer
    }

    fn poll_kubectl(&self, line: &[&str], is_done: &dyn Fn(&Answer) -> bool) -> Answer {
        let mut last = Err(String::new());
        retry(SOON, || {
            let printed = self.kubectl(line);
            // `auth can-i` prints its "no" with an exit code of 1.
            last = if line.contains(&"can-i") { Ok(printed.out) } else { printed.result() };
            is_done(&last).then_some(())
        });
        last
    }
}
