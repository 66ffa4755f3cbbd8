//! Finds the failed launch that keeps the requests of a group open. Pure.
//!
//! AWS accepts any size within the bounds. Only the text of an activity shows a lack of capacity.

use jiff::{SignedDuration, Timestamp};
use kogge_provider::{
    Error, ErrorKind,
    messages::{classify, steady},
};

use crate::wire::Activity;

/// An older failure is about requests that the autoscaler has given up.
const RECENT: SignedDuration = SignedDuration::from_mins(15);

/// Both times are by AWS's clock. `written` is just before kogge's last change of the group.
pub(crate) fn find(
    activities: &[Activity],
    now: Option<Timestamp>,
    written: Option<Timestamp>,
) -> Option<Error> {
    let since = now.and_then(|it| it.checked_sub(RECENT).ok()).max(written);
    let has_failed = |activity: &Activity| matches!(&*activity.status_code, "Failed" | "Cancelled");
    // The launches of a warm pool have "into warm pool" in their description.
    let launches = activities.iter().filter(|it| it.description.starts_with("Launching"));
    let launches = launches.filter(|it| !it.description.contains("into warm pool"));
    let recent = launches.filter(|it| since <= Some(it.start_time));
    let last = recent.max_by_key(|it| (it.start_time, has_failed(it)))?;
    has_failed(last).then(|| explain(&last.status_message))
}

fn explain(message: &str) -> Error {
    let (kind, fix) = match classify(message) {
        Some((kind @ ErrorKind::OutOfQuota, _)) => (kind, "raise the quota in Service Quotas"),
        Some((kind @ ErrorKind::OutOfStock, _)) => {
            (kind, "add instance types, or a group in another zone")
        }
        _ => (ErrorKind::Refused, "correct the group's launch template or subnets"),
    };
    // Later sentences list the zones that have capacity at the moment.
    let message = steady(message);
    let is_advice = |sentence: &&str| {
        ["You can currently", "Our system", "Please", "Launching EC2"]
            .iter()
            .any(|it| sentence.starts_with(it))
    };
    let cause: Vec<&str> = message.split(". ").take_while(|it| !is_advice(it)).collect();
    let cause = cause.join(". ");
    Error::new(
        kind,
        format!("AWS could not launch an instance: {}; {fix}", cause.trim_end_matches('.')),
    )
}
