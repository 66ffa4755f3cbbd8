//! Builds a BackupStorageLocation and its Secrets from flags, and writes them to the hub.

use std::{
    fs::{self, DirBuilder},
    io::ErrorKind,
    os::unix::fs::DirBuilderExt as _,
    path::PathBuf,
    time::Duration,
};

use anyhow::{Context as _, bail};
use base64::{Engine as _, engine::general_purpose::STANDARD};
use kogge_api::{condition::KEY_ON_CLUSTERS, find_condition, velero::API_VERSION};
use kogge_backup::{
    LocationStatus,
    names::{FILESYSTEM, READ_ONLY_MODE, RECIPIENTS},
};
use kogge_bucket::{KEY_SECRET, Recipients, TEST_WRITE};
use kogge_client::DeleteOptions;
use kogge_model::{Resource, object, terminal::printable, well_known::SYSTEM_NAMESPACE};
use serde::Deserialize as _;
use serde_json::{Value, json};

use crate::{
    commands::backup::access::{
        hub::{Hub, Kind},
        store,
    },
    commands::follow::poll,
};

/// The hub gives up on a silent store before this time.
const VALIDATION_TIME: Duration = Duration::from_mins(3);

const ON_THE_HUB: &str = "\nThe directory must exist on the hub's machine, since the hub writes the \
    backups. For a hub in a pod, mount a volume there or use a bucket: --to s3://BUCKET";

const ONLY_READS: &str = "\nFor a location that only restores, add: --access-mode ReadOnly";

/// The flags of a new location.
#[derive(Debug, clap::Args)]
#[group(skip)]
pub struct Settings {
    #[command(flatten)]
    pub store: store::Args,
    /// Encrypt for this private age key, and store the key on the hub for restores
    #[arg(long, value_name = "FILE", requires = store::URL, help_heading = "Encryption")]
    key_file: Option<PathBuf>,
    /// Encrypt for these public age keys. With them alone, the hub cannot read its backups
    #[arg(long, value_name = "KEYS", value_delimiter = ',', requires = store::URL)]
    #[arg(help_heading = "Encryption")]
    recipient: Vec<String>,
}

/// A BackupStorageLocation and its Secrets.
pub struct Objects {
    pub location: Value,
    secrets: Vec<Value>,
}

impl From<store::Args> for Settings {
    fn from(store: store::Args) -> Self {
        Self { store, key_file: None, recipient: Vec::new() }
    }
}

impl Settings {
    pub fn objects(&self, name: &str, url: &str) -> anyhow::Result<Objects> {
        let mut spec = self.store.spec(url)?;
        let mut secrets = Vec::new();
        let mut secret = |purpose: &str, key: &str, value: &[u8]| {
            let name = format!("backup-{name}-{purpose}");
            secrets.push(json!({"apiVersion": "v1", "kind": "Secret",
                "metadata": {"name": name, "namespace": SYSTEM_NAMESPACE},
                "data": {key: STANDARD.encode(value)}}));
            name
        };
        if let Some(credentials) = self.store.credentials()? {
            let name = secret("credentials", "cloud", &credentials);
            spec["credential"] = json!({"name": name, "key": "cloud"});
        }
        let mut recipients = self.recipient.clone();
        if let Some(file) = &self.key_file {
            let (keys, text) = store::keys(file)?;
            let public = keys.recipients();
            let entry = public.first().context("the file of --key-file has no X25519 key")?;
            // Each key has its own entry, so that a new key leaves older backups readable.
            spec["config"][KEY_SECRET] =
                secret("key", &format!("{entry}.agekey"), text.as_bytes()).into();
            recipients.extend(public.into_iter().map(str::to_owned));
        }
        if !recipients.is_empty() {
            let recipients = recipients.join(",");
            let parsed = Recipients::parse(&recipients).ok();
            parsed.context("--recipient must be a public age key, which starts with age1")?;
            spec["config"][RECIPIENTS] = recipients.into();
        }
        let location = json!({"apiVersion": API_VERSION, "kind": "BackupStorageLocation",
            "metadata": {"name": name, "namespace": SYSTEM_NAMESPACE, "annotations": {TEST_WRITE: "true"}},
            "spec": spec});
        Ok(Objects { location, secrets })
    }

    /// Returns whether a location has the value of each flag that is set.
    pub async fn agree_with(&self, hub: &Hub, location: &Value, url: &str) -> anyhow::Result<bool> {
        let wanted = self.objects(object::name(location), url)?;
        let spec = &wanted.location["spec"];
        let own = &location["spec"];
        // No flag sets `useAAD`. It is only the default for a new location.
        let mut config =
            spec["config"].as_object().into_iter().flatten().filter(|(key, _)| *key != "useAAD");
        let fields = ["/credential", "/objectStorage/caCert"].map(|it| (spec.pointer(it), it));
        let mut agrees = config.all(|(key, value)| own["config"][key] == *value)
            && fields.iter().all(|(value, at)| value.is_none() || *value == own.pointer(at));
        for secret in &wanted.secrets {
            agrees &= has_secret(hub, secret).await;
        }
        Ok(agrees)
    }
}

