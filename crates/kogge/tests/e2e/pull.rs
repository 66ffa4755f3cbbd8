//! Agents that connect to their hub: they join with a token, and work while the hub is down.

use std::{fs, path::Path, time::Duration};

use kogge_testkit::wait_until;

use crate::{
    common::{self, Kubectl, SOON},
    pulled::{self, Hub, Member, POLICY, agent, get},
};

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
fn fingerprint(member: &Kubectl) -> String {
    let fields = "jsonpath={.metadata.uid} {.metadata.generation}";
    member.ok(&[&WEB[..], &["-o", fields]].concat())
}

#[track_caller]
fn check_repair(member: &Kubectl) {
    member.ok(&["delete", "deployment", "web", "-n", "shop", "--wait=true"]);
    member.wait(&WEB, "2/2");
}

#[track_caller]
fn is_ready(hub: &Kubectl) {
    let ready = hub.wait(&["get", "cluster", "eu"], "True");
    assert!(ready.contains("Pull"), "{ready}");
}

/// Checks that a second agent cannot use the same directory.
#[track_caller]
fn check_lock(dir: &Path, member: &Kubectl) {
    let mut second = common::kogge();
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
    let Some(mut hub) = Hub::or_skip(dir.path(), "12s") else { return };
    let member = Member::start(dir.path(), "eu", &hub.kubectl);
    let kept = dir.path().join("agent");
    let args = hub.token(&["eu"]);
    let mut running = agent(&kept, &member.kubectl.kubeconfig, &args);
    running.wait_log("eu is a member of the fleet", SOON);
    let first = certificate(&kept);
    is_ready(&hub.kubectl);
    check_lock(&kept, &member.kubectl);

    // With the hub: placement, status, reverted changes and pruning.
    hub.apply("policy.json", POLICY);
    hub.kubectl.ok(&["create", "namespace", "shop"]);
    let web = ["create", "deployment", "web", "-n", "shop", "--image=nginx", "--replicas=2"];
    hub.kubectl.ok(&web);
    hub.kubectl.wait(&WEB, "2/2");
    check_repair(&member.kubectl);
    hub.kubectl.wait(&["get", "events", "-n", "shop"], "on eu: deleted at");
    hub.kubectl.ok(&["create", "configmap", "passing", "-n", "shop"]);
    let passing = ["get", "configmap", "passing", "-n", "shop"];
    member.kubectl.wait(&passing, "passing");
    hub.kubectl.ok(&["delete", "configmap", "passing", "-n", "shop"]);
    member.kubectl.wait_gone(&passing);
    wait_until(SOON, "the certificate is renewed", || (certificate(&kept) != first).then_some(()));
    running.wait_log("the certificate is renewed", SOON);

    hub.apply("autoscaler.json", AUTOSCALER);
    let covered = "jsonpath={.status.clusters[*].name}";
    hub.kubectl.wait(&["get", "clusterautoscaler", "nodes", "-o", covered], "eu");

    // Without the hub, also after a restart of the agent.
    hub.process.kill().expect("killed");
    check_repair(&member.kubectl);
    running.kill().expect("killed");
    member.kubectl.ok(&["delete", "deployment", "web", "-n", "shop", "--wait=true"]);
    let mut running = agent(&kept, &member.kubectl.kubeconfig, &agent_args());
    running.wait_log("continuing with the last desired state", SOON);
    member.kubectl.wait(&WEB, "2/2");
    let local = ["create", "deployment", "local", "--image=nginx", "--replicas=3"];
    member.kubectl.ok(&local);
    member.kubectl.ok(&["set", "resources", "deployment", "local", "--requests=cpu=3"]);
    member.kubectl.wait(&["get", "deployment", "local"], "3/3");
    let before = fingerprint(&member.kubectl);
    // Waits until the certificate has expired. The hub must still accept the agent.
    let last = certificate(&kept);
    let expired = Duration::from_secs(30);
    let until = pulled::now() + Duration::from_secs(13);
    wait_until(expired, "the certificate expires", || (until < pulled::now()).then_some(()));
    assert_eq!(certificate(&kept), last);

    // After the hub's restart, nothing is recreated, and new changes arrive.
    hub.restart();
    is_ready(&hub.kubectl);
    wait_until(SOON, "the expired certificate is replaced", || {
        (certificate(&kept) != last).then_some(())
    });
    hub.kubectl.wait(&WEB, "2/2");
    assert_eq!(fingerprint(&member.kubectl), before);
    hub.kubectl.ok(&["scale", "deployment", "web", "-n", "shop", "--replicas=3"]);
    member.kubectl.wait(&WEB, "3/3");

    // The hub reports a silent agent.
    running.signal("STOP").expect("stopped");
    let yaml = ["get", "cluster", "eu", "-o", "yaml"];
    let output = hub.kubectl.wait(&yaml, "AgentSilent");
    assert!(output.contains("its agent last contacted the hub at"), "{output}");
    running.signal("CONT").expect("continued");
    is_ready(&hub.kubectl);

    // After `kogge unjoin`, the agent ends by itself and leaves the workloads.
    hub.ok(&["unjoin", "eu"]);
    let ended = running.wait_exit(SOON).expect("waited").expect("the agent ends");
    assert!(ended.success(), "{}", running.log_tail(20));
    assert!(running.log().contains("its workloads keep running"), "{}", running.log_tail(20));
    let labels = [&WEB[..], &["-o", "jsonpath={.metadata.labels}"]].concat();
    let remaining = member.kubectl.ok(&labels);
    assert!(!remaining.contains("kogge.dev"), "{remaining}");
    let mut again = agent(&kept, &member.kubectl.kubeconfig, &agent_args());
    again.wait_exit(SOON).expect("waited").expect("what it has is of no use any more");
    assert!(again.log().contains("is not a member of this fleet"), "{}", again.log_tail(20));
}

