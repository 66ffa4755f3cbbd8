//! The keys of the bucket that clusters get. The admin of a cluster can read its key, so none of them
//! may open the hub's own backups.

use std::{
    collections::{BTreeMap, BTreeSet},
    path::Path,
    time::Duration,
};

use anyhow::{Context as _, bail};
use futures::{StreamExt as _, stream};
use kogge_api::fleet::Cluster;
use kogge_backup::data::keys::{CREDENTIALS, in_file, in_location, values_of};
use kogge_bucket::{Location, Secrets};
use kogge_client::{Client, DeleteOptions};
use kogge_model::{Resource, object, text::list, well_known::SYSTEM_NAMESPACE};
use serde_json::Value;

use super::add_on;
use crate::{
    commands::backup::{
        access::{
            hub::{Hub, Kind},
            store::url_of,
        },
        location::is_for_objects,
    },
    kinds,
};

const LIST_TIME: Duration = Duration::from_secs(10);
const CONCURRENT_LISTS: usize = 8;
const MOST_NAMED: usize = 5;

/// Files of credentials.
pub enum Keys {
    /// Without a file, each Velero signs in with the role of its ServiceAccount.
    Shared(Option<String>),
    ByCluster(BTreeMap<String, String>),
}

impl Keys {
    /// Reads the file of each cluster. Its errors omit the content.
    pub fn from_directory(directory: &Path, clusters: &[Cluster]) -> anyhow::Result<Self> {
        let read = |cluster: &Cluster| {
            let name = &cluster.metadata.name;
            let path = directory.join(name);
            let file = kogge_files::read_text(&path).with_context(|| {
                format!("could not read the key of cluster {name} from {}", path.display())
            })?;
            anyhow::Ok((name.clone(), file))
        };
        Ok(Self::ByCluster(clusters.iter().map(read).collect::<Result<_, _>>()?))
    }

    /// The file that all clusters get.
    pub fn shared(&self) -> Option<&str> {
        match self {
            Self::Shared(file) => file.as_deref(),
            Self::ByCluster(_) => None,
        }
    }

    /// The file of each cluster that gets one.
    pub fn files<'a>(&'a self, clusters: &'a [Cluster]) -> Vec<(&'a str, &'a str)> {
        let names = clusters.iter().map(|it| it.metadata.name.as_str());
        match self {
            Self::Shared(Some(file)) if clusters.is_empty() => vec![("future clusters", file)],
            Self::Shared(file) => names.filter_map(|name| Some((name, file.as_deref()?))).collect(),
            Self::ByCluster(files) => {
                names.filter_map(|name| Some((name, files.get(name)?.as_str()))).collect()
            }
        }
    }

    /// The Secrets with the key of one cluster.
    pub fn secrets(&self) -> Vec<Value> {
        let Self::ByCluster(files) = self else { return Vec::new() };
        files.iter().map(|(cluster, file)| add_on::key_secret(cluster, file)).collect()
    }
}

/// Groups pairs of a cluster and a file by the file.
fn holders<'a>(files: &[(&'a str, &'a str)]) -> BTreeMap<&'a str, Vec<&'a str>> {
    let mut all: BTreeMap<_, Vec<_>> = BTreeMap::new();
    for (cluster, file) in files {
        all.entry(*file).or_default().push(*cluster);
    }
    all
}

/// The groups of clusters whose files have a key in common, however these are formatted.
fn sharers<'a>(files: &[(&'a str, &str)]) -> BTreeSet<Vec<&'a str>> {
    let mut by_key: BTreeMap<String, Vec<&str>> = BTreeMap::new();
    for (cluster, file) in files {
        let mut keys = in_file(file);
        // A file may name a role instead.
        if keys.is_empty() {
            keys.insert((*file).to_owned());
        }
        for key in keys {
            by_key.entry(key).or_default().push(*cluster);
        }
    }
    by_key.into_values().filter(|it| it.len() > 1).collect()
}

/// Warns of clusters that share a key, and of each other key that can list the next cluster's folder.
pub async fn warn_of_sharing(storage: &Value, files: &[(&str, &str)]) {
    let groups = sharers(files);
    for clusters in &groups {
        eprintln!(
            "warning: {} get the same key, so the admin of one can read, change and delete the backups of \
             the others; give each its own with --cluster-credentials",
            list(clusters, MOST_NAMED)
        );
    }
    let named: BTreeSet<&str> = groups.into_iter().flatten().collect();
    let others = files.iter().map(|(cluster, _)| *cluster).cycle().skip(1);
    let pairs = files.iter().copied().zip(others);
    let mut tries = Vec::new();
    for ((cluster, file), other) in pairs.filter(|((it, _), other)| it != other) {
        if !named.contains(cluster) {
            let mut foreign = storage.clone();
            foreign["objectStorage"]["prefix"] = add_on::prefix(storage, other).into();
            tries.push(async move { can_list(&foreign, file).await.then_some(cluster) });
        }
    }
    let results: Vec<_> = stream::iter(tries).buffered(CONCURRENT_LISTS).collect().await;
    let too_wide: Vec<&str> = results.into_iter().flatten().collect();
    if !too_wide.is_empty() {
        eprintln!(
            "warning: the key for {} can list another cluster's folder, so an admin there may be able to \
             read, change and delete its backups; limit each key to its own folder with a bucket policy",
            list(&too_wide, MOST_NAMED)
        );
    }
}

