//! Virtual time for the rig. It jumps to the next timer as soon as all tasks are idle.

use std::{
    cell::RefCell,
    sync::{Arc, Weak},
    thread,
    time::Duration,
};

use tokio::{
    runtime::Runtime,
    task::spawn_blocking,
    time::{Instant, advance, sleep_until},
};

/// The steps in which virtual time follows real time.
const TICK: Duration = Duration::from_millis(4);

thread_local!(static CURRENT: RefCell<Weak<Runtime>> = const { RefCell::new(Weak::new()) });

/// A paused runtime. Its tasks run only while a method of this type blocks.
#[derive(Clone)]
pub struct VirtualTime(Arc<Runtime>);

impl VirtualTime {
    /// [`crate::wait_until`] lets this time pass from now on, on this thread.
    pub fn new(paused: Runtime) -> Self {
        let runtime = Arc::new(paused);
        CURRENT.set(Arc::downgrade(&runtime));
        Self(runtime)
    }

    pub(crate) fn current() -> Option<Self> {
        CURRENT.with_borrow(Weak::upgrade).map(Self)
    }

    pub fn runtime(&self) -> &Runtime {
        &self.0
    }

    pub fn now(&self) -> Instant {
        self.0.block_on(async { Instant::now() })
    }

    /// Returns as soon as all tasks are idle up to that time, however slow the machine is.
    pub fn pass(&self, time: Duration) {
        self.0.block_on(async { sleep_until(Instant::now() + time).await });
    }

    /// Runs `work` on another thread, while virtual time passes no faster than real time. A jump
    /// would end the time limits of a program that is only starting.
    pub(crate) fn beside<T: Send>(&self, work: impl FnOnce() -> T + Send) -> T {
        thread::scope(|scope| {
            let worker = scope.spawn(work);
            self.0.block_on(async {
                while !worker.is_finished() {
                    // A paused runtime does not jump while it has blocking work.
                    drop(spawn_blocking(|| thread::park_timeout(TICK)).await);
                    advance(TICK).await;
                }
            });
            worker.join().unwrap_or_else(|panic| std::panic::resume_unwind(panic))
        })
    }
}
