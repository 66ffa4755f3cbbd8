//! Decides which clusters have an instance of a parent, and which instances go. Pure.

use std::collections::{BTreeMap, BTreeSet};

use kogge_api::{Message, argo::Definition, condition};
use kogge_model::{
    ObjectKey, command,
    text::{count, list},
    well_known::KNOWN_AS,
};
use kogge_owners::owner::{Owner, is_owner};
use kogge_placement::{Cluster, Policy, destination, instances};
use kogge_sync::{
    data::may_be_data,
    gate::{self, Deletion, Request, Wait, approval},
    inventory::Id,
};

/// The annotation of a parent that is ready also while its policy selects no cluster.
pub const ALLOW_NO_CLUSTERS: &str = "kogge.dev/allow-no-clusters";

const MOST_NAMED: usize = 5;

pub(super) struct Observed<'a> {
    pub parent: &'a Owner,
    pub policy: Option<&'a Policy>,
    pub clusters: &'a [Cluster],
    /// By cluster.
    pub instances: &'a BTreeMap<String, Owner>,
    /// The clusters with an instance that the policy no longer selects.
    pub dropped: &'a BTreeMap<String, Dropped>,
    /// The hub may lack clusters, labels or policies.
    pub is_recovering: bool,
}

#[derive(Default)]
pub(super) struct Dropped {
    /// The ids of the objects that other instances have there.
    pub taken: BTreeSet<String>,
    /// The gate's answer, if the cluster takes no removal now.
    pub waits: Option<Wait>,
}

#[derive(Debug, Default, PartialEq)]
pub(super) struct Plan {
    /// The clusters that have an instance afterwards, sorted.
    pub clusters: Vec<String>,
    /// The clusters whose instance is deleted.
    pub removed: Vec<String>,
    /// The message about instances that wait for an approval to be deleted.
    pub held: Option<Message>,
    /// The message about a policy for which no instance may be written.
    pub refusal: Option<String>,
    /// By cluster: the gate's answer, if the cluster keeps an older version.
    pub behind: BTreeMap<String, Wait>,
    /// The clusters among `behind` that have no instance yet.
    pub without_instance: BTreeSet<String>,
    /// The message about clusters of the policy that take no new instance now.
    pub later: Option<String>,
    /// Whether the policy asks for no cluster, and the parent allows that.
    pub is_idle: bool,
    /// The explanation of `clusters`.
    pub message: String,
}

pub(super) fn decide(seen: &Observed<'_>) -> Plan {
    let present = || seen.instances.keys().cloned().collect();
    let stay = |why: String| Plan {
        clusters: present(),
        message: if seen.instances.is_empty() {
            why
        } else {
            format!("{why}, so the instances stay where they are")
        },
        ..Plan::default()
    };
    let Some(policy) = seen.policy else { return stay("no policy selects it".to_owned()) };
    if let Some(why) = refusal(policy) {
        return Plan { refusal: Some(why.clone()), ..stay(why) };
    }
    let has_it =
        |name: &str| seen.instances.get(name).is_some_and(|instance| !instance.is_deleting());
    let selected =
        seen.clusters.iter().filter(|it| instances::selects(policy, it, has_it(&it.name)));
    let mut clusters: Vec<String> = selected.map(|it| it.name.clone()).collect();
    clusters.sort();
    let mut leaving: Vec<String> = present();
    leaving.retain(|it| has_it(it) && clusters.binary_search(it).is_err());
    let (mut removed, mut given_up): (Vec<_>, Vec<_>) =
        leaving.into_iter().partition(|it| is_succeeded(seen, it));
    let mut plan = if clusters.is_empty() {
        clusters = std::mem::take(&mut given_up);
        stay(unknown_destination(seen).unwrap_or_else(|| format!("{policy} selects no cluster")))
    } else {
        let message = format!("{policy} selects {}", count(clusters.len(), "cluster"));
        Plan { message, ..Plan::default() }
    };
    plan.held = why_held(seen, &given_up);
    if plan.held.is_some() {
        clusters.append(&mut given_up);
    } else {
        removed.append(&mut given_up);
    }
    let is_paused = seen.is_recovering || seen.parent.spec.suspend;
    for cluster in removed {
        // A deletion cannot be taken back, and the label may return before the cluster opens. An
        // approval counts only once, so it does not wait.
        let waits = seen.dropped.get(&cluster).and_then(|it| it.waits.clone());
        match waits.filter(|_| !seen.parent.is_approved()) {
            None if !is_paused => plan.removed.push(cluster),
            waits => {
                plan.behind.extend(waits.map(|why| (cluster.clone(), why)));
                clusters.push(cluster);
            }
        }
    }
    clusters.sort();
    plan.message.extend(forbidden(seen, policy));
    plan.message.extend(read_only(seen, policy));
    let later = later(seen, policy, &clusters);
    let is_idle = seen.parent.annotation(ALLOW_NO_CLUSTERS) == Some("true")
        && later.is_none()
        && !seen.clusters.iter().any(|it| instances::selects(policy, it, true));
    Plan { clusters, later, is_idle, ..plan }
}

