//! Reads the backups of a location that the hub has no Backup for, within a budget.
//!
//! A cluster writes its own folder, so each one has a share. The Backups that the hub has count first,
//! since a limit must delete none. New ones follow, the newest first.

use std::{
    cmp::Reverse,
    collections::{BTreeMap, BTreeSet},
};

use futures::{StreamExt as _, stream};
use kogge_backup::{Backup, data::name_on_hub};
use kogge_bucket::{Error, Keys, Location};
use kogge_model::{
    budget::{Budget, Limit, json_bytes, record_cut},
    well_known::CLUSTER_LABEL,
};
use serde_json::Value;

use super::decide::{Listing, Marker, marker_of_cluster};

const OF_LOCATION: Limit = Limit { entries: 20_000, bytes: 64 << 20 };
/// Hourly backups of a month fit.
const OF_CLUSTER: Limit = Limit { entries: 1_000, bytes: 8 << 20 };
/// The folders of clusters that are not in the fleet. A removed cluster must stay restorable.
const MOST_FORMER_CLUSTERS: usize = 100;

/// The number of markers that a listing reads at a time, unless clusters have written them.
const CONCURRENT_READS: usize = 8;

/// The only share of a location without a folder for each cluster.
const WHOLE: &str = "this location";

/// The backups that one writer has stored.
struct Share {
    location: Location,
    /// The cluster whose Velero writes them.
    cluster: Option<String>,
}

struct Reader<'a> {
    /// The names of the Backups of all locations.
    names: BTreeSet<&'a str>,
    /// The Backups of this location by share, each with its bytes.
    known: BTreeMap<&'a str, Vec<(&'a str, usize)>>,
    /// A Backup that the hub has is an entry without a marker.
    budget: Budget<Option<Marker>>,
    present: BTreeSet<String>,
    cut: BTreeSet<String>,
}

/// `known` has all Backups from before the listing, so one that completes meanwhile does not look like a
/// Backup without files. `members` are the clusters of the fleet, if each folder is that of a cluster.
pub(super) async fn read(
    location: &Location,
    name: &str,
    members: Option<Vec<String>>,
    known: Vec<Backup>,
) -> Result<Listing, Error> {
    let mut reader = Reader::new(&known, name, members.is_some());
    match members {
        Some(members) => reader.read_clusters(location, &members).await?,
        None => reader.read(&Share { location: location.clone(), cluster: None }).await?,
    }
    let Reader { budget, present, cut, .. } = reader;
    let within = budget.finish().with_cut(&cut);
    let cut = within.cut().clone();
    let markers = within.into_entries().into_iter().flatten().collect();
    Ok(Listing { known, present, markers, cut })
}

impl<'a> Reader<'a> {
    fn new(all: &'a [Backup], location: &str, is_per_cluster: bool) -> Self {
        let mut known: BTreeMap<_, Vec<_>> = BTreeMap::new();
        let mut budget = Budget::new(OF_LOCATION);
        for backup in all.iter().filter(|it| it.spec.storage_location == location) {
            let share =
                backup.annotation(CLUSTER_LABEL).filter(|_| is_per_cluster).unwrap_or(WHOLE);
            let bytes = json_bytes(&(&backup.spec, &backup.status));
            known.entry(share).or_default().push((backup.name(), bytes));
            budget.add(share, bytes, None);
        }
        let names = all.iter().map(Backup::name).collect();
        Self { names, known, budget, present: BTreeSet::new(), cut: BTreeSet::new() }
    }

    async fn read_clusters(
        &mut self,
        location: &Location,
        members: &[String],
    ) -> Result<(), Error> {
        let mut clusters = location.clusters().await?;
        clusters.sort_by_key(|it| !self.known.contains_key(it.as_str()));
        let mut former = 0;
        for cluster in clusters {
            let is_member = members.contains(&cluster);
            former += usize::from(!is_member);
            if is_member
                || former <= MOST_FORMER_CLUSTERS
                || self.known.contains_key(cluster.as_str())
            {
                let location = location.of_cluster(&cluster)?;
                self.read(&Share { location, cluster: Some(cluster) }).await?;
            } else {
                record_cut(&mut self.cut, &cluster);
            }
        }
        Ok(())
    }

    async fn read(&mut self, share: &Share) -> Result<(), Error> {
        let name = share.cluster.as_deref().unwrap_or(WHOLE);
        let mut known = self.known.get(name).cloned().unwrap_or_default();
        let mut folders = match share.location.backups().await {
            Err(Error::TooLarge { .. }) => {
                self.present.extend(known.iter().map(|(backup, _)| (*backup).to_owned()));
                record_cut(&mut self.cut, name);
                return Ok(());
            }
            folders => folders?,
        };
        // Only the new folders stay in the list.
        folders.retain(|folder| {
            let on_hub = share.name_on_hub(folder);
            let is_known = self.names.contains(on_hub.as_str());
            self.present.extend(is_known.then_some(on_hub));
            !is_known
        });
        folders.sort_by_cached_key(|it| Reverse(scheduled_at(it)));
        known.retain(|(backup, _)| self.present.contains(*backup));

        let (limit, reads) =
            if share.cluster.is_some() { (OF_CLUSTER, 1) } else { (OF_LOCATION, CONCURRENT_READS) };
        let mut own = Budget::new(limit);
        for (_, bytes) in known {
            own.add(name, bytes, ());
        }
        let mut markers = stream::iter(folders).map(|it| share.read(it)).buffered(reads);
        while let Some((on_hub, marker)) = markers.next().await {
            let bytes = marker.as_ref().map_or(0, json_bytes);
            // A folder without a marker counts too, since it costs a request in each listing.
            own.add(name, bytes, ());
            if own.is_cut(name) || self.budget.is_cut(name) {
                record_cut(&mut self.cut, name);
                break;
            }
            if matches!(marker, Err(Error::TooLarge { .. })) {
                record_cut(&mut self.cut, name);
            }
            let is_complete = !matches!(marker, Err(Error::NotFound(_)));
            let entry = is_complete.then(|| (on_hub, marker.map_err(|it| it.to_string())));
            self.budget.add(name, bytes, entry);
        }
        Ok(())
    }
}

impl Share {
    fn name_on_hub(&self, folder: &str) -> String {
        self.cluster.as_ref().map_or_else(|| folder.to_owned(), |it| name_on_hub(folder, it))
    }

    async fn read(&self, folder: String) -> (String, Result<Value, Error>) {
        (self.name_on_hub(&folder), self.marker(&folder).await)
    }

    async fn marker(&self, folder: &str) -> Result<Value, Error> {
        let stored = self.location.open(folder, Keys::default()).await?;
        Ok(match &self.cluster {
            Some(cluster) => {
                marker_of_cluster(stored.marker(), folder, cluster, &stored.claims().await?)
            }
            None => stored.marker().clone(),
        })
    }
}

/// The time at the end of a scheduled backup's name, as in `daily-20260131030000`.
fn scheduled_at(folder: &str) -> Option<u64> {
    folder.rsplit('-').next()?.parse().ok()
}
