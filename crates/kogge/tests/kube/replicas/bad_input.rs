//! An etcd or a replica that does not fit gets a clear message, and damages nothing.

use std::fs;

use base64::{Engine as _, engine::general_purpose::STANDARD};
use kogge_apiserver::pki::Authority;
use kogge_store::encryption::Keys;
use kogge_testkit::{SOON, wait_until};
use serde_json::{Value, json};

use super::{handover::with_keys_of, rig::Rig};
use crate::pulled::now;

/// Starts the last hub with more flags, and returns the log of its failure.
#[track_caller]
fn refusal(rig: &mut Rig, flags: &[&str]) -> String {
    let mut command = rig.command(2);
    command.args(flags);
    rig.spawn_as(2, command);
    rig.hubs[2].failure()
}

#[track_caller]
fn check(rig: &mut Rig, flags: &[&str], message: &str) {
    let log = refusal(rig, flags);
    assert!(log.contains(message), "{log}");
}

#[test]
fn replica_refuses_a_store_that_is_not_its_own() {
    let Some(mut rig) = Rig::stopped(1, &[]) else { return };
    rig.start();
    rig.api.create("configmap kept");
    rig.stop(2);
    let servers = rig.etcd.flag();
    let keys = rig.dir.path().join("keys.yaml");
    let three = "--etcd-servers=http://127.0.0.1:1,http://127.0.0.1:2,http://127.0.0.1:3";
    check(&mut rig, &[three, "--etcd-locations=eu,us"], "name one for each member");
    check(&mut rig, &["--etcd-servers=etcd:2379"], "it must be a URL with a port");
    check(&mut rig, &[&servers, "--etcd-prefix=/empty"], "etcd no longer has the hub's store");

    let right = fs::read(&keys).unwrap();
    for name in ["first", "other"] {
        fs::write(&keys, Keys::generate(name)).unwrap();
        check(&mut rig, &[&servers], "other encryption keys than the store in etcd");
    }
    let text = String::from_utf8(right.clone()).unwrap();
    fs::write(&keys, with_keys_of(&Keys::generate("second"), &text)).unwrap();
    check(
        &mut rig,
        &[&servers],
        r#"would write with the key "second" of aesgcm, which the replica"#,
    );
    fs::write(&keys, text.replace("secrets", "configmaps")).unwrap();
    check(&mut rig, &[&servers], "leaves Secrets plain");
    fs::write(&keys, right).unwrap();
    check(&mut rig, &[&servers, "--etcd-cafile=ca"], "with http, which uses no certificates");
    check(&mut rig, &[&servers, "--advertise-address=0.0.0.0"], "the IP address of this machine");

    let note = json!({"peer": {"address": "old:1", "version": "0.0.9"}, "currentAt": now(), "writtenAt": now()});
    let key = STANDARD.encode("/kogge/r/old:1");
    rig.etcd.call(
        "kv/put",
        &json!({"key": key, "value": STANDARD.encode(note.to_string())}).to_string(),
    );
    check(
        &mut rig,
        &[&servers],
        "the replica old:1 runs 0.0.9; upgrade one minor version at a time",
    );
    rig.etcd.call("kv/deleterange", &json!({"key": key}).to_string());

    let id = rig.hubs[2].dir.join("hub/id");
    let own = fs::read(&id).unwrap();
    fs::write(&id, uuid::Uuid::new_v4().to_string()).unwrap();
    check(&mut rig, &[&servers], "etcd holds the store of another fleet");
    fs::write(&id, own).unwrap();
    rig.start();
    rig.hubs[2].api.get("configmap kept");

    // Running replicas end when the store disappears.
    let all = json!({"key": STANDARD.encode("/kogge/"), "range_end": STANDARD.encode("/kogge0")});
    let follower = rig.follower();
    rig.etcd.call("kv/deleterange", &all.to_string());
    assert!(rig.hubs[follower].failure().contains("etcd no longer has the hub's store"));
}

