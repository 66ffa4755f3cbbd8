//! The metrics of the event archive. A hub without an archive has none of them.

use std::fmt;

use kogge_archive::Stats;
use kogge_metrics::{DescriptorEncoder, Encode as _};
use kogge_model::locks::lock;

use super::EventArchive;

pub fn collect(archive: &EventArchive, out: &mut DescriptorEncoder) -> fmt::Result {
    let Some(bounds) = archive.bounds.get() else { return Ok(()) };
    let stats = archive.opened.get().map(|it| it.stats()).unwrap_or_default();
    let cluster = |name: &String| [("cluster", name.clone())];
    let is_followed = |(name, fault): (_, &Option<_>)| (cluster(name), u32::from(fault.is_none()));
    let following: Vec<_> = lock(&archive.faults).iter().map(is_followed).collect();
    out.gauges(
        "kogge_event_archive_following",
        "Whether the hub receives the cluster's Events.",
        following,
    )?;
    out.gauges(
        "kogge_event_archive_size_bytes",
        "Size of the cluster's files in the event archive.",
        stats.clusters.iter().map(|(name, it)| (cluster(name), it.bytes)),
    )?;
    out.gauges(
        "kogge_event_archive_oldest_timestamp_seconds",
        "Time of the cluster's oldest Event in the archive.",
        stats.clusters.iter().filter_map(|(name, it)| Some((cluster(name), it.oldest?))),
    )?;
    let help = "Limit for the size of the event archive.";
    out.gauge("kogge_event_archive_max_size_bytes", help, bounds.max_bytes)?;
    counters(&stats, out)
}

fn counters(stats: &Stats, out: &mut DescriptorEncoder) -> fmt::Result {
    let help = "Events and repeats that the hub has written to the archive.";
    out.counter("kogge_event_archive_written_events", help, stats.written_events)?;
    let help = "Events that found no space while they waited for the disk.";
    out.counter("kogge_event_archive_dropped_events", help, stats.dropped_events)?;
    let help = "Bytes that the size limit has removed from the event archive.";
    out.counter("kogge_event_archive_evicted_bytes", help, stats.evicted_bytes)?;
    let help = "Failed attempts to write the event archive.";
    out.counter("kogge_event_archive_write_errors", help, stats.write_errors)
}
