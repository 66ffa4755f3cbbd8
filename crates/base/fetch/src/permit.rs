//! The permit of this process to change anything outside of it.
//!
//! Among several replicas of a hub only the leader has it, and only while no other replica can have
//! taken over. A process without it ends soon, or gets it back. So writers wait, and do not fail.
//! Every other process always has the permit.

use std::{cell::Cell, sync::OnceLock, thread, time::Duration};

/// The time between two checks of a writer that waits.
pub const POLL: Duration = Duration::from_millis(50);

static CHECK: OnceLock<Box<dyn Fn() -> bool + Send + Sync>> = OnceLock::new();

thread_local! {
    static ONLY_READS: Cell<bool> = const { Cell::new(false) };
}

/// Makes the permit depend on `check`. Only the first call has an effect.
pub fn require(check: impl Fn() -> bool + Send + Sync + 'static) {
    let _ = CHECK.set(Box::new(check));
}

pub fn is_held() -> bool {
    CHECK.get().is_none_or(|it| it())
}

/// Blocks until the permit is held.
pub fn wait() {
    while !ONLY_READS.get() && !is_held() {
        thread::sleep(POLL);
    }
}

/// Runs a download without the permit. Git and logins use POST, though they change nothing.
pub fn reading<T>(download: impl FnOnce() -> T) -> T {
    struct Reset(bool);
    impl Drop for Reset {
        fn drop(&mut self) {
            ONLY_READS.set(self.0);
        }
    }
    let _reset = Reset(ONLY_READS.replace(true));
    download()
}
