//! The obstacle of a cluster without a recent backup, by the hub or by its own Velero.

use jiff::{SignedDuration, Timestamp};
use kogge_api::kind::BACKUP;
use kogge_model::{
    command,
    json::text,
    well_known::{CLUSTER_LABEL, SYSTEM_NAMESPACE},
};

use super::plan::{Level, Obstacle};
use crate::{Cluster, Command, Object, kinds, title};

const CHECK: &str = "backup";
const MAX_AGE: SignedDuration = SignedDuration::from_hours(24);

/// An annotation of all Backups of kogge.
const FLEET: &str = "kogge.dev/fleet-id";
/// The hub's mark on a Backup of another fleet, which may have a cluster of the same name.
const FOREIGN: &str = "kogge.dev/foreign";

pub fn obstacle(hub: &Cluster, cluster: &Cluster, now: Timestamp) -> Option<Obstacle> {
    let is_source = |it: &&Object| it.annotation(CLUSTER_LABEL) == Some(&cluster.name);
    let on_hub = hub.within(BACKUP, SYSTEM_NAMESPACE).iter().filter(is_source);
    let by_hub: Vec<_> = on_hub.filter(|it| it.annotation(FOREIGN).is_none()).collect();
    // A Velero that shares the hub's bucket also lists the backups of other sources.
    let is_own = |it: &&Object| is_source(it) || it.annotation(FLEET).is_none();
    let all = cluster.all(BACKUP).iter().filter(is_own).chain(by_hub.iter().copied());
    let newest = all.filter_map(|it| Some((completion(it)?, it.key()))).max();
    if newest.as_ref().is_some_and(|(completed, _)| now.duration_since(*completed) <= MAX_AGE) {
        return None;
    }
    let has_velero = !cluster.all(BACKUP).is_empty()
        || cluster.get(kinds::CRD, "", &BACKUP.qualified_plural()).is_some();
    let unread_hub = hub.unread.get(&BACKUP).filter(|_| !has_velero);
    if let Some(unread) = cluster.unread.get(&BACKUP).or(unread_hub) {
        return Some(Obstacle::unread(CHECK, "Backups", unread));
    }
    let create = command!("kogge backup create --cluster {}", cluster.name);
    let is_direct = cluster.own_context().is_some();
    if is_direct && !has_velero {
        let message = "The cluster has no Velero, and kogge sees no other backups.".to_owned();
        let advice = "If you have a recent backup, add --accept backup.";
        return Some(Obstacle::new(Level::NotAssessable, CHECK, message, advice));
    }
    if by_hub.is_empty() && !has_velero {
        let message = "Neither the hub nor Velero has a Backup of the cluster.".to_owned();
        let advice = format!("If you have another backup, add --accept backup. Else run: {create}");
        return Some(Obstacle::new(Level::NotAssessable, CHECK, message, &advice));
    }
    let message = match newest {
        Some((end, key)) => {
            format!("The newest complete backup is older than a day: {}, from {end}.", title(&key))
        }
        None => "No Backup of the cluster has completed with any object.".to_owned(),
    };
    let advice = if is_direct {
        "Create a Backup with Velero.".to_owned()
    } else {
        format!("Run: {create}")
    };
    let obstacle = Obstacle::new(Level::Blocker, CHECK, message, &advice);
    let show = if by_hub.is_empty() {
        Command::kubectl(["get", &BACKUP.qualified_plural(), "-A"])
    } else {
        Command::line(["kogge", "backup", "list"])
    };
    Some(obstacle.shown_by(cluster, &show))
}

