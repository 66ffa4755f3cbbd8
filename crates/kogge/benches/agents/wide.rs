//! Places 50 Deployments on all clusters, through real agents that gossip.

use std::{
    thread::sleep,
    time::{Duration, Instant},
};

use anyhow::ensure;
use kogge_testkit::{manifests, network::Host, usage};

use crate::hosts::Hosts;

const DEPLOYMENTS: usize = 50;
const REST: Duration = Duration::from_secs(30);
const TIMEOUT: Duration = Duration::from_mins(10);
const POLL: Duration = Duration::from_secs(2);

/// The CPU time in milliseconds until one moment.
struct Mark {
    at: Instant,
    hub: f64,
    agents: f64,
}

pub fn measure(fleet: &mut Hosts, hosts: Vec<Host>) -> anyhow::Result<()> {
    let clusters = hosts.len();
    let before = Mark::of(fleet)?;
    fleet.join(hosts, &[]);
    fleet.wait_all_alive();
    before.print(fleet, &format!("{clusters} agents have joined, and all see all"))?;

    let before = Mark::of(fleet)?;
    sleep(REST);
    before.print(fleet, "at rest")?;

    let api = &fleet.hub.api;
    api.kubectl("create namespace shop").ok();
    let names = (0..DEPLOYMENTS).map(|number| format!("wide-{number}"));
    let with_policy =
        |name: String| manifests::policy(&name).to_string() + &manifests::deployment(&name, 1);
    let before = Mark::of(fleet)?;
    api.apply(names.map(with_policy).collect::<String>());
    // The columns are Scheduled and FullyApplied.
    while api.kubectl("-n shop get resourcebindings").ok().matches("True").count() < 2 * DEPLOYMENTS
    {
        ensure!(before.at.elapsed() < TIMEOUT, "the Deployments are not applied");
        sleep(POLL);
    }
    before.print(fleet, "50 Deployments are reported as applied")?;
    let everywhere = format!("applied on {clusters} of {clusters} clusters");
    let messages =
        api.kubectl("-n shop get resourcebindings -o jsonpath={.items[*].status.conditions}");
    println!("on all clusters: {} of them", messages.ok().matches(&everywhere).count());
    println!("living members that were declared dead: {}", fleet.declared_dead().len());
    Ok(())
}

impl Mark {
    fn of(fleet: &Hosts) -> anyhow::Result<Self> {
        let agents = fleet.members.iter().map(|it| usage::cpu_ms(it.agent.pid()));
        Ok(Self {
            at: Instant::now(),
            hub: usage::cpu_ms(fleet.hub.process.pid())?,
            agents: agents.sum::<Result<f64, _>>()?,
        })
    }

    fn print(&self, fleet: &Hosts, step: &str) -> anyhow::Result<()> {
        let now = Self::of(fleet)?;
        let (_, peak) = usage::memory_mib(fleet.hub.process.pid())?;
        println!(
            "{step}: {:.1?}; CPU of the hub {:.1} s, of all agents {:.1} s; the hub's peak {peak} MiB",
            now.at - self.at,
            (now.hub - self.hub) / 1e3,
            (now.agents - self.agents) / 1e3,
        );
        Ok(())
    }
}
