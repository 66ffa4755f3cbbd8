//! A provider of nodes that calls a server for cluster-autoscaler's external gRPC protocol.
//!
//! The protocol has no absolute size, and its removal always lowers the size. It exists in two wire
//! formats, and one set of messages serves both. docs/reference/node-grpc.md describes the calls.
//!
//! Reading order: `config` and `tls` (the files), `wire` (the messages), `connection` (one call),
//! `errors`, `describe` (answers as a group), `list`, `write`, and this file.

mod config;
mod connection;
mod describe;
mod errors;
mod list;
mod tls;
mod wire;
mod write;

use std::{path::Path, time::Duration};

use async_trait::async_trait;
use jiff::Timestamp;
use kogge_provider::{Error, Group, Listing, Provider};

use crate::{
    config::Config,
    connection::Connection,
    list::DetailsCache,
    write::{Write, Writes},
};

/// Each list and each write has a connection of its own, and so reads the certificates again.
pub struct Grpc {
    config: Config,
    details: DetailsCache,
    writes: Writes,
    now: fn() -> Timestamp,
}

impl Grpc {
    /// Reads cluster-autoscaler's `--cloud-config` file, and checks its certificates. Does not connect.
    /// `lag` is that of the driver's [`Settings`](kogge_provider::Settings).
    pub fn new(config: &Path, lag: Duration, now: fn() -> Timestamp) -> Result<Self, Error> {
        let config = Config::read(config)?;
        config.tls.as_ref().map(tls::Files::load).transpose()?;
        Ok(Self { config, details: DetailsCache::default(), writes: Writes::new(lag), now })
    }
}

#[async_trait]
impl Provider for Grpc {
    fn name(&self) -> &'static str {
        "grpc"
    }

    async fn list(&self) -> Result<Listing, Error> {
        // A write that ends during the list may be missing from it.
        let running = self.writes.running();
        let server = Connection::open(&self.config).await?;
        let mut listing = list::list(&server, &self.details, (self.now)()).await?;
        for (id, outcome) in running {
            if let Some(Ok(group)) = listing.get_mut(&id) {
                outcome.apply(group);
            }
        }
        Ok(listing)
    }

    async fn set_size(&self, group: &Group, size: u32) -> Result<(), Error> {
        self.writes.run(&self.config, Write::set_size(group, size)).await
    }

    async fn remove(&self, group: &Group, instance: &str, size: u32) -> Result<(), Error> {
        self.writes.run(&self.config, Write::remove(group, instance, size)?).await
    }
}
