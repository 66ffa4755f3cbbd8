//! Selects the backup from which a hub is restored. Pure.

use std::{cmp::Reverse, collections::BTreeMap};

use anyhow::{anyhow, bail};
use kogge_backup::{Backup, BackupPhase, Source};
use kogge_backup_controllers::SavedHub;
use kogge_model::terminal::printable;
use uuid::Uuid;

#[derive(Debug)]
pub struct Chosen {
    pub backup: Backup,
    pub saved: SavedHub,
    /// A line for each newer backup of the hub, with the reason why it is not used.
    pub skipped: Vec<String>,
}

/// Accepts the backup that the user named, if a hub took it of all its objects.
pub fn named(backup: Backup) -> anyhow::Result<Chosen> {
    let name = backup.name();
    if let Source::Cluster(cluster) = backup.source() {
        let hint = backup.parent().map(|it| format!("; the hub's objects are in {it}"));
        let message = format!("backup {name} is of cluster {cluster}{}", hint.unwrap_or_default());
        bail!("{}", printable(&message));
    }
    let Some(saved) = saved_hub(&backup) else {
        bail!("backup {name} is not the backup of a hub; restore it without --data-dir");
    };
    if let Some(reason) = filtered(&backup) {
        bail!("backup {name} {reason}; restore it into a running hub, without --data-dir");
    }
    Ok(Chosen { backup, saved, skipped: Vec::new() })
}

/// Selects the newest backup that has all objects of the hub `id`, or of the only hub.
pub fn newest(backups: Vec<Backup>, id: Option<&str>) -> anyhow::Result<Chosen> {
    let described = backups.into_iter().filter_map(|it| Some((saved_hub(&it)?, it)));
    let mut found: Vec<_> = described.filter(|it| id.is_none_or(|id| it.0.id == id)).collect();
    found.sort_by_key(|(saved, backup)| Reverse((backup.started(), saved.revision)));
    refuse_several_hubs(&found)?;
    let mut skipped = Vec::new();
    for (saved, backup) in found {
        let phase = backup.status.phase;
        let failed = (phase != BackupPhase::Completed).then(|| format!("is {phase}"));
        match filtered(&backup).or(failed) {
            Some(reason) => skipped.push(format!("{} {reason}", backup.name())),
            None => return Ok(Chosen { backup, saved, skipped }),
        }
    }
    let hub = id.map_or_else(|| "a hub".to_owned(), |id| format!("hub {id}"));
    Err(match skipped.first() {
        Some(newest) => anyhow!("the location has no complete backup of {hub}: backup {newest}"),
        None => anyhow!("the location has no backup of {hub}"),
    })
}

/// The newest backup may be that of an empty hub which somebody started after the loss.
fn refuse_several_hubs(newest_first: &[(SavedHub, Backup)]) -> anyhow::Result<()> {
    let mut hubs = BTreeMap::new();
    for (saved, backup) in newest_first {
        let line = || format!("{} ({} objects of hub {})", backup.name(), saved.objects, saved.id);
        hubs.entry(&saved.id).or_insert_with(line);
    }
    if hubs.len() > 1 {
        bail!(
            "the location has backups of several hubs; name the backup to restore. The newest of \
             each hub: {}",
            hubs.into_values().collect::<Vec<_>>().join(", ")
        );
    }
    Ok(())
}

fn saved_hub(backup: &Backup) -> Option<SavedHub> {
    let saved: SavedHub = serde_json::from_str(backup.annotation(SavedHub::ANNOTATION)?).ok()?;
    // A user may have copied the annotation to another Backup.
    let is_of_hub = backup.source() == Source::Hub && !backup.is_from_velero();
    (is_of_hub && Uuid::parse_str(&saved.id).is_ok()).then_some(saved)
}

fn filtered(backup: &Backup) -> Option<String> {
    let fields = backup.spec.filters().join(", ");
    (!fields.is_empty()).then(|| format!("has only a part of the hub's objects ({fields})"))
}

#[cfg(test)]
mod tests {
    use jiff::Timestamp;
    use kogge_backup::BackupSpec;
    use kogge_model::well_known;

    use super::*;

    fn backup(name: &str, hub: u128, second: i64) -> Backup {
        let mut backup = Backup::new(name, BackupSpec::default());
        backup.status.phase = BackupPhase::Completed;
        backup.status.start_timestamp = Timestamp::from_second(second).ok();
        let saved = SavedHub { id: Uuid::from_u128(hub).to_string(), ..SavedHub::default() };
        let saved = serde_json::to_string(&saved).unwrap();
        backup.metadata.annotations.insert(SavedHub::ANNOTATION.into(), saved);
        backup
    }

    fn of_shop(mut backup: Backup) -> Backup {
        backup.spec.included_namespaces = vec!["shop".into()];
        backup
    }

    #[track_caller]
    fn check_refused(chosen: anyhow::Result<Chosen>, want: &str) {
        let error = chosen.unwrap_err().to_string();
        assert!(error.contains(want), "{error}");
    }

    #[test]
    fn newest_backup_with_all_objects_is_chosen() {
        let mut failed = backup("failed", 1, 3);
        failed.status.phase = BackupPhase::PartiallyFailed;
        let mut part = backup("z.eu", 1, 9);
        part.metadata.annotations.insert(well_known::CLUSTER_LABEL.into(), "eu".into());
        let all = [backup("z", 1, 1), backup("a", 1, 2), failed, of_shop(backup("shop", 1, 4))];
        let chosen = newest([&all[..], &[part]].concat(), None).unwrap();
        assert_eq!(chosen.backup.name(), "a");
        let shop = "shop has only a part of the hub's objects (includedNamespaces)";
        assert_eq!(chosen.skipped, [shop, "failed is PartiallyFailed"]);
        check_refused(newest(all[2..].to_vec(), None), shop);
        check_refused(newest(Vec::new(), None), "has no backup of a hub");
    }

    #[test]
    fn several_hubs_need_a_name_or_an_identity() {
        let all = vec![backup("older", 1, 1), backup("lost", 1, 2), backup("empty", 2, 3)];
        check_refused(newest(all.clone(), None), "each hub: lost (0 objects of hub");
        let id = Uuid::from_u128(1).to_string();
        assert_eq!(newest(all, Some(&id)).unwrap().backup.name(), "lost");
    }

    #[test]
    fn named_backup_must_have_a_whole_hub() {
        let whole = backup("nightly", 1, 1);
        assert!(named(whole.clone()).is_ok());
        check_refused(named(whole.for_cluster("eu")), "the hub's objects are in nightly");
        check_refused(named(of_shop(whole)), "(includedNamespaces); restore it into a running");
        check_refused(named(Backup::new("velero", BackupSpec::default())), "not the backup of");
    }
}
