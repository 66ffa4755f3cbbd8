//! The workloads of instances in `kogge why` and in kubectl, beside those of templates.

use std::{fs, time::Duration};

use kogge_rig::instances::{namespace, policy};
use kogge_testkit::wait_until;

use super::{Instances, kustomization};

/// The status of a workload shows some faults only after 20 seconds.
const PATIENCE: Duration = Duration::from_secs(90);

const WAYS: [&str; 3] = ["template", "directory", "chart"];

/// The name of a Deployment, the fields of its container, and its line in `kogge why`.
const STATES: [(&str, &str, &str); 6] = [
    ("sound", "image: app", "healthy, 1 of 1 ready"),
    (
        "crash",
        "image: 'app:sim-crash'",
        "unhealthy, 0 of 1 ready: container app keeps crashing with exit code 1 (CrashLoopBackOff)",
    ),
    (
        "memory",
        "image: 'app:sim-oom'",
        "unhealthy, 0 of 1 ready: container app keeps running out of memory (OOMKilled)",
    ),
    (
        "image",
        "image: 'app:sim-missing-image'",
        "unhealthy, 0 of 1 ready: container app cannot pull image app:sim-missing-image",
    ),
    (
        "large",
        "image: app, resources: {requests: {cpu: 900}}",
        "rolling out, 0 of 1 available: a pod fits on no node",
    ),
    ("outage", "image: app", "unhealthy, 0 of 1 ready: container app keeps crashing"),
];

fn deployment(namespace: &str, name: &str, container: &str) -> String {
    format!(
        "---
apiVersion: apps/v1
kind: Deployment
metadata: {{name: {name}, namespace: {namespace}}}
spec:
  selector: {{matchLabels: {{app: {name}}}}}
  template:
    metadata: {{labels: {{app: {name}}}, annotations: {{kogge.dev/sim-back-off: 200ms}}}}
    spec: {{containers: [{{name: app, {container}}}]}}
"
    )
}

fn all_states(namespace: &str) -> String {
    STATES.map(|(name, container, _)| deployment(namespace, name, container)).concat()
}

/// The line of `member1`, without its revision.
fn state(why: &str) -> String {
    let line =
        why.lines().find_map(|it| it.trim().strip_prefix("member1")).unwrap_or_default().trim();
    let Some((start, rest)) = line.split_once(", at ") else { return line.to_owned() };
    rest.split_once(": ").map_or_else(|| start.to_owned(), |it| format!("{start}: {}", it.1))
}

/// Gives each way a namespace with all states. The release stays in its first install.
fn deliver(fleet: &Instances) {
    let service = "---\n{apiVersion: v1, kind: Service, metadata: {name: sound, namespace: directory}, \
                   spec: {selector: {app: sound}, ports: [{port: 80}]}}\n";
    let files = [
        ("directory/all.yaml", namespace("directory") + &all_states("directory") + service),
        ("chart/Chart.yaml", "{apiVersion: v2, name: states, version: 1.0.0}".to_owned()),
        ("chart/templates/all.yaml", all_states("chart")),
    ];
    fleet.repository("kogge-system", "states", &files.map(|(path, text)| (path.to_owned(), text)));
    let release = "---
apiVersion: helm.toolkit.fluxcd.io/v2
kind: HelmRelease
metadata: {name: chart, namespace: kogge-system}
spec: {interval: 1h, timeout: 10m, targetNamespace: chart, install: {createNamespace: true},
  chart: {spec: {chart: chart, sourceRef: {kind: GitRepository, name: states}}}}
";
    fleet.hub.apply(namespace("template") + &all_states("template"));
    let directory = kustomization("kogge-system", "directory", "states", "path: directory");
    fleet.hub.apply(policy("directory", "", "") + &directory);
    fleet.hub.apply(policy("chart", "clusterNames: [member1]", "") + release);
}

#[test]
fn each_way_shows_a_workload_alike() {
    let Some(fleet) = Instances::or_skip(&[]) else { return };
    deliver(&fleet);
    let shows = |name: &str, way: &str, want: &str| {
        let object = format!("deploy/{name}");
        let what = format!("{way}/{name} is {want}");
        let why = || fleet.hub.kogge(["why", &object, "-n", way]).out;
        wait_until(PATIENCE, &what, || state(&why()).starts_with(want).then_some(()));
    };
    for way in WAYS {
        shows("outage", way, STATES[0].2);
        fleet.members[0]
            .annotate(format!("pods -l app=outage -n {way}"), "kogge.dev/sim-fault=crash");
    }
    for (name, _, want) in STATES {
        for way in WAYS {
            shows(name, way, want);
        }
    }
    people_see_the_workloads_and_programs_do_not(&fleet);
    kubectl_works_on_them_by_name(&fleet);
    developer_sees_the_commit_and_the_health_in_her_namespace(&fleet);
}

