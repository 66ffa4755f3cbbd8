//! PVCs whose data no recent backup has.

use std::collections::BTreeMap;

use jiff::{SignedDuration, Timestamp, tz::TimeZone};
use kogge_api::{
    Schedule,
    kind::BACKUP,
    velero::{CRON, VELERO_NAME},
};
use kogge_model::{
    json::{items, text},
    text::ago,
    well_known::{CLUSTER_LABEL, SYSTEM_NAMESPACE},
};

use super::status::{BASE, is_deleted, is_settled, time};
use crate::kinds::VOLUME_CLAIM;
use crate::{Cluster, Command, Finding, Fix, Object, Rule, Severity, Snapshot};

/// The time for which any copy is recent. A Schedule may have longer intervals.
const DAY: SignedDuration = SignedDuration::from_hours(25);
/// The time that the next backup has to finish.
const GRACE: SignedDuration = SignedDuration::from_hours(1);

pub const NO_COPY: Rule = Rule {
    id: "volume-without-backup",
    title: "No recent backup has the data of a PVC",
    severity: Severity::Warning,
    needs: &[VOLUME_CLAIM],
    check: without_copy,
    ..BASE
};

fn without_copy(snapshot: &Snapshot, cluster: &Cluster) -> Vec<Finding> {
    let claims: Vec<&Object> =
        cluster.all(VOLUME_CLAIM).iter().filter(|it| needs_copy(it)).collect();
    if claims.is_empty() {
        return Vec::new();
    }
    let Some(hub) = &snapshot.hub else {
        let reason = "A PVC does not show whether a backup has its data.";
        return vec![Finding::manual(reason, "Look for each PVC in your backup tool.")];
    };
    if let Some(unread) = hub.unread.get(&BACKUP) {
        // The roles of a team cannot read Backups, and its check must still be able to pass.
        return vec![Finding {
            manual: true,
            ..Finding::not_assessable(&unread.reason, &unread.fix)
        }];
    }
    let is_own = |it: &&Object| {
        it.annotation(VELERO_NAME).is_some() && it.annotation(CLUSTER_LABEL) == Some(&cluster.name)
    };
    let mut backups: Vec<&Object> =
        hub.within(BACKUP, SYSTEM_NAMESPACE).iter().filter(is_own).collect();
    backups.sort_by_key(|it| start(it));
    let mut newest = BTreeMap::new();
    for backup in backups.iter().filter(|it| it["status"]["phase"] != "Failed") {
        newest.extend(
            items(&backup["status"]["volumesWithData"]).iter().map(|it| (text(it), *backup)),
        );
    }
    let now = snapshot.now;
    let finding = |claim: &Object| {
        let finding = match newest.get(text(&claim["spec"]["volumeName"])) {
            Some(backup) if is_recent(backup, now) => return None,
            Some(backup) => {
                let age = ago(now, start(backup));
                Finding::new(claim, format!("Its newest copy is from {age}, in {}.", backup.name()))
                    .advice("Check that Velero runs on the cluster, and that a running pod mounts the PVC.")
            }
            None if backups.is_empty() => Finding::new(claim, "The hub has no backup of this cluster's volumes.")
                .advice("To let Velero copy them, see: kogge backup volumes --help")
                .severity(Severity::Info),
            None => Finding::new(claim, "No backup has its present volume.")
                .advice("Velero copies a volume only while a running pod mounts it, and never a hostPath.")
                .severity(if is_settled(claim, DAY, now) { Severity::Warning } else { Severity::Info }),
        };
        Some(finding.show(Command::line(["kogge", "backup", "list"])).fix(Fix::Advice))
    };
    claims.into_iter().filter_map(finding).collect()
}

/// The hub's own backups have the content of its volume.
fn needs_copy(claim: &Object) -> bool {
    claim["status"]["phase"] == "Bound"
        && !is_deleted(claim)
        && claim.label("velero.io/exclude-from-backup") != Some("true")
        && claim.label("app.kubernetes.io/name") != Some("kogge-hub")
}

fn start(backup: &Object) -> Timestamp {
    time(&backup["status"]["startTimestamp"]).unwrap_or_default()
}

fn is_recent(backup: &Object, now: Timestamp) -> bool {
    let schedule = backup.annotation(CRON).and_then(|it| Schedule::parse(it).ok());
    let next = schedule.and_then(|it| it.next(start(backup), &TimeZone::UTC));
    now.duration_since(start(backup)) <= DAY
        || next.is_some_and(|it| now.duration_since(it) <= GRACE)
}
