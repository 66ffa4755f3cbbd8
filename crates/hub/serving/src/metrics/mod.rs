//! The hub's own metrics. The API server and the engine's runner record theirs. See
//! docs/reference/metrics.md.
//!
//! Each collector reads the hub's state at a scrape, on a thread that may block.

mod agents;
mod fleet;

use std::fmt;

use kogge_members::gossip::GossipCell;
use kogge_metrics::{DescriptorEncoder, Encode as _, Process, Registration, Registry, from_fn};
use kogge_state::{context::Shared, reports::Reports};

pub use self::fleet::SERIES_LIMIT;
pub use self::fleet::Summaries;

/// The state that collectors read.
pub struct Sources {
    pub hub: Shared,
    pub reports: Reports,
    pub gossip: GossipCell,
    pub fleet: Summaries,
}

type Collect = fn(&Sources, &mut DescriptorEncoder) -> fmt::Result;

const COLLECTORS: &[Collect] = &[agents::collect, recovery, event_archive, backlog, fleet::collect];

/// Adds the series of the hub and of its process.
pub fn register(registry: &Registry, sources: Sources) -> [Registration; 2] {
    let hub = from_fn(move |out| COLLECTORS.iter().try_for_each(|collect| collect(&sources, out)));
    [registry.register(Process), registry.register(hub)]
}

/// The loops in front of and behind the controllers' queues.
fn backlog(sources: &Sources, out: &mut DescriptorEncoder) -> fmt::Result {
    let help = "The newest revision of the store that all controllers have received.";
    out.gauge("kogge_hub_dispatched_revision", help, sources.hub.revisions.newest())?;
    let (waiting, dropped) = sources.hub.events.backlog();
    out.gauge("kogge_hub_waiting_events", "The hub's Events that wait to be written.", waiting)?;
    out.counter("kogge_hub_dropped_events", "Events that found a full queue.", dropped)
}

fn event_archive(sources: &Sources, out: &mut DescriptorEncoder) -> fmt::Result {
    kogge_view::archive::metrics::collect(&sources.hub.archive, out)
}

fn recovery(sources: &Sources, out: &mut DescriptorEncoder) -> fmt::Result {
    let help = "Whether the hub is in recovery, and so makes no decisions.";
    out.gauge("kogge_hub_recovering", help, u32::from(sources.hub.recovery.is_active()))
}
