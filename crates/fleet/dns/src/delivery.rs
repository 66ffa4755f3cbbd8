//! The way of a change from the DNSEndpoint to the clients: through external-dns, the provider and
//! the caches.

use jiff::{SignedDuration, Timestamp};
use kogge_api::dns::{DnsCluster, DnsName};
use kogge_model::json::time;
use serde_json::Value;

use crate::records::has_ip;

/// The reasons of the Events that external-dns writes with `--events-emit`.
const RECORD_ERROR: &str = "RecordError";
const RECORD_READY: &str = "RecordReady";

/// external-dns repeats a refused change each minute. It reports an error for all changes of a batch,
/// and nothing further about those that the provider has accepted, so an error has to expire.
const REFUSAL_TIME: SignedDuration = SignedDuration::from_mins(3);

/// Route 53 turns the CNAME of an AWS load balancer into an alias with a TTL of 60 s, whatever the
/// record asks for. A change needs up to 60 s more to reach all its name servers.
const ALIAS_TIME: SignedDuration = SignedDuration::from_secs(120);

/// The state of the records' last change.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Delivery {
    Unread,
    Refused,
    /// external-dns has read the change, and has reported no error.
    Read,
}

/// Whether the newest of external-dns's Events about one DNSEndpoint is a recent error.
pub fn is_refused(events: &[Value], now: Timestamp) -> bool {
    let is_result = |it: &&Value| it["reason"] == RECORD_ERROR || it["reason"] == RECORD_READY;
    let newest = events.iter().filter(is_result).max_by_key(|it| time(&it["eventTime"]));
    // Unlike the time of the event, that of its creation is by the hub's clock.
    newest
        .filter(|it| it["reason"] == RECORD_ERROR)
        .and_then(|it| time(&it["metadata"]["creationTimestamp"]))
        .is_some_and(|it| now < it + REFUSAL_TIME)
}

/// Starts and ends the time in which clients may have the address of a withdrawn cluster.
pub(crate) fn expire_caches(name: &mut DnsName, delivery: Delivery, now: Timestamp) {
    for cluster in name.status.clusters.iter_mut().filter(|it| it.is_cached) {
        let end = now + cache_time(cluster, name.spec.ttl);
        cluster.cached_until = match delivery {
            Delivery::Unread => cluster.cached_until,
            Delivery::Refused => None,
            Delivery::Read => cluster.cached_until.or(Some(end)),
        };
        cluster.is_cached = cluster.cached_until.take_if(|it| now >= *it).is_none();
    }
}

/// The first TTL is for the provider, since a read by external-dns proves no write.
fn cache_time(cluster: &DnsCluster, ttl: u32) -> SignedDuration {
    let usual = SignedDuration::from_secs(2 * i64::from(ttl));
    if has_ip(cluster) { usual } else { usual.max(ALIAS_TIME) }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn error_counts_until_a_success_or_for_three_minutes() {
        let at = |second| Timestamp::from_second(second).unwrap();
        let event = |reason: &str, second| json!({"reason": reason, "eventTime": at(second), "metadata": {"creationTimestamp": at(second)}});
        let refused = [event(RECORD_ERROR, 10), event(RECORD_READY, 0), event("Other", 20)];
        assert!(is_refused(&refused, at(189)) && !is_refused(&refused, at(190)));
        assert!(!is_refused(&[event(RECORD_READY, 20), event(RECORD_ERROR, 10)], at(30)));
    }
}
