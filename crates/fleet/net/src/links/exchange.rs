//! Chooses the connection for a request to a member.

use futures::FutureExt as _;
use kogge_gossip::Name;
use tokio::{
    sync::oneshot,
    time::{sleep, timeout},
};

use super::{Links, open::flat};
use crate::{peer::Routes, side_stream::SideRequest, tcp::STAGGER};

impl Links {
    /// Sends a request over the best link. Opens a TCP connection for it if that link carries
    /// frames only, or if the request failed there. A spare connection of the member comes first.
    pub(super) fn exchange<T: Send + 'static>(
        self,
        name: Name,
        Routes { best, spare }: Routes,
        SideRequest { exchange, timeout: limit }: SideRequest<T>,
        answer: oneshot::Sender<T>,
    ) {
        let exchanging = async move {
            if let Some(best) = best
                && let Ok(stream) = best.open_side_stream().await
                && let Ok(response) = exchange(stream).await
            {
                return Ok(response);
            }
            let Some(spare) = spare else {
                return exchange(self.side_stream_by_tcp(&name).await?).await;
            };
            // The member may have stopped offering spares, and a firewall may drop a dial.
            let dialled = async {
                sleep(STAGGER).await;
                self.side_stream_by_tcp(&name).await
            };
            let stream = tokio::select! {
                stream = spare.take() => stream,
                Ok(stream) = dialled => stream,
            };
            exchange(stream).await
        };
        tokio::spawn(async move {
            match timeout(limit, exchanging).map(flat).await {
                // The caller may not wait any more.
                Ok(response) => drop(answer.send(response)),
                Err(error) => tracing::debug!(%error, "a request to a member failed"),
            }
        });
    }
}