fn completion(backup: &Object) -> Option<Timestamp> {
    let status = &backup["status"];
    // Velero omits a count of 0.
    let progress = &status["progress"];
    let is_empty = progress.is_object() && progress["itemsBackedUp"].as_u64().unwrap_or(0) == 0;
    let is_good = status["phase"] == "Completed" && !is_empty;
    text(&status["completionTimestamp"]).parse().ok().filter(|_| is_good)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{Snapshot, Unread, fixture};

    const RECENT: &str = "phase: Completed, completionTimestamp: '2026-05-31T12:00:00Z'";
    const OLD: &str = "phase: Completed, completionTimestamp: '2026-05-31T11:59:59Z'";
    const PARTIAL: &str = "phase: PartiallyFailed, completionTimestamp: '2026-06-01T11:00:00Z'";

    fn backup(namespace: &str, annotations: &str, status: &str) -> String {
        format!(
            "{{apiVersion: velero.io/v1, kind: Backup, status: {{{status}}}, \
             metadata: {{name: b, namespace: {namespace}, annotations: {{{annotations}}}}}}}"
        )
    }

    fn of_kogge(namespace: &str, cluster: &str, status: &str) -> String {
        backup(namespace, &format!("{FLEET}: f, {CLUSTER_LABEL}: {cluster}"), status)
    }

    fn fleet(hub: &str, cluster: &str) -> Snapshot {
        fixture::fleet(&[("hub", hub), ("eu-1", cluster)])
    }

    fn found(fleet: &Snapshot) -> Option<Obstacle> {
        obstacle(fleet.hub.as_ref().unwrap(), &fleet.clusters[0], fleet.now)
    }

    #[track_caller]
    fn check(hub: &str, cluster: &str, expected: Option<Level>) {
        assert_eq!(found(&fleet(hub, cluster)).map(|it| it.level), expected);
    }

    #[test]
    fn recent_backup_of_the_hub_or_of_velero_suffices() {
        check(&of_kogge(SYSTEM_NAMESPACE, "eu-1", RECENT), &backup("velero", "", OLD), None);
        check(&of_kogge(SYSTEM_NAMESPACE, "eu-1", OLD), &backup("velero", "", RECENT), None);
    }

    #[test]
    fn old_or_incomplete_backup_blocks() {
        for status in [OLD, PARTIAL, &format!("{RECENT}, progress: {{}}")] {
            check(&of_kogge(SYSTEM_NAMESPACE, "eu-1", status), "", Some(Level::Blocker));
            check("", &backup("velero", "", status), Some(Level::Blocker));
        }
        let old = found(&fleet(&of_kogge(SYSTEM_NAMESPACE, "eu-1", OLD), "")).unwrap();
        insta::assert_snapshot!([old.message, old.advice, old.show.unwrap()].join("\n"), @r"
        The newest complete backup is older than a day: Backup kogge-system/b, from 2026-05-31T11:59:59Z.
        Run: kogge backup create --cluster eu-1
        kogge backup list
        ");
    }

    #[test]
    fn backups_of_other_sources_and_templates_do_not_count() {
        check(&of_kogge(SYSTEM_NAMESPACE, "us-1", RECENT), "", Some(Level::NotAssessable));
        check(&backup(SYSTEM_NAMESPACE, "", RECENT), "", Some(Level::NotAssessable));
        let foreign = format!("{CLUSTER_LABEL}: eu-1, {FOREIGN}: 'true'");
        check(&backup(SYSTEM_NAMESPACE, &foreign, RECENT), "", Some(Level::NotAssessable));
        check(&of_kogge("velero", "eu-1", RECENT), "", Some(Level::NotAssessable));
        check("", &of_kogge("velero", "us-1", RECENT), Some(Level::Blocker));
        check("", &backup("velero", &format!("{FLEET}: f"), RECENT), Some(Level::Blocker));
    }

    #[test]
    fn unread_backups_matter_only_without_a_recent_one() {
        let unread = Unread { reason: "Denied.".to_owned(), fix: String::new() };
        for (status, expected) in [(RECENT, None), (OLD, Some("Backups: Denied."))] {
            let mut fleet = fleet(&of_kogge(SYSTEM_NAMESPACE, "eu-1", status), "");
            fleet.clusters[0].unread.insert(BACKUP, unread.clone());
            assert_eq!(found(&fleet).map(|it| it.message).as_deref(), expected);
        }
        let mut fleet = fleet("", "");
        fleet.hub.as_mut().unwrap().unread.insert(BACKUP, unread);
        assert_eq!(found(&fleet).unwrap().message, "Backups: Denied.");
    }
}
