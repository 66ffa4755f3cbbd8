//! `kogge backup delete`: asks the hub to delete backups, and waits for that.

use std::io::Write;

use anyhow::{Context as _, ensure};
use kogge_api::velero::API_VERSION;
use kogge_backup::names;
use kogge_model::{json::strings, object, well_known::SYSTEM_NAMESPACE};
use serde_json::json;

use super::access::hub::{Hub, Kind};
use crate::{
    commands::{
        each::each,
        follow::{refuse_in_recovery, until_done},
    },
    kubeconfig::Target,
};

/// Delete backups and their files for good
///
/// The parts of a fleet backup are deleted with it. Restored objects stay.
#[derive(Debug, clap::Args)]
pub struct Args {
    /// Names of the backups
    #[arg(required = true, value_name = "NAME", value_parser = super::name)]
    names: Vec<String>,
    /// Check the request, but change nothing
    #[arg(long)]
    dry_run: bool,
}

pub async fn run(args: &Args, target: &Target, out: &mut dyn Write) -> anyhow::Result<()> {
    let hub = Hub::connect(target).await?;
    // A mistyped name stops the command before it deletes anything.
    for name in &args.names {
        hub.backup(name).await?;
    }
    refuse_in_recovery(&hub.client).await?;
    each(args.names.iter().map(String::as_str), async |name| {
        if args.dry_run {
            return Ok(writeln!(out, "Backup {name} would be deleted.")?);
        }
        delete(&hub, name).await.with_context(|| format!("could not delete backup {name}"))?;
        Ok(writeln!(out, "Backup {name} is deleted.")?)
    })
    .await
}

async fn delete(hub: &Hub, name: &str) -> anyhow::Result<()> {
    let request = json!({"apiVersion": API_VERSION, "kind": "DeleteBackupRequest",
        "metadata": {"generateName": format!("{name}-"), "namespace": SYSTEM_NAMESPACE,
            "labels": {names::BACKUP_NAME_LABEL: names::label_value(name)}},
        "spec": {"backupName": name}});
    let request = hub.create(Kind::DeleteRequest, &request).await?;
    until_done(async || {
        let request = hub.get(Kind::DeleteRequest, object::name(&request)).await?;
        // The parts may go after their backup. The hub keeps the request until all are gone.
        let is_open = request.as_ref().is_some_and(|it| it["status"]["phase"] != "Processed");
        let request = request.unwrap_or_default();
        let errors = strings(&request["status"]["errors"]);
        // An earlier name of the command may have taken this part along.
        let is_gone = errors == [format!("backup {name:?} not found")];
        ensure!(errors.is_empty() || is_gone, "{}", errors.join("; "));
        Ok((!is_open && hub.get(Kind::Backup, name).await?.is_none()).then_some(()))
    })
    .await
}
