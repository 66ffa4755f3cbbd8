//! `kogge adopt karmada` on real control planes, with objects as Karmada's controllers left them.
//!
//! The command joins `member1` with Karmada's credentials. The agent of `member2` dials the hub.
//! `bootstrapped` tests `kogge adopt flux`.

use std::thread;

use kogge_testkit::{
    Api, Hub, SOON, agent,
    kube::{self, Cluster, Options},
    wait_until,
};

use crate::{
    karmada_installation::{self, NAMES},
    support::path,
};

#[test]
fn installation_of_karmada_is_adopted_without_restarts() {
    let Some(binary) = kube::or_skip() else { return };
    let dir = tempfile::tempdir().unwrap();
    let Some(hub) = Hub::or_skip(&["--agent-certificate-life=1h"]) else { return };
    let mut options = ["karmada", NAMES[0], NAMES[1]].map(|it| Options::named(it).with_scheduler());
    options[0].controllers.push("--controllers=serviceaccount".to_owned());
    let real = thread::scope(|scope| {
        let starts = options.each_ref().map(|it| scope.spawn(|| Cluster::start(&binary, it)));
        starts.map(|it| it.join().unwrap().unwrap())
    });
    let [karmada, members @ ..] = real.each_ref().map(Cluster::api);
    let _nodes = [0, 1].map(|it| real[it + 1].sim_nodes(&["--nodes=2"]));
    let _agent = agent(&dir.path().join("agent"), real[2].kubeconfig(), &hub.token(&[NAMES[1]]));
    karmada_installation::restore(&karmada, &members);
    let hub = &hub.api;
    hub.shows("get cluster member2", "True");
    let before = wait_until(SOON, "all pods exist", || {
        Some(workloads(&members)).filter(|it| it.matches("Pod/").count() == 13)
    });

    let adopt = format!("adopt karmada --karmada-kubeconfig {}", path(&karmada.kubeconfig));
    hub.kogge(&adopt).fails("without --cluster-kubeconfig member2=FILE");
    let adopt = format!("{adopt} --cluster-kubeconfig member2={}", path(real[2].kubeconfig()));
    plan_and_risks_change_nothing(hub, &karmada, &members[0], &adopt);
    interrupted_run_is_finished_by_the_next(hub, &format!("{adopt} --yes"));
    decisions_of_karmada_stay(hub);
    assert_eq!(workloads(&members), before);
    karmada_has_lost_its_objects(&members);
    removed_fields_leave_the_clusters(hub, &members[0]);
    tenant_cannot_hand_over_a_binding(hub);
}

/// The uids and specs of all workloads, and the uids of their pods.
fn workloads(members: &[Api; 2]) -> String {
    let list = |member: &Api, kinds: &str, field: &str| {
        let format = format!(
            "-o=jsonpath={{range .items[*]}}{{.kind}}/{{.metadata.uid}}{{{field}}} {{end}}"
        );
        member.kubectl(["get", kinds, "-n", "shop", &format]).ok()
    };
    let both = |it| {
        list(it, "pods", ".metadata.deletionTimestamp")
            + &list(it, "deploy,rs,sts,job,svc", ".spec")
    };
    members.iter().map(both).collect()
}

fn plan_and_risks_change_nothing(hub: &Api, karmada: &Api, member: &Api, adopt: &str) {
    let state =
        || hub.get("clusters,ns,cpp -o name") + &member.kubectl("get ns,cm,secret -A -o yaml").ok();
    let before = state();
    let plan = hub.kogge(adopt).ok();
    assert!(plan.contains("take over on member1 (3), member2 (1)"), "{plan}");
    karmada.kubectl("set image deploy/cache app=nginx:1.28 -n shop").ok();
    let refused = hub.kogge(format!("{adopt} --yes"));
    assert!(refused.out.contains("containers[0].image; its pods would restart"), "{refused:?}");
    refused.fails("nothing was changed");
    karmada.kubectl("set image deploy/cache app=nginx:1.27 -n shop").ok();
    assert_eq!(state(), before);
}

