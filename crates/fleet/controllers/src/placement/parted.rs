//! Keeps objects in place that an earlier release has parted from their workloads.
//!
//! The mark may be set in doubt: the first decision removes it if following would move nothing.

use std::collections::{BTreeMap, BTreeSet};

use kogge_api::{condition, kind::BINDING, reason, work::policy_key};
use kogge_client::{Client, Error};
use kogge_engine::upgrades::{annotate, is_done, list, mark_done};
use kogge_model::{object, well_known::PARTED};
use kogge_placement::follow::{Anchors, chooses};
use kogge_state::units::{Decided, Role};
use kogge_sync::ownership::is_custom;
use serde::Deserialize as _;
use serde_json::{Value, json};

const DONE: &str = "kogge.dev/parted-recorded";

/// Must run before the controller starts.
pub async fn record(client: &Client) -> Result<(), Error> {
    if is_done(client, DONE).await? {
        return Ok(());
    }
    let resource = client.resource(&BINDING.api_version(), BINDING.name).await?;
    let stored = list(client, &resource).await?;
    let all: Vec<Decided> = stored.iter().filter_map(|it| Decided::deserialize(it).ok()).collect();
    let unit =
        |binding: &Decided| (binding.metadata.namespace.clone(), policy_key(&binding.metadata));
    let mut workloads: BTreeMap<_, BTreeSet<Anchors>> = BTreeMap::new();
    for binding in all.iter().filter(|it| it.usual_role() == Role::Workload) {
        workloads.entry(unit(binding)).or_default().insert(binding.anchors());
    }
    let keeps_data = |binding: &&Value| {
        object::condition(binding, condition::FAILOVER)
            .is_some_and(|it| it["reason"] == reason::KEEPS_DATA)
    };
    let stranded: BTreeSet<&str> = stored.iter().filter(keeps_data).map(object::uid).collect();
    for binding in &all {
        // A custom resource may turn out to be stateless.
        let may_follow =
            binding.usual_role() == Role::Follower || is_custom(&binding.spec.resource.key().group);
        let mut beside = workloads.get(&unit(binding)).into_iter().flatten();
        let is_stranded = stranded.contains(&*binding.metadata.uid);
        if may_follow && (is_stranded || beside.any(|it| differs(binding, it))) {
            let meta = &binding.metadata;
            annotate(client, &resource, &meta.namespace, &meta.name, &json!({PARTED: "true"}))
                .await?;
        }
    }
    mark_done(client, DONE).await
}

/// Whether an object might get other clusters if it followed this workload.
fn differs(binding: &Decided, workload: &Anchors) -> bool {
    let own = binding.anchors();
    let placement = binding.spec.placement.clone().unwrap_or_default();
    if workload.clusters.is_empty() {
        false
    } else if !placement.spread_constraints.is_empty() {
        own != *workload
    } else {
        !workload.clusters.is_subset(&own.clusters)
            || own.withdrawing != workload.withdrawing
            || chooses(&placement) && own.groups != workload.groups
    }
}
