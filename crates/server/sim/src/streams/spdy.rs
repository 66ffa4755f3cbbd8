//! The part of SPDY/3.1 that Kubernetes uses. The client opens all streams, and neither side has
//! flow control.

use std::{collections::BTreeMap, io, sync::Arc};

use bytes::{Buf as _, Bytes};
use tokio::{
    io::{AsyncRead, AsyncReadExt as _, AsyncWrite, AsyncWriteExt as _},
    sync::Mutex,
};
use zlib_rs::{Deflate, DeflateFlush, Inflate, InflateError, InflateFlush};

/// The zlib dictionary for headers that the protocol prescribes (section 2.6.10.1).
const DICTIONARY: &[u8] = include_bytes!("spdy_dictionary.bin");
/// The first word of a control frame has the control bit, the version and the type. That of a
/// data frame is the id of its stream.
const CONTROL: u32 = 0x8000_0000;
const SYN_STREAM: u32 = 0x8003_0001;
const SYN_REPLY: u32 = 0x8003_0002;
const RST_STREAM: u32 = 0x8003_0003;
const PING: u32 = 0x8003_0006;
/// The second word has the flags and the length.
const FIN: u32 = 0x0100_0000;
const LENGTH: u32 = 0x00ff_ffff;
const HEADER_BYTES: usize = 8 << 10;

pub(super) enum Frame {
    /// The client has opened a stream. The names of headers are in lower case.
    Open { stream: u32, headers: BTreeMap<String, String> },
    /// `is_last` is true if the client has closed or reset the stream.
    Data { stream: u32, data: Bytes, is_last: bool },
}

pub(super) fn split(socket: impl AsyncRead + AsyncWrite + Send + 'static) -> (Reader, Writer) {
    let (read, write) = tokio::io::split(socket);
    let writer = Writer(Arc::new(Mutex::new(Box::new(write))));
    let inflate = Inflate::new(true, 15);
    let mut deflate = Deflate::new(1, true, 11);
    deflate.set_dictionary(DICTIONARY).expect("a new stream accepts a dictionary");
    (Reader { socket: Box::new(read), writer: writer.clone(), inflate, deflate }, writer)
}

#[derive(Clone)]
pub(super) struct Writer(Arc<Mutex<Box<dyn AsyncWrite + Send + Unpin>>>);

impl Writer {
    pub async fn send(&self, stream: u32, data: &[u8]) -> io::Result<()> {
        self.frame(stream, 0, data).await
    }

    pub async fn close(&self, stream: u32) -> io::Result<()> {
        self.frame(stream, FIN, &[]).await
    }

    async fn frame(&self, first: u32, flags: u32, payload: &[u8]) -> io::Result<()> {
        let length = u32::try_from(payload.len()).ok().filter(|it| *it <= LENGTH);
        let second = flags | length.ok_or_else(|| io::Error::other("a SPDY frame is too long"))?;
        let mut socket = self.0.lock().await;
        socket.write_all(&[&first.to_be_bytes(), &second.to_be_bytes(), payload].concat()).await?;
        socket.flush().await
    }
}

pub(super) struct Reader {
    socket: Box<dyn AsyncRead + Send + Unpin>,
    writer: Writer,
    /// All headers of one direction form one zlib stream.
    inflate: Inflate,
    deflate: Deflate,
}

impl Reader {
    /// Accepts every stream and answers pings. Fails at the end of the connection.
    pub async fn next(&mut self) -> io::Result<Frame> {
        loop {
            let first = self.socket.read_u32().await?;
            let second = self.socket.read_u32().await?;
            let mut payload = vec![0; (second & LENGTH) as usize];
            self.socket.read_exact(&mut payload).await?;
            let mut data = Bytes::from(payload);
            match first {
                ..CONTROL => {
                    return Ok(Frame::Data { stream: first, data, is_last: second & FIN != 0 });
                }
                SYN_STREAM => return self.accept(data).await,
                RST_STREAM => {
                    let stream = data.try_get_u32()?;
                    return Ok(Frame::Data { stream, data: Bytes::new(), is_last: true });
                }
                PING => self.writer.frame(PING, 0, &data).await?,
                _ => {}
            }
        }
    }

    async fn accept(&mut self, mut payload: Bytes) -> io::Result<Frame> {
        let stream = payload.try_get_u32()? & !CONTROL;
        // The associated stream, the priority and the slot take six bytes.
        let headers = payload.get(6..).and_then(|it| parse_headers(&self.decompress(it)?));
        let headers = headers.ok_or_else(|| io::Error::other("invalid SPDY headers"))?;
        let mut block = [0; 64];
        let before = self.deflate.total_out();
        let no_headers = 0_u32.to_be_bytes();
        let compressed = self.deflate.compress(&no_headers, &mut block, DeflateFlush::SyncFlush);
        compressed.map_err(|it| io::Error::other(it.as_str()))?;
        let length =
            usize::try_from(self.deflate.total_out() - before).map_err(io::Error::other)?;
        let reply = [&stream.to_be_bytes(), &block[..length]].concat();
        self.writer.frame(SYN_REPLY, 0, &reply).await?;
        Ok(Frame::Open { stream, headers })
    }

    /// Returns `None` if the block is invalid or too large.
    fn decompress(&mut self, block: &[u8]) -> Option<Vec<u8>> {
        let inflate = &mut self.inflate;
        let read = inflate.total_in();
        let written = inflate.total_out();
        let mut plain = vec![0; HEADER_BYTES];
        let mut result = inflate.decompress(block, &mut plain, InflateFlush::SyncFlush);
        if let Err(InflateError::NeedDict { .. }) = result {
            inflate.set_dictionary(DICTIONARY).ok()?;
            let rest = block.get(usize::try_from(inflate.total_in() - read).ok()?..)?;
            result = inflate.decompress(rest, &mut plain, InflateFlush::SyncFlush);
        }
        plain.truncate(usize::try_from(inflate.total_out() - written).ok()?);
        (result.is_ok() && plain.len() < HEADER_BYTES).then_some(plain)
    }
}

fn parse_headers(mut block: &[u8]) -> Option<BTreeMap<String, String>> {
    let count = block.try_get_u32().ok()?;
    let mut text = || {
        let length = block.try_get_u32().ok()? as usize;
        String::from_utf8(block.split_off(..length)?.to_vec()).ok()
    };
    (0..count).map(|_| Some((text()?, text()?))).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn a_ping_is_answered_and_invalid_headers_end_the_connection() {
        let (mut client, server) = tokio::io::duplex(1024);
        let ping = [PING, 4, 7].map(u32::to_be_bytes).concat();
        let open = [SYN_STREAM, 16, 1, 0, 0xffff, 0xffff].map(u32::to_be_bytes).concat();
        client.write_all(&[ping.clone(), open].concat()).await.unwrap();
        let error = split(server).0.next().await.err().unwrap();
        assert_eq!(error.to_string(), "invalid SPDY headers");
        let mut answer = Vec::new();
        client.read_to_end(&mut answer).await.unwrap();
        assert_eq!(answer, ping);
    }
}
