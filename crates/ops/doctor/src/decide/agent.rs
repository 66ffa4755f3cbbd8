//! The rules for an agent: its machine, its hub and its cluster.

use jiff::Timestamp;
use kogge_agent::identity::Identity;
use kogge_api::gossip::FleetReport;

use super::{
    VERSION, clusters,
    connection::{self, Side},
    given,
    hub::kogge,
    machine,
    time::NEW_TOKEN,
};
use crate::{
    observe::{
        Fact,
        agent::{Agent, Cluster, Hub, Membership, Peer},
        hub::Server,
    },
    report::{Check, Finding, Outcome, failed, ok, section, skipped, warning},
};

const GRANT: &str = "bind the ClusterRole of the chart kogge-agent to the agent's account";

pub fn agent(agent: &Agent) -> Vec<Finding> {
    let identity = agent.identity.as_ref().ok().and_then(Option::as_ref);
    let hub = match agent.hub.as_ref().zip(identity) {
        Some((peer, identity)) => hub(peer, &identity.name, agent.now),
        None => vec![("all", skipped("the agent has no identity"))],
    };
    [
        section("agent", state(agent)),
        section("hub", hub),
        section("cluster", cluster(&agent.cluster, identity, agent.now)),
    ]
    .concat()
}

fn state(agent: &Agent) -> Vec<Check> {
    let identity = match &agent.identity {
        Ok(Some(it)) => ok(format!("the agent joined hub {} as {}", it.hub_id, it.name)),
        Ok(None) => failed(
            "no agent has joined a fleet from this directory",
            format!("set the agent's --data-dir, or {NEW_TOKEN}"),
        ),
        Err(error) => failed(error, format!("remove the file, then {NEW_TOKEN}")),
    };
    let running = given(&agent.directory.is_in_use, |is_running| {
        if *is_running {
            return ok("an agent runs on this directory");
        }
        failed("no agent runs on this directory", "start kogge agent. If it ends, read its log")
    });
    let mut checks = machine::directory(&agent.directory);
    checks.extend([("identity", identity), ("process", running)]);
    checks
}

/// Returns the checks that the hub and the cluster have in common.
fn common<T>(peer: &Peer<T>, server: fn(&T) -> &Server, side: Side, now: Timestamp) -> Vec<Check> {
    let mut checks = match &peer.connection {
        Some(connection) => connection::checks(connection, side, now),
        None => Vec::new(),
    };
    let server = peer.answers.as_ref().map(server).map_err(Clone::clone);
    let connection = peer.connection.as_ref().and_then(|it| it.as_ref().ok());
    checks.extend(connection::server(&server, connection, side));
    checks
}

fn hub(peer: &Peer<Hub>, name: &str, now: Timestamp) -> Vec<Check> {
    let membership = peer.answers.as_ref().and_then(|it| it.membership.as_ref());
    let (accepted, report): (Outcome, Fact<&FleetReport>) = match membership {
        Ok(Membership::Member(report)) => (ok(format!("the hub accepts {name}")), Ok(report)),
        Ok(Membership::Refused(why)) => (
            failed(format!("the hub refuses the agent: {why}"), NEW_TOKEN),
            Err("the hub refuses the agent".to_owned()),
        ),
        Err(reason) => (skipped(reason), Err(reason.clone())),
    };
    let mut checks = common(peer, |it| &it.server, Side::Agent, now);
    checks.extend([
        ("membership", accepted),
        ("gossip", given(&report, |it| gossip(it, name))),
        ("kogge", given(&report, |it| kogge("this command", VERSION, it))),
    ]);
    checks
}

fn gossip(report: &FleetReport, name: &str) -> Outcome {
    let member = report.members.iter().find(|it| it.name == name && it.state == "Alive");
    match member.map(|it| it.dialable) {
        None => warning(
            "the hub does not receive this agent's gossip",
            "start the agent, and open the hub's gossip port for UDP and TCP",
        ),
        Some(None) => skipped("the agent has not yet found out whether others can dial it"),
        Some(Some(true)) => ok("other members can dial the agent"),
        Some(Some(false)) => warning(
            "other members cannot dial the agent. That is fine if they can dial three others",
            "open its gossip port for UDP and TCP, or set --gossip-advertise HOST:PORT",
        ),
    }
}

fn cluster(peer: &Peer<Cluster>, identity: Option<&Identity>, now: Timestamp) -> Vec<Check> {
    let same = |id: &String| match identity {
        None => skipped("the agent has no identity"),
        Some(it) if it.cluster_id == *id => ok(format!("this cluster joined as {}", it.name)),
        Some(it) => failed(
            format!(
                "the kubeconfig is for another cluster than the one that joined as {}",
                it.name
            ),
            "set the agent's --kubeconfig and --context",
        ),
    };
    let answers = &peer.answers;
    let is_read_only = identity.is_some_and(|it| it.is_read_only);
    let mut checks = common(peer, |it| &it.server, Side::Cluster, now);
    checks.extend([
        ("identity", given(answers, |it| given(&it.id, same))),
        (
            "kubernetes",
            given(answers, |cluster| given(&cluster.server.version, |it| clusters::kubernetes(it))),
        ),
        (
            "rights",
            given(answers, |cluster| {
                given(&cluster.rights, |it| clusters::rights(it, is_read_only, GRANT))
            }),
        ),
    ]);
    checks
}
