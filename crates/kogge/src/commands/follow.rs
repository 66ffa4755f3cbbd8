//! Waits for the hub, and shows the progress of its work.

use std::{
    io::{self, IsTerminal as _},
    time::Duration,
};

use anyhow::{Context as _, bail};
use kogge_client::Client;
use kogge_engine::recovery::Recovering;
use kogge_model::terminal::printable;
use kogge_protocol::RECOVERY_PATH;
use tokio::time::{Instant, sleep};

use crate::stop::Stop;

const FIRST_PAUSE: Duration = Duration::from_millis(25);
const LONGEST_PAUSE: Duration = Duration::from_secs(1);

/// A hub that restarts is back within this time, and goes on with its work.
const HUB_RESTART: Duration = Duration::from_mins(1);

/// The time between two lines of progress in a log.
const LOG_INTERVAL: Duration = Duration::from_secs(10);

/// A longer line would wrap in a small terminal, and could then not be erased.
const WIDTH: usize = 79;

/// The message about the hub's recovery. `None` also for a caller who may read nothing.
async fn recovery(hub: &Client) -> Option<String> {
    let state = hub.raw(RECOVERY_PATH).await.ok()?;
    serde_json::from_str::<Recovering>(&state).ok().map(|state| state.message().text)
}

/// Fails while the hub recovers, since it would store a request and not act on it.
pub async fn refuse_in_recovery(hub: &Client) -> anyhow::Result<()> {
    if let Some(why) = recovery(hub).await {
        bail!("nothing was changed: {why}");
    }
    Ok(())
}

/// Warns about a stored change that the hub follows only later. Users need such changes to complete a
/// restored hub.
/// Returns whether the hub recovers.
pub async fn warn_in_recovery(hub: &Client) -> bool {
    let Some(why) = recovery(hub).await else { return false };
    eprintln!("warning: this takes effect only after the recovery: {}", printable(&why));
    true
}

/// Calls `check` until it returns a value. Returns `None` after `limit`.
pub async fn poll<T>(
    limit: Duration,
    mut check: impl AsyncFnMut() -> anyhow::Result<Option<T>>,
) -> anyhow::Result<Option<T>> {
    let start = Instant::now();
    let mut pause = FIRST_PAUSE;
    let mut answered = start;
    let is_away =
        |it: &anyhow::Error| it.downcast_ref().is_some_and(kogge_client::Error::is_unreachable);
    while start.elapsed() < limit {
        match check().await {
            Ok(None) => answered = Instant::now(),
            Err(error) if is_away(&error) && answered.elapsed() < HUB_RESTART => {}
            done => return done,
        }
        sleep(pause).await;
        pause = LONGEST_PAUSE.min(pause * 3 / 2);
    }
    Ok(None)
}

/// Like [`poll`], without a limit.
pub async fn until_done<T>(
    check: impl AsyncFnMut() -> anyhow::Result<Option<T>>,
) -> anyhow::Result<T> {
    poll(Duration::MAX, check).await?.context("the wait has ended")
}

/// Waits until `check` names nothing that is pending, and shows that meanwhile. After `limit`, the last
/// text is the error.
pub async fn await_end(
    limit: Duration,
    mut check: impl AsyncFnMut() -> anyhow::Result<Option<String>>,
) -> anyhow::Result<()> {
    let mut line = ProgressLine::start();
    let mut last = "the time was too short for an answer".to_owned();
    let ended = poll(limit, async || {
        let Some(pending) = check().await? else { return Ok(Some(())) };
        line.show(&pending);
        last = pending;
        Ok(None)
    });
    ended.await?.context(last)
}

/// Runs `work`. Ctrl-C ends it with the error `interrupted`.
pub async fn interruptible<T>(
    interrupted: &str,
    work: impl Future<Output = anyhow::Result<T>>,
) -> anyhow::Result<T> {
    let mut stop = Stop::listen()?;
    tokio::select! {
        done = work => done,
        () = stop.requested() => bail!("{interrupted}"),
    }
}

/// One line on standard error. A terminal shows its newest text, and a log gets it at intervals.
pub struct ProgressLine {
    is_terminal: bool,
    logged: Instant,
}

impl ProgressLine {
    pub fn start() -> Self {
        Self { is_terminal: io::stderr().is_terminal(), logged: Instant::now() }
    }

    pub fn show(&mut self, text: &str) {
        let text = printable(text);
        if self.is_terminal {
            std::eprint!("\r\x1b[K{text:.WIDTH$}");
        } else if self.logged.elapsed() >= LOG_INTERVAL {
            self.logged = Instant::now();
            eprintln!("{text}");
        }
    }

    pub fn erase(&self) {
        if self.is_terminal {
            std::eprint!("\r\x1b[K");
        }
    }
}

impl Drop for ProgressLine {
    fn drop(&mut self) {
        self.erase();
    }
}