fn people_see_the_workloads_and_programs_do_not(fleet: &Instances) {
    let hub = &fleet.hub;
    let table = hub.shows("get deploy -A", "sound.member2");
    let names = |namespace: &str| -> Vec<&str> {
        let rows = table.lines().map(|it| it.split_whitespace().collect::<Vec<_>>());
        rows.filter(|it| it[0] == namespace && it[1].starts_with("sound")).map(|it| it[1]).collect()
    };
    assert_eq!(
        WAYS.map(names),
        [&["sound"][..], &["sound.member1", "sound.member2"], &["sound.member1"]]
    );
    assert!(!hub.get("deploy,svc -A -o name").contains(".member"));
    let selected = hub.get("svc -n directory -l kogge.dev/cluster=member2 -o name");
    assert_eq!(selected.trim(), "service/sound.member2");
    hub.kubectl("delete deploy,svc --all -n directory").ok();
    assert!(
        hub.kubectl("get namespace directory").err.contains("instances use it on member1, member2")
    );
}

fn kubectl_works_on_them_by_name(fleet: &Instances) {
    let run = |line: &str| fleet.hub.kubectl(format!("{line} -n directory"));
    assert!(!run("logs deploy/sound.member1").ok().is_empty());
    assert!(
        run("describe deploy/sound.member1")
            .ok()
            .contains("Kustomization kogge-system/directory.member1")
    );
    let described = run("describe svc/sound.member1").ok();
    assert!(
        described.lines().any(|it| it.starts_with("Endpoints:") && it.contains(":80")),
        "{described}"
    );
    let plain = run("logs deploy/sound").err;
    assert!(plain.contains("instances run sound.member1, sound.member2"), "{plain}");
    run("rollout restart deploy/sound.member1").ok();
    assert!(
        run("rollout status deploy/sound.member1 --timeout=60s")
            .ok()
            .contains("successfully rolled out")
    );
    assert!(fleet.members[0].get("deploy sound -n directory -o yaml").contains("restartedAt"));
    for line in [
        "scale deploy/sound.member1 --replicas=0",
        "delete svc/sound.member1",
        "label deploy/sound.member1 a=b",
    ] {
        let refusal = run(line).err;
        assert!(
            refusal.contains("belongs to Kustomization kogge-system/directory.member1"),
            "{refusal}"
        );
    }
}

fn developer_sees_the_commit_and_the_health_in_her_namespace(fleet: &Instances) {
    let hub = &fleet.hub;
    hub.create("namespace directory");
    hub.create("serviceaccount jane -n default");
    hub.kubectl(
        "create rolebinding system:jane -n directory --clusterrole=view --serviceaccount=default:jane",
    )
    .ok();
    let [token, kubeconfig] = ["token", "jane"].map(|it| fleet.running.dir().join(it));
    fs::write(&token, hub.kubectl("create token jane -n default").ok()).unwrap();
    hub.kogge(format!(
        "kubeconfig --token-file={} --output={}",
        token.display(),
        kubeconfig.display()
    ))
    .ok();
    let jane = hub.with_kubeconfig(kubeconfig);
    let why = jane.why("deploy/crash", "directory");
    assert!(
        why.contains("is unhealthy on 2 of 2 clusters") && why.contains(", at main@sha1:"),
        "{why}"
    );
    assert_eq!(state(&why), STATES[1].2);
    assert!(!jane.kogge("why deploy/crash -n chart").out.contains("member1"));
    assert!(jane.kubectl("get deploy -n chart").err.contains("Forbidden"));
    // No policy places a binding of this name, and the hub's role alone shows the workload of an instance.
    fleet.members[0].lacks("rolebinding system:jane -n directory");
    jane.kubectl("get deploy/crash.member1 -n directory").ok();

    hub.kogge("sim fail member2").ok();
    wait_until(PATIENCE, "she sees the silent cluster as unknown", || {
        let why = jane.kogge("why deploy/sound -n directory").out;
        (state(&why).starts_with("healthy") && why.contains("is unknown on 1 of 2")).then_some(())
    });
}
