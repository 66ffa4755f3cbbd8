//! An archive of the Events of many clusters: encrypted files, bounded by age and size.
//!
//! The crate has no thread and no clock. Its user reports Events to a [`Source`], calls
//! [`Archive::flush`] at intervals, and searches with [`Archive::search`]. No fault of the disk is
//! fatal. See docs/internals/event-archive.md.
//!
//! Reading order: `event` and `query` (the API), `inbox` (Events that wait), `frame` and `segment`
//! (the files), `archive` (writes and bounds), `search`.

mod archive;
mod event;
mod frame;
mod inbox;
mod query;
mod search;
mod segment;
#[cfg(test)]
mod tests;

pub use self::{
    archive::{Archive, Bounds, Stats, Usage},
    event::Event,
    frame::Key,
    inbox::Source,
    query::{DEFAULT_LIMIT, Found, Item, MAX_LIMIT, Query},
};

/// The route of the search on the hub.
pub const PATH: &str = "/kogge/v1/events";

/// The name that stands for the hub among the clusters. No cluster can have it.
pub const HUB: &str = "_hub";
