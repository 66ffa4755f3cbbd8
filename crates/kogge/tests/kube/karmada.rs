//! Policies and Karmada's other kinds on two real control planes. The hub dials `member1`, and the
//! agent of `member2` dials the hub.
//!
//! One test runs all scenarios, since each control plane takes long to start. Each scenario has its
//! own namespace and policies. `KOGGE_SCENARIO=NAME` runs only one.

use std::env;

use kogge_testkit::kube::{self, Cluster, Options};

use crate::{
    clusters::{path, sim_nodes_with},
    common::Kubectl,
    pulled::{Hub, agent},
    scenarios::{helm, plan, quotas, scaling, services, stages},
};

const NAMES: [&str; 2] = ["member1", "member2"];

/// The arguments are kubectl for the hub and for each cluster.
type Scenario = fn(&Kubectl, &[Kubectl; 2]);

const SCENARIOS: &[(&str, Scenario)] = &[
    ("stages", stages::run),
    ("plan", plan::run),
    ("quotas", quotas::run),
    ("scaling", scaling::run),
    ("services", services::run),
    ("helm", helm::run),
];

#[test]
fn policies_work_on_real_clusters() {
    let Some(binary) = kube::or_skip() else { return };
    let dir = tempfile::tempdir().unwrap();
    let Some(hub) = Hub::or_skip(dir.path(), "1h") else { return };
    let real = NAMES.map(|it| Cluster::start(&binary, &Options::named(it)).unwrap());
    let _nodes = [0, 1].map(|it| sim_nodes_with(dir.path(), NAMES[it], &real[it], &["--metrics"]));
    hub.ok(&["join", NAMES[0], "--cluster-kubeconfig", path(real[0].kubeconfig())]);
    let _agent = agent(&dir.path().join("agent"), real[1].kubeconfig(), &hub.local_token(NAMES[1]));
    for name in NAMES {
        hub.kubectl.wait(&["get", "cluster", name], "True");
    }
    let members = real.each_ref().map(|it| Kubectl {
        binary: hub.kubectl.binary.clone(),
        kubeconfig: it.kubeconfig().to_owned(),
    });
    let only = env::var("KOGGE_SCENARIO").ok();
    for (name, scenario) in SCENARIOS {
        if only.as_deref().is_none_or(|it| it == *name) {
            scenario(&hub.kubectl, &members);
        }
    }
}
