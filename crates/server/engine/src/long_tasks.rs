//! Work that a stop of the hub would waste or break: runs of Helm, and backups. A leader that hands
//! over waits for it.

use tokio::sync::watch;

/// Cheap to clone. All clones share their state.
#[derive(Clone, Default)]
pub struct LongTasks(watch::Sender<State>);

#[derive(Default)]
struct State {
    running: usize,
    is_closed: bool,
}

/// A task counts as running until this is dropped.
pub struct LongTask(watch::Sender<State>);

impl LongTasks {
    /// Never returns after a call of [`Self::finish`]. The next leader then does the work.
    pub async fn begin(&self) -> LongTask {
        let is_open = self.0.send_if_modified(|tasks| {
            tasks.running += usize::from(!tasks.is_closed);
            !tasks.is_closed
        });
        if is_open { LongTask(self.0.clone()) } else { std::future::pending().await }
    }

    /// Lets no further task begin, and returns when the running ones have ended.
    pub async fn finish(&self) {
        self.0.send_modify(|it| it.is_closed = true);
        // The sender lives as long as `self`.
        let _ = self.0.subscribe().wait_for(|it| it.running == 0).await;
    }
}

impl Drop for LongTask {
    fn drop(&mut self) {
        self.0.send_modify(|it| it.running -= 1);
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use tokio::time::timeout;

    use super::*;

    #[tokio::test(start_paused = true)]
    async fn finish_waits_for_running_tasks_and_admits_no_more() {
        let tasks = LongTasks::default();
        let second = Duration::from_secs(1);
        let running = tasks.begin().await;
        assert!(timeout(second, tasks.finish()).await.is_err());
        assert!(timeout(second, tasks.begin()).await.is_err());
        drop(running);
        assert!(timeout(second, tasks.finish()).await.is_ok());
    }
}
