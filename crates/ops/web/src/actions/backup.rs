//! Backs up to a location, and restores a backup into its source.

use kogge_api::kind;
use kogge_backup::{Backup, BackupSpec, Restore, RestoreSpec, Source, names};
use kogge_model::{command, shell::Command, well_known::CLUSTER_LABEL};
use maud::{Markup, html};

use super::plan::{Plan, Request, Write};
use crate::{
    data::Visit,
    problem::{Optional as _, Problem, Result},
    ui::form,
};

pub(super) async fn back_up(request: &Request<'_>) -> Result<Plan> {
    let Request { visit, key, time, .. } = request;
    let (fields, included_namespaces) = namespaces(visit);
    let filter = flag(&included_namespaces);
    let spec = BackupSpec {
        storage_location: key.name.clone(),
        included_namespaces,
        ..BackupSpec::default()
    };
    let mut backup = Backup::new(names::stamped("fleet", *time), spec);
    backup.metadata.annotations.insert(names::CLUSTERS.to_owned(), "*".to_owned());
    Ok(Plan {
        fields,
        summary: "The hub saves its objects and those of each cluster, but no data of volumes."
            .to_owned(),
        warnings: lacking_grant(visit, "kogge-backup", "kogge backup grant").await?,
        command: command!("kogge backup create --storage-location {}{}", key.name, filter).into(),
        writes: vec![Write::create(backup.to_value())],
        ..Plan::default()
    })
}

pub(super) async fn restore(request: &Request<'_>) -> Result<Plan> {
    let Request { visit, key, object, time, .. } = request;
    let backup = Backup::from_value(object).map_err(|it| Problem::invalid(it.to_string()))?;
    let (fields, included_namespaces) = namespaces(visit);
    let command: String =
        command!("kogge restore {}{}", key.name, flag(&included_namespaces)).into();
    let source = backup.source();
    let phase = backup.status.phase;
    if !phase.is_restorable() {
        return Ok(Plan::nothing(
            Markup::default(),
            format!("The backup is {phase}, so it cannot be restored."),
        ));
    } else if backup.is_of_volumes() {
        let reason = "The backup has data of volumes. Restore it with the command, which asks before it replaces a PVC.";
        return Ok(Plan { command, ..Plan::nothing(Markup::default(), reason) });
    } else if backup.is_foreign() || backup.is_from_velero() {
        let reason = "The backup is from another installation. Restore it with the command, and --cluster or --into-hub.";
        return Ok(Plan { command, ..Plan::nothing(Markup::default(), reason) });
    }
    let spec = RestoreSpec {
        backup_name: key.name.clone(),
        included_namespaces,
        ..RestoreSpec::default()
    };
    let mut restore = Restore::new(names::stamped(&key.name, *time), spec);
    let (annotation, warnings) = match source {
        Source::Hub => (
            names::TARGET,
            vec![
                "The hub places restored objects on the clusters that its policies select."
                    .to_owned(),
            ],
        ),
        Source::Cluster(_) => (
            CLUSTER_LABEL,
            lacking_grant(visit, "kogge-restore", "kogge backup grant --restore").await?,
        ),
    };
    restore.metadata.annotations.insert(annotation.to_owned(), source.name().to_owned());
    Ok(Plan {
        fields,
        summary: format!(
            "The objects of the backup that are missing in {source} are created. Nothing is changed or deleted. \
             To list them first, run the command with --dry-run."
        ),
        warnings,
        command,
        writes: vec![Write::create(restore.to_value())],
        ..Plan::default()
    })
}

/// Returns the field that limits the namespaces, and its names.
fn namespaces(visit: &Visit) -> (Markup, Vec<String>) {
    let names = visit.param("namespaces").split([',', ' ']).filter(|it| !it.is_empty());
    (
        html! { (form::text(visit, "namespaces", "Only these namespaces")) },
        names.map(str::to_owned).collect(),
    )
}

fn flag(namespaces: &[String]) -> Command {
    if namespaces.is_empty() {
        command!("")
    } else {
        command!(" --include-namespaces {}", namespaces.join(","))
    }
}

/// A warning if the policy is missing that gives the hub its rights on clusters.
async fn lacking_grant(visit: &Visit, policy: &str, command: &str) -> Result<Vec<String>> {
    let is_granted = visit.get(&kind::CLUSTER_POLICY.key("", policy)).await.optional()?.is_some();
    let warning = format!(
        "The hub may lack the rights for this on the clusters. To give them, run: {command}"
    );
    Ok(Vec::from_iter((!is_granted).then_some(warning)))
}
