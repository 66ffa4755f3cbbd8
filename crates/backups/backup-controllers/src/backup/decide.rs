//! Decides whether a new Backup can run, and in which location. Pure.

use std::collections::BTreeSet;

use jiff::Timestamp;
use kogge_api::{
    fleet,
    velero::{BACKUP, PREFIX_PER_CLUSTER},
};
use kogge_backup::{Backup, Location, names};
use kogge_model::{duration, well_known};
use serde_json::{Value, json};

use crate::effects::{Effect, Target};

const NO_CLUSTER_MATCHES: &str = "NoClusterMatches";

pub(super) struct Observed {
    pub backup: Backup,
    /// The Backup's invalid and unsupported fields.
    pub faults: Vec<String>,
    /// The Backup's owner references, which its parts share.
    pub owners: Value,
    pub locations: Vec<Location>,
    pub clusters: Vec<fleet::Cluster>,
    /// The Backups with a name that one of its parts could have.
    pub parts: Vec<Backup>,
    pub hub_id: String,
    pub now: Timestamp,
}

/// The parts come first, so that they exist when their fleet backup has left the phase `New`.
pub(super) fn decide(seen: &Observed) -> Vec<Effect> {
    let backup = &seen.backup;
    let target = Target::new(BACKUP, &seen.backup.metadata);
    let ttl = backup.spec.ttl();
    let expiration = seen.now.checked_add(ttl).ok();
    let mut faults = seen.faults.clone();
    let location = location(seen).map_err(|it| faults.push(it)).unwrap_or_default();
    let source = backup.source();
    if let Some(cluster) =
        source.cluster().filter(|it| !seen.clusters.iter().any(|c| c.metadata.name == *it))
    {
        faults.push(format!("the fleet has no cluster {cluster:?}"));
    }
    let saved = seen.clusters.iter().find(|it| source.cluster() == Some(&it.metadata.name));
    faults.extend(saved.and_then(fleet::read_only).map(|it| it.text));
    let parts = parts(seen, location);
    faults.extend(parts.iter().filter_map(|it| collision(seen, it)));
    if !faults.is_empty() {
        let expires = target.status(json!({"expiration": expiration}));
        return [vec![expires], target.refuse(&faults)].concat();
    }
    let mut queued = json!({
        "metadata": {
            "annotations": {names::FLEET_ID: seen.hub_id, names::FOREIGN: null},
            "labels": {
                names::STORAGE_LOCATION_LABEL: names::label_value(location),
                well_known::CLUSTER_LABEL: source.cluster().map(names::label_value),
            },
        },
        "spec": {"storageLocation": location},
        "status": {"phase": "Queued", "expiration": expiration},
    });
    // A reader of the bucket has only names to find a part that is missing.
    if !parts.is_empty() && backup.annotation(names::CLUSTERS).is_some_and(|it| it.contains('=')) {
        let clusters: Vec<_> = parts.iter().map(|it| it.source().name().to_owned()).collect();
        queued["metadata"]["annotations"][names::CLUSTERS] = clusters.join(",").into();
    }
    if backup.spec.ttl.as_ref().is_none_or(|it| it.0.is_zero()) {
        queued["spec"]["ttl"] = duration::format_millis(ttl).into();
    }
    let is_missing = |part: &&Backup| !seen.parts.iter().any(|it| it.name() == part.name());
    let create = |part: &Backup| {
        let mut part = part.to_value();
        part["metadata"]["ownerReferences"] = seen.owners.clone();
        Effect::Create(part)
    };
    let terms = backup.annotation(names::CLUSTERS).filter(|it| *it != "*" && parts.is_empty());
    let alone = terms.map(|terms| {
        target.warn(
            NO_CLUSTER_MATCHES,
            format!("no cluster matches {terms}, so only the hub is saved"),
        )
    });
    parts.iter().filter(is_missing).map(create).chain(alone).chain([target.patch(queued)]).collect()
}

/// The name of the location: the one in the spec, else the default one, else the only one.
fn location(seen: &Observed) -> Result<&str, String> {
    let named = &seen.backup.spec.storage_location;
    let all: Vec<&Location> =
        seen.locations.iter().filter(|it| it.annotation(PREFIX_PER_CLUSTER).is_none()).collect();
    let candidates: Vec<&Location> = if named.is_empty() {
        all.iter().copied().filter(|it| it.spec.default || all.len() == 1).collect()
    } else {
        seen.locations.iter().filter(|it| it.name() == named).collect()
    };
    let fault = match candidates.as_slice() {
        [it] if !it.spec.is_read_only() => return Ok(it.name()),
        [it] => format!("the location {} is read-only", it.name()),
        [] if !named.is_empty() => format!("there is no BackupStorageLocation {named:?}"),
        [] if all.is_empty() => "there is no location; run: kogge backup location add".to_owned(),
        [] => "required, since no location has spec.default".to_owned(),
        _ => "required, since several locations have spec.default".to_owned(),
    };
    Err(format!("spec.storageLocation: {fault}"))
}

/// A cluster that is named without a pattern gets a part even if the fleet lacks it. That part
/// fails, so a misspelt name is noticed.
fn parts(seen: &Observed, location: &str) -> Vec<Backup> {
    let mut backup = seen.backup.clone();
    location.clone_into(&mut backup.spec.storage_location);
    let listed = backup.annotation(names::CLUSTERS).unwrap_or_default().split(',').map(str::trim);
    let is_name = |it: &&str| kogge_model::names::dns_label(it).is_ok();
    let selected = seen
        .clusters
        .iter()
        .filter(|it| backup.selects_cluster(it) && !it.spec.is_read_only())
        .map(|it| it.metadata.name.as_str());
    let clusters: BTreeSet<&str> = selected.chain(listed.filter(is_name)).collect();
    clusters.into_iter().map(|it| backup.for_cluster(it)).collect()
}

fn collision(seen: &Observed, part: &Backup) -> Option<String> {
    let name = part.name();
    if name.len() > 253 {
        return Some(format!("metadata.name: the name of the part {name} exceeds 253 characters"));
    }
    let other = seen.parts.iter().find(|it| it.name() == name)?;
    (other.parent() != Some(seen.backup.name()))
        .then(|| format!("metadata.name: the Backup {name} exists, and is no part of this one"))
}
