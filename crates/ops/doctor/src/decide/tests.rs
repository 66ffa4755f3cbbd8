//! The limits of rules whose faults take days or a full disk to play.

use jiff::{SignedDuration, Timestamp};
use kogge_protocol::diagnosis::Validity;

use super::*;
use crate::report::Status::{Failed, Ok as Passed, Skipped, Warning};

const DAY: i64 = 24;

/// Returns a lifetime, in hours from the time `UNIX_EPOCH`.
fn hours(from: i64, until: i64) -> Validity {
    let time = |it| Timestamp::UNIX_EPOCH + SignedDuration::from_hours(it);
    Validity { from: Some(time(from)), until: time(until) }
}

#[test]
fn notice_of_an_expiry_depends_on_the_lifetime() {
    for (from, until, status) in [
        (-300 * DAY, 31 * DAY, Passed),
        (-300 * DAY, 29 * DAY, Warning),
        (-16, 8, Passed),
        (-20, 4, Warning),
        (0, 1, Passed),
        (-24, 0, Failed),
        (1, 24, Failed),
    ] {
        let found = time::expiry("it", hours(from, until), Timestamp::UNIX_EPOCH, "renew it");
        assert_eq!(found.status, status, "{from}..{until}: {found:?}");
    }
}

#[test]
fn agent_needs_a_token_only_after_the_grace() {
    let check = |until| time::agent_certificate(hours(until - DAY, until), Timestamp::UNIX_EPOCH);
    assert_eq!(check(8).status, Passed);
    assert_eq!(check(-6 * DAY).status, Warning);
    let late = check(-8 * DAY);
    assert_eq!((late.status, late.fix.as_deref()), (Failed, Some(time::NEW_TOKEN)));
}

#[test]
fn clock_offsets_count_in_both_directions() {
    let found = [0, -29, 30, -299, 300, -300].map(|it| time::clock(it, "a", "b").status);
    assert_eq!(found, [Passed, Passed, Warning, Warning, Failed, Failed]);
}

#[test]
fn little_disk_space_warns_before_it_fails() {
    let found = [0, 99, 100, 1023, 1024].map(|it: u64| machine::disk(it << 20).status);
    assert_eq!(found, [Failed, Failed, Warning, Warning, Passed]);
}

#[test]
fn versions_of_kubernetes_compare_as_numbers() {
    let found = ["v1.9.0", "v1.28.15-eks-1", "v1.29.0+k3s1", "v1.100.0", ""];
    let found = found.map(|it| clusters::kubernetes(it).status);
    assert_eq!(found, [Failed, Failed, Passed, Passed, Skipped]);
}

#[test]
fn agent_with_another_version_is_a_warning() {
    let report = |version: Option<&str>| {
        let hub = serde_json::json!({"name": "hub-1", "state": "Alive", "health": "Serving",
            "hub": true, "koggeVersion": version, "incarnation": 1, "version": 1,
            "changedSeconds": 0, "vouchers": [], "links": []});
        let report = serde_json::json!({"from": "hub-1", "incarnation": 1, "root": "",
            "localHealth": 0, "members": [hub]});
        serde_json::from_value(report).unwrap()
    };
    let found = [Some("0.2.0"), Some("0.3.0"), None];
    let found = found.map(|it| hub::kogge("the agent", "0.2.0", &report(it)).status);
    assert_eq!(found, [Passed, Warning, Skipped]);
}
