//! Agents that connect to their hub: they join with a token, and work while the hub is down.

use std::{fs, path::Path, time::Duration};

use kogge_testkit::manifests::{NAMESPACE, deployment};
use kogge_testkit::{Api, Hub, SOON, agent, kogge, wait_until};

use crate::pulled::{self, Member, POLICY, get};

const WEB: [&str; 5] = ["get", "deployment", "web", "-n", "shop"];

const AUTOSCALER: &str = r#"{"apiVersion": "autoscaling/v1beta2",
"kind": "ClusterAutoscaler", "metadata": {"name": "nodes"},
"spec": {"scaleDownUnneededWorkloads": true, "nodeSelector": {"beta.kubernetes.io/os": "linux"},
    "minAvailable": 1, "maxAvailable": 6, "minPods": 2, "maxPods": 50}}"#;

const FEDERATION: &str = r#"{"apiVersion": "federation.k8s.io/v1beta1", "kind": "Federation",
"metadata": {"name": "fed"}, "members": [{"name": "us", "url": "https://us.example.com"}]}"#;

fn agent_args() -> Vec<String> {
    vec!["agent".to_owned()]
}

/// Returns the uid and generation of `web`, which a restart or a rollback would change.
fn fingerprint(member: &Api) -> String {
    let fields = "jsonpath={.metadata.uid} {.metadata.generation}";
    member.get([&WEB[..], &["-o", fields]].concat())
}

#[track_caller]
fn check_repair(member: &Api) {
    member.delete("deployment web -n shop");
    member.shows(WEB, "2/2");
}

#[track_caller]
fn is_ready(hub: &Api) {
    let ready = hub.shows("get cluster eu", "True");
    assert!(ready.contains("Pull"), "{ready}");
}

/// Checks that a second agent cannot use the same directory.
#[track_caller]
fn check_lock(dir: &Path, member: &Api) {
    let mut second = kogge();
    second.arg("agent").arg("--kubeconfig").arg(&member.kubeconfig).arg("--data-dir").arg(dir);
    let ended = second.output().expect("it ran");
    let stderr = String::from_utf8_lossy(&ended.stderr);
    assert!(!ended.status.success() && stderr.contains("another agent uses"), "{stderr}");
}

fn certificate(dir: &Path) -> String {
    let identity = fs::read_to_string(dir.join("identity.json")).expect("kept");
    identity.lines().find(|it| it.contains("\"certificate\"")).expect("it has one").to_owned()
}

