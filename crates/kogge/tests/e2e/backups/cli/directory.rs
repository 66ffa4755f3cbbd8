//! Backups in a directory, from the first one to their deletion.

use std::fs;

use super::{Shop, check};

const TEAPOTS: &str = "
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata: {name: teapots.example.com}
spec:
  group: example.com
  scope: Namespaced
  names: {kind: Teapot, plural: teapots}
  versions:
  - {name: v1, served: true, storage: true, schema: {openAPIV3Schema: {type: object}}}
";

const KITCHEN: &str = "
apiVersion: example.com/v1
kind: Teapot
metadata: {name: blue, namespace: shop}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: oven, namespace: shop}
spec:
  selector: {matchLabels: {app: oven}}
  template:
    metadata: {labels: {app: oven}}
    spec: {nodeSelector: {heat: high}, containers: [{name: oven, image: oven}]}
";

#[test]
fn fleet_is_backed_up_drilled_and_restored() {
    let Some(fleet) = Shop::or_skip() else { return };
    one_command_takes_the_first_backup(&fleet);
    reader_tests_and_records_nothing(&fleet);
    tests_pass_and_are_recorded(&fleet);
    dry_run_shows_fields_and_restore_mends_them(&fleet);
    restore_goes_to_another_cluster_and_namespace(&fleet);
    restore_into_the_hub_is_announced(&fleet);
    missing_definition_is_never_a_pass(&fleet);
    refused_object_fails_the_drill(&fleet);
    truncated_archive_fails_everything(&fleet);
    schedule_is_replaced(&fleet);
    fleet.fails("backup delete first typo", &["there is no backup typo"]);
    fleet.ok("backup delete first", &["Backup first is deleted."]);
    assert!(!fleet.ok("backup list --from=vault", &["kitchen"]).contains("first"));
}

fn one_command_takes_the_first_backup(fleet: &Shop) {
    fleet.fails("backup create", &["--to DIR"]);
    fleet.fails("backup create --to=vault --cluster=typo", &["no cluster typo"]);
    let refused = ["could not add the location", "must exist on the hub's machine"];
    fleet.fails("backup create --to=data/hub/vault", &refused);
    assert!(!fleet.dir().join("data/hub/vault").exists());
    let denied = "backup create denied --to=vault --cluster=member1 --no-grant";
    fleet.fails(denied, &["not encrypted", "kogge backup grant", "1 of 1 backups"]);
    for nested in ["create --to=vault/sealed", "create --to=.", "location add in vault/sealed"] {
        fleet.fails(&format!("backup {nested}"), &["cannot lie inside another"]);
    }
    each_backup_grants_its_clusters(fleet);
    let text = fleet.ok("backup create first --to=vault", &["of all clusters", "first.member2"]);
    assert_eq!(text.matches("Completed").count(), 3, "{text}");
    fleet.fails("backup create first", &["backup first exists"]);
    fleet.ok("backup create later --hub-only --no-wait", &["kogge backup describe later"]);
    fleet.hub.shows("-n=kogge-system get backup/later", "Completed");
    fleet.ok("backup delete later", &[]);
    fleet.ok("backup location list", &["default", "Available"]);
    assert_eq!(fleet.json("backup list").as_array().unwrap().len(), 4);
    assert_eq!(fleet.json("backup list --from=vault").as_array().unwrap().len(), 3);
    fleet.ok("backup describe first.member1 --details", &["cluster member1", "shop/till"]);
    fleet.fails("restore denied", &["is Failed"]);
    fleet.fails("backup create empty --cluster=member1 --include-namespaces=shpo", &["1 warning"]);
    fleet.ok("backup describe empty", &["Warnings", "shpo"]);
    check(fleet.command("backup drill empty"), 4, &["no object that the drill restores"]);
}

