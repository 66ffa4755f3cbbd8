//! `kogge kubeconfig` and `kogge get`.

use std::{
    fs,
    os::unix::fs::{PermissionsExt as _, symlink},
};

use insta::assert_snapshot;
use kogge_testkit::{Api, Fleet};
use serde_json::{Value, json};

const FOREIGN: &str = "
current-context: member1
contexts: [{name: member1, context: {cluster: other, future: kept}}]
";

#[test]
fn kubeconfig_merges_contexts_that_lead_through_the_hub() {
    let Some(fleet) = Fleet::or_skip(&[]) else { return };
    let hub = &fleet.hub;
    let read = |name: &str| fs::read_to_string(fleet.data().join(name)).expect("read");
    let write = |name: &str, text: &str| fs::write(fleet.data().join(name), text).expect("written");
    assert_eq!(hub.kogge("kubeconfig --context member2").ok(), hub.kogge("kubeconfig").ok());

    write("mine", FOREIGN);
    symlink("mine", fleet.data().join("link")).expect("linked");
    hub.kogge("kubeconfig -o link").fails("same names: context member1;");
    assert_eq!(read("mine"), FOREIGN);
    hub.kogge("kubeconfig -o link --prefix a-").ok();
    assert!(read("mine").contains("future: kept"));
    let mine = hub.with_kubeconfig(fleet.data().join("mine"));
    assert_eq!(mine.kubeconfig.metadata().expect("a file").permissions().mode() & 0o777, 0o600);
    let id = "get namespace kube-system -o jsonpath={.metadata.uid}";
    let through_hub = mine.kubectl(format!("--context a-member2 {id}")).ok();
    assert_eq!(through_hub, hub.member("member2").kubectl(id).ok());
    hub.kogge("join x --cluster-kubeconfig mine --cluster-context a-member2")
        .fails("through the hub");

    // kubectl rewrites the file, and keeps the marks.
    mine.kubectl("config use-context a-fleet").ok();
    hub.kogge("unjoin member3").ok();
    hub.kogge("kubeconfig -o mine --prefix a-").ok();
    let contexts = mine.kubectl("config get-contexts -o name").ok();
    assert_eq!(contexts, "a-fleet\na-member1\na-member2\nmember1\n");

    write("token", "s3cret\n");
    let theirs = hub.kogge("kubeconfig --token-file token").ok();
    assert!(theirs.contains("token: s3cret\n") && !theirs.contains("client-"));
    hub.kogge("kubeconfig --token-file token -o mine --prefix a-").fails("user a-fleet");
    hub.kogge("kubeconfig --token-file token -o mine --prefix a- --overwrite").ok();
    assert!(!read("mine").contains("client-"));
    write("token", "other\n");
    hub.kogge("kubeconfig --token-file token -o mine --prefix a-").fails("--overwrite");
    hub.kogge("kubeconfig --token-file -").fails("--token-file: it is empty");
    hub.kogge("kubeconfig -o token").fails("it is not a kubeconfig");
}

#[test]
fn copies_of_a_kubeconfig_work_in_any_directory_and_encoding() {
    let dir = tempfile::tempdir().expect("temp dir");
    let Some(copy) = Api::or_skip(dir.path().join("copy")) else { return };
    let fleet = Fleet::start(&[]);
    let write_utf_16 = |name: &str, text: &str| {
        let bytes: Vec<u8> =
            format!("\u{feff}{text}").encode_utf16().flat_map(u16::to_le_bytes).collect();
        fs::write(dir.path().join(name), bytes).expect("written");
    };
    write_utf_16("copy", &fs::read_to_string(&fleet.hub.kubeconfig).expect("read"));
    write_utf_16("token", "s3cret\r\n");
    assert!(copy.kogge("kubeconfig --token-file token").ok().contains("token: s3cret\n"));
    copy.kogge("unjoin member3").ok();
    copy.kogge("join again --cluster-kubeconfig copy --cluster-context member3").ok();

    copy.kubectl("config unset current-context").ok();
    for line in ["get pods", "why deploy/web", "join x --context fleet --cluster-kubeconfig copy"] {
        copy.kogge(line).fails("has no current context");
    }
}

