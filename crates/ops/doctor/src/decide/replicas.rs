//! The rules for the replicas of a hub, and for their etcd.

use kogge_model::text::count;

use crate::{
    observe::replicas::Replicas,
    report::{Check, Outcome, failed, ok, skipped, warning},
};

/// A follower reports its lag every two seconds.
const LAG_SECONDS: f64 = 10.0;
/// etcd's default, for versions that report no quota.
const QUOTA_BYTES: f64 = 2.0 * 1024.0 * MIB;
const MIB: f64 = 1024.0 * 1024.0;
const GUIDE: &str = "docs/operations/replicas.md";

pub fn checks(observed: &Replicas) -> [Check; 3] {
    [("replicas", replicas(observed)), ("etcd", etcd(observed)), ("etcd-tls", tls(observed))]
}

fn tls(observed: &Replicas) -> Outcome {
    match observed.etcd_uses_tls {
        None => skipped("the hub does not report it"),
        Some(true) => ok("the hub reaches etcd over TLS"),
        Some(false) => warning(
            "the hub reaches etcd without TLS, so anybody on that network can administer the fleet",
            "use https in --etcd-servers, with client certificates: docs/operations/security.md#etcd",
        ),
    }
}

fn replicas(Replicas { leader, followers, cut_off, .. }: &Replicas) -> Outcome {
    if !cut_off.is_empty() {
        return failed(
            format!("{leader} leads, and replicas cannot connect to it: {}", cut_off.join(", ")),
            format!("check the leader's --advertise-address, and the firewalls: {GUIDE}"),
        );
    }
    let lagging: Vec<_> = followers
        .iter()
        .filter(|(_, lag)| *lag > LAG_SECONDS)
        .map(|(name, lag)| format!("{name} by {lag:.0} s"))
        .collect();
    if !lagging.is_empty() {
        let fix = format!("check that they run and reach etcd: {GUIDE}");
        return warning(format!("{leader} leads, and replicas lag: {}", lagging.join(", ")), fix);
    }
    if followers.is_empty() {
        return warning(
            format!("{leader} leads, and no replica could take over"),
            format!("start another one: {GUIDE}"),
        );
    }
    ok(format!("{leader} leads, with {}", count(followers.len(), "follower")))
}

fn etcd(
    Replicas { etcd_bytes, etcd_quota_bytes, alarms, compaction_fails, .. }: &Replicas,
) -> Outcome {
    if *compaction_fails && alarms.is_empty() {
        return warning(
            "the hub could not compact etcd, which then grows until it is full",
            format!(
                "let etcd compact itself, and set --etcd-compaction-interval 0: {GUIDE}#etcd-with-roles"
            ),
        );
    }
    let Some(bytes) = etcd_bytes else { return skipped("etcd has not reported its size") };
    let quota = etcd_quota_bytes.unwrap_or(QUOTA_BYTES);
    let size = format!("etcd has {:.0} of {:.0} MiB", bytes / MIB, quota / MIB);
    let fix = format!("defragment etcd, or raise its quota: {GUIDE}");
    if !alarms.is_empty() {
        return failed(format!("{size}, and the alarm {}", alarms.join(", ")), fix);
    }
    if *bytes > 0.8 * quota { warning(size, fix) } else { ok(size) }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn lag_size_and_alarms_are_reported() {
        let healthy = "kogge_replica_leader{replica=\"a:1\"} 1\nkogge_replica_lag_seconds{replica=\"a:1\"} 0.1\n\
            kogge_replica_lag_seconds{replica=\"b:1\"} 2.5\nkogge_etcd_tls 1\nkogge_etcd_size_bytes 1048576\nkogge_etcd_alarm{alarm=\"NOSPACE\"} 0\n";
        let outcomes = |text: &str| format!("{:?}", checks(&Replicas::of(text).unwrap()));
        let expected = [
            ("replicas", ok("a:1 leads, with 1 follower")),
            ("etcd", ok("etcd has 1 of 2048 MiB")),
            ("etcd-tls", ok("the hub reaches etcd over TLS")),
        ];
        assert!(outcomes(&healthy.replace("tls 1", "tls 0")).contains("etcd without TLS"));
        assert_eq!(outcomes(healthy), format!("{expected:?}"));
        assert!(outcomes(&healthy.replace("2.5", "60")).contains("replicas lag: b:1 by 60 s"));
        assert!(outcomes(&healthy.replace("\"} 0\n", "\"} 1\n")).contains("the alarm NOSPACE"));
        assert!(
            outcomes(&format!("{healthy}kogge_etcd_quota_bytes 1100000\n"))
                .contains("raise its quota")
        );
        let cut_off = format!("{healthy}kogge_replica_reaches_leader{{replica=\"b:1\"}} 0\n");
        assert!(outcomes(&cut_off).contains("cannot connect to it: b:1"));
        assert_eq!(Replicas::of("kogge_store_revision 7\n"), None);
    }
}