#[track_caller]
fn refused(dir: &Path, member: &Kubectl, args: &[String], because: &str) {
    let mut agent = agent(dir, &member.kubeconfig, args);
    let ended = agent.wait_exit(SOON).expect("waited");
    let log = agent.log();
    let is_refused = ended.is_some_and(|it| !it.success());
    assert!(is_refused && log.contains(because), "{because}: {log}");
}

#[test]
fn token_admits_one_cluster_once() {
    let dir = tempfile::tempdir().expect("temp dir");
    let Some(mut hub) = Hub::or_skip(dir.path(), "1h") else { return };
    let [eu, us] = ["eu", "us"].map(|it| Member::start(dir.path(), it, &hub.kubectl));
    let data = ["first", "second", "third"].map(|it| dir.path().join(it));
    let once = hub.token(&[]);
    let (token, args) = once.split_last().expect("a token");
    let file = dir.path().join("token");
    fs::write(&file, format!("{token}\n")).expect("written");
    let [args @ .., flag] = args else { panic!("{once:?}") };
    assert_eq!(flag, "--token");
    let from_file = ["--token-file".to_owned(), file.display().to_string()];
    let args = [args, &from_file].concat();
    let mut running = agent(&data[0], &eu.kubectl.kubeconfig, &args);
    running.wait_log("eu is a member of the fleet", SOON);
    is_ready(&hub.kubectl);
    let another =
        "was already used, and is valid only once; create a new one on the hub with: kogge token";
    refused(&data[1], &us.kubectl, &once, another);

    let named = |name: &str| [hub.token(&[]), vec!["--name".into(), name.into()]].concat();
    refused(&data[1], &eu.kubectl, &named("other"), "already a member, as eu");
    refused(&data[1], &us.kubectl, &named("eu"), "another cluster is already a member as eu");
    refused(&data[1], &hub.kubectl, &hub.token(&[]), "is for a hub");
    let bound = hub.token(&["asia"]);
    let unbound = &bound[..bound.len() - 2];
    refused(&data[1], &us.kubectl, unbound, "is for cluster asia");

    let short = hub.token(&["--ttl", "1s"]);
    let id = short.last().and_then(|it| it.split_once('.')).expect("a token").0.to_owned();
    wait_until(SOON, "the expired token is deleted", || {
        (!hub.ok(&["token", "list"]).contains(&id)).then_some(())
    });
    refused(&data[1], &us.kubectl, &short, "create a new one on the hub with: kogge token create");
    let mut wrong = hub.token(&[]);
    let last = wrong.last_mut().expect("a token");
    let pin = last.len() - 64;
    last.replace_range(pin.., &"0".repeat(64));
    refused(&data[1], &us.kubectl, &wrong, "their certificate authorities differ");
    let deleted = hub.token(&[]);
    let token = deleted.last().expect("a token");
    hub.ok(&["token", "delete", token]);
    refused(&data[1], &us.kubectl, &deleted, "kogge token create");

    // A cluster that a Federation lists without credentials can join with its own agent.
    hub.apply("federation.json", FEDERATION);
    hub.kubectl.wait(&["get", "cluster", "us", "-o", "yaml"], "NoCredentials");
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

    let mut second = agent(&data[2], &us.kubectl.kubeconfig, &hub.token(&[]));
    second.wait_log("us is a member of the fleet", SOON);
    let listed = hub.kubectl.wait(&["get", "cluster", "us"], "True");
    assert!(listed.contains("Pull"), "{listed}");
    let whole = data[2].join("kept");
    wait_until(SOON, "the desired state is stored", || whole.exists().then_some(()));
}

