//! `cargo xtask judge dns`: the real external-dns reads the hub, and updates BIND by RFC 2136.
//!
//! These three run in the site, so external-dns still reads a hub that has lost its clusters. The hub
//! dials `eu`, and `us` has an agent. `web` is a template on both, `till` has an instance on both, and
//! `solo` is a template on `eu` with `us` as its spare.

mod providers;

use std::path::Path;
use std::time::Duration;

use anyhow::{Result, ensure};
use kogge_testbed::{Shape, run::throughout, site, tools};
use kogge_testkit::{Process, process::Leash};

use super::{application, hub_line, policy, programs, run_agent, uptime, wait_for_hub};
use crate::environments;
use crate::fleet::{self, Fleet, from_guide, timed, wait};

const GUIDE: &str = "dns.md";
const NAMES: [&str; 3] = ["web", "till", "solo"];
const TTL: Duration = Duration::from_secs(5);
const WITHDRAWAL_SECONDS: f64 = 10.0;

/// The starts of the addresses of the clusters' load balancers.
const EU: &str = "10.98.1.";
const US: &str = "10.98.2.";

const PROVIDER: &str = "--provider=rfc2136 --rfc2136-host=127.0.0.1 --rfc2136-port=5353 \
    --rfc2136-zone=example.com --rfc2136-insecure --rfc2136-axfr --metrics-address=127.0.0.1:7979";

const WRITE_DIG: &str = r#"
    printf '#!/bin/sh\nexec chroot bind /usr/bin/dig @127.0.0.1 -p 5353 "$@"\n' >bin/dig
    chmod +x bin/dig"#;

const MAIN_AND_SPARE: &str = "{clusterAffinities: [{affinityName: main, clusterNames: [eu]}, \
    {affinityName: spare, clusterNames: [us]}]}";

type Scene = fn(&mut Fleet) -> Result<()>;

/// Runs a script in the site until the process is dropped.
fn spawn(fleet: &Fleet, name: &str, script: &str) -> Result<Process> {
    let site = &fleet.testbed.site;
    // The process is nsenter, whose child would outlive it.
    let mut shell = site.command("setpriv");
    shell.args(["--pdeathsig=KILL", "bash"]);
    shell.args(["-euc", script, "bash", name]).env("NETWORK", tools::network()?);
    Ok(Process::spawn(name, shell, &site.dir().join(format!("{name}.log")), Leash::Watchdog)?)
}

fn start_fleet(fleet: &mut Fleet, binary: &Path) -> Result<Process> {
    fleet.link_binary(binary)?;
    let hub = spawn(fleet, "hub", &hub_line(site::ADDRESS))?;
    wait_for_hub(fleet)?;
    run_agent(fleet, "us", site::ADDRESS)?;
    fleet.join_by_command("eu")?;
    Ok(hub)
}

fn start_bind(fleet: &Fleet) -> Result<Process> {
    let bind = spawn(fleet, "bind", include_str!("bind.sh"))?;
    fleet.hub(WRITE_DIG)?;
    wait("BIND answers", || serial(fleet))?;
    Ok(bind)
}

fn start_external_dns(fleet: &Fleet, folder: &Path) -> Result<Process> {
    let folder = folder.display();
    fleet.hub(&format!("kubectl apply -f '{folder}/crd.yaml'"))?;
    fleet.apply(&from_guide(GUIDE, "kind: RoleBinding")?)?;
    fleet.hub(&from_guide(GUIDE, "create token")?)?;
    let line = from_guide(GUIDE, "--source=crd")?;
    spawn(fleet, "external-dns", &format!("'{folder}'/{} {PROVIDER}", line.trim()))
}

fn deploy(fleet: &Fleet) -> Result<()> {
    let [web, till, solo] = NAMES.map(|name| {
        let ttl = TTL.as_secs();
        let names = format!("kogge.dev/dns-names: {name}.example.com, kogge.dev/dns-ttl: '{ttl}'");
        application(name, "LoadBalancer", &names)
    });
    fleet.apply(&(web + &policy("web", "{clusterAffinity: {}}")))?;
    fleet.apply(&(solo + &policy("solo", MAIN_AND_SPARE)))?;
    environments::deploy(fleet, &till)?;
    wait("the names point to their clusters", || check_usual_records(fleet))
}

/// The zone's SOA record, whose serial grows with each update.
fn serial(fleet: &Fleet) -> Result<String> {
    fleet.hub("dig +short example.com SOA | grep admin")
}

fn check_record(fleet: &Fleet, name: &str, clusters: &[&str]) -> Result<()> {
    let answer = fleet.hub(&format!("dig +short {name}.example.com | sort"))?;
    let found = answer.lines().map(|it| it.trim_end_matches(char::is_numeric));
    ensure!(found.eq(clusters.iter().copied()), "{name} points to {answer:?}, not to {clusters:?}");
    Ok(())
}

fn check_usual_records(fleet: &Fleet) -> Result<()> {
    check_record(fleet, "web", &[EU, US])?;
    check_record(fleet, "till", &[EU, US])?;
    check_record(fleet, "solo", &[EU])
}

