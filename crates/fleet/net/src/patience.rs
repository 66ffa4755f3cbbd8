//! A wait that does not count the time in which this process is overloaded.
//!
//! A late answer over QUIC makes a member open a TCP link. If the member's own load is the cause,
//! that handshake only adds to the load, and makes further answers late.

use std::time::Duration;

use tokio::time::{Instant, sleep_until};

const STEP: Duration = Duration::from_millis(50);
/// A step that ends later than this does not count.
const LATE: Duration = Duration::from_millis(10);
/// The longest wait, as a multiple of the wanted one.
const MOST: u32 = 8;

pub(crate) async fn wait(duration: Duration) {
    let mut left = duration;
    let end = Instant::now() + duration * MOST;
    while !left.is_zero() && Instant::now() < end {
        let step = left.min(STEP);
        let due = Instant::now() + step;
        sleep_until(due).await;
        if due.elapsed() < LATE {
            left -= step;
        }
    }
}
