//! The metrics of a replica, of the others, and of etcd.

use std::{fmt, sync::Arc};

use kogge_metrics::{DescriptorEncoder, Encode as _, Registration, Registry, from_fn};
use kogge_store::replica::{Presence, Replica, Role, Surroundings};

use crate::clock;

pub fn register(registry: &Registry, replica: Arc<Replica>, uses_tls: bool) -> Registration {
    registry.register(from_fn(move |out| {
        out.gauge(
            "kogge_etcd_tls",
            "Whether the hub uses TLS for all members of etcd.",
            u32::from(uses_tls),
        )?;
        collect(&replica, out)
    }))
}

fn collect(replica: &Replica, out: &mut DescriptorEncoder) -> fmt::Result {
    let leadership = replica.leadership().borrow().clone();
    let Surroundings { others, health } = replica.surroundings();
    let own = [("replica", replica.me().address.clone())];
    let help = "Whether this replica is the leader.";
    out.gauges(
        "kogge_replica_leader",
        help,
        [(own.clone(), u32::from(leadership.role == Role::Leader))],
    )?;
    out.gauge("kogge_replica_term", "Grows with each change of the leader.", leadership.term)?;
    if leadership.role == Role::Leader {
        let reaches = |other: &Presence| {
            let is_reached = other.unreached_term != leadership.term;
            ([("replica", other.peer.address.clone())], u32::from(is_reached))
        };
        let help = "Whether each follower can connect to the leader. Only the leader has it.";
        let running = others.iter().filter(|it| it.is_running(clock::now()));
        out.gauges("kogge_replica_reaches_leader", help, running.map(reaches))?;
    }
    let lags = others.into_iter().map(|other| {
        (
            [("replica", other.peer.address)],
            clock::now().duration_since(other.current_at).as_secs_f64().max(0.0),
        )
    });
    let help = "Time since each replica certainly had all writes. The others report it every 2 s.";
    out.gauges(
        "kogge_replica_lag_seconds",
        help,
        lags.chain([(own, replica.lag().as_secs_f64())]),
    )?;
    if let Some(records) = replica.outdated_records() {
        let help =
            "Records in etcd that the leader has not yet rewritten with its encryption keys.";
        out.gauge("kogge_store_outdated_records", help, records)?;
    }
    let Some(health) = health else { return Ok(()) };
    out.gauge(
        "kogge_etcd_compaction_failing",
        "Whether the last attempt of this replica to compact etcd has failed.",
        u32::from(health.compaction_fails),
    )?;
    let Some(size_bytes) = health.size_bytes else { return Ok(()) };
    out.gauge("kogge_etcd_size_bytes", "Size of the database of one member of etcd.", size_bytes)?;
    if let Some(quota) = health.quota_bytes {
        out.gauge(
            "kogge_etcd_quota_bytes",
            "Limit of that size. etcd reports it since 3.6.",
            quota,
        )?;
    }
    let alarms = ["NOSPACE", "CORRUPT"]
        .map(|name| ([("alarm", name)], u32::from(health.alarms.iter().any(|it| it == name))));
    out.gauges("kogge_etcd_alarm", "Whether etcd has this alarm.", alarms)
}
