//! Daily work through followers, and across planned changes of the leader.

use std::{fs, path::Path};

use kogge_git::{Author, init_with};
use kogge_store::encryption::Keys;
use kogge_testkit::{SOON, wait_until};

use super::{fleet::Clusters, rig::Rig};
use crate::{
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
    let fleet = Clusters::join(&rig, 1);
    fleet.members.iter().for_each(|it| admit_admins(&it.api));
    let leader = rig.leader();
    let follower = &rig.hubs[rig.follower()].api;
    assert!(follower.kubectl("auth whoami").ok().contains("kogge-admin"));
    for pod in follower.get("pods -n shop -o name").lines() {
        follower.kubectl(format!("logs -n shop {pod}")).ok();
        assert_eq!(follower.kubectl(format!("exec -n shop {pod} -- echo hello")).ok(), "hello\n");
    }
    // Only the console asks an administrator to sign in.
    follower.kubectl("get --raw /ui/").fails("must be logged in");
    follower.create("configmap forwarded");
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
        .kogge(format!("backup create one --to {}", rig.dir.path().join("backups").display()))
        .fails("--shared-backup-directories");
    rig.hubs[leader].process().wait_log(r#""name":"forwarded""#, SOON);
}

#[test]
fn new_leader_has_the_sources_and_finds_the_events_of_the_old_one() {
    let Some(mut rig) = Rig::stopped(1, &[]) else { return };
    rig.start();
    let repository = rig.dir.path().join("repository");
    let leader = rig.leader();
    let file = "{apiVersion: v1, kind: ConfigMap, metadata: {name: from-git}}";
    let author = Author { name: "test".into(), email: "test@localhost".into() };
    init_with(&repository, &[("map.yaml", file)], "first", &author, now()).unwrap();
    let server = kogge_testkit::git::Server::start(rig.dir.path().to_owned(), None);
    let object = |group: &str, kind: &str, spec: &str| {
        format!(
            "{{apiVersion: {group}.toolkit.fluxcd.io/v1, kind: {kind}, metadata: {{name: shop, namespace: kogge-system}}, spec: {{interval: 1h, {spec}}}}}"
        )
    };
    rig.api.create("namespace kogge-system");
    let spec = format!("url: '{}/repository', ref: {{branch: main}}", server.url);
    rig.api.kubectl_with("create", object("source", "GitRepository", &spec)).ok();
    wait_until(SOON, "each replica has fetched the source", || {
        rig.hubs.iter().all(|it| has_pack(&it.dir.join("hub/git"))).then_some(())
    });
    let event = "{apiVersion: v1, kind: Event, metadata: {name: early}, reason: Early, involvedObject: {namespace: default}}";
    rig.api.kubectl_with("create", event).ok();
    let search = "get --raw /kogge/v1/events?reason=Early";
    rig.api.shows(search, r#""reason":"Early""#);
    rig.api.delete("event early");

    fs::remove_dir_all(repository).unwrap();
    rig.hubs[leader].process = None;
    rig.leader();
    let spec =
        "sourceRef: {kind: GitRepository, name: shop}, prune: true, targetNamespace: default";
    rig.api.kubectl_with("create", object("kustomize", "Kustomization", spec)).ok();
    rig.api.shows("get configmaps", "from-git");
    rig.api.shows(search, &format!("the replica 127.0.0.1:{} are missing", rig.hubs[leader].port));
    rig.start();
    rig.api.shows(search, r#""reason":"Early""#);
}

fn has_pack(path: &Path) -> bool {
    path.extension() == Some("idx".as_ref())
        || fs::read_dir(path).into_iter().flatten().flatten().any(|it| has_pack(&it.path()))
}

#[test]
fn rolling_restart_finishes_helm_a_backup_and_an_orphaning_deletion() {
    let Some(mut rig) = Rig::or_skip(&["--shared-backup-directories"]) else { return };
    let fleet = Clusters::join(&rig, 1);
    let Some(charts) = Charts::or_skip(&rig.api, "shop") else { return };
    let release = |greeting: &str| {
        let spec = format!(
            "releaseName: shop, targetNamespace: default, values: {{greeting: {greeting}, migrationTime: 5}}"
        );
        instances::policy("HelmRelease", "shop", "clusterNames: [member0]")
            + &instances::release("kogge-system", "shop", "shop", &spec)
    };
    apply(&rig.api, &release("one"));
    instances::ready(&rig.api, "kogge-system", "hr/shop.member0", "True");
    let backups = rig.dir.path().join("backups");
    rig.api.kogge(format!("backup create first --to {}", backups.display())).ok();

    // The agent learns of the deletion only from a later leader.
    fleet.agents[0].signal("STOP").unwrap();
    rig.api.kubectl("delete deploy web -n shop --cascade=orphan").ok();
    apply(&rig.api, &release("two"));
    fleet.members[0].api.shows("get secrets -A -l owner=helm", "sh.helm.release.v1.shop.v2");
    rig.api.kubectl_with("create", "apiVersion: velero.io/v1\nkind: Backup\nmetadata: {name: second, namespace: kogge-system}\nspec: {}").ok();
    rig.roll();
    fleet.agents[0].signal("CONT").unwrap();

    rig.api.shows("get backup second -n kogge-system -o jsonpath={.status.phase}", "Completed");
    instances::ready(&rig.api, "kogge-system", "hr/shop.member0", "True UpgradeSucceeded");
    let history = charts.helm(&fleet.members[0].api, "history shop -n kogge-system");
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
        member.api.wait_gone(["get", "deploy", "web", "-n", "shop"]);
        assert_eq!(member.api.kubectl("get pods -n shop -o name").ok().lines().count(), 2);
    }
}

#[test]
fn rotated_keys_last_through_changes_of_the_leader() {
    let Some(mut rig) = Rig::stopped(1, &[]) else { return };
    rig.start();
    let fleet = Clusters::join(&rig, 1);
    rig.api.kubectl("create secret generic db --from-literal=password=hush").ok();
    let signing_keys = rig.api.kogge("identity rotate").ok();
    let old = fs::read_to_string(&rig.hubs[0].api.kubeconfig).unwrap();
    rig.api.kogge("identity ca rotate").ok();
    wait_until(SOON, "the kubeconfig is renewed", || {
        (fs::read_to_string(&rig.hubs[0].api.kubeconfig).ok()? != old).then_some(())
    });

    let file = rig.dir.path().join("keys.yaml");
    let second = Keys::generate("second");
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
        rig.api.kogge("identity ca finish").is_success.then_some(())
    });
    assert!(signing_keys.starts_with(&rig.api.kogge("identity keys").ok()));
    assert_eq!(rig.api.get("secret db -o jsonpath={.data.password}"), "aHVzaA==");
    fleet.check_delivery(&rig, "rotated");
    // The old certificate has ended on followers too.
    let follower = &rig.hubs[rig.follower()];
    fs::write(
        &rig.api.kubeconfig,
        old.replace(&format!(":{}", rig.hubs[0].port), &format!(":{}", follower.port)),
    )
    .unwrap();
    assert!(!rig.api.kubectl("get secret db").is_success);
}

/// Adds the first provider of `other` to a configuration, as its second one.
pub fn with_keys_of(own: &str, other: &str) -> String {
    let parse = |text| {
        kogge_model::yaml::documents(text, kogge_model::yaml::Reading::Kubectl)
            .unwrap()
            .remove(0)
            .value
    };
    let mut own = parse(own);
    let other = parse(other);
    own["resources"][0]["providers"]
        .as_array_mut()
        .unwrap()
        .insert(1, other["resources"][0]["providers"][0].clone());
    own.to_string()
}
