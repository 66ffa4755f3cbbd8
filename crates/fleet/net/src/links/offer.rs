//! A member's side of the [spare connections](crate::spare) to a hub.

use std::{io, time::Duration};

use kogge_gossip::Name;
use kogge_model::backoff::Backoff;
use tokio::{
    io::{AsyncReadExt as _, AsyncWriteExt as _},
    time::{sleep, timeout},
};

use super::{HANDSHAKE_TIMEOUT, Links, open::flat};
use crate::{
    side_server::Requester,
    side_stream::SideStream,
    spare::{PING, TAKEN},
};

/// Load balancers end idle connections after a minute.
const PING_INTERVAL: Duration = Duration::from_secs(20);

/// The hub reads the pings only when it takes the connection, so the member replaces it after this many.
const MOST_PINGS: usize = 30;

/// The pauses after failures. A hub of 0.4 refuses every spare connection.
const FIRST_PAUSE: Duration = Duration::from_millis(500);
const LONGEST_PAUSE: Duration = Duration::from_mins(1);

impl Links {
    /// Keeps a spare connection to a hub open. Never returns.
    pub(super) async fn offer_spares(self, hub: Name) {
        let mut pauses = Backoff::new(FIRST_PAUSE, LONGEST_PAUSE);
        loop {
            match self.offer_spare(&hub).await {
                Ok(()) => pauses.reset(),
                Err(error) => {
                    tracing::debug!(%hub, %error, "a spare connection has failed");
                    sleep(pauses.next_wait()).await;
                }
            }
        }
    }

    /// Returns when the hub has taken the connection, or when it is old.
    async fn offer_spare(&self, hub: &Name) -> io::Result<()> {
        let opening = timeout(HANDSHAKE_TIMEOUT, self.connect_by_tcp(hub, self.tls().spare_client));
        let (peer, stream) = flat(opening.await)?;
        let (socket, _) = stream.get_ref();
        let address = socket.peer_addr()?.ip();
        let mut stream: SideStream = Box::pin(stream);
        for _ in 0..MOST_PINGS {
            let is_taken =
                timeout(PING_INTERVAL, stream.read_u8()).await.ok().transpose()?.is_some();
            stream.write_u8(if is_taken { TAKEN } else { PING }).await?;
            stream.flush().await?;
            if is_taken {
                let asker = Requester { is_member: self.admits(&peer), name: peer.name, address };
                let answers = self.inner.answers.clone();
                // The hub sees that a failed stream ends too soon.
                tokio::spawn(async move { drop(answers.serve(&asker, stream).await) });
                break;
            }
        }
        Ok(())
    }
}
