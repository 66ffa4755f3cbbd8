//! The password of Velero's repositories. It cannot be changed, so a known one always stays.

use std::path::Path;

use anyhow::{Context as _, ensure};
use kogge_api::kind::HELM_RELEASE;
use kogge_backup::Backup;
use kogge_model::{Resource, object, well_known::SYSTEM_NAMESPACE};
use uuid::Uuid;

use super::add_on::{NAME, PASSWORD};
use crate::{commands::backup::access::hub::Hub, kinds};

/// The password of the hub or of the file. Fails if they differ.
pub async fn find(hub: &Hub, file: &Path) -> anyhow::Result<Option<String>> {
    let secret = kinds::find(&hub.client, &Resource::secrets(), SYSTEM_NAMESPACE, NAME).await?;
    let stored = secret.and_then(|it| String::from_utf8(object::secret_data(&it, PASSWORD)?).ok());
    if !file.exists() {
        return Ok(stored);
    }
    let path = file.display();
    let text = kogge_files::read_text(file).with_context(|| format!("could not read {path}"))?;
    let password = text.trim();
    ensure!(!password.is_empty(), "--password-file {path} is empty");
    ensure!(
        stored.is_none_or(|it| it == password),
        "--password-file {path} has another password than the hub, and the existing backups need that one; \
         name a new file to get it"
    );
    Ok(Some(password.to_owned()))
}

/// Writes a missing file, with the `known` password or a new one. The hub must have listed the bucket.
pub async fn keep(hub: &Hub, file: &Path, known: Option<String>) -> anyhow::Result<String> {
    let path = file.display();
    ensure!(
        known.is_some() || !is_in_use(hub).await?,
        "Velero has run before, but the hub lacks its password and {path} does not exist; name the file of the \
         first run, or fill it from the Secret velero-repo-credentials of a cluster"
    );
    let password = known.unwrap_or_else(|| Uuid::new_v4().simple().to_string());
    if !file.exists() {
        kogge_files::create(file, format!("{password}\n").as_bytes())
            .with_context(|| format!("could not create {path}"))?;
        eprintln!(
            "The password is in {path}. Keep a copy away from the hub: nobody can restore without it."
        );
    }
    Ok(password)
}

async fn is_in_use(hub: &Hub) -> anyhow::Result<bool> {
    let release =
        kinds::find(&hub.client, &HELM_RELEASE.resource(), SYSTEM_NAMESPACE, NAME).await?;
    Ok(release.is_some() || hub.backups("").await?.iter().any(Backup::is_of_volumes))
}
