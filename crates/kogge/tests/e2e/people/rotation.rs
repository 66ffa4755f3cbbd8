//! The hub's CA is replaced while the fleet runs.

use std::{
    fs,
    io::{Read as _, Write as _},
    net::TcpStream,
    path::Path,
};

use kogge_testkit::{Api, Fleet, Hub, SOON, agent, wait_until};
use serde_json::Value;

use super::{
    assert_ends,
    revocation::succeeds,
    tokens::{secret, token_in},
};
use crate::{
    people::User as _,
    pulled::{Member, POLICY},
};

const WHOAMI: &str = "auth whoami";

fn wait_status(hub: &Hub, text: &str) {
    wait_until(SOON, text, || {
        hub.api.kogge("identity ca status").ok().contains(text).then_some(())
    });
}

/// Begins a rotation, and waits for the administrator's new kubeconfig.
fn rotate(hub: &Hub) {
    let read = || fs::read(&hub.api.kubeconfig).unwrap();
    let before = read();
    hub.api.kogge("identity ca rotate").ok();
    wait_until(SOON, "the kubeconfig is renewed", || (read() != before).then_some(()));
}

#[track_caller]
fn fails(hub: &Hub, step: &str, reason: &str) {
    let stderr = hub.api.kogge(["identity", "ca", step]).err;
    assert!(stderr.contains(reason), "{stderr}");
}

/// Checks that a new object reaches these clusters.
fn deliver(hub: &Hub, name: &str, members: &[&Member]) {
    hub.api.kubectl(["create", "configmap", name]).ok();
    for member in members {
        member.api.shows(["get", "configmap", name], name);
    }
}

fn authority_of(agent: &Path) -> Value {
    let identity = fs::read(agent.join("identity.json")).unwrap();
    serde_json::from_slice::<Value>(&identity).unwrap()["authority"].take()
}

#[test]
fn agents_follow_a_rotation_also_after_their_absence() {
    let dir = tempfile::tempdir().unwrap();
    let Some(mut hub) = Hub::or_skip(&[]) else { return };
    let [eu, us] = &["eu", "us"].map(|it| Member::start(dir.path(), it));
    let start = |name: &str, member: &Member, args: &[String]| {
        agent(&dir.path().join(name), &member.api.kubeconfig, args)
    };
    let us_args = hub.local_token("us");
    let _eu = start("eu", eu, &hub.local_token("eu"));
    let mut away = start("us", us, &us_args);
    hub.api.apply(POLICY);
    deliver(&hub, "before", &[eu, us]);
    away.kill().unwrap();
    rotate(&hub);
    fails(&hub, "rotate", "is not finished");
    wait_status(&hub, "still need the old CA: us\n");
    fails(&hub, "finish", "the agents of us still need the old CA");
    hub.process.kill().unwrap();
    hub.restart();
    deliver(&hub, "during", &[eu]);
    let mut away = start("us", us, &us_args);
    wait_status(&hub, "No agent needs the old CA");
    hub.api.kogge("identity ca finish").ok();
    deliver(&hub, "after", &[eu, us]);
    let current = hub.api.kubectl("get --raw /kogge/v1/authority").ok();
    assert_eq!(["eu", "us"].map(|it| authority_of(&dir.path().join(it))), [&*current; 2]);

    // An agent that misses a whole rotation needs a new token.
    away.kill().unwrap();
    rotate(&hub);
    hub.api.kogge("identity ca finish --force").ok();
    let mut away = start("us", us, &us_args);
    away.wait_log("no connection to the hub", SOON);
    away.kill().unwrap();
    let _us = start("us", us, &hub.local_token("us"));
    deliver(&hub, "last", &[us]);
}

/// An administrator, a user, a token and the token of a Secret, all of the present CA.
fn credentials(admin: &Api, name: &str, stored: &str) -> [Api; 4] {
    let token = admin.kubectl("create token jane").ok();
    [
        admin.kept_as(&format!("{name}-admin")),
        admin.certified("ada", &format!("{name}-user")),
        admin.with_token(&token).kept_as(&format!("{name}-token")),
        admin.with_token(stored).kept_as(&format!("{name}-secret")),
    ]
}

