//! `kogge restore --data-dir`: writes the data directory of a lost hub from its backup.
//!
//! No hub runs meanwhile. `choose` selects the backup, `entries` turns its objects into entries of
//! a store, `staging` writes the directory as a whole, and `report` prints the next commands.

mod choose;
mod entries;
mod report;
mod staging;

use std::{
    io::Write,
    path::{Path, PathBuf},
};

use anyhow::{Context as _, bail, ensure};
use kogge_backup::Backup;
use kogge_backup_controllers::SavedHub;
use kogge_bucket::{File, Limits, Stored};
use kogge_engine::recovery::Recovering;
use kogge_model::terminal::printable;

use self::{
    choose::Chosen,
    entries::Totals,
    report::{IdentitySource, Report},
    staging::Staging,
};
use crate::{
    clock,
    commands::{
        backup::access::{Catalog, FromArgs, KeyArgs, store},
        hub::EncryptionArgs,
    },
    hub_identity::HubIdentity,
};

/// The id of `--data-dir`.
pub const DATA_DIR: &str = "data_dir";

const HEADING: &str = "Replace a lost hub";

/// The arguments of `kogge restore` that apply only to a running server. Each flag here conflicts
/// with them, since clap does not require `--data-dir` beside an argument that conflicts with it.
const OTHERS: [&str; 10] = [
    "cluster",
    "context",
    "existing_resource_policy",
    "filters",
    "import_rights",
    "into_hub",
    "kubeconfig",
    "namespace_mappings",
    "output",
    "preserve_nodeports",
];

#[derive(Debug, clap::Args)]
#[group(skip)]
pub struct Args {
    /// Write the hub's identity and store to this directory, for `kogge hub --data-dir`
    ///
    /// No hub may exist there. Without a name, the newest complete backup of the hub is restored.
    /// The hub places, moves and deletes nothing until you run `kogge recovery end`.
    #[arg(long, value_name = "DIR", requires = store::URL, help_heading = HEADING)]
    #[arg(conflicts_with_all = OTHERS)]
    data_dir: Option<PathBuf>,
    /// File from `kogge identity export` [default: the identity in an encrypted backup]
    #[arg(long, value_name = "FILE", requires = DATA_DIR, help_heading = HEADING)]
    #[arg(conflicts_with_all = OTHERS)]
    identity: Option<PathBuf>,
    /// Give the hub new keys. Its kubeconfigs, its tokens and the agents that dial it stop working
    #[arg(long, requires = DATA_DIR, conflicts_with = "identity", help_heading = HEADING)]
    #[arg(conflicts_with_all = OTHERS)]
    new_identity: bool,
    /// File with the keys for Secrets in the store, if `kogge hub` is started with this flag
    #[arg(long, value_name = "FILE", requires = DATA_DIR, help_heading = HEADING)]
    #[arg(conflicts_with_all = OTHERS)]
    encryption_provider_config: Option<PathBuf>,
}

/// The arguments that this command shares with other restores.
pub struct Request<'a> {
    pub backup: Option<&'a str>,
    pub from: &'a FromArgs,
    pub key: &'a KeyArgs,
    pub dry_run: bool,
}

impl Args {
    pub fn is_requested(&self) -> bool {
        self.data_dir.is_some()
    }
}

