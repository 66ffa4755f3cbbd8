//! Reads the backups of a location that the hub has no Backup for.

use std::collections::BTreeSet;

use futures::{StreamExt as _, TryStreamExt as _, stream};
use kogge_backup::{Backup, data::name_on_hub};
use kogge_bucket::{Error, Keys, Location};
use serde_json::Value;

use super::decide::{Listing, marker_of_cluster};

/// The number of files that a listing reads at a time.
const CONCURRENT_READS: usize = 8;

/// The folder of one backup.
struct Folder {
    location: Location,
    name: String,
    /// The cluster whose Velero has written it.
    cluster: Option<String>,
}

/// `known` has all Backups from before the listing, so one that completes meanwhile does not look like a
/// Backup without files.
pub(super) async fn read(
    location: &Location,
    is_per_cluster: bool,
    known: Vec<Backup>,
) -> Result<Listing, Error> {
    let mut all = if is_per_cluster {
        let clusters = stream::iter(location.clusters().await?);
        clusters
            .map(|it| folders(location.clone(), Some(it)))
            .buffered(CONCURRENT_READS)
            .try_concat()
            .await?
    } else {
        folders(location.clone(), None).await?
    };
    let folders = all.iter().map(Folder::name_on_hub).collect();
    let names: BTreeSet<String> = known.iter().map(|it| it.name().to_owned()).collect();
    all.retain(|it| !names.contains(&it.name_on_hub()));
    let markers: Vec<_> =
        stream::iter(all).map(Folder::read).buffered(CONCURRENT_READS).collect().await;
    Ok(Listing { known, folders, markers: markers.into_iter().flatten().collect() })
}

async fn folders(mut location: Location, cluster: Option<String>) -> Result<Vec<Folder>, Error> {
    if let Some(cluster) = &cluster {
        location = location.of_cluster(cluster)?;
    }
    let names = location.backups().await?.into_iter();
    Ok(names
        .map(|name| Folder { location: location.clone(), name, cluster: cluster.clone() })
        .collect())
}

impl Folder {
    fn name_on_hub(&self) -> String {
        self.cluster.as_ref().map_or_else(|| self.name.clone(), |it| name_on_hub(&self.name, it))
    }

    /// Returns the name and the marker. `None` if the backup is not complete.
    async fn read(self) -> Option<(String, Result<Value, String>)> {
        match self.marker().await {
            Err(Error::NotFound(_)) => None,
            marker => Some((self.name_on_hub(), marker.map_err(|it| it.to_string()))),
        }
    }

    async fn marker(&self) -> Result<Value, Error> {
        let stored = self.location.open(&self.name, Keys::default()).await?;
        Ok(match &self.cluster {
            Some(cluster) => {
                marker_of_cluster(stored.marker(), &self.name, cluster, &stored.claims().await?)
            }
            None => stored.marker().clone(),
        })
    }
}
