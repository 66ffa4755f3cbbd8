//! Limits the open streams of desired state. Each agent uses one, and may have abandoned a few.
//!
//! The changes for an agent that does not read wait in memory. So its stream ends after a time, and
//! the next one begins with the complete set.

use std::{
    collections::{BTreeMap, VecDeque},
    sync::{Arc, Mutex},
    time::Duration,
};

use bytes::Bytes;
use futures::{Stream, StreamExt as _, stream::BoxStream};
use kogge_model::locks;
use tokio::{
    sync::mpsc::{self, Sender},
    task::AbortHandle,
    time::{Instant, timeout},
};

/// The number of streams of one cluster. A further one ends the oldest.
const MAX_STREAMS: usize = 4;

/// The number of chunks that wait for an agent that reads slowly.
const BUFFERED_CHUNKS: usize = 16;

/// The size of a chunk in bytes. A long line is sent in several chunks, since it may take minutes
/// over a slow connection.
const CHUNK_SIZE: usize = 16 << 10;

/// The time in which an agent that is behind must read another [`CHUNK_SIZE`] bytes.
const READ_TIMEOUT: Duration = Duration::from_secs(10);

/// Cheap to clone. All clones share their state.
#[derive(Clone, Default)]
pub struct Streams(Arc<Mutex<BTreeMap<String, VecDeque<AbortHandle>>>>);

impl Streams {
    /// Sends `lines` until the agent stops reading or has opened too many other streams. A separate
    /// task reads `lines`, so that a connection without a reader does not keep their buffer.
    pub fn open(
        &self,
        cluster: &str,
        lines: BoxStream<'static, Bytes>,
    ) -> impl Stream<Item = Bytes> + Send + use<> {
        let (send, receive) = mpsc::channel(BUFFERED_CHUNKS);
        let name = cluster.to_owned();
        let task = tokio::spawn(async move {
            if forward(lines, &send, READ_TIMEOUT).await == End::Stalled {
                tracing::warn!(target: "kogge_hub::pull::streams", cluster = name, "closed a stream that the agent did not read");
            }
        });
        let mut all = locks::lock(&self.0);
        let open = all.entry(cluster.to_owned()).or_default();
        open.retain(|it| !it.is_finished());
        open.push_back(task.abort_handle());
        while open.len() > MAX_STREAMS {
            if let Some(oldest) = open.pop_front() {
                oldest.abort();
            }
        }
        futures::stream::unfold(receive, |mut receive| async move {
            receive.recv().await.map(|it| (it, receive))
        })
    }
}

/// Why a stream ended.
#[derive(Debug, PartialEq, Eq)]
enum End {
    /// The hub has nothing more to send.
    Complete,
    /// The connection was closed.
    Closed,
    /// The agent did not read [`CHUNK_SIZE`] bytes within the time limit.
    Stalled,
}

async fn forward(
    mut lines: BoxStream<'static, Bytes>,
    send: &Sender<Bytes>,
    read_timeout: Duration,
) -> End {
    let mut remaining = read_timeout;
    let mut sent = 0;
    while let Some(mut line) = lines.next().await {
        while !line.is_empty() {
            let has_read_all = send.capacity() == send.max_capacity();
            if has_read_all || sent >= CHUNK_SIZE {
                remaining = read_timeout;
                sent = 0;
            }
            let chunk = line.split_to(CHUNK_SIZE.min(line.len()));
            sent += chunk.len();
            let since = Instant::now();
            match timeout(remaining, send.send(chunk)).await {
                Ok(Ok(())) => remaining = remaining.saturating_sub(since.elapsed()),
                Ok(Err(_)) => return End::Closed,
                Err(_) => return End::Stalled,
            }
        }
    }
    End::Complete
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn newest_streams_of_a_cluster_stay() {
        let streams = Streams::default();
        let line = Bytes::from_static(b"line");
        let endless =
            || futures::stream::iter([line.clone()]).chain(futures::stream::pending()).boxed();
        let mut other = streams.open("us", endless()).boxed();
        let mut open: Vec<_> =
            (0..=MAX_STREAMS).map(|_| streams.open("eu", endless()).boxed()).collect();
        assert_eq!(other.next().await, Some(line.clone()));
        for it in open.iter_mut().skip(1) {
            assert_eq!(it.next().await, Some(line.clone()));
        }
        // The oldest stream may have sent its line before it ended.
        while open[0].next().await.is_some() {}
    }

    /// Returns the end of a stream whose agent waits for `pause` before it reads each chunk.
    async fn end_of(
        lines: BoxStream<'static, Bytes>,
        pause: Duration,
        read_timeout: Duration,
    ) -> End {
        let (send, mut receive) = mpsc::channel(BUFFERED_CHUNKS);
        let read = async {
            loop {
                tokio::time::sleep(pause).await;
                receive.recv().await;
            }
        };
        tokio::select! {
            end = forward(lines, &send, read_timeout) => end,
            () = read => unreachable!("the agent reads for ever"),
        }
    }

    #[tokio::test]
    async fn stream_ends_when_its_agent_stops_reading() {
        let changes = || futures::stream::repeat(Bytes::from_static(b"change")).boxed();
        let limit = Duration::from_millis(200);
        assert_eq!(end_of(changes(), Duration::from_hours(1), limit).await, End::Stalled);
        // A few short lines are no progress either.
        assert_eq!(end_of(changes(), limit / 10, limit).await, End::Stalled);
    }

    #[tokio::test]
    async fn slow_agent_receives_a_long_line() {
        let line = Bytes::from(vec![b'x'; CHUNK_SIZE * (BUFFERED_CHUNKS + 40)]);
        let pause = Duration::from_millis(50);
        let limit = Duration::from_secs(1);
        let lines = futures::stream::iter([line]).boxed();
        assert_eq!(end_of(lines, pause, limit).await, End::Complete);
    }
}