/// A terminating namespace on the hub stops the first run after a part of its copies.
fn interrupted_run_is_finished_by_the_next(hub: &Api, adopt: &str) {
    let metadata = "{name: shop, labels: {team: shop}, finalizers: [example.com/hold]}";
    hub.kubectl_with("create", format!("apiVersion: v1\nkind: Namespace\nmetadata: {metadata}"))
        .ok();
    hub.delete("ns shop --wait=false");
    hub.kogge(adopt).fails("being terminated");
    hub.patch("ns shop", r#"{"metadata":{"finalizers":null}}"#);
    hub.wait_gone(["get", "ns", "shop"]);
    hub.kogge(adopt).ok();
    let again = hub.kogge(adopt).ok();
    assert!(!again.contains("take over") && !again.contains(" copy"), "{again}");
}

fn decisions_of_karmada_stay(hub: &Api) {
    for (binding, text) in [
        ("api-deployment", "member1 3, member2 1"),
        ("cache-deployment", "shop/everywhere: placed on 2 of 2"),
        ("db-statefulset", "clusters: member2 1"),
    ] {
        hub.shows(format!("get rb {binding} -n shop -o jsonpath={{.status.conditions}}"), text);
    }
    let facts = "{.metadata.labels.tier},{.spec.region},{.spec.taints[0].key},{.spec.syncMode}";
    hub.shows(format!("get cluster member2 -o jsonpath={facts}"), "silver,us,maintenance,Pull");
    hub.shows("get deploy api -n shop", "4/4");
    assert!(!hub.kubectl("get deploy,cm -n shop -o yaml").ok().contains("karmada.io"));
}

fn karmada_has_lost_its_objects(members: &[Api; 2]) {
    for (name, member) in NAMES.iter().zip(members) {
        let all = member.kubectl("get ns,crd,deploy,sts,job,svc,cm,secret,queue -A -o yaml").ok();
        assert!(!all.contains("karmada.io/"), "{all}");
        let karmada = format!("--as=system:serviceaccount:karmada-cluster:karmada-{name}");
        member.kubectl(format!("delete deploy web -n shop {karmada}")).fails("Forbidden");
    }
    let foreign = members[1].kubectl("get cm local -n shop -o yaml --show-managed-fields").ok();
    assert!(foreign.contains("owner: member2") && !foreign.contains("kogge"), "{foreign}");
}

fn removed_fields_leave_the_clusters(hub: &Api, member: &Api) {
    let settings =
        "apiVersion: v1\nkind: ConfigMap\nmetadata: {name: settings}\ndata: {color: red}";
    hub.kubectl_with("apply --server-side -n shop", settings).ok();
    member.shows("get cm settings -n shop -o jsonpath={.data}", r#"{"color":"red"}"#);
    hub.kubectl("set env deploy/web OLD- NEW=1 -n shop").ok();
    let env = "get deploy web -n shop -o jsonpath={.spec.template.spec.containers[0].env}";
    member.shows(env, r#"[{"name":"NEW","value":"1"}]"#);
    hub.delete("deploy cache -n shop");
    member.wait_gone(["get", "deploy", "cache", "-n", "shop"]);
}

fn tenant_cannot_hand_over_a_binding(hub: &Api) {
    hub.kubectl("create rolebinding ann --clusterrole=cluster-admin --user=ann -n shop").ok();
    hub.shows("auth can-i create resourcebindings --as=ann -n shop", "yes");
    let file = hub.kubeconfig.with_file_name("binding.json");
    let template =
        serde_json::json!({"apiVersion": "v1", "kind": "Pod", "namespace": "shop", "name": "a"});
    let binding = kogge_hub::handed_over(&serde_json::json!({"spec": {"resource": template}}));
    std::fs::write(&file, binding.expect("it names a template").to_string()).expect("written");
    hub.kubectl(format!("create --as=ann -f {}", path(&file))).fails("read-only");
    hub.kubectl(format!("create -f {}", path(&file))).ok();
}
