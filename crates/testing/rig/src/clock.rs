//! The clock of the rig's hub, agents and clusters.

use std::{
    cell::{Cell, OnceCell},
    sync::{Arc, OnceLock},
    thread,
    time::Duration,
};

use jiff::Timestamp;
use kogge_testkit::VirtualTime;
use tokio::{
    runtime::{Builder, Handle},
    sync::mpsc,
    time::{Instant, advance},
};

/// The date at which the time of a rig starts, unless programs with the machine's clock use it.
pub const FIXED_START: Timestamp = Timestamp::constant(1_800_000_000, 0);

#[derive(Clone, Copy)]
struct Start {
    date: Timestamp,
    moment: Instant,
}

thread_local!(static START: Cell<Option<Start>> = const { Cell::new(None) });
thread_local!(static RUNTIME: OnceCell<Handle> = const { OnceCell::new() });

/// The date on the rig of this thread.
pub fn now() -> Timestamp {
    // A plan runs as blocking work in a runtime of its own, whose clock is the real one.
    let runtime = RUNTIME.with(|runtime| runtime.get().cloned());
    let _entered = runtime.as_ref().map(Handle::enter);
    START.get().map_or(FIXED_START, |start| start.date + start.moment.elapsed())
}

/// Starts a paused runtime. [`now`] follows it on this thread, and on its threads for blocking work.
pub fn start(date: Timestamp) -> VirtualTime {
    let start = Arc::new(OnceLock::new());
    let shared = start.clone();
    let mut builder = Builder::new_current_thread();
    builder.enable_all().start_paused(true).on_thread_start(move || {
        START.set(shared.get().copied());
        RUNTIME.with(|runtime| drop(runtime.set(Handle::current())));
    });
    let time = VirtualTime::new(builder.build().unwrap());
    START.set(Some(*start.get_or_init(|| Start { date, moment: time.now() })));
    time.runtime().spawn(unblock_timers());
    time
}

/// Keeps virtual time running while a backup or a restore waits for a timer. They run on threads of
/// their own, and a paused runtime lets no time pass meanwhile.
async fn unblock_timers() {
    const TICK: Duration = Duration::from_millis(100);
    const STUCK_TICKS: u32 = 50;
    let (send, mut ticks) = mpsc::channel(1);
    thread::spawn(move || {
        while send.blocking_send(()).is_ok() {
            thread::park_timeout(TICK);
        }
    });
    let mut last = Instant::now();
    let mut stuck = 0;
    while ticks.recv().await.is_some() {
        stuck = if last == Instant::now() { stuck + 1 } else { 0 };
        if stuck >= STUCK_TICKS {
            for _ in 0..100 {
                advance(Duration::from_millis(10)).await;
            }
        }
        last = Instant::now();
    }
}
