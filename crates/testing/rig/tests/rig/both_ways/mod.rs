//! Plays the same seeded changes of one application as templates and as instances. After each step, both
//! ways must give the same cluster and the same verdict, and that cluster must be what Git asks for.
//!
//! Reading order: this file, `application`, then `comparison` with the intended differences.

mod application;
mod comparison;

use std::{collections::BTreeSet, thread};

use kogge_model::ObjectKey;
use kogge_rig::{
    Dice, Repository,
    instances::{kustomization, namespace},
};
use kogge_testkit::{Api, kubectl::helm_or_skip};
use serde_json::{Value, json};

use self::{
    application::{Application, NAMESPACES, Part, placement},
    comparison::Expected,
};
use crate::mixed_histories::{
    host::{Host, Way},
    seeds,
};

/// A step that has not settled after this many seconds has failed.
const PATIENCE: u64 = 180;
const CHECK_INTERVAL: u64 = 4;

#[derive(Clone, Copy, Debug)]
enum Step {
    Toggle(Part),
    ChangeServiceType,
    ChangeStrategy,
    Migrate,
    /// The owner gets another name and another value, and its PVC is named after it.
    Rename,
    /// OpenShift adds the credentials of its registry to the ServiceAccount.
    AddPlatformSecret,
}

const STEPS: [Step; 11] = [
    Step::Toggle(Part::Autoscaler),
    Step::Toggle(Part::Variable),
    Step::Toggle(Part::RepeatedVariable),
    Step::Toggle(Part::UnusedClaim),
    Step::Toggle(Part::Protected),
    Step::Toggle(Part::StatefulSet),
    Step::ChangeServiceType,
    Step::ChangeStrategy,
    Step::Migrate,
    Step::Rename,
    Step::AddPlatformSecret,
];

/// The field managers with which a tool has applied the Deployment before kogge came.
const EARLIER_DEPLOYERS: [Option<(&str, &str)>; 4] = [
    Some(("argocd-controller", "Update")),
    Some(("kubectl-client-side-apply", "Update")),
    Some(("argocd-controller", "Apply")),
    None,
];

struct Game {
    host: Host,
    way: Way,
    repository: Repository,
    application: Application,
    kept: BTreeSet<String>,
    has_platform_secret: bool,
}

impl Game {
    fn start(way: Way, earlier_deployer: Option<(&str, &str)>) -> Self {
        let application = Application::first();
        let repository = Repository::with(&application.files(way));
        let host = Host::start(way);
        let cluster = host.cluster(0);
        for name in NAMESPACES {
            cluster.apply(namespace(name));
            if let Some((manager, operation)) = earlier_deployer {
                let live = cluster.try_apply(application.deployment(name)).unwrap();
                attribute(&cluster, &live, manager, operation);
            }
        }
        let source = repository.source("kogge-system", "shop", host.interval());
        host.hub().apply(placement() + &source + &kustomization("owners", "shop", "owners", ""));
        let kept = ["PersistentVolumeClaim/archive", "Secret/archive"].map(str::to_owned).into();
        Self { host, way, repository, application, kept, has_platform_secret: false }
    }

    fn take(&mut self, step: Step) {
        let application = &mut self.application;
        match step {
            Step::Toggle(part) => application.toggle(part),
            Step::ChangeServiceType => application.service_type += 1,
            Step::ChangeStrategy => application.strategy += 1,
            Step::Migrate => application.migration += 1,
            Step::Rename => {
                self.kept.insert(format!("PersistentVolumeClaim/data-{}", application.name));
                self.kept.insert(format!("Secret/password-{}", application.name));
                application.name += 1;
            }
            Step::AddPlatformSecret => {
                self.has_platform_secret = true;
                add_platform_secret(&self.host.cluster(0));
            }
        }
        application.version += 1;
        self.repository.commit(&application.files(self.way));
    }

