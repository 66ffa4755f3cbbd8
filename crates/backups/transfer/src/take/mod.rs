//! Takes a backup: discovery, the lists, and Velero's files.

mod collect;
mod options;

use jiff::Timestamp;
use kogge_backup::{
    Backup, BackupPhase, BackupProgress, BackupSelection, BackupSpec, Problem, Report, names,
};
use kogge_bucket::{File, Location, Writer};
use kogge_client::Client;

use self::collect::Collection;
pub use self::options::{Filter, Take, Taken};
use crate::{
    api::{
        Api,
        discovery::{BrokenApi, Discovery, resource},
    },
    error::Error,
    log::Log,
    thread::off_runtime,
};

const DISCOVERY_FAILED: &str = "DiscoveryFailed";

/// Saves the objects that a Backup selects.
///
/// A list that fails or is denied makes the backup PartiallyFailed. After an error the location has
/// no complete backup, and its files are removed as far as the location allows.
pub async fn take(client: &Client, location: &Location, take: Take) -> Result<Taken, Error> {
    let api = Api::new(client, take.limits);
    let location = location.clone();
    off_runtime(async move {
        let mut backup = take.backup.clone();
        let start = *backup.status.start_timestamp.get_or_insert_with(take.now);
        let mut writer = location.write(backup.name(), start).await?;
        match fill(&api, &take, backup, &mut writer).await {
            Ok(taken) => {
                let marker = writer.finish(taken.backup.to_value()).await?;
                Ok(Taken { backup: Backup::from_value(&marker)?, ..taken })
            }
            Err(error) => {
                writer.abort().await;
                Err(error)
            }
        }
    })
    .await
}

/// Writes all files but `velero-backup.json`, and returns the content of that one.
async fn fill(
    api: &Api,
    take: &Take,
    mut backup: Backup,
    writer: &mut Writer,
) -> Result<Taken, Error> {
    let mut log = Log::new("backup", backup.name(), take.now);
    log.info(format_args!("Backing up {}", backup.source()));
    let discovery = Discovery::read(api).await?;
    annotate_version(api, &mut backup).await?;
    let mut resources = discovery.preferred();
    resources.retain(|it| take.filter.resource(&resource(it)));
    let selection = BackupSelection::new(&backup.spec, &backup.source(), &resources)?;

    let mut collection = Collection::new(api, take, selection, writer, &mut log);
    collection.run().await?;
    let Collection { mut report, denials, volumes_without_data, .. } = collection;
    backup.status.volumes_without_data = volumes_without_data;
    if let Some(reason) = denials.first.filter(|_| writer.count() == 0) {
        return Err(Error::Denied { reason });
    }
    discovery.broken.iter().for_each(|it| report_broken(&mut report, &backup.spec, it));

    let results = report.results();
    log.results(&results);
    log.info(format_args!("Backed up a total of {} items", writer.count()));
    writer.put(File::Log, log.bytes()).await?;
    writer.put(File::Results, &serde_json::to_vec(&results).expect("strings serialise")).await?;
    for (file, content) in &take.extra_files {
        writer.put(*file, content).await?;
    }
    set_status(&mut backup, &report, writer.count() as u64, (take.now)());
    let [errors, warnings] =
        [results.errors, results.warnings].map(|it| it.iter().cloned().collect());
    Ok(Taken { backup, errors, warnings, denied: denials.count })
}

/// Records the Kubernetes version of the source, if the server reveals it.
async fn annotate_version(api: &Api, backup: &mut Backup) -> Result<(), Error> {
    let version = api.json("/version").await?.unwrap_or_default();
    for (annotation, field) in [
        (names::SOURCE_VERSION, "gitVersion"),
        (names::SOURCE_MAJOR, "major"),
        (names::SOURCE_MINOR, "minor"),
    ] {
        if let Some(value) = version[field].as_str() {
            backup.metadata.annotations.insert(annotation.into(), value.into());
        }
    }
    Ok(())
}

fn report_broken(report: &mut Report, spec: &BackupSpec, broken: &BrokenApi) {
    let BrokenApi { group, version, cause } = broken;
    let message = format!("could not discover the resources of {group}/{version}: {cause}");
    let problem = Problem::new(DISCOVERY_FAILED, message);
    if may_have_selected_objects(spec, group) {
        report.fail(None, problem);
    } else {
        report.warn(None, problem);
    }
}

/// Whether the backup may lack objects because the resources of a group are unknown. The APIs for
/// metrics store no objects.
fn may_have_selected_objects(spec: &BackupSpec, group: &str) -> bool {
    let included = &spec.included_resources;
    let fits = |name: &String| name.contains('*') || name.ends_with(&format!(".{group}"));
    !group.ends_with("metrics.k8s.io") && (included.is_empty() || included.iter().any(fits))
}

fn set_status(backup: &mut Backup, report: &Report, saved: u64, now: Timestamp) {
    let status = &mut backup.status;
    status.errors = report.errors();
    status.warnings = report.warnings();
    status.phase =
        if status.errors == 0 { BackupPhase::Completed } else { BackupPhase::PartiallyFailed };
    status.version = 1;
    names::FORMAT_VERSION.clone_into(&mut status.format_version);
    let total_items = saved + report.counts.failed;
    status.progress = Some(BackupProgress { total_items, items_backed_up: saved });
    status.completion_timestamp = Some(now);
    let expiration = status.start_timestamp.unwrap_or(now).checked_add(backup.spec.ttl());
    status.expiration = status.expiration.or(expiration.ok());
}
