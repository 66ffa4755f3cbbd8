//! The Prometheus metrics of a server, on top of `prometheus-client`.
//!
//! There is no global registry, since one process can run many servers. Collectors read their state
//! at each scrape, so a series vanishes with its object.
//!
//! Reading order: `registry` (collectors and scrapes), `encode` (families of series), `text` (the
//! format), `controller` (queues and reconciles), `process`.

mod controller;
mod encode;
mod process;
mod registry;
mod text;

pub use prometheus_client::{collector::Collector, encoding::DescriptorEncoder};

pub use self::{
    controller::{ControllerMetrics, Outcome, Queued, Reconcile},
    encode::{Encode, from_fn},
    process::Process,
    registry::{Registration, Registry},
    text::CONTENT_TYPE,
};
