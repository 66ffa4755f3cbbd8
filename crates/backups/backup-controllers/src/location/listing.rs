//! Reads the backups of a location that the hub has no Backup for, within a budget.
//!
//! A cluster writes its own folder, so each one has a share. The Backups that the hub has count first,
//! since a limit must delete none. New ones follow, the newest first.
//!
//! An error in a cluster's folder stays with that cluster, unless the location itself no longer answers.

use std::{
    cmp::Reverse,
    collections::{BTreeMap, BTreeSet},
};

use futures::{StreamExt as _, stream};
use kogge_backup::{Backup, data::name_on_hub};
use kogge_bucket::{Error, Keys, Location, Meter, Stored};
use kogge_model::{
    budget::{Budget, Limit, json_bytes, record_cut},
    well_known::CLUSTER_LABEL,
};
use serde_json::Value;

use super::decide::{Gaps, Listing, Marker, marker_of_cluster};

const OF_LOCATION: Limit = Limit { entries: 20_000, bytes: 64 << 20 };
/// Hourly backups of a month fit.
const OF_CLUSTER: Limit = Limit { entries: 1_000, bytes: 8 << 20 };
/// The bytes that one listing downloads and unpacks for a cluster. The next listing goes on from there.
const READ_FOR_CLUSTER: usize = 64 << 20;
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
    meter: Meter,
}

struct Reader<'a> {
    /// The names of the Backups of all locations.
    names: BTreeSet<&'a str>,
    /// The Backups of this location by share, each with its bytes.
    known: BTreeMap<&'a str, Vec<(&'a str, usize)>>,
    /// A Backup that the hub has is an entry without a marker.
    budget: Budget<Option<Marker>>,
    present: BTreeSet<String>,
    gaps: Gaps,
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
        None => reader.read_whole(location).await?,
    }
    let Reader { budget, present, mut gaps, .. } = reader;
    let within = budget.finish().with_cut(&gaps.cut);
    gaps.cut.clone_from(within.cut());
    let markers = within.into_entries().into_iter().flatten().collect();
    Ok(Listing { known, present, markers, gaps })
}

/// The folders of clusters. The outer error is an outage. With the inner one the location has answered,
/// but a name in it, or their number, makes the list unreadable.
pub(super) async fn clusters(location: &Location) -> Result<Result<Vec<String>, Error>, Error> {
    match location.clusters().await {
        Err(error @ (Error::Damaged { .. } | Error::TooLarge { .. })) => Ok(Err(error)),
        listed => listed.map(Ok),
    }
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
        Self { names, known, budget, present: BTreeSet::new(), gaps: Gaps::default() }
    }

    async fn read_whole(&mut self, location: &Location) -> Result<(), Error> {
        let share = Share { location: location.clone(), cluster: None, meter: Meter::unlimited() };
        self.read(&share).await?;
        if !self.gaps.unreadable.is_empty() {
            location.backups().await?;
        }
        Ok(())
    }

    async fn read_clusters(
        &mut self,
        location: &Location,
        members: &[String],
    ) -> Result<(), Error> {
        let mut folders = clusters(location).await?.unwrap_or_else(|error| {
            self.gaps.top = Some(error.to_string());
            let known = self.known.keys().copied().filter(|it| *it != WHOLE);
            let all: BTreeSet<&str> = known.chain(members.iter().map(String::as_str)).collect();
            all.into_iter().map(str::to_owned).collect()
        });
        folders.sort_by_key(|it| !self.known.contains_key(it.as_str()));
        let mut former = 0;
        for cluster in folders {
            let is_member = members.contains(&cluster);
            former += usize::from(!is_member);
            if !is_member
                && former > MOST_FORMER_CLUSTERS
                && !self.known.contains_key(cluster.as_str())
            {
                record_cut(&mut self.gaps.cut, &cluster);
                continue;
            }
            if let Err(error) = self.read_cluster(location, &cluster).await {
                self.keep_known(&cluster);
                self.record_unreadable(&cluster, &error);
            }
            if self.gaps.unreadable.contains_key(&cluster) {
                // The error may be the start of an outage.
                drop(clusters(location).await?);
            }
        }
        Ok(())
    }

    async fn read_cluster(&mut self, location: &Location, cluster: &str) -> Result<(), Error> {
        let location = location.of_cluster(cluster)?;
        let meter = Meter::new(READ_FOR_CLUSTER);
        self.read(&Share { location, cluster: Some(cluster.to_owned()), meter }).await
    }

    /// Without a list of its folders, no Backup of a share counts as gone.
    fn keep_known(&mut self, share: &str) {
        let known = self.known.get(share).into_iter().flatten();
        self.present.extend(known.map(|(backup, _)| (*backup).to_owned()));
    }

    fn record_unreadable(&mut self, share: &str, error: &Error) {
        self.gaps.unreadable.entry(share.to_owned()).or_insert_with(|| error.to_string());
    }

    async fn read(&mut self, share: &Share) -> Result<(), Error> {
        let name = share.cluster.as_deref().unwrap_or(WHOLE);
        let mut known = self.known.get(name).cloned().unwrap_or_default();
        let mut folders = match share.location.backups().await {
            Err(Error::TooLarge { .. }) => {
                self.keep_known(name);
                record_cut(&mut self.gaps.cut, name);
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
            if own.is_cut(name) || self.budget.is_cut(name) || share.meter.is_spent() {
                record_cut(&mut self.gaps.cut, name);
                break;
            }
            match &marker {
                Ok(_) | Err(Error::NotFound(_)) => {}
                Err(Error::TooLarge { .. }) => record_cut(&mut self.gaps.cut, name),
                Err(error) => self.record_unreadable(name, error),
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
        let files = self.meter.files(self.location.backup_files(folder)?);
        let stored = Stored::open(files, folder, Keys::default()).await?;
        Ok(match &self.cluster {
            Some(cluster) => {
                let claims = stored.claims_within(&self.meter).await?;
                marker_of_cluster(stored.marker(), folder, cluster, &claims)
            }
            None => stored.marker().clone(),
        })
    }
}

/// The time at the end of a scheduled backup's name, as in `daily-20260131030000`.
fn scheduled_at(folder: &str) -> Option<u64> {
    folder.rsplit('-').next()?.parse().ok()
}
