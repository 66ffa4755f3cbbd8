//! Spare connections, over which a hub sends requests to a member that it cannot dial, if there is no QUIC.
//!
//! A TCP link carries frames only. So a member that has no other link to a hub keeps one further connection
//! open, and serves the hub's next side stream on it. It opens another as soon as the hub takes that one.

use std::{io, sync::Mutex};

use kogge_model::locks;
use tokio::{
    io::{AsyncReadExt as _, AsyncWriteExt as _},
    sync::Notify,
};

use crate::side_stream::SideStream;

/// The member sends this byte while it waits.
pub(crate) const PING: u8 = 0;

/// The hub sends this byte to take the connection, and the member repeats it.
pub(crate) const TAKEN: u8 = 1;

/// The newest spare connection of one member, on the hub.
#[derive(Default)]
pub(crate) struct Spare {
    stream: Mutex<Option<SideStream>>,
    offered: Notify,
}

impl Spare {
    pub fn replace(&self, stream: SideStream) {
        *locks::lock(&self.stream) = Some(stream);
        self.offered.notify_one();
    }

    /// Waits for a connection that works. The caller sets the time limit.
    pub async fn take(&self) -> SideStream {
        loop {
            let waiting = locks::lock(&self.stream).take();
            let Some(mut stream) = waiting else {
                self.offered.notified().await;
                continue;
            };
            if claim(&mut stream).await.is_ok() {
                return stream;
            }
        }
    }
}

async fn claim(stream: &mut SideStream) -> io::Result<()> {
    stream.write_u8(TAKEN).await?;
    stream.flush().await?;
    while stream.read_u8().await? == PING {}
    Ok(())
}
