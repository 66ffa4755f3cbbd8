//! `kogge backup volumes`: installs Velero as an add-on, and lets the hub list its backups.

mod add_on;

use std::{io::Write, path::PathBuf, time::Duration};

use anyhow::{Context as _, bail, ensure};
use kogge_api::{
    condition::{READY, STALLED},
    kind::HELM_RELEASE,
    velero::PREFIX_PER_CLUSTER,
};
use kogge_client::{Apply, Client};
use kogge_model::{
    ObjectKey, Resource, command, duration::parse_flag, object, well_known::SYSTEM_NAMESPACE, yaml,
};
use serde_json::{Value, json};
use uuid::Uuid;

use self::add_on::{AddOn, PASSWORD};
pub use self::add_on::{NAME as ADD_ON, NAMESPACE};
use super::{
    access::{
        hub::{Hub, Kind},
        store,
    },
    location, schedule,
};
use crate::{
    commands::follow::{await_end, interruptible},
    kinds::find,
    kubeconfig::Target,
    selection,
};

const APPLY: Apply<'_> = Apply { manager: "kogge-backup", force: true, dry_run: false };

/// The name of the hub's location for these backups.
const LOCATION: &str = "volumes";

/// Back up the data of volumes: install Velero on clusters, with a schedule
///
/// Each cluster gets its own folder in the bucket. The hub lists these backups beside its own, and `kogge
/// restore` and `kogge replace` bring the data back. Run the command again to replace all settings.
#[derive(Debug, clap::Args)]
pub struct Args {
    /// Place for the data, as s3://BUCKET/PREFIX
    #[arg(id = store::URL, value_name = "URL")]
    url: String,
    /// File with the password that encrypts the data. A missing file is created. Keep it away from the hub
    #[arg(long, value_name = "FILE", required_unless_present = "dry_run")]
    password_file: Option<PathBuf>,
    /// Clusters, as a,b or 'eu-*' or region=eu. A single LABEL=VALUE includes future ones [default: all,
    /// also future ones]
    #[arg(long, alias = "clusters", value_name = "NAMES", value_delimiter = ',', value_parser = selection::term)]
    cluster: Vec<String>,
    /// Cron expression in UTC, or @daily or "@every 6h"
    #[arg(long, value_name = "CRON", default_value = "0 3 * * *", value_parser = schedule::plain_cron)]
    schedule: String,
    /// Time after which Velero deletes a backup
    #[arg(long, value_name = "TIME", default_value = "30d", value_parser = parse_flag)]
    ttl: Duration,
    /// Further values for Velero's chart, such as a mirror of its images or a role for its ServiceAccount
    #[arg(long, value_name = "FILE")]
    values: Option<PathBuf>,
    /// Helm repository with Velero's chart
    #[arg(long, value_name = "URL", default_value = add_on::CHARTS)]
    chart_repository: String,
    /// Fail if Velero does not run on all clusters after this time
    #[arg(long, value_name = "DURATION", default_value = "10m", value_parser = parse_flag)]
    timeout: Duration,
    /// Print the objects without their Secrets, and change nothing
    #[arg(long)]
    dry_run: bool,
    #[command(flatten)]
    store: store::Args,
}

pub async fn run(args: &Args, target: &Target, out: &mut dyn Write) -> anyhow::Result<()> {
    ensure!(
        args.url.starts_with("s3://"),
        "clusters cannot write to a directory; the URL must be s3://BUCKET/PREFIX"
    );
    let storage = args.store.spec(&args.url)?;
    let credentials = args.store.credentials()?;
    let hub = Hub::connect(target).await?;
    let add_on = AddOn {
        storage: &storage,
        has_credentials: credentials.is_some(),
        affinity: affinity(&hub.client, &args.cluster).await?,
        cron: &args.schedule,
        ttl: args.ttl,
        charts: &args.chart_repository,
        values: args.values()?,
    };
    let mut listed = location::Settings::from(args.store.clone()).objects(LOCATION, &args.url)?;
    listed.location["metadata"]["annotations"][PREFIX_PER_CLUSTER] = "true".into();
    listed.location["spec"]["accessMode"] = "ReadOnly".into();
    let old = earlier_location(&hub, &storage).await?;
    let objects = add_on.objects();
    let Some(file) = args.password_file.as_ref().filter(|_| !args.dry_run) else {
        let documents: Vec<String> =
            objects.iter().chain([&listed.location]).map(yaml::to_string).collect();
        return Ok(out.write_all(documents.join("---\n").as_bytes())?);
    };
    let secret = add_on::secret(&password(&hub.client, file).await?, credentials.as_deref());
    location::write(&hub, &listed, old.as_ref()).await?;
    for object in [&secret].into_iter().chain(&objects) {
        let key = ObjectKey::of(object);
        let resource = hub.client.resource(object::text(object, "/apiVersion"), &key.kind).await?;
        let written = hub.client.apply(&resource, object, APPLY).await;
        written.with_context(|| {
            format!("could not write {key}, so Velero does not get these settings")
        })?;
    }
    let why = command!("kogge why helmrelease/{} -n {}", ADD_ON, SYSTEM_NAMESPACE);
    let installed = await_end(args.timeout, async || pending(&hub.client).await);
    interruptible("the command was interrupted", installed).await.with_context(|| {
        format!("Velero does not run on all clusters yet; the hub goes on, see: {why}")
    })?;
    let next = schedule::next_run(&args.schedule)?;
    Ok(writeln!(
        out,
        "Velero runs on the clusters, and takes its next backup at {next}.\nTo see its backups: kogge backup list"
    )?)
}

