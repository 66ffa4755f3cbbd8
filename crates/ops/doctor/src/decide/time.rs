//! The rules for clocks, and for certificates and tokens that expire.

use jiff::{SignedDuration, Timestamp};
use kogge_model::CERTIFICATE_GRACE;
use kogge_protocol::diagnosis::Validity;

use crate::report::{Outcome, failed, ok, warning};

const NOTICEABLE_OFFSET_SECONDS: u64 = 30;

/// The hub backdates certificates by five minutes. With a larger offset, new ones are refused.
const HARMFUL_OFFSET_SECONDS: u64 = 300;

const LONGEST_NOTICE: SignedDuration = SignedDuration::from_hours(30 * 24);

pub const NEW_TOKEN: &str = "run kogge token create NAME on the hub, and the printed command here";

/// Judges the seconds by which the clock of `peer` is ahead of that of `base`.
pub fn clock(offset: i64, peer: &str, base: &str) -> Outcome {
    let seconds = offset.unsigned_abs();
    if seconds < NOTICEABLE_OFFSET_SECONDS {
        return ok(format!("the clock is within {NOTICEABLE_OFFSET_SECONDS} s of {base}'s"));
    }
    let direction = if offset < 0 { "behind" } else { "ahead of" };
    let message = format!("{peer}'s clock is {seconds} s {direction} {base}'s");
    let fix = "synchronize both clocks, for example with: timedatectl set-ntp true";
    if seconds < HARMFUL_OFFSET_SECONDS { warning(message, fix) } else { failed(message, fix) }
}

/// Warns in the last fifth of a lifetime, and for 30 days at most. kogge renews its own credentials
/// before that, when a third remains.
pub fn expiry(subject: &str, validity: Validity, now: Timestamp, fix: &str) -> Outcome {
    let Validity { from, until } = validity;
    let time = |it: Timestamp| it.strftime("%F %R UTC").to_string();
    if let Some(from) = from.filter(|it| now.duration_until(*it).as_mins() > 0) {
        let fix = "correct the clock of this machine, or that of the issuer";
        return failed(format!("{subject} is not valid before {}", time(from)), fix);
    }
    let notice = until.duration_since(from.unwrap_or(until)) / 5;
    if until <= now {
        failed(format!("{subject} expired on {}", time(until)), fix)
    } else if now.duration_until(until) < notice.min(LONGEST_NOTICE) {
        warning(format!("{subject} expires soon, on {}", time(until)), fix)
    } else {
        ok(format!("{subject} is valid until {}", until.strftime("%F")))
    }
}

/// The hub accepts an agent's expired certificate for a while, and the agent then renews it.
pub fn agent_certificate(validity: Validity, now: Timestamp) -> Outcome {
    const SUBJECT: &str = "the agent's certificate";
    let end = validity.until.saturating_add(CERTIFICATE_GRACE).unwrap_or(validity.until);
    if end <= now {
        return expiry(SUBJECT, validity, now, NEW_TOKEN);
    }
    let fix = "the agent renews it when it reaches the hub. Start the agent, or read its log";
    let outcome = expiry(SUBJECT, validity, now, fix);
    if validity.until <= now { warning(outcome.message, fix) } else { outcome }
}
