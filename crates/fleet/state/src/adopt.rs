//! Decides whether an agent's cluster is a member, and registers clusters that the hub has lost.
//!
//! An agent with a valid certificate but without a Cluster is adopted: the hub creates its Cluster
//! again, from data that the agent remembers. It receives no desired state until a user accepts it.

use jiff::Timestamp;
use kogge_agent::remote_link::{Dismissal, Facts};
pub use kogge_api::hub_annotations::ADOPTED;
use kogge_api::{
    Message,
    fleet::{Cluster, ClusterSpec, SyncMode},
    kind::CLUSTER,
};
use kogge_client::Error;
use kogge_engine::events::Event;
use kogge_model::{
    command, object,
    well_known::{LAST_APPLIED, NOT_READY_TAINT, UNREACHABLE_TAINT},
};
use kogge_view::CLUSTER_API_VERSION;
use serde_json::{Value, json};

use crate::{
    context::{Context, Shared},
    departures::Departure,
    kinds::{cluster_key, stored_cluster},
};

const ADOPTED_REASON: &str = "Adopted";

/// The status of an agent with a valid certificate.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum AgentStatus {
    Member,
    /// The fleet does not need this agent, or no longer.
    Dismissed(Dismissal),
    /// The hub has lost the Cluster and adopts it.
    Unregistered,
    /// The hub cannot decide yet, for this reason.
    Undecided(String),
}

/// Returns the status of the agent of cluster `name`. `id` is the uid in its certificate.
pub fn status(hub: &Context, name: &str, id: &str) -> AgentStatus {
    let found = stored_cluster(&hub.cache, name);
    let departure = hub.departures.of(name, (hub.now)());
    decide(name, id, found.as_deref(), departure, hub.recovery.is_active())
}

fn decide(
    name: &str,
    id: &str,
    cluster: Option<&Cluster>,
    departure: Departure,
    recovering: bool,
) -> AgentStatus {
    let has_left = |why: String| AgentStatus::Dismissed(Dismissal { why, has_left: true });
    let Some(it) = cluster else {
        return match departure {
            Departure::Left => {
                has_left(format!("cluster {name} is not a member of this fleet, or no longer"))
            }
            Departure::NotLeft => AgentStatus::Unregistered,
            Departure::Unknown => AgentStatus::Undecided(format!(
                "the hub is still checking whether cluster {name} has left the fleet"
            )),
        };
    };
    // The hub adopted it before it received the fence that removes it.
    let was_removed = is_adopted(it) && departure == Departure::Left;
    if it.metadata.deletion_timestamp.is_some() || was_removed {
        return has_left(format!("cluster {name} is leaving the fleet"));
    }
    if it.spec.id != id {
        let why = format!("another cluster is now a member as {name}");
        // The Cluster may be wrong. If two clusters had this name, the hub adopted the first to
        // dial.
        return if recovering || is_adopted(it) {
            AgentStatus::Undecided(format!(
                "{why}; to join this one under another name, run kogge token create"
            ))
        } else {
            has_left(why)
        };
    }
    if it.spec.sync_mode != SyncMode::Pull {
        let why = format!("the hub dials cluster {name} itself: its spec.syncMode is Push");
        // A restored Cluster may be older than the agent.
        if recovering {
            return AgentStatus::Undecided(why);
        }
        return AgentStatus::Dismissed(Dismissal { why, has_left: false });
    }
    AgentStatus::Member
}

fn is_adopted(cluster: &Cluster) -> bool {
    cluster.metadata.annotations.contains_key(ADOPTED)
}

/// Whether a user has applied the whole Cluster, for example from a backup. It then no longer
/// counts as adopted.
pub fn is_reapplied(cluster: &Value) -> bool {
    let entries = cluster.pointer("/metadata/managedFields").and_then(Value::as_array);
    let applied =
        |it: &Value| it["operation"] == "Apply" && it.pointer("/fieldsV1/f:spec").is_some();
    object::annotation(cluster, LAST_APPLIED).is_some()
        || entries.into_iter().flatten().any(applied)
}

