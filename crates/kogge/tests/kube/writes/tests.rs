//! Random writes with every verb of kubectl, sent to the hub and to a real API server. The copies
//! on a member must equal the objects of the real server.

use std::path::Path;

use kogge_testkit::{Api, Deadline, SOON, kube::SharedFleet};

use crate::writes::{self, ROUNDS, Random, Step, contents, differences};

const POLICY: &str = r#"{"apiVersion": "policy.karmada.io/v1alpha1",
"kind": "PropagationPolicy", "metadata": {"name": "all", "namespace": "fleet"},
"spec": {"resourceSelectors": [{"apiVersion": "*", "kind": "*"}], 
    "placement": {"clusterAffinity": {"clusterNames": ["member1"]}}}}"#;

/// The namespace that the hub fills on the member, and the one that kubectl fills there.
const FLEET: &str = "fleet";
const REFERENCE: &str = "reference";

/// Runs one step on both servers, which must both accept or both refuse it.
fn play(step: &Step, dir: &Path, hub: &Api, member: &Api) {
    let file = dir.join("objects.json");
    std::fs::write(&file, step.objects.to_string()).expect("written");
    let run = |api: &Api, namespace: &str| {
        let mut args = step.args.clone();
        args.extend(["-n", namespace, "-f", file.to_str().unwrap()]);
        // `kubectl replace` reads the version first, and a controller may write before it does.
        let is_race = |error: &String| step.args == ["replace"] && error.contains("(Conflict)");
        let mut tries = (0..5).map(|_| api.kubectl(&args).result());
        tries.find(|result| !result.as_ref().is_err_and(is_race)).expect("no lasting conflict")
    };
    let ours = run(hub, FLEET);
    let real = run(member, REFERENCE);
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
    let Some(fleet) = SharedFleet::or_skip() else { return };
    let dir = tempfile::tempdir().expect("temp dir");
    let hub = &fleet.hub;
    let member = fleet.members[0].clone();
    hub.kubectl(["create", "namespace", FLEET]).ok();
    member.kubectl(["create", "namespace", REFERENCE]).ok();
    hub.apply(POLICY);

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
            assert!(!end.is_over(), "round {round}:\n{}", remaining.join("\n"));
        }
    }
}
