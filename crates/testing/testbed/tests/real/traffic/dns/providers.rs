//! Providers that differ from BIND: one has aliases and slow name servers, and one refuses changes.

use std::time::Duration;

use anyhow::{Result, ensure};
use kogge_testbed::run::throughout;
use serde_json::json;

use super::{EU, MAIN_AND_SPARE, US, check_record, check_requests, dropping, play, spawn};
use crate::fleet::{Fleet, contains, timed, wait, wait_for};
use crate::traffic::{application, policy};

const CLIENT: &str = include_str!("../client.sh");
const SETTINGS: &str = "kogge.dev/dns-names: web.example.com, kogge.dev/dns-ttl: '5'";
const REASON: &str =
    "kubectl get dnsnames -n web -o 'jsonpath={.items[*].status.conditions[*].reason}'";

/// Route 53 needs up to 60 s from the change, and external-dns makes that change just after its read.
const LAG_SECONDS: u8 = 55;

/// Gives the Ingress the host name of the Service's load balancer, whose address has a TTL of 60 s.
fn give_host_name(fleet: &Fleet, cluster: &str) -> Result<()> {
    let host = format!("{}.example.com", fleet.address(cluster, "web", "web")?.replace('.', "-"));
    let status = json!({"status": {"loadBalancer": {"ingress": [{"hostname": host}]}}});
    let patch =
        format!("kubectl -n web patch ingress web --subresource=status --type=merge -p '{status}'");
    wait("the Ingress exists", || fleet.on(cluster, &patch)).map(drop)
}

fn drain_an_alias(fleet: &mut Fleet) -> Result<()> {
    let ingress = format!(
        "---
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata: {{name: web, namespace: web, annotations: {{{SETTINGS}}}}}
spec: {{defaultBackend: {{service: {{name: web, port: {{number: 80}}}}}}}}
"
    );
    let everywhere = policy("web", "{clusterAffinity: {}}");
    fleet.apply(&[application("web", "LoadBalancer", ""), ingress, everywhere].concat())?;
    let resolve = || fleet.hub("dig +short web.example.com");
    give_host_name(fleet, "eu")?;
    wait_for(EU, resolve)?;
    give_host_name(fleet, "us")?;
    let client = spawn(fleet, "web.example.com", &format!("LAG={LAG_SECONDS}\n{CLIENT}"))?;
    wait_for("ok", || Ok(client.log()))?;
    timed("kogge drain", || fleet.hub_patiently("kogge drain eu --timeout=4m"))?;
    // The maintenance begins.
    dropping(fleet, &[&format!("OUTPUT -d {EU}0/24")], || {
        throughout(Duration::from_secs(15), || contains(&resolve()?, US))
    })?;
    check_requests(&client)
}

/// Sets the clients that may change the zone.
fn allow_updates(fleet: &Fleet, clients: &str) -> Result<()> {
    let change =
        format!("sed -i 's/allow-update .*/allow-update {{ {clients}; }};/' bind/named.conf");
    fleet.hub(&format!("{change}; kill -HUP $(cat bind/pid)")).map(drop)
}

fn drain_with_refusals(fleet: &mut Fleet) -> Result<()> {
    fleet
        .apply(&(application("web", "LoadBalancer", SETTINGS) + &policy("web", MAIN_AND_SPARE)))?;
    wait("the name points to eu", || check_record(fleet, "web", &[EU]))?;
    let client = spawn(fleet, "web.example.com", CLIENT)?;
    allow_updates(fleet, "none")?;
    // Without the refusal, the drain would end after twice the TTL.
    let drain = fleet.hub("kogge drain eu --timeout=45s 2>&1 || true")?;
    contains(&drain, "the DNS provider refuses to take eu out of web.example.com")?;
    let reason = fleet.hub(REASON)?;
    ensure!(reason == "RefusedByProvider", "the name is {reason}");
    check_record(fleet, "web", &[EU])?;

    allow_updates(fleet, "127.0.0.1")?;
    timed("the rest of the drain", || fleet.hub_patiently("kogge drain eu --timeout=4m"))?;
    check_record(fleet, "web", &[US])?;
    contains(&fleet.hub(REASON)?, "Published")?;
    check_requests(&client)
}

#[test]
fn drain_outlasts_an_alias_on_slow_name_servers() {
    play(&[("no request is lost in a drain", drain_an_alias)]);
}

#[test]
fn refused_change_is_not_published_and_holds_a_drain() {
    play(&[("a drain waits until BIND accepts its change", drain_with_refusals)]);
}
