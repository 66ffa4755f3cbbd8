//! The system clock. This binary passes it to all code that takes `now`.

use jiff::Timestamp;

#[expect(clippy::disallowed_methods, reason = "the binary provides the clock")]
pub fn now() -> Timestamp {
    Timestamp::now()
}

/// The time after a wait from now on, in whole seconds.
pub fn after(wait: std::time::Duration) -> anyhow::Result<Timestamp> {
    Ok(kogge_api::whole_seconds(now().checked_add(wait)?))
}