/// Returns why an adopted cluster receives no desired state yet, if it is not accepted. Nothing has
/// been placed on it yet, so the agent would delete its workloads.
pub fn pending(hub: &Context, name: &str) -> Option<Message> {
    stored_cluster(&hub.cache, name).is_some_and(|it| is_adopted(&it)).then(|| message(name))
}

/// Accepts all adopted clusters at the end of a recovery. They receive desired state from now on.
/// Returns the written Clusters.
pub async fn accept_all(hub: &Context) -> Result<Vec<Value>, Error> {
    let resource = CLUSTER.resource();
    let none = json!({"metadata": {"annotations": {ADOPTED: null}}});
    let mut written = Vec::new();
    for (key, _) in hub.cache.all(CLUSTER.group, CLUSTER.name) {
        if pending(hub, &key.name).is_some() {
            written.push(hub.client.merge(&resource, "", &key.name, None, &none).await?);
        }
    }
    Ok(written)
}

/// The facts that the hub last sent to an agent, and the revision of the Cluster that it last read
/// for them.
#[derive(Default)]
pub struct FactUpdates {
    facts: Option<Facts>,
    revision: u64,
}

impl FactUpdates {
    /// Returns the facts if they have changed. An adopted Cluster has none, since those that its
    /// agent remembers are better.
    pub fn next(&mut self, hub: &Context, name: &str) -> Option<Facts> {
        let key = cluster_key(name);
        let object = hub.cache.get(&key).filter(|it| it.revision != self.revision)?;
        self.revision = object.revision;
        let cluster = object.shared::<Cluster>()?;
        let facts = (!is_adopted(&cluster)).then(|| facts_of((*cluster).clone()))?;
        if self.facts.as_ref() == Some(&facts) {
            return None;
        }
        self.facts = Some(facts.clone());
        Some(facts)
    }
}

pub fn facts_of(cluster: Cluster) -> Facts {
    let Cluster { metadata, spec, .. } = cluster;
    let zones = spec.all_zones();
    let ClusterSpec { provider, region, taints, .. } = spec;
    set_by_users(Facts { labels: metadata.labels, provider, region, zones, taints })
}

/// Removes the labels and taints that only the hub may set. It sets them again itself.
fn set_by_users(mut facts: Facts) -> Facts {
    let is_own = |key: &str| {
        key.starts_with("kogge.dev/") || [NOT_READY_TAINT, UNREACHABLE_TAINT].contains(&key)
    };
    facts.labels.retain(|key, _| !is_own(key));
    facts.taints.retain(|it| !is_own(&it.key));
    facts
}

/// Creates the Cluster of an unregistered agent, with the facts that the agent remembers, and
/// records an event.
pub async fn adopt(hub: &Shared, name: &str, id: &str, facts: Option<Facts>) -> Result<(), Error> {
    let cluster = adopted_cluster(name, id, (hub.now)(), facts.unwrap_or_default());
    match hub.client.create(&CLUSTER.resource(), &cluster).await {
        Ok(created) => {
            tracing::warn!(target: "kogge_hub::pull::adopt", cluster = name, "adopted a cluster with a valid certificate");
            hub.events.record(Event::about(&created, true, ADOPTED_REASON, message(name).text));
            Ok(())
        }
        // The Cluster exists, but the cache did not have it yet.
        Err(error) if error.is_conflict() => Ok(()),
        Err(error) => Err(error),
    }
}

/// The message of the condition and of the event.
pub fn message(name: &str) -> Message {
    let accept = command!("kubectl annotate cluster {} {}-", name, ADOPTED);
    let remove = command!("kogge unjoin {}", name);
    let cause = format!(
        "cluster {name} has a valid certificate, but the hub had lost its Cluster, so it created \
         a new one with the labels, region and taints that the agent remembers; the cluster keeps \
         its workloads and receives no changes"
    );
    Message::from(cause)
        .admin_to("remove it", remove)
        .admin_to("accept it after a look at the Cluster", accept)
}