pub async fn run(args: &Args, request: &Request<'_>, out: &mut dyn Write) -> anyhow::Result<()> {
    let dir = args.data_dir.as_deref().context("--data-dir is missing")?;
    staging::refuse_hub(dir)?;
    let location = request.from.location()?.context("--from is missing")?;
    let catalog = Catalog::Store(location);
    let exported = args.identity.as_deref().map(HubIdentity::from_file).transpose()?;
    let Chosen { backup, saved, skipped } = match request.backup {
        Some(name) => choose::named(catalog.get(name).await?)?,
        None => choose::newest(catalog.all().await?, exported.as_ref().map(HubIdentity::id))?,
    };
    let stored = catalog.open(&backup, catalog.keys(&backup, request.key).await?).await?;
    let (identity, source) = identity(args, exported, &stored, &saved).await?;
    let encryption = EncryptionArgs::with_file(args.encryption_provider_config.clone());
    let hub_flags = hub_flags(&saved, &encryption)?;
    let totals = if request.dry_run {
        encryption.check(dir)?;
        entries::read(&stored.objects(&Limits::default()).await?, |_, _| Ok(()))?
    } else {
        let hub = NewHub { backup: &backup, saved: &saved, identity: identity.as_ref() };
        hub.write(dir, &stored, &encryption).await?
    };
    let report = Report {
        // A damaged backup of a cluster must not hide that the hub is restored.
        parts: catalog.with_parts(backup.name()).await.map(parts_of).unwrap_or_default(),
        backup,
        saved,
        skipped,
        totals,
        identity: source,
        dir: dir.to_owned(),
        hub_flags,
        source_flags: request.from.flags(request.key),
        dry_run: request.dry_run,
    };
    Ok(out.write_all(report.text(clock::now()).as_bytes())?)
}

/// Returns the identity for the new hub. `None` lets the hub create new keys.
async fn identity(
    args: &Args,
    exported: Option<HubIdentity>,
    stored: &Stored,
    saved: &SavedHub,
) -> anyhow::Result<(Option<HubIdentity>, IdentitySource)> {
    let name = stored.name();
    let (identity, source) = match exported {
        _ if args.new_identity => return Ok((None, IdentitySource::New)),
        Some(identity) => (identity, IdentitySource::File),
        None => {
            let Some(bytes) = stored.read(File::Identity).await? else {
                bail!("{}", report::identity_is_missing(name));
            };
            let identity = HubIdentity::parse(&bytes, &format!("the identity in backup {name}"))?;
            (identity, IdentitySource::Backup)
        }
    };
    ensure!(
        identity.id() == saved.id,
        "backup {name} is of hub {}, but the identity belongs to hub {}",
        saved.id,
        identity.id()
    );
    Ok((Some(identity), source))
}

/// Returns the flags for the new hub. The user's key file replaces that of the lost hub.
fn hub_flags(saved: &SavedHub, encryption: &EncryptionArgs) -> anyhow::Result<Vec<String>> {
    let (old, others): (Vec<_>, Vec<_>) =
        saved.flags.iter().cloned().partition(|it| it.starts_with(EncryptionArgs::FLAG));
    if let (Some(old), None) = (old.first(), encryption.flag()) {
        bail!(
            "the hub was started with {}; pass that flag here too, so that it can read the restored \
             store. The flag's file may have new keys",
            printable(old)
        );
    }
    Ok(others.into_iter().chain(encryption.flag()).collect())
}

/// Returns the clusters that have a part in a fleet backup.
fn parts_of(backups: Vec<Backup>) -> Vec<String> {
    let complete = backups.into_iter().filter(|it| it.status.phase.is_restorable());
    complete.filter_map(|it| it.source().cluster().map(str::to_owned)).collect()
}

struct NewHub<'a> {
    backup: &'a Backup,
    saved: &'a SavedHub,
    identity: Option<&'a HubIdentity>,
}

impl NewHub<'_> {
    async fn write(
        &self,
        dir: &Path,
        stored: &Stored,
        encryption: &EncryptionArgs,
    ) -> anyhow::Result<Totals> {
        let staging = Staging::begin(dir)?;
        let now = clock::now();
        let id = self.saved.id.parse().context("the id of the backup's hub is not a UUID")?;
        let first = crate::hub_identity::first_revision(self.saved.revision, now)?;
        let mut store = staging.create_hub(id, self.identity, encryption, first)?;
        // The disk of the store has space for the objects, and /tmp may have none.
        let limits = Limits { spool_dir: Some(staging.path().to_owned()), ..Limits::default() };
        let objects = stored.objects(&limits).await?;
        let totals = entries::read(&objects, |key, value| Ok(store.add(key.into(), value)?))?;
        store.finish()?;
        let why = format!("the hub was restored from backup {}", self.backup.name());
        staging.finish(&Recovering { since: now, why, epoch: 0 })?;
        Ok(totals)
    }
}