#[test]
fn agent_works_without_its_hub() {
    let dir = tempfile::tempdir().expect("temp dir");
    let mut hub = Hub::start(&["--agent-certificate-life=12s"]);
    let member = Member::start(dir.path(), "eu");
    let kept = dir.path().join("agent");
    let args = hub.token(&["eu"]);
    let mut running = agent(&kept, &member.api.kubeconfig, &args);
    running.wait_log("eu is a member of the fleet", SOON);
    let first = certificate(&kept);
    is_ready(&hub.api);
    check_lock(&kept, &member.api);

    // With the hub: placement, status, reverted changes and pruning.
    hub.api.apply(POLICY);
    hub.api.apply(format!("{NAMESPACE}{}", deployment("web", 2)));
    hub.api.shows(WEB, "2/2");
    check_repair(&member.api);
    hub.api.shows("get events -n shop", "on eu: deleted at");
    hub.api.create("configmap passing -n shop");
    let passing = ["get", "configmap", "passing", "-n", "shop"];
    member.api.shows(passing, "passing");
    hub.api.delete("configmap passing -n shop");
    member.api.wait_gone(passing);
    wait_until(SOON, "the certificate is renewed", || (certificate(&kept) != first).then_some(()));
    running.wait_log("the certificate is renewed", SOON);

    hub.api.apply(AUTOSCALER);
    let covered = "jsonpath={.status.clusters[*].name}";
    hub.api.shows(["get", "clusterautoscaler", "nodes", "-o", covered], "eu");

    // Without the hub, also after a restart of the agent.
    hub.process.kill().expect("killed");
    check_repair(&member.api);
    running.kill().expect("killed");
    member.api.delete("deployment web -n shop");
    let mut running = agent(&kept, &member.api.kubeconfig, &agent_args());
    running.wait_log("continuing with the last desired state", SOON);
    member.api.shows(WEB, "2/2");
    let large = deployment("local", 3).replace("image:", "resources: {requests: {cpu: 3}}, image:");
    member.api.apply(large.replace("shop", "default"));
    member.api.shows("get deployment local", "3/3");
    let before = fingerprint(&member.api);
    // Waits until the certificate has expired. The hub must still accept the agent.
    let last = certificate(&kept);
    let expired = Duration::from_secs(30);
    let until = pulled::now() + Duration::from_secs(13);
    wait_until(expired, "the certificate expires", || (until < pulled::now()).then_some(()));
    assert_eq!(certificate(&kept), last);

    // After the hub's restart, nothing is recreated, and new changes arrive.
    hub.restart();
    is_ready(&hub.api);
    wait_until(SOON, "the expired certificate is replaced", || {
        (certificate(&kept) != last).then_some(())
    });
    hub.api.shows(WEB, "2/2");
    assert_eq!(fingerprint(&member.api), before);
    hub.api.scale("deployment web -n shop", 3);
    member.api.shows(WEB, "3/3");

    // The hub reports a silent agent.
    running.signal("STOP").expect("stopped");
    let yaml = ["get", "cluster", "eu", "-o", "yaml"];
    let output = hub.api.shows(yaml, "AgentSilent");
    assert!(output.contains("its agent last contacted the hub at"), "{output}");
    running.signal("CONT").expect("continued");
    is_ready(&hub.api);

    // After `kogge unjoin`, the agent ends by itself and leaves the workloads.
    hub.api.kogge("unjoin eu").ok();
    let ended = running.wait_exit(SOON).expect("waited").expect("the agent ends");
    assert!(ended.success(), "{}", running.log_tail(20));
    assert!(running.log().contains("its workloads keep running"), "{}", running.log_tail(20));
    let labels = [&WEB[..], &["-o", "jsonpath={.metadata.labels}"]].concat();
    let remaining = member.api.get(&labels);
    assert!(!remaining.contains("kogge.dev"), "{remaining}");
    let mut again = agent(&kept, &member.api.kubeconfig, &agent_args());
    again.wait_exit(SOON).expect("waited").expect("what it has is of no use any more");
    assert!(again.log().contains("is not a member of this fleet"), "{}", again.log_tail(20));
}

#[track_caller]
fn refused(dir: &Path, member: &Api, args: &[String], because: &str) {
    let mut agent = agent(dir, &member.kubeconfig, args);
    let ended = agent.wait_exit(SOON).expect("waited");
    let log = agent.log();
    let is_refused = ended.is_some_and(|it| !it.success());
    assert!(is_refused && log.contains(because), "{because}: {log}");
}

#[test]
fn token_admits_one_cluster_once() {
    let dir = tempfile::tempdir().expect("temp dir");
    let mut hub = Hub::start(&["--agent-certificate-life=1h"]);
    let [eu, us] = ["eu", "us"].map(|it| Member::start(dir.path(), it));
    let data = ["first", "second", "third"].map(|it| dir.path().join(it));
    let once = hub.token(&[]);
    let (token, args) = once.split_last().expect("a token");
    let file = dir.path().join("token");
    fs::write(&file, format!("{token}\n")).expect("written");
    let [args @ .., flag] = args else { panic!("{once:?}") };
    assert_eq!(flag, "--token");
    let from_file = ["--token-file".to_owned(), file.display().to_string()];
    let args = [args, &from_file].concat();
    let mut running = agent(&data[0], &eu.api.kubeconfig, &args);
    running.wait_log("eu is a member of the fleet", SOON);
    is_ready(&hub.api);
    let another =
        "was already used, and is valid only once; create a new one on the hub with: kogge token";
    refused(&data[1], &us.api, &once, another);

    let named = |name: &str| [hub.token(&[]), vec!["--name".into(), name.into()]].concat();
    refused(&data[1], &eu.api, &named("other"), "already a member, as eu");
    refused(&data[1], &us.api, &named("eu"), "another cluster is already a member as eu");
    refused(&data[1], &hub.api, &hub.token(&[]), "is for a hub");
    let bound = hub.token(&["asia"]);
    let unbound = &bound[..bound.len() - 2];
    refused(&data[1], &us.api, unbound, "is for cluster asia");

    let short = hub.token(&["--ttl", "1s"]);
    let id = short.last().and_then(|it| it.split_once('.')).expect("a token").0.to_owned();
    wait_until(SOON, "the expired token is deleted", || {
        (!hub.api.kogge("token list").ok().contains(&id)).then_some(())
    });
    refused(&data[1], &us.api, &short, "create a new one on the hub with: kogge token create");
    let mut wrong = hub.token(&[]);
    let last = wrong.last_mut().expect("a token");
    let pin = last.len() - 64;
    last.replace_range(pin.., &"0".repeat(64));
    refused(&data[1], &us.api, &wrong, "their certificate authorities differ");
    let deleted = hub.token(&[]);
    let token = deleted.last().expect("a token");
    hub.api.kogge(["token", "delete", token]).ok();
    refused(&data[1], &us.api, &deleted, "kogge token create");

    // A cluster that a Federation lists without credentials can join with its own agent.
    hub.api.apply(FEDERATION);
    hub.api.shows("get cluster us -o yaml", "NoCredentials");
    // After a restart, the hub has the Cluster object but no data of its agent.
    hub.process.kill().expect("killed");
    hub.restart();

    // An agent's certificate gives access only to the data of its own cluster.
    wait_until(SOON, "eu receives its desired state", || {
        let own = get(&data[0], "/kogge/v1/clusters/eu/desired");
        assert!(own.contains("\"Begin\"") || own.contains("the hub is starting"), "{own}");
        own.contains("\"Begin\"").then_some(())
    });
    let other = get(&data[0], "/kogge/v1/clusters/us/desired");
    assert!(other.contains("only the agent of us may do this, not system:cluster:eu"), "{other}");
    let secrets = get(&data[0], "/api/v1/namespaces/kogge-system/secrets");
    assert!(secrets.contains("is forbidden"), "{secrets}");

    let mut second = agent(&data[2], &us.api.kubeconfig, &hub.token(&[]));
    second.wait_log("us is a member of the fleet", SOON);
    let listed = hub.api.shows("get cluster us", "True");
    assert!(listed.contains("Pull"), "{listed}");
    let whole = data[2].join("kept");
    wait_until(SOON, "the desired state is stored", || whole.exists().then_some(()));
}

