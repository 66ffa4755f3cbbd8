//! The work of the hub for one change must not grow with the fleet. These tests count it at two sizes.

use std::time::Duration;

use kogge_agent::link::{ClusterState, Report, Unready};
use kogge_api::{condition, kind::BINDING};
use kogge_engine::cache::parsed_bytes;
use kogge_model::{object, omissions};
use serde_json::{Value, json};

use super::{
    objects::plain,
    rig::{Api, Rig, now},
};

const GROUP_SIZE: usize = 4;
const SIZES: [usize; 2] = [40, 160];

/// Each group of clusters has a policy, and as many Deployments as clusters.
struct Fleet {
    rig: Rig,
    hub: Api,
    size: usize,
}

fn name(number: usize) -> String {
    format!("c{number:03}")
}

impl Fleet {
    async fn of(size: usize) -> Self {
        let rig = Rig::without_clusters().await;
        let mut fleet = Self { hub: rig.hub().unwrap(), rig, size: 0 };
        for number in 0..size {
            fleet.join(&(number / GROUP_SIZE).to_string()).await;
        }
        for group in 0..size / GROUP_SIZE {
            fleet.policy(group, group).await;
        }
        for number in 0..size {
            fleet.deploy(&name(number), number / GROUP_SIZE).await;
        }
        fleet.settle(20).await;
        fleet
    }

    /// Places the Deployments of one group on the clusters of another.
    async fn policy(&self, of: usize, on: usize) {
        let labels = |group: usize| json!({"matchLabels": {"group": group.to_string()}});
        let mut policy =
            plain("policy.karmada.io/v1alpha1", "PropagationPolicy", "default", &name(of));
        policy["spec"] = json!({"placement": {"clusterAffinity": {"labelSelector": labels(on)}},
            "resourceSelectors": [{"apiVersion": "apps/v1", "kind": "Deployment", "labelSelector": labels(of)}]});
        self.hub.apply(&policy).await.unwrap();
    }

    async fn join(&mut self, group: &str) {
        self.size += 1;
        self.label(self.size - 1, group).await;
        self.report(self.size - 1, Ok(()), 0);
    }

    async fn label(&self, number: usize, group: &str) {
        let mut cluster = plain("cluster.karmada.io/v1alpha1", "Cluster", "", &name(number));
        cluster["metadata"]["labels"] = json!({"group": group});
        cluster["spec"] = json!({"id": name(number), "syncMode": "Pull"});
        self.hub.apply(&cluster).await.unwrap();
    }

    fn report(&self, number: usize, ready: Result<(), Unready>, used: u32) {
        let allocated = [("cpu".to_owned(), used.to_string())].into();
        let state = ClusterState { ready: Some(ready), allocated, ..ClusterState::default() };
        self.rig.reports().record_contact(&name(number), None, now());
        self.rig.reports().record(&name(number), Report::Cluster(Box::new(state)));
    }

    async fn deploy(&self, name: &str, group: usize) {
        let (mut deployment, labels) =
            (plain("apps/v1", "Deployment", "default", name), json!({"a": "b"}));
        deployment["metadata"]["labels"] = json!({"group": group.to_string()});
        deployment["spec"] = json!({"selector": {"matchLabels": labels}, "template": {
            "metadata": {"labels": labels}, "spec": {"containers": [{"name": "a", "image": "a"}]}}});
        self.hub.apply(&deployment).await.unwrap();
    }

    async fn settle(&self, seconds: usize) {
        for _ in 0..seconds {
            (0..self.size).for_each(|it| self.rig.reports().record_contact(&name(it), None, now()));
            super::pass(Duration::from_secs(1)).await;
        }
    }

    /// The writes that a change causes, and the bytes that controllers parse for it.
    async fn cost(&mut self, change: impl AsyncFnOnce(&mut Self)) -> (u64, usize) {
        let before = (self.rig.writes(), parsed_bytes());
        change(self).await;
        self.settle(10).await;
        (self.rig.writes() - before.0, parsed_bytes() - before.1)
    }

    async fn binding(&self) -> Value {
        self.hub.get(&BINDING.key("default", "c000-deployment")).await.unwrap()
    }
}