#[test]
fn token_fixes_the_labels_of_its_cluster() {
    let dir = tempfile::tempdir().expect("temp dir");
    let Some(hub) = Hub::or_skip(dir.path(), "1h") else { return };
    let asked = ["--labels=env=prod", "--region=asked", "--gossip-address=127.0.0.1:0"];
    for (token, want, warning) in [
        (&["plain"][..], "/", "--labels, --region are not set"),
        (&["fixed", "--labels=env=dev", "--region=asked"], "dev/asked", "--labels are not set"),
        // The same Secret as that of a token of 0.2.
        (&["any", "--any-labels"], "prod/asked", "has chosen its own values"),
    ] {
        let (name, args) = (token[0], [hub.token(token), asked.map(String::from).into()].concat());
        let member = Member::start(dir.path(), name, &hub.kubectl);
        let mut running = agent(&dir.path().join(name), &member.kubectl.kubeconfig, &args);
        running.wait_log("is a member of the fleet", SOON);
        let fields = "-ojsonpath={.metadata.labels.env}/{.spec.region}";
        assert_eq!(hub.kubectl.ok(&["get", "cluster", name, fields]), want);
        assert!(running.log().contains(warning), "{}", running.log());
        hub.kubectl.wait(&["get", "events"], warning);
    }
}

#[test]
fn pull_cluster_leaves_its_federation_after_cleanup() {
    let dir = tempfile::tempdir().expect("temp dir");
    let Some(hub) = Hub::or_skip(dir.path(), "1h") else { return };
    let both = FEDERATION.replace('[', r#"[{"name": "eu", "url": "https://eu.example.com"}, "#);
    hub.apply("federation.json", &both);
    let [eu, mut us] = ["eu", "us"].map(|name| {
        hub.kubectl.wait(&["get", "cluster", name, "-o", "yaml"], "NoCredentials");
        let member = Member::start(dir.path(), name, &hub.kubectl);
        let data = dir.path().join(name);
        let agent = agent(&data, &member.kubectl.kubeconfig, &hub.token(&[name]));
        hub.kubectl.wait(&["get", "cluster", name], "True");
        (member, agent)
    });
    hub.apply("policy.json", POLICY);
    hub.kubectl.ok(&["create", "namespace", "shop"]);
    hub.kubectl.ok(&["create", "deployment", "web", "-n", "shop", "--image=nginx", "--replicas=2"]);
    for (member, _) in [&eu, &us] {
        member.kubectl.wait(&WEB, "2/2");
    }

    // Only the agent can report the remaining objects. While it is silent, the cluster stays.
    us.1.signal("STOP").expect("stopped");
    hub.kubectl.wait(&["get", "cluster", "us", "-o", "yaml"], "AgentSilent");
    hub.apply("federation.json", &FEDERATION.replace("us", "eu"));
    let members = ["get", "federation", "fed", "-o", "jsonpath={.status.members[*].message}"];
    hub.kubectl.wait(&members, "its agent is silent");
    us.1.signal("CONT").expect("continued");

    hub.kubectl.wait_gone(&["get", "cluster", "us"]);
    let ended = us.1.wait_exit(SOON).expect("waited").expect("the agent ends");
    assert!(ended.success(), "{}", us.1.log_tail(20));
    assert!(us.0.kubectl.run(&WEB).is_err_and(|it| it.contains("NotFound")));
    hub.kubectl.wait(&["get", "events"], "MemberLeft");
    eu.0.kubectl.ok(&WEB);
    is_ready(&hub.kubectl);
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
    let Some(hub) = Hub::or_skip(dir.path(), "1h") else { return };
    let member = Member::start(dir.path(), "eu", &hub.kubectl);
    let kept = dir.path().join("agent");
    let running = agent(&kept, &member.kubectl.kubeconfig, &hub.token(&["eu"]));
    is_ready(&hub.kubectl);
    hub.apply("policy.json", POLICY);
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
    hub.apply("works.json", &list);
    let ready = ["get", "deployments", "-o", "jsonpath={.items[*].status.readyReplicas}"];
    let all = vec!["1"; 100].join(" ");
    hub.kubectl.wait(&ready, &all);
    let held = memory(running.pid());
    // An agent may need 20 MB in a release, with its program file. This build is not optimised.
    assert!(held < 12 * 1024, "{held} kB");

    // Without another cluster, all works would stay.
    let other = Member::start(dir.path(), "us", &hub.kubectl);
    let _second =
        agent(&dir.path().join("us-agent"), &other.kubectl.kubeconfig, &hub.token(&["us"]));
    hub.kubectl.wait(&["get", "cluster", "us"], "True");
    // The agent holds a mass deletion until it is approved.
    let elsewhere =
        POLICY.replace(r#""clusterAffinity": {}"#, r#""clusterAffinity": {"exclude": ["eu"]}"#);
    hub.apply("policy.json", &elsewhere);
    hub.kubectl.wait(&["get", "cluster", "eu", "-o", "yaml"], "objects would be deleted at once");
    hub.kubectl.ok(&["annotate", "cluster", "eu", "kogge.dev/approve-deletions=true"]);
    wait_until(SOON, "the Deployments are deleted", || {
        member.kubectl.ok(&["get", "deployments", "-o", "name"]).is_empty().then_some(())
    });
}
