//! Reads the price sheet of a hub, and the inputs of a fleet's cost.

use std::time::Duration;

use base64::{Engine as _, prelude::BASE64_STANDARD};
use jiff::Timestamp;
use kogge_api::Kind;
use kogge_checks::{OwnContext, Snapshot, Unread, kinds};
use kogge_cost::{Cluster, Fleet, Gap, Sheet};
use kogge_model::{Resource, json::text, well_known::SYSTEM_NAMESPACE};
use serde_json::Value;
use tokio::time::{Instant, sleep_until};

use crate::{FleetSource, Request, read};

const NAME: &str = "kogge-prices";
const SOURCE: &str = "the ConfigMap kogge-system/kogge-prices";

/// metrics-server's usual resolution.
const INTERVAL: Duration = Duration::from_secs(15);

/// A cluster has no cost without these kinds.
const REQUIRED: [Kind; 2] = [kinds::NODE, kinds::POD];
const OPTIONAL: [(Kind, Gap); 6] = [
    (kinds::VOLUME, Gap::Volumes),
    (kinds::SERVICE, Gap::LoadBalancers),
    (kinds::POD_METRICS, Gap::Metrics),
    (kinds::DEPLOYMENT, Gap::Controllers),
    (kinds::STATEFUL_SET, Gap::Controllers),
    (kinds::DAEMON_SET, Gap::Controllers),
];

