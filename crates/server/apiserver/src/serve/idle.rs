//! How long an HTTP/1.1 connection may wait for the head of its next request.
//!
//! Clients reuse a connection for 90 s, and a request fails if it meets the server's close. So an
//! authenticated caller gets more time than that. A token arrives only with a request, after hyper
//! has fixed its limit, which is why the timer makes the difference.

use std::{
    pin::Pin,
    sync::Arc,
    time::{Duration, Instant},
};

use hyper::rt::{Sleep, Timer};
use hyper_util::rt::TokioTimer;
use tokio::sync::SetOnce;

pub(super) const ANONYMOUS_TIMEOUT: Duration = Duration::from_secs(10);

const EXTRA_WHEN_AUTHENTICATED: Duration = Duration::from_secs(90);

/// Whether a connection has shown a valid certificate or token.
#[derive(Clone, Default)]
pub(super) struct Authenticated(Arc<SetOnce<()>>);

impl Authenticated {
    pub fn set(&self) {
        // Only the first call has an effect.
        let _ = self.0.set(());
    }

    pub async fn wait(&self) {
        self.0.wait().await;
    }

    fn is_set(&self) -> bool {
        self.0.initialized()
    }
}

/// Extends each deadline of an authenticated connection.
pub(super) struct IdleTimer(pub Authenticated);

impl Timer for IdleTimer {
    fn now(&self) -> Instant {
        TokioTimer::new().now()
    }

    fn sleep(&self, duration: Duration) -> Pin<Box<dyn Sleep>> {
        self.sleep_until(self.now() + duration)
    }

    fn sleep_until(&self, deadline: Instant) -> Pin<Box<dyn Sleep>> {
        let extra = if self.0.is_set() { EXTRA_WHEN_AUTHENTICATED } else { Duration::ZERO };
        TokioTimer::new().sleep_until(deadline + extra)
    }
}
