//! The work of the hub for one change must not grow with the fleet. These tests count it at two sizes.

use kogge_agent::link::{ClusterState, Report, Unready};
use kogge_api::{condition, kind::BINDING};
use kogge_engine::cache::parsed_bytes;
use kogge_model::{object, omissions};
use kogge_rig::{
    Repository, Rig,
    instances::{config_map, kustomization, policy},
};
use kogge_testkit::Api;
use serde_json::{Value, json};

use crate::objects::{cluster_key, plain};

const GROUP_SIZE: usize = 4;
const SIZES: [usize; 2] = [40, 160];

/// Each group of clusters has a policy, and as many Deployments as clusters.
struct Groups {
    rig: Rig,
    hub: Api,
    size: usize,
}

fn name(number: usize) -> String {
    format!("c{number:03}")
}

impl Groups {
    fn of(size: usize) -> Self {
        let rig = Rig::without_clusters();
        let mut fleet = Self { hub: rig.stored(), rig, size: 0 };
        for number in 0..size {
            fleet.join(&(number / GROUP_SIZE).to_string());
        }
        for group in 0..size / GROUP_SIZE {
            fleet.policy(group, group);
        }
        for number in 0..size {
            fleet.deploy(&name(number), number / GROUP_SIZE);
        }
        fleet.settle(20);
        fleet
    }

    /// Places the Deployments of one group on the clusters of another.
    fn policy(&self, of: usize, on: usize) {
        let labels = |group: usize| json!({"matchLabels": {"group": group.to_string()}});
        let mut policy =
            plain("policy.karmada.io/v1alpha1", "PropagationPolicy", "default", &name(of));
        policy["spec"] = json!({"placement": {"clusterAffinity": {"labelSelector": labels(on)}},
            "resourceSelectors": [{"apiVersion": "apps/v1", "kind": "Deployment", "labelSelector": labels(of)}]});
        self.hub.apply(&policy);
    }

    fn join(&mut self, group: &str) {
        self.size += 1;
        self.label(self.size - 1, group);
        self.report(self.size - 1, Ok(()), 0);
    }

    fn label(&self, number: usize, group: &str) {
        let mut cluster = plain("cluster.karmada.io/v1alpha1", "Cluster", "", &name(number));
        cluster["metadata"]["labels"] = json!({"group": group});
        cluster["spec"] = json!({"id": name(number), "syncMode": "Pull"});
        self.hub.apply(&cluster);
    }

    fn report(&self, number: usize, ready: Result<(), Unready>, used: u32) {
        let allocated = [("cpu".to_owned(), used.to_string())].into();
        let state = ClusterState { ready: Some(ready), allocated, ..ClusterState::default() };
        self.rig.inside(|hub| {
            hub.record_contact(&name(number));
            hub.record_report(&name(number), Report::Cluster(Box::new(state)));
        });
    }

    fn deploy(&self, name: &str, group: usize) {
        let mut deployment = plain("apps/v1", "Deployment", "default", name);
        let labels = json!({"a": "b"});
        deployment["metadata"]["labels"] = json!({"group": group.to_string()});
        deployment["spec"] = json!({"selector": {"matchLabels": labels}, "template": {
            "metadata": {"labels": labels}, "spec": {"containers": [{"name": "a", "image": "a"}]}}});
        self.hub.apply(&deployment);
    }

    fn settle(&self, seconds: usize) {
        for _ in 0..seconds {
            self.rig.inside(|hub| (0..self.size).for_each(|it| hub.record_contact(&name(it))));
            self.rig.pass_seconds(1);
        }
    }

    /// The writes that a change causes, and the bytes that controllers parse for it.
    fn cost(&mut self, change: impl FnOnce(&mut Self)) -> (u64, usize) {
        let before = (self.rig.writes(), parsed_bytes());
        change(self);
        self.settle(10);
        (self.rig.writes() - before.0, parsed_bytes() - before.1)
    }

    fn binding(&self) -> Value {
        self.hub.find(&BINDING.key("default", "c000-deployment")).unwrap()
    }
}

fn costs(size: usize) -> Vec<(&'static str, (u64, usize))> {
    let mut fleet = Groups::of(size);
    let secret = plain("v1", "Secret", "default", "new");
    let away = Unready { reason: "ClusterNotReady".into(), message: String::new() };
    vec![
        ("a join", fleet.cost(|it| it.join("none"))),
        ("a label", fleet.cost(|it| it.label(size, "0"))),
        ("a Secret", fleet.cost(|it| it.hub.apply(&secret))),
        ("a Deployment", fleet.cost(|it| it.deploy("new", 1))),
        ("a policy", fleet.cost(|it| it.policy(2, 3))),
        ("an outage", fleet.cost(|it| it.report(size, Err(away), 0))),
    ]
}

