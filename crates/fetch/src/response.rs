//! The response to a request. Its body is read with a size limit.

use std::io::{Read, Write};

use sha2::{Digest as _, Sha256};
use ureq::{Body, http};

use crate::{
    error::{Error, Result},
    url::redacted,
};

const EXCERPT_BYTES: u64 = 1024;

pub struct Response {
    pub status: u16,
    /// The URL that answered. It may contain credentials.
    pub url: String,
    /// Whether the request had credentials.
    is_authorized: bool,
    inner: http::Response<Body>,
}

/// A body that was read to its end.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Saved {
    /// `sha256:<hex>`
    pub digest: String,
    pub size: u64,
}

impl Response {
    pub(crate) fn new(url: &str, is_authorized: bool, inner: http::Response<Body>) -> Self {
        Self { status: inner.status().as_u16(), url: url.to_owned(), is_authorized, inner }
    }

    pub fn header(&self, name: &str) -> Option<&str> {
        self.inner.headers().get(name)?.to_str().ok()
    }

    /// Turns every status but 2xx into an error.
    pub fn success(self) -> Result<Self> {
        let (url, reason) = (redacted(&self.url), format!("it answered {}", self.inner.status()));
        Err(match self.status {
            200..=299 => return Ok(self),
            401 | 403 if !self.is_authorized => {
                Error::Refused { url, reason: format!("{reason} to a request without credentials") }
            }
            401 | 403 => Error::Refused { url, reason },
            404 | 410 => Error::NotFound { url, reason },
            _ => Error::Unreachable { url, reason },
        })
    }

    /// Reads a body of at most `limit` bytes.
    pub fn bytes(self, limit: u64) -> Result<Vec<u8>> {
        let mut bytes = Vec::new();
        self.save(&mut bytes, limit)?;
        Ok(bytes)
    }

    /// Copies a body of at most `limit` bytes. After an error `to` has a part of it.
    pub fn save(self, to: &mut impl Write, limit: u64) -> Result<Saved> {
        let mut body = self.inner.into_body().into_reader();
        let (mut hash, mut size, mut buffer) = (Sha256::new(), 0, vec![0; 64 * 1024]);
        loop {
            let count = body.read(&mut buffer).map_err(|it| Error::Unreachable {
                url: redacted(&self.url),
                reason: format!("the response ended early: {it}"),
            })?;
            size += count as u64;
            if count == 0 {
                return Ok(Saved { digest: named(&hash.finalize()), size });
            } else if size > limit {
                return Err(Error::invalid(&self.url, format!("it has more than {limit} bytes")));
            }
            hash.update(&buffer[..count]);
            to.write_all(&buffer[..count]).map_err(Error::Store)?;
        }
    }

    /// The start of the body as one line, for a message.
    pub fn excerpt(self) -> String {
        let mut start = Vec::new();
        // A part of the body is better than none.
        drop(self.inner.into_body().into_reader().take(EXCERPT_BYTES).read_to_end(&mut start));
        let text = String::from_utf8_lossy(&start).replace(char::is_control, " ");
        text.split_whitespace().collect::<Vec<_>>().join(" ")
    }

    pub fn into_inner(self) -> http::Response<Body> {
        self.inner
    }
}

/// Returns `sha256:<hex>`.
pub fn digest(bytes: &[u8]) -> String {
    named(&Sha256::digest(bytes))
}

fn named(hash: &[u8]) -> String {
    hash.iter().fold("sha256:".to_owned(), |text, byte| text + &format!("{byte:02x}"))
}
