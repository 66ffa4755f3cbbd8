//! The ports that kogge listens on.

use super::table;
use crate::{
    commands::{agent::status, hub},
    console,
    gossip_port::{AGENT_PORT, HUB_PORT},
    metrics_port,
};

const NOTES: &str = "\
If a default port is taken, kogge chooses a free one. If a port that you set is taken, the command fails. The hub and
agents store their gossip port, and try it first at later starts. The hub listens on 127.0.0.1, unless you set
`--bind-address`. With another `--port`, `up` takes free ports for its console and its clusters.
";

pub fn section() -> String {
    let api = hub::PORT.to_string();
    let off = "off";
    let members = format!("{} and up", hub::PORT + 1);
    let [hub_gossip, agent_gossip, console, metrics] =
        [HUB_PORT, AGENT_PORT, console::PORT, metrics_port::PORT].map(|it| it.to_string());
    let webhooks = "your ingress, for [webhooks](guide/webhooks.md) of Git hosts";
    let probes = "Prometheus and probes, without authentication";
    let status = "Prometheus, probes and `kogge gossip --agent`, without authentication";
    let rows = [
        ["`hub`", &api, "`--port`", "HTTPS", "users and agents: the API, and the console at `/ui`"],
        ["`hub`", &hub_gossip, "`--gossip-port`", "UDP and TCP", "agents, for gossip"],
        ["`hub`", off, "`--metrics-address`", "HTTP", probes],
        ["`hub`", off, "`--webhook-address`", "HTTP", webhooks],
        ["`agent`", &agent_gossip, "`--gossip-address`", "UDP and TCP", "other members. Optional"],
        ["`agent`", status::ADDRESS, "`--status-address`", "HTTP", status],
        ["`agent`", "a free one", "", "TCP on loopback", "the agent itself, to reach the hub"],
        ["`console`", &console, "`--port`", "HTTP on loopback", "your browser"],
        ["`up`", &api, "`--port`", "HTTPS on loopback", "users: the fleet's API"],
        ["`up`", &members, "", "HTTPS on loopback", "the hub: each simulated cluster"],
        ["`up`", &console, "", "HTTP on loopback", "your browser"],
        ["`up`", &hub_gossip, "", "UDP and TCP on loopback", "gossip. Members take free ports"],
        ["`up`", &metrics, "`--metrics-address`", "HTTP on loopback", probes],
        ["`up`", off, "`--webhook-address`", "HTTP", webhooks],
    ];
    let table = table(["command", "default", "flag", "protocol", "clients"], rows);
    format!("## Ports\n{table}\n{NOTES}")
}
