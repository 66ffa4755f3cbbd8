//! Sends large responses in chunks.
//!
//! A connection gets chunks as fast as the client reads. The rest of the response stays here, with
//! the permit of its request. Both are dropped when the client reads too slowly.

use std::{
    io,
    pin::Pin,
    sync::{Arc, Mutex},
    task::{Context, Poll},
    time::Duration,
};

use bytes::Bytes;
use http::Response;
use http_body::{Frame, SizeHint};
use http_body_util::Either;
use kogge_model::locks;
use tokio::{
    sync::Notify,
    task::JoinSet,
    time::{Instant, sleep_until},
};

use crate::body::Body;
use crate::in_flight::Permit;

/// The size of a chunk in bytes. Smaller responses fit into the buffers of a connection.
const CHUNK: usize = 64 * 1024;

/// The minimum speed in bytes a second, beyond the first `timeout`. It lets a client on a slow link
/// read 50 MB.
const MIN_BYTES_PER_SECOND: usize = 256 * 1024;

pub(super) type Sending = Either<Body, Chunks>;

/// Prepares a response for a connection. The client has `timeout` to read it, and more time for
/// each chunk that it reads. Notifies `gave_up` when that time is over.
pub(super) fn send(
    mut answer: Response<Body>,
    timeout: Duration,
    gave_up: Arc<Notify>,
) -> Response<Sending> {
    let permit = answer.extensions_mut().remove::<Arc<Permit>>();
    if answer.body().as_whole().is_none_or(|it| it.len() <= CHUNK) {
        return answer.map(Either::Left);
    }
    answer.map(|body| Either::Right(Chunks::new(body, permit, timeout, gave_up)))
}

/// The body of a large response.
pub(super) struct Chunks {
    rest: Arc<Mutex<Rest>>,
    /// The task ends when this is dropped.
    _clock: JoinSet<()>,
}

enum Rest {
    Unsent { answer: Body, taken: usize, _permit: Option<Arc<Permit>> },
    Sent,
    GivenUp,
}

impl Rest {
    fn bytes(&self) -> &[u8] {
        match self {
            Self::Unsent { answer, taken, .. } => &answer.as_whole().unwrap_or_default()[*taken..],
            Self::Sent | Self::GivenUp => &[],
        }
    }
}

impl Chunks {
    fn new(
        answer: Body,
        permit: Option<Arc<Permit>>,
        timeout: Duration,
        gave_up: Arc<Notify>,
    ) -> Self {
        let rest = Arc::new(Mutex::new(Rest::Unsent { answer, taken: 0, _permit: permit }));
        let mut clock = JoinSet::new();
        clock.spawn(give_up(rest.clone(), timeout, gave_up));
        Self { rest, _clock: clock }
    }
}

/// Drops the rest of a response when the client has read too little of it.
async fn give_up(rest: Arc<Mutex<Rest>>, timeout: Duration, gave_up: Arc<Notify>) {
    let started = Instant::now();
    loop {
        let end = {
            let mut rest = locks::lock(&rest);
            let Rest::Unsent { taken, .. } = &*rest else { return };
            let end =
                started + timeout + Duration::from_secs((*taken / MIN_BYTES_PER_SECOND) as u64);
            if end <= Instant::now() {
                *rest = Rest::GivenUp;
                return gave_up.notify_one();
            }
            end
        };
        sleep_until(end).await;
    }
}

impl http_body::Body for Chunks {
    type Data = Bytes;
    type Error = io::Error;

    fn poll_frame(
        self: Pin<&mut Self>,
        _: &mut Context<'_>,
    ) -> Poll<Option<io::Result<Frame<Bytes>>>> {
        let mut rest = locks::lock(&self.rest);
        let bytes = rest.bytes();
        // Copies the chunk. A slice would keep the whole response in memory.
        let piece = Bytes::copy_from_slice(&bytes[..bytes.len().min(CHUNK)]);
        let is_last = bytes.len() == piece.len();
        match &mut *rest {
            Rest::Unsent { taken, .. } => *taken += piece.len(),
            Rest::Sent => return Poll::Ready(None),
            Rest::GivenUp => return Poll::Ready(Some(Err(io::ErrorKind::TimedOut.into()))),
        }
        if is_last {
            *rest = Rest::Sent;
        }
        Poll::Ready(Some(Ok(Frame::data(piece))))
    }

    fn is_end_stream(&self) -> bool {
        matches!(*locks::lock(&self.rest), Rest::Sent)
    }

    fn size_hint(&self) -> SizeHint {
        SizeHint::with_exact(locks::lock(&self.rest).bytes().len() as u64)
    }
}

#[cfg(test)]
mod tests {
    use http::Method;
    use http_body_util::BodyExt as _;
    use tokio::time::advance;

    use super::*;
    use crate::{in_flight::InFlight, request::RequestInfo, user::User};

    const PATIENCE: Duration = Duration::from_mins(1);

    /// The only permit, and a response of this size that holds it.
    fn answer(size: usize) -> (impl Fn() -> Result<Permit, u16>, Response<Sending>) {
        let in_flight = InFlight::new(1, 200);
        let read = RequestInfo::parse(&Method::GET, "/api/v1/pods", false);
        let enter = move || {
            let entered = in_flight.enter(&User::new("ann", []), &read);
            entered.map(|it| it.expect("users need a permit")).map_err(|it| it.code)
        };
        let mut answer = Response::new(Body::whole(vec![b'a'; size]));
        answer.extensions_mut().insert(Arc::new(enter().unwrap()));
        (enter, send(answer, PATIENCE, Arc::default()))
    }

    #[tokio::test]
    async fn response_holds_its_permit_until_it_is_sent() {
        let (enter, sending) = answer(10 * CHUNK + 1);
        let mut body = sending.into_body();
        let mut size = 0;
        while let Some(frame) = body.frame().await {
            size += frame.unwrap().into_data().unwrap().len();
            assert_eq!(enter().is_ok(), size == 10 * CHUNK + 1, "{size}");
        }
        assert_eq!(size, 10 * CHUNK + 1);
    }

    #[tokio::test(start_paused = true)]
    async fn stalled_client_loses_the_rest() {
        let (enter, sending) = answer(100 * CHUNK);
        let mut body = sending.into_body();
        body.frame().await.unwrap().unwrap();
        // Lets the timeout task start.
        tokio::task::yield_now().await;
        advance(Duration::from_secs(59)).await;
        assert_eq!(enter().err(), Some(429));
        tokio::time::sleep(Duration::from_secs(2)).await;
        assert!(enter().is_ok());
        assert!(body.frame().await.unwrap().is_err());
    }

    #[tokio::test(start_paused = true)]
    async fn slow_client_gets_the_whole_response() {
        let size = 50 * 1024 * 1024;
        let mut body = answer(size).1.into_body();
        // 320 KiB a second: almost three minutes.
        let mut read = 0;
        while let Some(frame) = body.frame().await {
            read += frame.unwrap().into_data().unwrap().len();
            tokio::time::sleep(Duration::from_millis(200)).await;
        }
        assert_eq!(read, size);
    }
}