    fn faults(&self) -> Vec<String> {
        let expected = Expected {
            application: &self.application,
            kept: &self.kept,
            has_platform_secret: self.has_platform_secret,
        };
        // The cluster is read last, so it has all that the owners report as done.
        let mut faults = comparison::verdicts(&self.host.hub());
        let both = comparison::read(&self.host.cluster(0));
        for (namespace, objects) in NAMESPACES.iter().zip(&both) {
            faults.extend(expected.faults(objects).iter().map(|it| format!("{namespace}: {it}")));
        }
        faults.extend(comparison::differences(&both));
        faults
    }

    /// Returns the faults that remain. A state counts when it lasts, since a deletion may come late.
    fn settle(&self) -> Vec<String> {
        let mut was_right = false;
        for _ in 0..PATIENCE / CHECK_INTERVAL {
            self.host.pass(CHECK_INTERVAL);
            let is_right = self.faults().is_empty();
            if is_right && was_right {
                return Vec::new();
            }
            was_right = is_right;
        }
        self.faults()
    }
}

/// Gives the fields that the test has just written to another field manager.
fn attribute(cluster: &Api, written: &Value, manager: &str, operation: &str) {
    let mut entries = written["metadata"]["managedFields"].clone();
    for entry in entries.as_array_mut().unwrap() {
        if entry["manager"].as_str().unwrap().starts_with("kubectl") {
            entry["manager"] = manager.into();
            entry["operation"] = operation.into();
        }
    }
    let patch = json!({"metadata": {"managedFields": entries}});
    cluster.merge(&ObjectKey::of(written), None, &patch).unwrap();
}

fn add_platform_secret(cluster: &Api) {
    for namespace in NAMESPACES {
        let key = ObjectKey::new("", "ServiceAccount", namespace, "web");
        let patch =
            json!({"imagePullSecrets": [{"name": "registry"}, {"name": "web-dockercfg-x7k2p"}]});
        let written = cluster.merge(&key, None, &patch).unwrap();
        attribute(cluster, &written, "openshift-controller-manager", "Update");
    }
}

/// Returns the first step after which the ways differ, with the faults.
fn play(way: Way, earlier_deployer: Option<(&str, &str)>, steps: &[Step]) -> Option<String> {
    let mut game = Game::start(way, earlier_deployer);
    for played in 0..=steps.len() {
        let faults = game.settle();
        if !faults.is_empty() {
            let steps = &steps[..played];
            return Some(format!(
                "{earlier_deployer:?}, then {steps:?}:\n  {}",
                faults.join("\n  ")
            ));
        }
        if let Some(step) = steps.get(played) {
            game.take(*step);
        }
    }
    None
}

/// Each step once, in the seed's order, and then `more` random ones.
fn history(seed: u64, more: usize) -> Vec<Step> {
    let mut dice = Dice(seed);
    let mut open = STEPS.to_vec();
    let mut steps = Vec::new();
    while !open.is_empty() {
        steps.push(open.remove(dice.below(open.len())));
    }
    steps.extend((0..more).map(|_| dice.pick(&STEPS)));
    steps
}

fn check_seeds(seeds: impl IntoIterator<Item = u64>, way: Way, more: usize) {
    let failure = |seed: u64| {
        let deployer = EARLIER_DEPLOYERS[usize::try_from(seed).unwrap() % EARLIER_DEPLOYERS.len()];
        // Each rig needs its own thread.
        let run = || play(way, deployer, &history(seed, more));
        thread::scope(|scope| scope.spawn(run).join().unwrap())
            .map(|it| format!("seed {seed}: {it}"))
    };
    let failures: Vec<String> = seeds.into_iter().filter_map(failure).collect();
    assert!(failures.is_empty(), "{}", failures.join("\n"));
}

#[test]
fn kustomizations_give_the_same_cluster() {
    check_seeds([0], Way::Rig, 5);
}

#[test]
fn many_kustomizations_give_the_same_cluster() {
    check_seeds(seeds("1..12"), Way::Rig, 20);
}

#[test]
fn releases_give_the_same_cluster() {
    let Some(_) = helm_or_skip() else { return };
    check_seeds(seeds("0..1"), Way::Helm, 0);
}