#[test]
fn token_fixes_the_labels_of_its_cluster() {
    let dir = tempfile::tempdir().expect("temp dir");
    let hub = Hub::start(&["--agent-certificate-life=1h"]);
    let asked = ["--labels=env=prod", "--region=asked", "--gossip-address=127.0.0.1:0"];
    for (token, want, warning) in [
        (&["plain"][..], "/", "--labels, --region are not set"),
        (&["fixed", "--labels=env=dev", "--region=asked"], "dev/asked", "--labels are not set"),
        // The same Secret as that of a token of 0.2.
        (&["any", "--any-labels"], "prod/asked", "has chosen its own values"),
    ] {
        let name = token[0];
        let args = [hub.token(token), asked.map(String::from).into()].concat();
        let member = Member::start(dir.path(), name);
        let mut running = agent(&dir.path().join(name), &member.api.kubeconfig, &args);
        running.wait_log("is a member of the fleet", SOON);
        let fields = "-ojsonpath={.metadata.labels.env}/{.spec.region}";
        assert_eq!(hub.api.get(["cluster", name, fields]), want);
        assert!(running.log().contains(warning), "{}", running.log());
        hub.api.shows("get events", warning);
    }
}

#[test]
fn pull_cluster_leaves_its_federation_after_cleanup() {
    let dir = tempfile::tempdir().expect("temp dir");
    let Some(hub) = Hub::or_skip(&["--agent-certificate-life=1h"]) else { return };
    let both = FEDERATION.replace('[', r#"[{"name": "eu", "url": "https://eu.example.com"}, "#);
    hub.api.apply(&both);
    let [eu, mut us] = ["eu", "us"].map(|name| {
        hub.api.shows(["get", "cluster", name, "-o", "yaml"], "NoCredentials");
        let member = Member::start(dir.path(), name);
        let data = dir.path().join(name);
        let agent = agent(&data, &member.api.kubeconfig, &hub.token(&[name]));
        hub.api.shows(["get", "cluster", name], "True");
        (member, agent)
    });
    hub.api.apply(POLICY);
    hub.api.create("namespace shop");
    hub.api.kubectl("create deployment web -n shop --image=nginx --replicas=2").ok();
    for (member, _) in [&eu, &us] {
        member.api.shows(WEB, "2/2");
    }

    // Only the agent can report the remaining objects. While it is silent, the cluster stays.
    us.1.signal("STOP").expect("stopped");
    hub.api.shows("get cluster us -o yaml", "AgentSilent");
    hub.api.apply(FEDERATION.replace("us", "eu"));
    let members = ["get", "federation", "fed", "-o", "jsonpath={.status.members[*].message}"];
    hub.api.shows(members, "its agent is silent");
    us.1.signal("CONT").expect("continued");

    hub.api.wait_gone(["get", "cluster", "us"]);
    let ended = us.1.wait_exit(SOON).expect("waited").expect("the agent ends");
    assert!(ended.success(), "{}", us.1.log_tail(20));
    assert!(us.0.api.try_get(WEB).is_err_and(|it| it.contains("NotFound")));
    hub.api.shows("get events", "MemberLeft");
    eu.0.api.get(WEB);
    is_ready(&hub.api);
}

/// Returns the anonymous memory of a process, in kilobytes.
fn memory(pid: u32) -> u64 {
    let status = fs::read_to_string(format!("/proc/{pid}/status")).unwrap_or_default();
    let line = status.lines().find_map(|it| it.strip_prefix("RssAnon:"));
    let kilobytes = line.and_then(|it| it.split_whitespace().next()?.parse().ok());
    kilobytes.unwrap_or(0)
}

#[test]
fn agent_with_a_hundred_works_needs_little_memory() {
    let dir = tempfile::tempdir().expect("temp dir");
    let hub = Hub::start(&["--agent-certificate-life=1h"]);
    let member = Member::start(dir.path(), "eu");
    let kept = dir.path().join("agent");
    let running = agent(&kept, &member.api.kubeconfig, &hub.token(&["eu"]));
    is_ready(&hub.api);
    hub.api.apply(POLICY);
    let works: Vec<String> = (0..100)
        .map(|it| {
            format!(
                r#"{{"apiVersion": "apps/v1", "kind": "Deployment",
                "metadata": {{"name": "web-{it}", "namespace": "default"}},
                "spec": {{"replicas": 1, "selector": {{"matchLabels": {{"app": "web-{it}"}}}},
                "template": {{"metadata": {{"labels": {{"app": "web-{it}"}}}},
                "spec": {{"containers": [{{"name": "web", "image": "nginx"}}]}}}}}}}}"#
            )
        })
        .collect();
    let list = format!(r#"{{"apiVersion": "v1", "kind": "List", "items": [{}]}}"#, works.join(","));
    hub.api.apply(&list);
    let ready = ["get", "deployments", "-o", "jsonpath={.items[*].status.readyReplicas}"];
    let all = vec!["1"; 100].join(" ");
    hub.api.shows(ready, &all);
    let held = memory(running.pid());
    // An agent may need 20 MB in a release, with its program file. This build is not optimised.
    assert!(held < 12 * 1024, "{held} kB");

    // Without another cluster, all works would stay.
    let other = Member::start(dir.path(), "us");
    let _second = agent(&dir.path().join("us-agent"), &other.api.kubeconfig, &hub.token(&["us"]));
    hub.api.shows("get cluster us", "True");
    // The agent holds a mass deletion until it is approved.
    let elsewhere =
        POLICY.replace(r#""clusterAffinity": {}"#, r#""clusterAffinity": {"exclude": ["eu"]}"#);
    hub.api.apply(&elsewhere);
    hub.api.shows("get cluster eu -o yaml", "objects would be deleted at once");
    wait_until(SOON, "the Deployments are deleted", || {
        // Each old copy goes when its new one is ready, so later ones may be held again.
        if hub.api.get("cluster eu -o yaml").contains("objects would be deleted at once") {
            hub.api.annotate("cluster eu", "kogge.dev/approve-deletions=true");
        }
        member.api.get("deployments -o name").is_empty().then_some(())
    });
}

#[test]
fn older_agent_gets_nothing_while_a_namespace_is_held() {
    let hub = Hub::start(&[]);
    let member = Member::start(hub.dir(), "eu");
    let data = hub.dir().join("agent");
    let mut running = agent(&data, &member.api.kubeconfig, &hub.local_token("eu"));
    running.wait_log("eu is a member of the fleet", SOON);
    is_ready(&hub.api);
    hub.api.kogge("freeze eu").ok();
    let mark = r#"{"untilOpen":true,"heldUntilOpen":{"namespaces":["shop"]}}"#;
    hub.api.annotate("cluster eu", [format!("kogge.dev/ahead-of-hub={mark}").as_str()]);
    hub.api.shows("get cluster eu", "AheadOfHub");

    let first = |query: &str| get(&data, &format!("/kogge/v1/clusters/eu/desired?{query}"));
    let paused = first("");
    assert!(paused.contains("may run a newer release") && !paused.contains("Begin"), "{paused}");
    wait_until(SOON, "a newer agent gets its works", || {
        first("holds=namespaces").contains("Begin").then_some(())
    });
}
