//! Limits the number of concurrent steps that need much memory. The others wait, and their namespaces take turns.

use std::collections::VecDeque;
use std::sync::Mutex;
use std::sync::mpsc::{Receiver, Sender, channel};

use kogge_model::locks;

/// Each build may use its whole memory limit, and small machines have little more than two of
/// these. kustomize uses several processors, so more concurrent builds would hardly be faster.
const CONCURRENCY: usize = 2;

/// Runs of kustomize.
pub(crate) static BUILDS: Turns = Turns::new();

/// Steps in this process that unpack or parse a large download. None of them may wait for a server.
pub static UNPACKING: Turns = Turns::new();

/// Fetches of a tenant's packs with large objects.
pub(crate) static LARGE_PACKS: Turns = Turns::new();

/// The largest text that is parsed without a turn, so that usual builds never wait.
pub(crate) const SMALL: usize = 256 << 10;

pub struct Turns(Mutex<Queue>);

#[derive(Default)]
struct Queue {
    running: usize,
    /// The namespaces in the order of their turns, each with its builds. None is empty.
    waiting: VecDeque<(String, VecDeque<Sender<()>>)>,
}

/// The permission to run a step until this is dropped.
pub struct Permit(&'static Turns);

impl Turns {
    const fn new() -> Self {
        Self(Mutex::new(Queue { running: 0, waiting: VecDeque::new() }))
    }

    /// Waits until a step of the namespace `owner` can run.
    pub fn acquire(&'static self, owner: &str) -> Permit {
        let turn = locks::lock(&self.0).join(owner);
        // The queue drops a sender only after it has sent.
        let _ = turn.recv();
        Permit(self)
    }
}

impl Drop for Permit {
    fn drop(&mut self) {
        locks::lock(&self.0.0).leave();
    }
}

impl Queue {
    /// The channel gets a message when the build may start.
    fn join(&mut self, owner: &str) -> Receiver<()> {
        let (start, turn) = channel();
        match self.waiting.iter_mut().find(|(name, _)| *name == owner) {
            Some((_, builds)) => builds.push_back(start),
            None => self.waiting.push_back((owner.to_owned(), [start].into())),
        }
        self.start_next();
        turn
    }

    fn leave(&mut self) {
        self.running -= 1;
        self.start_next();
    }

    fn start_next(&mut self) {
        if self.running < CONCURRENCY
            && let Some((owner, mut builds)) = self.waiting.pop_front()
        {
            self.running += usize::from(builds.pop_front().is_some_and(|it| it.send(()).is_ok()));
            self.waiting.extend((!builds.is_empty()).then_some((owner, builds)));
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn two_builds_run_and_namespaces_take_turns() {
        let mut queue = Queue::default();
        let builds = ["a", "a", "a", "a", "a", "b", "b", "c"].map(|it| (it, queue.join(it)));
        let started = || -> String {
            builds.iter().filter(|it| it.1.try_recv().is_ok()).map(|it| it.0).collect()
        };
        assert_eq!(started(), "aa");
        for next in ["a", "b", "c", "a", "b", "a", ""] {
            queue.leave();
            assert_eq!(started(), next);
        }
    }
}