/// The message about an Application of Argo CD whose cluster is not in the fleet.
fn unknown_destination(seen: &Observed<'_>) -> Option<String> {
    let wanted = Definition::of(&seen.parent.stored)?.spec.destination;
    let name = wanted.cluster();
    let run = command!("kubectl annotate cluster NAME {}={}", KNOWN_AS, name);
    destination::find(&wanted, seen.clusters).is_none().then(|| {
        format!("its destination {name} is not exactly one cluster of the fleet; an admin can run: {run}")
    })
}

/// The end of a message, with the clusters that the policy selects in vain.
fn forbidden(seen: &Observed<'_>, policy: &Policy) -> Option<String> {
    let is_forbidden =
        |it: &&Cluster| it.forbidden_by.is_some() && instances::selects(policy, it, true);
    let all: Vec<_> = seen.clusters.iter().filter(is_forbidden).collect();
    let rule = all.first()?.forbidden_by.as_ref()?;
    let names = list(all.iter().map(|it| &it.name), MOST_NAMED);
    Some(format!("; TenantPolicy {rule} does not allow {names}"))
}

/// The end of a message, with the read-only clusters that the policy matches.
fn read_only(seen: &Observed<'_>, policy: &Policy) -> Option<String> {
    let all = seen.clusters.iter().filter(|it| it.trust.is_only_shown());
    let names = list(all.filter(|it| instances::names(policy, it)).map(|it| &it.name), MOST_NAMED);
    (!names.is_empty()).then(|| format!("; read-only clusters get no instance ({names})"))
}

fn later(seen: &Observed<'_>, policy: &Policy, served: &[String]) -> Option<String> {
    let others = seen.clusters.iter().filter(|it| served.binary_search(&it.name).is_err());
    let with_obstacle = |cluster: &Cluster| {
        instances::obstacle(policy, cluster).map(|why| format!("{} ({why})", cluster.name))
    };
    let all: Vec<_> = others.filter_map(with_obstacle).collect();
    (!all.is_empty()).then(|| format!("no instance yet on {}", list(&all, MOST_NAMED)))
}

/// The objects of a cluster's instance that no other instance has.
fn untaken(seen: &Observed<'_>, cluster: &str) -> Vec<ObjectKey> {
    let is_taken = |id: &&str| seen.dropped.get(cluster).is_some_and(|it| it.taken.contains(*id));
    let ids = seen.instances[cluster].entries().iter().map(|entry| entry.id.as_str());
    ids.filter(|id| !is_taken(id)).filter_map(Id::parse).map(|it| it.key()).collect()
}

/// Whether other instances have all data of a cluster's instance, and most of its objects. Unrelated
/// instances often share a few. An instance that has applied nothing has nothing to lose.
fn is_succeeded(seen: &Observed<'_>, cluster: &str) -> bool {
    let total = seen.instances[cluster].entries().len();
    is_taken_over(&untaken(seen, cluster), total, |key| is_data(seen, cluster, key))
}

/// `left` are those of an instance's `total` objects that no other one has.
pub fn is_taken_over(
    left: &[ObjectKey],
    total: usize,
    is_data: impl Fn(&ObjectKey) -> bool,
) -> bool {
    left.is_empty()
        || 2 * left.len() < total && !left.iter().any(|key| is_data(key) || may_contain_data(key))
}