/// Defines the kind Queue on a cluster, with one column, and creates an object.
fn add_queue(cluster: &Api, version: &str, column: &str, value: &str) {
    let definition = json!({"apiVersion": "apiextensions.k8s.io/v1",
        "kind": "CustomResourceDefinition", "metadata": {"name": "queues.example.com"},
        "spec": {"group": "example.com", "scope": "Namespaced",
            "names": {"kind": "Queue", "plural": "queues", "shortNames": ["qu"]},
            "versions": [{"name": version, "served": true, "storage": true,
                "additionalPrinterColumns": [{"name": column, "type": "string", "jsonPath": ".a"}],
                "schema": {"openAPIV3Schema":
                    {"type": "object", "properties": {"a": {"type": "string"}}}}}]}});
    cluster.kubectl_with("create", definition.to_string()).ok();
    cluster.kubectl("wait --for=condition=Established crd/queues.example.com").ok();
    let head = format!("apiVersion: example.com/{version}\nkind: Queue\nmetadata: {{name: mail}}");
    cluster.kubectl_with("create", format!("{head}\na: \"{value}\"")).ok();
}

fn check_kinds(hub: &Api) {
    add_queue(&hub.member("member1"), "v1", "Size", "big");
    add_queue(&hub.member("member3"), "v2", "Note", r"a\e[2J\n\x9b");
    assert_snapshot!(hub.kogge("get qu -A").ok(), @r"
    CLUSTER   NAMESPACE   NAME   SIZE     NOTE
    member1   default     mail   big      <none>
    member3   default     mail   <none>   a\u{1b}[2J\n\u{9b}
    ");
    let [json, yaml] = ["json", "yaml"].map(|it| hub.kogge(format!("get queue/mail -o {it}")).ok());
    assert!(!format!("{json}{yaml}").contains(['\u{1b}', '\u{9b}']));
    let list: Value = serde_json::from_str(&json).expect("JSON");
    assert_eq!(list["items"][1]["metadata"]["labels"]["kogge.dev/cluster"], "member3");
    assert_eq!(list["items"][1]["a"], "a\u{1b}[2J\n\u{9b}");
    let names = hub.kogge("get queues.example.com mail -A --clusters *3 -o name").ok();
    assert_eq!(names, "member3 queue.example.com/mail\n");
    assert_eq!(hub.kogge("get qu -A -n other --context member3 -o name").ok(), names);
    assert_eq!(hub.kogge("get qu --context member1 --clusters member3 -o name").ok(), names);
    hub.kogge("get all").fails("give one at a time");
    assert!(hub.kogge("get deploy web -n my-project -o wide").ok().contains("IMAGES"));
    assert!(!hub.kogge("get deploy web -n my-project").ok().contains("IMAGES"));
    assert_eq!(hub.kogge("get clusterrole system:discovery -o name").ok().lines().count(), 3);
    hub.kogge("get qu -l a=b").warns("No resources found in namespace default");
    hub.kogge("get qu post").fails("qu/post was not found in namespace default");
    hub.kogge("get stacks").fails("no cluster serves a kind named stacks");
    hub.kogge("get qu --clusters eu-*").fails("no cluster matches");
}

fn check_pages(hub: &Api) {
    let item = |it| format!("apiVersion: v1\nkind: Secret\nmetadata: {{name: s{it}}}\n");
    let manifests: Vec<String> = (0..501).map(item).collect();
    hub.member("member2").kubectl_with("create --validate=false", manifests.join("---\n")).ok();
    assert_eq!(hub.kogge("get secrets").ok().lines().count(), 502);
    assert_eq!(hub.kogge("get secrets -o name").ok().lines().count(), 501);
}

#[test]
fn get_lists_any_kind_and_names_the_clusters_that_fail() {
    let Some(fleet) = Fleet::or_skip(&[]) else { return };
    let hub = &fleet.hub;
    check_kinds(hub);
    check_pages(hub);

    hub.member("member3")
        .kubectl("delete clusterrolebinding kogge:cluster-admins --wait=false")
        .ok();
    let wire = fleet.wire("member2");
    hub.shows("--context member2 get namespaces", "default");
    wire.fall_silent();
    let printed = hub.kogge("get deploy -A -o name --timeout 3s");
    assert!(printed.err.contains("member3: deployments.apps is forbidden"), "{printed:?}");
    assert_eq!(printed.warns("could not read cluster member2"), "member1 deployment.apps/web\n");
    wire.cut();
    hub.kogge("get deploy --clusters member2").fails("could not read any cluster");
    hub.kogge("get deploy --clusters member1,member9").fails("no cluster matches \"member9\"");
}
