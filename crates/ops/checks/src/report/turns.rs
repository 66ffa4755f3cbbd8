//! Works on several clusters at once, and folds the results in the order of the clusters.

use std::num::NonZero;
use std::sync::{Mutex, mpsc::channel};
use std::thread;

/// Each thread has one cluster in memory.
pub(super) const MAX_THREADS: usize = 8;

/// Calls `prepare` for the items on at most `threads` cores, and `fold` for one after the other.
pub(super) fn in_turns<'a, T: Sync, Prepared, State: Send>(
    items: &'a [T],
    threads: usize,
    state: State,
    prepare: impl Fn(&'a T) -> Prepared + Sync,
    fold: impl Fn(&mut State, &'a T, &mut Prepared) + Sync,
) -> State {
    // The state passes from each item to the next. After a panic, all later items find it lost.
    let (first, mut last) = channel();
    first.send(state).expect("the receiver is alive");
    let turns = items.iter().map(|item| {
        let (next, after) = channel();
        (item, std::mem::replace(&mut last, after), next)
    });
    let turns = Mutex::new(turns);
    let take = || turns.lock().ok()?.next();
    let work = || {
        while let Some((item, earlier, next)) = take() {
            let mut prepared = prepare(item);
            let Ok(mut state) = earlier.recv() else { return };
            fold(&mut state, item, &mut prepared);
            drop(next.send(state));
        }
    };
    let cores = thread::available_parallelism().map_or(1, NonZero::get);
    thread::scope(|scope| {
        for _ in 1..cores.min(threads).min(items.len()) {
            scope.spawn(work);
        }
        work();
    });
    last.recv().expect("each item has passed the state on")
}
