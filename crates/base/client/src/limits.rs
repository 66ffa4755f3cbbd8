//! Limits the answers of a server, so that no cluster can fill the memory of its reader.
//!
//! Each of the client's own requests carries an [`Allowance`], and the transport ends a body that
//! exceeds it. Forwarded requests have none, since their answers are streamed.

use std::{
    pin::Pin,
    sync::{Arc, Mutex},
    task::{Context, Poll, ready},
    time::Duration,
};

use bytes::Bytes;
use futures::{FutureExt as _, TryFutureExt as _, future::BoxFuture};
use http::{Request, Response};
use http_body::{Body, Frame};
use http_body_util::{BodyExt as _, combinators::UnsyncBoxBody};
use kogge_model::{Footprint, locks};
use tokio::time::Instant;
use tower::{BoxError, Service};

use crate::error::{Fault, TooLarge};

const MIB: u64 = 1 << 20;

/// The limits for a server that the user has named are so many times higher.
const OWN_SERVER: u64 = 16;

const FIRST_PAGE: u32 = 500;
const MOST_PAGES: u64 = 10_000;
const LONGEST_LIST: Duration = Duration::from_mins(15);

/// An amount of JSON.
#[derive(Clone, Copy, Debug, Default)]
pub struct Size {
    bytes: u64,
    /// An estimate of the bytes after parsing.
    memory: u64,
}

impl Size {
    /// One object. etcd stores at most 1.5 MiB, which may be several times as much in JSON.
    pub(crate) const OBJECT: Self = Self { bytes: 16 * MIB, memory: 128 * MIB };
    /// A page of a list, or any other document.
    pub const PAGE: Self = Self { bytes: 64 * MIB, memory: 256 * MIB };
    /// A list that a caller gets at once.
    pub const LIST: Self = Self { bytes: 512 * MIB, memory: 512 * MIB };
    /// The list of a watch. Most watches keep only a part of each object.
    pub(crate) const WATCHED: Self = Self { bytes: 2048 * MIB, memory: 8192 * MIB };

    fn times(self, factor: u64) -> Self {
        Self { bytes: self.bytes * factor, memory: self.memory * factor }
    }

    fn check(self, limit: Self, subject: &str) -> Result<(), TooLarge> {
        let excess = if self.memory > limit.memory {
            format!("needs more than {} MiB of memory", limit.memory / MIB)
        } else if self.bytes > limit.bytes {
            format!("has more than {} MiB", limit.bytes / MIB)
        } else {
            return Ok(());
        };
        Err(TooLarge(format!("{subject} {excess}")))
    }
}

/// The limit of one answer, and its use so far. Clones share the use.
#[derive(Clone)]
pub struct Allowance(Arc<Mutex<Meter>>);

#[derive(Default)]
struct Meter {
    limit: Size,
    /// The limit holds for each line of a stream.
    is_by_line: bool,
    used: Size,
    is_exceeded: bool,
    footprint: Footprint,
}

impl Allowance {
    pub fn new(limit: Size) -> Self {
        Self(Arc::new(Mutex::new(Meter { limit, ..Meter::default() })))
    }

    /// Limits each line of an answer that has no end.
    #[must_use]
    pub fn by_line(self) -> Self {
        locks::lock(&self.0).is_by_line = true;
        self
    }

    /// Returns a body that fails where it exceeds this allowance.
    pub fn limit<B>(self, body: B) -> UnsyncBoxBody<Bytes, BoxError>
    where
        B: Body<Data = Bytes> + Send + 'static,
        B::Error: Into<BoxError>,
    {
        Limited { body: body.map_err(Into::into).boxed_unsync(), allowance: self }.boxed_unsync()
    }

    pub(crate) fn of_server(limit: Size, is_own: bool) -> Self {
        Self::new(limit.times(factor(is_own)))
    }

    pub(crate) fn attach<B>(&self, mut request: Request<B>) -> Request<B> {
        request.extensions_mut().insert(self.clone());
        request
    }

    pub(crate) fn most_bytes(&self) -> u64 {
        locks::lock(&self.0).limit.bytes
    }

    fn spend(&self, mut data: &[u8]) -> Result<(), TooLarge> {
        let mut meter = locks::lock(&self.0);
        while meter.is_by_line
            && let Some(end) = memchr::memchr(b'\n', data)
        {
            meter.count(&data[..=end])?;
            meter.used = Size::default();
            meter.footprint = Footprint::default();
            data = &data[end + 1..];
        }
        meter.count(data)
    }
}

impl Meter {
    fn count(&mut self, data: &[u8]) -> Result<(), TooLarge> {
        self.used.bytes += data.len() as u64;
        self.used.memory += self.footprint.add(data);
        self.used.check(self.limit, "the answer").inspect_err(|_| self.is_exceeded = true)
    }
}

fn factor(is_own: bool) -> u64 {
    if is_own { OWN_SERVER } else { 1 }
}

/// A transport that applies the allowance of each request to its response.
pub(crate) struct Enforced<S>(pub S);

impl<S, R, B> Service<Request<R>> for Enforced<S>
where
    S: Service<Request<R>, Response = Response<B>>,
    S::Future: Send + 'static,
    B: Body<Data = Bytes> + Send + 'static,
    B::Error: Into<BoxError>,
{
    type Response = Response<UnsyncBoxBody<Bytes, BoxError>>;
    type Error = S::Error;
    type Future = BoxFuture<'static, Result<Self::Response, S::Error>>;

    fn poll_ready(&mut self, context: &mut Context<'_>) -> Poll<Result<(), S::Error>> {
        self.0.poll_ready(context)
    }

    fn call(&mut self, request: Request<R>) -> Self::Future {
        let allowance = request.extensions().get::<Allowance>().cloned();
        let limit = |body: B| match allowance {
            Some(allowance) => allowance.limit(body),
            None => body.map_err(Into::into).boxed_unsync(),
        };
        self.0.call(request).map_ok(|response| response.map(limit)).boxed()
    }
}

