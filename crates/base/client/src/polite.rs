//! Spares a busy API server, as client-go does: waits when it asks for that, and compresses lists.
//!
//! Forwarded requests do not pass here, since their callers do both themselves.

use std::{io::Read as _, time::Duration};

use flate2::read::GzDecoder;
use http::{HeaderValue, Method, Request, Response, StatusCode, header};
use http_body_util::{BodyExt as _, Limited};
use kube::client::Body;
use tokio::time::{Instant, sleep, sleep_until};
use tower::BoxError;

use crate::limits::Allowance;

/// The most repetitions of one request, as in client-go.
const RETRIES: usize = 10;

/// The longest that one request waits in all. It is below the time limit of a request, so that the
/// caller receives the server's reason.
const PATIENCE: Duration = Duration::from_secs(45);

/// The routes of agents on the hub.
const AGENT_ROUTES: &str = "/kogge/v1/clusters/";

/// Sends a request with `send`, and again after each pause that the server requests.
pub(crate) async fn request<F: Future<Output = Result<Response<Body>, BoxError>>>(
    request: Request<Body>,
    compresses: bool,
    send: impl Fn(Request<Body>) -> F,
) -> Result<Response<Body>, BoxError> {
    let (mut head, body) = request.into_parts();
    let body = body.collect_bytes().await?;
    // A compressed response is read as a whole, which a stream must not be.
    let is_list = head.uri.query().is_some_and(|it| it.starts_with("limit="));
    let allowance = head.extensions.get::<Allowance>().filter(|_| compresses && is_list);
    let largest_page = allowance.filter(|_| head.method == Method::GET).map(Allowance::most_bytes);
    if largest_page.is_some() {
        head.headers.insert(header::ACCEPT_ENCODING, HeaderValue::from_static("gzip"));
    }
    let end = Instant::now() + PATIENCE;
    let mut retries = 0..RETRIES;
    loop {
        let response = send(Request::from_parts(head.clone(), body.clone().into())).await?;
        match requested_pause(head.uri.path(), &response).filter(|_| retries.next().is_some()) {
            Some(pause) if Instant::now() + pause <= end => sleep(pause).await,
            // The caller would repeat the request at once.
            Some(_) => {
                sleep_until(end).await;
                break Ok(response);
            }
            None => match largest_page {
                Some(bytes) => break decompress(response, bytes).await,
                None => break Ok(response),
            },
        }
    }
}

fn requested_pause(path: &str, response: &Response<Body>) -> Option<Duration> {
    let seconds = response.headers().get(header::RETRY_AFTER)?.to_str().ok()?.parse::<u32>().ok();
    let is_busy = match response.status() {
        StatusCode::TOO_MANY_REQUESTS => !is_probe(path),
        StatusCode::SERVICE_UNAVAILABLE => !detects_outages(path),
        _ => false,
    };
    seconds.filter(|_| is_busy).map(|it| Duration::from_secs(it.into()))
}

/// Whether the caller acts on a 503 at once: a probe of a server, or an agent's link to its hub.
fn detects_outages(path: &str) -> bool {
    path.starts_with(AGENT_ROUTES) || is_probe(path)
}

/// A probe needs any answer in time, since its caller takes silence for an outage.
fn is_probe(path: &str) -> bool {
    matches!(path, "/readyz" | "/livez" | "/healthz")
}

/// A larger page is cut after the limit, so that its allowance refuses it.
async fn decompress(response: Response<Body>, limit: u64) -> Result<Response<Body>, BoxError> {
    let (mut head, body) = response.into_parts();
    if head.headers.remove(header::CONTENT_ENCODING).is_none_or(|it| it != "gzip") {
        return Ok(Response::from_parts(head, body));
    }
    let packed = Limited::new(body, usize::try_from(limit)?).collect().await?.to_bytes();
    let mut plain = Vec::new();
    GzDecoder::new(&packed[..]).take(limit + 1).read_to_end(&mut plain)?;
    head.headers.remove(header::CONTENT_LENGTH);
    Ok(Response::from_parts(head, plain.into()))
}