/// Whether the deletion of an object takes others along.
fn may_contain_data(key: &ObjectKey) -> bool {
    key.is_namespace() || key.is_definition() || is_owner(key)
}

/// The instance has recorded its data at its last change. Without that record the kind decides, as in
/// earlier releases. So it does for a removal that is held already, which no upgrade may let go.
fn is_data(seen: &Observed<'_>, cluster: &str, key: &ObjectKey) -> bool {
    let is_held = seen.parent.ready_reason() == condition::PRUNE_HELD;
    let status = &seen.instances[cluster].status;
    // A failed apply, a waiting prune and an automatic undo leave objects in the inventory that the record lacks.
    let is_whole =
        status.open_request.is_none() && status.stage.as_ref().is_none_or(|run| !run.keeps_objects);
    let Some(applied) = &status.applied else { return may_be_data(key) };
    applied.data.contains(&Id::of_key(key).to_string())
        || (is_held || !is_whole) && may_be_data(key)
}

pub(super) fn refusal(policy: &Policy) -> Option<String> {
    let fields = instances::unsupported(&policy.spec);
    let missing = &policy.spec.missing_overrides;
    if fields.is_empty() {
        let names = list(missing, MOST_NAMED);
        (!missing.is_empty()).then(|| format!("{policy} waits for its dependentOverrides {names}"))
    } else {
        Some(format!("{policy} has {}, which instances do not support", fields.join(", ")))
    }
}

fn why_held(seen: &Observed<'_>, leaving: &[String]) -> Option<Message> {
    let at_stake = |cluster: &String| {
        let mut objects = untaken(seen, cluster).into_iter();
        objects.find(|key| is_data(seen, cluster, key) || may_contain_data(key))
    };
    let but = |why: String| {
        format!("the policy no longer selects {}, but {why}", list(leaving, MOST_NAMED))
    };
    let unasked =
        leaving.iter().find_map(at_stake).map(|key| but(format!("that could delete {key}")));
    let are_most = leaving.len() > 1 && seen.instances.len() < 2 * leaving.len();
    let deletion = Deletion {
        excess: (are_most && unasked.is_none())
            .then(|| but("these are most of its clusters".into())),
        unasked,
        is_approved: seen.parent.is_approved(),
        commands: vec![("delete it there", approval(&seen.parent.key))],
        ..Deletion::default()
    };
    gate::obstacle(Request { deletion: Some(deletion), ..Request::default() }).map(Message::from)
}

#[cfg(test)]
mod tests {
    use kogge_model::well_known::APPROVE_DELETIONS;
    use serde_json::{Value, json};

    use super::*;

    const MAP: &str = "shop_a__ConfigMap";

    /// The clusters `a`, `b` and `c` each have an instance with one object.
    fn plan(placement: Option<Value>, id: &str, parent: &Value) -> Plan {
        plan_with(placement, id, parent, &BTreeMap::new())
    }

    fn plan_with(
        placement: Option<Value>,
        id: &str,
        parent: &Value,
        dropped: &BTreeMap<String, Dropped>,
    ) -> Plan {
        let cluster = |name: &str| Cluster { name: name.into(), ready: true, ..Cluster::default() };
        let instance =
            Owner::of(json!({"status": {"inventory": {"entries": [{"id": id, "v": "v1"}]}}}));
        let instances = ["a", "b", "c"].map(|it| (it.to_owned(), instance.clone())).into();
        let spec = placement.map(|it| serde_json::from_value(json!({"placement": it})).unwrap());
        let policy = spec.map(|spec| Policy { namespace: None, name: "dns".into(), spec });
        let policy = policy.as_ref();
        let clusters = &["a", "b", "c", "d"].map(cluster);
        decide(&Observed {
            parent: &Owner::of(parent.clone()),
            policy,
            clusters,
            instances: &instances,
            dropped,
            is_recovering: false,
        })
    }

    fn only(names: &[&str]) -> Option<Value> {
        Some(json!({"clusterAffinity": {"clusterNames": names}})).filter(|_| !names.is_empty())
    }