#[test]
fn hub_uses_etcd_with_certificates_and_a_role() {
    let Some(mut rig) = Rig::stopped(1, &[]) else { return };
    // The first replica makes keys of its own.
    rig.args.clear();
    let ca = Authority::create("etcd", now()).unwrap();
    let other = Authority::create("other", now()).unwrap();
    let server = ca.server(&["127.0.0.1".to_owned()], now()).unwrap();
    let client = ca.client("kogge", "hubs", now()).unwrap();
    let dir = rig.dir.path().to_owned();
    let file = |flag: &str, name: &str, pem: &str| {
        fs::write(dir.join(name), pem).unwrap();
        format!("--{flag}={}", dir.join(name).display())
    };
    add_role(&rig);
    rig.etcd.kill();
    rig.etcd.scheme = "https";
    rig.etcd.flags.extend([
        "--client-cert-auth".to_owned(),
        file("trusted-ca-file", "ca", ca.certificate_pem()),
        file("cert-file", "server", &server.certificate_pem),
        file("key-file", "server-key", &server.key_pem),
    ]);
    rig.etcd.start();
    let servers = rig.etcd.flag();
    let trust = file("etcd-cafile", "ca", ca.certificate_pem());
    let identity = [
        file("etcd-certfile", "client", &client.certificate_pem),
        file("etcd-keyfile", "client-key", &client.key_pem),
    ];
    check(
        &mut rig,
        &[&servers, &file("etcd-cafile", "other", other.certificate_pem())],
        "invalid peer certificate",
    );
    check(&mut rig, &[&servers, &trust], "could not use etcd");
    check(&mut rig, &[&servers, "--etcd-cafile=missing"], "could not read --etcd-cafile missing");
    let outside = [&servers, &trust, &identity[0], &identity[1], "--etcd-prefix=/other"];
    check(&mut rig, &outside, "for the role that the hub needs");
    let mut command = rig.command(2);
    command.args([servers, trust]).args(identity).arg("--etcd-compaction-interval=1s");
    rig.spawn_as(2, command);
    rig.hubs[2].process().wait_log("the leader serves", SOON);
    rig.hubs[2].api.create("configmap stored");
    wait_until(SOON, "doctor reports the refused compaction", || {
        rig.hubs[2].api.kogge("doctor").out.contains("could not compact etcd").then_some(())
    });
}

/// Gives the user `kogge` the role of docs/operations/replicas.md, and turns authentication on.
fn add_role(rig: &Rig) {
    let call = |method: &str, body: Value| {
        let answer = rig.etcd.call(&format!("auth/{method}"), &body.to_string());
        assert!(answer["header"].is_object(), "{answer}");
    };
    for name in ["root", "kogge"] {
        call("user/add", json!({"name": name, "options": {"no_password": true}}));
        call("role/add", json!({"name": name}));
        call("user/grant", json!({"user": name, "role": name}));
    }
    let [key, end] = ["/kogge/", "/kogge0"].map(|it| STANDARD.encode(it));
    let right = json!({"permType": "READWRITE", "key": key, "range_end": end});
    call("role/grant", json!({"name": "kogge", "perm": right}));
    call("enable", json!({}));
}

#[test]
fn follower_names_the_leader_that_it_cannot_reach() {
    let Some(mut rig) = Rig::stopped(1, &[]) else { return };
    // No hub listens there.
    rig.args.push("--advertise-address=127.0.0.9".to_owned());
    rig.start();
    let leader = rig.leader();
    let follower = rig.follower();
    assert!(!rig.hubs[follower].api.kubectl("create configmap a --request-timeout=7s").is_success);
    let reason = format!("127.0.0.9:{}: Connection refused", rig.hubs[leader].port);
    rig.hubs[follower].process().wait_log(&reason, SOON);
    wait_until(SOON, "doctor names the followers", || {
        let report = rig.hubs[leader].api.kogge("doctor").out;
        report.contains("replicas cannot connect to it: 127.0.0.9:").then_some(())
    });
}
