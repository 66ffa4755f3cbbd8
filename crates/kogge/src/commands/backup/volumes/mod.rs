//! `kogge backup volumes`: installs Velero as an add-on, and lets the hub list its backups.

mod add_on;
mod arrival;
mod host_paths;
mod keys;
mod openshift;
mod password;

use std::{io::Write, path::PathBuf, time::Duration};

use anyhow::{Context as _, bail, ensure};
use kogge_api::{
    fleet::Cluster,
    velero::{PREFIX_PER_CLUSTER, READ_ONLY_MODE},
};
use kogge_backup::data::keys::CREDENTIALS;
use kogge_client::{Apply, Client};
use kogge_model::{
    ObjectKey, command, duration::parse_flag, object, well_known::SYSTEM_NAMESPACE, yaml,
};
use serde_json::{Value, json};

pub use self::add_on::{EXCLUDED, NAME as ADD_ON, NAMESPACE};
use self::{add_on::AddOn, keys::Keys};
use super::{
    access::{
        hub::{Hub, Kind},
        store,
    },
    location, schedule,
};
use crate::{
    commands::follow::{await_end, interruptible},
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
///
/// The admin of a cluster can read its key. So give each cluster a key for only its own folder, with
/// --cluster-credentials. Otherwise all clusters get --credentials-file.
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
    /// Directory with a file of credentials for each cluster, named like the cluster. --credentials-file
    /// then stays on the hub, which only reads
    #[arg(long, value_name = "DIR")]
    cluster_credentials: Option<PathBuf>,
    /// Give clusters a key with which their admins can read, change and delete the hub's own backups
    #[arg(long)]
    accept_shared_key: bool,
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
    require_s3(&args.url)?;
    let storage = args.store.spec(&args.url)?;
    let hub = Hub::connect(target).await?;
    let all = ["*".to_owned()];
    let clusters =
        selection::select(&hub.client, if args.cluster.is_empty() { &all } else { &args.cluster })
            .await?;
    let clusters = selection::managed(clusters, &args.cluster)?;
    let keys = args.keys(&hub, &storage, &clusters).await?;
    let has_key_per_cluster = matches!(keys, Keys::ByCluster(_));
    let add_on = AddOn {
        storage: &storage,
        has_credentials: has_key_per_cluster || keys.shared().is_some(),
        has_key_per_cluster,
        affinity: affinity(&clusters, &args.cluster),
        cron: &args.schedule,
        ttl: args.ttl,
        charts: &args.chart_repository,
        values: args.values()?,
    };
    let mut listed = location::Settings::from(args.store.clone()).objects(LOCATION, &args.url)?;
    listed.location["metadata"]["annotations"][PREFIX_PER_CLUSTER] = "true".into();
    listed.location["spec"]["accessMode"] = READ_ONLY_MODE.into();
    let old = earlier_location(&hub, &storage).await?;
    let overrides = openshift::overrides(&add_on, &clusters);
    // The release comes last, so that no instance starts without its values.
    let mut objects: Vec<Value> = overrides.iter().cloned().chain(add_on.objects()).collect();
    let probe = host_paths::Probe::new(&hub.client, &add_on.values());
    for cluster in arrival::without_velero(&hub.client, &clusters).await? {
        probe.check(cluster).await?;
    }
    let Some(file) = args.password_file.as_ref().filter(|_| !args.dry_run) else {
        let documents: Vec<String> =
            objects.iter().chain([&listed.location]).map(yaml::to_string).collect();
        return Ok(out.write_all(documents.join("---\n").as_bytes())?);
    };
    let known = password::find(&hub, file).await?;
    location::write(&hub, &listed, old.as_ref()).await?;
    let password = password::keep(&hub, file, known).await?;
    // A Secret reaches all instances at once, but a stage holds back the release that names the new ones.
    // So the earlier keys stay until each cluster has that release, in which its own key wins.
    let earlier = keys::earlier_shared(&hub.client).await?.filter(|_| has_key_per_cluster);
    let shared = add_on::secret(&password, keys.shared().or(earlier.as_deref()));
    let mut secrets = Vec::new();
    for secret in keys.secrets().iter().chain([&shared]) {
        secrets.push(apply(&hub.client, secret).await?);
    }
    let release = objects.last_mut().expect("the add-on has objects");
    let mark = arrival::mark(release, &secrets, overrides.as_ref());
    arrival::warn_of_others(&hub.client, &clusters).await?;
    if overrides.is_none() {
        openshift::remove_overrides(&hub.client).await?;
    }
    for object in &objects {
        apply(&hub.client, object).await?;
    }
    let why = command!("kogge why helmrelease/{} -n {}", ADD_ON, SYSTEM_NAMESPACE);
    let installed = await_end(args.timeout, async || {
        arrival::pending(&hub.client, &clusters, &mark, &probe).await
    });
    interruptible("the command was interrupted", installed).await.with_context(|| {
        let again = if earlier.is_some() {
            ", and keeps the shared key for the clusters that wait until you run this command again"
        } else {
            ""
        };
        format!("Velero does not run on all clusters yet; the hub goes on{again}, see: {why}")
    })?;
    if earlier.is_some() {
        apply(&hub.client, &add_on::secret(&password, None)).await?;
    }
    keys::remove_others(&hub.client, &secrets).await?;
    let next = schedule::next_run(&args.schedule)?;
    Ok(writeln!(
        out,
        "Velero runs on the clusters, and takes its next backup at {next}.\nTo see its backups: kogge backup list"
    )?)
}

