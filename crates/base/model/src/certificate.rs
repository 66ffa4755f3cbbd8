//! The grace period of expired certificates.
//!
//! An agent renews its certificate by showing it to the hub. No agent can do so while the hub is
//! down, and an agent that was locked out would need a new token from an administrator.

use std::time::Duration;

/// How long an expired certificate is still accepted.
pub const CERTIFICATE_GRACE: Duration = Duration::from_hours(7 * 24);

/// The time at which to verify a certificate: its last second during the grace period, else `now`.
/// All times are since the Unix epoch.
#[must_use]
pub fn verification_time(expires: Duration, now: Duration) -> Duration {
    if expires < now && now < expires + CERTIFICATE_GRACE { expires } else { now }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn expired_certificates_have_a_grace_period() {
        let grace = CERTIFICATE_GRACE.as_secs();
        let check = |now, expected| {
            let at = verification_time(Duration::from_secs(1000), Duration::from_secs(now));
            assert_eq!(at.as_secs(), expected);
        };
        check(999, 999);
        check(1001, 1000);
        check(999 + grace, 1000);
        check(1000 + grace, 1000 + grace);
    }
}