fn adopted_cluster(name: &str, id: &str, now: Timestamp, facts: Facts) -> Value {
    let Facts { labels, provider, region, zones, taints } = set_by_users(facts);
    json!({
        "apiVersion": CLUSTER_API_VERSION, "kind": "Cluster",
        "metadata": {
            "name": name, "labels": labels, "annotations": {ADOPTED: format!("{now:.0}")},
        },
        "spec": {
            "id": id, "syncMode": "Pull",
            "provider": provider, "region": region, "zones": zones, "taints": taints,
        },
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn cluster(id: &str) -> Cluster {
        let cluster = adopted_cluster("eu", id, Timestamp::UNIX_EPOCH, Facts::default());
        serde_json::from_value(cluster).unwrap()
    }

    #[track_caller]
    fn check(cluster: Option<&Cluster>, departure: Departure, recovering: bool, want: &str) {
        let got = match decide("eu", "1", cluster, departure, recovering) {
            AgentStatus::Member => "member",
            AgentStatus::Unregistered => "unregistered",
            AgentStatus::Undecided(_) => "undecided",
            AgentStatus::Dismissed(it) if it.has_left => "left",
            AgentStatus::Dismissed(_) => "not needed",
        };
        assert_eq!(got, want);
    }

    #[test]
    fn agent_without_a_cluster_is_dismissed_only_if_it_was_removed() {
        for recovering in [false, true] {
            check(None, Departure::Left, recovering, "left");
            check(None, Departure::NotLeft, recovering, "unregistered");
            check(None, Departure::Unknown, recovering, "undecided");
        }
    }

    #[test]
    fn second_cluster_of_a_name_is_dismissed_only_if_the_first_one_joined() {
        let mut joined = cluster("2");
        joined.metadata.annotations.clear();
        check(Some(&joined), Departure::NotLeft, false, "left");
        check(Some(&joined), Departure::NotLeft, true, "undecided");
        check(Some(&cluster("2")), Departure::NotLeft, false, "undecided");
        joined.spec.id = "1".into();
        check(Some(&joined), Departure::Left, false, "member");
        check(Some(&cluster("1")), Departure::Left, false, "left");
    }

    #[test]
    fn facts_contain_only_data_that_users_set() {
        let mut before = cluster("1");
        before.metadata.labels = [("tier", "gold"), ("kogge.dev/federation", "f")]
            .map(|it| (it.0.into(), it.1.into()))
            .into();
        before.spec.region = "east".into();
        let taint = |key: &str| kogge_api::fleet::Taint { key: key.into(), ..Default::default() };
        before.spec.taints = [UNREACHABLE_TAINT, "gpu", "kogge.dev/leaving"].map(taint).into();
        let facts = facts_of(before);
        let again = adopted_cluster("eu", "1", Timestamp::UNIX_EPOCH, facts.clone());
        let again: Cluster = serde_json::from_value(again).unwrap();
        assert_eq!(again.metadata.labels, [("tier".to_owned(), "gold".to_owned())].into());
        assert_eq!((&*again.spec.region, &again.spec.taints[..]), ("east", &[taint("gpu")][..]));
        assert_eq!(facts_of(again), facts);
    }

    fn managed(operation: &str, fields: &Value) -> Value {
        json!([{"manager": "kubectl", "operation": operation, "fieldsV1": fields}])
    }

    #[test]
    fn cluster_is_reapplied_if_a_user_applied_its_spec() {
        let adopted = adopted_cluster("eu", "1", Timestamp::UNIX_EPOCH, Facts::default());
        let mut it = adopted.clone();
        let spec = json!({"f:spec": {"f:region": {}}});
        it["metadata"]["managedFields"] = managed("Update", &spec);
        assert!(!is_reapplied(&it));
        it["metadata"]["managedFields"] = managed("Apply", &json!({"f:metadata": {}}));
        assert!(!is_reapplied(&it));
        it["metadata"]["managedFields"] = managed("Apply", &spec);
        assert!(is_reapplied(&it));
        let mut it = adopted;
        it["metadata"]["annotations"]["kubectl.kubernetes.io/last-applied-configuration"] =
            "{}".into();
        assert!(is_reapplied(&it));
    }

    #[test]
    fn cluster_that_the_hub_dials_needs_no_agent() {
        let mut it = cluster("1");
        it.spec.sync_mode = SyncMode::Push;
        check(Some(&it), Departure::NotLeft, false, "not needed");
        check(Some(&it), Departure::NotLeft, true, "undecided");
    }
}