fn each_backup_grants_its_clusters(fleet: &Shop) {
    fleet.ok("backup create one --clusters=*1", &["may now read all objects of member1,"]);
    let set_taints = |taints: &str| {
        let patch = format!(r#"{{"spec": {{"taints": {taints}}}}}"#);
        fleet.hub.patch("cluster/member2", &patch);
    };
    set_taints(r#"[{"key": "repair", "effect": "NoSchedule"}]"#);
    fleet.ok("backup create two --cluster=member2", &["may now read all objects of member2,"]);
    set_taints("[]");
    assert!(!fleet.ok("backup create again --cluster=member1", &[]).contains("may now read"));
    fleet.ok("backup verify one --from=vault", &[]);
    fleet.ok("backup delete one.member1", &[]);
    fleet.fails("backup verify one --from=vault", &["one.member1: NotTested", "1 of 2 backups"]);
    fleet.ok("backup describe one --from=vault", &["one.member1", "Failed"]);
    fleet.ok("backup delete one two again", &[]);
}

fn reader_tests_and_records_nothing(fleet: &Shop) {
    let create = |line: &str| {
        fleet
            .hub
            .kubectl(
                ["-n=kogge-system", "create"]
                    .into_iter()
                    .chain(line.split(' '))
                    .collect::<Vec<_>>(),
            )
            .ok()
    };
    create("serviceaccount ada");
    create("role reader --verb=get --resource=backups.velero.io,backups.velero.io/files");
    create("rolebinding reader --role=reader --serviceaccount=kogge-system:ada");
    fs::write(fleet.dir().join("token"), create("token ada")).unwrap();
    fleet.ok("kubeconfig --token-file=token --output=ada", &[]);
    let text = fleet.ok("backup verify first.member1 --kubeconfig=ada", &["Passed"]);
    assert_eq!(text.lines().count(), 1, "{text}");
    assert!(!fleet.ok("backup describe first.member1", &[]).contains("Passed"));
    fleet.fails("restore first.member1 --dry-run --kubeconfig=ada", &["forbidden"]);
}

fn tests_pass_and_are_recorded(fleet: &Shop) {
    fleet.ok("backup verify first", &["first: Passed", "first.member2: Passed"]);
    let drilled = ["a hub in memory", "first.member1: Passed", "became ready", "cannot show"];
    fleet.ok("backup drill first", &drilled);
    assert_eq!(fleet.ok("backup describe first.member1", &[]).matches("Passed at").count(), 2);
}

fn dry_run_shows_fields_and_restore_mends_them(fleet: &Shop) {
    let shop = fleet.hub.member("member1");
    shop.kubectl(["-n=shop", "patch", "cm/prices", "-p", r#"{"data": {"tea": "4"}}"#]).ok();
    shop.kubectl(["-n=shop", "patch", "secret/db", "-p", r#"{"stringData": {"password": "x"}}"#])
        .ok();
    shop.kubectl("-n=shop delete deploy/till").ok();
    let restore = "restore first.member1 --include-namespaces=shop";
    fleet.ok(&format!("{restore} --dry-run"), &["data.tea", "data.password", "till"]);
    fleet.fails(restore, &["kogge backup grant --restore"]);
    assert!(shop.kubectl("-n=shop get deploy/till").result().is_err());

    fleet.ok("backup grant --restore --cluster=member1", &["may now change"]);
    fleet.ok(restore, &["into cluster member1", "Completed", "prices"]);
    shop.kubectl("-n=shop get deploy/till").ok();
    assert_eq!(fleet.tea("member1", "shop").unwrap(), "4");
    fleet.ok(&format!("{restore} --existing-resource-policy=update"), &["Completed"]);
    assert_eq!(fleet.tea("member1", "shop").unwrap(), "3");
}

fn restore_goes_to_another_cluster_and_namespace(fleet: &Shop) {
    let restore = "restore first.member1 --include-namespaces=shop --namespace-mappings=shop";
    fleet.fails(&format!("{restore}:copy --cluster=typo"), &["no cluster typo"]);
    fleet.fails(&format!("{restore}:copy --cluster=member2"), &["kogge backup grant"]);
    // The owner of a cluster can grant the right too.
    fleet.apply("member2", &fleet.ok("backup grant --restore --print", &[]));
    fleet.ok(&format!("{restore}:copy --cluster=member2 -l=app=till"), &["Completed"]);
    assert_eq!(fleet.tea("member2", "copy").unwrap(), "3");
    assert!(fleet.hub.member("member2").kubectl("-n=copy get secret/db").result().is_err());

    let direct =
        format!("{restore}:direct --from=vault --kubeconfig=data/members/member2/kubeconfig");
    let first = fleet.json(&direct);
    let second = fleet.json(&direct);
    assert_eq!(fleet.tea("member2", "direct").unwrap(), "3");
    assert!(first["counts"]["created"].as_u64().unwrap() >= 3, "{first:#}");
    assert!(second["counts"]["unchanged"].as_u64().unwrap() >= 3, "{second:#}");
    fleet.fails("backup list --kubeconfig=data/members/member2/kubeconfig", &["is not a hub"]);
}

fn restore_into_the_hub_is_announced(fleet: &Shop) {
    fleet.fails("restore first --cluster=member1", &["kogge restore first.member1"]);
    fleet.fails("restore first --from=vault --context=member1", &["the parts first.CLUSTER"]);
    fleet.fails("restore first.member1 --from=vault", &["--into-hub"]);
    fleet.ok("restore first --dry-run", &["with the hub", "The hub places"]);
    let moved = "restore first.member1 --into-hub --include-namespaces=shop \
                 --namespace-mappings=shop:everywhere";
    fleet.ok(moved, &["into the hub", "The hub places"]);
    fleet.hub.member("member2").shows("-n=everywhere get deploy", "till");
}

fn missing_definition_is_never_a_pass(fleet: &Shop) {
    fleet.apply("member1", TEAPOTS);
    fleet.hub.member("member1").shows("api-resources", "teapots");
    fleet.apply("member1", KITCHEN);
    let create = "backup create kitchen --cluster=member1 --include-namespaces=shop \
                  --include-cluster-resources=false --ttl=7d";
    fleet.ok(create, &[]);
    let drill = "backup drill kitchen --ready-timeout=1s";
    let gaps =
        ["kitchen: NotAssessable", "1 object of teapots.example.com", "deployment.apps/oven"];
    check(fleet.command(drill), 4, &gaps);
    fleet.ok(&format!("{drill} --exclude-resources=teapots.example.com"), &["Passed", "Left out"]);
    fleet.fails("restore kitchen --cluster=member2", &["PartiallyFailed", "teapots"]);
    assert_eq!(fleet.tea("member2", "shop").unwrap(), "3");
}

/// The cluster keeps an object that its definition no longer allows.
fn refused_object_fails_the_drill(fleet: &Shop) {
    let stricter = "type: object, required: [spec], properties: {spec: {type: object}}";
    fleet.apply("member1", &TEAPOTS.replace("type: object", stricter));
    fleet.ok("backup create strict --cluster=member1 --include-resources=teapots,crd", &[]);
    fleet.ok("backup verify strict", &["Passed"]);
    fleet.fails("backup drill strict", &["strict: Failed", "shop/blue", "Required value"]);
}

fn truncated_archive_fails_everything(fleet: &Shop) {
    let file = fleet.dir().join("vault/backups/first.member1/first.member1.tar.gz");
    let bytes = fs::read(&file).unwrap();
    fs::write(&file, &bytes[..bytes.len() / 2]).unwrap();
    let expected = ["first.member1: Failed", "first.member2: Passed", "1 of 3 backups"];
    fleet.fails("backup verify first --from=vault", &expected);
    fleet.fails("backup drill first.member1", &["Failed", "first.member1.tar.gz"]);
    fleet.ok("backup describe first.member1", &["Failed at"]);
    let restore = "restore first.member1 --include-namespaces=shop --namespace-mappings=shop:cut";
    fleet.fails(restore, &["first.member1.tar.gz"]);
    fleet.fails(&format!("{restore} --from=vault --context=member1"), &["first.member1.tar.gz"]);
    assert_eq!(fleet.tea("member1", "cut"), None);
}

fn schedule_is_replaced(fleet: &Shop) {
    let schedule = "backup schedule night";
    let get = ["-n=kogge-system", "get", "schedule/night"];
    let fields = "-o=jsonpath={.spec.schedule};{.spec.paused};{.metadata.annotations}";
    let stored = || fleet.hub.kubectl([&get[..], &[fields]].concat()).ok();
    let flags = "--schedule=@yearly --time-zone=Asia/Tokyo --keep=daily=7";
    fleet.ok(&format!("{schedule} {flags}"), &["-01-01 00:00 JST"]);
    let annotations = r#"{"kogge.dev/clusters":"*","kogge.dev/keep":"daily=7"}"#;
    assert_eq!(stored(), format!("CRON_TZ=Asia/Tokyo @yearly;false;{annotations}"));
    fleet.hub.shows(get, "Enabled");
    fleet.ok(&format!("{schedule} --schedule=@daily --hub-only --paused"), &["is paused"]);
    assert_eq!(stored(), "@daily;true;");
}

#[test]
fn restored_sets_start_whatever_their_commands_contain() {
    let Some(fleet) = Shop::or_skip() else { return };
    let cluster = fleet.hub.member("member1");
    crate::scenarios::sets::install(&cluster);
    fleet.ok("backup create sets --to=vault --cluster=member1 --include-namespaces=sets", &[]);
    fleet.ok("backup drill sets", &["sets: Passed", "2 of 2 workloads became ready"]);
    fleet.ok("backup grant --restore --cluster=member1", &[]);
    fleet.ok("restore sets --namespace-mappings=sets:copy", &["Completed"]);
    crate::scenarios::sets::check_restored(&cluster, "copy");
}

#[test]
fn drill_has_the_hostnames_of_the_nodes() {
    let Some(fleet) = Shop::or_skip() else { return };
    let node = ["get", "nodes", "-o=jsonpath={.items[0].metadata.name}"];
    let selector =
        format!("kubernetes.io/hostname: {}", fleet.hub.member("member1").kubectl(node).ok());
    let oven = KITCHEN.split_once("---").unwrap().1;
    fleet.apply("member1", &oven.replace("heat: high", &selector));
    fleet.ok("backup create all --to=vault --cluster=member1", &[]);
    let report = fleet.ok("backup drill all", &["workloads became ready"]);
    assert!(!report.contains("oven"), "{report}");
}
