//! The UDP socket of an endpoint, with a small receive buffer.
//!
//! The kernel returns up to 64 datagrams of a peer as one batch. Quinn allocates 32 buffers of that
//! size: 3 MiB, while a whole agent needs 4 MiB. This socket receives one batch at a time and
//! distributes it over quinn's buffers, so that each of them holds only its share.

use std::{
    fmt,
    io::{self, IoSliceMut},
    net::SocketAddr,
    pin::Pin,
    sync::{Arc, Mutex},
    task::{Context, Poll},
};

use kogge_model::locks;
use quinn::{
    AsyncUdpSocket, UdpPoller,
    udp::{BATCH_SIZE, RecvMeta, Transmit},
};

pub(super) struct Socket {
    inner: Arc<dyn AsyncUdpSocket>,
    batch: Mutex<Batch>,
}

struct Batch {
    bytes: Box<[u8]>,
    /// Describes the datagrams that quinn has yet to get. They start at `start`.
    rest: RecvMeta,
    start: usize,
}

impl Socket {
    /// `max_datagram` is the largest payload of a datagram, in bytes.
    pub fn new(inner: Arc<dyn AsyncUdpSocket>, max_datagram: usize) -> Self {
        let batch = vec![0; max_datagram * inner.max_receive_segments()];
        let rest = RecvMeta { len: 0, ..RecvMeta::default() };
        Self { inner, batch: Mutex::new(Batch { bytes: batch.into(), rest, start: 0 }) }
    }
}

impl AsyncUdpSocket for Socket {
    fn create_io_poller(self: Arc<Self>) -> Pin<Box<dyn UdpPoller>> {
        self.inner.clone().create_io_poller()
    }

    fn try_send(&self, transmit: &Transmit<'_>) -> io::Result<()> {
        self.inner.try_send(transmit)
    }

    fn poll_recv(
        &self,
        context: &mut Context<'_>,
        buffers: &mut [IoSliceMut<'_>],
        metas: &mut [RecvMeta],
    ) -> Poll<io::Result<usize>> {
        let Batch { bytes, rest, start } = &mut *locks::lock(&self.batch);
        let mut used = 0;
        // Under load quinn calls this once in each turn of its task. With one datagram a turn, the
        // socket would overflow.
        while used < buffers.len().min(metas.len()) {
            if rest.len == 0 {
                let meta = std::slice::from_mut(rest);
                match self.inner.poll_recv(context, &mut [IoSliceMut::new(bytes)], meta) {
                    Poll::Ready(Ok(_)) => *start = 0,
                    _ if used > 0 => break,
                    other => return other,
                }
            }
            let filled =
                distribute(&bytes[*start..], rest, &mut buffers[used..], &mut metas[used..]);
            let taken: usize = metas[used..used + filled].iter().map(|it| it.len).sum();
            // Datagrams that fit into no buffer are dropped.
            rest.len = if taken == 0 { 0 } else { rest.len - taken };
            *start += taken;
            used += filled;
        }
        Poll::Ready(Ok(used))
    }

    fn local_addr(&self) -> io::Result<SocketAddr> {
        self.inner.local_addr()
    }

    fn max_transmit_segments(&self) -> usize {
        self.inner.max_transmit_segments()
    }

    /// The datagrams in one buffer if a batch fills all buffers.
    fn max_receive_segments(&self) -> usize {
        self.inner.max_receive_segments().div_ceil(BATCH_SIZE)
    }

    fn may_fragment(&self) -> bool {
        self.inner.may_fragment()
    }
}

impl fmt::Debug for Socket {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.inner.fmt(f)
    }
}

/// Copies the datagrams of a batch to quinn's buffers, as many to each as fit whole. Returns the
/// number of buffers used. Drops datagrams that are larger than a buffer: no member sends them.
fn distribute(
    batch: &[u8],
    meta: &RecvMeta,
    buffers: &mut [IoSliceMut<'_>],
    metas: &mut [RecvMeta],
) -> usize {
    let capacity = buffers.first().map_or(0, |it| it.len());
    let share = capacity / meta.stride.max(1) * meta.stride;
    let datagrams = if share == 0 { &[] } else { &batch[..meta.len] };
    // An empty batch uses a buffer too. Otherwise quinn would count no work and loop for ever.
    metas[0] = RecvMeta { len: 0, ..*meta };
    let mut used = 0;
    for ((datagrams, buffer), filled) in datagrams.chunks(share.max(1)).zip(buffers).zip(metas) {
        buffer[..datagrams.len()].copy_from_slice(datagrams);
        *filled = RecvMeta { len: datagrams.len(), ..*meta };
        used += 1;
    }
    used.max(1)
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Distributes a batch of `len` bytes in datagrams of `stride`. Returns the filled buffers.
    fn distributed(len: usize, stride: usize) -> Vec<Vec<u8>> {
        let batch: Vec<u8> = (0..len).map(|it| it.to_le_bytes()[0]).collect();
        let mut memory = vec![[0; 2 * 1_472]; BATCH_SIZE];
        let mut buffers: Vec<IoSliceMut<'_>> =
            memory.iter_mut().map(|it| IoSliceMut::new(it)).collect();
        let mut metas = [RecvMeta::default(); BATCH_SIZE];
        let meta = RecvMeta { len, stride, ..RecvMeta::default() };
        let used = distribute(&batch, &meta, &mut buffers, &mut metas);
        assert!(used > 0 && metas[..used].iter().all(|it| it.stride == stride));
        let parts = memory.iter().zip(metas).take(used);
        let parts: Vec<Vec<u8>> = parts.map(|(it, meta)| it[..meta.len].to_vec()).collect();
        assert!(parts.concat().is_empty() || parts.concat() == batch, "in order, and all of it");
        parts
    }

    #[test]
    fn the_largest_batches_fit() {
        for (stride, buffers) in [(1_472, 32), (1_200, 32), (1_000, 32), (40, 1)] {
            assert_eq!(
                distributed(64 * stride, stride).len(),
                buffers,
                "datagrams of {stride} bytes"
            );
        }
        assert_eq!(
            distributed(2 * 1_200 + 7, 1_200).iter().map(Vec::len).collect::<Vec<_>>(),
            [2_400, 7]
        );
    }

    #[test]
    fn empty_and_oversized_datagrams_are_dropped() {
        assert_eq!(distributed(0, 0), [[0; 0]]);
        assert_eq!(distributed(9_000, 9_000), [[0; 0]]);
    }
}
