//! Random writes with every verb of kubectl, sent to the hub and to a real API server. The copies
//! on a member must equal the objects of the real server.

use std::path::Path;

use kogge_testkit::{
    Deadline,
    kube::{self, Cluster, Options},
};

use crate::{
    clusters::{self, path},
    common::{Kubectl, SOON},
    writes::{self, ROUNDS, Random, Step, contents, differences},
};

const POLICY: &str = r#"{"apiVersion": "policy.karmada.io/v1alpha1",
"kind": "PropagationPolicy", "metadata": {"name": "all", "namespace": "fleet"},
"spec": {"resourceSelectors": [{"apiVersion": "*", "kind": "*"}], "placement": {}}}"#;

/// The namespace that the hub fills on the member, and the one that kubectl fills there.
const FLEET: &str = "fleet";
const REFERENCE: &str = "reference";

/// Runs one step on both servers, which must both accept or both refuse it.
fn play(step: &Step, dir: &Path, hub: &Kubectl, member: &Kubectl) {
    let file = dir.join("objects.json");
    std::fs::write(&file, step.objects.to_string()).expect("written");
    let run = |kubectl: &Kubectl, namespace: &str| {
        let mut args = step.args.clone();
        args.extend(["-n", namespace, "-f", path(&file)]);
        // `kubectl replace` reads the version first, and a controller may write before it does.
        let is_race = |error: &String| step.args == ["replace"] && error.contains("(Conflict)");
        let mut tries = (0..5).map(|_| kubectl.run(&args));
        tries.find(|result| !result.as_ref().is_err_and(is_race)).expect("no lasting conflict")
    };
    let (ours, real) = (run(hub, FLEET), run(member, REFERENCE));
    assert_eq!(
        ours.is_ok(),
        real.is_ok(),
        "kubectl {:?} of {}\nthe hub: {ours:?}\na real server: {real:?}",
        step.args,
        step.objects
    );
}

#[test]
fn members_match_a_real_server_after_random_writes() {
    let Some(binary) = kube::or_skip() else { return };
    let dir = tempfile::tempdir().expect("temp dir");
    let cluster = Cluster::start(&binary, &Options::named("eu")).expect("a cluster");
    let Some(fleet) = clusters::hub(dir.path()) else { return };
    fleet.ok(&["join", "eu", "--cluster-kubeconfig", path(cluster.kubeconfig())]);
    let hub = &fleet.kubectl;
    let member =
        Kubectl { binary: hub.binary.clone(), kubeconfig: cluster.kubeconfig().to_owned() };
    hub.ok(&["create", "namespace", FLEET]);
    member.ok(&["create", "namespace", REFERENCE]);
    let policy = dir.path().join("policy.json");
    std::fs::write(&policy, POLICY).expect("written");
    hub.ok(&["apply", "-f", path(&policy)]);

    let random = Random::from_environment();
    eprintln!("KOGGE_SEED={}", random.seed());
    let mut groups = writes::groups();
    for round in 0..ROUNDS {
        for group in &mut groups {
            play(&group.next(&random), dir.path(), hub, &member);
        }
        let want = contents(&member, REFERENCE);
        let end = Deadline::after(SOON);
        loop {
            let remaining = differences(&contents(&member, FLEET), &want);
            if remaining.is_empty() {
                break;
            }
            let log = || fleet.hub.log_tail(20);
            assert!(!end.is_over(), "round {round}:\n{}\n{}", remaining.join("\n"), log());
        }
    }
}
