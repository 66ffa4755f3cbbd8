//! The connection below TLS and HTTP.

use tokio::io::{AsyncRead, AsyncWrite};

/// A stream to a server, which can be read and written. The client speaks TLS inside it.
pub trait Stream: AsyncRead + AsyncWrite + Send + Unpin {}

impl<T: AsyncRead + AsyncWrite + Send + Unpin> Stream for T {}
