//! `kogge up` with Git, and its restart after a kill.

use std::{fs, path::Path};

use jiff::Timestamp;
use kogge_git::{Author, commit_all};
use kogge_testkit::{Api, Fleet, SOON, kogge, wait_until};
use serde_json::Value;

const WEB: [&str; 5] = ["get", "deployment", "web", "-n", "my-project"];

fn commit(repository: &Path, message: &str) {
    let author = Author { name: "test".into(), email: "test@localhost".into() };
    let time = Timestamp::from_second(1_800_000_000).expect("a time");
    commit_all(repository, message, &author, time).expect("committed");
}

fn on<'a>(context: &'a str, args: &[&'a str]) -> Vec<&'a str> {
    ["--context", context].iter().chain(args).copied().collect()
}

/// Returns the fleet as the hub sees it, or as another member does.
fn gossip(api: &Api, args: &[&str]) -> Value {
    let mut command = kogge();
    command.args(["gossip", "-o", "json", "--kubeconfig"]).arg(&api.kubeconfig).args(args);
    serde_json::from_slice(&command.output().expect("kogge runs").stdout).unwrap_or_default()
}

/// Returns whether a view has the hub and all three members alive.
fn all_are_alive(view: &Value) -> bool {
    let members: Vec<&Value> = view["members"].as_array().into_iter().flatten().collect();
    let names: Vec<&str> = members.iter().filter_map(|it| it["name"].as_str()).collect();
    members.len() == 4
        && members.iter().all(|it| it["state"] == "Alive")
        && members.iter().any(|it| it["hub"] == true)
        && ["member1", "member2", "member3"].iter().all(|it| names.contains(it))
}

#[test]
fn fleet_follows_git_and_reverts_changes_on_members() {
    let fleet = Fleet::start(&[]);
    let api = &fleet.hub;
    let repository = fleet.data().join("my-project");

    assert!(api.get("clusters").contains("member3"));
    api.shows(WEB, "1/1");

    // Members gossip, and each can show its view.
    wait_until(SOON, "the hub sees all members alive", || {
        all_are_alive(&gossip(api, &[])).then_some(())
    });
    wait_until(SOON, "member2 sees all members alive", || {
        let view = gossip(api, &["--from", "member2"]);
        (view["from"] == "member2" && all_are_alive(&view)).then_some(())
    });

    // A commit reaches every member. Objects that are removed from Git are deleted there.
    let extra = repository.join("manifests/extra.yaml");
    let object = "apiVersion: v1\nkind: ConfigMap\nmetadata: {name: extra, namespace: my-project}\n\
                  data: {colour: blue}\n";
    fs::write(&extra, object).expect("written");
    commit(&repository, "extra");
    let get = ["get", "configmap", "extra", "-n", "my-project", "-o", "jsonpath={.data.colour}"];
    for member in ["member1", "member2", "member3"] {
        api.shows(on(member, &get), "blue");
    }
    fs::remove_file(&extra).expect("removed");
    commit(&repository, "no extra");
    api.wait_gone(on("member2", &get));

    // An invalid revision changes nothing, and the error contains the line.
    let bad = repository.join("manifests/bad.yaml");
    fs::write(&bad, "a: [1\n").expect("written");
    commit(&repository, "bad");
    let ready = ["get", "kustomization", "-n", "kogge-system", "-o", "yaml"];
    let output = api.shows(ready, "BuildFailed");
    assert!(output.contains("manifests/bad.yaml:1"), "{output}");
    api.get(WEB);
    fs::remove_file(&bad).expect("removed");
    commit(&repository, "good");

    // Changes on members are reverted and reported.
    fleet.member("member2").delete("deploy web -n my-project --wait=false");
    let events = ["get", "events", "-n", "my-project"];
    api.shows(events, "on member2: deleted at");
    api.shows(on("member2", &WEB), "1/1");
}

#[test]
fn kubectl_changes_a_member_through_the_hub() {
    let Some(fleet) = Fleet::or_skip(&[]) else { return };
    let api = &fleet.hub;
    api.shows(on("member1", &WEB), "1/1");
    let patch = r#"{"spec":{"template":{"spec":{"containers":[{"name":"web","image":"evil"}]}}}}"#;
    api.kubectl(on("member1", &["patch", "deploy", "web", "-n", "my-project", "-p", patch])).ok();
    api.shows("get events -n my-project", "changed by kubectl-patch");
    let image = ["-o", "jsonpath={.spec.template.spec.containers[0].image}"];
    api.shows([&on("member1", &WEB)[..], &image].concat(), "nginx:1.29");

    api.shows(on("member2", &WEB), "1/1");
    api.kubectl("--context member2 delete deploy web -n my-project --wait=false").ok();
    api.shows("get events -n my-project", "on member2: deleted at");
}

#[test]
fn killed_fleet_restarts_with_its_data() {
    let mut fleet = Fleet::start(&[]);
    let api = fleet.hub.clone();
    api.create("namespace shop");
    api.create("configmap kept -n shop");

    let second = kogge().args(["up", "--data-dir"]).arg(fleet.data()).output().expect("kogge runs");
    assert!(!second.status.success());
    let stderr = String::from_utf8_lossy(&second.stderr).into_owned();
    assert!(stderr.contains("in use by another process"), "{stderr}");
    let fresh = kogge().args(["up", "--fresh", "--yes", "--data-dir"]).arg(fleet.data()).output();
    assert!(!fresh.expect("kogge runs").status.success(), "a running fleet is not thrown away");

    fleet.restart();
    api.get("configmap kept -n shop");
    api.shows(on("member3", &["get", "configmap", "kept", "-n", "shop"]), "kept");
    api.shows(WEB, "1/1");

    fleet.process.terminate().expect("signalled");
    let ended = fleet.process.wait_exit(SOON).expect("waited").expect("it stops when asked");
    assert!(ended.success(), "{ended}: {}", fleet.process.log_tail(20));
    // The Git repository belongs to the user, and stays after the fleet has stopped.
    wait_until(SOON, "the repository", || {
        fleet.data().join("my-project/.git").exists().then_some(())
    });
}