fn require_s3(url: &str) -> anyhow::Result<()> {
    let only_s3 =
        "this command installs only Velero's plugin for S3, so the URL must be s3://BUCKET/PREFIX";
    ensure!(
        !url.starts_with("gs://"),
        "{only_s3}; Google Cloud Storage serves S3 with an HMAC key at --s3-url https://storage.googleapis.com"
    );
    ensure!(!url.starts_with("azure://"), "{only_s3}");
    ensure!(
        url.starts_with("s3://"),
        "clusters cannot write to a directory; the URL must be s3://BUCKET/PREFIX"
    );
    Ok(())
}

impl Args {
    /// Reads and checks the keys for the clusters.
    async fn keys(&self, hub: &Hub, storage: &Value, clusters: &[Cluster]) -> anyhow::Result<Keys> {
        let file = self.store.credentials()?.map(|it| String::from_utf8_lossy(&it).into_owned());
        let keys = match &self.cluster_credentials {
            Some(directory) => Keys::from_directory(directory, clusters)?,
            None => Keys::Shared(file),
        };
        // The user's values win over those of the Secrets.
        let values = self.values()?;
        let in_values = values.pointer(CREDENTIALS).and_then(Value::as_str);
        let in_values = in_values.map(|it| Keys::Shared(Some(it.to_owned())));
        let files = in_values.as_ref().unwrap_or(&keys).files(clusters);
        keys::warn_of_sharing(storage, &files).await;
        if !self.accept_shared_key {
            keys::refuse_hubs_key(hub, storage, &files).await?;
        }
        Ok(keys)
    }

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

async fn apply(hub: &Client, object: &Value) -> anyhow::Result<Value> {
    let key = ObjectKey::of(object);
    let resource = hub.resource(object::text(object, "/apiVersion"), &key.kind).await?;
    let written = hub.apply(&resource, object, APPLY).await;
    written.with_context(|| format!("could not write {key}, so Velero does not get these settings"))
}

fn affinity(clusters: &[Cluster], terms: &[String]) -> Value {
    if terms.is_empty() {
        return json!({});
    }
    if let [only] = terms
        && let Some((key, value)) = only.split_once('=')
        && clusters.iter().all(|it| it.metadata.labels.get(key).is_some_and(|own| own == value))
    {
        return json!({"labelSelector": {"matchLabels": {key: value}}});
    }
    json!({"clusterNames": clusters.iter().map(|it| &it.metadata.name).collect::<Vec<_>>()})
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
