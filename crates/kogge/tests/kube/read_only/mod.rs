//! The audit log of a real API server proves that kogge does not change a read-only cluster.
//!
//! `trial` joins one cluster in each mode, and `attempts` uses all that could write to them.

mod attempts;
mod trial;

use std::collections::BTreeSet;

use kogge_testkit::manifests::deployment;

use self::trial::{Member, Trial};

#[test]
fn nothing_writes_to_a_read_only_cluster_even_with_all_rights() {
    let Some(mut trial) = Trial::or_skip() else { return };
    for member in trial.members() {
        assert_eq!(member.rights(), member.printed_rights(), "{}", member.name);
    }
    attempts::back_up(&trial.hub);
    let _repository = trial.deploy();
    let doctor = trial.hub.api.kogge("doctor").out;
    assert!(doctor.contains("the basic rights to read") && !doctor.contains("may not"), "{doctor}");
    let dir = trial.hub.dir().display();
    let doctor = trial
        .hub
        .api
        .kogge(format!("doctor --agent --data-dir {dir}/agent --kubeconfig {dir}/agent.yaml"))
        .ok();
    assert!(doctor.contains("the basic rights to read"), "{doctor}");
    attempts::all(&mut trial);
    let hub = &trial.hub.api;
    assert!(!hub.kogge("backup list").ok().contains("pushed"), "it can have no backup");
    for member @ Member { name, .. } in trial.members() {
        assert!(hub.kogge(format!("check --cluster {name}")).out.contains("--read-secrets"));
        let pod = member.api.get("pods -n shop -l app=web -o jsonpath={.items[0].metadata.name}");
        hub.kubectl(format!("logs -n shop {pod}.{name}")).fails("--read-logs");
        member.check_named_writes();
        // Any other refusal is a kind that the role lacks. An agent asks whether its cluster is a hub.
        let refused = member
            .requests()
            .into_iter()
            .filter(|it| it.code == 403 && it.uri != kogge_protocol::AUTHORITY_PATH);
        let refused: BTreeSet<String> = refused.map(|it| it.resource).collect();
        assert_eq!(Vec::from_iter(refused), ["pods/log", "secrets"], "{}", member.name);
    }

    for Member { api, user, .. } in trial.members() {
        api.kubectl(format!(
            "create clusterrolebinding all --clusterrole=cluster-admin --user={user}"
        ))
        .ok();
    }
    attempts::all(&mut trial);
    let doctor = trial.hub.api.kogge("doctor").out;
    assert!(doctor.contains("RBAC would stop no write"), "{doctor}");
    trial.hub.api.kogge("unjoin pulled").ok();
    trial.await_agents_end();
    trial.hub.api.kogge("unjoin pushed").ok();
    trial.members().into_iter().for_each(Member::check_named_writes);
}

#[test]
fn cluster_gets_the_objects_of_its_plan_only_after_the_approval() {
    let Some(mut trial) = Trial::or_skip() else { return };
    let _repository = trial.deploy();
    let _chart = trial.install_chart();
    let hub = trial.hub.api.clone();
    hub.kogge("approve cluster/pushed").fails("--allow-writes");
    hub.kogge("approve cluster/pulled").fails("readOnly=false");
    let offered = trial.allow_writes();
    assert!(offered.ends_with("until you run: kogge approve cluster/pushed\n"), "{offered}");
    // A change on the hub gives the controllers another reason to act.
    hub.apply(deployment("late", 1));
    for member in trial.members() {
        let name = member.name;
        let plan = hub.kogge(format!("approve cluster/{name} --dry-run")).ok();
        for line in [
            "+ create deployment.apps/late -n shop",
            "+ create configmap/add-on -n shop",
            &format!("+ create kustomization.kustomize.toolkit.fluxcd.io/add-on.{name}"),
            "= take over deployment.apps/taken -n shop",
            "spec.replicas: 1 -> 2",
            "= take over configmap/settings -n shop",
            "= take over configmap/app -n shop",
            "- delete configmap/more -n shop",
            &format!("deployment.apps/web -n shop: it exists on {name} with another owner"),
            &format!("it will add and remove nodes of {name}"),
        ] {
            assert!(plan.contains(line), "{line} is missing in:\n{plan}");
        }
    }
    trial.members().into_iter().for_each(Member::check_named_writes);

    for member @ Member { name, api, .. } in trial.members() {
        hub.kogge(format!("approve cluster/{name}")).ok();
        api.shows("get deployment late -n shop -o name", "deployment.apps/late");
        api.shows("get deployment taken -n shop -o jsonpath={.spec.replicas}", "2");
        api.shows("get configmap add-on -n shop -o name", "configmap/add-on");
        api.shows("get configmap settings -n shop -o jsonpath={.data.from}", "git");
        api.wait_gone("get configmap more -n shop");
        assert_eq!(api.get("deployment web -n shop -o jsonpath={.spec.replicas}"), "1");
        assert!(member.other_writes().iter().any(|it| it.name == "late"), "the log shows a write");
    }
}
