//! The reading of clouds' messages.

use kogge_provider::{
    ErrorKind::{OutOfQuota, OutOfStock, Throttled},
    messages::{classify, steady},
};

#[test]
fn words_of_a_message_give_its_kind() {
    for (message, kind) in [
        ("VcpuLimitExceeded", Some(OutOfQuota)),
        ("server limit reached (resource_limit_exceeded)", Some(OutOfQuota)),
        ("ZONE_RESOURCE_POOL_EXHAUSTED", Some(OutOfStock)),
        ("SkuNotAvailable", Some(OutOfStock)),
        ("RequestLimitExceeded", Some(Throttled)),
        ("Quota exceeded for quota metric 'Queries', rateLimitExceeded", Some(Throttled)),
        ("BackoffLimitExceeded", None),
    ] {
        assert_eq!(classify(message).map(|it| it.0), kind, "{message}");
    }
}

#[test]
fn steady_message_keeps_settings_and_loses_ids_and_times() {
    let settings = "p6-b200.48xlarge in subnet-0123456789 at http://127.0.0.1:4566";
    assert_eq!(steady(settings), settings);
    let message = "i-0abc failed at 10:00:00 in operation-1700000000-x (Service: EC2, Id: 7)";
    assert_eq!(steady(message), "... failed at ... in ...");
}
