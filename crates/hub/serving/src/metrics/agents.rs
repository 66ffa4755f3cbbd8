//! The metrics that agents report, and the hub's view of the gossip.
//!
//! A scrape reads only samples in memory. It sends no request to a cluster.

use std::{fmt, time::Duration};

use kogge_agent::metrics::{self, GossipSums, SAMPLE_INTERVAL, Sample};
use kogge_gossip::{MemberView, View};
use kogge_metrics::{DescriptorEncoder, Encode as _};
use kogge_state::kinds::cluster_key;

use super::Sources;

/// The age at which a sample is no longer exported. Its agent has missed two reports.
const STALE: Duration = SAMPLE_INTERVAL.saturating_mul(3);

pub(super) fn collect(sources: &Sources, out: &mut DescriptorEncoder) -> fmt::Result {
    // A report may arrive just after its Cluster was deleted.
    let is_member = |name: &str| sources.hub.cache.get(&cluster_key(name)).is_some();
    let mut reported = sources.reports.samples();
    reported.retain(|name, _| is_member(name));
    let now = (sources.hub.now)();
    let times = reported.iter().map(|(name, sample)| {
        let at = now.checked_sub(sample.at.elapsed()).unwrap_or(now);
        ([("cluster", name.as_str())], at.as_second())
    });
    let help = "The time at which the hub received the agent's last sample.";
    out.gauges("kogge_agent_last_sample_timestamp_seconds", help, times)?;

    let gossip = sources.gossip.get().and_then(|it| it.last_view());
    let mut own = Sample::default();
    own.gossip = gossip.as_deref().map(|(view, counters)| GossipSums::of(view, counters));
    let fresh = reported.iter().filter(|(_, it)| it.at.elapsed() < STALE);
    let fresh = fresh.map(|(name, it)| (Some(name.as_str()), &*it.sample));
    metrics::encode(out, &fresh.chain([(None, &own)]).collect::<Vec<_>>())?;
    gossip.as_deref().map_or(Ok(()), |(view, _)| members(view, is_member, out))
}

fn members(
    view: &View,
    is_member: impl Fn(&str) -> bool,
    out: &mut DescriptorEncoder,
) -> fmt::Result {
    let clusters: Vec<&MemberView> =
        view.members.iter().filter(|it| !it.hub && is_member(it.name.as_str())).collect();
    let states = clusters
        .iter()
        .map(|it| ([("cluster", it.name.as_str()), ("state", it.state.name())], 1_u32));
    out.gauges("kogge_gossip_member_state", "The member's state, as the hub sees it.", states)?;
    let broken =
        clusters.iter().map(|it| ([("cluster", it.name.as_str())], it.broken_links().count()));
    let help = "Observers that do not reach the member, although it is alive.";
    out.gauges("kogge_gossip_member_broken_links", help, broken)
}
