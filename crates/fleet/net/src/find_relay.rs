//! Finds a member that relays a stream.

use std::time::Duration;

use futures::{StreamExt as _, stream::FuturesUnordered};
use kogge_gossip::Name;
use tokio::time::{sleep, timeout};

use crate::{
    Gossip,
    relay::{Destination, RelayResponse, RelayedStream},
};

/// The delay from one member's request to the next.
const STAGGER: Duration = Duration::from_millis(200);

/// The most members to ask.
const MAX_ASKED: usize = 6;

const CONNECT_TIMEOUT: Duration = Duration::from_secs(3);

/// The answers of members that were asked to relay.
#[derive(Default)]
pub struct RelaySearch {
    /// The first member that connected, and its stream.
    pub relay: Option<(Name, RelayedStream)>,
    /// Members that got no answer from the destination, among those that replied before one
    /// connected.
    pub unreachable: Vec<Name>,
    /// Members that the destination refused.
    pub refused: Vec<Name>,
}

/// Asks the first [`MAX_ASKED`] members, one shortly after the other, until one connects.
pub async fn find_relay(
    gossip: &Gossip,
    names: impl IntoIterator<Item = Name>,
    to: &Destination,
) -> RelaySearch {
    let asked = names.into_iter().take(MAX_ASKED).zip(0..);
    let mut responses: FuturesUnordered<_> = asked
        .map(async |(name, turn): (Name, u32)| {
            sleep(STAGGER * turn).await;
            let response = timeout(CONNECT_TIMEOUT, gossip.connect_through(&name, to.clone()));
            let response = response.await.ok().flatten();
            (name, response)
        })
        .collect();
    let mut search = RelaySearch::default();
    while let Some((name, response)) = responses.next().await {
        match response {
            Some(RelayResponse::Connected(stream)) => {
                search.relay = Some((name, stream));
                break;
            }
            Some(RelayResponse::Unreachable) => search.unreachable.push(name),
            Some(RelayResponse::Refused) => search.refused.push(name),
            None => {}
        }
    }
    search
}