#[test]
fn a_change_costs_the_same_in_a_larger_fleet() {
    let small = costs(SIZES[0]);
    let large = costs(SIZES[1]);
    for ((change, small), (_, large)) in small.into_iter().zip(large) {
        assert!(small.0 > 0, "{change} wrote nothing");
        // The order of tasks can add a run.
        let is_alike = large.0 <= small.0 * 3 / 2 && large.1 <= small.1 * 3 / 2;
        assert!(is_alike, "{change}: writes and parsed bytes {small:?}, then {large:?}");
    }
}

#[test]
fn a_binding_names_only_selected_clusters_and_follows_them() {
    let mut fleet = Groups::of(SIZES[0]);
    let before = fleet.binding();
    let message =
        object::text(object::condition(&before, condition::SCHEDULED).unwrap(), "/message");
    assert!(message.contains("placed on 4 of 4 selected clusters"), "{message}");
    assert_eq!(message.lines().skip(1).collect::<Vec<_>>(), [omissions::INCOMPLETE]);
    fleet.cost(|it| it.join("1"));
    assert_eq!(fleet.binding(), before);
    for (group, clusters) in [("0", GROUP_SIZE + 1), ("1", GROUP_SIZE)] {
        fleet.cost(|it| it.label(SIZES[0], group));
        assert_eq!(object::items(&fleet.binding(), "/spec/clusters").len(), clusters);
    }
    fleet.cost(|it| it.join("0"));
    assert_eq!(object::items(&fleet.binding(), "/spec/clusters").len(), GROUP_SIZE + 1);
}

#[test]
fn the_message_of_a_failed_placement_does_not_grow_with_its_clusters() {
    let mut fleet = Groups::of(SIZES[0]);
    for number in 0..fleet.size {
        fleet.label(number, "0");
    }
    fleet.settle(10);
    fleet.cost(|it| it.policy(0, 999));
    let binding = fleet.binding();
    let message =
        object::text(object::condition(&binding, condition::SCHEDULED).unwrap(), "/message");
    assert!(
        message.contains("stays on c000, c001, c002, c003, c004 and 35 more, although"),
        "{message}"
    );
    assert!(message.lines().count() < 5, "{message}");
}

#[test]
fn usage_is_written_twenty_times_a_second_and_ends_up_current() {
    let fleet = Groups::of(SIZES[1]);
    let seconds = 10;
    let before = fleet.rig.writes();
    for used in 1..=seconds {
        (0..fleet.size).for_each(|it| fleet.report(it, Ok(()), used));
        fleet.settle(1);
    }
    assert!(fleet.rig.writes() - before <= 21 * u64::from(seconds));
    fleet.settle(10);
    for number in 0..fleet.size {
        let cluster = fleet.hub.find(&cluster_key(&name(number))).unwrap();
        assert_eq!(cluster["status"]["resourceSummary"]["allocated"]["cpu"], seconds.to_string());
    }
}

/// Above 16 instances, parents take turns.
#[test]
fn wide_parents_follow_commits_faults_and_deletions() {
    const PARENTS: [&str; 2] = ["a", "b"];
    let mut rig = Rig::up(0);
    (0..17).for_each(|number| rig.add_bare(&name(number)));
    let files = |namespace, version| {
        PARENTS.map(|it| (format!("{it}/map.yaml"), config_map(namespace, it, version)))
    };
    let repository = Repository::with(&files("default", 1));
    let hub = rig.hub();
    hub.apply(repository.source("kogge-system", "apps", "5s"));
    for it in PARENTS {
        hub.apply(policy(it, "", "") + &kustomization(it, "apps", it, ""));
    }
    let both_show = |field: &str, text: &str| {
        for it in PARENTS {
            hub.shows(
                format!("get kustomization {it} -n kogge-system -o jsonpath={{.status.{field}}}"),
                text,
            );
        }
    };
    both_show("conditions[?(@.type=='Ready')].message", "17 of 17 clusters");
    both_show("conditions[?(@.type=='WorkloadsHealthy')].message", "healthy on 17 of 17");
    both_show("lastAppliedRevision", &repository.commit(&files("default", 2)));
    repository.commit(&files("missing", 3));
    both_show("conditions[?(@.type=='Ready')].reason", "InstanceFailed");
    hub.delete("kustomization a -n kogge-system");
    rig.cluster(&name(16)).wait_gone("get configmap a -n default");
}