impl Args {
    fn values(&self) -> anyhow::Result<Value> {
        let Some(file) = &self.values else { return Ok(json!({})) };
        let failed = || format!("could not read --values {}", file.display());
        let text = kogge_files::read_text(file).with_context(failed)?;
        match &yaml::documents(&text, yaml::Reading::Kubectl).with_context(failed)?[..] {
            [] => Ok(json!({})),
            [only] if only.value.is_object() => Ok(only.value.clone()),
            _ => bail!("{}: it must have one map", failed()),
        }
    }
}

async fn affinity(hub: &Client, terms: &[String]) -> anyhow::Result<Value> {
    if terms.is_empty() {
        ensure!(
            !selection::cluster_names(hub).await?.is_empty(),
            "the fleet has no cluster; join one first"
        );
        return Ok(json!({}));
    }
    let clusters = selection::select(hub, terms).await?;
    if let [only] = terms
        && let Some((key, value)) = only.split_once('=')
        && clusters.iter().all(|it| it.metadata.labels.get(key).is_some_and(|own| own == value))
    {
        return Ok(json!({"labelSelector": {"matchLabels": {key: value}}}));
    }
    Ok(json!({"clusterNames": clusters.iter().map(|it| &it.metadata.name).collect::<Vec<_>>()}))
}

/// Returns the location of an earlier run. Fails if another location is in the way.
async fn earlier_location(hub: &Hub, storage: &Value) -> anyhow::Result<Option<Value>> {
    let all = hub.list(Kind::Location, "").await?;
    let (mut old, others): (Vec<_>, Vec<_>) =
        all.into_iter().partition(|it| object::name(it) == LOCATION);
    ensure!(
        !old.iter().any(location::is_for_objects),
        "the hub has a location {LOCATION} for other backups; add that one again under another name, and delete it"
    );
    let mut of_cluster = storage.clone();
    of_cluster["objectStorage"]["prefix"] = add_on::prefix(storage, "CLUSTER").into();
    for spec in [storage, &of_cluster] {
        location::refuse_nested(spec, &others)?;
    }
    Ok(old.pop())
}

/// Velero cannot change the password of a repository, so the hub's password always stays.
async fn password(hub: &Client, file: &std::path::Path) -> anyhow::Result<String> {
    let secret = find(hub, &Resource::secrets(), SYSTEM_NAMESPACE, ADD_ON).await?;
    let stored = secret.and_then(|it| String::from_utf8(object::secret_data(&it, PASSWORD)?).ok());
    let path = file.display();
    if !file.exists() {
        let password = stored.unwrap_or_else(|| Uuid::new_v4().simple().to_string());
        kogge_files::create(file, format!("{password}\n").as_bytes())
            .with_context(|| format!("could not create {path}"))?;
        eprintln!(
            "The password is in {path}. Keep a copy away from the hub: nobody can restore without it."
        );
        return Ok(password);
    }
    let text = kogge_files::read_text(file).with_context(|| format!("could not read {path}"))?;
    let password = text.trim();
    ensure!(!password.is_empty(), "--password-file {path} is empty");
    ensure!(
        stored.is_none_or(|it| it == password),
        "--password-file {path} has another password than the hub, and the existing backups need that one; \
         name a new file to get it"
    );
    Ok(password.to_owned())
}

/// The state of the add-on, unless it is ready.
async fn pending(hub: &Client) -> anyhow::Result<Option<String>> {
    let release = hub.get(&HELM_RELEASE.resource(), SYSTEM_NAMESPACE, ADD_ON).await?;
    let is_current = release["status"]["observedGeneration"] == release["metadata"]["generation"];
    let Some(ready) = object::condition(&release, READY).filter(|_| is_current) else {
        return Ok(Some("the hub has not read the release yet".to_owned()));
    };
    let message = object::text(ready, "/message");
    ensure!(!object::is_true(&release, STALLED), "{message}");
    Ok((ready["status"] != "True").then(|| message.to_owned()))
}