/// Writes a location, and waits for the hub's test of it. A new one that fails is removed again.
/// Returns the sentence for the user.
pub async fn write(hub: &Hub, objects: &Objects, old: Option<&Value>) -> anyhow::Result<String> {
    let name = object::name(&objects.location);
    let spec = &objects.location["spec"];
    let directory = create_directory(hub, spec)?;
    // A hub without clusters lacks the namespace. Any other refusal shows in the next write.
    let namespaces = Resource::namespaces();
    if hub.client.get(&namespaces, "", SYSTEM_NAMESPACE).await.is_err_and(|it| it.is_not_found()) {
        let new = json!({"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": SYSTEM_NAMESPACE}});
        let _ = hub.client.create(&namespaces, &new).await;
    }
    let mut created = Vec::new();
    if let Err(error) = write_and_test(hub, objects, old, &mut created).await {
        if old.is_some() {
            return Err(error.context(format!("location {name} now has settings that do not work")));
        }
        // The first error is the one that matters.
        for (resource, name) in created {
            let _ = hub
                .client
                .delete(&resource, SYSTEM_NAMESPACE, &name, &DeleteOptions::default())
                .await;
        }
        let _ = directory.map(fs::remove_dir);
        return Err(error.context("could not add the location"));
    }
    let encryption = if is_encrypted(spec) {
        "Its backups are encrypted."
    } else {
        "Its backups are not encrypted, and contain Secrets."
    };
    Ok(format!("Location {name} is {}. {encryption}", printable(&store::url_of(spec))))
}

async fn write_and_test(
    hub: &Hub,
    objects: &Objects,
    old: Option<&Value>,
    created: &mut Vec<(Resource, String)>,
) -> anyhow::Result<()> {
    let location = &objects.location;
    let name = object::name(&objects.location);
    // The hub tests a location after each change. The old status must not pass for that result.
    let reset = json!({"op": "add", "path": "/status", "value": {}});
    let patch = async |it: Value| {
        hub.client.json_patch(&Kind::Location.resource(), SYSTEM_NAMESPACE, name, &it).await
    };
    if old.is_some_and(|it| object::annotation(it, TEST_WRITE).is_none()) {
        let marks = json!({"metadata": location["metadata"]});
        hub.client.merge(&Kind::Location.resource(), SYSTEM_NAMESPACE, name, None, &marks).await?;
    }
    for secret in &objects.secrets {
        let secrets = Resource::secrets();
        let secret_name = object::name(secret);
        match hub.client.create(&secrets, secret).await {
            Ok(_) => created.push((secrets, secret_name.to_owned())),
            Err(error) if !error.is_conflict() => return Err(error.into()),
            Err(_) if has_secret(hub, secret).await => {}
            Err(_) => {
                if old.is_some() {
                    patch(json!([reset])).await?;
                }
                hub.client.merge(&secrets, SYSTEM_NAMESPACE, secret_name, None, secret).await?;
            }
        }
    }
    match old {
        Some(old) if old["spec"] == location["spec"] => {}
        Some(_) => {
            patch(json!([reset, {"op": "add", "path": "/spec", "value": location["spec"]}]))
                .await?;
        }
        None => {
            hub.create(Kind::Location, location).await?;
            created.push((Kind::Location.resource(), name.to_owned()));
        }
    }
    let is_directory = location["spec"]["provider"] == FILESYSTEM;
    available(hub, name, if is_directory { ON_THE_HUB } else { "" }).await
}

/// Returns whether the hub has all entries of a Secret.
async fn has_secret(hub: &Hub, secret: &Value) -> bool {
    let own = hub.client.get(&Resource::secrets(), SYSTEM_NAMESPACE, object::name(secret)).await;
    let mut data = secret["data"].as_object().into_iter().flatten();
    own.is_ok_and(|it| data.all(|(key, value)| it["data"][key] == *value))
}

/// A hub creates no directory, so that it never mistakes an unmounted volume for an empty one.
/// Returns the directory if it is new.
fn create_directory(hub: &Hub, spec: &Value) -> anyhow::Result<Option<PathBuf>> {
    let path = PathBuf::from(store::url_of(spec));
    let is_needed = spec["provider"] == FILESYSTEM && spec["accessMode"] != READ_ONLY_MODE;
    if !hub.is_local || !is_needed || path.exists() {
        return Ok(None);
    }
    match DirBuilder::new().recursive(true).mode(0o700).create(&path) {
        Ok(()) => Ok(Some(path)),
        // The hub may run as another user. It then reports a missing directory itself.
        Err(error) if error.kind() == ErrorKind::PermissionDenied => Ok(None),
        Err(error) => Err(error).with_context(|| format!("could not create {}", path.display())),
    }
}

async fn available(hub: &Hub, name: &str, hint: &str) -> anyhow::Result<()> {
    let status = poll(VALIDATION_TIME, async || {
        let found = hub.get(Kind::Location, name).await?.context("it was deleted")?;
        Ok(Some(found["status"].clone()).filter(|it| !object::text(it, "/phase").is_empty()))
    });
    let status = status.await?.context("the hub did not test it in time")?;
    if status["phase"] != "Available" {
        let message = object::text(&status, "/message");
        bail!("{message}{}", if message.contains("could not write") { ONLY_READS } else { hint });
    }
    let conditions = LocationStatus::deserialize(&status)?.conditions;
    if let Some(shared) = find_condition(&conditions, KEY_ON_CLUSTERS) {
        eprintln!("warning: {}; give location {name} a key of its own", shared.message);
    }
    Ok(())
}

pub fn is_encrypted(spec: &Value) -> bool {
    spec["config"][RECIPIENTS].is_string()
}