    #[test]
    fn instances_follow_the_policy() {
        let Plan { clusters, removed, held, .. } = plan(only(&["a", "b", "d"]), MAP, &json!({}));
        assert_eq!((clusters.concat(), removed.concat(), held), ("abd".into(), "c".into(), None));
    }

    #[test]
    fn parent_is_idle_only_on_request_and_with_a_policy_for_no_cluster() {
        let allowed = json!({"metadata": {"annotations": {ALLOW_NO_CLUSTERS: "true"}}});
        assert!(plan(only(&["later"]), MAP, &allowed).is_idle);
        assert!(!plan(only(&["later"]), MAP, &json!({})).is_idle);
        assert!(!plan(only(&["a"]), MAP, &allowed).is_idle);
        assert!(!plan(None, MAP, &allowed).is_idle);
    }

    #[test]
    fn data_definitions_and_most_clusters_need_an_approval() {
        let approved = json!({"metadata": {"annotations": {APPROVE_DELETIONS: "true"}}});
        for (stay, id) in [
            (&["a", "b"][..], "shop_a__PersistentVolumeClaim"),
            (&["a", "b"], "_carts.example.com_apiextensions.k8s.io_CustomResourceDefinition"),
            (&["a", "b"], "shop_db.c_helm.toolkit.fluxcd.io_HelmRelease"),
            (&["a"], MAP),
        ] {
            let Plan { clusters, removed, held, .. } = plan(only(stay), id, &json!({}));
            assert_eq!((clusters.concat(), removed.len(), held.is_some()), ("abc".into(), 0, true));
            assert_eq!(plan(only(stay), id, &approved).clusters, stay, "{id}");
        }
    }

    #[test]
    fn record_of_data_counts_only_for_the_inventory_of_a_whole_run() {
        let has_data = |mut status: Value| {
            status["applied"] = json!({"data": []});
            let seen = Observed {
                parent: &Owner::of(json!({})),
                policy: None,
                clusters: &[],
                instances: &[("a".to_owned(), Owner::of(json!({"status": status})))].into(),
                dropped: &BTreeMap::new(),
                is_recovering: false,
            };
            is_data(&seen, "a", &ObjectKey::new("", "PersistentVolumeClaim", "shop", "a"))
        };
        assert!(!has_data(json!({})), "the claim is marked as stateless");
        assert!(has_data(json!({"openRequest": {}})));
        assert!(has_data(json!({"stage": {"keepsObjects": true}})));
    }

    #[test]
    fn instance_goes_without_an_approval_once_another_one_has_its_data() {
        let claim = "shop_a__PersistentVolumeClaim";
        let taken = Dropped { taken: [claim.to_owned()].into(), waits: None };
        let dropped = [("c".to_owned(), taken)].into();
        for stay in [&["a", "b"][..], &["x"]] {
            let plan = plan_with(only(stay), claim, &json!({}), &dropped);
            assert_eq!((plan.clusters.concat(), plan.removed.concat()), ("ab".into(), "c".into()));
            assert_eq!(plan.held, None);
        }
    }

    #[test]
    fn instance_stays_on_a_closed_cluster() {
        let wait = Wait::Recovery;
        let closed = Dropped { waits: Some(wait.clone()), ..Dropped::default() };
        let plan = plan_with(only(&["a", "b"]), MAP, &json!({}), &[("c".into(), closed)].into());
        assert_eq!((plan.clusters.concat(), &plan.behind["c"]), ("abc".into(), &wait));
    }

    #[test]
    fn nothing_goes_without_a_usable_policy_or_while_suspended() {
        let spread = Some(json!({"spreadConstraints": [{"maxGroups": 1}]}));
        let plain = json!({});
        let suspended = json!({"spec": {"suspend": true}});
        for (placement, parent) in [
            (only(&[]), &plain),
            (only(&["x"]), &plain),
            (spread, &plain),
            (only(&["a", "b"]), &suspended),
        ] {
            let Plan { clusters, removed, .. } = plan(placement, MAP, parent);
            assert_eq!((clusters.concat(), removed.len()), ("abc".into(), 0));
        }
    }
}
