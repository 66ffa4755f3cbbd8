//! Instances that have nothing to do.

use std::time::Duration;

use kogge_rig::{
    Cost, Repository, Rig,
    instances::{config_map, kustomization, policy},
};

use crate::check;

const PARENTS: [&str; 3] = ["a", "b", "c"];

/// Gives each parent an instance with so many objects on each cluster.
fn fleet(clusters: usize, parents: &[&str], objects: usize) -> (Rig, Repository) {
    let mut rig = Rig::up(0);
    (0..clusters).for_each(|number| rig.add_bare(&format!("c{number}")));
    let directory = |parent: &&str| {
        let all = (0..objects).map(|it| config_map("default", &format!("{parent}-{it}"), 1));
        (format!("{parent}/all.yaml"), all.collect::<String>())
    };
    let repository = Repository::with(&parents.iter().map(directory).collect::<Vec<_>>());
    let hub = rig.hub();
    hub.apply(repository.source("kogge-system", "apps", "24h"));
    for it in parents {
        hub.apply(policy(it, "", "") + &kustomization(it, "apps", it, ""));
    }
    rig.pass_seconds(60);
    (rig, repository)
}

fn unrelated_commit(instances: usize) -> Cost {
    let (mut rig, repository) = fleet(instances / PARENTS.len(), &PARENTS, 4);
    let commit = repository.commit(&[("README", "news")]);
    let request = "reconcile.fluxcd.io/requestedAt=now";
    let cost = rig.cost(Duration::from_mins(1), |rig| {
        rig.hub().annotate("gitrepository apps -n kogge-system", request);
    });
    let all = "kustomizations -n kogge-system -o jsonpath={.items[*].status.lastAppliedRevision}";
    assert_eq!(rig.hub().get(all).matches(&commit).count(), instances + PARENTS.len());
    cost
}

/// The size is the number of instances.
#[test]
fn commit_that_changes_no_object() {
    check("unrelated-commit", [6, 36], unrelated_commit);
}

/// The size is the number of objects.
#[test]
fn interval_of_an_unchanged_instance() {
    check("interval", [20, 80], |objects| {
        let (mut rig, _repository) = fleet(1, &["a"], objects);
        // Agents have work every ten minutes. The interval ends in the second of two such times.
        rig.hub().patch("kustomization a -n kogge-system", r#"{"spec": {"interval": "20m"}}"#);
        rig.pass_seconds(60);
        let cost = rig.cost(Duration::from_mins(10), |_| {});
        assert_eq!(cost.reconciles["kustomization"], 1);
        cost
    });
}

/// The size is the number of clusters, each with three instances.
#[test]
fn annotation_of_one_cluster() {
    check("cluster-annotation", [2, 12], |clusters| {
        let (mut rig, _repository) = fleet(clusters, &PARENTS, 1);
        rig.cost(Duration::from_mins(1), |rig| rig.hub().annotate("cluster c0", "owner=ann"))
    });
}