#[cfg(test)]
mod tests {
    use std::{io::Write as _, sync::Mutex};

    use flate2::{Compression, write::GzEncoder};

    use super::*;

    /// Lets a server refuse a request `refusals` times. Checks the second of each attempt, and the
    /// second and the status of the result.
    async fn check(refusals: usize, retry_after: &str, attempts: &[u64], result: (u64, u16)) {
        let start = Instant::now();
        let seen = Mutex::new(Vec::new());
        let server = async |request: Request<Body>| {
            assert_eq!(request.into_body().collect_bytes().await?, "body");
            let mut seen = seen.lock().unwrap();
            seen.push(start.elapsed().as_secs());
            let status = if seen.len() <= refusals { 429 } else { 200 };
            let response = Response::builder().status(status).header("retry-after", retry_after);
            Ok(response.body(Body::empty())?)
        };
        let response = request(Request::new(b"body".to_vec().into()), true, server).await;
        assert_eq!(*seen.lock().unwrap(), attempts);
        assert_eq!((start.elapsed().as_secs(), response.unwrap().status().as_u16()), result);
    }

    #[tokio::test(start_paused = true)]
    async fn a_refused_request_waits_as_the_server_asks() {
        check(1, "30", &[0, 30], (30, 200)).await;
        check(99, "1", &[0, 1, 2, 3, 4, 5, 6, 7, 8, 9, 10], (10, 429)).await;
        check(99, "600", &[0], (45, 429)).await;
        // A disruption budget refuses an eviction without a pause.
        check(99, "", &[0], (0, 429)).await;
    }

    #[tokio::test(start_paused = true)]
    async fn a_probe_gets_a_refusal_at_once() {
        let start = Instant::now();
        let server = async |_: Request<Body>| {
            Ok(Response::builder().status(429).header("retry-after", "8").body(Body::empty())?)
        };
        let probe = Request::get("/readyz").body(Body::empty()).unwrap();
        let response = request(probe, true, server).await.unwrap();
        assert_eq!((start.elapsed().as_secs(), response.status().as_u16()), (0, 429));
    }

    #[tokio::test(start_paused = true)]
    async fn an_unavailable_server_is_awaited_except_by_probes() {
        for (path, retry_after, want) in [
            ("/api/v1/pods", "2", (2, 200)),
            ("/api/v1/pods", "", (0, 503)),
            ("/readyz?verbose", "2", (0, 503)),
            ("/kogge/v1/clusters/eu/reports", "2", (0, 503)),
        ] {
            let start = Instant::now();
            let server = async |_: Request<Body>| {
                let status = if start.elapsed().is_zero() { 503 } else { 200 };
                let response =
                    Response::builder().status(status).header("retry-after", retry_after);
                Ok(response.body(Body::empty())?)
            };
            let get = Request::get(path).body(Body::empty()).unwrap();
            let status = request(get, true, server).await.unwrap().status().as_u16();
            assert_eq!((start.elapsed().as_secs(), status), want, "{path}");
        }
    }

    #[tokio::test]
    async fn lists_are_compressed_and_watches_are_not() {
        let server = async |request: Request<Body>| {
            if !request.headers().contains_key(header::ACCEPT_ENCODING) {
                return Ok(Response::new(b"plain".to_vec().into()));
            }
            let mut packed = GzEncoder::new(Vec::new(), Compression::fast());
            packed.write_all(b"packed")?;
            Ok(Response::builder()
                .header("content-encoding", "gzip")
                .body(packed.finish()?.into())?)
        };
        for (path, compresses, want) in [
            ("/pods?limit=500", true, "packed"),
            ("/pods?limit=500", false, "plain"),
            ("/pods?watch=true", true, "plain"),
        ] {
            let get = Request::get(path).body(Body::empty()).unwrap();
            let get = Allowance::new(crate::Size::PAGE).attach(get);
            let response = request(get, compresses, server).await.unwrap();
            assert_eq!(response.into_body().collect_bytes().await.unwrap(), want);
        }
    }
}
