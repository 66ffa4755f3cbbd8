//! Keeps the kinds of other clusters from the chart of a release for the fleet.
//!
//! Helm reads its capabilities from the hub, which has learnt the kinds of all clusters. A chart sees a learnt
//! kind only if each cluster of its release serves it. A CRD that somebody has applied to the hub always counts.

use std::{collections::BTreeSet, sync::Arc};

use jiff::Timestamp;
use kogge_api::{
    Condition, Message, condition::CAPABILITIES_KEPT, find_condition, flux::HelmRelease, learnt,
    reason,
};
use kogge_engine::cache::Object;
use kogge_flux_core::context::Context;
use kogge_model::{
    ObjectKey, json,
    object::{self, text},
    text::list,
    well_known::DEFINITION_GROUP,
};
use kogge_owners::kinds::DEFINITION;
use kogge_placement::{Cluster, audit::fits_any};
use kogge_release::{Stored, Target, Withheld, helm::Withholds};
use serde_json::Value;

use super::{Subject, chart::Origin, hooks::in_namespace};

const MOST_NAMED: usize = 3;

/// A kind that the hub serves only because a cluster does.
struct Learnt {
    group: String,
    kind: String,
    api_versions: Vec<String>,
    since: Timestamp,
}

impl Learnt {
    fn of(stored: &Object) -> Option<Arc<Self>> {
        stored.derive(|stored| {
            let definition = stored.value();
            let group = text(&definition, "/spec/group").to_owned();
            let versions = object::items(&definition, "/spec/versions").iter();
            let served = versions.filter(|it| it["served"] == true);
            Some(Self {
                kind: text(&definition, "/spec/names/kind").to_owned(),
                api_versions: served.map(|it| format!("{group}/{}", text(it, "/name"))).collect(),
                since: json::time(&definition["metadata"]["creationTimestamp"]).unwrap_or_default(),
                group,
            })
        })
    }
}

/// Returns the rule for one run of Helm.
pub(super) fn withholds(subject: &Subject) -> Withholds {
    if subject.to.is_remote() {
        return Arc::new(|_, _| Withheld::default());
    }
    let hub = subject.to.hub.clone();
    let target = Target::wanted(&subject.it);
    Arc::new(move |rendered, running| {
        withheld(&hub, &clusters_for(&hub, &target, rendered), running, Timestamp::MAX)
    })
}

/// Whether an upgrade on a changed copy of the hub may show the chart other APIs than it has seen.
pub fn changes_apis(hubs: [&Context; 2], release: &HelmRelease, objects: &[Value]) -> bool {
    let target = Target::wanted(release);
    let [before, after] =
        hubs.map(|hub| withheld(hub, &clusters_for(hub, &target, objects), &[], Timestamp::MAX));
    find_condition(&release.status.conditions, CAPABILITIES_KEPT).is_some() || after != before
}

/// The condition of a settled release whose chart has seen an API that it will not see again.
pub(super) async fn warning(
    subject: &Subject,
    stored: &Stored,
    chart: &Origin,
) -> Option<Condition> {
    let hub = &subject.to.hub;
    if withheld(hub, &hub.fleet.clusters(), &[], stored.last_deployed).0.is_empty() {
        return None;
    }
    let objects = stored.objects();
    let clusters = clusters_for(hub, &Target::wanted(&subject.it), &objects);
    let withheld = withheld(hub, &clusters, &objects, stored.last_deployed);
    if withheld.0.is_empty() {
        return None;
    }
    // The next upgrade reports a chart that cannot be read.
    let archive = chart.clone().archive().await.ok()?;
    let named = tokio::task::spawn_blocking(move || withheld.named_in(&archive)).await;
    let named = named.ok()?.ok()??;
    if named.0.is_empty() || stored.withheld == Some(named.digest()) {
        return None;
    }
    let cause = format!(
        "the next upgrade may change objects, and delete some without data, since the chart will not see {}, which a cluster of \
         the release lacks",
        list(&named.0, MOST_NAMED)
    );
    let message = Message::from(cause).advice(
        "if the chart should go on seeing an API, apply its CRD to the hub; otherwise upgrade the \
         release when it suits you",
    );
    Some(Condition::new(CAPABILITIES_KEPT, false, reason::API_WITHHELD, message))
}

/// The clusters on which the policies allow the workloads, or else any of the objects. Spare clusters count,
/// so that a failover changes nothing. Without a policy, the release may come to any cluster.
fn clusters_for(hub: &Context, target: &Target, objects: &[Value]) -> Vec<Cluster> {
    let fleet = hub.fleet.clusters();
    let allowed = |wanted: fn(&Value) -> bool| {
        let placement = |object: &Value| {
            let mut object = in_namespace(object, &target.namespace);
            kogge_release::mark(&mut object, &target.name, &target.namespace);
            hub.fleet.placement(&object)
        };
        let placements: Vec<_> =
            objects.iter().filter(|it| wanted(it)).filter_map(placement).collect();
        let is_allowed = |cluster: &&Cluster| {
            placements.iter().any(|it| fits_any(it, std::slice::from_ref(*cluster)))
        };
        let clusters: Vec<Cluster> = fleet.iter().filter(is_allowed).cloned().collect();
        (!clusters.is_empty()).then_some(clusters)
    };
    allowed(|it| object::pod_template(it)["spec"]["containers"].is_array())
        .or_else(|| allowed(|_| true))
        .unwrap_or_else(|| fleet.to_vec())
}

/// The APIs that the hub has learnt up to `time`, and that one of the clusters lacks.
///
/// A kind stays if the release has `present` objects of it that some of the clusters can run. Otherwise a new
/// cluster without that kind would delete those objects from the others.
fn withheld(hub: &Context, clusters: &[Cluster], present: &[Value], time: Timestamp) -> Withheld {
    let definitions =
        hub.cache.keys(|(group, kind)| group == DEFINITION_GROUP && kind == DEFINITION);
    let is_replaced = |key: &ObjectKey| definitions.iter().any(|it| it.name == key.name);
    let all = hub.cache.all(learnt::KIND.group, learnt::KIND.name);
    let learnt =
        all.iter().filter(|(key, _)| !is_replaced(key)).filter_map(|(_, it)| Learnt::of(it));
    let mut apis = BTreeSet::new();
    let mut visible_versions = BTreeSet::new();
    for learnt in learnt.filter(|it| it.since <= time) {
        let Learnt { group, kind, api_versions, .. } = &*learnt;
        let is_in_definitions = definitions
            .iter()
            .any(|key| key.name.split_once('.').is_some_and(|(_, own)| own == group));
        for version in api_versions {
            let serves = |cluster: &Cluster| cluster.serves(version, kind);
            let is_used =
                present.iter().any(|it| it["apiVersion"] == *version && it["kind"] == *kind);
            let is_visible = clusters.iter().all(serves) || is_used && clusters.iter().any(serves);
            if !is_visible {
                apis.extend([version.clone(), format!("{version}/{kind}")]);
            }
            if is_visible || is_in_definitions {
                visible_versions.insert(version.clone());
            }
        }
    }
    Withheld(&apis - &visible_versions)
}