struct Limited {
    body: UnsyncBoxBody<Bytes, BoxError>,
    allowance: Allowance,
}

impl Body for Limited {
    type Data = Bytes;
    type Error = BoxError;

    fn poll_frame(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
    ) -> Poll<Option<Result<Frame<Bytes>, BoxError>>> {
        let frame = ready!(Pin::new(&mut self.body).poll_frame(context));
        if let Some(data) = frame.as_ref().and_then(|it| it.as_ref().ok()?.data_ref()) {
            self.allowance.spend(data)?;
        }
        Poll::Ready(frame)
    }
}

/// The pages of one list, and their limits in total.
pub(crate) struct Pages {
    limit: Size,
    is_own: bool,
    started: Instant,
    count: u64,
    total: Size,
    /// The objects that a page should have.
    pub length: u32,
    /// The allowance of the next page.
    pub allowance: Allowance,
}

impl Pages {
    pub fn new(limit: Size, is_own: bool) -> Self {
        Self {
            limit: limit.times(factor(is_own)),
            is_own,
            started: Instant::now(),
            count: 0,
            total: Size::default(),
            length: FIRST_PAGE,
            allowance: Allowance::of_server(Size::PAGE, is_own),
        }
    }

    /// Call it after a failed request. Returns whether a shorter page may succeed.
    pub fn shorten(&mut self) -> bool {
        let can_help = locks::lock(&self.allowance.0).is_exceeded && self.length > 1;
        self.length = (self.length / 10).max(1);
        self.allowance = Allowance::of_server(Size::PAGE, self.is_own);
        can_help
    }

    /// Counts a page after which the list goes on.
    pub fn turn(&mut self) -> Result<(), Fault> {
        let used = locks::lock(&self.allowance.0).used;
        self.allowance = Allowance::of_server(Size::PAGE, self.is_own);
        self.count += 1;
        self.total.bytes += used.bytes;
        self.total.memory += used.memory;
        let most_pages = MOST_PAGES * factor(self.is_own);
        let excess = if let Err(too_large) = self.total.check(self.limit, "the list") {
            too_large.0
        } else if self.count >= most_pages {
            format!("the list has more than {most_pages} pages")
        } else if self.started.elapsed() > LONGEST_LIST {
            format!("the list takes more than {} minutes", LONGEST_LIST.as_secs() / 60)
        } else {
            return Ok(());
        };
        Err(Fault::Server(excess))
    }
}

#[cfg(test)]
mod tests {
    use std::convert::Infallible;

    use futures::{StreamExt as _, stream};
    use http_body_util::StreamBody;
    use kogge_model::Resource;
    use serde_json::json;
    use tower::service_fn;

    use super::*;
    use crate::{
        Client, from_service,
        watch::{Scope, WatchEvent, watch},
    };

    /// `answer` gets the query, and returns a text and whether it is repeated for ever.
    fn server(answer: fn(&str) -> (String, bool)) -> Client {
        from_service(service_fn(move |request: Request<kube::client::Body>| async move {
            let (text, is_endless) = answer(request.uri().query().unwrap_or_default());
            let count = if is_endless { usize::MAX } else { 1 };
            let parts = stream::repeat(Bytes::from(text)).take(count);
            let frames = parts.map(|it| Ok::<_, Infallible>(Frame::data(it)));
            Ok::<_, Infallible>(Response::new(StreamBody::new(frames)))
        }))
    }

    #[tokio::test]
    async fn a_large_page_is_requested_again_in_parts() {
        let client = server(|query| {
            let page = json!({"items": [{"metadata": {"name": "a"}}]}).to_string();
            if query == "limit=500" { ("[".repeat(1 << 20), true) } else { (page, false) }
        });
        assert_eq!(client.list(&Resource::secrets(), "", "").await.unwrap().len(), 1);
    }

    #[tokio::test]
    async fn no_kind_of_request_reads_an_endless_answer() {
        let client = server(|query| match query {
            "limit=500" => ("{}".to_owned(), false),
            _ => ("[".repeat(1 << 20), true),
        });
        let mut events = watch(client.clone(), Resource::pods(), Scope::default()).boxed();
        assert!(matches!(events.next().await, Some(WatchEvent::Reset { .. })));
        let Some(WatchEvent::Broken(of_watch)) = events.next().await else { panic!("it goes on") };
        for error in [
            of_watch,
            client.get(&Resource::pods(), "a", "b").await.unwrap_err(),
            client.discover().await.unwrap_err(),
            client.raw("/version").await.unwrap_err(),
        ] {
            let text = error.chain();
            assert!(text.contains("failed: the answer needs more than"), "{text}");
        }
    }

    #[tokio::test(start_paused = true)]
    async fn a_silent_server_ends_a_list_and_a_text() {
        let silent = |_| std::future::pending::<Result<Response<kube::client::Body>, Infallible>>();
        let client = from_service(service_fn(silent));
        assert!(client.raw("/version").await.unwrap_err().is_unreachable());
        assert!(client.discover().await.unwrap_err().is_unreachable());
        let mut events = watch(client, Resource::pods(), Scope::default()).boxed();
        assert!(matches!(events.next().await, Some(WatchEvent::Broken(_))));
    }
}
