//! Reads or discards request bodies.

use std::{pin::pin, time::Duration};

use bytes::Bytes;
use http::{Version, header, request::Parts};
use http_body_util::{BodyExt, LengthLimitError, Limited};
use tokio::time::timeout;

use crate::{body::BoxError, status::Failure};

/// The maximum size of a request body in bytes, as in Kubernetes.
pub(crate) const MAX_BODY: usize = 3 * 1024 * 1024;

/// The time limit for discarding the body of a refused request. Its size does not matter, since it
/// is not stored.
const DISCARD_TIMEOUT: Duration = Duration::from_secs(5);

/// Reads a body into memory. Fails with 413 if it exceeds [`MAX_BODY`].
pub(crate) async fn read<B>(body: B) -> Result<Bytes, Failure>
where
    B: http_body::Body<Data = Bytes> + Send,
    B::Error: Into<BoxError>,
{
    match Limited::new(body, MAX_BODY).collect().await {
        Ok(collected) => Ok(collected.to_bytes()),
        Err(error) if error.is::<LengthLimitError>() => {
            let message = format!("Request entity too large: limit is {MAX_BODY}");
            Err(Failure::new(413, "RequestEntityTooLarge", message))
        }
        Err(error) => Err(Failure::bad_request(format!("could not read the body: {error}"))),
    }
}

/// Discards the unread body of a refused request.
pub(crate) async fn discard<B>(parts: &Parts, body: B)
where
    B: http_body::Body<Data = Bytes> + Send,
{
    // A client that waits for `100 Continue` sends no body.
    if !parts.headers.contains_key(header::EXPECT) {
        discard_rest(parts, body).await;
    }
}

/// Discards the rest of a partially read body. An HTTP/1.1 client that is still sending when the
/// connection closes would lose the response. HTTP/2 does not need this.
pub(crate) async fn discard_rest<B>(parts: &Parts, body: B)
where
    B: http_body::Body<Data = Bytes> + Send,
{
    if parts.version == Version::HTTP_2 {
        return;
    }
    let mut body = pin!(body);
    let rest = async { while let Some(Ok(_)) = body.frame().await {} };
    // A slower client may lose the response.
    let _ = timeout(DISCARD_TIMEOUT, rest).await;
}
