//! Daily work through followers, and across planned changes of the leader.

use std::{fs, path::Path};

use kogge_git::{Author, init_with};
use kogge_store::encryption::Keys;
use kogge_testkit::wait_until;

use super::{fleet::Fleet, rig::Rig};
use crate::{
    common::SOON,
    pulled::{admit_admins, now},
    scenarios::helm::{
        charts::{Charts, apply},
        instances,
    },
};

#[test]
fn follower_forwards_streams_and_names_their_callers() {
    let Some(mut rig) = Rig::stopped(1, &[]) else { return };
    let policy = rig.dir.path().join("audit.yaml");
    fs::write(&policy, "{apiVersion: audit.k8s.io/v1, kind: Policy, rules: [{level: Metadata}]}")
        .unwrap();
    rig.args.extend([
        "--audit-log-path=-".to_owned(),
        format!("--audit-policy-file={}", policy.display()),
    ]);
    rig.start();
    let fleet = Fleet::join(&rig, 1);
    fleet.members.iter().for_each(|it| admit_admins(&it.kubectl));
    let (leader, follower) = (rig.leader(), &rig.hubs[rig.follower()].kubectl);
    assert!(follower.line("auth whoami").ok().contains("kogge-admin"));
    for pod in follower.line("get pods -n shop -o name").ok().lines() {
        follower.line(&format!("logs -n shop {pod}")).ok();
        assert_eq!(follower.line(&format!("exec -n shop {pod} -- echo hello")).ok(), "hello\n");
    }
    // Only the console asks an administrator to sign in.
    follower.line("get --raw /ui/").fails("must be logged in");
    follower.line("create configmap forwarded").ok();
    let rules = include_str!("../../../../../deploy/prometheus/rules.yaml");
    let names = rules
        .split(['(', '{', ' '])
        .filter(|it| it.starts_with("kogge_replica_") || it.starts_with("kogge_etcd_"));
    let (of_leader, names): (Vec<_>, Vec<_>) = names.partition(|it| it.ends_with("reaches_leader"));
    wait_until(SOON, "the leader reports its followers", || {
        rig.hubs[leader].metrics().contains(&format!("\n{}{{", of_leader[0])).then_some(())
    });
    for (name, hub) in names.iter().flat_map(|name| rig.hubs.iter().map(move |it| (name, it))) {
        assert!(hub.metrics().contains(&format!("\n{name}")), "{name}");
    }
    let report = wait_until(SOON, "doctor sees all replicas", || {
        Some(follower.kogge("doctor").out).filter(|it| it.contains("2 followers"))
    });
    assert!(report.contains(&format!("127.0.0.1:{} leads", rig.hubs[leader].port)), "{report}");
    follower
        .kogge(&format!("backup create one --to {}", rig.dir.path().join("backups").display()))
        .fails("--shared-backup-directories");
    rig.hubs[leader].process().wait_log(r#""name":"forwarded""#, SOON);
}

#[test]
fn new_leader_has_the_sources_and_finds_the_events_of_the_old_one() {
    let Some(mut rig) = Rig::stopped(1, &[]) else { return };
    rig.start();
    let (repository, leader) = (rig.dir.path().join("repository"), rig.leader());
    let file = "{apiVersion: v1, kind: ConfigMap, metadata: {name: from-git}}";
    let author = Author { name: "test".into(), email: "test@localhost".into() };
    init_with(&repository, &[("map.yaml", file)], "first", &author, now()).unwrap();
    let server = kogge_testkit::git::Server::start(rig.dir.path().to_owned(), None);
    let object = |group: &str, kind: &str, spec: &str| {
        format!(
            "{{apiVersion: {group}.toolkit.fluxcd.io/v1, kind: {kind}, metadata: {{name: shop, namespace: kogge-system}}, spec: {{interval: 1h, {spec}}}}}"
        )
    };
    rig.kubectl.line("create namespace kogge-system").ok();
    let spec = format!("url: '{}/repository', ref: {{branch: main}}", server.url);
    rig.kubectl.send("create", &object("source", "GitRepository", &spec));
    wait_until(SOON, "each replica has fetched the source", || {
        rig.hubs.iter().all(|it| has_pack(&it.dir.join("hub/git"))).then_some(())
    });
    let event = "{apiVersion: v1, kind: Event, metadata: {name: early}, reason: Early, involvedObject: {namespace: default}}";
    rig.kubectl.send("create", event);
    let search = "get --raw /kogge/v1/events?reason=Early";
    rig.kubectl.shows(search, r#""reason":"Early""#);
    rig.kubectl.line("delete event early").ok();

    fs::remove_dir_all(repository).unwrap();
    rig.hubs[leader].process = None;
    rig.leader();
    let spec =
        "sourceRef: {kind: GitRepository, name: shop}, prune: true, targetNamespace: default";
    rig.kubectl.send("create", &object("kustomize", "Kustomization", spec));
    rig.kubectl.shows("get configmaps", "from-git");
    rig.kubectl
        .shows(search, &format!("the replica 127.0.0.1:{} are missing", rig.hubs[leader].port));
    rig.start();
    rig.kubectl.shows(search, r#""reason":"Early""#);
}

fn has_pack(path: &Path) -> bool {
    path.extension() == Some("idx".as_ref())
        || fs::read_dir(path).into_iter().flatten().flatten().any(|it| has_pack(&it.path()))
}

#[test]
fn rolling_restart_finishes_helm_a_backup_and_an_orphaning_deletion() {
    let Some(mut rig) = Rig::or_skip(&["--shared-backup-directories"]) else { return };
    let fleet = Fleet::join(&rig, 1);
    let Some(charts) = Charts::or_skip(&rig.kubectl, "shop") else { return };
    let release = |greeting: &str| {
        let spec = format!(
            "releaseName: shop, targetNamespace: default, values: {{greeting: {greeting}, migrationTime: 5}}"
        );
        instances::policy("HelmRelease", "shop", "clusterNames: [member0]")
            + &instances::release(("kogge-system", "shop"), "shop", &spec)
    };
    apply(&rig.kubectl, &release("one"));
    instances::ready(&rig.kubectl, "kogge-system", "hr/shop.member0", "True");
    let backups = rig.dir.path().join("backups");
    rig.kubectl.kogge(&format!("backup create first --to {}", backups.display())).ok();

    // The agent learns of the deletion only from a later leader.
    fleet.agents[0].signal("STOP").unwrap();
    rig.kubectl.line("delete deploy web -n shop --cascade=orphan").ok();
    apply(&rig.kubectl, &release("two"));
    fleet.members[0].kubectl.shows("get secrets -A -l owner=helm", "shop.v2");
    rig.kubectl.send("create", "apiVersion: velero.io/v1\nkind: Backup\nmetadata: {name: second, namespace: kogge-system}\nspec: {}");
    rig.roll();
    fleet.agents[0].signal("CONT").unwrap();

    rig.kubectl.shows("get backup second -n kogge-system -o jsonpath={.status.phase}", "Completed");
    instances::ready(&rig.kubectl, "kogge-system", "hr/shop.member0", "True UpgradeSucceeded");
    let history = charts.helm(&fleet.members[0].kubectl, "history shop -n kogge-system");
    assert_eq!(
        (
            history.matches("superseded").count(),
            history.matches("deployed").count(),
            history.matches("shop-1.0.0").count()
        ),
        (1, 1, 2),
        "{history}"
    );
    for member in &fleet.members {
        member.kubectl.wait_gone(&["get", "deploy", "web", "-n", "shop"]);
        assert_eq!(member.kubectl.line("get pods -n shop -o name").ok().lines().count(), 2);
    }
}

#[test]
fn rotated_keys_last_through_changes_of_the_leader() {
    let Some(mut rig) = Rig::stopped(1, &[]) else { return };
    rig.start();
    let fleet = Fleet::join(&rig, 1);
    rig.kubectl.line("create secret generic db --from-literal=password=hush").ok();
    let signing_keys = rig.kubectl.kogge("identity rotate").ok();
    let old = fs::read_to_string(&rig.hubs[0].kubectl.kubeconfig).unwrap();
    rig.kubectl.kogge("identity ca rotate").ok();
    wait_until(SOON, "the kubeconfig is renewed", || {
        (fs::read_to_string(&rig.hubs[0].kubectl.kubeconfig).ok()? != old).then_some(())
    });

    let (file, second) = (rig.dir.path().join("keys.yaml"), Keys::generate("second"));
    let both = with_keys_of(&second, &fs::read_to_string(&file).unwrap());
    let first_writes = with_keys_of(&fs::read_to_string(&file).unwrap(), &second);
    for text in [first_writes, both] {
        fs::write(&file, text).unwrap();
        rig.roll();
    }
    let leader = rig.leader();
    wait_until(SOON, "the store is rewritten", || {
        rig.hubs[leader].metrics().contains("\nkogge_store_outdated_records 0").then_some(())
    });
    fs::write(&file, second).unwrap();
    rig.roll();

    wait_until(SOON, "the agent has the new CA", || {
        rig.kubectl.kogge("identity ca finish").is_success.then_some(())
    });
    assert!(signing_keys.starts_with(&rig.kubectl.kogge("identity keys").ok()));
    assert_eq!(rig.kubectl.line("get secret db -o jsonpath={.data.password}").ok(), "aHVzaA==");
    fleet.check_delivery(&rig, "rotated");
    // The old certificate has ended on followers too.
    let follower = &rig.hubs[rig.follower()];
    fs::write(
        &rig.kubectl.kubeconfig,
        old.replace(&format!(":{}", rig.hubs[0].port), &format!(":{}", follower.port)),
    )
    .unwrap();
    assert!(!rig.kubectl.line("get secret db").is_success);
}

/// Adds the first provider of `other` to a configuration, as its second one.
pub fn with_keys_of(own: &str, other: &str) -> String {
    let parse = |text| {
        kogge_model::yaml::documents(text, kogge_model::yaml::Reading::Kubectl)
            .unwrap()
            .remove(0)
            .value
    };
    let (mut own, other) = (parse(own), parse(other));
    own["resources"][0]["providers"]
        .as_array_mut()
        .unwrap()
        .insert(1, other["resources"][0]["providers"][0].clone());
    own.to_string()
}
