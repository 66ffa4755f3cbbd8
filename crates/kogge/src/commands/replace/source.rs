//! Chooses the backup for a new cluster, and finds the data that it lacks.

use anyhow::{bail, ensure};
use kogge_api::{
    kind::{BINDING, HELM_RELEASE, KUSTOMIZATION},
    work::ResourceBinding,
};
use kogge_backup::{Backup, BackupSpec, Location, newest_first};
use kogge_model::{ObjectKey, budget, command, glob, object, text::ago, well_known::CLUSTER_LABEL};
use kogge_sync::inventory::Id;

use crate::{
    clock,
    commands::{
        backup::{
            access::hub::{Hub, Kind},
            volumes::EXCLUDED,
        },
        restore::data::Job,
    },
    kinds::readable,
};

pub async fn choose(hub: &Hub, cluster: &str, named: Option<String>) -> anyhow::Result<Backup> {
    let mut all = newest_first(hub.backups("").await?);
    all.retain(|it| {
        it.source().cluster() == Some(cluster) && !it.status.volumes_with_data.is_empty()
    });
    let list = command!("kogge backup list --cluster {}", cluster);
    if named.is_none() {
        refuse_unlisted(hub, cluster, &list.to_string()).await?;
    }
    let backup = match (named, all.iter().find(|it| it.is_good() && is_whole(&it.spec))) {
        (Some(name), _) => hub.backup(&name).await?,
        (None, Some(newest)) => newest.clone(),
        (None, None) if all.is_empty() => bail!(
            "no backup has data of the volumes of {cluster}; to go on without data, run {} and join the new cluster",
            command!("kogge unjoin {} --force", cluster)
        ),
        (None, None) => bail!(
            "no backup of all volumes of {cluster} has completed; choose one with --backup, from: {list}"
        ),
    };
    ensure!(backup.is_of_volumes(), "backup {} has no data of volumes; see: {list}", backup.name());
    let age = backup.started().map(|it| format!(", taken {}", ago(clock::now(), it)));
    eprintln!("The data comes from backup {}{}.", backup.name(), age.unwrap_or_default());
    if let Some(newer) = all.first().filter(|it| it.started() > backup.started()) {
        eprintln!(
            "note: backup {} is newer ({}); to take that one, set --backup",
            newer.name(),
            newer.status.phase
        );
    }
    Ok(backup)
}

/// Fails if the hub lacks some backups of a cluster, since one of them may be the newest.
async fn refuse_unlisted(hub: &Hub, cluster: &str, list: &str) -> anyhow::Result<()> {
    for location in hub.list(Kind::Location, "").await? {
        let status = Location::from_value(&location)?.status;
        ensure!(
            !budget::is_unknown(&status.unlisted_clusters, cluster),
            "location {} has backups of {cluster} that the hub does not list, so the newest listed one \
             may not be the newest; fix the cause that kogge backup location list shows, or choose one with \
             --backup, from: {list}",
            object::name(&location)
        );
    }
    Ok(())
}

/// Whether a backup has all that the Schedule saves. Velero itself excludes some kinds of snapshots.
fn is_whole(spec: &BackupSpec) -> bool {
    spec.filters().iter().all(|it| it.starts_with("excluded"))
        && spec.excluded_namespaces.iter().all(|it| EXCLUDED.contains(&it.as_str()))
}

/// The PVCs and StatefulSets that the hub will create on the cluster, and that the backup does not have.
pub async fn unsaved(job: &Job, excluded: &[String]) -> anyhow::Result<Vec<String>> {
    let bindings: Vec<ResourceBinding> =
        readable(&job.hub.list(&BINDING.resource(), "", "").await?);
    let placed = bindings
        .iter()
        .filter(|binding| binding.spec.clusters.iter().any(|it| it.name == job.name));
    let mut keys: Vec<ObjectKey> = placed.map(|it| it.spec.resource.key()).collect();
    for kind in [KUSTOMIZATION, HELM_RELEASE] {
        for instance in
            job.hub.list(&kind.resource(), "", &format!("{CLUSTER_LABEL}={}", job.name)).await?
        {
            let entries = object::items(&instance, "/status/inventory/entries").iter();
            keys.extend(
                entries.filter_map(|it| Id::parse(object::text(it, "/id"))).map(|it| it.key()),
            );
        }
    }
    keys.retain(|key| {
        matches!((&*key.group, &*key.kind), ("", "PersistentVolumeClaim") | ("apps", "StatefulSet"))
            && !job.is_saved(key)
            && !excluded.iter().any(|it| glob::matches(it, &key.namespace))
    });
    Ok(keys.iter().map(ToString::to_string).collect())
}