/// Runs `act` while the site drops the packets that match these rules of iptables.
fn dropping(fleet: &Fleet, rules: &[&str], act: impl FnOnce() -> Result<()>) -> Result<()> {
    let change = |verb: &str| {
        rules
            .iter()
            .try_for_each(|it| fleet.hub(&format!("iptables {verb} {it} -j DROP")).map(drop))
    };
    change("--insert")?;
    act().and(change("--delete"))
}

fn wait_without_pods(fleet: &Fleet, cluster: &str, namespace: &str) -> Result<()> {
    wait("the old pods are gone", || {
        let pods = fleet.on(cluster, &format!("kubectl -n {namespace} get pods -o name"))?;
        ensure!(pods.is_empty(), "{cluster} has {pods}");
        Ok(())
    })
}

fn drain_and_undo(fleet: &mut Fleet) -> Result<()> {
    let client = |name| spawn(fleet, &format!("{name}.example.com"), include_str!("client.sh"));
    let clients = NAMES.into_iter().map(client).collect::<Result<Vec<_>>>()?;
    timed("kogge drain", || fleet.hub("kogge drain eu --timeout=90s"))?;
    // The pods of an instance outlast a drain, until the maintenance begins.
    dropping(fleet, &[&format!("OUTPUT -d {EU}0/24")], || {
        throughout(TTL, || NAMES.into_iter().try_for_each(|it| check_record(fleet, it, &[US])))
    })?;
    wait_without_pods(fleet, "eu", "solo")?;
    timed("from kogge uncordon until all is back", || {
        fleet.hub("kogge uncordon eu")?;
        wait("the names point to eu again", || check_usual_records(fleet))?;
        wait_without_pods(fleet, "us", "solo")
    })?;
    throughout(TTL, || check_usual_records(fleet))?;
    clients.iter().try_for_each(check_requests)
}

fn check_requests(client: &Process) -> Result<()> {
    let log = client.log();
    let (served, lost): (Vec<_>, Vec<_>) = log.lines().partition(|it| *it == "ok");
    eprintln!("{}: {} requests have succeeded", client.name(), served.len());
    ensure!(served.len() > 100 && lost.is_empty(), "{} has lost {lost:?}", client.name());
    Ok(())
}

fn cut_off_the_hub(fleet: &mut Fleet) -> Result<()> {
    let before = serial(fleet)?;
    // external-dns publishes a change within six seconds.
    let watch = || {
        throughout(Duration::from_secs(15), || {
            ensure!(serial(fleet)? == before, "the zone has changed");
            check_usual_records(fleet)
        })
    };
    // A hub without observers would wait for five minutes.
    fleet.hub("kubectl annotate clusters --all kogge.dev/dead-after=20s")?;
    dropping(fleet, &["INPUT -i br0", "OUTPUT -o br0"], || {
        fleet.hub("kubectl wait clusters --all --for=condition=Dead --timeout=2m")?;
        watch()
    })?;
    ["eu", "us"].into_iter().try_for_each(|it| fleet.wait_ready(it))?;
    watch()
}

fn kill_a_cluster(fleet: &mut Fleet) -> Result<()> {
    wait("the names point to eu", || check_usual_records(fleet))?;
    fleet.cluster("eu").kill()?;
    timed("from the kill until Dead", || {
        fleet.hub("kubectl wait cluster eu --for=condition=Dead --timeout=2m")
    })?;
    let death = uptime()?;
    for name in NAMES {
        wait("the name points to us", || check_record(fleet, name, &[US]))?;
        let seconds = uptime()? - death;
        eprintln!("{name} points only to us, {seconds:.1} s after Dead");
        // `solo` has to fail over first.
        ensure!(name == "solo" || seconds <= WITHDRAWAL_SECONDS, "{name} was too late");
        fleet.hub(&format!("timeout 3 busybox wget -qO- $(dig +short {name}.example.com)"))?;
    }
    Ok(())
}

#[test]
fn names_follow_a_drain_and_a_death_but_no_hub_that_is_cut_off() {
    play(&[
        ("two templates and an instance get their names", |it| deploy(it)),
        ("no request is lost in a drain and its undoing", drain_and_undo),
        ("a hub that is cut off changes no record", cut_off_the_hub),
        ("a killed cluster leaves the records", kill_a_cluster),
    ]);
}

fn play(scenes: &[(&str, Scene)]) {
    let Some(binary) = fleet::binary() else { return };
    let Some(folder) = programs("KOGGE_EXTERNAL_DNS") else { return };
    let Some(mut fleet) = Fleet::start(&["eu", "us"].map(|it| Shape::new(it, 1))) else { return };
    let servers = [
        fleet.step("two clusters have joined", |it| start_fleet(it, &binary)),
        fleet.step("BIND serves the zone", |it| start_bind(it)),
        fleet.step("external-dns reads the hub", |it| start_external_dns(it, &folder)),
    ];
    for (name, scene) in scenes {
        fleet.step(name, |it| scene(it).inspect_err(|_| print_names(it, &servers)));
    }
}

fn print_names(fleet: &Fleet, servers: &[Process]) {
    for server in servers {
        eprintln!("===== {}\n{}", server.name(), server.log_tail(40));
    }
    eprintln!("{}", fleet.hub("kubectl get dnsnames -A -o yaml").unwrap_or_default());
}