#[test]
fn old_kubeconfigs_and_tokens_work_until_the_rotation_is_finished() {
    let dir = tempfile::tempdir().unwrap();
    let Some(mut hub) = Hub::or_skip(&[]) else { return };
    let admin = &hub.api;
    let path = |name: &str| dir.path().join(name).display().to_string();
    let data = hub.data().display().to_string();
    let export = |name| succeeds(&["identity", "export", &path(name), "--data-dir", &data]);
    admin.kubectl("create serviceaccount jane").ok();
    admin
        .kubectl("create clusterrolebinding all --clusterrole=view --group=system:authenticated")
        .ok();
    admin.submit(&secret("ci")).unwrap();
    let stored = token_in(admin, "ci", "<no value>");
    let old = credentials(admin, "old", &stored);
    export("old.json");
    fails(&hub, "finish", "no rotation");
    rotate(&hub);
    let new = credentials(admin, "new", &token_in(admin, "ci", &stored));
    let current = admin.kubectl("get --raw /kogge/v1/authority").ok();
    admin.shows(["get", "configmap", "kube-root-ca.crt", "-ojsonpath={.data.ca\\.crt}"], &current);
    let ending = old.each_ref().map(Api::watch);
    let staying = new.each_ref().map(Api::watch);
    let flags = "--clusterrole=cluster-admin --serviceaccount=default:jane";
    admin.kubectl(format!("create clusterrolebinding jane {flags}")).ok();
    for caller in [&old[0], &old[2]] {
        let refusal = caller.kogge("identity ca finish --force");
        refusal.fails("your own credential is of the old CA");
    }
    hub.api.kogge("identity ca finish").ok();
    for watch in ending {
        assert_ends(watch, "Unauthorized");
    }
    admin.kubectl("create configmap later").ok();
    for mut watch in staying {
        watch.wait_log("later", SOON);
    }
    assert!(old.iter().all(|it| it.kubectl(WHOAMI).result().is_err()));

    // An older export does not bring the old CA back, and the new one has the whole state.
    export("new.json");
    for identity in ["old.json", "new.json"] {
        hub.process.kill().unwrap();
        if identity == "new.json" {
            fs::remove_dir_all(hub.data().join("hub/pki")).unwrap();
        }
        hub.setup.args = vec![format!("--identity={}", path(identity))];
        hub.restart();
        assert!(old[0].kubectl(WHOAMI).result().is_err());
        new[0].whoami();
        // A client that has only the old CA still trusts the hub.
        let token = hub.api.kubectl("create token jane").ok();
        old[2].kubectl(format!("{WHOAMI} --token={token}")).ok();
    }
}

#[test]
fn console_of_up_outlasts_a_rotation() {
    let Some(fleet) = Fleet::or_skip(&["--members=1"]) else { return };
    let hub = &fleet.hub;
    let log = fleet.process.log();
    let link = log.lines().find_map(|it| it.strip_prefix("console  http://")).unwrap();
    let (address, key) = link.split_once('/').unwrap();
    let get = |path: &str, cookie: &str| {
        let mut stream = TcpStream::connect(address).unwrap();
        let mut page = String::new();
        let head = format!("Host: {address}\r\nCookie: {cookie}\r\nConnection: close");
        write!(stream, "GET /{path} HTTP/1.1\r\n{head}\r\n\r\n").unwrap();
        stream.read_to_string(&mut page).unwrap();
        page
    };
    let signed_in = get(key, "a=b");
    let cookie = signed_in.lines().find_map(|it| it.strip_prefix("set-cookie: ")).unwrap();
    let cookie = cookie.split(';').next().unwrap();
    let before = fs::read(&hub.kubeconfig).unwrap();
    hub.kogge("identity ca rotate").ok();
    wait_until(SOON, "a new kubeconfig", || {
        (fs::read(&hub.kubeconfig).ok()? != before).then_some(())
    });
    hub.kogge("identity ca finish").ok();
    let page = get("ui/clusters/member1", cookie);
    assert!(page.starts_with("HTTP/1.1 200") && page.contains("member1"), "{page}");
}
