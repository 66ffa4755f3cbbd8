//! Faults between a user and the hub, and on a machine before its hub starts.

use std::{
    fs,
    net::{TcpListener, UdpSocket},
    os::unix::fs::PermissionsExt as _,
};

use kogge_apiserver::pki::Authority;
use kogge_testkit::ports;
use serde_json::{Value, json};

use super::{
    Report, doctor, files,
    servers::{Server, cluster, days_ago, kubeconfig, user},
};

const HERE: &str = "127.0.0.1";

fn check(cluster: &Value, user: &Value) -> Report {
    let dir = tempfile::tempdir().unwrap();
    Report::of(&mut doctor(&[], &kubeconfig(dir.path(), cluster, user)))
}

fn authority(name: &str) -> Authority {
    Authority::create(name, days_ago(800)).unwrap()
}

/// Starts a server with a certificate for `name` that was issued `days` ago.
fn server(authority: &Authority, name: &str, days: i64) -> Server {
    Server::start(HERE, Some(&authority.server(&[name.to_owned()], days_ago(days)).unwrap()), 0)
}

#[test]
fn first_broken_step_fails_and_later_ones_are_skipped() {
    let dir = tempfile::tempdir().unwrap();
    Report::of(&mut doctor(&[], &dir.path().join("missing")))
        .has("connection/kubeconfig", "failed", "--kubeconfig")
        .has("hub/login", "skipped", "kubeconfig");

    let hub = authority("kogge fleet");
    let at = |url: &str| check(&cluster(url, hub.certificate_pem()), &json!({}));
    // The resolver refuses such a long label without a query.
    at(&format!("https://{}.invalid", "a".repeat(70)))
        .has("connection/dns", "failed", "does not resolve")
        .has("connection/tcp", "skipped", "DNS");

    // This socket has a port, and does not listen.
    let closed = tokio::net::TcpSocket::new_v4().unwrap();
    closed.bind(([127, 0, 0, 1], 0).into()).unwrap();
    at(&format!("https://{}", closed.local_addr().unwrap()))
        .has("connection/tcp", "failed", "start the hub")
        .has("connection/tls", "skipped", "TCP")
        .has("clusters/all", "skipped", "connection");

    at(&Server::start(HERE, None, 0).url()).has("connection/tls", "failed", "another program");
}

#[test]
fn each_fault_of_a_certificate_has_its_own_fix() {
    let hub = authority("kogge fleet");
    let other = authority("kogge fleet");
    let at = |it: &Server| check(&cluster(&it.url(), hub.certificate_pem()), &json!({}));
    at(&server(&hub, "hub.example", 0)).has("connection/tls", "failed", "but for hub.example").has(
        "connection/tls",
        "failed",
        "--name 127.0.0.1",
    );
    at(&server(&hub, HERE, 400)).has("connection/tls", "failed", "expired on");
    at(&server(&hub, HERE, 350)).has("connection/tls", "warning", "restart the hub");
    at(&server(&hub, HERE, -9)).has("connection/tls", "failed", "correct the clock");
    at(&server(&other, HERE, 0)).has("connection/tls", "failed", "another hub");

    let old = Authority::create("kogge fleet", days_ago(3640)).unwrap();
    let served = server(&old, HERE, 0);
    check(&cluster(&served.url(), old.certificate_pem()), &json!({})).has(
        "connection/ca",
        "warning",
        "expires soon",
    );
    check(&json!({"server": served.url(), "insecure-skip-tls-verify": true}), &json!({})).has(
        "connection/tls",
        "warning",
        "insecure-skip-tls-verify",
    );
}

#[test]
fn proxy_that_ends_tls_is_found_whether_it_is_trusted_or_not() {
    let hub = authority("kogge fleet");
    let company = authority("Company Gateway");
    let proxy = server(&company, HERE, 0);
    let admin = hub.client("a", "b", days_ago(0)).unwrap();
    check(&cluster(&proxy.url(), hub.certificate_pem()), &user(&admin))
        .has("connection/tls", "failed", "Company Gateway")
        .has("hub/login", "skipped", "connection");
    check(&cluster(&proxy.url(), company.certificate_pem()), &user(&admin))
        .has("connection/tls", "ok", "valid")
        .has("hub/login", "failed", "drops client certificates");
}

#[test]
fn wrong_clock_is_found() {
    let hub = authority("kogge fleet");
    let identity = hub.server(&[HERE.to_owned()], days_ago(0)).unwrap();
    let slow = Server::start(HERE, Some(&identity), 1);
    let report = check(&cluster(&slow.url(), hub.certificate_pem()), &json!({}));
    report.has("hub/clock", "failed", "s behind this machine's");
}

#[test]
fn machine_is_checked_before_the_first_start_and_stays_unchanged() {
    let dir = tempfile::tempdir().unwrap();
    let api = TcpListener::bind((HERE, 0)).unwrap();
    let gossip = UdpSocket::bind((HERE, 0)).unwrap();
    let run = |data: &str, ports: [u16; 2]| {
        let [port, gossip] = ports.map(|it| it.to_string());
        let args = ["--hub", "--port", &port, "--gossip-port", &gossip, "--data-dir", data];
        let mut command = doctor(&args, &dir.path().join("none"));
        Report::of(command.current_dir(dir.path()).env("PATH", dir.path()))
    };
    run("new", [api.local_addr().unwrap().port(), gossip.local_addr().unwrap().port()])
        .has("machine/directory", "ok", "can be created")
        .has("machine/port", "failed", "set another --port")
        .has("machine/gossip-port", "failed", "set another --gossip-port")
        .has("machine/helm", "warning", "no helm on its PATH")
        .has("machine/kustomize", "warning", "install kustomize")
        .has("hub/all", "skipped", "no running hub");
    assert_eq!(fs::read_dir(dir.path()).unwrap().count(), 0);

    fs::create_dir(dir.path().join("open")).unwrap();
    let key = dir.path().join("open/kubeconfig");
    fs::write(&key, "").unwrap();
    fs::set_permissions(&key, fs::Permissions::from_mode(0o644)).unwrap();
    let free = [(); 2].map(|()| ports::free().unwrap());
    run("open", free).has("machine/permissions", "warning", "open/kubeconfig").has(
        "machine/port",
        "ok",
        "is free",
    );
    run("open/kubeconfig/data", free).has("machine/directory", "failed", "is not a directory");
    assert_eq!(files(dir.path()), ["open/kubeconfig"]);
}