async fn costs(size: usize) -> Vec<(&'static str, (u64, usize))> {
    let mut fleet = Fleet::of(size).await;
    let secret = plain("v1", "Secret", "default", "new");
    let away = Unready { reason: "ClusterNotReady".into(), message: String::new() };
    vec![
        ("a join", fleet.cost(async |it| it.join("none").await).await),
        ("a label", fleet.cost(async |it| it.label(size, "0").await).await),
        ("a Secret", fleet.cost(async |it| drop(it.hub.apply(&secret).await.unwrap())).await),
        ("a Deployment", fleet.cost(async |it| it.deploy("new", 1).await).await),
        ("a policy", fleet.cost(async |it| it.policy(2, 3).await).await),
        ("an outage", fleet.cost(async |it| it.report(size, Err(away), 0)).await),
    ]
}

#[tokio::test(start_paused = true)]
async fn a_change_costs_the_same_in_a_larger_fleet() {
    let (small, large) = (costs(SIZES[0]).await, costs(SIZES[1]).await);
    for ((change, small), (_, large)) in small.into_iter().zip(large) {
        assert!(0 < small.0, "{change} wrote nothing");
        // The order of tasks can add a run.
        let is_alike = large.0 <= small.0 * 3 / 2 && large.1 <= small.1 * 3 / 2;
        assert!(is_alike, "{change}: writes and parsed bytes {small:?}, then {large:?}");
    }
}

#[tokio::test(start_paused = true)]
async fn a_binding_names_only_selected_clusters_and_follows_them() {
    let mut fleet = Fleet::of(SIZES[0]).await;
    let before = fleet.binding().await;
    let message =
        object::text(object::condition(&before, condition::SCHEDULED).unwrap(), "/message");
    assert!(message.contains("placed on 4 of 4 selected clusters"), "{message}");
    assert_eq!(message.lines().skip(1).collect::<Vec<_>>(), [omissions::INCOMPLETE]);
    fleet.cost(async |it| it.join("1").await).await;
    assert_eq!(fleet.binding().await, before);
    for (group, clusters) in [("0", GROUP_SIZE + 1), ("1", GROUP_SIZE)] {
        fleet.cost(async |it| it.label(SIZES[0], group).await).await;
        assert_eq!(object::items(&fleet.binding().await, "/spec/clusters").len(), clusters);
    }
    fleet.cost(async |it| it.join("0").await).await;
    assert_eq!(object::items(&fleet.binding().await, "/spec/clusters").len(), GROUP_SIZE + 1);
}

#[tokio::test(start_paused = true)]
async fn the_message_of_a_failed_placement_does_not_grow_with_its_clusters() {
    let mut fleet = Fleet::of(SIZES[0]).await;
    for number in 0..fleet.size {
        fleet.label(number, "0").await;
    }
    fleet.settle(10).await;
    fleet.cost(async |it| it.policy(0, 999).await).await;
    let binding = fleet.binding().await;
    let message =
        object::text(object::condition(&binding, condition::SCHEDULED).unwrap(), "/message");
    assert!(
        message.contains("stays on c000, c001, c002, c003, c004 and 35 more, although"),
        "{message}"
    );
    assert!(message.lines().count() < 5, "{message}");
}

#[tokio::test(start_paused = true)]
async fn usage_is_written_twenty_times_a_second_and_ends_up_current() {
    let (fleet, seconds) = (Fleet::of(SIZES[1]).await, 10);
    let before = fleet.rig.writes();
    for used in 1..=seconds {
        (0..fleet.size).for_each(|it| fleet.report(it, Ok(()), used));
        fleet.settle(1).await;
    }
    assert!(fleet.rig.writes() - before <= 21 * u64::from(seconds));
    fleet.settle(10).await;
    for number in 0..fleet.size {
        let cluster =
            fleet.hub.get(&crate::state::kinds::cluster_key(&name(number))).await.unwrap();
        assert_eq!(cluster["status"]["resourceSummary"]["allocated"]["cpu"], seconds.to_string());
    }
}
