//! The rules for each cluster of a fleet.

use jiff::Timestamp;
use kogge_api::{
    ConditionStatus, condition, find_condition,
    fleet::{Cluster, SyncMode},
    reason,
};
use kogge_join::OLDEST_MINOR;
use kogge_protocol::diagnosis::{Diagnosis, Rights, Validity};

use super::{given, hub::kogge, minor, time};
use crate::{
    observe::{Fact, hub::Hub},
    report::{Check, Finding, Outcome, failed, ok, section, skipped, warning},
};

const SECTION: &str = "clusters";

/// The order of the checks in the output.
const CHECKS: [&str; 8] =
    ["ready", "kubernetes", "clock", "rights", "token", "certificate", "kogge", "desired-state"];

const JOIN: &str = "run: kogge join NAME --cluster-kubeconfig FILE";
const JOIN_READ_ONLY: &str = "run: kogge join NAME --cluster-kubeconfig FILE --read-only";

pub fn findings(hub: &Fact<&Hub>, now: Timestamp) -> Vec<Finding> {
    let skip = |reason: &str| section(SECTION, [("all", skipped(reason))]);
    let (hub, clusters) = match hub.as_ref().and_then(|it| Ok((it, it.clusters.as_ref()?))) {
        Ok((_, clusters)) if clusters.is_empty() => return skip("the fleet has no cluster"),
        Ok(found) => found,
        Err(reason) => return skip(reason),
    };
    let mut findings = Vec::new();
    for (cluster, diagnosis) in clusters {
        let found = section(SECTION, checks(hub, cluster, diagnosis, now)).into_iter();
        findings
            .extend(found.map(|it| Finding { cluster: Some(cluster.metadata.name.clone()), ..it }));
    }
    findings.sort_by_key(|it| CHECKS.iter().position(|check| *check == it.check));
    findings
}

fn checks(hub: &Hub, cluster: &Cluster, diagnosis: &Fact<Diagnosis>, now: Timestamp) -> Vec<Check> {
    let clock = diagnosis.clone().and_then(|it| it.clock_offset_seconds.into());
    let granted: Fact<Rights> = diagnosis.clone().and_then(|it| it.rights.into());
    let mode = find_condition(&cluster.status.conditions, condition::READ_ONLY);
    let only_reads = mode.is_some_and(|it| it.reason == reason::CLUSTER_READ_ONLY);
    let join = if cluster.spec.is_read_only() { JOIN_READ_ONLY } else { JOIN };
    let mut checks = vec![
        ("ready", ready(cluster, join)),
        ("kubernetes", kubernetes(&cluster.status.kubernetes_version)),
        ("clock", given(&clock, |it| time::clock(*it, "the cluster", "the hub"))),
        ("rights", given(&granted, |it| rights(it, only_reads, join))),
    ];
    if cluster.spec.sync_mode == SyncMode::Push {
        checks.push(("token", given(diagnosis, |it| token(it.token, now, join))));
    } else {
        checks.extend(agent(hub, &cluster.metadata.name, now));
    }
    let is_ephemeral = cluster.status.agent.as_ref().is_some_and(|it| it.has_ephemeral_state);
    if is_ephemeral && !cluster.spec.is_read_only() {
        let lost = "the agent would lose its desired state with its pod, and repair nothing until the hub answers";
        let fix = "accept that, or give up the standby agent for persistence.enabled in its chart: docs/operations/high-availability.md";
        checks.push(("desired-state", warning(lost, fix)));
    }
    checks
}

fn ready(cluster: &Cluster, join: &str) -> Outcome {
    let condition = |kind| find_condition(&cluster.status.conditions, kind);
    let Some(ready) = condition(condition::READY) else {
        return skipped("the cluster has no status yet");
    };
    if ready.status == ConditionStatus::True {
        return match condition(condition::CONNECTED)
            .filter(|it| it.reason == reason::THROUGH_MEMBER)
        {
            Some(it) => warning(&it.message, "repair the network between the hub and the cluster"),
            None => ok("the cluster is ready"),
        };
    }
    let message = format!("{}: {}", ready.reason, ready.message);
    let fix = match (ready.reason.as_str(), cluster.spec.sync_mode) {
        (reason::CONNECTING, _) => return warning(message, "wait for the cluster's first answer"),
        (reason::OWNED_BY_ANOTHER_HUB, _) => {
            "run kogge unjoin on the other hub, or kogge join --take-over"
        }
        (reason::DUPLICATE, _) => "delete one of the two Clusters",
        (reason::CLUSTER_NOT_READY, _) => "read the log of the cluster's API server",
        (_, SyncMode::Pull) => "run kogge doctor --agent beside the agent",
        (reason::CLUSTER_NOT_REACHABLE, _) => {
            "check the network, and spec.apiEndpoint of the Cluster"
        }
        _ => join,
    };
    failed(message, fix)
}

pub fn kubernetes(version: &str) -> Outcome {
    match minor(version) {
        None => skipped("the cluster has not reported its version"),
        Some(found) if found < (1, OLDEST_MINOR) => failed(
            format!("Kubernetes {version} is too old"),
            format!("upgrade the cluster to 1.{OLDEST_MINOR} or newer"),
        ),
        Some(_) => ok(format!("Kubernetes {version}")),
    }
}

pub fn rights(rights: &Rights, is_read_only: bool, fix: &str) -> Outcome {
    if !rights.missing.is_empty() {
        failed(format!("kogge's account may not: {}", rights.missing.join(", ")), fix)
    } else if is_read_only && rights.is_admin {
        warning(
            "the cluster is read-only, but kogge's account has all rights, so RBAC would stop no write",
            "give the account only the read-only role: docs/guide/read-only.md",
        )
    } else if is_read_only {
        ok("kogge's account has the basic rights to read, and is no admin")
    } else if rights.is_admin {
        ok("kogge's account has all rights")
    } else {
        ok("kogge's account has the basic rights. The rights to apply each kind were not checked")
    }
}

fn token(token: Option<Validity>, now: Timestamp, join: &str) -> Outcome {
    match token {
        Some(validity) => time::expiry("the hub's token", validity, now, join),
        None => skipped("the hub has no token with an expiry"),
    }
}

fn agent(hub: &Hub, name: &str, now: Timestamp) -> [Check; 2] {
    let certificate = given(&hub.agent_certificates, |all| match all.get(name) {
        Some(&until) => time::agent_certificate(Validity { from: None, until }, now),
        None => skipped("the agent has not reported its certificate"),
    });
    let version = given(&hub.gossip, |report| {
        let member = report.members.iter().find(|it| it.name == name);
        match member.and_then(|it| it.kogge_version.as_ref()) {
            Some(version) => kogge("the agent", version, report),
            None => skipped("the hub does not report the agent's version"),
        }
    });
    [("certificate", certificate), ("kogge", version)]
}