#[derive(Debug, thiserror::Error)]
pub enum Error {
    #[error(transparent)]
    Fleet(crate::Error),
    #[error("the cost of a fleet needs the right to list its Clusters, Nodes and Pods on the hub")]
    Denied,
    #[error("could not read {SOURCE}")]
    Read(#[source] kogge_client::Fault),
    #[error("{SOURCE} is not a valid price sheet")]
    Invalid(#[source] kogge_model::Error),
}

/// Returns the hub's price sheet. Without a hub, a sheet or the right to read it, returns
/// OpenCost's defaults.
pub async fn sheet(source: &FleetSource) -> Result<Sheet, Error> {
    let Some(hub) = source.hub() else { return Ok(Sheet::default()) };
    match hub.get(&Resource::config_maps(), SYSTEM_NAMESPACE, NAME).await {
        Ok(it) => sheet_of(&it).map_err(Error::Invalid),
        Err(error) if error.is_not_found() => Ok(Sheet::default()),
        Err(error) if error.is_forbidden() => {
            let mut sheet = Sheet::default();
            sheet.warnings.push(format!("You may not get {SOURCE}, which may have other prices."));
            Ok(sheet)
        }
        Err(error) => Err(Error::Read(error.fault)),
    }
}

fn sheet_of(config_map: &Value) -> Result<Sheet, kogge_model::Error> {
    let values =
        |field: &str| config_map[field].as_object().into_iter().flatten().map(|(_, value)| value);
    let plain = values("data").map(|it| text(it).as_bytes().to_vec());
    // kubectl puts a file in UTF-16 into binaryData.
    let binary = values("binaryData").filter_map(|it| BASE64_STANDARD.decode(text(it)).ok());
    match &plain.chain(binary).collect::<Vec<_>>()[..] {
        [bytes] => Sheet::read(bytes, SOURCE),
        _ => Err(kogge_model::Error::new("data", "it must have exactly one key")),
    }
}

/// Reads the clusters that match these patterns, or all if there are none. Then samples their use
/// for the time `sample`, and reads their objects again.
pub async fn fleet(
    source: &FleetSource,
    clusters: &[String],
    sample: Duration,
    now: Timestamp,
) -> Result<Fleet, Error> {
    let kinds = REQUIRED.into_iter().chain(OPTIONAL.map(|(kind, _)| kind)).collect();
    let mut request = Request { kinds, clusters: clusters.to_vec(), ..Request::default() };
    let mut fleet = match read(source, &request, now).await {
        Ok(snapshot) if snapshot.unlisted.is_none() => fleet_of(snapshot),
        Ok(_) | Err(crate::Error::Denied) => return Err(Error::Denied),
        Err(error) => return Err(Error::Fleet(error)),
    };
    fleet.is_selection = !clusters.is_empty();
    fleet.sampled = sample;
    let metrics = Request { kinds: [kinds::POD_METRICS].into(), ..request.clone() };
    let mut next = Instant::now();
    let end = next + sample;
    while next < end {
        next = (Instant::now() + INTERVAL).min(end);
        sleep_until(next).await;
        add_sample(&mut fleet, read(source, &metrics, now).await.ok().as_ref());
    }
    request.kinds.remove(&kinds::POD_METRICS);
    if !sample.is_zero()
        && let Ok(snapshot) = read(source, &request, now).await
    {
        update(&mut fleet, fleet_of(snapshot));
    }
    Ok(fleet)
}

fn fleet_of(snapshot: Snapshot) -> Fleet {
    let clusters = snapshot.clusters.into_iter().map(|it| (it.name.clone(), cluster_of(&it)));
    Fleet { clusters: clusters.collect(), ..Fleet::default() }
}

fn cluster_of(read: &kogge_checks::Cluster) -> Result<Cluster, String> {
    let reason = |kind: &Kind| {
        let Unread { reason, fix } = read.unread.get(kind)?;
        Some(format!("{reason} {fix}"))
    };
    if let Some(reason) = REQUIRED.iter().find_map(reason) {
        return Err(reason);
    }
    let mut cluster = Cluster::default();
    cluster.own_context = read.own_context().map(OwnContext::flags);
    read.visit(&mut |object| cluster.record(object.kind(), object));
    cluster.gaps.extend(OPTIONAL.iter().filter_map(|(kind, gap)| Some((*gap, reason(kind)?))));
    Ok(cluster)
}

/// A cluster that cannot be read at the end of a measurement keeps its objects from the start.
fn update(fleet: &mut Fleet, later: Fleet) {
    for (name, later) in later.clusters {
        if let (Some(Ok(cluster)), Ok(later)) = (fleet.clusters.get_mut(&name), later) {
            cluster.update(later);
        }
    }
}

/// A failed sample does not end a long measurement. It becomes a warning.
fn add_sample(fleet: &mut Fleet, snapshot: Option<&Snapshot>) {
    for (name, cluster) in &mut fleet.clusters {
        let Ok(cluster) = cluster else { continue };
        let read = snapshot.and_then(|it| it.cluster(name));
        let metrics = read.filter(|it| it.is_readable(kinds::POD_METRICS));
        let had_none = cluster.gaps.contains_key(&Gap::Metrics);
        if metrics.is_some() == had_none {
            cluster.gaps.remove(&Gap::Metrics);
            cluster.gaps.insert(Gap::Samples, "A peak may have gone unnoticed.".to_owned());
        }
        for it in metrics.into_iter().flat_map(|it| it.all(kinds::POD_METRICS)) {
            cluster.record(it.kind(), it);
        }
    }
}

#[cfg(test)]
mod tests {
    use kogge_checks::Target;
    use serde_json::json;

    use super::*;

    fn without(unread: &[Kind]) -> Snapshot {
        let mut cluster = kogge_checks::Cluster::new("eu", Target::Cluster);
        let why = Unread { reason: "Denied.".into(), fix: "Ask.".into() };
        cluster.unread.extend(unread.iter().map(|it| (*it, why.clone())));
        Snapshot { clusters: vec![cluster], ..Snapshot::default() }
    }

    fn gaps(fleet: &Fleet) -> Vec<Gap> {
        fleet.clusters["eu"].as_ref().unwrap().gaps.keys().copied().collect()
    }

    #[test]
    fn cluster_needs_its_nodes_and_pods() {
        for kind in REQUIRED {
            assert_eq!(
                fleet_of(without(&[kind])).clusters["eu"].as_ref().unwrap_err(),
                "Denied. Ask."
            );
        }
        assert_eq!(gaps(&fleet_of(without(&[kinds::VOLUME]))), [Gap::Volumes]);
    }

    #[test]
    fn end_of_a_measurement_replaces_the_objects_if_they_can_be_read() {
        let mut fleet = fleet_of(without(&[kinds::VOLUME, kinds::POD_METRICS]));
        update(&mut fleet, fleet_of(without(&[kinds::POD])));
        assert_eq!(gaps(&fleet), [Gap::Volumes, Gap::Metrics]);
        update(&mut fleet, fleet_of(without(&[])));
        assert_eq!(gaps(&fleet), [Gap::Metrics]);
    }

    #[test]
    fn lost_sample_is_a_gap() {
        let good = without(&[]);
        let bad = without(&[kinds::POD_METRICS]);
        for (first, second, expected) in [
            (&good, Some(&good), &[][..]),
            (&good, None, &[Gap::Samples]),
            (&bad, Some(&good), &[Gap::Samples]),
            (&bad, Some(&bad), &[Gap::Metrics]),
        ] {
            let mut fleet = fleet_of(first.clone());
            add_sample(&mut fleet, second);
            assert_eq!(gaps(&fleet), expected);
        }
    }

    #[test]
    fn config_map_has_one_key_in_any_encoding() {
        let wide: Vec<u8> = "\u{feff}gpu: -1".encode_utf16().flat_map(u16::to_le_bytes).collect();
        let field = |it: Value| sheet_of(&it).err().map(|it| it.field).unwrap_or_default();
        assert_eq!(field(json!({"data": {"a": "gpu: 1"}})), "");
        assert_eq!(field(json!({"binaryData": {"a": BASE64_STANDARD.encode(wide)}})), "gpu");
        assert_eq!(field(json!({"data": {"a": "{}", "b": "{}"}})), "data");
    }
}