/// The file that an earlier run has given to all clusters.
pub async fn earlier_shared(hub: &Client) -> anyhow::Result<Option<String>> {
    let secret = kinds::find(hub, &Resource::secrets(), SYSTEM_NAMESPACE, add_on::NAME).await?;
    let values = secret.as_ref().and_then(values_of).unwrap_or_default();
    Ok(values.pointer(CREDENTIALS).and_then(Value::as_str).map(str::to_owned))
}

/// Fails if a cluster would get the key of a location with the hub's backups, or one that can list it.
/// `storage` is the spec of the location for the volumes.
pub async fn refuse_hubs_key(
    hub: &Hub,
    storage: &Value,
    files: &[(&str, &str)],
) -> anyhow::Result<()> {
    if files.is_empty() {
        return Ok(());
    }
    let holders = holders(files);
    for location in hub.list(Kind::Location, "").await?.iter().filter(|it| is_for_objects(it)) {
        let own = keys_of(&hub.client, location).await?;
        let same = holders.keys().copied().find(|file| !in_file(file).is_disjoint(&own));
        let (file, how) = match same {
            Some(file) => (file, "is that of"),
            None => match first_to_list(location, storage, &holders).await {
                Some(file) => (file, "can list"),
                None => continue,
            },
        };
        bail!(
            "the key for {} {how} location {} ({}), so an admin there could read, change and delete the hub's \
             own backups; give each cluster a key for only its folder with --cluster-credentials, or add \
             --accept-shared-key",
            list(&holders[file], MOST_NAMED),
            object::name(location),
            url_of(&location["spec"])
        );
    }
    Ok(())
}

async fn keys_of(hub: &Client, location: &Value) -> anyhow::Result<BTreeSet<String>> {
    let Some(name) = location["spec"]["credential"]["name"].as_str() else {
        return Ok(BTreeSet::new());
    };
    let secret = kinds::find(hub, &Resource::secrets(), SYSTEM_NAMESPACE, name).await?;
    Ok(in_location(location, &secret.unwrap_or_default()))
}

/// The first file that can list a location. A key goes only to the server that it was given for.
async fn first_to_list<'a>(
    location: &Value,
    storage: &Value,
    holders: &BTreeMap<&'a str, Vec<&str>>,
) -> Option<&'a str> {
    let spec = &location["spec"];
    let server =
        |spec: &Value| object::text(spec, "/config/s3Url").trim_end_matches('/').to_owned();
    let (first, clusters) = holders.first_key_value()?;
    if !url_of(spec).starts_with("s3://") || server(spec) != server(storage) {
        return None;
    }
    let mut theirs = storage.clone();
    for (part, field) in
        [("objectStorage", "bucket"), ("objectStorage", "prefix"), ("config", "region")]
    {
        if let Some(fields) = theirs[part].as_object_mut() {
            fields.remove(field);
            fields.extend(spec[part].get(field).map(|it| (field.to_owned(), it.clone())));
        }
    }
    let files: Vec<&str> = holders.keys().copied().collect();
    let tries = stream::iter(&files).map(|file| can_list(&theirs, file));
    let results: Vec<bool> = tries.buffered(CONCURRENT_LISTS).collect().await;
    let found = files.into_iter().zip(results).find_map(|(file, lists)| lists.then_some(file));
    // A refusal proves nothing if this machine cannot list the cluster's own folder either.
    let mut own = storage.clone();
    own["objectStorage"]["prefix"] = add_on::prefix(storage, clusters[0]).into();
    if found.is_none() && !can_list(&own, first).await {
        eprintln!(
            "warning: this machine cannot list {} with its key, so it could not test whether the keys open location {}",
            url_of(&own),
            object::name(location)
        );
    }
    found
}

async fn can_list(spec: &Value, file: &str) -> bool {
    let secrets = Secrets { credential: Some(file.into()), ca: None };
    let Ok(location) = Location::from_spec(spec, &secrets) else { return false };
    tokio::time::timeout(LIST_TIME, location.backups()).await.is_ok_and(|it| it.is_ok())
}

/// Deletes the keys of an earlier run that are not among the `wanted` Secrets.
pub async fn remove_others(hub: &Client, wanted: &[Value]) -> anyhow::Result<()> {
    let secrets = Resource::secrets();
    for stored in hub.list(&secrets, SYSTEM_NAMESPACE, add_on::KEY_LABEL).await? {
        let name = object::name(&stored);
        if wanted.iter().all(|it| object::name(it) != name) {
            let deleted =
                hub.delete(&secrets, SYSTEM_NAMESPACE, name, &DeleteOptions::default()).await;
            deleted
                .with_context(|| format!("could not delete the earlier key in Secret {name}"))?;
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn same_key_in_another_format_is_shared() {
        let files = [
            ("a", "[default]\naws_secret_access_key = one\n"),
            ("b", "# b\n[default]\r\naws_secret_access_key=one"),
            ("c", "[default]\naws_secret_access_key = two\n"),
        ];
        assert_eq!(sharers(&files), [vec!["a", "b"]].into());
    }
}
